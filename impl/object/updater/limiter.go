package updater

import (
	"time"

	"apus/impl/assert"
)

// limiter keeps busy containers from using up a pass. Updates are hashed into buckets by
// container. A bucket admits one update per gap, and defers the others to the end of the pass.
// The limiter has no clock: the caller passes the time elapsed since the pass began.
type limiter[T any] struct {
	gap         time.Duration // zero: no limit
	maxDeferred int           // maximum number of deferred updates in all buckets
	buckets     []bucket[T]
	// waiting holds the bucket index of each deferred update, oldest first.
	waiting []int
}

type bucket[T any] struct {
	ready time.Duration // when the next update is admitted
	queue []T
}

func newLimiter[T any](perSecond float64, buckets, maxDeferred int) *limiter[T] {
	l := &limiter[T]{maxDeferred: maxDeferred, buckets: make([]bucket[T], max(buckets, 1))}
	if perSecond > 0 {
		l.gap = time.Duration(float64(time.Second) / perSecond)
	}
	return l
}

// admission is the limiter's decision about an update.
type admission struct {
	admitted bool
	// skipped is set if an update is left for a later pass: this one if deferring is disabled,
	// or else the oldest deferred one, which is evicted.
	skipped bool
}

// offer decides whether item may be sent now. Otherwise it is deferred or skipped.
func (l *limiter[T]) offer(now time.Duration, hash uint32, item T) admission {
	i := int(hash % uint32(len(l.buckets)))
	b := &l.buckets[i]
	if l.gap == 0 || now >= b.ready {
		b.ready = max(b.ready, now) + l.gap
		return admission{admitted: true}
	}
	if l.maxDeferred == 0 {
		return admission{skipped: true}
	}
	skipped := len(l.waiting) >= l.maxDeferred
	if skipped {
		// Evict the oldest: an update read recently is more likely to still be its object's
		// newest.
		oldest := &l.buckets[l.waiting[0]]
		oldest.queue, l.waiting = oldest.queue[1:], l.waiting[1:]
	}
	b.queue = append(b.queue, item)
	l.waiting = append(l.waiting, i)
	assert.That(len(l.waiting) <= l.maxDeferred, "at most max_deferred_updates are deferred")
	return admission{skipped: skipped}
}

// next returns the deferred update that may be sent first, and when. ok is false if none is
// deferred. Within a bucket the order is last in, first out.
func (l *limiter[T]) next(now time.Duration) (item T, at time.Duration, ok bool) {
	var b *bucket[T]
	for i := range l.buckets {
		if c := &l.buckets[i]; len(c.queue) > 0 && (b == nil || c.ready < b.ready) {
			b = c
		}
	}
	if b == nil {
		return item, 0, false
	}
	last := len(b.queue) - 1
	item, b.queue = b.queue[last], b.queue[:last]
	at = max(b.ready, now)
	b.ready = at + l.gap
	return item, at, true
}

// discard drops the deferred updates and returns their number.
func (l *limiter[T]) discard() (n int) {
	for i := range l.buckets {
		n += len(l.buckets[i].queue)
		l.buckets[i].queue = nil
	}
	l.waiting = nil
	return n
}
