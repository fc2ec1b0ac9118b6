package operations

import (
	"context"
	"math"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"apus/impl/host"
	"apus/impl/web"
)

const (
	// Interval is the time that one Sample covers.
	Interval = 5 * time.Second
	// Window is the time that all samples cover. Recording ends when nobody has asked for them for as long.
	Window = 10 * time.Minute

	slots       = int64(Window / Interval)
	maxRequests = 200
	// The latencies are counted in classes, each a quarter wider than the one before, up to about a minute.
	latencyClasses = 64
	firstLatency   = 50 * time.Microsecond
	latencyFactor  = 1.25
)

// Sample describes the requests of one Interval. Latency is the time until the response begins.
type Sample struct {
	At                    time.Time
	Rate, Refused, Failed float64 // per second: all requests, those with a status of 4xx, and those with 5xx or none
	Median, P99           time.Duration
}

// Request is a request of a client.
type Request struct {
	ID                 uint64
	At                 time.Time
	Method, Path, User string
	Status             int // 0 if an injected fault has cut the connection
	Latency            time.Duration
	Reason             string
}

type counts struct {
	slot                 int64
	all, refused, failed int
	latencies            [latencyClasses]int32
}

// recorder records a proxy's requests, but only while someone asks for them.
type recorder struct {
	clock         host.Clock
	listsRequests bool
	recording     atomic.Bool

	mu           sync.Mutex
	begun        int64 // slot
	sinceAsked   host.Stopwatch
	counts       []counts // a ring, by slot
	requests     []Request
	requestsEver uint64
}

func slotOf(t time.Time) int64 { return t.UnixNano() / int64(Interval) }

// Observe wraps the handler of a proxy's clients.
func (s *Service) Observe(next web.Handler) web.Handler {
	r := &s.traffic
	return web.HandlerFunc(func(ctx context.Context, req *web.Request) (resp *web.Response) {
		if !r.recording.Load() || req.Path == "/healthcheck" {
			return next.Serve(ctx, req)
		}
		one, watch := Request{At: r.clock.Now(), Method: req.Method}, host.StartStopwatch()
		if req.Meta.Watched = r.listsRequests; r.listsRequests { // filters can change the request
			one.Path = strings.TrimSuffix(req.RawPath+"?"+web.Secrets(4).Query(req.RawQuery), "?")
		}
		defer func() {
			if one.Latency = watch.Elapsed(); resp != nil {
				one.Status = resp.Status
			}
			r.add(one, req.Meta)
		}()
		return next.Serve(ctx, req)
	})
}

func (r *recorder) add(one Request, m *web.Meta) {
	slot := slotOf(r.clock.Now())
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.sinceAsked.Elapsed() > Window {
		r.recording.Store(false)
		r.counts, r.requests = nil, nil
		return
	}
	c := &r.counts[slot%slots]
	if c.slot != slot {
		*c = counts{slot: slot}
	}
	class := math.Log(float64(max(one.Latency, firstLatency))/float64(firstLatency)) / math.Log(latencyFactor)
	c.latencies[min(int(class), latencyClasses-1)]++
	if c.all++; one.Status == 0 || one.Status >= http.StatusInternalServerError {
		c.failed++
	} else if one.Status >= http.StatusBadRequest {
		c.refused++
	}
	if !r.listsRequests {
		return
	}
	m.Mu.Lock()
	one.User = m.UserID
	m.Mu.Unlock()
	if one.Status == 0 || one.Status >= http.StatusBadRequest {
		one.Reason = m.Explanation()
	}
	if one.Status == http.StatusUnauthorized && one.Reason == "" {
		one.Reason = "The key or token is missing, wrong or expired."
	}
	r.requestsEver++
	one.ID = r.requestsEver
	r.requests = append(r.requests[max(0, len(r.requests)+1-maxRequests):], one)
}

// askLocked starts or prolongs the recording.
func (r *recorder) askLocked() {
	if r.counts == nil || r.sinceAsked.Elapsed() > Window {
		r.counts, r.requests, r.begun = make([]counts, slots), nil, slotOf(r.clock.Now())
	}
	r.sinceAsked = host.StartStopwatch()
	r.recording.Store(true)
}

// lastRequests returns the last requests, the newest first.
func (r *recorder) lastRequests() []Request {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.askLocked()
	out := slices.Clone(r.requests)
	slices.Reverse(out)
	return out
}

// samples returns a sample for each complete interval of the recording, the oldest first.
func (r *recorder) samples() (out []Sample) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.askLocked()
	now := slotOf(r.clock.Now())
	for slot := max(r.begun, now-slots+1); slot < now; slot++ {
		s := Sample{At: time.Unix(0, slot*int64(Interval)).UTC()}
		if c := &r.counts[slot%slots]; c.slot == slot {
			s.Rate, s.Refused, s.Failed = float64(c.all)/Interval.Seconds(), float64(c.refused)/Interval.Seconds(), float64(c.failed)/Interval.Seconds()
			s.Median, s.P99 = c.quantile(0.5), c.quantile(0.99)
		}
		out = append(out, s)
	}
	return out
}

// quantile returns the middle of the class in which a quantile lies.
func (c *counts) quantile(q float64) time.Duration {
	class := 0
	for below := 0; class < latencyClasses-1; class++ {
		if below += int(c.latencies[class]); float64(below) >= q*float64(c.all) {
			break
		}
	}
	return time.Duration(float64(firstLatency) * math.Pow(latencyFactor, float64(class)+0.5))
}
