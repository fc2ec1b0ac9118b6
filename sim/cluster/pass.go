package cluster

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"apus/impl/daemon"
	"apus/impl/event"
	"apus/impl/host"
)

// PassReport is the output of a daemon during one pass: its log and its events for statsd and
// Prometheus.
type PassReport struct {
	Begun, Ended time.Time // by the clock of its machine
	Took         time.Duration
	First, Last  time.Duration // times of its first and last output, within Took
	Lines        []Line
	Counts       []event.Count
	Timings      []event.Timing
	Waiting      []event.Waiting
	Passes       []event.Pass
	Quarantines  []event.Quarantine
	Updates      []event.AsyncUpdate
}

// Line is one log record with its own attributes, excluding those of the logger.
type Line struct {
	Level slog.Level
	Text  string
	Attrs []slog.Attr
}

// Pass runs one pass of a daemon on a node, as "swift-init once" does. No other daemon of that
// kind may run there. If forever is not 0, the daemon runs as a service until it reports the
// end of a pass or that time has elapsed. options are applied like command-line flags.
func (c *Cluster) Pass(ctx context.Context, node int, kind daemon.Kind, forever time.Duration, options map[string]string) (*PassReport, error) {
	clock, e := c.nodes[node].clock, &passRecorder{onPassEnd: func() {}}
	listen := func(h *host.Host) { h.Log = slog.New(&recordingHandler{h.Log.Handler(), e}) }
	err := c.runUnmanaged(node, kind, options, e.sink(), hostOnly(listen), func(d *daemon.Daemon) error {
		e.report, e.begun = PassReport{Begun: clock.Now()}, time.Now() // earlier output is about the options
		if forever == 0 {
			return d.Once(ctx)
		}
		limited, cancel := context.WithTimeout(ctx, forever)
		defer cancel()
		e.onPassEnd = cancel
		return d.Run(limited)
	})
	e.mu.Lock()
	defer e.mu.Unlock()
	e.report.Took, e.report.Ended = time.Since(e.begun), clock.Now()
	return &e.report, err
}

// passRecorder records the output of a daemon.
type passRecorder struct {
	onPassEnd func()     // called at the end of a pass
	mu        sync.Mutex // guards the others
	report    PassReport
	begun     time.Time
}

func appendTo[E any](e *passRecorder, into *[]E) func(E) {
	return func(one E) {
		e.mu.Lock()
		defer e.mu.Unlock()
		*into = append(*into, one)
		if e.report.Last = time.Since(e.begun); e.report.First == 0 {
			e.report.First = e.report.Last
		}
	}
}

func (e *passRecorder) sink() *event.Sink {
	pass := appendTo(e, &e.report.Passes)
	return &event.Sink{
		Count: appendTo(e, &e.report.Counts), Timing: appendTo(e, &e.report.Timings), Waiting: appendTo(e, &e.report.Waiting),
		Quarantine: appendTo(e, &e.report.Quarantines), AsyncUpdate: appendTo(e, &e.report.Updates),
		Pass: func(p event.Pass) {
			pass(p)
			e.onPassEnd()
		},
	}
}

// recordingHandler is a log handler that also sends each record to a passRecorder.
type recordingHandler struct {
	slog.Handler
	recorder *passRecorder
}

var _ slog.Handler = (*recordingHandler)(nil)

// Handle implements slog.Handler.
func (l *recordingHandler) Handle(ctx context.Context, r slog.Record) error {
	line := Line{Level: r.Level, Text: r.Message}
	r.Attrs(func(a slog.Attr) bool {
		line.Attrs = append(line.Attrs, a)
		return true
	})
	appendTo(l.recorder, &l.recorder.report.Lines)(line)
	return l.Handler.Handle(ctx, r)
}

// WithAttrs implements slog.Handler.
func (l *recordingHandler) WithAttrs(attrs []slog.Attr) slog.Handler {
	return &recordingHandler{l.Handler.WithAttrs(attrs), l.recorder}
}

// WithGroup implements slog.Handler.
func (l *recordingHandler) WithGroup(name string) slog.Handler {
	return &recordingHandler{l.Handler.WithGroup(name), l.recorder}
}
