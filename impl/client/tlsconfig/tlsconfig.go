// Package tlsconfig builds the TLS configuration of a client from an operator's PEM files.
package tlsconfig

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"fmt"

	"apus/impl/host"
)

// Files names the PEM files of a TLS client. All are optional.
type Files struct {
	// CA holds the trusted certificates. The default is the system's.
	CA string
	// Cert holds the client certificate.
	Cert string
	// Key holds the client certificate's private key. The default is Cert.
	Key string
}

// maxPEM limits the size of a PEM file. It exceeds the size of a system CA bundle.
const maxPEM = 4 << 20

// Load reads the files. The configuration checks certificates against the clock of h.
func Load(h *host.Host, f Files) (*tls.Config, error) {
	cfg := &tls.Config{MinVersion: tls.VersionTLS12, Time: h.Clock.Now}
	if f.CA != "" {
		pem, err := host.ReadText(h.FS, f.CA, maxPEM)
		if err != nil {
			return nil, err
		}
		cfg.RootCAs = x509.NewCertPool()
		if !cfg.RootCAs.AppendCertsFromPEM(pem) {
			return nil, fmt.Errorf("the CA file %s contains no PEM certificate", f.CA)
		}
	}
	if f.Cert == "" {
		return cfg, nil
	}
	pair, err := LoadPair(h.FS, f.Cert, cmp.Or(f.Key, f.Cert))
	if err != nil {
		return nil, fmt.Errorf("client %w", err)
	}
	cfg.Certificates = []tls.Certificate{*pair}
	return cfg, nil
}
