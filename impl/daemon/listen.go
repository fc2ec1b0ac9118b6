package daemon

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"strconv"
	"time"

	"apus/impl/config"
	"apus/impl/host"
	"apus/impl/swift"
)

// listenConfig describes how a daemon listens on an address: the backlog, and TCP keepalive
// after keep_idle seconds. If the address is in use, for example by the process being
// replaced, or is a host name that does not resolve yet, listening is retried for bind_timeout
// seconds.
type listenConfig struct {
	ip      string
	port    int64
	options host.ListenOptions
	timeout time.Duration
}

func readListenConfig(own *config.Section, ip string, port int64) listenConfig {
	return listenConfig{
		ip: ip, port: port,
		options: host.ListenOptions{
			Backlog:  int(min(own.Int("backlog", 4096, 1, 1<<31-1), 1<<16-1)), // the kernel's limit
			KeepIdle: time.Duration(own.Int("keep_idle", 600, 1, 1<<15-2)) * time.Second,
		},
		timeout: own.Seconds("bind_timeout", 30*time.Second),
	}
}

func (l listenConfig) addr() string { return net.JoinHostPort(l.ip, strconv.FormatInt(l.port, 10)) }

// firstUnprivilegedPort is the lowest port that any user may bind.
const firstUnprivilegedPort = 1024

func (l listenConfig) privileged() bool { return l.port > 0 && l.port < firstUnprivilegedPort }

// unlessStopped returns the listen error err, or nil if the daemon was stopped while it was
// waiting.
func unlessStopped(ctx context.Context, err error) error {
	if ctx.Err() != nil {
		return nil
	}
	return err
}

// listenRetryInterval is the time between attempts to listen.
const listenRetryInterval = 100 * time.Millisecond

func (l listenConfig) listenOnce(n host.Net) (net.Listener, error) {
	if o, ok := n.(host.OptionListener); ok {
		return o.ListenOptions(l.addr(), l.options)
	}
	return n.Listen(l.addr())
}

func (l listenConfig) listen(ctx context.Context, n host.Net, log *slog.Logger) (net.Listener, error) {
	since := host.StartStopwatch()
	fail := func(err error) (net.Listener, error) {
		return nil, swift.E("daemon.Listen", l.addr(), swift.Other, err)
	}
	for warned := false; ; warned = true {
		ln, err := l.listenOnce(n)
		unresolved := errors.As(err, new(*net.DNSError))
		switch {
		case err == nil:
			return ln, nil
		case !unresolved && !errors.Is(err, host.ErrAddrInUse):
			return fail(fmt.Errorf("%w; check bind_ip and bind_port", err))
		case since.Elapsed() >= l.timeout:
			return fail(fmt.Errorf("%w, still after bind_timeout = %g seconds", err, l.timeout.Seconds()))
		case !warned && unresolved:
			log.Warn("cannot resolve bind_ip; retrying until bind_timeout", "error", err, "bind_timeout", l.timeout)
		case !warned:
			log.Warn("address is in use by another process; retrying until bind_timeout", "addr", l.addr(), "bind_timeout", l.timeout)
		}
		if err := host.Sleep(ctx, listenRetryInterval); err != nil {
			return fail(err)
		}
	}
}
