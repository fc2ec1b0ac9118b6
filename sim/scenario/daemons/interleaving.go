package daemons

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"time"

	"apus/impl/daemon"
	"apus/impl/swift"
	"apus/sim/cluster"
	"apus/sim/engine"
	"apus/sim/scenario/harness"
)

const (
	maxInterleaveCases = 4 // per run
	interleavePoints   = 2 // points in each pass at which the change is tried
	// convergenceRounds is the number of passes of all daemons after which the cluster must
	// have converged.
	convergenceRounds = 3
)

// interleaveCase is a daemon pass and a concurrent change by a client or another daemon.
type interleaveCase struct {
	name        string
	kind        daemon.Kind
	node        func(*interleaveRun) int // returns the node that runs the pass
	setup       func(*interleaveRun)     // creates the initial state
	change      func(*interleaveRun)     // makes the concurrent change
	networkOnly bool                     // interleave only at the daemon's network operations
	// addRow is a change that adds a row with the given name, so that many can be made in one
	// pass.
	addRow func(b *interleaveRun, name string)
}

// Interleaving makes a change in the middle of a daemon pass, before any of its disk operations or
// requests. The final state and the responses must equal those of the same change made just
// before or just after the pass. A daemon must not lose a change that happens between two of
// its reads.
func Interleaving(ctx context.Context, w *engine.World) (*engine.Report, error) {
	report := &engine.Report{Marks: map[string]int{}}
	rng := w.Stream("between")
	cases := interleaveCases()
	rng.Shuffle(len(cases), func(i, j int) { cases[i], cases[j] = cases[j], cases[i] })
	for _, c := range cases[:min(maxInterleaveCases, len(cases))] {
		if !w.Part(c.name) {
			continue
		}
		seed := rng.Uint64() // makes the case's random choices the same at every point
		run := func(at int64) (*interleaveRun, error) {
			b := &interleaveRun{passRun: &passRun{world: w, report: report}}
			return b, b.withCluster(ctx, fmt.Sprint(c.name, seed), func() error { return b.runCase(ctx, c, at) })
		}
		first, err := run(changeBeforePass)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", c.name, err)
		}
		last, err := run(changeAfterPass)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", c.name, err)
		}
		if c.addRow != nil {
			if _, err := run(changeRepeatedly); err != nil {
				return nil, fmt.Errorf("%s: %w", c.name, err)
			}
		}
		middle := interleavePoints
		if c.networkOnly { // these operations are rare
			middle *= 2
		}
		for range middle {
			at := rng.Int64N(max(1, last.operations))
			amid, err := run(at)
			if err != nil {
				return nil, fmt.Errorf("%s: %w", c.name, err)
			}
			report.Checks++
			if why := amid.diff(first, last); why != "" {
				amid.violate(string(c.kind), "%s, with the change before operation %d of %d of the pass: %s", c.name, at, last.operations, why)
				break
			}
		}
		report.Marks["between: "+c.name]++
	}
	report.VirtualTime = w.Elapsed()
	return report, nil
}

// Special values for the point at which the change is made.
const (
	changeBeforePass = -1
	changeAfterPass  = -2
	changeRepeatedly = -3 // before many operations
)

// interleaveRun is one run of a case, with the change at one point.
type interleaveRun struct {
	*passRun
	operations    int64    // in the pass
	statuses      []int    // of the change's requests
	indeterminate bool     // a client could not tell whether the change took effect
	names         int      // number of repeated changes so far
	added         []string // the repeated changes that were acknowledged
	undo          []func()
	finalState    map[string]string
}

func (b *interleaveRun) runCase(ctx context.Context, c interleaveCase, at int64) error {
	c.setup(b)
	if b.err != nil {
		return b.err
	}
	time.Sleep(checkpointWait)
	if at == changeBeforePass {
		c.change(b)
	}
	i := harness.OperationHook{NetworkOnly: c.networkOnly, When: func(n int64) bool { return n == at }, Do: func() { c.change(b) }}
	if at == changeRepeatedly {
		every := 1 + b.rng.Int64N(8)
		i.When, i.Do = func(n int64) bool { return n%every == 0 }, func() { b.addRow(c) }
	}
	// The pass may fail because of the change; only a leak is an error.
	if err := b.c.Once(ctx, c.node(b), c.kind, i.Install); errors.Is(err, cluster.ErrOpen) {
		return err
	}
	i.Running.Wait()
	if b.operations = i.Operations.Load(); at == changeAfterPass || at >= b.operations {
		c.change(b)
	}
	for _, undo := range b.undo {
		undo()
	}
	if len(b.undo) > 0 {
		time.Sleep(harness.DeviceRecoveryTimeout)
	}
	kinds := append([]daemon.Kind{c.kind, daemon.ObjectUpdater, daemon.ContainerUpdater}, harness.Replicators()...)
	for range convergenceRounds {
		for _, kind := range kinds {
			for node := range b.c.Nodes() {
				if node > 0 && (kind == daemon.ObjectExpirer || kind == daemon.ContainerReconciler) {
					continue // these run on the first node only
				}
				time.Sleep(time.Second)
				if err := b.c.Once(ctx, node, kind, nil); err != nil {
					return fmt.Errorf("%s of node %d: %w", kind, node, err)
				}
			}
		}
	}
	if err := errors.Join(ctx.Err(), b.err, b.snapshot(ctx, c)); err != nil {
		return err
	}
	b.checkRows(c)
	return nil
}

