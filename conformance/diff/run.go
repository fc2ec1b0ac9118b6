package diff

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"apus/conformance/scope"
	"apus/conformance/target"
)

// Options configures a run.
type Options struct {
	Sequences int
	Seed      int
	First     int // number of the first sequence; default 1
	// Match limits the run to themes with one of these names.
	Match []string
	Jobs  int
	// MaxFindings is the number of findings that ends the run early; at least 1.
	MaxFindings int
	// Table lists the known differences; nil selects KnownDifferences().
	Table []KnownDifference
	// Found is called for each finding once it is minimized. Its Count may still grow.
	Found func(*Finding)
	// Progress is called after each sequence.
	Progress func(Stats)
}

// Stats contains the statistics of a run.
type Stats struct {
	Sequences, Requests int
	// Withheld requests were not sent, because they could change what the run has not created.
	Withheld int
	// Clean sequences had no unexplained difference.
	Clean int
	// Unsteady sequences differed once, but not when repeated slowly.
	Unsteady int
	Findings int
	// Explained counts the known differences by name.
	Explained map[string]int
	// Features counts requests by feature.
	Features map[string]int
	// Statuses counts the responses of endpoint B by status code.
	Statuses map[int]int
}

// runner holds the state of one run.
type runner struct {
	a, b  *target.Target
	o     Options
	run   string // makes names unique
	names atomic.Int64

	mu       sync.Mutex
	stats    Stats
	findings map[string]*Finding
	order    []*Finding
	err      error // the error that ended the run
}

// host is the Host header sent to both endpoints, so that the URLs in their responses are
// equal.
const host = scope.NeutralHost

// Run compares endpoint a with endpoint b. Both need credentials for the owner, and should
// have them for the other users too: requests from a user without credentials are sent without
// a token.
func Run(ctx context.Context, a, b *target.Target, o Options) (Stats, []*Finding, error) {
	if o.Table == nil {
		o.Table = KnownDifferences()
	}
	o.MaxFindings = max(o.MaxFindings, 1)
	o.First = max(o.First, 1)
	o.Jobs = max(o.Jobs, 1)
	for _, t := range []*target.Target{a, b} {
		if err := t.Authenticate(ctx); err != nil {
			return Stats{}, nil, err
		}
	}
	own := scope.New("")
	r := &runner{a: own.Swift(a), b: own.Swift(b), o: o, run: own.Name(), findings: map[string]*Finding{}}
	r.stats = Stats{Explained: map[string]int{}, Features: map[string]int{}, Statuses: map[int]int{}}
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	var next atomic.Int64
	var all sync.WaitGroup
	for range min(o.Jobs, o.Sequences) {
		all.Go(func() {
			w := r.worker()
			defer w.close()
			for ctx.Err() == nil {
				n := int(next.Add(1))
				if n > o.Sequences {
					return
				}
				if w.compare(ctx, Generate(o.Seed, o.First+n-1, o.Match)) >= o.MaxFindings {
					stop()
				}
			}
		})
	}
	all.Wait()
	return r.stats, r.order, r.err
}

// worker runs one sequence at a time.
type worker struct {
	r      *runner
	a, b   side
	shared string // the container that its shared sequences use
	uses   int
}

// side is a worker's view of one endpoint.
type side struct {
	t      *target.Target
	client *rawClient
}

func (r *runner) worker() *worker {
	make := func(t *target.Target) side {
		return side{t, &rawClient{addr: t.Owner.Storage.Host, dial: t.Dial}}
	}
	return &worker{r: r, a: make(r.a), b: make(r.b)}
}

func (w *worker) close() {
	w.a.client.close()
	w.b.client.close()
}

// sharedUses is the number of sequences after which a shared container is replaced by a new
// one, so that listings stay short.
const sharedUses = 50

