package policy

import (
	"strings"

	"apus/impl/middleware/s3api/s3err"
)

// keys holds the supported condition keys, which are case-insensitive.
var keys = set(
	"aws:CurrentTime aws:EpochTime aws:PrincipalAccount aws:PrincipalArn aws:Referer aws:SecureTransport aws:SourceIp aws:UserAgent "+
		"aws:userid aws:username",
	"s3:authType s3:delimiter s3:if-match s3:if-none-match s3:max-keys s3:prefix s3:signatureAge s3:signatureversion s3:VersionId "+
		"s3:object-lock-legal-hold s3:object-lock-mode s3:object-lock-remaining-retention-days s3:object-lock-retain-until-date "+
		"s3:x-amz-acl s3:x-amz-content-sha256 s3:x-amz-copy-source s3:x-amz-grant-full-control s3:x-amz-grant-read "+
		"s3:x-amz-grant-read-acp s3:x-amz-grant-write s3:x-amz-grant-write-acp s3:x-amz-metadata-directive "+
		"s3:x-amz-server-side-encryption s3:x-amz-server-side-encryption-aws-kms-key-id "+
		"s3:x-amz-server-side-encryption-customer-algorithm s3:x-amz-storage-class s3:RequestObjectTagKeys",
)

// hasSpellings reports whether the values of a key are spellings of one name: a condition matches
// any of them, and a variable expands to the first.
func hasSpellings(key string) bool { return isIdentity(key) || key == "s3:versionid" }

// isIdentity reports whether a key names the principal.
func isIdentity(key string) bool {
	return key == "aws:userid" || key == "aws:username" || key == "aws:principalarn" || key == "aws:principalaccount"
}

// Prefixes of the keys that end in a tag name.
const (
	ExistingTag = "s3:existingobjecttag/"
	RequestTag  = "s3:requestobjecttag/"
)

func set(lists ...string) map[string]bool {
	out := map[string]bool{}
	for _, l := range lists {
		for name := range strings.FieldsSeq(strings.ToLower(l)) {
			out[name] = true
		}
	}
	return out
}

// normalizeKey returns a key in the form that is passed to Value.
func normalizeKey(key string) string {
	name, tag, ok := strings.Cut(key, "/")
	if name = strings.ToLower(name); ok {
		return name + "/" + tag
	}
	return name
}

// readKey normalizes a condition key and rejects unsupported ones.
func (r *parser) readKey(text string) (string, error) {
	key := normalizeKey(text)
	name, tag, _ := strings.Cut(key, "/")
	switch {
	case keys[key], tag != "" && (name+"/" == ExistingTag || name+"/" == RequestTag):
		return key, nil
	case r.kind != bucketPolicy && key == "aws:tokenissuetime", r.kind == trustPolicy && (key == "sts:externalid" || key == "sts:rolesessionname"):
		return key, nil
	case strings.HasPrefix(key, "aws:"), strings.HasPrefix(key, "s3:"), r.kind != bucketPolicy && strings.HasPrefix(key, "sts:"):
		return "", s3err.NotImplemented.WithMessage("Conditions on %s are not supported.", text)
	case r.kind == trustPolicy && strings.Contains(key, ":"): // ISSUER:CLAIM
		return key, nil
	}
	return "", malformed("Policy has an invalid condition key: %s", text)
}

// Anonymous is the value of aws:userid and aws:PrincipalAccount in an unsigned request.
const Anonymous = "anonymous"

// NamesAnonymous reports whether a key has the value Anonymous in an unsigned request.
func NamesAnonymous(key string) bool { return key == "aws:userid" || key == "aws:principalaccount" }
