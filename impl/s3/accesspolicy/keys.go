package accesspolicy

import (
	"errors"
	"regexp"
	"strings"

	"apus/impl/s3/iamapi"
)

// ErrUnknown is the error of Request.Value for a key whose value, or whether it has one, cannot be known.
var ErrUnknown = errors.New("the value of the condition key is unknown")

// keys holds the condition keys that Request.Value provides, which are case-insensitive.
var keys = set(
	"aws:CurrentTime aws:EpochTime aws:PrincipalAccount aws:PrincipalArn aws:Referer aws:SecureTransport aws:SourceIp aws:UserAgent "+
		"aws:TokenIssueTime aws:userid aws:username iam:PolicyARN sts:ExternalId sts:RoleSessionName",
	"s3:authType s3:delimiter s3:if-match s3:if-none-match s3:max-keys s3:prefix s3:signatureAge s3:signatureversion s3:TlsVersion s3:VersionId "+
		"s3:object-lock-legal-hold s3:object-lock-mode s3:object-lock-remaining-retention-days s3:object-lock-retain-until-date "+
		"s3:x-amz-acl s3:x-amz-content-sha256 s3:x-amz-copy-source s3:x-amz-grant-full-control s3:x-amz-grant-read "+
		"s3:x-amz-grant-read-acp s3:x-amz-grant-write s3:x-amz-grant-write-acp s3:x-amz-metadata-directive "+
		"s3:x-amz-server-side-encryption s3:x-amz-server-side-encryption-aws-kms-key-id "+
		"s3:x-amz-server-side-encryption-customer-algorithm s3:x-amz-storage-class s3:RequestObjectTagKeys",
)

// absentKeys holds the keys that only requests through another of Amazon's services, or through an access point, have.
var absentKeys = set(
	"aws:CalledVia aws:CalledViaFirst aws:CalledViaLast aws:PrincipalServiceName aws:PrincipalServiceNamesList kms:ViaService",
	"aws:SourceAccount aws:SourceArn aws:SourceOrgID aws:SourceOrgPaths aws:SourceOwner",
	"s3:AccessPointNetworkOrigin s3:DataAccessPointAccount s3:DataAccessPointArn",
)

// serviceKey matches the keys that are not PROVIDER:CLAIM. A provider's host may be followed by a port.
var serviceKey = regexp.MustCompile(`^(aws|iam|jwt|kms|ldap|s3|saml|sts):\D`)

// lookUp returns the values of a key in a kind of policy.
func (r *Request) lookUp(key string, in attachedTo) ([]string, error) {
	switch {
	case keys[key], isTag(key), r.Service != "" && isTagOfIAM(key):
		return r.Value(key)
	case strings.HasPrefix(key, principalTag):
		return TagValue(r.Principal.Tags, key[len(principalTag):]), nil
	case absentKeys[key]:
		return nil, nil
	case key == "aws:principalisawsservice" && r.Principal.Key == "":
		return nil, nil
	case key == "aws:principalisawsservice", key == "aws:viaawsservice":
		return []string{"false"}, nil
	case serviceKey.MatchString(key):
		return nil, ErrUnknown
	case in == trustPolicy:
		return r.Value(key)
	}
	return r.Principal.Web.claim(key)
}

// claim returns the value of a key PROVIDER:CLAIM in a session, which keeps only two claims.
func (w WebIdentity) claim(key string) ([]string, error) {
	switch name, _ := ClaimName(key, w.Provider); {
	case name == "sub" && w.Subject != "":
		return []string{w.Subject}, nil
	case name == "aud" && w.Audience != "":
		return []string{w.Audience}, nil
	}
	return nil, ErrUnknown
}

// ClaimName returns the claim, in lower case, if a key is PROVIDER:CLAIM. A slash may follow the provider's name, as it does in some issuers.
func ClaimName(key, provider string) (name string, ok bool) {
	for _, separator := range [...]string{":", "/:"} {
		if name, ok := strings.CutPrefix(strings.ToLower(key), strings.ToLower(provider)+separator); ok {
			return name, true
		}
	}
	return "", false
}

func isTag(key string) bool {
	return strings.HasPrefix(key, ExistingTag) || strings.HasPrefix(key, RequestTag)
}

// The keys for the tags of IAM, and the prefixes of those that end in a tag's name. Only principalTag is known in requests to S3.
const (
	TagKeys      = "aws:tagkeys"
	RequestedTag = "aws:requesttag/"
	principalTag = "aws:principaltag/"
)

// IsResourceTag reports whether a key names a tag of a user, role, policy or OIDC provider.
func IsResourceTag(key string) bool {
	return strings.HasPrefix(key, "aws:resourcetag/") || strings.HasPrefix(key, "iam:resourcetag/")
}

func isTagOfIAM(key string) bool {
	return key == TagKeys || strings.HasPrefix(key, RequestedTag) || IsResourceTag(key)
}

// SameTagKey reports whether two keys name the same tag of IAM. It folds their case as conditions do, which strings.EqualFold does not.
func SameTagKey(a, b string) bool {
	a, b = strings.ToLower(a), strings.ToLower(b)
	return a == b
}

// TagValue returns the value of one of IAM's tags, or none.
func TagValue(tags []iamapi.Tag, key string) []string {
	for _, t := range tags {
		if SameTagKey(t.Key, key) {
			return []string{t.Value}
		}
	}
	return nil
}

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

// readKey normalizes a condition key, which must have the form SERVICE:NAME, SERVICE:NAME/TAG or PROVIDER:CLAIM.
func readKey(text string) (string, error) {
	key := normalizeKey(text)
	if service, name, _ := strings.Cut(key, ":"); service == "" || name == "" || key == ExistingTag || key == RequestTag {
		return "", malformed("Policy has an invalid condition key: %s", text)
	}
	return key, nil
}

// Anonymous is the value of aws:userid and aws:PrincipalAccount in an unsigned request.
const Anonymous = "anonymous"

// NamesAnonymous reports whether a key has the value Anonymous in an unsigned request.
func NamesAnonymous(key string) bool { return key == "aws:userid" || key == "aws:principalaccount" }
