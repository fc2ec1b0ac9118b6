// Package keylock provides best-effort, per-process locks by key, which reduce conflicts
// between concurrent writes.
//
// Correctness must not depend on these locks: they do not exclude other processes, and Acquire
// times out after 2 seconds.
package keylock

import (
	"context"
	"sync"
	"time"

	"apus/impl/assert"
)

// Map is a set of locks, one per key. The zero value is ready to use.
type Map struct {
	mu    sync.Mutex
	locks map[string]*lock // by name
}

// lock is the lock of one key.
type lock struct {
	held chan struct{} // full while the lock is held
	refs int
}

// maxWait limits how long a write waits for the holder, which may be blocked on a slow node.
const maxWait = 2 * time.Second

// Acquire waits for the lock on name and returns a function that releases it. After maxWait,
// or when ctx ends, it returns without the lock, and the function does nothing.
func (m *Map) Acquire(ctx context.Context, name string) (release func()) {
	l := m.ref(name)
	timeout := time.NewTimer(maxWait)
	defer timeout.Stop()
	select {
	case l.held <- struct{}{}:
		return func() {
			<-l.held
			m.unref(name, l)
		}
	case <-timeout.C:
	case <-ctx.Done():
	}
	m.unref(name, l)
	return func() {}
}

func (m *Map) ref(name string) *lock {
	m.mu.Lock()
	defer m.mu.Unlock()
	l := m.locks[name]
	if l == nil {
		if m.locks == nil {
			m.locks = map[string]*lock{}
		}
		l = &lock{held: make(chan struct{}, 1)}
		m.locks[name] = l
	}
	l.refs++
	return l
}

func (m *Map) unref(name string, l *lock) {
	m.mu.Lock()
	defer m.mu.Unlock()
	assert.That(l.refs > 0 && m.locks[name] == l, "a key has one lock for as long as anyone refers to it")
	if l.refs--; l.refs == 0 {
		delete(m.locks, name)
	}
}
