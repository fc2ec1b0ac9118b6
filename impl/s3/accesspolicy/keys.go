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

// serviceKey matches the condition keys of services, such as "s3:prefix", as opposed to the claims of an OIDC provider,
// which have the form PROVIDER:CLAIM. No digit may follow the colon, because "ldap:8443:sub" names a host with a port.
var serviceKey = regexp.MustCompile(`^(aws|iam|jwt|kms|ldap|s3|saml|sts):\D`)

// lookUp returns the request's values for a condition key, none if the key is absent, or ErrUnknown. in is the kind of
// policy that has the key. It matters for the claims of an OIDC provider: a trust policy gets them from Request.Value,
// whereas other policies see only the claims that the principal's session has kept.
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

// claim returns the value of a key PROVIDER:CLAIM, such as "id.example.com:sub". A session keeps only the claims sub
// and aud of its own provider, so claim returns ErrUnknown for every other key.
func (w WebIdentity) claim(key string) ([]string, error) {
	switch name, _ := ClaimName(key, w.Provider); {
	case name == "sub" && w.Subject != "":
		return []string{w.Subject}, nil
	case name == "aud" && w.Audience != "":
		return []string{w.Audience}, nil
	}
	return nil, ErrUnknown
}

// ClaimName returns CLAIM in lower case, if key is PROVIDER:CLAIM for the given OIDC provider. It also accepts
// PROVIDER/:CLAIM, because the URLs of some issuers end in a slash.
func ClaimName(key, provider string) (name string, ok bool) {
	for _, separator := range [...]string{":", "/:"} {
		if name, ok := strings.CutPrefix(strings.ToLower(key), strings.ToLower(provider)+separator); ok {
			return name, true
		}
	}
	return "", false
}

// isTag reports whether a condition key names a tag of an S3 object, such as "s3:existingobjecttag/team".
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

// isTagOfIAM reports whether a condition key refers to the tags that an IAM or STS request sends, or that its resource
// has.
func isTagOfIAM(key string) bool {
	return key == TagKeys || strings.HasPrefix(key, RequestedTag) || IsResourceTag(key)
}

// SameTagKey reports whether a and b name the same IAM tag, ignoring case. Like conditions, it compares the lower-case
// forms. strings.EqualFold would give another result for a few Unicode letters.
func SameTagKey(a, b string) bool {
	a, b = strings.ToLower(a), strings.ToLower(b)
	return a == b
}

// TagValue returns the value of the IAM tag with this key as a list of one, or nil if there is no such tag.
func TagValue(tags []iamapi.Tag, key string) []string {
	for _, t := range tags {
		if SameTagKey(t.Key, key) {
			return []string{t.Value}
		}
	}
	return nil
}

// hasSpellings reports whether the values of a condition key are different names for one thing, such as a user's ID and
// aliases, and not a set of things. A condition matches if any of the names does, and a variable expands to the first.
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

// set returns the set of the space-separated words in lists, in lower case.
func set(lists ...string) map[string]bool {
	out := map[string]bool{}
	for _, l := range lists {
		for name := range strings.FieldsSeq(strings.ToLower(l)) {
			out[name] = true
		}
	}
	return out
}

// normalizeKey returns a condition key in the form that Request.Value gets: in lower case up to the first slash. The
// rest keeps its case, because it can be the name of a tag: "s3:ExistingObjectTag/Team" gives
// "s3:existingobjecttag/Team".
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
