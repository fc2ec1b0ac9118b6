package groupcommit

import (
	"context"
	"errors"
	"sync"
	"time"
)

const (
	// MaxBatch is the largest number of items that a Batcher sends at once.
	MaxBatch = 64
	// maxWait limits how long a batch waits for the previous one, which may be blocked on a slow node.
	maxWait = 50 * time.Millisecond
)

// Batcher collects the items that arrive while earlier ones are being sent, and sends them together. An item
// without competitors is sent at once. The zero value is ready to use.
type Batcher[T any] struct {
	mu   sync.Mutex
	last *items[T] // the latest batch
}

// items is one batch.
type items[T any] struct {
	list   []T
	closed bool          // to further items
	done   chan struct{} // closed after the batch has been sent
	err    error         // valid once done is closed
}

var errPanicked = errors.New("the request that was sending the batch has panicked")

// Add returns the result of sending the batch with an item. The send of the batch's first caller is used, with a
// context that does not end. The item may still be sent after Add has returned ctx's error.
func (b *Batcher[T]) Add(ctx context.Context, item T, send func(context.Context, []T) error) error {
	own, previous := b.join(item)
	if own == previous {
		select {
		case <-own.done:
			return own.err
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	defer close(own.done)
	if previous != nil {
		previous.await()
	}
	b.mu.Lock()
	own.closed = true
	b.mu.Unlock()
	own.err = send(context.WithoutCancel(ctx), own.list)
	return own.err
}

// join adds an item to the latest batch, or else to a new one. It returns the item's batch, and the one that was the latest.
func (b *Batcher[T]) join(item T) (own, previous *items[T]) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if previous = b.last; previous == nil || previous.closed || len(previous.list) == MaxBatch {
		b.last = &items[T]{done: make(chan struct{}), err: errPanicked}
	}
	b.last.list = append(b.last.list, item)
	return b.last, previous
}

func (i *items[T]) await() {
	timeout := time.NewTimer(maxWait)
	defer timeout.Stop()
	select {
	case <-i.done:
	case <-timeout.C:
	}
}
