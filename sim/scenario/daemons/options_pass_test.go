package daemons

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"maps"
	"net/http"
	"path"
	"strings"
	"time"

	"apus/faults/plan"
	"apus/impl/daemon"
	"apus/impl/host"
	"apus/impl/swift"
	"apus/sim/cluster"
	"apus/sim/scenario/harness"
)

// wrapNet records the requests of the daemon's passes, and delays them if the case says so.
func (r *optionTest) wrapNet(process string, n host.Net) host.Net {
	if !strings.HasSuffix(process, " once") {
		return n
	}
	return harness.Tap(n, func(req harness.TappedRequest) error {
		r.mu.Lock()
		r.sent = append(r.sent, timedRequest{req, time.Since(r.begun)})
		r.mu.Unlock()
		if r.delayed {
			time.Sleep(harness.RequestDelay)
		}
		return nil
	})
}

// recordLog records the log lines of the daemon under test.
func (r *optionTest) recordLog(_ string, kind daemon.Kind, _ slog.Level, message string) {
	if kind == r.tc.kind {
		r.mu.Lock()
		defer r.mu.Unlock()
		r.log = append(r.log, timedLogLine{time.Since(r.begun), message})
	}
}

// startPass clears the recorded requests and log lines, and parses options given as
// configuration lines.
func (r *optionTest) startPass(options []string) map[string]string {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.log, r.sent, r.begun, r.options = nil, nil, time.Now(), strings.Join(options, ", ")
	out := map[string]string{}
	for _, line := range options {
		key, value, _ := strings.Cut(line, " = ")
		out[key] = value
	}
	return out
}

// runOnce runs one pass of the daemon under test on a node, with the given options.
func (r *optionTest) runOnce(node int, options ...string) *cluster.PassReport {
	if r.err != nil {
		return &cluster.PassReport{}
	}
	result, err := r.c.Pass(r.ctx, node, r.tc.kind, 0, r.startPass(options))
	if err != nil {
		r.err = fmt.Errorf("a pass with %s: %w", r.options, err)
	}
	for _, l := range result.Lines {
		r.must(r.expectErrors || l.Level < slog.LevelError, "an error was logged although no fault was injected: %s", l.Text)
	}
	return result
}

// runFor runs the daemon continuously for the given time.
func (r *optionTest) runFor(node int, length time.Duration, options ...string) {
	if r.err != nil {
		return
	}
	ctx, cancel := context.WithTimeout(r.ctx, length)
	defer cancel()
	if err := r.c.RunDaemon(ctx, node, r.tc.kind, r.startPass(options), nil); err != nil && !errors.Is(err, context.DeadlineExceeded) {
		r.err = fmt.Errorf("running continuously with %s: %w", r.options, err)
	}
}

// expectInvalidOption gives the daemon an invalid option after the others. The error must name
// the option and the reason.
func (r *optionTest) expectInvalidOption(line, why string, others ...string) {
	if r.err != nil {
		return
	}
	key, value, _ := strings.Cut(line, " = ")
	_, err := r.c.Pass(r.ctx, 0, r.tc.kind, 0, r.startPass(append(others, line)))
	want := fmt.Sprintf("%s = %q: %s", key, value, why)
	r.must(err != nil && strings.Contains(err.Error(), want), "want an error that contains %q, got: %v", want, err)
}

// logTimes returns the times of the log lines that contain text.
func (r *optionTest) logTimes(text string) (at []time.Duration) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, l := range r.log {
		if strings.Contains(l.text, text) {
			at = append(at, l.at)
		}
	}
	return at
}

// requests returns the requests of the last pass that have the method and text in their path.
func (r *optionTest) requests(method, text string) (all []timedRequest) {
	for _, t := range r.sent {
		if t.Method == method && strings.Contains(t.Path, text) {
			all = append(all, t)
		}
	}
	return all
}

// delayRequests delays all further requests of the daemon.
func (r *optionTest) delayRequests() { r.delayed = true }