// compare runs one sequence and returns the number of findings so far.
func (w *worker) compare(ctx context.Context, s Sequence) int {
	if err := w.prepare(ctx, &s); err != nil {
		w.r.fail(err)
		return w.r.o.MaxFindings
	}
	res := w.runOnBoth(ctx, s, 0)
	unsteady := false
	if len(res.differences) > 0 {
		// Repeat slowly, to rule out differences that are caused by delays.
		res = w.runOnBoth(ctx, s, slowPause)
		for range overloadTries {
			if !overloaded(res) || !sleep(ctx, overloadPause) {
				break
			}
			// The shared container itself may have stopped responding because of an earlier
			// sequence's writes, so replace it.
			w.uses = sharedUses
			if err := w.prepare(ctx, &s); err != nil {
				w.r.fail(err)
				return w.r.o.MaxFindings
			}
			res = w.runOnBoth(ctx, s, slowPause)
		}
		unsteady = len(res.differences) == 0
	}
	if ctx.Err() != nil {
		return 0
	}
	found := w.r.count(s, res, unsteady)
	if found != nil {
		small := w.shrink(ctx, s, res)
		w.r.mu.Lock()
		found.Sequence, found.A, found.B, found.Differences = small.sequence, small.a, small.b, small.differences
		if w.r.o.Found != nil {
			w.r.o.Found(found)
		}
		w.r.mu.Unlock()
	}
	w.r.mu.Lock()
	defer w.r.mu.Unlock()
	return len(w.r.order)
}

// prepare creates a shared container if the sequence needs one. It fails if the account no
// longer accepts containers, because every sequence would then pass without testing anything.
func (w *worker) prepare(ctx context.Context, s *Sequence) error {
	if w.uses++; !s.Shared || w.shared != "" && w.uses < sharedUses {
		return nil
	}
	var err error
	for try := range prepareTries {
		w.uses, w.shared = 0, w.r.name()
		res := w.runOnBoth(ctx, Sequence{Requests: []Request{{Method: "PUT", Target: "/v1/{acct}/" + w.shared, User: Owner}}}, time.Duration(try)*slowPause)
		if err = checkCreated('A', res.a[0]); err == nil {
			err = checkCreated('B', res.b[0])
		}
		if err == nil || ctx.Err() != nil {
			return nil
		}
	}
	return err
}

// prepareTries allows retries for new accounts, which several workers autocreate concurrently
// with their first containers.
const prepareTries = 6

func checkCreated(endpoint rune, a *Response) error {
	if a.Status/100 == 2 {
		return nil
	}
	return fmt.Errorf("endpoint %c cannot create a container: %d %s %s", endpoint, a.Status, a.Reason, a.Failure)
}

// fail keeps the first error that ends the run.
func (r *runner) fail(err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.err == nil {
		r.err = err
	}
}

// A 503 or a missing response from one endpoint may mean that the machine is overloaded. The
// sequence is then retried after a pause.
const (
	overloadTries = 3
	overloadPause = 5 * time.Second
)

func overloaded(res result) bool {
	if len(res.differences) == 0 {
		return false
	}
	a, b := res.a[len(res.a)-1], res.b[len(res.b)-1]
	return a.Status == 503 || b.Status == 503 || a.Failure != b.Failure
}

// sleep waits for d, and returns false if ctx is canceled first.
func sleep(ctx context.Context, d time.Duration) bool {
	select {
	case <-time.After(d):
		return true
	case <-ctx.Done():
		return false
	}
}

// slowPause is the pause before each request of a repeated sequence.
const slowPause = 150 * time.Millisecond

