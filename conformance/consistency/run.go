package consistency

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"apus/conformance/scope"
	"apus/conformance/spec"
)

// probeKey is the key with which a run tests its endpoints. It is not part of the history.
const probeKey = "probe"

// Run creates a container, runs the workload and the faults, deletes the container, and checks the history.
// Canceling the context ends only the workload. An error means that the workload could not start.
func Run(ctx context.Context, o Options) (*Report, error) {
	s, err := Start(ctx, o)
	if err != nil {
		return nil, err
	}
	defer s.Close()
	if o.Started != nil {
		o.Started(s.Container())
	}
	s.Work(ctx)
	uncanceled := context.WithoutCancel(ctx)
	s.ReadBack(uncanceled)
	history := s.History()
	if o.Recorded != nil {
		o.Recorded(history)
	}
	cleanupErr := s.cleanUp(uncanceled)
	report, err := Check(history, o.CheckOptions)
	if err != nil {
		return nil, err
	}
	report.CleanupError = cleanupErr
	return report, nil
}

// Session is a run whose steps the caller takes one by one.
type Session struct {
	options   Options
	endpoints []*endpoint
	workload  *workload
	randoms   []*rand.Rand  // of each client
	worked    time.Duration // until the end of the workload
	// Close closes the idle connections.
	Close func()

	mu      sync.Mutex
	history History
}

// Start creates the container of a run.
func Start(ctx context.Context, o Options) (*Session, error) {
	if err := o.Validate(); err != nil {
		return nil, err
	}
	s := &Session{options: o, history: History{Start: time.Now(), Versioning: o.versioning(), Features: o.Features}}
	own, client := scope.New(""), newClient(&o)
	container := "consistency-" + own.Name()
	s.workload, s.Close = newWorkload(&s.options), client.CloseIdleConnections
	for id := range o.Clients {
		s.randoms = append(s.randoms, rand.New(rand.NewPCG(o.Seed, uint64(id))))
	}
	for _, url := range o.Endpoints {
		e := &endpoint{Options: &s.options, url: strings.TrimSuffix(url, "/"), container: container, client: client}
		s.endpoints = append(s.endpoints, e)
		if err := e.connect(ctx, own); err != nil {
			s.Close()
			return nil, err
		}
	}
	uncanceled := context.WithoutCancel(ctx)
	err := s.createContainer(uncanceled)
	if err == nil {
		if err = s.prepare(ctx); err != nil {
			err = errors.Join(err, s.cleanUp(uncanceled))
		}
	}
	if err != nil {
		s.Close()
		return nil, err
	}
	return s, nil
}

// Container returns the name of the run's container.
func (s *Session) Container() string { return s.endpoints[0].container }

func (s *Session) createContainer(ctx context.Context) error {
	e := s.endpoints[0]
	m := message{method: "PUT", header: map[string]string{"X-Storage-Policy": e.Policy}}
	if e.API == "s3" && e.Region != "us-east-1" {
		m.body = "<CreateBucketConfiguration><LocationConstraint>" + e.Region +
			"</LocationConstraint></CreateBucketConfiguration>"
	}
	advice := fmt.Sprintf("check --user %q, --key, --policy %q and, for S3, --region %q", e.Owner.Name, e.Policy, e.Region)
	if e.has(Locks) {
		m.header["X-Amz-Bucket-Object-Lock-Enabled"] = "true"
		advice += "; omit --locks if the store has no Object Lock"
	}
	resp, err := e.send(ctx, m)
	if !errors.Is(err, errNotSent) && (err != nil || resp.status >= http.StatusInternalServerError) {
		_, _ = e.send(ctx, message{method: "DELETE"}) // it may exist all the same; the error below names it
	}
	if err != nil {
		return fmt.Errorf("creating the container %s: %w; check --endpoint; each must respond at the start", e.container, err)
	}
	if !resp.succeeded() {
		return fmt.Errorf("creating the container %s at %s: the response is %d %.300q; %s",
			e.container, e.url, resp.status, cmp.Or(resp.code, resp.body), advice)
	}
	return nil
}

