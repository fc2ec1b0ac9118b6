package tlsconfig

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
)

// IgnoreHostName makes cfg accept any server certificate that its CAs have issued, whichever
// host it names. Some Python clients verify no more than that, so the certificates of existing
// servers may lack the name.
func IgnoreHostName(cfg *tls.Config) {
	roots, now := cfg.RootCAs, cfg.Time
	cfg.InsecureSkipVerify = true // replaced by VerifyConnection
	cfg.VerifyConnection = func(state tls.ConnectionState) error {
		if len(state.PeerCertificates) == 0 {
			return errors.New("the server sent no certificate")
		}
		opts := x509.VerifyOptions{Roots: roots, Intermediates: x509.NewCertPool(), CurrentTime: now()}
		for _, cert := range state.PeerCertificates[1:] {
			opts.Intermediates.AddCert(cert)
		}
		_, err := state.PeerCertificates[0].Verify(opts)
		return err
	}
}
