package signature

import (
	"time"

	"apus/impl/s3/s3err"
)

// FromForm parses the signature of a POST upload from its fields, which are keyed by
// lower-case name. The string to sign is the policy field. Both results are nil if there is no
// policy.
func FromForm(fields map[string]string, set Settings) (*Signature, *s3err.Error) {
	policy, signed := fields["policy"]
	if !signed {
		return nil, nil
	}
	missing := func(name string) (*Signature, *s3err.Error) {
		return nil, s3err.Argument(name, "", "Bucket POST must contain a field named '%s'.  If it is specified, please check the order of the fields.", name)
	}
	if key, v2 := fields["awsaccesskeyid"]; v2 {
		if fields["signature"] == "" {
			return missing("Signature")
		}
		s := &Signature{Version: 2, AccessKey: key, token: fields["x-amz-security-token"]}
		s.begin(policy, fields["signature"])
		return s, nil
	}
	switch {
	case fields["x-amz-credential"] == "":
		return missing("AWSAccessKeyId")
	case fields["x-amz-signature"] == "":
		return missing("X-Amz-Signature")
	case fields["x-amz-algorithm"] != algorithm:
		return nil, s3err.Argument("X-Amz-Algorithm", fields["x-amz-algorithm"], "The algorithm must be %s", algorithm)
	}
	c, f := parseCredential(fields["x-amz-credential"])
	if f != nil {
		return nil, f
	}
	at, err := time.Parse(layoutV4, fields["x-amz-date"])
	if err != nil {
		return nil, badDate()
	}
	s := &Signature{Version: 4, AccessKey: c.key, Time: at, formV4: true, token: fields["x-amz-security-token"]}
	region, f := c.check(s, set, s3Service)
	if f != nil {
		return nil, f
	}
	s.scope = scope(at, region, s3Service)
	s.begin(policy, fields["x-amz-signature"])
	return s, nil
}
