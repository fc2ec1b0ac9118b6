// Package identity defines the request headers in which authtoken and s3token pass a Keystone
// identity to later filters, such as keystoneauth. The headers are those of keystonemiddleware,
// plus [Unavailable].
package identity

import (
	"net/http"
	"strings"

	"apus/impl/client/keystone"
)

// Status and ServiceStatus are the headers with the result of checking the user's credential and
// the service token. ServiceStatus is absent if the request has no service token.
const (
	Status        = "X-Identity-Status"
	ServiceStatus = "X-Service-Identity-Status"
)

// Values of Status and ServiceStatus.
const (
	Confirmed = "Confirmed"
	Invalid   = "Invalid"
)

// Unavailable is the header that marks a request whose status is Invalid only because Keystone
// could not be asked. Such a request has the rights of an anonymous one. If those do not
// suffice, the response must be 503: clients discard a token after a 401.
const Unavailable = "X-Identity-Unavailable"

// MarkUnavailable sets the header Unavailable.
func MarkUnavailable(h http.Header) { h[Unavailable] = []string{"True"} }

// IsUnavailable reports whether the header Unavailable is set.
func IsUnavailable(h http.Header) bool { return h[Unavailable] != nil }

// Catalog is the header with the service catalog.
const Catalog = "X-Service-Catalog"

const systemScope = "Openstack-System-Scope"

// Strip deletes all identity headers. The server has already replaced underscores in the names
// of a client's headers with dashes.
func Strip(h http.Header) {
	for name := range h {
		if keystone.IsIdentityHeader(name) {
			delete(h, name)
		}
	}
}

// Headers is an immutable list of headers, which can be added to any number of requests.
type Headers struct{ names, values []string }

// Apply sets the headers in h.
func (l Headers) Apply(h http.Header) {
	values := append([]string(nil), l.values...) // a later filter may change a value in place
	for i, name := range l.names {
		h[name] = values[i : i+1 : i+1]
	}
}

// With returns l and another header, unless its value is empty. name must be canonical.
func (l Headers) With(name, value string) Headers {
	if value == "" {
		return l
	}
	n := len(l.names)
	return Headers{append(l.names[:n:n], name), append(l.values[:n:n], value)}
}

// User returns the headers for a user's valid token, without Catalog.
func User(t *keystone.Token) Headers {
	adminProject := "True"
	if t.IsAdminProject != nil && !*t.IsAdminProject {
		adminProject = "False"
	}
	l := common("X-", t).With("X-Is-Admin-Project", adminProject)
	if t.System.All {
		l = l.With(systemScope, "all")
	}
	// These names are deprecated.
	return l.With("X-Role", roles(t)).With("X-User", t.User.Name).
		With("X-Tenant-Id", t.Project.ID).With("X-Tenant-Name", t.Project.Name).With("X-Tenant", t.Project.Name)
}

// Service returns the headers for a valid service token.
func Service(t *keystone.Token) Headers { return common("X-Service-", t) }

func common(prefix string, t *keystone.Token) Headers {
	l := Headers{[]string{prefix + "Identity-Status", prefix + "Roles"}, []string{Confirmed, roles(t)}}
	add := func(name string, r keystone.Ref) {
		l = l.With(prefix+name+"-Id", r.ID).With(prefix+name+"-Name", r.Name)
	}
	add("Domain", t.Domain)
	add("Project", t.Project.Ref)
	add("Project-Domain", t.Project.Domain)
	add("User", t.User.Ref)
	add("User-Domain", t.User.Domain)
	return l
}

// roles joins the token's roles with commas. It omits a role whose name contains a comma, which
// would be read as several roles.
func roles(t *keystone.Token) string {
	var names []string
	for _, role := range t.Roles {
		if !strings.Contains(role.Name, ",") {
			names = append(names, role.Name)
		}
	}
	return strings.Join(names, ",")
}
