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
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"apus/conformance/scope"
)

const (
	// opsPerKey is the average number of requests after which the workload moves to new keys.
	// It bounds the cost of checking a register.
	opsPerKey = 200
	largeSize = 100 << 10
	probeKey  = "probe"
)

// methods is the mix of requests.
var methods = []string{"PUT", "PUT", "PUT", "DELETE", "GET", "GET", "GET", "HEAD", methodList, methodList}

type run struct {
	Options
	endpoints    []*endpoint
	start        time.Time
	serial       atomic.Int64 // counts requests
	noConditions atomic.Bool  // a conditional PUT got 501

	mu      sync.Mutex
	history []Op
}

// Run creates a container, runs the workload in it, deletes it, and checks the history.
// Canceling the context ends only the workload. An error means that the workload could not start.
func Run(ctx context.Context, o Options) (*Report, error) {
	if err := o.Validate(); err != nil {
		return nil, err
	}
	r := &run{Options: o}
	own := scope.New("")
	client, container := newClient(&o), "consistency-"+own.Name()
	defer client.CloseIdleConnections()
	for _, url := range o.Endpoints {
		e := &endpoint{Options: &o, url: strings.TrimSuffix(url, "/"), container: container, client: client}
		r.endpoints = append(r.endpoints, e)
		if err := e.connect(ctx, own); err != nil {
			return nil, err
		}
	}
	uncanceled := context.WithoutCancel(ctx)
	if err := r.createContainer(uncanceled); err != nil {
		return nil, err
	}
	r.start = time.Now()
	if err := r.probe(ctx); err != nil {
		return nil, errors.Join(err, r.cleanUp(uncanceled, nil))
	}
	if o.Started != nil {
		o.Started(container)
	}
	r.start = time.Now()
	var clients sync.WaitGroup
	for id := range o.Clients {
		clients.Go(func() { r.client(ctx, id) })
	}
	clients.Wait()
	keys := r.writtenKeys()
	r.readAll(uncanceled, keys)
	err := r.cleanUp(uncanceled, keys)
	slices.SortStableFunc(r.history, byCall)
	report := Check(r.history, o.CheckTimeout)
	report.Start, report.CleanupError = r.start, err
	return report, nil
}

func (r *run) createContainer(ctx context.Context) error {
	e, body := r.endpoints[0], ""
	if r.API == "s3" && r.Region != "us-east-1" {
		body = "<CreateBucketConfiguration><LocationConstraint>" + r.Region + "</LocationConstraint></CreateBucketConfiguration>"
	}
	resp, err := e.send(ctx, "PUT", "", body, map[string]string{"X-Storage-Policy": r.Policy})
	if err != nil {
		return fmt.Errorf("creating a container: %w; check --endpoint", err)
	}
	if resp.status/100 != 2 {
		return fmt.Errorf("creating a container at %s: the response is %d %.300q; check --user %q, --key, --policy %q and, for S3, --region %q",
			e.url, resp.status, resp.body, r.Owner.Name, r.Policy, r.Region)
	}
	return nil
}

// probe verifies that every endpoint can write to the container, and that ETags are MD5 hashes.
func (r *run) probe(ctx context.Context) error {
	for i, e := range r.endpoints {
		body := fmt.Sprint("probe ", i)
		resp, err := e.send(ctx, "PUT", "/"+probeKey, body, nil)
		switch {
		case err != nil:
			return fmt.Errorf("writing an object: %w; check --endpoint", err)
		case resp.status/100 != 2:
			return fmt.Errorf("writing an object at --endpoint %s: the response is %d; all endpoints must belong to one store and work at the start", e.url, resp.status)
		case resp.etag != "" && resp.etag != etag(body):
			return fmt.Errorf("%s returned the ETag %q, which is not the body's MD5; the check needs MD5 ETags, so turn off KMS encryption", e.url, resp.etag)
		}
	}
	return nil
}

