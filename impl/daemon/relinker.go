package daemon

import (
	"context"
	"errors"
	"io/fs"
	"path"
	"sync"

	"apus/impl/config"
	"apus/impl/object/relinker"
)

// followRelinkOrders makes an object server run the relinker when the agent of a managed cluster orders that, until stop
// is called. The agent itself may not write to the data.
func (p *buildEnv) followRelinkOrders(ctx context.Context) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	var wg sync.WaitGroup
	if p.kind == ObjectServer && p.isManaged() {
		f := relinker.Follower{FS: p.host.FS, Log: p.log, SwiftDir: p.swiftDir, New: p.newRelinker}
		wg.Go(func() { f.Run(ctx) })
	}
	return func() {
		cancel()
		wg.Wait()
	}
}

// isManaged reports whether the node may have an agent, which keeps its state next to the rings.
func (p *buildEnv) isManaged() bool {
	_, err := p.host.FS.Stat(path.Join(p.swiftDir, relinker.AgentDir))
	return !errors.Is(err, fs.ErrNotExist)
}

// newRelinker reads the server's file again, so that an invalid option of the relinker does not keep the server from starting.
func (p *buildEnv) newRelinker() (*relinker.Relinker, error) {
	file, err := config.Load(p.host.FS, p.conf.Path)
	if err != nil {
		return nil, err
	}
	opts := ownSection(file, p.kind)
	if file.Has(relinker.Section) {
		opts = file.Section(relinker.Section)
	}
	return relinker.New(p.host, p.swift, opts, nil)
}
