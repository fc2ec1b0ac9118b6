// Package nodetls secures the connections between the nodes of a cluster with mutual TLS.
//
// Both ends present a certificate of the cluster's CA. Names in it are not checked, because all nodes have the same
// rights. A members file narrows the peers to some keys, with one [Fingerprint] on each line. That is what locks out
// a former node: it still has its certificate, and in a managed cluster even the key of the CA.
//
// The files are read again every few seconds, and before a key is refused. A connection ends once the key of its peer has left the members file.
//
// The daemons of one process share their key, so they connect to each other without TLS; see [host.LocalDialer].
package nodetls

import (
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"path"
	"strings"
	"time"

	"apus/impl/client/tlsconfig"
	"apus/impl/config"
	"apus/impl/host"
)

// Fingerprint identifies a public key in the DER form of PKIX, as in x509.Certificate.RawSubjectPublicKeyInfo.
func Fingerprint(key []byte) string {
	sum := sha256.Sum256(key)
	return hex.EncodeToString(sum[:])
}

// Identity is the certificate of a node, and the peers that it accepts. It is safe for concurrent use.
type Identity struct {
	host           *host.Host
	own            func() *tls.Certificate
	admit          func(key string) error
	client, server *tls.Config
	local          host.LocalDialer // nil if connections within the process use TLS too
}

type credentials struct {
	own     *tls.Certificate
	roots   *x509.CertPool
	members map[string]bool // nil admits any key
}

// maxFile limits the size of the CA and members files.
const maxFile = 4 << 20

// Load reads the files of a configuration, whatever its mode.
func Load(h *host.Host, cfg config.NodeTLS) (*Identity, error) {
	files, err := tlsconfig.NewReloader(h, func() (*credentials, error) { return read(h.FS, cfg) })
	if err != nil {
		return nil, fmt.Errorf("[%s] in swift.conf: %w", config.NodeTLSSection, err)
	}
	own := func() *tls.Certificate { return files.Get().own }
	admit := func(key string) error { return files.Get().admit(key) }
	verify := func(s tls.ConnectionState) error {
		err := files.Get().verify(s, h.Clock.Now())
		if errors.Is(err, ErrNotMember) { // the peer has a certificate of the CA, and may have just joined
			return files.Reload().verify(s, h.Clock.Now())
		}
		return err
	}
	id := newIdentity(h, own, admit, verify)
	id.local, _ = h.Net.(host.LocalDialer)
	return id, nil
}

// Pinned returns an identity that needs no files. It accepts a peer by the Fingerprint of its key alone, whatever
// the issuer and the dates of its certificate. Both functions are called often, and concurrently.
func Pinned(h *host.Host, own func() *tls.Certificate, isMember func(key string) bool) *Identity {
	admit := func(key string) error {
		if !isMember(key) {
			return ErrNotMember
		}
		return nil
	}
	return newIdentity(h, own, admit, func(s tls.ConnectionState) error {
		return admit(Fingerprint(s.PeerCertificates[0].RawSubjectPublicKeyInfo))
	})
}

func newIdentity(h *host.Host, own func() *tls.Certificate, admit func(string) error, verify func(tls.ConnectionState) error) *Identity {
	id := &Identity{host: h, own: own, admit: admit}
	id.client = &tls.Config{
		MinVersion: tls.VersionTLS13, InsecureSkipVerify: true, VerifyConnection: verify, // verify replaces the check of the host name
		GetClientCertificate: func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return own(), nil },
		// The peers are near, so small records would only cost system calls.
		DynamicRecordSizingDisabled: true,
	}
	id.server = &tls.Config{
		MinVersion: tls.VersionTLS13, ClientAuth: tls.RequireAnyClientCert, VerifyConnection: verify, DynamicRecordSizingDisabled: true,
		GetCertificate: func(*tls.ClientHelloInfo) (*tls.Certificate, error) { return own(), nil },
		// A client would take a ticket on an idle connection for a response.
		SessionTicketsDisabled: true,
	}
	return id
}

