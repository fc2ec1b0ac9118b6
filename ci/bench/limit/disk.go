package limit

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"sync"
	"time"

	"apus/ci/bench/load"
)

const copies = 3

// measureDisk runs a round of PUTs without a server: each client writes three new files and
// waits for a sync of the file system. It computes no checksum and stores no metadata.
func (b *bench) measureDisk(ctx context.Context, r load.Row, length time.Duration) (s load.Sample, err error) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(runtime.NumCPU())) // the clients do the servers' work
	root, err := os.MkdirTemp(b.Dir, "disk")
	if err != nil {
		return s, err
	}
	body, written, commit := load.RandomBytes(r.Size), make([]int, r.Clients), groupCommit{sync: b.Sync}
	e := load.Endpoint{CPU: func() time.Duration { return load.CPUTime(os.Getpid()) }}
	s, err = e.Repeat(ctx, r, length, func(client int, first bool) error {
		dir := filepath.Join(root, fmt.Sprint(client)) // so that the clients share no directory lock
		if first {
			if err := os.Mkdir(dir, 0o755); err != nil {
				return err
			}
		}
		for range copies {
			written[client]++
			if err := os.WriteFile(filepath.Join(dir, fmt.Sprint(written[client])), body, 0o644); err != nil {
				return err
			}
		}
		return commit.wait()
	})
	// Small files are kept, because ext4 allocates inodes slowly after many were deleted.
	if r.Size >= 1<<20 {
		err = errors.Join(err, os.RemoveAll(root), b.Sync())
	}
	return s, err
}

// groupCommit shares one sync among all writers that are waiting when it starts.
type groupCommit struct {
	sync    func() error
	mu      sync.Mutex
	running bool
	waiting []chan error // for the next sync
}

// wait returns the result of a sync that started after the call.
func (g *groupCommit) wait() error {
	result := make(chan error, 1)
	g.mu.Lock()
	if g.waiting = append(g.waiting, result); !g.running {
		g.running = true
		go g.run()
	}
	g.mu.Unlock()
	return <-result
}

// run syncs until no writer is waiting.
func (g *groupCommit) run() {
	for {
		g.mu.Lock()
		group := g.waiting
		g.waiting, g.running = nil, len(group) > 0
		g.mu.Unlock()
		if len(group) == 0 {
			return
		}
		err := g.sync()
		for _, result := range group {
			result <- err
		}
	}
}
