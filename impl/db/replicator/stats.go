package replicator

import (
	"context"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"apus/impl/event"
	"apus/impl/host"
	"apus/impl/ring"
)

// Stats holds the results of a pass, under the keys of upstream's recon stats.
type Stats struct {
	Attempted    int64                       `json:"attempted"`
	Success      int64                       `json:"success"`
	Failure      int64                       `json:"failure"`
	TSRepl       int64                       `json:"ts_repl"`
	NoChange     int64                       `json:"no_change"`
	HashMatch    int64                       `json:"hashmatch"`
	Rsync        int64                       `json:"rsync"`
	Diff         int64                       `json:"diff"`
	Remove       int64                       `json:"remove"`
	Empty        int64                       `json:"empty"`
	RemoteMerge  int64                       `json:"remote_merge"`
	Start        float64                     `json:"start"`
	DiffCapped   int64                       `json:"diff_capped"`
	Deferred     int64                       `json:"deferred"`
	FailureNodes map[string]map[string]int64 `json:"failure_nodes"` // by address and device

	Elapsed time.Duration `json:"-"`
	Ended   time.Time     `json:"-"`
}

// isIdle reports whether the pass has changed nothing, and nothing has failed.
func (s Stats) isIdle() bool {
	return s.Failure+s.Rsync+s.Diff+s.DiffCapped+s.RemoteMerge+s.Remove+s.TSRepl == 0
}

// tally counts the stats of a pass and emits the corresponding metrics.
type tally struct {
	events *event.Sink
	watch  host.Stopwatch
	mu     struct {
		sync.Mutex
		Stats
	}
}

func newTally(ev *event.Sink, now time.Time) *tally {
	t := &tally{events: ev, watch: host.StartStopwatch()}
	t.mu.Start = float64(now.UnixMicro()) / 1e6
	t.mu.FailureNodes = map[string]map[string]int64{}
	return t
}

// add increments the counter that field selects, and the metric name unless that is empty.
func (t *tally) add(name string, field func(*Stats) *int64) {
	t.mu.Lock()
	*field(&t.mu.Stats)++
	t.mu.Unlock()
	if name != "" {
		t.events.Tick("", name)
	}
}

// failed counts devices that could not be brought up to date.
func (t *tally) failed(devices ...*ring.Device) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, d := range devices {
		t.mu.Failure++
		on := t.mu.FailureNodes[d.ReplicationIP]
		if on == nil {
			on = map[string]int64{}
			t.mu.FailureNodes[d.ReplicationIP] = on
		}
		on[d.Device]++
	}
}

// skipped counts an unchanged database as in sync with the given number of peers.
func (t *tally) skipped(peers int) {
	t.mu.Lock()
	t.mu.Attempted++
	t.mu.NoChange += int64(peers)
	t.mu.Success += int64(peers)
	t.mu.Unlock()
	t.events.Tick("", "attempts")
	t.events.EmitCount(event.Count{Name: "no_changes", Value: int64(peers)})
	t.events.EmitCount(event.Count{Name: "successes", Value: int64(peers)})
}

func (t *tally) succeeded(devices int) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.mu.Success += int64(devices)
}

// snapshot returns the stats so far.
func (t *tally) snapshot() Stats {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.mu.Stats
}

// end returns the final stats and logs them in Swift's format, all but the first line at the given level.
func (t *tally) end(ctx context.Context, h *host.Host, level slog.Level) Stats {
	t.mu.Lock()
	defer t.mu.Unlock()
	s := t.mu.Stats
	s.Elapsed, s.Ended = t.watch.Elapsed(), h.Clock.Now()
	seconds := s.Elapsed.Seconds()
	h.Log.Info(fmt.Sprintf("Attempted to replicate %d dbs in %.5f seconds (%.5f/s)", s.Attempted, seconds, float64(s.Attempted)/(seconds+1e-7)))
	h.Log.Log(ctx, level, fmt.Sprintf("Removed %d dbs", s.Remove))
	h.Log.Log(ctx, level, fmt.Sprintf("%d successes, %d failures", s.Success, s.Failure))
	h.Log.Log(ctx, level, fmt.Sprintf("diff:%d diff_capped:%d empty:%d hashmatch:%d no_change:%d remote_merge:%d rsync:%d ts_repl:%d",
		s.Diff, s.DiffCapped, s.Empty, s.HashMatch, s.NoChange, s.RemoteMerge, s.Rsync, s.TSRepl))
	return s
}
