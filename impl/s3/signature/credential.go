package signature

import (
	"net/http"
	"strings"
	"time"

	"apus/impl/s3/s3err"
)

// The last two elements of every scope.
const (
	s3Service = "s3"
	terminal  = "aws4_request"
)

// RegionHeader, in a response, names the region for which clients should sign.
const RegionHeader = "X-Amz-Bucket-Region"

// credential is key/date/region/service/aws4_request.
type credential struct{ key, date, region, service, terminal string }

func parseCredential(text string) (credential, *s3err.Error) {
	p := strings.Split(text, "/")
	if len(p) != 5 || p[0] == "" {
		return credential{}, s3err.AccessDenied.WithReason("invalid_credential")
	}
	return credential{p[0], p[1], p[2], p[3], p[4]}, nil
}

// scope returns the credential scope for a date and region.
func scope(t time.Time, region, service string) string {
	return strings.Join([]string{t.Format("20060102"), region, service, terminal}, "/")
}

// check validates the credential against the signature's time and the server's region and
// service. It returns the region as the client signed it.
func (c credential) check(s *Signature, set Settings, service string) (string, *s3err.Error) {
	code, prefix := s3err.AuthorizationHeaderMalformed, "The authorization header is malformed;"
	if s.Presigned {
		code, prefix = s3err.AuthorizationQueryParametersError, "Error parsing the X-Amz-Credential parameter;"
	}
	date := s.Time.Format("20060102")
	switch {
	case c.date != date:
		return "", code.WithMessage(`Invalid credential date "%s". This date is not the same as X-Amz-Date: "%s".`, c.date, date)
	case !set.AcceptsRegion(c.region):
		f := code.New("Region", set.Region).WithMessage("%s the region '%s' is wrong; expecting '%s'", prefix, c.region, set.Region)
		f.Header = http.Header{RegionHeader: {set.Region}}
		return "", f
	case c.service != service:
		return "", code.WithMessage(`%s incorrect service "%s". This endpoint belongs to "%s".`, prefix, c.service, service)
	case c.terminal != terminal:
		return "", code.WithMessage(`%s incorrect terminal "%s". This endpoint uses "%s".`, prefix, c.terminal, terminal)
	}
	return c.region, nil
}