// concurrency counts the distinct items for which the daemon sent a request before the first
// request arrived. The item is the path element after the given number of slashes.
func (r *optionTest) concurrency(method, text string, slashes int) int {
	all, seen := r.requests(method, text), map[string]bool{}
	for _, t := range all {
		if t.At < all[0].At+harness.RequestDelay-timingSlack {
			seen[strings.SplitN(t.Path, "/", slashes+2)[slashes]] = true
		}
	}
	return len(seen)
}

// now returns the time on the clocks of the nodes.
func (r *optionTest) now() swift.Timestamp { return swift.TimestampOf(r.c.Host(0).Clock.Now()) }

// before returns the timestamp that is age before now.
func (r *optionTest) before(age time.Duration) swift.Timestamp {
	return swift.TimestampOf(r.c.Host(0).Clock.Now().Add(-age))
}

// objectPath returns the path of an object in the test account.
func objectPath(container, object string) swift.Path {
	return swift.Path{Account: cluster.Account, Container: container, Object: object}
}

// store writes an object of the given size to its primaries, or to those in on, without
// updating the container.
func (r *optionTest) store(p swift.Path, at swift.Timestamp, size int, on ...int) {
	h := harness.Header{"Content-Type": "text/plain", "X-Backend-Replication": "true", "X-Backend-Allow-Reserved-Names": "true", "body": strings.Repeat("x", size)}
	r.send(http.MethodPut, "object", p, harness.MergeHeaders(harness.PolicyHeader(0, at), h), on...)
}

// dir returns the directory of an object, which is the same on every node.
func (r *optionTest) dir(p swift.Path) string {
	h := r.c.Hasher().Hash(p)
	return fmt.Sprintf("%s/objects/%d/%s/%s", harness.FirstDevicePath, r.c.Ring("object").Partition(h), h.Suffix(), h)
}

// has reports whether a node has a file or directory.
func (r *optionTest) has(node int, name string) bool {
	_, err := r.c.Inspect(node).Stat(name)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		r.err = errors.Join(r.err, err)
	}
	return err == nil
}

// countFiles counts the files below a directory of a node.
func (r *optionTest) countFiles(node int, dir string) (n int) {
	err := harness.WalkFiles(r.c.Inspect(node), path.Join(harness.FirstDevicePath, dir), func(string) error { n++; return nil })
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		r.err = errors.Join(r.err, err)
	}
	return n
}

// writeAgedFile creates a file of the given age on a node.
func (r *optionTest) writeAgedFile(node int, name string, age time.Duration) {
	if r.err == nil {
		r.err = r.c.Backdate(node, age, func(fs host.FS) error { return harness.WriteFile(fs, name, "x") })
	}
}

// kill kills a server or a node and returns a function that restarts it.
func (r *optionTest) kill(target string) (up func()) { return r.injectFault("kill", target) }

// injectFault starts a fault and returns a function that ends it.
func (r *optionTest) injectFault(kind, target string) (end func()) {
	r.expectErrors = true
	undo, err := r.c.Apply(r.ctx, plan.Event{Kind: kind, Target: target, For: time.Minute})
	if err != nil {
		r.err = errors.Join(r.err, err)
		return func() {}
	}
	return func() {
		r.err = errors.Join(r.err, undo(r.ctx), r.c.AwaitReady(r.ctx, harness.BootTimeout))
		r.expectErrors = false
	}
}

// logAttrs returns the attributes of the log line with the given message, by name.
func logAttrs(result *cluster.PassReport, text string) map[string]string {
	out := map[string]string{}
	for _, l := range result.Lines {
		if l.Text == text {
			for _, a := range l.Attrs {
				out[a.Key] = a.Value.String()
			}
		}
	}
	return out
}

// expectLogAttrs checks the attributes of a log line.
func (r *optionTest) expectLogAttrs(result *cluster.PassReport, text string, want map[string]int) {
	have := logAttrs(result, text)
	for name, n := range maps.All(want) {
		r.must(have[name] == fmt.Sprint(n), "%q has %s=%s, want %d", text, name, have[name], n)
	}
}
