package replicate

import (
	"cmp"
	"context"
	"net/http"
	"slices"
	"time"

	"apus/impl/client/info"
	"apus/impl/journal"
	"apus/impl/queue/rows"
	"apus/impl/s3/replication"
	"apus/impl/swift"
)

// The queue is the only record of replication: a version is at its destination unless it has a row. This file reads from it what
// is pending. Each caller has read the version or the rules first, whose rows were stored before them.

// tasks lists one page of tasks from the queue of a destination's target.
func (s *Service) tasks(ctx context.Context, d replication.Destination, r rows.Range) ([]task, error) {
	page, err := s.journal.Queue(d.Target).List(ctx, r)
	if err != nil {
		return nil, err
	}
	return tasksOf(page)
}

// waiting returns some of the tasks that may still have to copy a version to a destination, or none if nothing is
// pending. It looks for the rows that the version's mark leads to, and for a scan or the task that a scan has queued for
// the key.
//
// A delete marker has no such mark, so waiting searches the destination's older rows for the key. If there are too many
// of them, it returns one empty task, so that the delete marker counts as pending.
func (s *Service) waiting(ctx context.Context, c *replication.Config, d replication.Destination, key string, v version) ([]task, error) {
	const limit = 100
	list := func(r rows.Range) ([]task, error) {
		r.Limit = limit
		return s.tasks(ctx, d, r)
	}
	isOwn := func(t task) bool { return t.Kind == scanBucket || t.Key == key }
	if v.Marker { // no mark names its row, so any write to its key that has begun before it may be its own
		all, err := list(rows.Range{Prefix: d.ID + "/", Before: d.ID + "/" + swift.TimestampOf(v.At.Time().Add(clockStep)).Normal()})
		if len(all) == limit {
			return []task{{}}, err
		}
		return slices.DeleteFunc(all, func(t task) bool { return !isOwn(t) }), err
	}
	if v.mark.Has(d.ID) {
		own, err := list(rows.Range{Prefix: keyPrefix(d.ID, v.mark.Begun, key)})
		if isScanned := c.Scans(d.ID) && v.mark.Begun.Time().Before(c.Scan.Time().Add(clockStep)); err != nil || len(own) > 0 || !isScanned {
			return own, err // otherwise the destination may have been replaced by an empty one
		}
	}
	// Any scan counts, because c may be out of date. It stores the key's task before it moves on.
	if scans, err := list(rows.Range{Prefix: scanPrefix(d.ID)}); err != nil || len(scans) > 0 {
		return scans, err
	}
	return list(rows.Range{Prefix: keyPrefix(d.ID, swift.Timestamp{}, key)})
}

// VersionStatus returns the x-amz-replication-status of a version, given its header h, or "" if it is not replicated. The
// status is derived from the queues: FAILED if a task for any destination has failed, PENDING if one remains or a queue
// cannot be read, and otherwise COMPLETED. A version that is itself a copy has REPLICA. s may be nil.
func (s *Service) VersionStatus(ctx context.Context, bucket *info.ContainerInfo, key string, h http.Header) (status string) {
	if h[replication.MarkSysmeta] == nil && bucket.Sysmeta[replication.ConfigKey] == "" || s == nil {
		return ""
	}
	v := versionOf("", swift.Timestamp{}, h)
	c, err := s.Rules(bucket)
	if v.mark.Replica {
		return replication.Replica
	}
	if err != nil || v.isLink {
		return ""
	}
	for _, d := range c.Destinations {
		r := c.Rule(d.ID, key, v.tags)
		hasTagFilter := c.Any(d.ID, func(r replication.Rule) bool { return r.Tags != "" && r.Covers(key) }) // the scan may have seen other tags
		if isScanned := r != nil && r.Existing && !hasTagFilter; !v.mark.Has(d.ID) && !isScanned {
			continue
		}
		tasks, err := s.waiting(ctx, c, d, key, v)
		if slices.ContainsFunc(tasks, func(t task) bool { return t.Failure != "" }) {
			return replication.Failed
		}
		status = cmp.Or(status, replication.Completed)
		if err != nil || len(tasks) > 0 {
			status = replication.Pending
		}
	}
	return status
}

