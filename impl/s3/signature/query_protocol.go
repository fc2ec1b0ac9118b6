package signature

import (
	"maps"
	"net/url"
	"slices"
	"strings"
	"time"

	"apus/impl/s3/s3err"
	"apus/impl/swift"
	"apus/impl/web"
)

// ReadQueryProtocol is like Read, for a request to IAM or STS, which use Amazon's Query protocol. There the signature
// always covers the parameters in both the URL and the body. Any region is accepted, because SDKs sign IAM requests for
// Amazon's global region, whichever region the server has.
func ReadQueryProtocol(req *web.Request, body []byte, set Settings, now time.Time) (*Signature, *s3err.Error) {
	set.AnyRegion = true
	r := &request{Request: req, Settings: set, now: now, bodySum: hexSum(string(body))}
	if strings.HasPrefix(req.Header.Get("Authorization"), algorithm+" ") || req.Query().Has("X-Amz-Credential") {
		return r.read()
	}
	params, err := url.ParseQuery(req.RawQuery + "&" + string(body))
	if !params.Has("AWSAccessKeyId") {
		return nil, nil
	} else if err != nil {
		return nil, incomplete("The request is not a URL-encoded form.")
	}
	return r.parametersV2(params)
}

// incomplete returns the error for a request to IAM or STS whose signature parameters are missing or malformed.
func incomplete(message string) *s3err.Error {
	return s3err.AccessDenied.WithReason("invalid_query_auth").WithMessage("%s", message)
}

// parametersV2 parses a version 2 signature from the parameters of a request to IAM or STS. Unlike version 2 of S3, it
// covers the host and all parameters.
func (r *request) parametersV2(params url.Values) (*Signature, *s3err.Error) {
	method := params.Get("SignatureMethod")
	if params.Get("SignatureVersion") != "2" || method != "HmacSHA256" && method != "HmacSHA1" {
		return nil, incomplete("SignatureVersion must be 2, and SignatureMethod HmacSHA256 or HmacSHA1.")
	}
	s := &Signature{Version: 2, AccessKey: params.Get("AWSAccessKeyId"), token: params.Get("SecurityToken"), sha256: method == "HmacSHA256"}
	if s.AccessKey == "" || params.Get("Signature") == "" {
		return nil, incomplete("The parameters AWSAccessKeyId and Signature are required.")
	}
	if f := r.checkTimeParameter(params); f != nil {
		return nil, f
	}
	var pairs []string
	for _, name := range slices.Sorted(maps.Keys(params)) {
		for _, value := range params[name] {
			if name != "Signature" {
				pairs = append(pairs, swift.Quote(name, "")+"="+swift.Quote(value, ""))
			}
		}
	}
	text := func(host string) string {
		return strings.Join([]string{r.Method, host, swift.QuotePath(r.Path), strings.Join(pairs, "&")}, "\n")
	}
	s.begin(text(strings.ToLower(r.Host)), params.Get("Signature"))
	s.altText = text(r.Host) // botocore keeps its case
	return s, nil
}

// checkTimeParameter returns an error unless the request has exactly one of the parameters Timestamp, which must be
// close to the server's time, and Expires, which must not have passed.
func (r *request) checkTimeParameter(params url.Values) *s3err.Error {
	text := params.Get("Timestamp") + params.Get("Expires")
	at, err := time.Parse(time.RFC3339, text)
	if err != nil {
		at, err = time.Parse(layoutV2, text)
	}
	switch {
	case err != nil || params.Has("Timestamp") == params.Has("Expires"):
		return incomplete("Either Timestamp or Expires must be a time such as 2030-01-31T00:00:00Z.")
	case params.Has("Timestamp"):
		return r.checkSkew(at, time.RFC3339)
	case r.now.After(at):
		return r.expired(at)
	}
	return nil
}
