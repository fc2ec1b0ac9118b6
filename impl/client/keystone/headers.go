package keystone

import "strings"

// IsIdentityHeader reports whether a request header, given its canonical name, is one in which
// filters describe a Keystone identity. Clients must not set these, and storage servers do not
// need them.
func IsIdentityHeader(name string) bool {
	switch name {
	case "X-Identity-Unavailable", "X-Service-Catalog", "Openstack-System-Scope", "X-Is-Admin-Project",
		"X-Role", "X-User", "X-Tenant", "X-Tenant-Id", "X-Tenant-Name":
		return true
	}
	name, ok := strings.CutPrefix(name, "X-")
	switch strings.TrimPrefix(name, "Service-") {
	case "Identity-Status", "Roles", "Domain-Id", "Domain-Name",
		"Project-Id", "Project-Name", "Project-Domain-Id", "Project-Domain-Name",
		"User-Id", "User-Name", "User-Domain-Id", "User-Domain-Name":
		return ok
	}
	return false
}