func read(fsys host.FS, cfg config.NodeTLS) (*credentials, error) {
	own, err := tlsconfig.LoadPair(fsys, cfg.Cert, cfg.Key)
	if err != nil {
		return nil, err
	}
	ca, err := host.ReadText(fsys, cfg.CA, maxFile)
	if err != nil {
		return nil, err
	}
	c := &credentials{own: own, roots: x509.NewCertPool()}
	if !c.roots.AppendCertsFromPEM(ca) {
		return nil, fmt.Errorf("the CA file %s contains no PEM certificate", cfg.CA)
	}
	if cfg.Members == "" {
		return c, nil
	}
	c.members, err = readMembers(fsys, cfg.Members)
	return c, err
}

// readMembers returns an error for a file that is empty or damaged, which would otherwise lock out members.
func readMembers(fsys host.FS, name string) (map[string]bool, error) {
	text, err := host.ReadText(fsys, name, maxFile)
	if err != nil {
		return nil, err
	}
	members := map[string]bool{}
	for i, line := range strings.Split(string(text), "\n") {
		fields := strings.Fields(line) // all but the first are a comment
		if len(fields) == 0 || strings.HasPrefix(fields[0], "#") {
			continue
		}
		sum, err := hex.DecodeString(fields[0])
		if err != nil || len(sum) != sha256.Size {
			return nil, fmt.Errorf("line %d of the members file %s does not begin with a SHA-256 in hexadecimal", i+1, name)
		}
		members[hex.EncodeToString(sum)] = true
	}
	if len(members) == 0 {
		return nil, fmt.Errorf("the members file %s lists no key", name)
	}
	return members, nil
}

// ErrNotMember is the error for a peer whose key is not in the members file.
var ErrNotMember = errors.New("the peer is not a member of the cluster")

// IsRefusal reports whether an error is the alert of a peer that does not accept the node's certificate.
func IsRefusal(err error) bool {
	var op *net.OpError
	return errors.As(err, &op) && op.Op == "remote error"
}

func (c *credentials) admit(key string) error {
	if c.members != nil && !c.members[key] {
		return ErrNotMember
	}
	return nil
}

func (c *credentials) verify(s tls.ConnectionState, now time.Time) error {
	peer := s.PeerCertificates[0] // both ends require one
	opts := x509.VerifyOptions{
		Roots: c.roots, Intermediates: x509.NewCertPool(), CurrentTime: now, KeyUsages: []x509.ExtKeyUsage{x509.ExtKeyUsageAny},
	}
	for _, cert := range s.PeerCertificates[1:] {
		opts.Intermediates.AddCert(cert)
	}
	if _, err := peer.Verify(opts); err != nil {
		return err
	}
	return c.admit(Fingerprint(peer.RawSubjectPublicKeyInfo))
}

// isMember reports whether the node accepts its own key.
func (id *Identity) isMember() bool {
	return id.admit(Fingerprint(id.own().Leaf.RawSubjectPublicKeyInfo)) == nil
}

// Certificate returns the node's own certificate.
func (id *Identity) Certificate() *tls.Certificate { return id.own() }

// Attach makes h connect to storage servers as the configuration says. It returns nil if TLS is off.
func Attach(h *host.Host, cfg config.NodeTLS) (id *Identity, err error) {
	if h.Nodes != nil { // a tool has visited another cluster
		h.Nodes = nil
	}
	if cfg.Mode == config.TLSOff {
		return nil, nil
	}
	if id, err = Load(h, cfg); err == nil && cfg.Mode >= config.TLSConnect {
		h.Nodes = id.Net()
	}
	return id, err
}

// AttachDir is Attach for a tool, with the configuration in the swift.conf of a directory. A machine that has only the
// rings uses no TLS.
func AttachDir(h *host.Host, dir string) error {
	var cfg config.NodeTLS
	file, err := config.Load(h.FS, path.Join(dir, "swift.conf"))
	if err == nil {
		cfg, err = config.ReadNodeTLS(file)
	}
	if err == nil || errors.Is(err, fs.ErrNotExist) {
		_, err = Attach(h, cfg)
	}
	return err
}
