package keystoneauth

import (
	"crypto/subtle"
	"net/http"
	"slices"
	"strings"

	"apus/impl/swift"
	"apus/impl/swift/acl"
	"apus/impl/web"
)

// target is the resource that a request addresses.
type target struct {
	account, container, object string
	valid                      bool // the path has a version, and no empty name before the last
}

func targetOf(path string) (t target) {
	version, rest, _ := strings.Cut(strings.TrimPrefix(path, "/"), "/")
	t.account, rest, _ = strings.Cut(rest, "/")
	t.container, t.object, _ = strings.Cut(rest, "/")
	t.valid = version != ""
	return t
}

// attempt holds the parts of a request on which its authorization depends.
type attempt struct {
	target
	method  string
	acl     string // of the container, for this method
	referer string
	synced  bool // the request has the container's sync key
}

func accessOf(req *web.Request) attempt {
	a := attempt{target: targetOf(req.Path), method: req.Method, acl: req.ACL}
	if a.acl != "" {
		a.referer = req.Header.Get("Referer")
	}
	a.synced = req.SyncKey != "" && subtle.ConstantTimeCompare([]byte(req.Header.Get("X-Container-Sync-Key")), []byte(req.SyncKey)) == 1
	return a
}

// verdict is the result of authorization.
type verdict int

const (
	denied verdict = iota
	// allowedInDefaultDomain means that an ACL of another project names the user. The name counts
	// if that project is in the default domain too.
	allowedInDefaultDomain
	allowed
	owner // allowed, with the rights of the account's owner
)

// decide authorizes a request of u, who is nil if anonymous.
func (s *settings) decide(u *user, a attempt) verdict {
	switch {
	case a.method == http.MethodOptions:
		return allowed
	case u == nil && s.manages(a.account) && a.isPublic(acl.Parse(a.acl)):
		return allowed
	case u == nil:
		return denied
	}
	own := s.prefixOf(a.account, u.project)
	reads := a.method == http.MethodGet || a.method == http.MethodHead
	switch {
	case u.roles.has(s.resellerAdminRole):
		return owner
	case reads && u.roles.has(s.systemReaderRoles...) && !own.admitsOperator(u):
		return allowed
	case a.method == http.MethodDelete && a.container == "" && a.object == "":
		return denied // only reseller admins delete accounts
	case own.admitsOperator(u):
		return owner
	case reads && own != nil && u.roles.has(own.readerRoles...):
		return allowed
	}
	return s.decideByACL(u, a, own != nil)
}

// admitsOperator reports whether u owns the account of u's project with this prefix, which may
// be nil.
func (p *prefix) admitsOperator(u *user) bool {
	return p != nil && u.roles.has(p.operatorRoles...) && (len(p.serviceRoles) == 0 || u.serviceRoles.has(p.serviceRoles...))
}

// decideByACL authorizes a user whose roles do not suffice. ownProject reports whether the
// account belongs to the user's project.
func (s *settings) decideByACL(u *user, a attempt, ownProject bool) verdict {
	list := acl.Parse(a.acl)
	named := func() bool {
		return s.allowNames && s.isDefault(u.domain) && s.isDefault(u.projectDomain) && grants(list, u, true)
	}
	isRole := func(element string) bool { return u.roles.has(swift.Lower(element)) }
	switch {
	case a.isPublic(list), grants(list, u, false):
		return allowed
	case named():
		if ownProject {
			return allowed
		}
		return allowedInDefaultDomain
	// As in Swift, a referrer that may not list the container also takes that right from roles.
	case ownProject && !list.ReferrerAllowed(a.referer) && slices.ContainsFunc(list.Groups, isRole):
		return allowed
	}
	return denied
}

// isPublic reports whether a request is allowed whoever sends it.
func (a attempt) isPublic(list acl.List) bool {
	return a.synced || list.ReferrerAllowed(a.referer) && (a.object != "" || list.HasGroup(acl.ReferrerListings))
}

// grants reports whether an ACL has an element "project:user" that matches u. Each half is an
// ID, "*" or, with byName, a name. An element is split at its first colon, so that it cannot
// match users of two projects.
func grants(list acl.List, u *user, byName bool) bool {
	matches := func(text, id, name string) bool {
		return text != "" && (text == "*" || text == id || byName && text == name)
	}
	return slices.ContainsFunc(list.Groups, func(element string) bool {
		project, name, _ := strings.Cut(element, ":")
		return matches(project, u.project, u.projectName) && matches(name, u.id, u.name)
	})
}
