package container

import (
	"context"
	"net/http"

	"apus/impl/config"
	"apus/impl/config/realms"
	"apus/impl/db/broker"
	"apus/impl/db/store"
	"apus/impl/host"
	"apus/impl/web"
)

const syncToHeader = "X-Container-Sync-To"

// syncCheck validates container sync destinations. It allows clusters of a realm in
// container-sync-realms.conf ("//realm/cluster/account/container") and URLs on
// allowed_sync_hosts.
type syncCheck struct {
	hosts  []string
	realms *realms.File
}

func newSyncCheck(h *host.Host, opts *config.Section) *syncCheck {
	return &syncCheck{opts.List("allowed_sync_hosts", "127.0.0.1"), realms.New(h, opts.SwiftDir())}
}

func (s *Server) checkSyncTo(req *web.Request) *web.Response {
	values, ok := req.Header[syncToHeader]
	if !ok {
		return nil
	}
	if _, reason := s.syncTo.realms.Known().Target(values[0], s.syncTo.hosts); reason != "" {
		return web.Escaped(http.StatusBadRequest, reason)
	}
	return nil
}

// resetSync resets the sync points if the request changes the sync destination. It runs before
// the change is stored, because syncing again is harmless.
func (s *Server) resetSync(ctx context.Context, req *web.Request, b *store.Container) error {
	values, ok := req.Header[syncToHeader]
	if !ok {
		return nil
	}
	if exists, err := b.Exists(ctx); err != nil || !exists {
		return err
	}
	changes := false
	err := b.View(ctx, func(x *broker.ContainerTx) error {
		meta, err := x.Metadata()
		old, had := meta[syncToHeader]
		changes = !had || old.Value != values[0]
		return err
	})
	if err != nil || !changes {
		return err
	}
	start := int64(-1)
	return b.SetContainerSyncPoints(ctx, &start, &start)
}

// updateSyncStore updates container-sync's list of containers after a metadata change. If that
// fails, the replicator adds the container later.
func (s *Server) updateSyncStore(ctx context.Context, b *store.Container, req *web.Request) {
	if err := s.syncStore.Update(ctx, b); err != nil {
		s.Host.Log.Error("Failed to update sync_store", "file", b.File(), "method", req.Method, "error", err.Error())
	}
}
