package repair

import (
	"context"
	"slices"
	"sync"
	"time"

	"apus/impl/host"
	"apus/impl/storage/health"
)

// recountInterval is the maximum age of the object count of a partition that changes
// constantly.
const recountInterval = time.Hour

// objectCounts caches the number of objects in each partition. Counting visits every object,
// so an idle partition is counted once, and a changing one only periodically and when it
// becomes idle again.
type objectCounts struct {
	mu     sync.Mutex
	counts map[health.Location]cachedCount
}

type cachedCount struct {
	objects             int64
	countedSum, lastSum string // hash sums at the time of the count and in the last pass
	since               host.Stopwatch
}

// due reports whether it is time to count.
func (c cachedCount) due(sum string) bool {
	return c.countedSum != sum && (c.lastSum == sum || c.since.Elapsed() > recountInterval)
}

// get returns the number of objects in a partition whose hashes have the given sum. It calls
// count if the cached value is out of date.
func (h *objectCounts) get(place health.Location, sum string, count func() (int64, error)) (int64, error) {
	h.mu.Lock()
	c, known := h.counts[place]
	h.mu.Unlock()
	if !known || c.due(sum) {
		n, err := count()
		if err != nil {
			return n, err
		}
		c = cachedCount{objects: n, countedSum: sum, since: host.StartStopwatch()}
	}
	c.lastSum = sum
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.counts == nil {
		h.counts = map[health.Location]cachedCount{}
	}
	h.counts[place] = c
	return c.objects, nil
}

func (h *objectCounts) forget(place health.Location) {
	h.mu.Lock()
	defer h.mu.Unlock()
	delete(h.counts, place)
}

// Location returns the location of the job's partition.
func (j *Job) Location() health.Location {
	return health.Location{Kind: health.Objects, Policy: j.Policy.Index, Device: j.Self.Device, Partition: j.Part}
}

// Comparison returns an empty comparison for a job.
func (d *Daemon) Comparison(j *Job) health.Comparison {
	return health.Comparison{Location: j.Location(), At: d.Host.Clock.Now(), Ring: j.Ring, EC: j.Policy.EC != nil, Handoff: j.Handoff}
}

// ReportHealth reports a partition's comparison and object count to the observer. sum is the
// sum of its hashes, and may be empty for a handoff. It returns false if nothing was reported.
func (d *Daemon) ReportHealth(ctx context.Context, j *Job, found health.Comparison, sum string) bool {
	if d.Observer == nil {
		return false
	}
	count := func() (int64, error) {
		suffixes, err := j.Device.Suffixes(j.Policy, j.Part)
		if err != nil {
			return 0, err
		}
		return j.Count(ctx, suffixes)
	}
	var err error
	if j.Handoff {
		d.counts.forget(found.Location)
		if !found.Gone {
			found.Items, err = count()
		}
	} else {
		found.Items, err = d.counts.get(found.Location, sum, count)
	}
	if err != nil || !d.Mounted(ctx, j) {
		return false
	}
	found.Unknown = slices.Compact(slices.Sorted(slices.Values(found.Unknown)))
	if len(found.Unknown) > 0 {
		found.Failures = j.failures
	}
	d.Observer.Compared(found)
	return true
}
