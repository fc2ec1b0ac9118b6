package reconstructor

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"apus/impl/diskfile"
	"apus/impl/host"
	"apus/impl/ring"
	"apus/impl/ssync"
	"apus/impl/whole"
)

// A partition in which nothing is amiss is surveyed in one of so many passes, and after so much time.
const (
	surveyEvery = 10
	surveyAfter = 6 * time.Hour
)

// surveys remembers the last survey of each partition.
type surveys struct {
	mu   sync.Mutex
	last map[whole.Place]surveyed
}

type surveyed struct {
	ring  *ring.Ring
	since host.Stopwatch
	short []int // devices that lacked something or did not say, by id
}

func (s *surveys) of(place whole.Place) surveyed {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.last[place]
}

// note notes a survey; one without a ring is none.
func (s *surveys) note(place whole.Place, last surveyed) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if last.ring == nil {
		delete(s.last, place)
		return
	}
	if s.last == nil {
		s.last = map[whole.Place]surveyed{}
	}
	s.last[place] = last
}

// survey finds out what the nodes lack that are no partners, and reports whether w.found is about all nodes
// then. It is not if the last survey still holds.
func (w *work) survey(ctx context.Context) (complete bool) {
	last := w.surveys.of(w.found.Place)
	self := placeOf(w.nodes, w.Self)
	var again, others []int
	for at, d := range w.nodes {
		switch {
		case at == self, slices.Contains(partners(self, len(w.nodes)), at):
		case slices.Contains(last.short, d.ID):
			again = append(again, at)
		default:
			others = append(others, at)
		}
	}
	w.inquireAll(ctx, again)
	due := last.ring != w.Ring || last.since.Elapsed() > surveyAfter || (int(w.Part)+w.cycle)%surveyEvery == 0
	if !due && !w.moved && slices.Equal(last.short, w.short()) {
		return false
	}
	w.inquireAll(ctx, others)
	return true
}

// inquireAll notes what the nodes at some places lack. Their partners bring it, and complain of them.
func (w *work) inquireAll(ctx context.Context, places []int) {
	for _, at := range places {
		res, err := w.inquire(ctx, w.nodes[at], w.Policy.EC.Index(at))
		if errors.Is(err, ssync.ErrBusy) && !w.Again {
			w.busy = true
		}
		w.note(w.nodes[at], res, err)
	}
}

func (w *work) inquire(ctx context.Context, d *ring.Device, number int) (ssync.Result, error) {
	theirs, err := w.Hashes(ctx, w.Job, d, "")
	if err != nil {
		return ssync.Result{}, err
	}
	suffixes, err := w.unlike(ctx, theirs, number)
	if err != nil || len(suffixes) == 0 {
		return ssync.Result{}, err
	}
	return w.Send(ctx, w.Job, d, ssync.Job{Suffixes: suffixes, AskOnly: true, Fragment: w.fragmentFor(number)})
}

// note notes how a comparison with one of the partition's nodes has ended.
func (w *work) note(d *ring.Device, res ssync.Result, err error) {
	switch {
	case err != nil && !errors.Is(err, errLacks):
		w.unknown(d)
	case res.Lacking() > 0:
		w.found.Missing = max(w.found.Missing, res.Lacking())
		w.found.Lacking = append(w.found.Lacking, d.ID)
	}
}

// unknown notes devices of which nobody can say that they have everything.
func (w *work) unknown(devs ...*ring.Device) {
	for _, d := range devs {
		if d.ID != w.Self.ID {
			w.found.Unknown = append(w.found.Unknown, d.ID)
		}
	}
}

// short lists the devices that are not known to have everything.
func (w *work) short() []int {
	return slices.Compact(slices.Sorted(slices.Values(slices.Concat(w.found.Lacking, w.found.Unknown))))
}

// witness tells what was found of all nodes of the partition.
func (w *work) witness(ctx context.Context) {
	var last surveyed
	if w.Tell(ctx, w.Job, w.found, diskfile.SumHashes(w.hashes)) && !w.Handoff {
		last = surveyed{ring: w.Ring, since: host.StartStopwatch(), short: w.short()}
	}
	w.surveys.note(w.found.Place, last)
}
