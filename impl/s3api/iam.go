package s3api

import (
	"cmp"
	"io"
	"net/url"

	"apus/impl/iam"
	"apus/impl/s3/iamapi"
	"apus/impl/s3/s3err"
	"apus/impl/s3/signature"
	"apus/impl/web"
)

// maxQueryBody bounds a request to IAM or STS. It fits the largest policy with every byte escaped.
const maxQueryBody = 128 << 10

// serveQueryProtocol authenticates a request to IAM or STS, and passes it to the iam filter.
func (c *call) serveQueryProtocol() *web.Response {
	service := c.services.IAM
	if service == nil {
		return service.ErrorResponse(c.client, iamapi.Errorf("NotImplemented", "%s", noSTS))
	}
	caller, params, err := c.readQueryProtocol()
	if err != nil {
		return service.ErrorResponse(c.client, err)
	}
	return service.Serve(c.ctx, c.client, caller, params)
}

// readQueryProtocol parses the parameters of a request to IAM or STS, and authenticates its sender. The [iam.Caller] is
// nil for an unsigned request, and for AssumeRoleWithWebIdentity, which has a token instead of a signature.
func (c *call) readQueryProtocol() (*iam.Caller, url.Values, error) {
	body, err := io.ReadAll(io.LimitReader(c.client.Body, maxQueryBody+1))
	params, parseErr := url.ParseQuery(c.client.RawQuery + "&" + string(body))
	switch {
	case err != nil:
		return nil, nil, s3err.RequestTimeout.New()
	case parseErr != nil || len(body) > maxQueryBody:
		return nil, nil, iamapi.Errorf("ValidationError", "The request must be a URL-encoded form of at most %d bytes.", maxQueryBody)
	case c.client.Query().Has("SecretAccessKey"):
		return nil, nil, iamapi.Errorf("ValidationError", "SecretAccessKey must be in the body, because URLs are logged.")
	}
	for name, values := range params {
		if len(values) > 1 {
			return nil, nil, iamapi.Errorf("ValidationError", "The parameter %.64q is repeated.", name)
		}
	}
	if params.Get("Action") == "AssumeRoleWithWebIdentity" {
		return nil, params, nil
	}
	sig, s3Err := signature.ReadQueryProtocol(c.client, body, c.signing, c.clock.Now())
	if s3Err != nil {
		return nil, nil, s3Err
	} else if sig == nil {
		return nil, params, nil
	}
	c.sig, c.client.Proof = sig, sig.Proof()
	if err := c.identify(); err != nil {
		return nil, nil, err
	}
	own := &iam.Caller{Account: c.account(), Principal: c.identity().Principal, Owner: c.swiftOwner, Reseller: c.reseller}
	return cmp.Or(c.caller(), own), params, nil
}
