// Package kmip fetches symmetric keys from a key server that speaks the Key Management
// Interoperability Protocol 1.2 over TLS. It implements only the Get operation.
package kmip

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"time"

	"apus/impl/client/kmip/ttlv"
	"apus/impl/host"
)

// Config describes a key server.
type Config struct {
	// Addrs lists equivalent servers as "host:port", in the order in which they are tried.
	Addrs []string
	TLS   *tls.Config
	// Username and Password are sent with each request, unless Username is empty.
	Username, Password string
	// Timeout limits the time to connect to one server, and the time of one request.
	Timeout time.Duration
}

// Conn is a connection to a key server. It is not safe for concurrent use.
type Conn struct {
	cfg  Config
	addr string
	tcp  net.Conn
	tls  *tls.Conn
}

// Dial connects to the first server that completes a TLS handshake. The caller closes the
// connection.
func Dial(ctx context.Context, n host.Net, cfg Config) (*Conn, error) {
	errs := []error{errors.New("cannot connect to a KMIP server")}
	for _, addr := range cfg.Addrs {
		c, err := dial(ctx, n, cfg, addr)
		if err == nil {
			return c, nil
		}
		errs = append(errs, fmt.Errorf("%s: %w", addr, err))
	}
	return nil, errors.Join(errs...)
}

func dial(ctx context.Context, n host.Net, cfg Config, addr string) (*Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, cfg.Timeout)
	defer cancel()
	tcp, err := n.Dial(ctx, addr)
	if err != nil {
		return nil, err
	}
	settings := cfg.TLS.Clone()
	settings.ServerName, _, _ = net.SplitHostPort(addr)
	settings.CipherSuites = cipherSuites()
	c := &Conn{cfg: cfg, addr: addr, tcp: tcp, tls: tls.Client(tcp, settings)}
	if err := c.tls.HandshakeContext(ctx); err != nil {
		c.Close()
		return nil, fmt.Errorf("TLS handshake: %w", err)
	}
	return c, nil
}

// cipherSuites returns the TLS 1.2 suites to offer. With an RSA certificate, PyKMIP's server
// accepts none of Go's defaults, so the list adds the one that both have with forward secrecy.
func cipherSuites() []uint16 {
	suites := []uint16{tls.TLS_ECDHE_RSA_WITH_AES_128_CBC_SHA256}
	for _, s := range tls.CipherSuites() {
		suites = append(suites, s.ID)
	}
	return suites
}

// Close closes the connection.
func (c *Conn) Close() { _ = c.tcp.Close() } // nothing remains to be sent

// Get returns the symmetric key with a unique identifier. After a timeout or a network error
// the connection is unusable.
func (c *Conn) Get(ctx context.Context, id string) (Key, error) {
	ctx, cancel := context.WithTimeoutCause(ctx, c.cfg.Timeout, fmt.Errorf("no response within %v", c.cfg.Timeout))
	defer cancel()
	defer context.AfterFunc(ctx, c.Close)()
	key, err := c.get(id)
	if err == nil {
		return key, nil
	}
	if ctx.Err() != nil {
		err = context.Cause(ctx)
	}
	return Key{}, fmt.Errorf("cannot get key %q from the KMIP server %s: %w", id, c.addr, err)
}

func (c *Conn) get(id string) (Key, error) {
	if _, err := c.tls.Write(getRequest(id, c.cfg.Username, c.cfg.Password).Append(nil)); err != nil {
		return Key{}, err
	}
	response, err := ttlv.Read(c.tls)
	if err != nil {
		return Key{}, err
	}
	return parseGetResponse(response)
}
