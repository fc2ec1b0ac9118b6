package quota

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"time"

	"apus/impl/host"
	"apus/impl/lib/keylock"
	"apus/impl/swift"
)

const (
	// maxBuckets is the number of buckets that an entry remembers for Limit.Measure.
	maxBuckets = 16
	// maxIdle is how long an entry outlives its last upload. It exceeds the time in which container-updaters report to the account.
	maxIdle = 30 * time.Minute
)

// Ledger holds what one proxy knows of the usage under each limit. The zero value is ready to use.
type Ledger struct {
	measuring keylock.Map // lets concurrent uploads share a measurement
	mu        sync.Mutex
	entries   map[string]*entry // by Limit.Key
	swept     host.Stopwatch
}

// entry is the state of one limit. Ledger.mu guards it.
type entry struct {
	// stored is the sum of all finished uploads, and reserved that of the uploads in progress.
	stored, reserved Usage
	last             measurement
	measurements     int      // how many have begun
	buckets          []string // most recent first
	uploads          int      // in progress
	idle             host.Stopwatch
}

// measurement is a result of Limit.Measure.
type measurement struct {
	number int // from 1; 0 if there is none
	usage  Usage
	stored Usage // entry.stored when it began; usage may lack later uploads
	age    host.Stopwatch
}

// used returns the usage including the uploads in progress.
func (e *entry) used() Usage {
	return e.last.usage.Plus(e.stored.Minus(e.last.stored)).Plus(e.reserved)
}

// reservation is the share of a limit that one upload holds.
type reservation struct {
	ledger *Ledger
	limit  Limit
	entry  *entry
	held   Usage
	closed bool
}

// open returns an empty reservation, which the caller must close.
func (l *Ledger) open(limit Limit) *reservation {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.entries == nil {
		l.entries, l.swept = map[string]*entry{}, host.StartStopwatch()
	}
	if l.swept.Elapsed() > maxIdle {
		maps.DeleteFunc(l.entries, func(_ string, e *entry) bool { return e.uploads == 0 && e.idle.Elapsed() > maxIdle })
		l.swept = host.StartStopwatch()
	}
	e := l.entries[limit.Key]
	if e == nil {
		e = &entry{}
		l.entries[limit.Key] = e
	}
	e.uploads++
	e.buckets = slices.DeleteFunc(e.buckets, func(name string) bool { return name == limit.Bucket })
	e.buckets = slices.Insert(e.buckets[:min(len(e.buckets), maxBuckets-1)], 0, limit.Bucket)
	return &reservation{ledger: l, limit: limit, entry: e}
}

// close ends the reservation. If the upload has been stored, its size counts until the next measurement.
func (r *reservation) close(stored bool) {
	r.ledger.mu.Lock()
	defer r.ledger.mu.Unlock()
	e := r.entry
	e.reserved = e.reserved.Minus(r.held)
	if stored {
		e.stored = e.stored.Plus(r.held)
	}
	e.uploads--
	e.idle, r.closed = host.StartStopwatch(), true
}

// begin is like extend, but needs a measurement that is not older than Limit.MaxAge.
func (r *reservation) begin(ctx context.Context, size Usage) error {
	r.ledger.mu.Lock()
	last := r.entry.last
	r.ledger.mu.Unlock()
	if last.number > 0 && last.age.Elapsed() <= r.limit.MaxAge {
		return r.extend(ctx, size)
	}
	return r.measureAndTake(ctx, size)
}

// extend reserves more. It returns an error of kind swift.TooLarge if that does not fit.
func (r *reservation) extend(ctx context.Context, more Usage) error {
	if r.take(more) {
		return nil
	}
	return r.measureAndTake(ctx, more)
}

var errExceeded = errors.New("the upload exceeds a quota")

// measureAndTake reserves more if it fits according to a new measurement. An upload that finishes
// during one may count twice, so the measurement is then repeated before a refusal.
func (r *reservation) measureAndTake(ctx context.Context, more Usage) error {
	const attempts = 3
	for range attempts {
		if err := r.measure(ctx); err != nil {
			return swift.E("quota.Measure", r.limit.Key, swift.Unavailable, err)
		}
		if r.take(more) {
			return nil
		}
		if !r.storedSinceMeasurement() {
			break
		}
	}
	return swift.E("quota.Upload", r.limit.Key, swift.TooLarge, errExceeded)
}

func (r *reservation) storedSinceMeasurement() bool {
	r.ledger.mu.Lock()
	defer r.ledger.mu.Unlock()
	return r.entry.stored != r.entry.last.stored
}

// take reserves more if it fits according to the last measurement.
func (r *reservation) take(more Usage) bool {
	r.ledger.mu.Lock()
	defer r.ledger.mu.Unlock()
	if r.closed { // a read of the body has outlasted the response
		return true
	}
	used, limit := r.entry.used(), r.limit.Max
	if more.Bytes > limit.Bytes-used.Bytes || more.Objects > 0 && more.Objects > limit.Objects-used.Objects {
		return false
	}
	r.held, r.entry.reserved = r.held.Plus(more), r.entry.reserved.Plus(more)
	return true
}

// measure returns once the entry has a measurement that has begun after the call.
func (r *reservation) measure(ctx context.Context) error {
	l, e := r.ledger, r.entry
	l.mu.Lock()
	earlier := e.measurements
	l.mu.Unlock()
	defer l.measuring.Acquire(ctx, r.limit.Key)()

	l.mu.Lock()
	if e.last.number > earlier {
		l.mu.Unlock()
		return nil
	}
	e.measurements++
	m := measurement{number: e.measurements, stored: e.stored, age: host.StartStopwatch()}
	buckets := slices.Clone(e.buckets)
	l.mu.Unlock()

	var err error
	if m.usage, err = r.limit.Measure(ctx, buckets); err != nil {
		return err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if m.number > e.last.number {
		e.last = m
	}
	return nil
}
