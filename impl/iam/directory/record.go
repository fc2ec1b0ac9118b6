// Package directory stores the accounts, users, groups, keys, roles and policies of the iam filter in the cluster itself.
//
// Each change is one conditional write of one record, and that is its commit point. Reads ask a majority. A user's record holds its
// keys and policies, so it alone decides what a key may do; the record of a key only says whose it may be. That is why
// [Store.InsertKey] can do without the condition.
//
// # Storage format
//
// A record (format version 13) is an object in the account ".iam", by default in its container "records", in storage policy 0:
//
//	account/<Swift account>
//	<user, role, policy or oidc-provider>/<Swift account>/<epoch>/<name in lower case>
//	group/<Swift account>/<epoch>/<ID in lower case>
//	groups/<Swift account>/<epoch>/
//	key/<access key>
//	target/<name>
//
// Its body is a Record in JSON, sealed by a [Keyring] together with the object's name. A deleted record stays, marked as such, so that a
// deletion can be confirmed like any other change. Deleting an account increases its epoch, which deletes all that it had.
//
// The row of a record is stored before the record, so a listing can name a record that does not exist, but misses none.
package directory

import (
	"fmt"
	"net/url"
	"strings"
	"time"

	"apus/impl/s3/iamapi"
)

// Kind is the type of a record, as ARNs spell it.
type Kind string

// The kinds.
const (
	Account  Kind = "account" // it is also the account's root user
	User     Kind = "user"
	Role     Kind = "role"
	Policy   Kind = "policy"
	Provider Kind = "oidc-provider"
	Key      Kind = "key"
	Target   Kind = "target" // of event notifications (format version 14)
	// GroupIndex has the names of an account's groups. Both are of format version 14.
	Group      Kind = "group"
	GroupIndex Kind = "groups"
)

// Name identifies a record.
type Name struct {
	Kind    Kind   `json:"kind"`
	Account string `json:"account,omitempty"`
	Epoch   int    `json:"epoch,omitempty"`
	Name    string `json:"name,omitempty"`
}

// String returns the name of the record's object.
func (n Name) String() string {
	switch n.Kind {
	case Key, Target:
		return string(n.Kind) + "/" + n.Name
	case Account:
		return "account/" + url.PathEscape(n.Account)
	}
	return fmt.Sprintf("%s/%s/%d/%s", n.Kind, url.PathEscape(n.Account), n.Epoch, strings.ToLower(n.Name))
}

// Record is a record of any kind.
type Record struct {
	Name
	// ID is unique, unlike the name, which a later record can have too. It is empty if the record does not exist.
	ID          string    `json:"id,omitempty"`
	Path        string    `json:"path,omitempty"`
	Created     time.Time `json:"created,omitzero"`
	Description string    `json:"description,omitempty"`
	Disabled    bool      `json:"disabled,omitempty"`
	// Revocations counts how often an account has been disabled. Each time ends its tokens for good (format version 14).
	Revocations int `json:"revocations,omitempty"`
	// Generation is the Epoch of the records in an account, and the number of a policy's default version less one.
	Generation int `json:"generation,omitempty"`
	// Writes holds a random ID for each of the latest changes, oldest first. Store.Update maintains it.
	Writes []uint64 `json:"writes,omitempty"`

	Keys     []AccessKey       `json:"keys,omitempty"`
	Inline   map[string]string `json:"inline,omitempty"` // policies by name
	Attached []Attachment      `json:"attached,omitempty"`
	// Document is a managed policy, the trust policy of a role, the URL of a provider, or the settings of a target.
	Document string `json:"document,omitempty"`
	// Trusted holds the IDs of the principals that a trust policy named when it was stored, and "<Swift account>/<epoch>" for accounts.
	Trusted     []string `json:"trusted,omitempty"`
	MaxSession  int      `json:"max_session,omitempty"` // in seconds
	ClientIDs   []string `json:"client_ids,omitempty"`
	Thumbprints []string `json:"thumbprints,omitempty"`
	Holder      Name     `json:"holder,omitzero"` // of a key

	// The rest is of format version 14.
	Tags   []iamapi.Tag `json:"tags,omitempty"`
	Groups []string     `json:"groups,omitempty"` // of a user, by ID
	Index  []GroupEntry `json:"index,omitempty"`  // sorted by name in lower case
	// Versions holds the versions of a policy apart from the default one, which was created at Updated, or else with the policy.
	// LastVersion is the highest number that one has had.
	Versions    []Version `json:"versions,omitempty"`
	Updated     time.Time `json:"updated,omitzero"`
	LastVersion int       `json:"last_version,omitempty"`
}

// GroupEntry names a group, if the record with its ID exists.
type GroupEntry struct {
	Name string `json:"name"`
	ID   string `json:"id"`
	Path string `json:"path"`
}

// Version is a version of a managed policy.
type Version struct {
	Number   int       `json:"number"`
	Document string    `json:"document"`
	Created  time.Time `json:"created,omitzero"`
}

// Exists reports whether the record has been created, and not deleted.
func (r *Record) Exists() bool { return r.ID != "" }

// Delete marks the record as deleted, by clearing all but its name. It increases Generation, so that a later account of
// the same name does not inherit the users, roles and policies of this one.
func (r *Record) Delete() { *r = Record{Name: r.Name, Generation: r.Generation + 1} }

// Child returns the name of a record in the account r, in the account's current epoch.
func (r *Record) Child(kind Kind, name string) Name { return Name{kind, r.Account, r.Generation, name} }

// Sibling returns the name of another record in the same account.
func (n Name) Sibling(kind Kind, name string) Name { return Name{kind, n.Account, n.Epoch, name} }

// AccessKey is a key of a user.
type AccessKey struct {
	ID       string    `json:"id"`
	Secret   string    `json:"secret"`
	Created  time.Time `json:"created"`
	Expires  time.Time `json:"expires,omitzero"`
	Disabled bool      `json:"disabled,omitempty"`
	// Revocations counts how often the key or its user has been disabled. Each time ends the key's tokens for good.
	Revocations int `json:"revocations,omitempty"`
}

// Attachment refers to a managed policy. It has no effect once the policy with that ID has been deleted.
type Attachment struct {
	Name string `json:"name"`
	ID   string `json:"id,omitempty"` // empty for a ready-made policy
}
