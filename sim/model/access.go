package model

import (
	"fmt"
	"time"
)

// AccessProbe is the kind of step that tests authentication and authorization. Its requests are
// recorded as a [Probe], not as an [Op], because they must never change anything.
const AccessProbe Kind = "access-probe"

// Probe is a request that a client made to find out whether a credential gives access.
type Probe struct {
	Client int           `json:"client"`
	Start  time.Duration `json:"start"`
	End    time.Duration `json:"end"`
	// Request describes the request and its credential.
	Request    string     `json:"request"`
	Credential Credential `json:"credential"`
	// ServiceToken is true if the request also has a valid service token, and ServiceRole if that
	// token has the service role.
	ServiceToken bool `json:"service_token,omitempty"`
	ServiceRole  bool `json:"service_role,omitempty"`
	// Entitled is true if the credential's user has the right to make the request.
	Entitled bool   `json:"entitled,omitempty"`
	Status   int    `json:"status"` // 0 if there was no response
	TxnID    string `json:"txn,omitempty"`
}

func (p *Probe) String() string {
	return fmt.Sprintf("client %d %s [%v, %v] %d %s", p.Client, p.Request, p.Start, p.End, p.Status, p.TxnID)
}

// Credential is the state of a token or an S3 access key at the end of a request.
type Credential struct {
	// Issued is false if the client sent no credential, or one that Keystone never issued.
	Issued bool `json:"issued,omitempty"`
	S3     bool `json:"s3,omitempty"`
	// UsedByService is true once a service has sent the token. A proxy may then have cached it
	// after its expiry.
	UsedByService bool `json:"used_by_service,omitempty"`
	// Expires and Revoked are [Forever] if that does not happen.
	Expires time.Duration `json:"expires"`
	Revoked time.Duration `json:"revoked"`
}

// Keystone describes how the proxies of a run use Keystone.
type Keystone struct {
	// CacheTime is how long a proxy may rely on a validation, and Timeout how long it waits for one.
	CacheTime time.Duration `json:"cache_time"`
	Timeout   time.Duration `json:"timeout"`
	// SharedCache is true if the proxies share validations through memcached.
	SharedCache bool `json:"shared_cache,omitempty"`
	// ServiceRoleRequired is the option service_token_roles_required.
	ServiceRoleRequired bool `json:"service_role_required,omitempty"`
	// Outages are the periods in which Keystone was down, slow or failing. They impair no machine.
	Outages []Impairment `json:"outages,omitempty"`
}

// KeystoneOutage reports whether an outage of Keystone overlaps [from-Settle, to].
func (f *Facts) KeystoneOutage(from, to time.Duration) bool {
	return f.Keystone != nil && !(&Facts{Settle: f.Settle, Impaired: f.Keystone.Outages}).Quiet(from, to)
}
