package access

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"time"

	"apus/sim/scenario/harness"
)

// cacheTime exceeds the time for which the proxy caches users, and the settings of a bucket or an account. The latter is shorter
// than by default, so that the waits of a case do not add up to the lifetime of a session.
const cacheTime = revocationTime + time.Second

// fault lets some of the reads fail with which the proxy decides about a request, and carries it out.
// The proxy may then refuse the request, but must not allow more.
type fault struct {
	// subject is what the failing reads are for, and skip how many of those succeed first.
	subject readSubject
	skip    int
	lasts   bool // all later ones fail too
}

type readSubject string

const (
	anything      readSubject = "anything"
	ofAccounts    readSubject = "accounts"
	ofContainers  readSubject = "containers"
	ofObjects     readSubject = "objects"
	ofIAMsRecords readSubject = "IAM's records"
)

func (f *fault) String() string {
	if f.lasts {
		return fmt.Sprintf("after %d reads of %s, all further ones fail", f.skip, f.subject)
	}
	return fmt.Sprintf("after %d reads of %s, one fails", f.skip, f.subject)
}

// subjectOf returns what a request to a storage server is for.
func subjectOf(t harness.TappedRequest) readSubject {
	switch path := t.Object(); {
	case strings.HasPrefix(path, "/."):
		return ofIAMsRecords
	case strings.Count(path, "/") == 1:
		return ofAccounts
	case strings.Count(path, "/") == 2:
		return ofContainers
	}
	return ofObjects
}

// injector applies a fault to the requests to storage servers.
type injector struct {
	mu    sync.Mutex
	fault *fault // nil unless one is in progress
	seen  int    // reads of its subject
	hits  int
}

var errInjected = errors.New("the simulator lets this read fail")

// before is a tap.
func (in *injector) before(t harness.TappedRequest) error {
	in.mu.Lock()
	defer in.mu.Unlock()
	f, reads := in.fault, t.Method == http.MethodGet || t.Method == http.MethodHead
	if f == nil || !reads || f.subject != anything && f.subject != subjectOf(t) {
		return nil
	}
	in.seen++
	if in.seen <= f.skip || in.hits > 0 && !f.lasts {
		return nil
	}
	in.hits++
	return errInjected
}

// set begins a fault, or ends it if f is nil. It returns the number of reads that the previous one has hit.
func (in *injector) set(f *fault) (hits int) {
	in.mu.Lock()
	defer in.mu.Unlock()
	hits = in.hits
	in.fault, in.seen, in.hits = f, 0, 0
	return hits
}

// repeatWithFault may send a request again that the proxy has refused. A read that fails must not change that decision.
func (c *testCase) repeatWithFault(ctx context.Context, step string, q *request) {
	rng := c.world.Stream(step + ", fault")
	f := &fault{
		subject: pick(rng, anything, ofAccounts, ofContainers, ofContainers, ofContainers, ofObjects, ofObjects, ofIAMsRecords),
		skip:    pick(rng, 0, 0, 1, 1, 2), lasts: !oneIn(rng, 4),
	}
	if !oneIn(rng, 4) && c.err == nil && c.world.Part(fmt.Sprintf("%s: again, and %v", step, f)) {
		c.try(ctx, q, f)
	}
}

// beginFault begins a fault, unless that is nil. It returns a function that ends it, and reports whether it has hit a read.
func (c *testCase) beginFault(f *fault) (end func() bool) {
	if f == nil {
		return func() bool { return false }
	}
	time.Sleep(cacheTime)
	c.faults.set(f)
	return func() bool {
		if c.faults.set(nil) == 0 {
			return false
		}
		c.note("during the next request, %v", f)
		c.report.Faults["failed read"]++
		time.Sleep(cacheTime) // the proxy may remember a failure
		return true
	}
}
