// Package grants implements S3 access control lists: an owner, and grants of permissions to
// users and groups.
//
// They are stored as the sysmeta S3api-Acl of containers and objects, a JSON object {"Owner":
// id, "Grant": [{"Permission": …, "Grantee": …}]} in which a grantee is a user's id or the
// name of a group. A Keystone user is stored by name, as in Python Swift, and "OwnerID" or
// "GranteeID" then holds the id, which alone decides on access.
//
// # Links and large objects
//
//   - A symlink has the grants of its target, unless the public access block or object ownership of
//     either bucket disables them. Its own ACL cannot be changed.
//   - Grants on a symlink or large object do not extend to other accounts, to parts of other keys,
//     or (except for the account's owner) to buckets whose policy has a Deny statement. For other
//     users, Swift's ACLs decide about deleting segments, and about reading targets and segments
//     once the link's bucket, or any that it leads to, has had a Swift write ACL, a sync key or
//     legacy versioning. So they do for a symlink or large object that another user than the
//     account's owner has stored through the Swift API, for a null version that such a write has
//     archived, and for links that have or lead to the name of an archived version, such as
//     001o/1700000000.00000.
//   - The owner's POST with X-Object-Manifest makes a dynamic large object the owner's, unless it
//     repeats the stored value. It reads that value from a majority, and gets 503 without one.
//
// In a bucket with a write ACL, a sync key or legacy versioning, Swift's ACLs always decide about
// the listing behind a dynamic large object, and about segments in <bucket>+segments that are not
// parts of multipart uploads.
//
// Parts are authorized by the bucket's current ACLs, and the write ACL suffices for multipart
// uploads. Through the Swift API, a reader of the bucket can read only the parts of current
// versions.
package grants

import (
	"net/http"
	"slices"
	"strings"
	"sync"

	"apus/impl/s3/document"
	"apus/impl/s3/s3err"
)

// Permission is the access that a grant allows.
type Permission string

// The permissions. FullControl implies all the others.
const (
	FullControl Permission = "FULL_CONTROL"
	Read        Permission = "READ"
	Write       Permission = "WRITE"
	ReadACP     Permission = "READ_ACP"
	WriteACP    Permission = "WRITE_ACP"
)

func permissions() []Permission { return []Permission{Read, Write, ReadACP, WriteACP, FullControl} }

// Groups, by the names under which they are stored.
const (
	AllUsers           = "AllUsers"
	AuthenticatedUsers = "AuthenticatedUsers"
	LogDelivery        = "LogDelivery"
)

// groupURIs maps each group to the URI by which clients name it.
func groupURIs() map[string]string {
	return map[string]string{
		AllUsers:           "http://acs.amazonaws.com/groups/global/AllUsers",
		AuthenticatedUsers: "http://acs.amazonaws.com/groups/global/AuthenticatedUsers",
		LogDelivery:        "http://acs.amazonaws.com/groups/s3/LogDelivery",
	}
}

// Grant gives a permission to a grantee.
type Grant struct {
	Permission Permission
	Grantee    string // the id of a user or a Keystone project, or a group
}

// List is the access control list of a bucket or an object.
type List struct {
	Owner  string // "" if it is not known
	Grants []Grant
	names  map[string]string // display names by id
}

// OwnedBy reports whether user owns the bucket or object. A list can lack an owner, for example if no ACL was ever
// stored. OwnedBy then returns allowNoOwner, which comes from the option allow_no_owner.
func (l *List) OwnedBy(user string, allowNoOwner bool) bool {
	if l.Owner == "" {
		return allowNoOwner
	}
	return l.Owner == user
}

// Allows reports whether user has permission p. The owner has every permission. Other users need a grant to themselves,
// to a group that includes them, or to one of projects, which are their Keystone projects. The anonymous user is "".
// See OwnedBy for allowNoOwner.
func (l *List) Allows(user string, p Permission, allowNoOwner bool, projects ...string) bool {
	if l.OwnedBy(user, allowNoOwner) {
		return true
	}
	return slices.ContainsFunc(l.Grants, func(g Grant) bool {
		return (g.Permission == p || g.Permission == FullControl) && (g.covers(user) || slices.Contains(projects, g.Grantee))
	})
}

