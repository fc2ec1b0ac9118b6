package replicate

import (
	"context"
	"time"

	"apus/impl/client/info"
	"apus/impl/journal"
	"apus/impl/queue/rows"
	"apus/impl/s3/replication"
	"apus/impl/swift"
)

// QueueScans queues a scan for each destination that is to get the bucket's existing objects. It must be called before
// the configuration is stored, so that a crash cannot leave a configuration without its scans. A scan whose configuration
// is never stored does nothing.
func (s *Service) QueueScans(ctx context.Context, bucket swift.Path, c *replication.Config) error {
	var b journal.Batch
	for _, d := range c.Destinations {
		if t := (task{Kind: scanBucket, Account: bucket.Account, Bucket: bucket.Container}); c.Scans(d.ID) {
			b.Add(s.journal.Queue(d.Target), t.stored(scanPrefix(d.ID)+c.Scan.Normal(), swift.TimestampOf(s.host.Clock.Now())))
		}
	}
	return b.Submit(ctx)
}

// scan performs one step of the scan of a bucket's existing objects. It lists the next page of keys, and queues a copyKey
// task for each that a rule covers. It returns the row that replaces the scan's own: one with the new position, or a
// tombstone if the scan is finished or obsolete.
//
// It returns no row while the scan must wait, first for its configuration to be stored, and then for all proxies to use
// it. Until then a proxy could write an object without a task, behind the position of the scan.
func (l *lane) scan(ctx context.Context, t task) ([]rows.Row, error) {
	bucket, c, err := l.readRules(ctx, t.path())
	if err != nil {
		return nil, err
	}
	l.mu.Lock()
	a := l.attemptsAt(t)
	if c.Scan == t.scan() && a.stored == 0 {
		a.stored = l.clock.Elapsed()
	}
	waited, applied := l.clock.Elapsed()-a.first, l.clock.Elapsed()-a.stored
	l.mu.Unlock()
	now := l.host.Clock.Now()
	switch hasBegun := t.Key != ""; {
	// The scan is obsolete: the rules ask for a newer one, or have not asked for this one for too long.
	case c.Scan != t.scan() && (c.Scan.After(t.scan()) || waited >= scanPatience || hasBegun && waited >= cacheTime):
		return []rows.Row{t.row.Tombstone(now)}, nil
	case c.Scan != t.scan(), !hasBegun && applied < l.settleTime(bucket):
		return nil, nil
	}
	keys, err := l.keysAfter(ctx, t.path(), pageSize)
	if err != nil {
		return nil, err
	}
	if len(keys) == 0 {
		return []rows.Row{t.row.Tombstone(now)}, nil
	}
	var tasks []rows.Row
	for _, key := range keys {
		if c.Any(l.id, func(r replication.Rule) bool { return r.Existing && r.Covers(key) }) {
			one := task{Kind: copyKey, Account: t.Account, Bucket: t.Bucket, Key: key}
			tasks = append(tasks, one.stored(keyPrefix(l.id, swift.Timestamp{}, key)+journal.RandomName(), swift.TimestampOf(now)))
		}
	}
	if err := l.queue.Store(ctx, tasks...); err != nil {
		return nil, err
	}
	t.Key = keys[len(keys)-1]
	return []rows.Row{t.replacing()}, nil
}

// settleTime returns how long after a change of a bucket's rules a proxy may still use the old ones.
func (s *Service) settleTime(bucket *info.ContainerInfo) time.Duration {
	if s.policies.IsStrong(bucket.PolicyIndex) {
		return maxViewAge // longer than a lease on the settings
	}
	return cacheTime
}
