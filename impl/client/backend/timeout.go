package backend

import (
	"context"
	"errors"
	"net/http"
	"time"

	"apus/impl/lib/panics"
)

// TimedOut reports whether an exchange failed because the node exceeded its timeout.
func TimedOut(err error) bool { return errors.Is(err, errTooSlow) }

// IsHung reports whether the server at addr does not even respond to OPTIONS within timeout. That
// request needs no disk and takes no lock, so a server that is merely slow responds to it.
func (c *Client) IsHung(ctx context.Context, addr string, timeout time.Duration) bool {
	probe, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	resp, err := c.Do(probe, &Request{Method: http.MethodOptions, Addr: addr, Path: "/"})
	if err == nil {
		resp.Discard()
	}
	return ctx.Err() == nil && errors.Is(err, context.DeadlineExceeded)
}

var errHung = errors.New("node does not respond to a probe")

// DoUnlessHung is like Do for a request whose response has no body. If the response is slow, it probes the
// server, and gives up a hung one after a sixth of the node timeout: 0.5 s between storage servers.
func (c *Client) DoUnlessHung(ctx context.Context, req *Request) (status int, err error) {
	patience, probed := c.cfg.NodeTimeout/6, make(chan struct{})
	ctx, cancel := context.WithCancelCause(ctx)
	probe := time.AfterFunc(patience/4, func() {
		defer close(probed)
		panics.Run(c.cfg.Log, "the probe of a node", func() {
			if c.IsHung(ctx, req.Addr, patience-patience/4) {
				cancel(errHung)
			}
		})
	})
	resp, err := c.Do(ctx, req)
	if err == nil {
		status = resp.Status
		resp.Discard()
	}
	if cancel(nil); !probe.Stop() {
		<-probed
	}
	return status, err
}
