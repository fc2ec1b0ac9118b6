package daemons

import (
	"context"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
	"time"

	"apus/impl/daemon"
	"apus/impl/db/store"
	"apus/sim/engine"
)

// durationTolerance is how far the checker's and a daemon's measurements may differ because of
// rounding, in seconds.
const durationTolerance = 0.02

// invalidationLag is how long servers may take to mark their writes as changed.
const invalidationLag = 5 * time.Second

// pass runs one pass of a daemon and checks the statistics that it reports.
func (f *statsRun) pass(ctx context.Context, node int, kind daemon.Kind) error {
	w := &passRecord{f: f, node: f.c.Nodes()[node].Name, once: f.rng.IntN(2) == 0}
	var limit time.Duration
	options := map[string]string{"interval": "1"}
	if !w.once {
		limit = 1000 * time.Hour
	}
	maps.Copy(options, verboseOptions[kind])
	if f.rng.IntN(2) == 0 && slowOptions[kind] != nil && f.unlistable.dir == "" {
		w.slow = true
		maps.Copy(options, slowOptions[kind])
	}
	var err error
	time.Sleep(invalidationLag)
	if w.before = f.last; w.before == nil {
		if w.before, err = f.snapshot(ctx); err != nil {
			return err
		}
	}
	if err := f.clearRecon(node); err != nil {
		return err
	}
	p, err := f.c.Pass(ctx, node, kind, limit, options)
	if err != nil {
		return fmt.Errorf("%s on %s: %w", kind, w.node, err)
	}
	w.reported, w.begun, w.ended = collectStats(p), p.Begun, p.Ended
	if kind == daemon.ObjectExpirer { // its collectors run beside the pass that it reports, and can outlast it
		p.Last = f.expirerEnd.Sub(p.Begun)
		p.Took = p.Last
	}
	w.took = span{p.Last.Seconds() - durationTolerance, p.Took.Seconds() + durationTolerance}
	if !w.once { // it started at some point in the first second
		w.took.least = max(p.Last-p.First, p.Last-time.Second).Seconds() - durationTolerance
	}
	if (kind == daemon.ContainerReplicator || kind == daemon.ContainerSharder) && w.once {
		w.took.least -= store.VisibilityDelay.Seconds() // it waits this long before it starts
	}
	if err := f.fetchRecon(ctx, w.reported, node, kind); err != nil {
		return err
	}
	if w.after, err = f.snapshot(ctx); err != nil {
		return err
	}
	f.last = w.after
	f.checkStats(w, kind)
	return nil
}

// Limits of the size buckets in the auditor's statistics.
const (
	smallObject = 9
	largeObject = 12
)

// verboseOptions make daemons report more statistics.
var verboseOptions = map[daemon.Kind]map[string]string{
	daemon.ObjectAuditor: {"object_size_stats": fmt.Sprint(smallObject, ",", largeObject)},
}

// slowOptions make daemons so slow that they log their progress.
var slowOptions = map[daemon.Kind]map[string]string{
	daemon.AccountAuditor:   {"accounts_per_second": "0.00025"},
	daemon.ContainerAuditor: {"containers_per_second": "0.00025"},
	daemon.ObjectAuditor:    {"files_per_second": "0.5", "log_time": "1"},
	daemon.ObjectUpdater:    {"objects_per_second": "0.01", "report_interval": "50"},
}

// checkStats compares the reported statistics with the expected ones.
func (f *statsRun) checkStats(w *passRecord, kind daemon.Kind) {
	known := map[string]bool{}
	for _, row := range statisticsOf(kind) {
		f.report.Checks++
		if row.when == once && !w.once || row.when == forever && w.once {
			continue
		}
		known[row.key] = true
		want, got := row.want(w), w.reported.lookup(row.key)
		if !statMatches(row.key, got, want) {
			f.violate(kind, "%s on %s reported %q as %s, want %s (%s)", kind, w.node, row.key, got, formatValues(want), f.step)
		}
	}
	for _, key := range slices.Sorted(maps.Keys(w.reported)) {
		if !known[key] && !slices.ContainsFunc(slices.Collect(maps.Keys(known)), func(k string) bool {
			begin, ok := strings.CutSuffix(k, "…")
			return ok && strings.HasPrefix(key, begin)
		}) {
			f.violate(kind, "%s on %s unexpectedly reported %q as %s (%s)", kind, w.node, key, w.reported[key], f.step)
		}
	}
}

func (f *statsRun) violate(kind daemon.Kind, format string, args ...any) {
	f.report.Violations = append(f.report.Violations, engine.Violation{Check: "figures/" + string(kind), Message: fmt.Sprintf(format, args...)})
}

// lookup returns the values reported for the key of a row.
func (t reportedStats) lookup(key string) *reportedValue {
	begin, several := strings.CutSuffix(key, "…")
	if !several {
		return t[key]
	}
	times := 0
	for k, s := range t {
		if strings.HasPrefix(k, begin) && !strings.Contains(k[len(begin):], ": error") {
			times += s.times
		}
	}
	if times == 0 {
		return nil
	}
	return &reportedValue{times: times, values: []any{float64(times)}}
}

// statMatches compares reported with expected values. A counter of zero need not be reported.
func statMatches(key string, got *reportedValue, want []any) bool {
	if got == nil {
		none := !slices.ContainsFunc(want, func(v any) bool { return !valueMatches(0., v) })
		return want == nil || len(want) > 0 && none && !strings.HasPrefix(key, "recon ") && (!strings.HasPrefix(key, "log ") || strings.HasSuffix(key, "…"))
	}
	if want == nil || len(got.values) != len(want) {
		return false
	}
	for i, v := range got.values {
		if !valueMatches(v, want[i]) {
			return false
		}
	}
	return true
}

func valueMatches(got, want any) bool {
	n, ok := got.(float64)
	if s, about := want.(span); about {
		return ok && s.least <= n && n <= s.most
	}
	if m, exact := want.(float64); exact {
		return ok && math.Abs(m-n) <= 1e-5
	}
	return got == want
}

func (s *reportedValue) String() string {
	if s == nil {
		return "nothing"
	}
	return formatValues(s.values)
}

func formatValues(values []any) string {
	if values == nil {
		return "nothing"
	}
	var list []string
	for _, v := range values {
		if s, ok := v.(span); ok {
			v = fmt.Sprintf("%g to %g", s.least, s.most)
		}
		list = append(list, fmt.Sprint(v))
	}
	return "[" + strings.Join(list, ", ") + "]"
}
