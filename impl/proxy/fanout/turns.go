package fanout

import (
	"context"
	"sync"
	"time"
)

// turns lets the conditional writes of one proxy to one object be decided one after another. A
// promise that comes between another's promise and his write leaves that write with a minority,
// and its client without a clear answer. Nothing is right because of this: it knows nothing of other
// proxies, and nobody waits for long.
type turns struct {
	mu    sync.Mutex
	lines map[string]*line // by entity
}

// line is those who have the turn for an object or wait for it.
type line struct {
	turn   chan struct{} // full while somebody has it
	length int
}

// longestTurn is how long a write waits for others, who may wait for a node.
const longestTurn = 2 * time.Second

// take waits for the turn, or until that takes too long or ctx ends. The result ends it.
func (t *turns) take(ctx context.Context, entity string) (end func()) {
	l := t.join(entity)
	patience := time.NewTimer(longestTurn)
	defer patience.Stop()
	select {
	case l.turn <- struct{}{}:
		return func() {
			<-l.turn
			t.leave(entity, l)
		}
	case <-patience.C:
	case <-ctx.Done():
	}
	t.leave(entity, l)
	return func() {}
}

func (t *turns) join(entity string) *line {
	t.mu.Lock()
	defer t.mu.Unlock()
	l := t.lines[entity]
	if l == nil {
		if t.lines == nil {
			t.lines = map[string]*line{}
		}
		l = &line{turn: make(chan struct{}, 1)}
		t.lines[entity] = l
	}
	l.length++
	return l
}

func (t *turns) leave(entity string, l *line) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if l.length--; l.length == 0 {
		delete(t.lines, entity)
	}
}
