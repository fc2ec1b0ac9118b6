package reaper_test

import (
	"bytes"
	"context"
	"fmt"
	"log/slog"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"apus/impl/daemon"
	"apus/impl/host"
	"apus/impl/tools/layout"
	"apus/impl/web"
	"apus/sim/trial"
)

// A container server that returns the same page for every marker, as with a corrupt index,
// does not make the reaper loop forever.
func TestEndlessListing(t *testing.T) {
	withCluster(t, func(r *fixture) {
		r.update()
		r.Must("DELETE", "/v1/AUTH_gone", "")
		defer r.replaceContainerServer(r.Nodes[0], func(context.Context, *web.Request) *web.Response {
			return web.Text(200, `[{"name": "o0"}, {"name": "o1"}]`, "application/json")
		})()
		ctx, cancel := context.WithTimeout(r.t.Context(), 10*time.Minute)
		defer cancel()
		for _, m := range r.Nodes {
			r.reapOn(ctx, m, "")
		}
		if ctx.Err() != nil {
			r.t.Error("the reaper never stopped listing")
		}
	})
}

// An unreadable listing is logged, and not mistaken for an empty one.
func TestUnreadableListing(t *testing.T) {
	withCluster(t, func(r *fixture) {
		r.update()
		r.Must("DELETE", "/v1/AUTH_gone", "")
		defer r.replaceContainerServer(r.Nodes[0], func(context.Context, *web.Request) *web.Response {
			return web.Text(200, `[{"name": "o0"}, {"na`, "application/json")
		})()
		var log bytes.Buffer
		for _, m := range r.Nodes {
			m.Tamper = func(h *host.Host) { h.Log = slog.New(slog.NewTextHandler(&log, nil)) }
			r.reapOn(r.t.Context(), m, "")
			m.Tamper = nil
		}
		if !strings.Contains(log.String(), "Exception with objects for container") {
			r.t.Errorf("the log has\n%s", &log)
		}
	})
}

// Only a listing shows whether a container has shards, whose objects would be orphaned by its deletion.
func TestContainerThatCannotBeListedIsNotDeleted(t *testing.T) {
	for _, tc := range []struct {
		listings [3]int // status by node
		deleted  bool
	}{
		{[3]int{503, 503, 503}, false},
		{[3]int{503, 404, 503}, false},
		{[3]int{503, 204, 503}, true},
		{[3]int{404, 404, 404}, true},
	} {
		trial.Run(t, 3, nil, func(t *testing.T, c *trial.Cluster) {
			r := &fixture{c, t}
			c.Must("PUT", "/v1/AUTH_gone/c0", "")
			r.update()
			c.Must("DELETE", "/v1/AUTH_gone", "")
			var deleted atomic.Bool
			for i, m := range r.Nodes {
				defer r.replaceContainerServer(m, func(_ context.Context, req *web.Request) *web.Response {
					if req.Method == "DELETE" {
						deleted.Store(true)
					} else if req.Method == "GET" {
						return web.NewResponse(tc.listings[i])
					}
					return web.NewResponse(204)
				})()
			}
			if r.reap(""); deleted.Load() != tc.deleted {
				t.Errorf("after the listings %v, deleted = %v", tc.listings, deleted.Load())
			}
		})
	}
}

// replaceContainerServer serves the node's container requests with h until restore is called.
func (r *fixture) replaceContainerServer(m *trial.Machine, h web.HandlerFunc) (restore func()) {
	m.Stop(daemon.ContainerServer)
	ln, err := m.Host("mock").Net.Listen(fmt.Sprintf("%s:%d", m.IP, layout.DefaultPorts().Of("container")))
	if err != nil {
		r.t.Fatal(err)
	}
	serving, stop := context.WithCancel(context.Background())
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		_ = web.NewServer(h, web.ServerConfig{Clock: m.Clock}).Serve(serving, ln)
	}()
	return func() {
		stop()
		<-ended
		m.Start(daemon.ContainerServer)
	}
}
