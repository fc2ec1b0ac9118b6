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

// QueueScans queues the scans for a bucket's existing objects. It must precede the storing of the configuration, without which they do nothing.
func (s *Service) QueueScans(ctx context.Context, bucket swift.Path, c *replication.Config) error {
	var b journal.Batch
	for _, d := range c.Destinations {
		if t := (task{Kind: scanBucket, Account: bucket.Account, Bucket: bucket.Container}); c.Scans(d.ID) {
			b.Add(s.journal.Queue(d.Target), t.stored(scanPrefix(d.ID)+c.Scan.Normal(), swift.TimestampOf(s.host.Clock.Now())))
		}
	}
	return b.Submit(ctx)
}

// scan gives the next keys of a bucket their tasks, and returns the row that takes the place of its own.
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
