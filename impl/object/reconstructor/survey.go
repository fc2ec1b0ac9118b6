package reconstructor

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"apus/impl/host"
	"apus/impl/object/ssync"
	"apus/impl/ring"
	"apus/impl/storage/diskfile"
	"apus/impl/storage/health"
)

// A healthy partition is surveyed once in surveyEvery passes, and after surveyAfter at the
// latest.
const (
	surveyEvery = 10
	surveyAfter = time.Hour
)

// inFlightDelay is how long a write that is visible on one node may take to become visible on
// another.
const inFlightDelay = 200 * time.Millisecond

// surveys remembers the last survey of each partition.
type surveys struct {
	mu   sync.Mutex
	last map[health.Location]surveyResult
}

type surveyResult struct {
	ring     *ring.Ring
	since    host.Stopwatch
	unsynced []int // IDs of the devices that lacked data or did not respond
}

func (s *surveys) get(place health.Location) surveyResult {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.last[place]
}

// set records a survey. A result without a ring deletes the record.
func (s *surveys) set(place health.Location, last surveyResult) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if last.ring == nil {
		delete(s.last, place)
		return
	}
	if s.last == nil {
		s.last = map[health.Location]surveyResult{}
	}
	s.last[place] = last
}

// survey checks the nodes that are not partners, and reports whether w.comparison now covers
// all nodes. It does not if the last survey is still valid.
func (w *partitionSync) survey(ctx context.Context) (complete bool) {
	last := w.surveys.get(w.comparison.Location)
	self := positionOf(w.nodes, w.Self)
	var recheck, others []int
	for at, d := range w.nodes {
		switch {
		case at == self, slices.Contains(partners(self, len(w.nodes)), at):
		case slices.Contains(last.unsynced, d.ID):
			recheck = append(recheck, at)
		default:
			others = append(others, at)
		}
	}
	w.checkNodes(ctx, recheck, false)
	due := last.ring != w.Ring || last.since.Elapsed() > surveyAfter || (int(w.Part)+w.cycle)%surveyEvery == 0
	if !due && !w.moved && slices.Equal(last.unsynced, w.unsynced()) {
		return false
	}
	w.checkNodes(ctx, others, true)
	return true
}

// checkNodes records the data that the nodes at the given positions lack. Their own partners
// repair them and log their errors.
func (w *partitionSync) checkNodes(ctx context.Context, positions []int, confirm bool) {
	for _, at := range positions {
		res, err := w.checkNode(ctx, w.nodes[at], w.Policy.EC.Index(at), confirm)
		if errors.Is(err, ssync.ErrBusy) && !w.Deferred {
			w.busy = true
		}
		w.recordResult(w.nodes[at], res, err)
	}
}

// checkNode determines the data that a device lacks. It uses hashes where possible, because
// SSYNC locks out the nodes that would repair it. With confirm it compares twice, so that an
// in-flight write is not mistaken for a missed one.
func (w *partitionSync) checkNode(ctx context.Context, d *ring.Device, index int, confirm bool) (none ssync.Result, err error) {
	suffixes, theirs, err := w.differences(ctx, d, index)
	if err == nil && len(suffixes) > 0 && confirm {
		before := suffixes
		if err = host.Sleep(ctx, inFlightDelay); err == nil {
			suffixes, theirs, err = w.differences(ctx, d, index)
		}
		suffixes = slices.DeleteFunc(suffixes, func(s string) bool { _, both := slices.BinarySearch(before, s); return !both })
	}
	if err != nil || len(suffixes) == 0 {
		return none, err
	}
	absent := slices.DeleteFunc(slices.Clone(suffixes), func(s string) bool { _, there := theirs[s]; return there })
	if n, err := w.Count(ctx, absent); err != nil || n > 0 {
		return ssync.Result{Missing: n}, err
	}
	done, ok := w.AcquireTransfer(ctx)
	if !ok {
		return none, ctx.Err()
	}
	defer done()
	return w.Send(ctx, w.Job, d, ssync.Job{Suffixes: suffixes, CheckOnly: true, Fragment: w.fragmentFor(index)})
}

func (w *partitionSync) differences(ctx context.Context, d *ring.Device, index int) (suffixes []string, theirs map[string]string, err error) {
	if theirs, err = w.Hashes(ctx, w.Job, d, ""); err == nil {
		suffixes, err = w.suffixesToSync(ctx, theirs, index)
	}
	return suffixes, theirs, err
}

// recordResult records the outcome of a comparison with one of the partition's nodes.
func (w *partitionSync) recordResult(d *ring.Device, res ssync.Result, err error) {
	switch {
	case err != nil && !errors.Is(err, errNotRebuilt):
		w.markUnknown(d)
		w.NoteFailure(d, err)
	case res.Lacking() > 0:
		w.comparison.Missing = max(w.comparison.Missing, res.Lacking())
		w.comparison.Lacking = append(w.comparison.Lacking, d.ID)
	}
}

// markUnknown records devices whose state could not be determined.
func (w *partitionSync) markUnknown(devs ...*ring.Device) {
	for _, d := range devs {
		if d.ID != w.Self.ID {
			w.comparison.Unknown = append(w.comparison.Unknown, d.ID)
		}
	}
}

// unsynced returns the devices that are not known to be in sync.
func (w *partitionSync) unsynced() []int {
	return slices.Compact(slices.Sorted(slices.Values(slices.Concat(w.comparison.Lacking, w.comparison.Unknown))))
}

// reportHealth reports the comparison with all of the partition's nodes to the health
// observer.
func (w *partitionSync) reportHealth(ctx context.Context) {
	var last surveyResult
	if w.ReportHealth(ctx, w.Job, w.comparison, diskfile.SumHashes(w.hashes)) && !w.Handoff {
		last = surveyResult{ring: w.Ring, since: host.StartStopwatch(), unsynced: w.unsynced()}
	}
	w.surveys.set(w.comparison.Location, last)
}
