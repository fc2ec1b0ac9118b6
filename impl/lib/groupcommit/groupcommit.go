// Package groupcommit lets concurrent callers share the cost of making their writes durable. A [Group] shares
// one syncfs instead of an fsync for every file and directory, and a [Batcher] shares one request.
package groupcommit

import (
	"sync"

	"apus/impl/assert"
	"apus/impl/perturb"
)

// Group batches the syncs of one file system. The zero value is ready to use; a Group must not
// be copied.
type Group struct {
	mu struct {
		sync.Mutex
		busy bool
		next *batch // callers waiting for the running sync; nil if none
	}
}

// batch is a set of callers that share one sync.
type batch struct {
	n    int
	lead chan struct{} // receives a token when the batch may start
	done chan struct{} // closed after the sync
	err  error         // valid once done is closed
}

// Commit returns once the caller's earlier writes are durable. A caller without concurrent
// callers runs syncOwn, which syncs only its own files. Callers that wait together share one
// call of syncAll, which syncs the file system.
//
// The kernel reports a write error to only one caller of a shared sync, or to none if it was
// reported earlier. So each caller then runs its checkOwn, which checks the files that it
// wrote for errors. If syncAll fails, each caller runs its syncOwn instead, since the error
// usually affects only one of them.
func (g *Group) Commit(syncOwn, syncAll, checkOwn func() error) error {
	g.mu.Lock()
	if !g.mu.busy {
		g.mu.busy = true
		g.mu.Unlock()
		defer g.release()
		if perturb.SharedSync.Taken() && syncAll() == nil {
			return checkOwn()
		}
		return syncOwn()
	}
	if g.mu.next == nil {
		g.mu.next = &batch{lead: make(chan struct{}, 1), done: make(chan struct{})}
	}
	b := g.mu.next
	b.n++
	g.mu.Unlock()
	select {
	case <-b.done:
	case <-b.lead:
		if shared := g.syncBatch(b, syncAll); !shared {
			defer g.release()
			return syncOwn()
		}
		g.release()
	}
	if b.err != nil {
		return syncOwn()
	}
	return checkOwn()
}

// syncBatch closes the batch to new callers and, if it has more than one member, syncs for all
// of them.
func (g *Group) syncBatch(b *batch, syncAll func() error) (shared bool) {
	g.mu.Lock()
	assert.That(g.mu.busy && g.mu.next == b, "a batch is open to callers until its one leader starts the sync")
	g.mu.next = nil
	n := b.n
	g.mu.Unlock()
	if n == 1 {
		return false
	}
	b.err = syncAll()
	close(b.done)
	return true
}

// release lets the next batch elect a leader among its members.
func (g *Group) release() {
	g.mu.Lock()
	defer g.mu.Unlock()
	assert.That(g.mu.busy, "only the caller whose turn it is ends a turn")
	if g.mu.next == nil {
		g.mu.busy = false
		return
	}
	g.mu.next.lead <- struct{}{}
}
