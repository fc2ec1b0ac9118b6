package keystoneauth

import (
	"cmp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"apus/impl/config"
)

func parseSettings(t *testing.T, options string) *settings {
	t.Helper()
	file, err := config.Parse("[filter:test]\n"+options, "test.conf")
	require.NoError(t, err)
	s := readSettings(file.Section("filter:test"))
	require.NoError(t, file.Err())
	return s
}

// alice returns the user u1, named alice, with roles on the project p1, named acme.
func alice(roles string, changes ...func(*user)) *user {
	u := &user{id: "u1", name: "alice", domain: "default", project: "p1", projectName: "acme", projectDomain: "default", roles: roleList(roles)}
	for _, change := range changes {
		change(u)
	}
	return u
}

func withService(roles string) func(*user) { return func(u *user) { u.serviceRoles = roleList(roles) } }
func inDomains(ofUser, ofProject string) func(*user) {
	return func(u *user) { u.domain, u.projectDomain = ofUser, ofProject }
}
func named(project, name string) func(*user) {
	return func(u *user) { u.projectName, u.name = project, name }
}
func unscoped(u *user) { u.project, u.projectName, u.projectDomain = "", "", "" }

func TestDecide(t *testing.T) {
	const (
		readers  = "system_reader_roles = Auditor\nproject_reader_roles = Reader, viewer"
		services = "reseller_prefix = AUTH, SERVICE\nSERVICE_service_roles = Service, glance\nSERVICE_operator_roles = member"
	)
	for _, c := range []struct {
		name, options string
		user          *user
		request, acl  string
		referer       string
		synced        bool
		want          verdict
	}{
		{name: "operator", user: alice("member, swiftoperator"), request: "PUT AUTH_p1/c/o", want: owner},
		{name: "operator creates the account", user: alice("admin"), request: "PUT AUTH_p1", want: owner},
		{name: "operator deletes the account", user: alice("admin"), request: "DELETE AUTH_p1", acl: "*:*"},
		{name: "operator deletes the account with a slash", user: alice("admin"), request: "DELETE AUTH_p1/"},
		{name: "operator who is also in the ACL", user: alice("admin"), acl: "*:*", want: owner},
		{name: "operator of another project", user: alice("admin"), request: "GET AUTH_p2/c"},
		{name: "project ID is only a suffix", user: alice("admin"), request: "GET AUTH_xp1/c"},
		{name: "project name as account", user: alice("admin"), request: "GET AUTH_acme/c"},
		{name: "another prefix", user: alice("admin"), request: "GET OTHER_p1/c"},
		{name: "empty prefix", options: "reseller_prefix = '', AUTH\n''operator_roles = x", user: alice("x"), request: "GET p1/c", want: owner},
		{name: "member", user: alice("member")},
		{name: "configured roles replace the default", options: "operator_roles = Member", user: alice("admin")},
		{name: "configured role", options: "operator_roles = Member", user: alice("member"), want: owner},
		{name: "blank option is the default", options: "operator_roles =", user: alice("admin"), want: owner},
		{name: "blank role", options: "operator_roles = x,\nreseller_admin_role =", user: alice("")},
		{name: "no project", user: alice("admin", unscoped), request: "GET AUTH_/c"},
		{name: "no project, as Python prints it", user: alice("admin", unscoped), request: "GET AUTH_None/c", acl: "None:u1,:u1,:*"},

		{name: "reseller admin", user: alice("reselleradmin"), request: "DELETE OTHER_p2", want: owner},
		{name: "reseller admin with system scope", user: alice("reselleradmin", unscoped), want: owner},
		{name: "reseller role of the service token", user: alice("member", withService("reselleradmin"))},
		{name: "renamed reseller role", options: "reseller_admin_role = Boss", user: alice("reselleradmin")},

		{name: "system reader", options: readers, user: alice("auditor"), request: "HEAD AUTH_p2", want: allowed},
		{name: "system reader writes", options: readers, user: alice("auditor"), request: "POST AUTH_p2"},
		{name: "system reader writes by ACL", options: readers, user: alice("auditor"), request: "PUT AUTH_p2/c/o", acl: "p1:u1", want: allowed},
		{name: "system reader who is an operator", options: readers, user: alice("auditor,admin"), want: owner},
		{name: "project reader", options: readers, user: alice("viewer"), want: allowed},
		{name: "project reader writes", options: readers, user: alice("reader"), request: "PUT AUTH_p1/c/o"},
		{name: "project reader of another project", options: readers, user: alice("reader"), request: "GET AUTH_p2/c"},
		{name: "no reader roles by default", user: alice("reader")},

		{name: "both tokens", options: services, user: alice("member", withService("glance")), request: "GET SERVICE_p1", want: owner},
		{name: "no service token", options: services, user: alice("member,service"), request: "GET SERVICE_p1"},
		{name: "wrong service role", options: services, user: alice("member", withService("member")), request: "GET SERVICE_p1"},
		{name: "only the service token", options: services, user: alice("admin", withService("service,member")), request: "GET SERVICE_p1"},
		{name: "other prefix needs no service token", options: services, user: alice("admin"), want: owner},
		{name: "option for all prefixes", options: "service_roles = service", user: alice("admin")},
		{name: "blank service role", options: "service_roles = ,", user: alice("admin")},
		{
			name: "one prefix begins with another", options: "reseller_prefix = AUTH, AUTH_S\nAUTH_S_service_roles = service",
			user: alice("admin"), request: "GET AUTH_S_p1",
		},

		{name: "IDs", user: alice("", inDomains("d1", "d2")), request: "GET AUTH_p2/c", acl: "x:y,p1:u1", want: allowed},
		{name: "any user of a project", user: alice(""), request: "GET AUTH_p2/c", acl: "p1:*", want: allowed},
		{name: "a user in any project", user: alice(""), request: "GET AUTH_p2/c", acl: "*:u1", want: allowed},
		{name: "any user", user: alice("", unscoped), request: "GET AUTH_p2/c", acl: "*:*", want: allowed},
		{name: "other IDs", user: alice(""), request: "GET AUTH_p2/c", acl: "p1:u2,p2:u1,p1,u1,*,p1:"},
		{name: "names in the own project", user: alice(""), acl: "acme:alice", want: allowed},
		{name: "names in another project", user: alice(""), request: "GET AUTH_p2/c", acl: "acme:alice", want: allowedInDefaultDomain},
		{name: "ID and name", user: alice(""), request: "GET AUTH_p2/c", acl: "p1:alice", want: allowedInDefaultDomain},
		{name: "name and wildcard", user: alice(""), request: "GET AUTH_p2/c", acl: "acme:*", want: allowedInDefaultDomain},
		{name: "names and IDs", user: alice(""), request: "GET AUTH_p2/c", acl: "acme:alice,p1:u1", want: allowed},
		{name: "encoded name", user: alice("", named("a,b", "c d")), acl: "a%2Cb:c%20d", want: allowed},
		{name: "names are case sensitive", user: alice(""), acl: "Acme:Alice"},
		{name: "user of another domain", user: alice("", inDomains("d1", "default")), acl: "acme:alice"},
		{name: "project of another domain", user: alice("", inDomains("default", "d1")), acl: "acme:alice"},
		{name: "another default domain", options: "default_domain_id = d1", user: alice("", inDomains("d1", "d1")), acl: "acme:alice", want: allowed},
		{name: "no domains", user: alice("", inDomains("", "")), acl: "acme:alice", want: allowed},
		{name: "names are disabled", options: "allow_names_in_acls = no", user: alice(""), acl: "acme:alice"},
		{name: "colon in the user's name", user: alice("", named("a", "b:c")), acl: "a:b:c", want: allowed},
		{name: "colon in the project's name", user: alice("", named("a:b", "c")), acl: "a:b:c"},

		{name: "role", user: alice("member,team"), request: "PUT AUTH_p1/c/o", acl: "Team", want: allowed},
		{name: "role on another project", user: alice("team"), request: "GET AUTH_p2/c", acl: "team"},
		{name: "role and a referrer that may not list", user: alice("team"), acl: ".r:*,team"},

		{name: "anonymous", acl: "*:*"},
		{name: "public object", request: "GET AUTH_p1/c/o", acl: ".r:*", want: allowed},
		{name: "public object, with a token", user: alice(""), request: "GET AUTH_p2/c/o", acl: ".r:*", want: allowed},
		{name: "public objects, listing", acl: ".r:*"},
		{name: "public listing", acl: ".r:*,.rlistings", want: allowed},
		{name: "referrer", request: "GET AUTH_p1/c/o", acl: ".r:.example.com", referer: "http://www.example.com/", want: allowed},
		{name: "other referrer", request: "GET AUTH_p1/c/o", acl: ".r:.example.com", referer: "http://example.org/"},
		{name: "public object of another prefix", request: "GET OTHER_p1/c/o", acl: ".r:*"},
		{name: "sync key", request: "PUT AUTH_p1/c/o", synced: true, want: allowed},
		{name: "sync key and a token", user: alice(""), request: "PUT AUTH_p2/c/o", synced: true, want: allowed},
		{name: "OPTIONS", request: "OPTIONS OTHER_p1/c", want: allowed},
		{name: "OPTIONS is not ownership", user: alice("admin"), request: "OPTIONS AUTH_p1/c", want: allowed},
	} {
		method, path, _ := strings.Cut(cmp.Or(c.request, "GET AUTH_p1/c"), " ")
		a := attempt{target: targetOf("/v1/" + path), method: method, acl: c.acl, referer: c.referer, synced: c.synced}
		if got := parseSettings(t, c.options).decide(c.user, a); got != c.want {
			t.Errorf("%s: verdict %d, want %d", c.name, got, c.want)
		}
	}
}

