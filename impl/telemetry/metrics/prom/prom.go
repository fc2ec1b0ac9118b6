// Package prom exports the events of daemons to Prometheus. [Metrics.Sink] receives the events
// of one daemon, and [Metrics.Handler] serves /metrics in the text format. Daemons that share
// a Metrics are distinguished by the labels server and scope; a metric with neither label is
// their sum.
//
// The metrics are
//
//	swift_requests_total{server,resource,method,status}
//	swift_request_duration_seconds{server,resource,method}       histogram
//	swift_request_first_byte_seconds{server,resource}            histogram, of GETs
//	swift_request_bytes_total{server,resource,direction}         in or out
//	swift_backend_requests_total{method,status}                  status 0: no response
//	swift_backend_duration_seconds{method}                       histogram
//	swift_quarantines_total
//	swift_async_updates_total{state}                             queued or sent
//	swift_error_limited_total, swift_rate_limited_total
//	swift_events_total{scope,name}                               the named statsd counters
//	swift_timing_seconds{scope,name}                             summary
//	swift_copies{ring,device,state}                              good, missing, outdated or damaged
//	swift_copies_unknown_partitions{ring,device,task}            task: compared or read
//	swift_copies_looked_at_seconds{ring,device,task}             time of the oldest check; 0: never checked
//	swift_node_errors_total{node}                                errors that count towards a proxy's error limit
//	swift_device_usable{server,device}                           1, or 0: missing or not mounted
//	swift_device_full{server,device}                             1: fallocate_reserve is reached, writes get 507
//	swift_device_size_bytes, swift_device_available_bytes{server,device}
//	swift_daemon_start_timestamp_seconds{server}
//	swift_pass_end_timestamp_seconds{server}                     when a background daemon last completed a pass
//	swift_pass_duration_seconds{server}                          duration of that pass
//	swift_waiting{queue}                                         async_updates or expirations left after the last pass
//	swift_waiting_oldest_timestamp_seconds{queue}                when the oldest became due; 0: queue is empty
//	swift_target_backlog, swift_target_backlog_limit{target}     event notifications; every proxy reports every target
//	swift_target_oldest_timestamp_seconds{target}                when the oldest was queued; 0: there is none
//	swift_target_failing{target}                                 1: the last attempt to deliver them has failed
//	swift_statsd_lost_total                                      metrics that could not be sent to log_statsd_host
//	swift_assertion_failures_total                               bugs that the process has noticed in itself
//
// A machine of a managed cluster adds those of its [Agent], the last two only if that is the leader:
//
//	swift_cluster_agent_up, swift_cluster_agent_failing
//	swift_cluster_has_leader, swift_cluster_is_leader
//	swift_cluster_machine_up{machine}                            1: its agent responds to the leader
//	swift_cluster_reconciler_waiting_seconds                     0: the reconciler does not wait
//
// No label contains client-chosen text. Methods are Swift's or BAD_METHOD, and statuses have
// three digits. Other labels have at most maxSeries values; further values are reported as
// "other".
package prom

import (
	"bytes"
	"cmp"
	"context"
	"net/http"
	"strconv"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/common/expfmt"

	"apus/impl/assert"
	"apus/impl/event"
	"apus/impl/web"
)

// maxSeries is the maximum number of distinct pairs of event scope and name.
const maxSeries = 500

// The states of an asynchronous container update.
const queued, sent = "queued", "sent"

// Metrics holds the metrics of the daemons that share one scrape address. It is safe for
// concurrent use.
type Metrics struct {
	// Agent, if not nil, is called at each scrape. Set it before Handler is used.
	Agent AgentFunc

	registry *prometheus.Registry

	requests, bytes, backends, async, events *prometheus.CounterVec
	quarantines, errorLimited, rateLimited   prometheus.Counter
	duration, firstByte, backendDuration     *prometheus.HistogramVec
	timing                                   *prometheus.SummaryVec
	copies, unknown, oldestCheck             *prometheus.GaugeVec
	nodeErrors                               *prometheus.CounterVec
	statsdLost                               prometheus.Counter
	daemons                                  *daemonGauges

	mu struct {
		sync.Mutex
		series map[[2]string]bool
	}
}

