package harness

import (
	"net/http"
	"time"

	"apus/conformance/s3"
	"apus/conformance/target"
	"apus/impl/host"
	"apus/sim/cluster"
	"apus/sim/keystone"
	"apus/sim/workload"
)

const (
	// keystonePrefix differs from tempauth's reseller prefix, so that both can be in one pipeline.
	keystonePrefix = "KEY_"
	operatorRole   = "operator"
	readerRole     = "auditor"
	// serviceTokenLifetime makes the proxies log in again several times during the faults.
	serviceTokenLifetime = 15 * time.Second
)

// identityService is the Keystone of a run, with the users of the workload.
type identityService struct {
	cluster.Service
	setup       *keystoneSetup
	server      *keystone.Server
	serviceUser keystone.User
	users       map[workload.Role]keystone.User
}

func newIdentityService(h *host.Host, ip string, setup *keystoneSetup) *identityService {
	server := keystone.New(h.Net, h.Clock, ip+":5000")
	server.SetTokenLifetime(serviceTokenLifetime)
	add := func(name, project, role string) keystone.User {
		return server.AddUser(keystone.User{Name: name, Project: project, Roles: []string{role}})
	}
	return &identityService{
		Service: cluster.KeystoneService(server), setup: setup, server: server, serviceUser: add("swift", "service", "admin"),
		users: map[workload.Role]keystone.User{
			workload.Owner: add("owner", "test", operatorRole), workload.Reader: add("reader", "test", readerRole),
			workload.Guest: add("guest", "test", "member"), workload.Stranger: add("stranger", "other", operatorRole),
			workload.Service: add("glance", "service", "service"),
		},
	}
}

// identity returns the Keystone of the run, or nil if clients use tempauth.
func (s *simulation) identity() workload.Identity {
	id, _ := s.cluster.Service(keystoneName).(workload.Identity)
	return id
}

func (id *identityService) Account() string {
	return keystonePrefix + id.users[workload.Owner].ProjectID
}

func (id *identityService) IssueToken(r workload.Role, lifetime time.Duration) string {
	return id.server.IssueToken(id.users[r], lifetime)
}

func (id *identityService) Revoke(token string) { id.server.Revoke(token) }

func (id *identityService) IssueKey() (sign func(*http.Request, time.Time), remove func()) {
	owner := id.users[workload.Owner]
	accessKey, secret := id.server.AddEC2Credential(owner)
	return func(req *http.Request, now time.Time) { s3.Sign(req, &target.User{Name: accessKey, Key: secret}, now) },
		func() { id.server.DeleteEC2Credential(owner, accessKey) }
}

func (id *identityService) Forge(h http.Header) {
	owner := id.users[workload.Owner]
	for _, prefix := range []string{"X-", "X-Service-"} {
		h.Set(prefix+"Identity-Status", "Confirmed")
		h.Set(prefix+"User-Id", owner.ID)
		h.Set(prefix+"Project-Id", owner.ProjectID)
		h.Set(prefix+"Roles", operatorRole+",ResellerAdmin")
	}
	h.Set("X-Tenant-Id", owner.ProjectID)
}
