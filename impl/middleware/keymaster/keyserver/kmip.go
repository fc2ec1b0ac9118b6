package keyserver

import (
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"strconv"
	"strings"
	"time"

	"apus/impl/client/kmip"
	"apus/impl/client/tlsconfig"
	"apus/impl/config"
	"apus/impl/host"
	"apus/impl/lib/atrest"
	"apus/impl/middleware/keymaster"
)

// KMIP is the filter kmip_keymaster. Its options are those of PyKMIP's client.
func KMIP() keymaster.Kind {
	return keymaster.Kind{
		Name:      "kmip_keymaster",
		Options:   []string{keyOption + "*", "host", "port", "certfile", "keyfile", "ca_certs", "username", "password"},
		NewSource: newKMIPSource,
	}
}

type kmipSource struct {
	keys
	net host.Net
	cfg kmip.Config
}

func newKMIPSource(h *host.Host, opts *config.Section) (keymaster.Source, error) {
	s := &kmipSource{keys: readKeys(opts), net: h.Net, cfg: kmip.Config{
		Username: kmipOption(opts, "username"),
		Password: strings.ReplaceAll(kmipOption(opts, "password"), "%%", "%"), // PyKMIP always interpolates
		Timeout:  time.Duration(opts.Int("timeout", 30, 1, 3600)) * time.Second,
	}}
	if (s.cfg.Username == "") != (s.cfg.Password == "") {
		opts.Fail("username", "and password must both be set, or neither")
	}
	port := strconv.FormatInt(opts.Int("port", 5696, 1, 65535), 10)
	for _, name := range opts.List("host", "127.0.0.1") {
		s.cfg.Addrs = append(s.cfg.Addrs, net.JoinHostPort(name, port))
	}
	if len(s.cfg.Addrs) == 0 {
		opts.Fail("host", "must list the KMIP servers, separated by commas")
	}
	opts.Lookup("do_handshake_on_connect") // these two concern only Python's sockets
	opts.Lookup("suppress_ragged_eofs")
	var err error
	s.cfg.TLS, err = kmipTLS(h, opts)
	return s, err
}

// kmipOption returns an option's value. For PyKMIP, None means unset.
func kmipOption(opts *config.Section, name string) string {
	if value := opts.String(name, ""); value != "None" {
		return value
	}
	return ""
}

func kmipTLS(h *host.Host, opts *config.Section) (*tls.Config, error) {
	files := tlsconfig.Files{CA: kmipOption(opts, "ca_certs"), Cert: kmipOption(opts, "certfile"), Key: kmipOption(opts, "keyfile")}
	verify := opts.String("cert_reqs", "CERT_REQUIRED")
	if version := opts.String("ssl_version", ""); version == "PROTOCOL_TLSv1" || version == "PROTOCOL_TLSv1_1" {
		opts.Doubt("ssl_version", "TLS 1.2 or later")
	}
	cfg, err := tlsconfig.Load(h, files)
	if err != nil {
		return nil, fmt.Errorf("TLS files for the KMIP server: %w", err)
	}
	switch {
	case verify == "CERT_NONE":
		cfg.InsecureSkipVerify = true
	case verify != "CERT_REQUIRED" && verify != "CERT_OPTIONAL": // the same for a client
		opts.Fail("cert_reqs", "must be CERT_REQUIRED, CERT_OPTIONAL or CERT_NONE")
	case files.CA != "":
		tlsconfig.IgnoreHostName(cfg) // as PyKMIP does; with the system's CAs that would prove nothing
	}
	return cfg, nil
}

// Load implements keymaster.Source.
func (s *kmipSource) Load(ctx context.Context) (map[string]atrest.Secret, error) {
	c, err := kmip.Dial(ctx, s.net, s.cfg)
	if err != nil {
		return nil, err
	}
	defer c.Close()
	return s.load(func(id string) ([]byte, error) {
		key, err := c.Get(ctx, id)
		if err == nil && (key.Algorithm != kmip.AES || key.Bits != 256) {
			err = fmt.Errorf("key %q is a %d-bit %v key; a root secret must be a 256-bit AES key", id, key.Bits, key.Algorithm)
		}
		return key.Material, err
	})
}
