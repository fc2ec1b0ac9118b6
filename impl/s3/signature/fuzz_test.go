package signature_test

import (
	"strings"
	"testing"

	"apus/impl/middleware/filtertest"
	"apus/impl/s3/signature"
	"apus/impl/s3/signature/signtest"
)

// Any header or URL yields a signature or a client error, and none verifies without the
// secret.
func FuzzRead(f *testing.F) {
	f.Add(authV4, "", "Fri, 24 May 2013 00:00:00 GMT", signature.Unsigned)
	f.Add("AWS test:tester:x", "acl&uploads=&response-expires=x", "Fri, 24 May 2013 00:00:00 +0000", "")
	f.Add("", "AWSAccessKeyId=test&Signature=x&Expires=1369353660", "", "STREAMING-UNSIGNED-PAYLOAD-TRAILER")
	f.Add("", "X-Amz-Algorithm=AWS4-HMAC-SHA256&X-Amz-Credential=test/20130524/us-east-1/s3/aws4_request&X-Amz-Date=20130524T000000Z&X-Amz-Expires=60&X-Amz-SignedHeaders=host&X-Amz-Signature=x", "", "")
	f.Add("AWS4-HMAC-SHA256 Credential=////,=,SignedHeaders=;;,Signature==", "&&=&%", "24 May 13 00:00", strings.Repeat("0", 64))
	f.Fuzz(func(t *testing.T, auth, query, date, sum string) {
		req := filtertest.Request("PUT", "/b/o", "Date", date, "X-Amz-Content-Sha256", sum)
		req.RawQuery = query
		if auth != "" {
			req.Header.Set("Authorization", auth)
		}
		s, s3Err := signature.Read(req, "b", settings, day(24))
		switch {
		case s3Err != nil:
			if s != nil || s3Err.Status < 400 || s3Err.Status == 500 {
				t.Errorf("%v with %v", s, s3Err)
			}
			s3Err.Document("")
		case s != nil:
			if s.Proof().Check(signtest.Example().Secret) {
				t.Error("a forged signature was accepted")
			}
			s.Mismatch().Document("")
		}
	})
}