// IsPending reports whether a version or a delete marker may still have to be replicated. s may be nil.
func (s *Service) IsPending(ctx context.Context, bucket *info.ContainerInfo, key swift.Path, id string) (bool, error) {
	if s == nil || bucket.Sysmeta[replication.ConfigKey] == "" {
		return false, nil
	}
	c, err := s.Rules(bucket)
	if err != nil {
		return false, err
	}
	v, _, err := s.sourceKey(key, bucket, c, "").version(ctx, id)
	if v == nil {
		return false, err
	}
	for _, d := range c.Destinations {
		if v.Marker && !c.Any(d.ID, func(r replication.Rule) bool { return r.Markers }) {
			continue
		}
		if tasks, err := s.waiting(ctx, c, d, key.Object, *v); err != nil || len(tasks) > 0 {
			return true, err
		}
	}
	return false, nil
}

// Progress returns the state of each of a bucket's replication rules: its pending and failed tasks, and the period whose
// writes are known to be copied. The end of that period is reported only if both the bucket and the queue are in a strong
// policy.
func (s *Service) Progress(ctx context.Context, bucket *info.ContainerInfo, c *replication.Config) (p replication.Progress, err error) {
	p.Now = s.host.Clock.Now().UTC() // before the listings
	isExact := s.policies.IsStrong(bucket.PolicyIndex) && s.policies.IsStrong(journal.QueuePolicy)
	byID, moved := map[string]replication.RuleProgress{}, map[string]swift.Timestamp{}
	for _, d := range c.Destinations {
		tasks, err := s.tasks(ctx, d, rows.Range{Prefix: d.ID + "/", Limit: pageSize})
		if err != nil {
			return p, err
		}
		t, err := s.journal.Target(ctx, d.Target)
		if err != nil {
			return p, err
		}
		moved[d.ID] = t.Moved
		one := summarize(tasks, swift.TimestampOf(p.Now))
		status, _, _ := s.journal.ReadStatus(ctx, d.Target) // it has only the error
		one.Target, one.Bucket, one.Error = d.Target, d.Bucket, cmp.Or(status.Errors[d.ID], one.Error)
		if one.Pending == 0 && !one.Scanning {
			one.Error = ""
		}
		byID[d.ID] = one
	}
	for _, r := range c.Rules {
		one := byID[r.Destination]
		one.ID, one.Disabled = r.ID, r.Disabled
		if !r.Existing {
			one.Since = r.Since.Time()
		}
		if at := moved[r.Destination]; at.After(r.Since) && (!r.Existing || at.After(c.Scan)) {
			one.Since = at.Time().Add(maxViewAge) // see laneSet.checkStore
		}
		if !isExact || r.Disabled {
			one.Before = time.Time{}
		}
		p.Rules = append(p.Rules, one)
	}
	return p, nil
}

// summarize counts the pending and the failed tasks on the first page of a destination's rows, which was listed after
// now.
//
// It also sets p.Before, the time before which all acknowledged writes have been copied. An acknowledged write that is
// not copied yet has a closed row, whose name has the time at which the write began. So p.Before is the earliest such
// time, or now if there is no closed row. The last row of a full page counts even if it is open, because closed rows may
// follow it.
func summarize(tasks []task, now swift.Timestamp) (p replication.RuleProgress) {
	before := now
	for i, t := range tasks {
		isLast := i == pageSize-1
		if t.Open && !isLast {
			continue
		}
		if t.begun().Before(before) {
			before = t.begun()
		}
		p.More = isLast
		if t.Kind == scanBucket || t.Kind == copyKey && !t.Open {
			p.Scanning = true
		}
		if t.Kind != scanBucket {
			p.Pending++
		}
		if t.Failure != "" {
			p.Failed, p.Error = p.Failed+1, cmp.Or(p.Error, t.Failure)
		}
	}
	if !before.IsZero() {
		p.Before = before.Time()
	}
	return p
}
