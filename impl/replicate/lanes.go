package replicate

import (
	"context"
	"errors"
	"maps"
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"apus/impl/client/s3"
	"apus/impl/client/target"
	"apus/impl/host"
	"apus/impl/host/throttle"
	"apus/impl/journal"
	"apus/impl/lib/panics"
	"apus/impl/queue/rows"
)

const (
	// concurrentKeys is the number of keys that a target gets at once, and laneKeys the number for one of its destinations.
	concurrentKeys = 32
	laneKeys       = 16
	// maxReportedErrors limits the destinations whose errors a status has.
	maxReportedErrors = 40
)

// laneSet works off the queue of a replication target, for the proxy that holds the lease. Each destination has a lane of
// its own, so that one which fails or has a large backlog delays no other.
type laneSet struct {
	*consumer
	store *s3.Store // nil if the target has been removed
	slots chan struct{}
	pace  *throttle.Limiter // for the bytes of all copies to the target
	begun time.Time
	clock host.Stopwatch

	mu    sync.Mutex // guards the rest
	lanes map[string]laneState
	// storeValid is until when checkStore need not read the target again.
	storeValid time.Duration
}

// laneState is what a lane reports.
type laneState struct {
	oldest time.Time // when its first task was queued
	err    error
	// isUnreachable reports that the last attempt to open the destination has failed.
	isUnreachable bool
}

// runLanes runs the lanes until the queue has been empty for journal.IdleTime.
func (c *consumer) runLanes(ctx context.Context) {
	r := &laneSet{
		consumer: c, begun: c.host.Clock.Now(), clock: host.StartStopwatch(), lanes: map[string]laneState{},
		slots: make(chan struct{}, concurrentKeys),
		pace:  throttle.New(throttle.Config{PerSecond: float64(c.target.Rate), CatchUp: 100 * time.Millisecond}),
	}
	if !c.target.Removed {
		r.store, _ = target.NewStore(c.host, c.target.Config) // PutTarget has checked it
		defer r.store.Transport.(*http.Transport).CloseIdleConnections()
	}
	var g panics.Group
	for idle := host.StartStopwatch(); idle.Elapsed() < journal.IdleTime; {
		running, err := r.startLanes(ctx, &g)
		r.record(ctx, err)
		if host.Sleep(ctx, time.Second+time.Duration(running)*50*time.Millisecond) != nil { // each lane costs a listing
			break
		}
		if running > 0 || err != nil {
			idle = host.StartStopwatch()
		}
	}
	_ = g.Wait() // lanes have no error
}

// startLanes starts a lane for each destination that has rows and no lane yet, and returns the number of running lanes.
// It finds the destinations by listing one row, and then skipping all rows with the same "<destination>/" prefix.
func (r *laneSet) startLanes(ctx context.Context, g *panics.Group) (running int, err error) {
	for after := ""; ; {
		page, err := r.queue.List(ctx, rows.Range{After: after, Limit: 1})
		r.mu.Lock()
		if err != nil || len(page.Rows) == 0 {
			defer r.mu.Unlock()
			return len(r.lanes), err
		}
		id, _, _ := strings.Cut(page.Rows[0].Name, "/")
		if _, ok := r.lanes[id]; !ok {
			r.lanes[id] = laneState{oldest: page.Rows[0].At.Time()}
			g.Go(func() error {
				defer r.endLane(id)
				panics.Run(r.host.Log, "the replication of a bucket", func() { newLane(r, id).run(ctx) })
				return nil
			})
		}
		r.mu.Unlock()
		after = id + "0" // which follows the slash
	}
}

func (r *laneSet) setLane(id string, state laneState) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.lanes[id] = state
}

func (r *laneSet) endLane(id string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	delete(r.lanes, id)
}

// record reports the combined state of the lanes to the runner, which stores it in the target's status: the age of the
// oldest task, the errors, and one unreachable destination for other proxies to try. err is the error of listing the
// queue.
func (r *laneSet) record(ctx context.Context, err error) {
	var oldest time.Time
	var unreachable []string
	failures := map[string]string{}
	r.mu.Lock()
	for _, id := range slices.Sorted(maps.Keys(r.lanes)) {
		l := r.lanes[id]
		if !l.oldest.IsZero() && (oldest.IsZero() || l.oldest.Before(oldest)) {
			oldest = l.oldest
		}
		if l.isUnreachable {
			unreachable = append(unreachable, id)
		}
		if l.err != nil && len(failures) < maxReportedErrors {
			failures[id], err = journal.ErrorText(l.err), l.err
		}
	}
	r.mu.Unlock()
	r.runner.RecordAttempt(ctx, false, err)
	trial := "" // the destination that other proxies should try
	if len(unreachable) > 0 {
		trial = unreachable[rand.N(len(unreachable))] // some may fail for every proxy
	}
	r.runner.RecordReplication(oldest.UTC(), failures, trial)
}

// checkStore returns an error if an administrator has given the target another address or access key since r.store was
// created. It reads the target's record at most every maxViewAge/2. A lane calls it before it stores the results of its
// attempts. So from maxViewAge after such a change, no task is removed because the former store has acknowledged it.
func (r *laneSet) checkStore(ctx context.Context) error {
	r.mu.Lock()
	now, valid := r.clock.Elapsed(), r.storeValid
	r.mu.Unlock()
	if now < valid {
		return nil
	}
	t, err := r.journal.Target(ctx, r.target.Name)
	if err != nil {
		return err
	}
	if t.Moved != r.target.Moved {
		r.journal.ReloadTargets()
		return errors.New("the target has moved")
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.storeValid = now + maxViewAge/2 // the rest is for the write of the target's record
	return nil
}

var errRemoved = errors.New(`the target has been removed, or is no longer for this account; add it again with "apus target add", or delete the rule`)