func TestProjectDomain(t *testing.T) {
	const unchanged = "unchanged"
	s := parseSettings(t, "")
	for _, c := range []struct {
		exists        bool
		stored        string
		own           bool
		inToken, want string
	}{
		{false, "", true, "d1", "d1"},
		{false, "", true, "", unchanged},
		{false, "", false, "default", unknownDomain},
		{true, "", true, "default", "default"},
		{true, "", true, "d1", unchanged},
		{true, "", false, "default", unchanged},
		{true, unknownDomain, true, "d1", "d1"},
		{true, unknownDomain, true, "", ""},
		{true, unknownDomain, false, "d1", unchanged},
		{true, "d1", true, "default", unchanged},
	} {
		got, changed := s.projectDomain(c.exists, c.stored, c.own, c.inToken)
		if !changed {
			got = unchanged
		}
		require.Equal(t, c.want, got, "%+v", c)
	}
}

func TestS3NameIsUnique(t *testing.T) {
	const id = "0123456789abcdef0123456789abcdef"
	for _, c := range []struct {
		name, domains string
		user          *user
		own           bool
		accountDomain string
		want          bool
	}{
		{"one domain", "", alice("", inDomains("d1", "d1")), true, "d1", true},
		{"user of another domain", "", alice("", inDomains("d2", "d1")), true, "d1", false},
		{"domains that share names", "d1, d2", alice("", inDomains("d2", "d1")), true, "d1", true},
		{"the account's domain is not listed", "d2, d3", alice("", inDomains("d2", "d1")), true, "d1", false},
		{"another project of the domain", "", alice(""), false, "default", true},
		{"project of another domain", "", alice("", inDomains("default", "d1")), false, "default", false},
		{"account of another domain", "", alice(""), false, "d1", false},
		{"account without a domain", "", alice(""), false, "", false},
		{"account of an unknown domain", "", alice(""), false, unknownDomain, false},
		{"colon in the own project", "", alice("", named("a:b", "c")), true, "default", true},
		{"colon in another project", "", alice("", named("a:b", "c")), false, "default", false},
		{"colon in a user of another project", "", alice("", named("a", "b:c")), false, "default", false},
		{"names that are another user's IDs", "", alice("", named(id, id)), true, "default", false},
		{"as in Swift", "*", alice("", inDomains("d2", "d3"), named("a:b", "c")), false, "", true},
	} {
		if got := parseSettings(t, "s3_name_domains = "+c.domains).isS3NameUnique(c.user, c.own, c.accountDomain); got != c.want {
			t.Errorf("%s: %v", c.name, got)
		}
	}
}
