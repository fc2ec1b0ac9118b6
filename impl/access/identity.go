package access

import (
	"context"
	"slices"

	"apus/impl/s3/accesspolicy"
	"apus/impl/swift/effect"
	"apus/impl/swift/objectlock"
	"apus/impl/web"
)

// Class says which policies can apply to the sender of a request.
type Class uint8

// The classes of senders.
const (
	// Unidentified is a sender whom a policy cannot name, such as the holder of a TempURL. A bucket policy allows it nothing,
	// and one with any Deny closes the bucket to it. If it owns the account, only a Deny for everyone binds it.
	Unidentified Class = iota
	Anonymous
	Configured // a user of tempauth or Keystone
	IAM        // an IAM user or a session
	Peer       // the container sync of another cluster in the realm, which copies as a daemon does, whatever policies say
)

// Identity is the sender of a request. The filter that authenticates the request creates it, and no one changes it.
type Identity struct {
	Class     Class
	Principal accesspolicy.Principal
	// Account is the Swift account to which the sender belongs.
	Account string
	// Name is what messages call the sender.
	Name string
	// Buckets, unless nil, are the only buckets that a configured user may use.
	Buckets []string
	// Rights are the identity and session policies of an IAM user or a session.
	Rights *accesspolicy.Rights
	// Root is set for the IAM user root, but not for its sessions.
	Root bool
}

// Sender is what auth filters pass to [web.Grant.DecideFor].
type Sender interface {
	// IdentityIn returns the sender under the names by which the policies of an account know it.
	IdentityIn(ctx context.Context, req *web.Request, account string) (*Identity, error)
}

// IdentityIn implements [Sender]. It returns who itself, because an Identity has the same names in all accounts.
func (who *Identity) IdentityIn(context.Context, *web.Request, string) (*Identity, error) {
	return who, nil
}

// Anyone returns the sender of a request without credentials.
func Anyone() *Identity { return &Identity{Class: Anonymous, Name: "A client without credentials"} }

// SyncPeer returns the sender of a request that container sync has signed with the key of a realm.
func SyncPeer() *Identity { return &Identity{Class: Peer, Name: "Container sync"} }

// ConfiguredUser returns a user of tempauth or Keystone, given its canonical name and its account in Swift.
func ConfiguredUser(name, account string, aliases []string, displayName string) *Identity {
	who := &Identity{Class: Configured, Principal: accesspolicy.ConfiguredPrincipal(name, account), Account: account, Name: name}
	if who.Principal.Aliases, who.Principal.DisplayName = aliases, displayName; displayName != "" {
		who.Name = displayName
	}
	return who
}

// MayUse reports whether a target is within the buckets to which the sender is limited, if it is limited. A bucket's
// versions and parts containers count as the bucket. For a target that is an account, MayUse reports true and leaves
// the decision to the auth filter.
func (who *Identity) MayUse(on effect.Target) bool {
	if who.Buckets == nil || on.Bucket == "" {
		return true
	}
	bucket, _ := objectlock.BucketOf(on.Bucket)
	return on.Account == who.Account && slices.Contains(who.Buckets, bucket)
}
