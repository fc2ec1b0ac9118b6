package journal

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

// replicator works off the queue of a replication target, for the proxy that holds the lease. Each destination has a lane of
// its own, so that one which fails or has a large backlog delays no other.
type replicator struct {
	*sender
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

// replicate runs the lanes until the queue has been empty for idleTime.
func (s *sender) replicate(ctx context.Context) {
	r := &replicator{
		sender: s, begun: s.host.Clock.Now(), clock: host.StartStopwatch(), lanes: map[string]laneState{},
		slots: make(chan struct{}, concurrentKeys),
		pace:  throttle.New(throttle.Config{PerSecond: float64(s.target.Rate), CatchUp: 100 * time.Millisecond}),
	}
	if !s.target.Removed {
		r.store, _ = target.NewStore(s.host, s.target.Config) // PutTarget has checked it
		defer r.store.Transport.(*http.Transport).CloseIdleConnections()
	}
	var g panics.Group
	for idle := host.StartStopwatch(); idle.Elapsed() < idleTime; {
		running, err := r.startLanes(ctx, &g)
		if r.record(ctx, err); host.Sleep(ctx, time.Second+time.Duration(running)*50*time.Millisecond) != nil { // each lane costs a listing
			break
		} else if running > 0 || err != nil {
			idle = host.StartStopwatch()
		}
	}
	_ = g.Wait() // lanes have no error
}

// startLanes starts a lane for each destination that has rows and lacks one. It returns the number of lanes.
func (r *replicator) startLanes(ctx context.Context, g *panics.Group) (running int, err error) {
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

func (r *replicator) setLane(id string, state laneState) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.lanes[id] = state
}

func (r *replicator) endLane(id string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	delete(r.lanes, id)
}

// record puts the states of the lanes into the status. err is that of the queue.
func (r *replicator) record(ctx context.Context, err error) {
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
			failures[id], err = errorText(l.err), l.err
		}
	}
	r.mu.Unlock()
	r.note(ctx, false, err)
	r.sender.mu.Lock()
	defer r.sender.mu.Unlock()
	r.sender.mu.status.Oldest, r.sender.mu.status.Errors = oldest.UTC(), failures
	if r.sender.mu.status.Unreachable = ""; len(unreachable) > 0 {
		r.sender.mu.status.Unreachable = unreachable[rand.N(len(unreachable))] // some may fail for every proxy
	}
}

// checkStore returns an error unless r.store was the target's store a moment ago. Every change of a row follows it, so from
// maxViewAge after a move, no task ends on the word of the former store.
func (r *replicator) checkStore(ctx context.Context) error {
	r.mu.Lock()
	now, valid := r.clock.Elapsed(), r.storeValid
	r.mu.Unlock()
	if now < valid {
		return nil
	}
	if t, err := r.Service.target(ctx, r.target.Name); err != nil {
		return err
	} else if t.Moved != r.target.Moved {
		r.targetsChanged.notify()
		return errors.New("the target has moved")
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.storeValid = now + maxViewAge/2 // the rest is for the write of the target's record
	return nil
}

var errRemoved = errors.New(`the target has been removed, or is no longer for this account; add it again with "apus target add", or delete the rule`)