// covers reports whether user is the grantee of g, or a member of the group that is the grantee. user is an ID such as
// "account:name", or "" for the anonymous user.
func (g Grant) covers(user string) bool {
	switch g.Grantee {
	case AllUsers:
		return true
	case AuthenticatedUsers:
		return user != ""
	case LogDelivery:
		// The members of this group are the users named ".log_delivery", in any account. The name is what follows the
		// first ":" or "::", or the whole ID if that has no colon.
		return strings.TrimPrefix(user[strings.IndexByte(user, ':')+1:], ":") == ".log_delivery"
	}
	// If the owner of an ACL is unknown, the owner's grant has the grantee "". That grant must not match the anonymous
	// user, who is also "".
	return g.Grantee == user && user != "" // an ACL gives its rights to "" if it has no owner
}

// Canned returns the list for a canned ACL; ok is false for an unknown name. owner is the
// owner of the object, or of the bucket for a bucket ACL.
func Canned(name, bucketOwner, owner string) (l *List, ok bool) {
	full := Grant{FullControl, owner}
	l = &List{Owner: owner}
	switch name {
	case "private":
		l.Grants = []Grant{full}
	case "public-read":
		l.Grants = []Grant{{Read, AllUsers}, full}
	case "public-read-write":
		l.Grants = []Grant{{Read, AllUsers}, {Write, AllUsers}, full}
	case "authenticated-read":
		l.Grants = []Grant{{Read, AuthenticatedUsers}, full}
	case "bucket-owner-read":
		l.Grants = []Grant{{Read, bucketOwner}, full}
	case "bucket-owner-full-control":
		l.Grants = []Grant{full, {FullControl, bucketOwner}}
	case "log-delivery-write":
		l.Grants = []Grant{{Write, LogDelivery}, {ReadACP, LogDelivery}, full}
	default:
		return nil, false
	}
	return l, true
}

const cannedHeader = "X-Amz-Acl"

// grantHeaders returns the header for each of the permissions.
var grantHeaders = sync.OnceValue(func() (names []string) {
	for _, p := range permissions() {
		names = append(names, http.CanonicalHeaderKey("X-Amz-Grant-"+strings.ReplaceAll(string(p), "_", "-")))
	}
	return names
})

// FromHeader returns the list described by the x-amz-acl or x-amz-grant-* headers, or nil if
// there are none.
func FromHeader(h http.Header, bucketOwner, owner string) (*List, error) {
	l := &List{Owner: owner}
	for i, p := range permissions() {
		value := h.Get(grantHeaders()[i])
		if value == "" {
			continue
		}
		for _, one := range splitGrantees(value) {
			grantee, err := parseGrantee(one)
			if err != nil {
				return nil, err
			}
			l.Grants = append(l.Grants, Grant{p, grantee})
		}
	}
	cannedName := h.Get(cannedHeader)
	switch {
	case cannedName != "" && l.Grants != nil:
		return nil, s3err.InvalidRequest.WithMessage("Specifying both Canned ACLs and Header Grants is not allowed")
	case cannedName != "":
		canned, ok := Canned(cannedName, bucketOwner, owner)
		if !ok {
			return nil, s3err.Argument("x-amz-acl", cannedName, "Invalid Argument.")
		}
		return canned, nil
	case l.Grants != nil:
		return l, nil
	}
	return nil, nil
}

// splitGrantees splits the value of an x-amz-grant-* header, such as `id="a,b", uri="http://…"`, into one string for
// each grantee. It does not split within quotes, because names may contain commas.
func splitGrantees(text string) (out []string) {
	start := 0
	for i := 0; i < len(text); i++ {
		switch {
		case text[i] == ',':
			out, start = append(out, text[start:i]), i+1
		case i > 0 && text[i-1] == '=' && isQuote(text[i]):
			i += 1 + strings.IndexByte(text[i+1:], text[i]) // unchanged without a closing quote
		}
	}
	return append(out, text[start:])
}

