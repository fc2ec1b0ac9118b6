package managed

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"time"

	"apus/ci/bench/load"
)

// startOther starts a server that takes MinIO's command line on each machine of c. Such a server has one port,
// so with TLS between its nodes the clients use TLS too.
func (c *contender) startOther(r *load.Run, binary string, secure bool) (err error) {
	keys, env := load.MinIOEnvironment(r.Dir)
	c.base.S3, c.check = &keys, c.checkAllDrives
	scheme, certs := "http", filepath.Join(r.Dir, c.name, "certs")
	if secure {
		scheme = "https"
		if c.base.TLS, err = writeCertificate(certs, c.machines); err != nil {
			return err
		}
	}
	var drives []string
	for _, m := range c.machines {
		for _, disk := range m.disks() {
			drives = append(drives, scheme+"://"+m.endpoint()+disk)
		}
	}
	for _, m := range c.machines {
		cmd := m.command(append([]string{binary, "server", "--address", m.endpoint(), "--certs-dir", certs}, drives...)...)
		cmd.Env = env
		if err := m.start(r, cmd); err != nil {
			return err
		}
	}
	return nil
}

// checkAllDrives returns an error unless the objects of a probe have reached all drives.
// A server that considers a drive offline accepts writes too, and does less work for them.
func (c *contender) checkAllDrives(keys []string) (err error) {
	for _, m := range c.machines {
		for _, disk := range m.disks() {
			for _, key := range keys {
				if _, missing := os.Stat(filepath.Join(disk, key)); missing != nil {
					err = fmt.Errorf("a write has not reached all drives: %w", missing)
				}
			}
		}
	}
	return err
}

// writeCertificate writes a self-signed certificate for the machines to dir, and returns a configuration that trusts it.
func writeCertificate(dir string, machines []*machine) (*tls.Config, error) {
	template := &x509.Certificate{NotAfter: time.Now().AddDate(0, 0, 7)}
	for _, m := range machines {
		template.IPAddresses = append(template.IPAddresses, net.ParseIP(m.ip))
	}
	private, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, err
	}
	cert, certErr := x509.CreateCertificate(rand.Reader, template, template, private.Public(), private)
	key, keyErr := x509.MarshalPKCS8PrivateKey(private)
	certPEM, roots := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: cert}), x509.NewCertPool()
	roots.AppendCertsFromPEM(certPEM)
	return &tls.Config{RootCAs: roots}, errors.Join(certErr, keyErr, os.MkdirAll(dir, 0o700),
		os.WriteFile(filepath.Join(dir, "public.crt"), certPEM, 0o600),
		os.WriteFile(filepath.Join(dir, "private.key"), pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key}), 0o600))
}