// addRow makes one of the repeated changes. If it is acknowledged, it must be present at the
// end.
func (b *interleaveRun) addRow(c interleaveCase) {
	name := fmt.Sprint("one-of-many-", b.names)
	b.names++
	before := len(b.statuses)
	c.addRow(b, name)
	if !slices.ContainsFunc(b.statuses[before:], func(status int) bool { return status/100 != 2 }) {
		b.added = append(b.added, name)
	}
}

// liveRowPattern matches the row of an object that is not deleted: its timestamp, a deleted
// flag of 0, and the rest.
var liveRowPattern = regexp.MustCompile(`^\S+( \([^)]+\))? 0 `)

// checkRows checks that no repeated change was lost and that the account has the right object
// count.
func (b *interleaveRun) checkRows(c interleaveCase) {
	keys := strings.Join(slices.Collect(maps.Keys(b.finalState)), "\n")
	b.report.Checks += int64(len(b.added)) + 1
	for _, name := range b.added {
		if !strings.Contains(keys, " row "+name+" ") {
			b.violate("lost", "%s: %q was acknowledged during the pass, but is missing at the end", c.name, name)
		}
	}
	rows, counts := map[string]int{}, map[string]string{} // by server
	for key, is := range b.finalState {
		server := key[strings.LastIndex(key, " ")+1:]
		if liveRowPattern.MatchString(is) && strings.HasPrefix(key, b.parent().String()[1:]+" row ") {
			rows[server]++
		}
		if strings.HasPrefix(key, b.object.Account+" row "+b.object.Container+" count ") {
			counts[server] = is[strings.LastIndex(is, " ")+1:]
		}
	}
	want := "0"
	for _, n := range rows {
		want = fmt.Sprint(n)
	}
	for _, server := range slices.Sorted(maps.Keys(counts)) {
		if counts[server] != want {
			b.violate("counted", "%s: account server %s reports %s objects, want %s", c.name, server, counts[server], want)
		}
	}
}

func (b *interleaveRun) violate(property, format string, args ...any) {
	b.report.Violations = append(b.report.Violations, engine.Violation{Check: "between/" + property, Message: fmt.Sprintf(format, args...)})
}

// sendChange sends a request of the change and records its status.
func (b *interleaveRun) sendChange(node int, method, ring string, of swift.Path, h harness.Header) {
	status, _, _ := b.roundTrip(method, b.backendURL(node, ring, of), h["body"], harness.MergeHeaders(h, harness.Header{"body": ""}))
	b.statuses = append(b.statuses, status)
	b.indeterminate = b.indeterminate || status == 0 || status >= http.StatusInternalServerError || status != b.statuses[0]
}

var timestampPattern = regexp.MustCompile(`\b\d{10}\.\d{5}(_[0-9a-f]{16})?\b`)

// snapshot records the state of all disks, with timestamps relative to the start, and checks
// that the replicas agree.
func (b *interleaveRun) snapshot(ctx context.Context, c interleaveCase) error {
	objects, err := harness.DumpReplicas(b.c)
	if err != nil {
		return err
	}
	b.finalState = map[string]string{}
	held := map[string][]string{} // the replicas of each item
	note := func(of, on, is string) {
		what := of + " on " + on
		b.finalState[what] = timestampPattern.ReplaceAllStringFunc(is, func(at string) string {
			if strings.Trim(at, "0.") == "" {
				return "no time"
			}
			return b.relativeTime(at)
		})
		held[of] = append(held[of], b.finalState[what])
	}
	for what, is := range objects {
		device, dir, _ := strings.Cut(what, " ")
		note(dir, device, is)
	}
	for _, ring := range []string{"container", "account"} {
		nodes, err := harness.ReadDBReplicas(ctx, b.c, ring)
		if err != nil {
			return err
		}
		for i, all := range nodes {
			for what, is := range harness.DescribeDBReplicas(all) {
				note(what, fmt.Sprint(ring, " server ", i), is)
			}
		}
	}
	for _, of := range slices.Sorted(maps.Keys(held)) {
		all := held[of]
		b.report.Checks++
		if len(all) != b.c.Ring("object").Replicas() || len(slices.Compact(slices.Clone(all))) != 1 {
			b.violate("healed", "%s: not converged after %d passes of all daemons: %d replicas of %s: %q", c.name, convergenceRounds, len(all), of, all)
		}
	}
	return nil
}

// diff explains how the outcome differs from both first and last, or returns "" if it matches
// one of them.
func (b *interleaveRun) diff(first, last *interleaveRun) string {
	var why []string
	for i, other := range []*interleaveRun{first, last} {
		text := "compared with the change " + []string{"before", "after"}[i] + " the pass:"
		if !b.indeterminate && !other.indeterminate && !slices.Equal(b.statuses, other.statuses) {
			text += fmt.Sprintf("\n  the statuses are %v, not %v", b.statuses, other.statuses)
		}
		keys := maps.Clone(b.finalState)
		maps.Copy(keys, other.finalState)
		for _, key := range slices.Sorted(maps.Keys(keys)) {
			if is, was := b.finalState[key], other.finalState[key]; is != was {
				text += fmt.Sprintf("\n  %s is %q, not %q", key, is, was)
			}
		}
		if !strings.Contains(text, "\n") {
			return ""
		}
		why = append(why, text)
	}
	return strings.Join(why, "\n")
}
