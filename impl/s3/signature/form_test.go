package signature_test

import (
	"testing"

	"apus/impl/s3/signature"
)

func TestProofOfFormTellsVersion(t *testing.T) {
	for want, fields := range map[bool]map[string]string{
		false: {"policy": "p", "awsaccesskeyid": "key", "signature": "s"},
		true: {
			"policy": "p", "x-amz-credential": "key/20130524/us-east-1/s3/aws4_request", "x-amz-signature": "s",
			"x-amz-algorithm": "AWS4-HMAC-SHA256", "x-amz-date": "20130524T000000Z",
		},
	} {
		if s, f := signature.FromForm(fields, settings); f != nil || s.Proof().FormV4 != want {
			t.Errorf("%v: error %v, or FormV4 is not %v", fields, f, want)
		}
	}
}
