package fanout

import (
	"net/http"
	"slices"
	"sync"
	"time"

	"apus/impl/event"
	"apus/impl/host"
	"apus/impl/perturb"
)

// limiter counts node errors and decides which nodes are error-limited.
//
// One resource that a node cannot serve, such as a listing that takes longer than the node
// timeout, should not make everything else on the node unavailable. Repeated errors for the
// same resource therefore count only if the request started after the latest error and the
// node has served no other request since.
//
// Requests avoid a limited node, except that one per trialInterval tries it. A real request is a
// better probe than any other, because it shows whether the device can do what it has failed to.
type limiter struct {
	limit    int
	interval time.Duration
	events   *event.Sink
	mu       struct {
		sync.Mutex
		nodes map[limitKey]*errorCount
	}
}

// limitKey identifies the error-limited requests to a node: those with one method, or all if
// method is empty.
type limitKey struct{ node, method string }

type errorCount struct {
	errors    int
	last      host.Stopwatch // since the latest error that was counted
	tried     host.Stopwatch // since that error or the latest trial
	refuses   bool           // the latest error was a connection that failed at once
	responded bool           // the node has served a request since the latest error
	paths     []string       // resources that had errors, bounded by the error limit and maxErrorPaths
}

// maxErrorPaths bounds the resources tracked per node, because an operator may set the error
// limit to millions.
const maxErrorPaths = 1000

// trialInterval is how often a request tries an error-limited node.
const trialInterval = time.Second

func newLimiter(limit int, interval time.Duration, ev *event.Sink) *limiter {
	l := &limiter{limit: limit, interval: interval, events: ev}
	l.mu.nodes = map[limitKey]*errorCount{}
	return l
}

// recordError counts the error e of a request that started with sw.
func (l *limiter) recordError(e event.NodeError, sw host.Stopwatch, refused bool) {
	l.recordErrorFor(limitKey{node: e.Node}, e, sw, refused)
}

// recordBodyError counts a truncated response body. A node truncates the bodies of corrupt
// objects but can still accept writes, so only GETs are limited.
func (l *limiter) recordBodyError(e event.NodeError, sw host.Stopwatch) {
	l.recordErrorFor(limitKey{e.Node, http.MethodGet}, e, sw, false)
}

func (l *limiter) recordErrorFor(key limitKey, e event.NodeError, sw host.Stopwatch, refused bool) {
	counted, limited := l.count(key, 1, func(c *errorCount) (isNew bool) {
		c.refuses = refused
		if slices.Contains(c.paths, e.Path) {
			return !c.responded && sw.Elapsed() <= c.last.Elapsed()
		}
		if len(c.paths) <= min(l.limit, maxErrorPaths) {
			c.paths = append(c.paths, e.Path)
		}
		return true
	})
	if counted {
		l.events.EmitNodeError(e)
	}
	if limited {
		l.events.EmitErrorLimit(event.ErrorLimit{Node: e.Node, Reason: e.Reason})
	}
}

// noStorage error-limits the node immediately after it responded 507 to method. A full or
// read-only device can still read, so only a 507 to a read limits all methods. A 507 to a DELETE
// limits nothing: a full device can delete the objects that it has, and would otherwise keep them.
func (l *limiter) noStorage(n *Node, method string) {
	if method == http.MethodDelete {
		return
	}
	why := event.ErrorLimit{Node: n.key, Reason: method + ": 507 Insufficient Storage", Forced: true}
	if method == http.MethodGet || method == http.MethodHead {
		method = ""
	}
	if _, limited := l.count(limitKey{n.key, method}, l.limit+1, func(c *errorCount) bool {
		c.refuses = false
		return true
	}); limited {
		l.events.EmitErrorLimit(why)
	}
}

// count adds errors if isNew returns true and the node is not yet limited. It reports whether they
// were counted, and whether the node has now become limited.
func (l *limiter) count(key limitKey, errors int, isNew func(*errorCount) bool) (counted, limited bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	c := l.mu.nodes[key]
	if c == nil {
		c = &errorCount{}
		l.mu.nodes[key] = c
	}
	if !isNew(c) || c.errors > l.limit {
		return false, false
	}
	c.errors += errors
	c.last, c.tried, c.responded = host.StartStopwatch(), host.StartStopwatch(), false
	return true, c.errors > l.limit
}

// recordRequest notes that a request to the node starts, which is the trial if one is due.
func (l *limiter) recordRequest(n *Node, method string) {
	l.eachLimit(n, method, func(c *errorCount) {
		if c.tried.Elapsed() >= trialInterval {
			c.tried = host.StartStopwatch()
		}
	})
}

// recordSuccess notes that the node has served a request, which ends its limits for method.
func (l *limiter) recordSuccess(n *Node, method string) {
	l.endLimits(n, method)
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, method := range []string{"", http.MethodGet} {
		if c := l.mu.nodes[limitKey{n.key, method}]; c != nil {
			c.responded = true
		}
	}
}

func (l *limiter) endLimits(n *Node, method string) {
	l.eachLimit(n, method, func(c *errorCount) { *c = errorCount{} })
}

// limited reports whether the node is error-limited for method.
func (l *limiter) limited(n *Node, method string) (limited bool) {
	l.eachLimit(n, method, func(*errorCount) { limited = true })
	return limited
}

// avoids reports whether a request should avoid the node. A write does not avoid one that refuses
// connections: trying it costs nothing, and it then misses no write after a restart.
func (l *limiter) avoids(n *Node, method string) (avoids bool) {
	l.eachLimit(n, method, func(c *errorCount) {
		avoids = avoids || c.tried.Elapsed() < trialInterval && (isRead(method) || !c.refuses)
	})
	return avoids && !perturb.LimitedNodeTried.Taken()
}

func isRead(method string) bool {
	return method == "" || method == http.MethodGet || method == http.MethodHead
}

// eachLimit calls f for each limit of the node that applies to method. Errors are reset once the
// latest is older than the interval.
func (l *limiter) eachLimit(n *Node, method string, f func(*errorCount)) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, key := range [...]limitKey{{node: n.key}, {n.key, method}} {
		switch c := l.mu.nodes[key]; {
		case c == nil:
		case c.errors == 0 || c.last.Elapsed() >= l.interval:
			delete(l.mu.nodes, key)
		case c.errors > l.limit:
			f(c)
		}
	}
}