// prepare enables versioning if the run needs it. It verifies that every endpoint can write to the container,
// and that ETags are MD5 hashes.
func (s *Session) prepare(ctx context.Context) error {
	if first := s.endpoints[0]; first.has(Versions) {
		op := Op{Request: spec.Request{Kind: spec.PutVersioning, Versioning: spec.Enabled}}
		if first.do(ctx, &op, ""); op.Response.Outcome != spec.OK {
			return fmt.Errorf("enabling versioning at %s: the response is %s; "+
				"omit --%s, --%s and --%s if the store does not support it",
				first.url, op.Status, Versions, Suspension, Locks)
		}
	}
	for i, e := range s.endpoints {
		body := fmt.Sprint("probe ", i)
		resp, err := e.send(ctx, message{method: "PUT", key: probeKey, body: body})
		switch got := resp.header.Get("ETag"); {
		case err != nil:
			return fmt.Errorf("writing an object: %w; check --endpoint; each must respond at the start", err)
		case !resp.succeeded():
			return fmt.Errorf("writing an object at --endpoint %s: the response is %v; "+
				"all endpoints must belong to one store and work at the start", e.url, resp)
		case got != "" && unquote(got) != etag(body):
			return fmt.Errorf("%s returned the ETag %s, which is not the body's MD5; "+
				"the check needs MD5 ETags, so turn off KMS encryption",
				e.url, got)
		}
	}
	return nil
}

// Work runs the clients and the faults for the duration of the options, or until the context is canceled.
// It can be called again after it has returned.
func (s *Session) Work(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, s.options.Duration)
	defer cancel()
	var running sync.WaitGroup
	for id := range s.options.Clients {
		running.Go(func() { s.client(ctx, id) })
	}
	if len(s.options.Faults) > 0 {
		running.Go(func() { s.injectFaults(ctx) })
	}
	running.Wait()
	s.worked = s.elapsed()
}

// client sends one request at a time. The last one completes even if the context is canceled.
func (s *Session) client(ctx context.Context, id int) {
	o, random := &s.options, s.randoms[id]
	for ctx.Err() == nil {
		d := s.workload.next(random)
		op := Op{Client: id, Request: d.Request}
		s.record(context.WithoutCancel(ctx), s.endpoints[id%len(s.endpoints)], &op, d.content)
		d.learn(op.Op)
		if o.Completed != nil {
			o.Completed(op)
		}
		if !op.HasResult() {
			wait(ctx, o.ErrorPause)
		}
		if o.Pause > 0 {
			wait(ctx, time.Duration(random.Int64N(int64(o.Pause))))
		}
	}
}

// wait returns after a time, or when the context is canceled. It reports whether the time has passed.
func wait(ctx context.Context, d time.Duration) bool {
	select {
	case <-time.After(d):
		return ctx.Err() == nil
	case <-ctx.Done():
		return false
	}
}

func (s *Session) elapsed() time.Duration { return time.Since(s.history.Start) }

// record performs an operation and adds it to the history.
func (s *Session) record(ctx context.Context, e *endpoint, op *Op, content string) {
	op.Call = s.elapsed()
	e.do(ctx, op, content)
	op.Return = s.elapsed()
	s.mu.Lock()
	defer s.mu.Unlock()
	s.history.Operations = append(s.history.Operations, *op)
}

// History returns what the run has recorded so far, in the order of the calls.
func (s *Session) History() *History {
	s.mu.Lock()
	defer s.mu.Unlock()
	h := s.history
	h.Operations = slices.SortedStableFunc(slices.Values(h.Operations), byCall)
	return &h
}

// limit bounds a step after the workload, whose work grows with the workload's duration.
func (s *Session) limit(ctx context.Context) (context.Context, context.CancelFunc) {
	return context.WithTimeout(ctx, 2*s.options.Timeout+s.worked)
}
