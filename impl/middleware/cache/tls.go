package cache

import (
	"crypto/tls"

	"apus/impl/client/tlsconfig"
	"apus/impl/host"
)

// tlsConfig returns nil unless tls_enabled is set. It loads the CA certificates from
// tls_cafile (default: the system's) and the client certificate from tls_certfile. The key is
// read from tls_keyfile, or else from the certificate file.
func tlsConfig(h *host.Host, o *layered) (*tls.Config, error) {
	enabled := o.sectionFor("tls_enabled").Bool("tls_enabled", false)
	ca, cert, key := o.string("tls_cafile", ""), o.string("tls_certfile", ""), o.string("tls_keyfile", "")
	if !enabled {
		return nil, nil
	}
	return tlsconfig.Load(h, tlsconfig.Files{CA: ca, Cert: cert, Key: key})
}