// count adds a sequence to the statistics. It returns a new finding if the
// sequence has a difference of a kind that was not seen before.
func (r *runner) count(s Sequence, res result, unsteady bool) *Finding {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.stats.Sequences++
	for i := range res.a {
		if res.b[i].Withheld {
			r.stats.Withheld++
			continue
		}
		r.stats.Requests++
		r.stats.Features[s.Requests[i].Feature]++
		r.stats.Statuses[res.b[i].Status]++
	}
	for _, name := range res.explained {
		r.stats.Explained[name]++
	}
	var found *Finding
	switch {
	case len(res.differences) == 0:
		r.stats.Clean++
		if unsteady {
			r.stats.Unsteady++
		}
	case r.findings[res.key] != nil:
		r.findings[res.key].Count++
	default:
		found = &Finding{Key: res.key, Sequence: s, Count: 1}
		r.findings[res.key] = found
		r.order = append(r.order, found)
	}
	r.stats.Findings = len(r.order)
	if r.o.Progress != nil {
		r.o.Progress(r.stats)
	}
	return found
}

// name returns a unique name for one run of a sequence. All names have the same length, so
// that body lengths do not change from run to run.
func (r *runner) name() string { return fmt.Sprintf("d%s-%06d", r.run, r.names.Add(1)%1000000) }

// result is the outcome of running a sequence once on both endpoints.
type result struct {
	sequence Sequence
	// a and b are the raw responses, up to and including the first pair that differs.
	a, b        []*Response
	differences []Difference
	key         string
	explained   []string
}

// runOnBoth runs a sequence on both endpoints concurrently.
func (w *worker) runOnBoth(ctx context.Context, s Sequence, pause time.Duration) result {
	base := placeholders{account: w.r.a.Owner.Account(), containers: w.r.name() + "-", now: time.Now().Unix()}
	if s.Private {
		base.account = w.r.a.Owner.Prefix() + base.containers + "x"
	}
	if s.Shared {
		base.shared, base.prefix = w.shared, base.containers
	}
	var a, b []*Response
	var pair sync.WaitGroup
	pair.Go(func() { a = w.a.play(ctx, s, base, pause) })
	pair.Go(func() { b = w.b.play(ctx, s, base, pause) })
	pair.Wait()
	return w.r.compareResponses(s, a, b)
}

// play sends the requests of a sequence to one endpoint.
func (e *side) play(ctx context.Context, s Sequence, n placeholders, pause time.Duration) []*Response {
	var out []*Response
	for i := range s.Requests {
		if pause > 0 {
			_ = sleep(ctx, pause) // if ctx is canceled, the request fails
		}
		r, err := n.expandRequest(&s.Requests[i])
		a := &Response{}
		if err != nil {
			a.Failure = err.Error()
		} else {
			a = e.client.do(ctx, &r, host, e.token(r.User))
		}
		n.record(&r, a)
		out = append(out, a)
	}
	return out
}

func (e *side) token(user string) string {
	switch user {
	case Owner:
		return e.t.Owner.Token
	case Guest:
		return e.t.Guest.Token
	case OtherOwner:
		return e.t.Stranger.Token
	case Admin:
		return e.t.Admin.Token
	case ForgedToken:
		return "AUTH_tk00000000000000000000000000000000"
	}
	return ""
}

// compareResponses finds the first request whose responses differ.
func (r *runner) compareResponses(s Sequence, a, b []*Response) result {
	res := result{sequence: s}
	left, right := normalizer{shared: !s.Private}, normalizer{shared: !s.Private}
	for i := range a {
		res.a, res.b = append(res.a, a[i]), append(res.b, b[i])
		req := &s.Requests[i]
		x, y := left.response(a[i]), right.response(b[i])
		diverged := divergesSilently(req, x, y)
		dropSharedState(&s, req, x)
		dropSharedState(&s, req, y)
		for _, d := range compare(req, x, y) {
			if name := explain(r.o.Table, req, d, x, y); name != "" {
				res.explained = append(res.explained, name)
				diverged = diverged || statesDiverged(name, d, x, y)
				continue
			}
			res.differences = append(res.differences, d)
		}
		if len(res.differences) > 0 {
			res.key = key(req, res.differences[0], a[i], b[i])
			return res
		}
		if diverged {
			// The endpoints' states have diverged, so later responses are not comparable.
			return res
		}
	}
	return res
}