// New returns an empty Metrics. now supplies the timestamps of events.
func New(now func() time.Time) *Metrics {
	m := &Metrics{registry: prometheus.NewRegistry()}
	m.mu.series = map[[2]string]bool{}
	counters := func(name, help string, labels ...string) *prometheus.CounterVec {
		c := prometheus.NewCounterVec(prometheus.CounterOpts{Name: name, Help: help}, labels)
		m.registry.MustRegister(c)
		return c
	}
	counter := func(name, help string) prometheus.Counter {
		c := prometheus.NewCounter(prometheus.CounterOpts{Name: name, Help: help})
		m.registry.MustRegister(c)
		return c
	}
	histograms := func(name, help string, labels ...string) *prometheus.HistogramVec {
		h := prometheus.NewHistogramVec(prometheus.HistogramOpts{
			Name: name, Help: help, Buckets: prometheus.ExponentialBuckets(0.001, 2.5, 12),
		}, labels)
		m.registry.MustRegister(h)
		return h
	}
	m.requests = counters("swift_requests_total", "Completed requests.", "server", "resource", "method", "status")
	m.bytes = counters("swift_request_bytes_total", "Body bytes received from and sent to clients.", "server", "resource", "direction")
	m.duration = histograms("swift_request_duration_seconds", "Request latency.", "server", "resource", "method")
	m.firstByte = histograms("swift_request_first_byte_seconds", "Time to first byte of GET responses.", "server", "resource")
	m.backends = counters("swift_backend_requests_total", "Requests from a proxy to storage nodes.", "method", "status")
	m.backendDuration = histograms("swift_backend_duration_seconds", "Latency of requests to storage nodes.", "method")
	m.quarantines = counter("swift_quarantines_total", "Corrupt items moved to quarantine.")
	m.async = counters("swift_async_updates_total", "Container updates queued in async_pending, and sent from there.", "state")
	for _, state := range []string{queued, sent} {
		m.async.WithLabelValues(state) // rate() needs a zero sample before the first increment
	}
	m.nodeErrors = counters("swift_node_errors_total", "Storage node errors that count towards error limiting.", "node")
	m.statsdLost = counter("swift_statsd_lost_total", "Metrics that could not be sent to statsd.")
	m.errorLimited = counter("swift_error_limited_total", "Times that a node became error-limited.")
	m.rateLimited = counter("swift_rate_limited_total", "Requests rejected by the per-device rate limit.")
	m.events = counters("swift_events_total", "Other events by name.", "scope", "name")
	m.timing = prometheus.NewSummaryVec(prometheus.SummaryOpts{Name: "swift_timing_seconds", Help: "Other durations by name."}, []string{"scope", "name"})
	m.registry.MustRegister(m.timing)
	m.copies = newGauges(m.registry, "swift_copies", "Items on a device, by the state of their replicas.",
		"ring", "device", "state")
	m.unknown = newGauges(m.registry, "swift_copies_unknown_partitions", "Partitions whose replica state is not fully known.",
		"ring", "device", "task")
	m.oldestCheck = newGauges(m.registry, "swift_copies_looked_at_seconds", "Unix time of the oldest replication or audit check on the device; 0 means never checked.",
		"ring", "device", "task")
	m.registry.MustRegister(prometheus.NewCounterFunc(prometheus.CounterOpts{
		Name: "swift_assertion_failures_total", Help: "Internal invariants that the process has found broken.",
	}, func() float64 { return float64(assert.Failures()) }))
	m.daemons = newDaemonGauges(m.registry, now)
	return m
}

// Sink returns the event sink for a daemon. The daemon's name is the scope of events that have
// none.
func (m *Metrics) Sink(daemon string) *event.Sink {
	m.daemons.recordStart(daemon)
	previous := new(exportedDevices)
	return &event.Sink{
		Request: m.recordRequest,
		Backend: func(e event.Backend) {
			method := methodLabel(e.Method)
			m.backends.WithLabelValues(method, statusLabel(e.Status)).Inc()
			m.backendDuration.WithLabelValues(method).Observe(e.Duration.Seconds())
		},
		Quarantine: func(event.Quarantine) { m.quarantines.Inc() },
		AsyncUpdate: func(e event.AsyncUpdate) {
			state := queued
			if e.Sent {
				state = sent
			}
			m.async.WithLabelValues(state).Inc()
		},
		ErrorLimit: func(event.ErrorLimit) { m.errorLimited.Inc() },
		RateLimit:  func(event.RateLimit) { m.rateLimited.Inc() },
		Count: func(e event.Count) {
			if e.Value > 0 { // counters cannot decrease
				m.events.WithLabelValues(m.eventLabels(cmp.Or(e.Scope, daemon), e.Name)...).Add(float64(e.Value))
			}
		},
		Copies:    m.recordCopies,
		NodeError: func(e event.NodeError) { m.nodeErrors.WithLabelValues(e.Node).Inc() },
		Pass:      func(e event.Pass) { m.daemons.recordPass(daemon, e) },
		Waiting:   m.daemons.recordQueue,
		Target:    m.daemons.recordTarget,
		Devices:   func(e event.Devices) { m.forgetCopies(m.daemons.recordDevices(daemon, previous, e)) },
		Timing: func(e event.Timing) {
			m.timing.WithLabelValues(m.eventLabels(cmp.Or(e.Scope, daemon), e.Name)...).Observe(e.Duration.Seconds())
		},
	}
}

