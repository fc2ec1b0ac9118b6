package agent

import (
	"crypto/ed25519"
	"crypto/tls"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	mrand "math/rand/v2"
	"sync"

	"apus/impl/client/tlsconfig"
	"apus/impl/cluster"
	"apus/impl/host"
)

// Keys holds the private keys of a machine. The storage servers accept only Servers, and the agents only Agent.
type Keys struct{ Servers, Agent ed25519.PrivateKey }

// NewNode returns a node with a new ID, and its keys. A machine keeps the servers' key of an earlier agent, because they may be using it.
func (d Dir) NewNode(fsys host.FS, n cluster.Node) (cluster.Node, Keys) {
	keys, err := Keys{Agent: cluster.NewKey()}, error(nil)
	if keys.Servers, err = d.readKey(fsys); err != nil {
		keys.Servers = cluster.NewKey()
	}
	n.ID, n.Key, n.AgentKey = newID(), cluster.Fingerprint(keys.Servers), cluster.Fingerprint(keys.Agent)
	return n, keys
}

func newID() uint64 { return 1 + mrand.Uint64N(1<<52) } // JSON tools keep 53 bits

// readKey returns the servers' key.
func (d Dir) readKey(fsys host.FS) (ed25519.PrivateKey, error) {
	pair, err := tlsconfig.LoadPair(fsys, d.file(certFile), d.file(certFile))
	if err != nil {
		return nil, err
	}
	key, ok := pair.PrivateKey.(ed25519.PrivateKey)
	if !ok {
		return nil, fmt.Errorf("%s is not an Ed25519 key", d.file(certFile))
	}
	return key, nil
}

func (d Dir) writeAgentKey(fsys host.FS, key ed25519.PrivateKey) error {
	return host.ReplacePrivate(fsys, d.file(keyFile), []byte(hex.EncodeToString(key.Seed())))
}

// readKeys returns the keys that a node needs with a document. With one of format 1, Agent is nil until the agent has created it.
func (d Dir) readKeys(fsys host.FS, doc *cluster.Document) (keys Keys, err error) {
	if doc.PresentsServerKeys() {
		if keys.Servers, err = d.readKey(fsys); err != nil {
			return keys, err
		}
	}
	text, err := host.ReadFile(fsys, d.file(keyFile), 1<<10)
	if errors.Is(err, fs.ErrNotExist) && doc.Format == 1 {
		return keys, nil
	} else if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return keys, err
	}
	seed, err := hex.DecodeString(string(text))
	if err != nil || len(seed) != ed25519.SeedSize {
		return keys, fmt.Errorf("%s is missing or damaged; %s", d.file(keyFile), joinAgain)
	}
	keys.Agent = ed25519.NewKeyFromSeed(seed)
	return keys, nil
}

// presented returns the key with which to connect.
func (k Keys) presented(doc *cluster.Document) ed25519.PrivateKey {
	if doc.PresentsServerKeys() || k.Agent == nil {
		return k.Servers
	}
	return k.Agent
}

// certifier issues the certificate of an agent or a command. It exists only in memory.
type certifier struct {
	clock host.Clock
	ca    *cluster.Authority
	mu    struct {
		sync.Mutex
		last *tls.Certificate
	}
}

func (c *certifier) certificate(key ed25519.PrivateKey) *tls.Certificate {
	c.mu.Lock()
	defer c.mu.Unlock()
	now := c.clock.Now()
	if last := c.mu.last; last != nil && key.Equal(last.PrivateKey) && !cluster.NeedsRenewal(last.Leaf, now, cluster.CertificateLifetime) {
		return last
	}
	text, _ := c.ca.Issue("agent", key, now, cluster.CertificateLifetime)
	pair, err := tls.X509KeyPair(text, text)
	if err == nil { // otherwise the handshake fails
		c.mu.last = &pair
	}
	return &pair
}
