package web

import (
	"strings"
	"sync"
)

// Proof is a client's signature, used instead of a token. An auth filter, which knows the
// users' secrets, uses it to authenticate the user.
type Proof struct {
	// AccessKey identifies the claimed signer.
	AccessKey string
	// SessionToken comes with the access key of a session.
	SessionToken string
	// Signature and StringToSign are for external services that verify signatures themselves.
	Signature    string
	StringToSign []byte
	// AltStringToSign, unless nil, is another form of the string, which some clients sign instead.
	AltStringToSign []byte
	// FormV4 is set for a POST upload with signature version 4, whose StringToSign is its policy.
	FormV4 bool
	// Check reports whether the signature was made with secret.
	Check func(secret string) bool
	// Account is the account that the request addresses. The auth filter sets it if the signature
	// is valid, and then calls [Request.ResolveAccount].
	Account string
	// MarksPlaceholders declares that the access key stands for Account only in requests that have
	// AccountPlaceholder set. In all others, an account with that name is a real account.
	MarksPlaceholders bool
	// HomeAccount is the user's own account if the access key selects another one as Account,
	// and otherwise empty.
	HomeAccount string
	// User is the canonical name of the authenticated user, set together with
	// Account. Policies and ACLs are evaluated against this name. Empty means AccessKey.
	User string
	// Aliases are other names that refer to this user and to no other, such as further access keys.
	Aliases []string
	// Buckets, unless nil, are the only buckets that the user may access.
	Buckets []string
	// DisplayName, if set, is shown in place of User. Other users may have the same.
	DisplayName string
	// Project is the ID of the user's Keystone project. It is empty for other users.
	Project string
	// Identity is set by the iam filter for its users.
	Identity any
	// Err is why an external service has not verified the signature or, if Account is set, has
	// not revealed the secret. Its swift.Kind is Invalid if the service rejected the signature,
	// NotImplemented if it never reveals secrets, and Unavailable if it could not be asked.
	Err error
	// Once guards State, in which the filter that asks the external service keeps the result for
	// further sub-requests.
	Once  sync.Once
	State any
}

// ResolveAccount substitutes Proof.Account if the path has the access key as a placeholder for it.
// Auth filters call it instead of comparing the names, because users may choose their access keys:
// a key can be the name of another user's account, or of an internal one.
func (r *Request) ResolveAccount() {
	p := r.Proof
	if p == nil || p.Account == "" || p.MarksPlaceholders && !r.AccountPlaceholder {
		return
	}
	if version, path, ok := r.Swift(); ok && path.Account == p.AccessKey {
		path.Account = p.Account
		r.SetSwift(version, path)
	}
}

// SignedForS3 reports whether the request claims to have an S3 signature. Nothing is verified,
// so the result must never skip a restriction.
func (r *Request) SignedForS3() bool {
	if strings.HasPrefix(r.Header.Get("Authorization"), "AWS") {
		return true
	}
	return r.RawQuery != "" && (r.Query().Has("X-Amz-Credential") || r.Query().Has("AWSAccessKeyId"))
}
