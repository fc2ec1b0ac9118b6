package group

import (
	"context"
	"time"

	"apus/impl/cluster/agent"
	"apus/impl/host"
	"apus/impl/telemetry/metrics/prom"
)

const (
	followInterval = 500 * time.Millisecond
	// reloadRetry is the time between two attempts to load the same files.
	reloadRetry = 30 * time.Second
)

// Follow adds the daemons of a managed node once its agent has written their files, and reloads them when those change.
func (g *Group) Follow(ctx context.Context, h *host.Host, dir agent.Dir) error {
	fsys := h.FS
	for dir.IsMember(fsys) && dir.Wanted(fsys) == "" {
		if host.Sleep(ctx, followInterval) != nil {
			return nil
		}
	}
	loaded := dir.Wanted(fsys) // "" while the operator has the files
	g.WhileReady = func(ctx context.Context, reload func()) {
		var lock host.File
		defer func() {
			if g.AwaitStorageExit(); lock != nil {
				_ = lock.Close() // it has no content
			}
		}()
		for tried, age := loaded, host.StartStopwatch(); ctx.Err() == nil; _ = host.Sleep(ctx, followInterval) {
			if lock == nil {
				lock, _ = dir.LockServers(fsys) // the process before this one may still have it
			}
			switch now := dir.Wanted(fsys); {
			case now == "", now == loaded && lock == nil:
			case now == loaded:
				_ = dir.SetLoaded(fsys, loaded) // the agent reports that they are not, and the next turn tries again
			case now != tried || age.Elapsed() > reloadRetry:
				tried, age = now, host.StartStopwatch()
				reload()
			}
		}
	}
	g.Shared.ClusterIP = dir.IP(fsys)
	g.Shared.Agent = func(ctx context.Context) *prom.Agent { return dir.Metrics(ctx, h) }
	return g.AddNode(h, string(dir))
}
