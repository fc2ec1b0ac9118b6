package doors

import (
	"errors"
	"net/http"
	"time"

	"apus/faults/catalog"
	"apus/faults/plan"
)

// injection is the combined effect of the faults on one request.
type injection struct {
	wait      time.Duration // delay before the request is served
	waitAfter time.Duration // delay before the response is sent
	cut       bool          // the connection is cut without a response
	status    int           // status that replaces the server's response; 0 for none
	cutBody   bool          // the connection is cut once a body has carried after bytes
	after     int64
	rate      int64 // body bytes per second; 0 is unlimited
	why       []string
	done      <-chan struct{} // ends all waiting
}

// effect adds the effect of a fault kind to an injection. left is the remaining duration of
// the fault, and random a number from 0 to 1.
type effect func(r *rule, t *injection, left time.Duration, random float64)

func cut(_ *rule, t *injection, _ time.Duration, _ float64) { t.cut = true }

func hang(_ *rule, t *injection, left time.Duration, _ float64) { t.wait += left }

// dropPackets models a partition, which delays the request or only the response.
func dropPackets(r *rule, t *injection, left time.Duration, _ float64) {
	if r.event.Way == plan.Out {
		t.waitAfter += left
	} else {
		t.wait += left
	}
}

// connectTimeout is how long a proxy waits for a connection.
const connectTimeout = 500 * time.Millisecond

func blackhole(_ *rule, t *injection, left time.Duration, _ float64) {
	t.wait += min(left, connectTimeout)
	t.cut = t.cut || left > connectTimeout
}

func latency(r *rule, t *injection, _ time.Duration, random float64) {
	t.wait += r.args.Duration("delay") + time.Duration(random*float64(r.args.Duration("jitter")))
}

func throttle(r *rule, t *injection, _ time.Duration, _ float64) {
	if rate := r.args.Int("rate"); t.rate == 0 || rate < t.rate {
		t.rate = rate
	}
}

func reset(r *rule, t *injection, _ time.Duration, _ float64) {
	if after := r.args.Int("after"); !t.cutBody || after < t.after {
		t.cutBody, t.after = true, after
	}
}

func slowDisk(r *rule, t *injection, _ time.Duration, _ float64) { t.wait += r.args.Duration("delay") }

func status(status int) effect {
	return func(_ *rule, t *injection, _ time.Duration, _ float64) { t.status = status }
}

// effectOf returns the effect of an event's kind, or an error if it cannot be injected.
func effectOf(e plan.Event, proxy bool) (effect, error) {
	if _, ok := e.Args["path"]; ok {
		return nil, errors.New("the argument path is not supported by HTTP-level fault injection; remove it")
	}
	switch e.Kind {
	case "kill":
		return cut, nil
	case "restart":
		if e.For == 0 {
			return nil, errors.New("a restart without a duration would have no effect; add \"for 2s\"")
		}
		return cut, nil
	case "net-refuse", "net-blackhole":
		if proxy {
			return nil, errors.New("the proxy cannot refuse or drop a connection before it has seen the request; use kill or pause")
		}
		return map[string]effect{"net-refuse": cut, "net-blackhole": blackhole}[e.Kind], nil
	}
	w := map[string]effect{
		"pause": hang, "partition": dropPackets, "net-latency": latency, "net-bandwidth": throttle, "net-reset": reset,
		"disk-eio": status(http.StatusInternalServerError), "disk-slow": slowDisk, "disk-stall": hang,
		"disk-full": status(http.StatusServiceUnavailable), "disk-readonly": status(http.StatusServiceUnavailable),
		"disk-unmount": status(http.StatusServiceUnavailable),
	}[e.Kind]
	if w == nil {
		return nil, errors.New("a cluster in one process cannot inject " + e.Kind +
			": it changes clocks, rings or stored data; use the simulator")
	}
	return w, nil
}

// affects reports whether the fault applies to requests with the given method.
func (r *rule) affects(method string) bool {
	reads := method == http.MethodGet || method == http.MethodHead || method == http.MethodOptions
	switch r.event.Kind {
	case "disk-full", "disk-readonly":
		return !reads
	case "disk-eio", "disk-slow":
		switch r.args.Text("op") {
		case "read":
			return reads
		case "write", "fsync":
			return !reads
		}
	}
	return true
}

// probability returns the fraction of requests that the fault affects.
func (r *rule) probability() float64 {
	k, _ := catalog.Lookup(r.event.Kind)
	for _, a := range k.Args {
		if a.Name == "p" {
			return r.args.Float("p")
		}
	}
	return 1
}
