package metaupdate

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"apus/impl/swift"
)

// cluster is an object on nodes that follow Swift's rule for POST. Messages are delayed by up to seconds, and
// some are lost in either direction.
type cluster struct {
	mu     sync.Mutex
	rng    *rand.Rand
	nodes  []http.Header
	down   int     // a node that never responds, or -1
	loss   float64 // of each message
	python bool
	served func() // if set, called after each request, with mu held
	// abortSent, if set, holds a commit back until it can race with an abort.
	abortSent chan struct{}
}

func newCluster(seed uint64, nodes int) *cluster {
	c := &cluster{rng: rand.New(rand.NewPCG(seed, 0)), down: -1}
	for range nodes {
		c.nodes = append(c.nodes, http.Header{"X-Backend-Timestamp": {"1000000000.00000"}, "X-Backend-Data-Timestamp": {"1000000000.00000"}})
	}
	return c
}

// deliver delays a message and reports whether it arrives.
func (c *cluster) deliver() bool {
	c.mu.Lock()
	delay, lost := time.Duration(c.rng.Int64N(int64(5*time.Millisecond))), c.rng.Float64() < c.loss
	if c.rng.Float64() < c.loss {
		delay *= 400
	}
	c.mu.Unlock()
	time.Sleep(delay)
	c.mu.Lock()
	defer c.mu.Unlock()
	return !lost && c.loss < 1
}

func (c *cluster) each(serve func(i int) Response) []Response {
	responses := make([]Response, len(c.nodes))
	var all sync.WaitGroup
	for i := range c.nodes {
		all.Go(func() {
			if i == c.down || !c.deliver() {
				return
			}
			c.mu.Lock()
			r := serve(i)
			if c.served != nil {
				c.served()
			}
			c.mu.Unlock()
			if c.deliver() {
				responses[i] = r
			}
		})
	}
	all.Wait()
	return responses
}

func (c *cluster) Head(context.Context) []Response {
	return c.each(func(i int) Response { return Response{http.StatusOK, c.nodes[i]} })
}

func (c *cluster) Post(_ context.Context, at swift.Timestamp, metadata http.Header, _ bool) []Response {
	switch phase := phaseOf(metadata.Get(PhaseHeader)); {
	case c.abortSent != nil && phase == commit:
		select {
		case <-c.abortSent:
		case <-time.After(time.Minute):
		}
	case phase == abort:
		select {
		case c.abortSent <- struct{}{}:
		default:
		}
	}
	return c.each(func(i int) Response {
		if !at.After(timestamp(c.nodes[i])) {
			return Response{http.StatusConflict, c.nodes[i]}
		}
		h := metadata.Clone()
		h["X-Backend-Timestamp"], h["X-Backend-Data-Timestamp"] = []string{at.Internal()}, c.nodes[i]["X-Backend-Data-Timestamp"]
		if c.nodes[i] = h; c.python {
			return Response{Status: http.StatusAccepted}
		}
		return Response{http.StatusAccepted, http.Header{ExclusiveHeader: {"true"}}}
	})
}

// newest returns the metadata of the nodes that have the newest timestamp.
func (c *cluster) newest() []http.Header {
	at := timestamp(slices.MaxFunc(c.nodes, func(a, b http.Header) int { return timestamp(a).Compare(timestamp(b)) }))
	return slices.DeleteFunc(slices.Clone(c.nodes), func(h http.Header) bool { return timestamp(h) != at })
}

// race runs one update for each change at the same time, and returns their errors.
func (c *cluster) race(changes ...Change) []error {
	errs := make([]error, len(changes))
	var all sync.WaitGroup
	for i, change := range changes {
		all.Go(func() {
			v, err := Inspect(c.Head(context.Background()))
			if errs[i] = err; err == nil {
				_, errs[i] = Update(context.Background(), c, v, change)
			}
		})
	}
	all.Wait()
	return errs
}

var errExcluded = errors.New("excluded")

// set is a change that sets a header, unless another one is set.
func set(name, unless string) Change {
	return func(v *View) (http.Header, error) {
		if v.Metadata.Get(unless) != "" {
			return nil, errExcluded
		}
		next := v.Metadata.Clone()
		next.Set(name, "1")
		return next, nil
	}
}