// client sends one request at a time. The last one completes even if the context is canceled.
func (r *run) client(ctx context.Context, id int) {
	random := rand.New(rand.NewPCG(r.Seed, uint64(id)))
	known := map[string]string{} // the last value that this client wrote or read, by key
	for ctx.Err() == nil && time.Since(r.start) < r.Duration {
		serial := r.serial.Add(1)
		op := Op{Client: id, Method: methods[random.IntN(len(methods))], Key: fmt.Sprintf("%05d/", serial/int64(opsPerKey*r.Keys))}
		if op.Method != methodList {
			op.Key += fmt.Sprint("k", random.IntN(r.Keys))
		}
		body := ""
		if op.Method == "PUT" {
			body = fmt.Sprintf("value %d\n", serial)
			if random.IntN(10) == 0 {
				body = strings.Repeat(body, largeSize/len(body)+1)[:largeSize]
			}
			op.Value = etag(body)
			if r.Conditional && random.IntN(2) == 0 && !r.noConditions.Load() {
				op.If = cmp.Or(known[op.Key], "*")
			}
		}
		r.record(context.WithoutCancel(ctx), r.endpoints[id%len(r.endpoints)], &op, body)
		if r.Completed != nil {
			r.Completed(op)
		}
		if op.If != "" && op.Status == "501" {
			r.noConditions.Store(true)
		}
		if op.Outcome == OK {
			known[op.Key] = op.Value
		} else if op.Outcome != Rejected {
			time.Sleep(r.pause)
		}
	}
}

// record performs an operation and adds it to the history.
func (r *run) record(ctx context.Context, e *endpoint, op *Op, body string) {
	op.Call = time.Since(r.start)
	e.do(ctx, op, body)
	op.Return = time.Since(r.start)
	r.mu.Lock()
	defer r.mu.Unlock()
	r.history = append(r.history, *op)
}

func (r *run) writtenKeys() (keys []string) {
	for _, op := range r.history {
		if op.Method == "PUT" {
			keys = append(keys, op.Key)
		}
	}
	slices.Sort(keys)
	return slices.Compact(keys)
}

// limit bounds a step after the workload, whose work grows with the workload's duration.
func (r *run) limit(ctx context.Context) (context.Context, context.CancelFunc) {
	return context.WithTimeout(ctx, r.Timeout+time.Since(r.start)/5)
}

// readAll reads every key through every endpoint, to detect lost writes.
func (r *run) readAll(ctx context.Context, keys []string) {
	ctx, cancel := r.limit(ctx)
	defer cancel()
	var readers sync.WaitGroup
	for id, e := range r.endpoints {
		readers.Go(func() {
			for _, key := range keys {
				if ctx.Err() == nil {
					r.record(ctx, e, &Op{Client: id, Method: "GET", Key: key, Final: true}, "")
				}
			}
		})
	}
	readers.Wait()
}

// cleanUp deletes the objects and the container. It tries each endpoint twice.
func (r *run) cleanUp(ctx context.Context, keys []string) (err error) {
	for _, e := range slices.Repeat(r.endpoints, 2) {
		if err = r.deleteAll(ctx, e, append(keys, probeKey)); err == nil {
			return nil
		}
		time.Sleep(5 * r.pause)
	}
	return fmt.Errorf("container %s was not deleted: %w; delete it when the store has recovered", r.endpoints[0].container, err)
}

func (r *run) deleteAll(ctx context.Context, e *endpoint, keys []string) error {
	ctx, cancel := r.limit(ctx)
	defer cancel()
	var g errgroup.Group
	g.SetLimit(r.Clients)
	for _, key := range keys {
		g.Go(func() error {
			if e.delete(ctx, "/"+key) == nil {
				return nil
			}
			// A store may refuse to read, and so to delete, an object whose last write is undecided.
			_, putErr := e.send(ctx, "PUT", "/"+key, "", nil)
			if err := e.delete(ctx, "/"+key); err != nil {
				return errors.Join(err, putErr)
			}
			return nil
		})
	}
	if err := g.Wait(); err != nil {
		return err
	}
	return e.delete(ctx, "")
}

// delete deletes an object or the container. It is not part of the history, so it may retry.
func (e *endpoint) delete(ctx context.Context, path string) (err error) {
	for range 3 {
		var resp response
		if resp, err = e.send(ctx, "DELETE", path, "", nil); err != nil {
			continue
		}
		if resp.status/100 == 2 || resp.status == http.StatusNotFound {
			return nil
		}
		err = fmt.Errorf("DELETE %s%s at %s: the response is %d", e.container, path, e.url, resp.status)
	}
	return err
}
