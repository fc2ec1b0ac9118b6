package web

import (
	"cmp"
	"crypto/tls"
	"log/slog"
	"net"
	"time"

	"apus/impl/host"
	"apus/impl/web/http1"
)

// Defaults and limits of ServerConfig.
const (
	DefaultClientTimeout  = 60 * time.Second
	DefaultMaxHeaderBytes = 64 << 10
	DefaultMaxLine        = 8192
	DefaultMaxHeaders     = 126
)

// TLSHooks is for TLS that a fixed certificate cannot provide.
type TLSHooks struct {
	// GetCertificate, if not nil, is called for each handshake, and takes precedence over ServerConfig.Certificate.
	GetCertificate func() *tls.Certificate
	// Listener, if not nil, wraps the listeners.
	Listener func(net.Listener) net.Listener
}

// ServerConfig configures a Server. All fields except Clock have defaults.
type ServerConfig struct {
	// ClientTimeout is how long a client may take to send or receive the next bytes of a body
	// (client_timeout). Default 60 s.
	ClientTimeout time.Duration
	// ReadHeaderTimeout is how long a client may take to finish sending a request header.
	// IdleTimeout is how long it may keep an idle connection open (keepalive_timeout); a
	// negative value disables keep-alive. Both default to ClientTimeout.
	ReadHeaderTimeout, IdleTimeout time.Duration
	// DrainTimeout is how long requests may take to finish once Serve's
	// context has ended. Default ClientTimeout.
	DrainTimeout time.Duration
	// NewConnGrace is how long new connections may take to send their first request during
	// shutdown (5 s).
	NewConnGrace time.Duration
	// MaxHeaderBytes limits the header (64 KiB), MaxLine each of its lines
	// (max_header_size, 8192), MaxHeaders their number (126). The request line
	// may have up to DefaultMaxLine bytes.
	MaxHeaderBytes, MaxLine, MaxHeaders int
	// MaxClients is how many connections are served at once (max_clients); others wait to be
	// accepted. Zero means unlimited.
	MaxClients int
	// Crowd is the number of connections at which the server starts evicting those that have
	// sent no request for a few seconds, regardless of the timeouts. Zero disables eviction.
	Crowd int
	// Certificate, if not nil, enables TLS.
	Certificate *tls.Certificate
	// TLS, if not nil, enables TLS in other ways.
	TLS *TLSHooks
	// RequireProxyProtocol requires every connection to begin with a PROXY protocol version 1
	// line that identifies the client. Other connections are rejected with 400
	// (require_proxy_protocol).
	RequireProxyProtocol bool
	// Splicer, if not nil, transfers bodies that implement ConnSource.
	Splicer host.Splicer
	Clock   host.Clock
	Log     *slog.Logger
}

func (c ServerConfig) withDefaults() ServerConfig {
	if c.Clock == nil {
		panic("web: ServerConfig.Clock is nil; it is needed for the Date header")
	}
	if c.Log == nil {
		c.Log = slog.New(slog.DiscardHandler)
	}
	c.ClientTimeout = cmp.Or(c.ClientTimeout, DefaultClientTimeout)
	c.ReadHeaderTimeout = cmp.Or(c.ReadHeaderTimeout, c.ClientTimeout)
	c.IdleTimeout = cmp.Or(c.IdleTimeout, c.ClientTimeout)
	c.DrainTimeout = cmp.Or(c.DrainTimeout, c.ClientTimeout)
	c.MaxHeaderBytes = cmp.Or(c.MaxHeaderBytes, DefaultMaxHeaderBytes)
	c.NewConnGrace = cmp.Or(c.NewConnGrace, 5*time.Second)
	c.MaxLine = cmp.Or(c.MaxLine, DefaultMaxLine)
	c.MaxHeaders = cmp.Or(c.MaxHeaders, DefaultMaxHeaders)
	return c
}

func (c *ServerConfig) limits() http1.Limits {
	return http1.Limits{Start: DefaultMaxLine, Line: c.MaxLine, Total: c.MaxHeaderBytes, Count: c.MaxHeaders}
}