// Every acknowledged update persists, and of two mutually exclusive updates at most one is
// acknowledged. Without message loss every update gets a definite result.
func TestConcurrentUpdates(t *testing.T) {
	names := []string{"Hold", "Delete", "A", "B", "C"}
	for seed := range uint64(600) {
		synctest.Test(t, func(t *testing.T) {
			c := newCluster(seed, []int{3, 3, 1, 6}[seed%4])
			c.python, c.loss = seed%5 == 0, []float64{0, 0.05, 0.2}[seed%3]
			if seed%7 < 2 && len(c.nodes) > 1 {
				c.down = 1
			}
			errs := c.race(set("Hold", "Delete"), set("Delete", "Hold"), set("A", "-"), set("B", "-"), set("C", "-"))
			lossless := c.loss == 0
			for _, node := range c.newest() { // replication would never repair one of these
				for i, err := range errs {
					if err == nil && node.Get(names[i]) == "" {
						t.Errorf("seed %d: %s was acknowledged, but a node with the newest timestamp has %v", seed, names[i], node)
					}
				}
			}
			if c.loss = 0; len(c.nodes) > 1 {
				c.down = int(seed) % len(c.nodes) // the remaining nodes must suffice
			}
			var final http.Header
			if err := c.race(func(v *View) (http.Header, error) { final = v.Metadata; return nil, nil })[0]; err != nil {
				t.Fatalf("seed %d: no progress after the faults ended: %v", seed, err)
			}
			for i, err := range errs {
				switch stored := final.Get(names[i]) != ""; {
				case err == nil && !stored, errors.Is(err, errExcluded) && stored:
					t.Errorf("seed %d: %s: %v, and the metadata is %v", seed, names[i], err, final)
				case lossless && err != nil && !errors.Is(err, errExcluded):
					t.Errorf("seed %d: %s: %v", seed, names[i], err)
				}
			}
			if errs[0] == nil && errs[1] == nil || lossless && errs[0] != nil && errs[1] != nil {
				t.Errorf("seed %d: hold: %v, delete: %v", seed, errs[0], errs[1])
			}
		})
	}
}

// Replication compares only timestamps, so an acknowledged commit must not share one with an abort.
func TestCommitSupersedesUnseenAbort(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(1, 3)
		at := after(after(timestamp(c.nodes[0])))
		c.nodes[0].Set(swift.BackendTimestamp, at.Internal())
		c.nodes[0].Set(PhaseHeader, newWrite(abort, at))
		c.down = 0
		if err := c.race(set("Hold", "-"))[0]; err != nil {
			t.Fatal(err)
		}
		for _, node := range c.newest() {
			if node.Get("Hold") == "" {
				t.Errorf("a node with the newest timestamp has %v", node)
			}
		}
	})
}

// cutOff loses all POSTs after a commit.
type cutOff struct {
	*cluster
	committed bool
}

func (c *cutOff) Post(ctx context.Context, at swift.Timestamp, metadata http.Header, urgent bool) []Response {
	if c.committed {
		return make([]Response, len(c.nodes))
	}
	c.committed = phaseOf(metadata.Get(PhaseHeader)) == commit
	return c.cluster.Post(ctx, at, metadata, urgent)
}

// The node that has missed the commit may have an abort with its timestamp.
func TestCommitThatCannotBeRepeatedIsNotAcknowledged(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(1, 3)
		c.down = 0
		v, err := Inspect(c.Head(t.Context()))
		if err == nil {
			_, err = Update(t.Context(), &cutOff{cluster: c}, v, set("Hold", "-"))
		}
		if !errors.Is(err, ErrNoMajority) {
			t.Errorf("the result is %v", err)
		}
	})
}

// A refusal commits only the state that the nodes already have, and callers must learn its reason.
func TestRefusalNeedsNoRepetition(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(1, 5)
		c.down = 0
		at := after(after(timestamp(c.nodes[0])))
		locked, aborted := newWrite(commit, at), newWrite(abort, at)
		for i, write := range []string{locked, locked, locked, aborted} {
			c.nodes[i+1].Set(swift.BackendTimestamp, at.Internal())
			if c.nodes[i+1].Set(PhaseHeader, write); write == locked {
				c.nodes[i+1].Set("Hold", "1")
			}
		}
		replicas := &cutOff{cluster: c}
		v, err := Inspect(c.Head(t.Context()))
		if err == nil {
			_, err = Update(t.Context(), replicas, v, set("Delete", "Hold"))
		}
		if !errors.Is(err, errExcluded) || !replicas.committed {
			t.Errorf("the result is %v; committed: %t", err, replicas.committed)
		}
	})
}

// overtaken lets a commit reach only the first node, and then runs a rival.
type overtaken struct {
	*cluster
	rival func()
}