// StatsdLost counts a metric that could not be sent to statsd. It does nothing if m is nil.
func (m *Metrics) StatsdLost() {
	if m != nil {
		m.statsdLost.Inc()
	}
}

// recordCopies exports one task's results: a replicator reports on other devices, an auditor
// on its own.
func (m *Metrics) recordCopies(e event.Copies) {
	states := map[string]int64{"missing": e.Missing, "outdated": e.Outdated, "good": e.Good}
	if e.Task == "read" {
		states = map[string]int64{"damaged": e.Damaged}
	}
	for state, n := range states {
		m.copies.WithLabelValues(e.Ring, e.Device, state).Set(float64(n))
	}
	m.unknown.WithLabelValues(e.Ring, e.Device, e.Task).Set(float64(e.Unknown))
	m.oldestCheck.WithLabelValues(e.Ring, e.Device, e.Task).Set(float64(e.Oldest))
}

// forgetCopies drops the last results of devices that no daemon checks any more. They could keep an alert firing.
func (m *Metrics) forgetCopies(devices []string) {
	for _, name := range devices {
		for _, g := range []*prometheus.GaugeVec{m.copies, m.unknown, m.oldestCheck} {
			g.DeletePartialMatch(prometheus.Labels{"device": name})
		}
	}
}

func (m *Metrics) recordRequest(e event.Request) {
	method := methodLabel(e.Method)
	resource := event.SubjectOf(e.Path).Resource
	m.requests.WithLabelValues(e.Server, resource, method, statusLabel(e.Status)).Inc()
	m.duration.WithLabelValues(e.Server, resource, method).Observe(e.Duration.Seconds())
	if e.FirstByte > 0 {
		m.firstByte.WithLabelValues(e.Server, resource).Observe(e.FirstByte.Seconds())
	}
	if e.BytesIn > 0 {
		m.bytes.WithLabelValues(e.Server, resource, "in").Add(float64(e.BytesIn))
	}
	if e.BytesOut > 0 {
		m.bytes.WithLabelValues(e.Server, resource, "out").Add(float64(e.BytesOut))
	}
}

// methodLabel returns method if Swift supports it, and BAD_METHOD otherwise.
func methodLabel(method string) string {
	switch method {
	case "GET", "HEAD", "POST", "PUT", "DELETE", "COPY", "OPTIONS", "UPDATE", "REPLICATE", "SSYNC":
		return method
	}
	return "BAD_METHOD"
}

// statusLabel formats a status code of up to three digits, and any other as 0.
func statusLabel(n int) string {
	if n < 0 || n > 999 {
		n = 0
	}
	return strconv.Itoa(n)
}

// eventLabels returns the labels of an event, or "other" once there are maxSeries series.
func (m *Metrics) eventLabels(scope, name string) []string {
	key := [2]string{scope, name}
	m.mu.Lock()
	defer m.mu.Unlock()
	if !m.mu.series[key] {
		if len(m.mu.series) >= maxSeries {
			return []string{"other", "other"}
		}
		m.mu.series[key] = true
	}
	return key[:]
}

// Handler returns the handler for GET /metrics.
func (m *Metrics) Handler() web.Handler {
	return web.HandlerFunc(func(ctx context.Context, req *web.Request) *web.Response {
		switch {
		case req.Path != "/metrics":
			return web.NewResponse(http.StatusNotFound)
		case req.Method != http.MethodGet && req.Method != http.MethodHead:
			return web.NewResponse(http.StatusMethodNotAllowed)
		}
		all := prometheus.Gatherers{m.registry}
		if m.Agent != nil {
			all = append(all, m.Agent(ctx).registry())
		}
		families, err := all.Gather()
		if err != nil {
			return web.Plain(http.StatusInternalServerError, "%v", err)
		}
		var b bytes.Buffer
		for _, f := range families {
			if _, err := expfmt.MetricFamilyToText(&b, f); err != nil {
				return web.Plain(http.StatusInternalServerError, "%v", err)
			}
		}
		return web.Text(http.StatusOK, b.String(), string(expfmt.NewFormat(expfmt.TypeTextPlain)))
	})
}