func isQuote(c byte) bool { return c == '"' || c == '\'' }

// asciiSpace is trimmed from user IDs. Unicode spaces are part of the ID.
const asciiSpace = " \t\n\v\f\r"

// idOf returns the ID of an Owner or Grantee element.
func idOf(e *document.Element) string {
	id, _ := e.Value("ID")
	return strings.Trim(id, asciiSpace)
}

// HasOtherGrantees reports whether the list grants anything to others than its owner.
func (l *List) HasOtherGrantees() bool {
	return slices.ContainsFunc(l.Grants, func(g Grant) bool { return g.Grantee != l.Owner })
}

// OwnerOnly returns a copy of the list without the grants to others than its owner.
func (l *List) OwnerOnly() *List {
	own := *l
	own.Grants = slices.DeleteFunc(slices.Clone(l.Grants), func(g Grant) bool { return g.Grantee != l.Owner })
	return &own
}

// parseGrantee parses `id="…"` or `uri="…"`. The quotes are optional.
func parseGrantee(text string) (string, error) {
	kind, value, ok := strings.Cut(strings.Trim(text, asciiSpace), "=")
	if n := len(value); n >= 2 && isQuote(value[0]) && value[n-1] == value[0] {
		value = value[1 : n-1]
	}
	switch kind = strings.ToLower(kind); {
	case !ok:
		return "", s3err.InvalidRequest.New()
	case kind == "id":
		return userByID(value)
	case kind == "uri":
		return groupByURI(value)
	case kind == "emailaddress":
		return "", s3err.UnresolvableGrantByEmail.New("EmailAddress", value) // accounts have no email addresses
	}
	return "", s3err.Argument(kind, value, "Argument format not recognized")
}

// userByID returns id as a grantee, unless id is the stored name of a group, such as "AllUsers". A grant to that ID
// would be stored as a grant to the group, and would bypass a bucket policy whose condition looks for the group's URI.
func userByID(id string) (string, error) {
	if _, group := groupURIs()[id]; group {
		return "", s3err.Argument("id", id, "Invalid id")
	}
	return id, nil
}

// groupByURI returns the name under which the group with this URI is stored, such as "AllUsers".
func groupByURI(uri string) (string, error) {
	for name, u := range groupURIs() {
		if u == uri {
			return name, nil
		}
	}
	return "", s3err.Argument("uri", uri, "Invalid group uri")
}

// Root is the name of the ACL document's root element.
const Root = "AccessControlPolicy"

// Parse parses an ACL document.
func Parse(text []byte) (*List, error) {
	doc, err := document.Parse(text, Root)
	if err != nil {
		return nil, s3err.MalformedACL.New()
	}
	owner, all := doc.Child("Owner"), doc.Child("AccessControlList")
	if owner == nil || all == nil || idOf(owner) == "" {
		return nil, s3err.MalformedACL.New()
	}
	l := &List{Owner: idOf(owner)}
	for _, e := range all.Children {
		g, err := parseGrant(e)
		if err != nil {
			return nil, err
		}
		l.Grants = append(l.Grants, g)
	}
	return l, nil
}

func parseGrant(e *document.Element) (g Grant, err error) {
	g.Permission = Permission(e.TrimmedValue("Permission"))
	grantee := e.Child("Grantee")
	if grantee == nil || !slices.Contains(permissions(), g.Permission) {
		return g, s3err.MalformedACL.New()
	}
	switch grantee.Attr["type"] {
	case "CanonicalUser":
		g.Grantee, err = userByID(idOf(grantee))
	case "Group":
		g.Grantee, err = groupByURI(grantee.TrimmedValue("URI"))
	case "AmazonCustomerByEmail":
		return g, s3err.UnresolvableGrantByEmail.New("EmailAddress", grantee.TrimmedValue("EmailAddress")) // accounts have no email addresses
	}
	if err == nil && g.Grantee == "" {
		err = s3err.MalformedACL.New()
	}
	return g, err
}