func (o overtaken) Post(ctx context.Context, at swift.Timestamp, metadata http.Header, urgent bool) []Response {
	if phaseOf(metadata.Get(PhaseHeader)) != commit {
		return o.cluster.Post(ctx, at, metadata, urgent)
	}
	first := &cluster{rng: o.rng, nodes: o.nodes[:1], down: -1}
	responses := first.Post(ctx, at, metadata, urgent)
	o.rival()
	return append(responses, o.cluster.Post(ctx, at, metadata, urgent)[1:]...)
}

// An update that a rival has adopted is not reported as refused.
func TestAdoptedUpdateIsNotRefused(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(1, 3)
		v, err := Inspect(c.Head(t.Context()))
		if err == nil {
			_, err = Update(t.Context(), overtaken{c, func() { c.race(set("B", "-")) }}, v, set("A", "B"))
		}
		if final := c.newest()[0]; !errors.Is(err, ErrContended) || final.Get("A") == "" || final.Get("B") == "" {
			t.Errorf("the result is %v, and the metadata %v", err, final)
		}
	})
}

// deletedAtCommit is a cluster whose nodes, except for the first few, get a tombstone before the commit.
type deletedAtCommit struct {
	*cluster
	tombstone string
	spared    int
	deleted   bool
}

func (d *deletedAtCommit) hide(responses []Response) []Response {
	for i := d.spared; d.deleted && i < len(responses); i++ {
		responses[i] = Response{http.StatusNotFound, http.Header{swift.BackendTimestamp: {d.tombstone}}}
	}
	return responses
}

func (d *deletedAtCommit) Head(ctx context.Context) []Response { return d.hide(d.cluster.Head(ctx)) }

func (d *deletedAtCommit) Post(ctx context.Context, at swift.Timestamp, metadata http.Header, urgent bool) []Response {
	d.deleted = d.deleted || phaseOf(metadata.Get(PhaseHeader)) == commit
	return d.hide(d.cluster.Post(ctx, at, metadata, urgent))
}

// A client can read a commit that one node has stored. If it is newer than the tombstone, it can also apply to the next object.
func TestCommitThatOutlastsDeletionIsNotRefused(t *testing.T) {
	for _, tc := range []struct {
		tombstone string
		spared    int
		want      error
	}{{"1000000001.00000", 1, ErrDeleted}, {"1000000003.00000", 1, ErrDeleted}, {"1000000003.00000", 0, ErrNotFound}} {
		synctest.Test(t, func(t *testing.T) {
			c := newCluster(1, 3)
			for _, h := range c.nodes {
				h.Set(swift.BackendTimestamp, "1000000002.00000") // of a POST
			}
			v, err := Inspect(c.Head(t.Context()))
			if err == nil {
				_, err = Update(t.Context(), &deletedAtCommit{cluster: c, tombstone: tc.tombstone, spared: tc.spared}, v, set("A", "-"))
			}
			if !errors.Is(err, tc.want) {
				t.Errorf("%+v: the result is %v", tc, err)
			}
		})
	}
}

func TestInspect(t *testing.T) {
	object := func(data, meta int, write string) Response {
		at := swift.NewTimestamp(int64(meta), 0).Internal()
		h := http.Header{"X-Backend-Data-Timestamp": {swift.NewTimestamp(int64(data), 0).Internal()}, "X-Backend-Timestamp": {at}}
		h.Set("Is", fmt.Sprint(meta, write))
		h.Set(PhaseHeader, write+" "+at+" nonce")
		return Response{http.StatusOK, h}
	}
	tombstone := Response{http.StatusNotFound, object(5, 5, "").Header}
	for _, c := range []struct {
		name      string
		responses []Response
		want      string
	}{
		{"stale node", []Response{object(1, 1, ""), object(1, 3, commit), {}}, "3commit"},
		{"commit and abort", []Response{object(1, 3, abort), object(1, 3, commit), object(1, 3, abort)}, "3commit"},
		{"a tombstone beats newer metadata", []Response{object(1, 9, commit), object(1, 9, commit), tombstone}, ""},
		{"newer data beats a tombstone", []Response{object(6, 6, ""), tombstone, tombstone}, "6"},
		{"minority", []Response{object(1, 1, ""), {}, {Status: http.StatusInsufficientStorage}}, ErrNoMajority.Error()},
	} {
		v, err := Inspect(c.responses)
		got := fmt.Sprint(err)
		if err == nil {
			got = v.Metadata.Get("Is")
		}
		if got != c.want {
			t.Errorf("%s: %q, want %q", c.name, got, c.want)
		}
	}
	handedOff := []Response{object(1, 1, ""), object(6, 6, ""), {}, tombstone, object(6, 6, ""), object(6, 8, commit)}
	if got := Substitute(handedOff, 3); !slices.Equal(got, []int{4, 1, 5}) {
		t.Errorf("chose %v", got)
	}
}
