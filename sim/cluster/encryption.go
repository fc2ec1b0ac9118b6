package cluster

import (
	"bytes"
	"encoding/base64"
	"encoding/hex"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"

	barbicanclient "apus/impl/client/barbican"
	kmipclient "apus/impl/client/kmip"
	"apus/impl/host"
	"apus/impl/tools/layout"
	"apus/sim/barbican"
	"apus/sim/keystone"
	"apus/sim/kmip"
	"apus/sim/pki"
)

// The filters that can provide the root secrets.
const (
	Keymaster     = "keymaster"
	KMSKeymaster  = "kms_keymaster"
	KMIPKeymaster = "kmip_keymaster"
)

// Encryption configures encryption at rest for one cluster; see [Config.WithEncryption].
type Encryption struct {
	Keymaster string // Keymaster, KMSKeymaster or KMIPKeymaster
	// Secrets holds the root secrets by ID. The cluster starts with only the one called First.
	Secrets map[string][]byte
	First   string

	options []string          // of the keymaster, apart from those for each secret
	values  map[string]string // of the option for each secret, by ID
	hidden  [][]byte          // what no log may contain
	mu      struct {
		sync.Mutex
		logged string // the first line with a secret
	}
}

const (
	keyServer         = "keyserver"
	keyServerPassword = "password-of-the-key-server"
	keymasterPath     = swiftDir + "/keymaster.conf"
)

// WithEncryption returns c with encrypting proxies and the key server that they need, if any.
// Barbican has a Keystone of its own.
func (c Config) WithEncryption(e *Encryption) Config {
	c.encryption, e.values, e.hidden = e, map[string]string{}, [][]byte{[]byte(keyServerPassword)}
	for _, id := range e.ids() {
		secret := e.Secrets[id]
		e.values[id] = base64.StdEncoding.EncodeToString(secret)
		e.hidden = append(e.hidden, secret, []byte(e.values[id]), []byte(hex.EncodeToString(secret)), fmt.Append(nil, secret))
	}
	switch e.Keymaster {
	case KMSKeymaster:
		c.Services = slices.Concat(c.Services, e.barbicanServices())
	case KMIPKeymaster:
		files := map[string]string{}
		maps.Copy(files, c.Files)
		c.Files, c.Services = files, append(slices.Clone(c.Services), e.kmipService(files))
	}
	tune := c.Tune
	c.Tune = func(l *layout.Cluster) {
		if tune != nil {
			tune(l)
		}
		l.KeymasterFilter, l.Keymaster = e.Keymaster, e.lines(e.First, e.First)
		l.Proxy = append(l.Proxy, "admin_key = simulated") // for "apus root-secret status"
	}
	return c
}

// Encryption returns the cluster's encryption settings, or nil if it does not encrypt.
func (c *Cluster) Encryption() *Encryption { return c.cfg.encryption }

func (e *Encryption) ids() []string { return slices.Sorted(maps.Keys(e.Secrets)) }

// lines returns the options of a keymaster that has the secrets with the given IDs.
func (e *Encryption) lines(active string, ids ...string) []string {
	option, lines := "key_id", slices.Clone(e.options)
	if e.Keymaster == Keymaster {
		option = "encryption_root_secret"
	}
	for _, id := range ids {
		lines = append(lines, strings.TrimSuffix(option+"_"+id, "_")+" = "+e.values[id])
	}
	return append(lines, "active_root_secret_id = "+active)
}

func (e *Encryption) barbicanServices() []ServiceConfig {
	var identity *keystone.Server
	return []ServiceConfig{
		{Name: keyServer + "-keystone", New: func(h *host.Host, ip string) (Service, error) {
			identity = keystone.New(h.Net, h.Clock, ip+":5000")
			return KeystoneService(identity), nil
		}},
		{Name: keyServer, New: func(h *host.Host, ip string) (Service, error) {
			s := barbican.New(h.Net, ip+":9311", identity)
			identity.AddEndpoint(barbicanclient.ServiceType, keystone.Region, s.URL())
			user := identity.AddUser(keystone.User{Name: "swift", Password: keyServerPassword, Roles: []string{"creator"}})
			e.options = []string{
				"auth_endpoint = " + identity.URL(), "user_id = " + user.ID, "password = " + user.Password, "project_id = " + user.ProjectID,
			}
			for _, id := range e.ids() {
				secret := barbicanclient.Secret{Type: "symmetric", Algorithm: "aes", Bits: 256, Payload: e.Secrets[id]}
				e.values[id] = s.Store(user.ProjectID, secret, "application/octet-stream")
			}
			return s, nil
		}},
	}
}

// kmipService returns a KMIP server, whose creation adds its clients' TLS files to files.
func (e *Encryption) kmipService(files map[string]string) ServiceConfig {
	return ServiceConfig{Name: keyServer, New: func(h *host.Host, ip string) (Service, error) {
		const user = "swift"
		ca := pki.NewCA("key server CA")
		client, s := ca.Client(user), kmip.New(h.Net, ip+":5696", ca.Server(ip).TLS(ca))
		s.RequirePassword(user, keyServerPassword)
		files["kmip-ca.pem"], files["kmip.pem"], files["kmip.key"] = string(ca.CertPEM()), string(client.CertPEM()), string(client.KeyPEM())
		e.options = []string{
			"host = " + ip, "username = " + user, "password = " + keyServerPassword,
			"ca_certs = " + swiftDir + "/kmip-ca.pem", "certfile = " + swiftDir + "/kmip.pem", "keyfile = " + swiftDir + "/kmip.key",
		}
		for _, id := range e.ids() {
			e.values[id] = s.AddKey(user, kmipclient.Key{Algorithm: kmipclient.AES, Bits: 256, Material: e.Secrets[id]})
		}
		return s, nil
	}}
}

// HasSecret reports whether p contains a root secret, raw or encoded, or the key server's password.
func (e *Encryption) HasSecret(p []byte) bool {
	return slices.ContainsFunc(e.hidden, func(secret []byte) bool { return bytes.Contains(p, secret) })
}

// inspectLog records a line of a machine's log if it is the first with a secret. e may be nil.
func (e *Encryption) inspectLog(machine string, line []byte) {
	if e == nil || !e.HasSecret(line) {
		return
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.mu.logged == "" {
		e.mu.logged = fmt.Sprintf("%s: %s", machine, line)
	}
}

// LoggedSecret returns the first logged line that contains a secret, or "".
func (c *Cluster) LoggedSecret() string {
	e := c.cfg.encryption
	if e == nil {
		return ""
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.mu.logged
}
