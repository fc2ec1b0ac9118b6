package credentials

import (
	"net/http"
	"time"

	"apus/conformance/target"
	"apus/impl/host"
	"apus/sim/cluster"
	"apus/sim/keystone"
)

const (
	// keystonePrefix differs from tempauth's reseller prefix, so that both can be in one pipeline.
	keystonePrefix = "KEY_"
	operatorRole   = "operator"
	readerRole     = "auditor"
	// serviceTokenLifetime makes the proxies log in again several times during the faults.
	serviceTokenLifetime = 15 * time.Second
)

// role selects a user by its relation to the account that the clients probe.
type role string

const (
	owner    role = "owner"    // has an operator role in the account's project
	reader   role = "reader"   // has a project reader role there
	guest    role = "guest"    // has a role there that gives no rights
	stranger role = "stranger" // has an operator role in another project
	service  role = "service"  // has the service role in another project
)

// identityService is the Keystone of a run, with the clients' users.
type identityService struct {
	cluster.Service
	setup       *keystoneSetup
	server      *keystone.Server
	serviceUser keystone.User
	users       map[role]keystone.User
}

func newIdentityService(h *host.Host, ip string, setup *keystoneSetup) *identityService {
	server := keystone.New(h.Net, h.Clock, ip+":5000")
	server.SetTokenLifetime(serviceTokenLifetime)
	add := func(name, project, roleName string) keystone.User {
		return server.AddUser(keystone.User{Name: name, Project: project, Roles: []string{roleName}})
	}
	return &identityService{
		Service: cluster.KeystoneService(server), setup: setup, server: server, serviceUser: add("swift", "service", "admin"),
		users: map[role]keystone.User{
			owner: add("owner", "test", operatorRole), reader: add("reader", "test", readerRole),
			guest: add("guest", "test", "member"), stranger: add("stranger", "other", operatorRole),
			service: add("glance", "service", "service"),
		},
	}
}

func (id *identityService) account() string { return keystonePrefix + id.users[owner].ProjectID }

// issueToken works during outages too, as if the client had obtained its token earlier. So do issueKey and deleteKey.
func (id *identityService) issueToken(r role, lifetime time.Duration) string {
	return id.server.IssueToken(id.users[r], lifetime)
}

// issueKey creates an S3 access key of the owner.
func (id *identityService) issueKey() *target.User {
	accessKey, secret := id.server.AddEC2Credential(id.users[owner])
	return &target.User{Name: accessKey, Key: secret}
}

func (id *identityService) deleteKey(key *target.User) {
	id.server.DeleteEC2Credential(id.users[owner], key.Name)
}

// forge adds the headers with which authtoken would describe the owner.
func (id *identityService) forge(h http.Header) {
	user := id.users[owner]
	for _, prefix := range []string{"X-", "X-Service-"} {
		h.Set(prefix+"Identity-Status", "Confirmed")
		h.Set(prefix+"User-Id", user.ID)
		h.Set(prefix+"Project-Id", user.ProjectID)
		h.Set(prefix+"Roles", operatorRole+",ResellerAdmin")
	}
	h.Set("X-Tenant-Id", user.ProjectID)
}
