package diskfile

import (
	"context"
	"log/slog"
	"maps"
	"slices"
	"sync"

	"apus/impl/lib/panics"
	"apus/impl/storage/redolog"
)

// invalidationQueue holds the lines that a device has yet to append to hashes.invalid. Their
// files are already linked, and the write-ahead log restores any lines lost in a crash. The
// lines of a partition are written in one batch.
type invalidationQueue struct {
	flushLock chan struct{} // held while flushing
	flusher   *redolog.Debouncer
	mu        struct {
		sync.Mutex
		parts map[string][]queuedInvalidation // by partition directory
	}
}

// queuedInvalidation is a suffix to invalidate, with the log record to release afterwards.
type queuedInvalidation struct {
	suffix string
	record *redolog.Entry // nil once the record has been left for replay
}

func newInvalidationQueue(d *Device) *invalidationQueue {
	l := &invalidationQueue{flushLock: make(chan struct{}, 1)}
	l.flusher = redolog.NewDebouncer(func() { _ = d.flushInvalidations("") }) // errors are already logged
	l.mu.parts = map[string][]queuedInvalidation{}
	return l
}

func (l *invalidationQueue) add(part string, o queuedInvalidation) {
	l.put(part, o)
	l.flusher.Touch()
}

func (l *invalidationQueue) put(part string, o ...queuedInvalidation) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.mu.parts[part] = append(l.mu.parts[part], o...)
}

// take removes and returns the entries of a partition, or of all partitions if part is "".
func (l *invalidationQueue) take(part string) map[string][]queuedInvalidation {
	l.mu.Lock()
	defer l.mu.Unlock()
	if part == "" {
		all := l.mu.parts
		l.mu.parts = map[string][]queuedInvalidation{}
		return all
	}
	one := l.mu.parts[part]
	if one == nil {
		return nil
	}
	delete(l.mu.parts, part)
	return map[string][]queuedInvalidation{part: one}
}

// flushInvalidations writes the queued lines of a partition, or of all partitions if part is
// "". If that fails, their log records are left for replay, and the lines stay queued for any
// rehash in the meantime.
func (d *Device) flushInvalidations(part string) (lastErr error) {
	d.invalidations.flushLock <- struct{}{}
	defer func() { <-d.invalidations.flushLock }()
	due := d.invalidations.take(part)
	for _, part := range slices.Sorted(maps.Keys(due)) {
		write := func() error { return d.writeInvalidations(part, due[part]) }
		if err := panics.Catch(d.m.host.Log, "a flush of invalidations", write); err != nil {
			lastErr = err
			d.m.host.Log.LogAttrs(context.Background(), slog.LevelError, "cannot write hashes.invalid",
				slog.String("path", part), slog.Any("error", err))
			d.invalidations.put(part, leaveForReplay(due[part])...)
		}
	}
	return lastErr
}

func (d *Device) writeInvalidations(part string, due []queuedInvalidation) error {
	l := &invalidation{dev: d, part: part}
	for i, o := range due {
		if !slices.ContainsFunc(due[:i], func(before queuedInvalidation) bool { return before.suffix == o.suffix }) {
			l.text = append(append(l.text, o.suffix...), '\n')
		}
	}
	defer l.close()
	if err := l.write(); err != nil {
		return err
	}
	for _, o := range due {
		l.assertLists(o.suffix)
		if o.record != nil {
			o.record.Done()
		}
	}
	return nil
}

func leaveForReplay(due []queuedInvalidation) []queuedInvalidation {
	for i := range due {
		if due[i].record != nil {
			due[i].record.LeaveForReplay()
			due[i].record = nil
		}
	}
	return due
}

// FinishWrites implements redolog.Device.
func (l *logDevice) FinishWrites() { _ = (*Device)(l).flushInvalidations("") }
