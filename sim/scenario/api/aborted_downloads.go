package api

import (
	"context"
	"crypto/md5"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"
	"testing/synctest"
	"time"

	"apus/faults/plan"
	"apus/impl/host"
	"apus/impl/tools/layout"
	"apus/impl/web"
	"apus/sim/cluster"
	"apus/sim/engine"
	"apus/sim/scenario/harness"
)

// The founding scenario aborts requests for a large object in every possible way. Within
// harness.LeakTimeout of each abort, all connections between the proxy and the object servers
// and all files must be closed, and the goroutine count must be back at its baseline.
// Connections are counted on the simulated network, so the check does not rely on the code
// under test.
const (
	downloadSegments    = 4
	downloadSegmentSize = 1 << 20 // in bytes
)

// abortCase is one way in which a request ends early.
type abortCase struct {
	name string
	run  func(ctx context.Context, f *downloadRun) error
}

// downloadRun is the state of the founding scenario.
type downloadRun struct {
	*harness.Client
	etag    string // of the large object
	content string
	// reset makes every storage node reset its connections in mid-body until undo is called.
	// It is nil if faults cannot be injected.
	reset func(context.Context) (undo func(context.Context) error, err error)
	// pause stalls one storage node of an object until undo is called. Like reset, it may be
	// nil.
	pause func(ctx context.Context, object string) (undo func(context.Context) error, err error)
	mark  func(place string) // records a coverage mark
}

// abortCases returns the cases of the scenario in the order in which they run.
func abortCases() []abortCase {
	conditional := func(name string, status int, h func(f *downloadRun) harness.Header) abortCase {
		return abortCase{name, func(ctx context.Context, f *downloadRun) error {
			for _, path := range []string{"/large/manifest", "/large/seg0"} {
				if _, err := f.Expect(ctx, status, "GET", path, "", h(f)); err != nil {
					return err
				}
			}
			return nil
		}}
	}
	return []abortCase{
		{"a whole download", func(ctx context.Context, f *downloadRun) error { return f.downloadAll(ctx, "/large/manifest") }},
		{"the client leaves half-way", func(ctx context.Context, f *downloadRun) error {
			return f.AbortDownload(ctx, "/large/manifest", downloadSegments*downloadSegmentSize/2, nil)
		}},
		{"the client leaves after the first bytes", func(ctx context.Context, f *downloadRun) error {
			return f.AbortDownload(ctx, "/large/manifest", 1, nil)
		}},
		{"the client stops reading, then leaves", func(ctx context.Context, f *downloadRun) error {
			return f.StallDownload(ctx, "/large/manifest", 1, time.Second, nil)
		}},
		{"the client leaves in a range", func(ctx context.Context, f *downloadRun) error {
			return f.AbortDownload(ctx, "/large/manifest", 10, harness.Header{"Range": "bytes=1000000-3000000"})
		}},
		{"the client leaves in several ranges", func(ctx context.Context, f *downloadRun) error {
			return f.AbortDownload(ctx, "/large/manifest", 10, harness.Header{"Range": "bytes=0-999999,2000000-3000000"})
		}},
		{"the client leaves a plain object", func(ctx context.Context, f *downloadRun) error {
			return f.AbortDownload(ctx, "/large/seg0", 1000, nil)
		}},
		conditional("If-Modified-Since ends in 304", 304, func(*downloadRun) harness.Header {
			return harness.Header{"If-Modified-Since": "Thu, 01 Jan 2037 00:00:00 GMT"}
		}),
		conditional("If-None-Match ends in 304", 304, func(*downloadRun) harness.Header { return harness.Header{"If-None-Match": "*"} }),
		conditional("If-Match ends in 412", 412, func(*downloadRun) harness.Header { return harness.Header{"If-Match": "other"} }),
		conditional("If-Unmodified-Since ends in 412", 412, func(*downloadRun) harness.Header {
			return harness.Header{"If-Unmodified-Since": "Mon, 01 Jan 2001 00:00:00 GMT"}
		}),
		{"If-None-Match with its etag", func(ctx context.Context, f *downloadRun) error {
			_, err := f.Expect(ctx, 304, "GET", "/large/manifest", "", harness.Header{"If-None-Match": f.etag})
			return err
		}},
		{"HEAD", func(ctx context.Context, f *downloadRun) error {
			_, err := f.Expect(ctx, 200, "HEAD", "/large/manifest", "", nil)
			return err
		}},
		conditional("a range is refused with 416", 416, func(*downloadRun) harness.Header { return harness.Header{"Range": "bytes=99999999-"} }),
		{"the manifest itself", func(ctx context.Context, f *downloadRun) error {
			_, err := f.Expect(ctx, 200, "GET", "/large/manifest?multipart-manifest=get", "", nil)
			return err
		}},
		{"storage connections are reset in mid-body", func(ctx context.Context, f *downloadRun) error { return f.downloadWithResets(ctx) }},
		{"an object is written anew while it comes, and connections are reset", func(ctx context.Context, f *downloadRun) error {
			return f.overwriteBeforeReset(ctx)
		}},
		{"an object is written anew when its download goes on at another node", func(ctx context.Context, f *downloadRun) error {
			return f.overwriteAfterResume(ctx)
		}},
		{"storage connections are reset in several ranges", func(ctx context.Context, f *downloadRun) error { return f.rangesWithResets(ctx) }},
		{"a storage node stops taking an upload", func(ctx context.Context, f *downloadRun) error { return f.uploadWithStalledNode(ctx) }},
		{"a segment is gone", func(ctx context.Context, f *downloadRun) error { return f.missingSegment(ctx) }},
	}
}

// downloadAll reads the entire large object and checks its content.
func (f *downloadRun) downloadAll(ctx context.Context, path string) error {
	text, err := f.Expect(ctx, 200, "GET", path, "", nil)
	if err == nil && string(text) != f.content {
		err = fmt.Errorf("GET %s: %d bytes that differ from the %d that were stored", path, len(text), len(f.content))
	}
	return err
}

// downloadWithResets downloads while every storage node resets its connections once. The proxy
// may resume from another node or abort, but must not deliver wrong bytes.
func (f *downloadRun) downloadWithResets(ctx context.Context) error {
	if f.reset == nil {
		return nil
	}
	undo, err := f.reset(ctx)
	if err != nil {
		return err
	}
	status, text, err := f.Do(ctx, "GET", "/large/manifest", "", nil)
	return errors.Join(undo(ctx), checkInterruptedDownload(f.content, status, text, err))
}

// overwriteBeforeReset resets the backend connection of a download after the object was
// overwritten on all nodes, so that no node can supply the remainder.
func (f *downloadRun) overwriteBeforeReset(ctx context.Context) error {
	if f.reset == nil {
		return nil
	}
	old := strings.Repeat("the old ", downloadSegmentSize/2)
	if _, err := f.Expect(ctx, 201, "PUT", "/large/changing", old, nil); err != nil {
		return err
	}
	resp, err := f.Send(ctx, "GET", f.Account+"/large/changing", "", nil)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	begin := make([]byte, 1000)
	if _, err := io.ReadFull(resp.Body, begin); err != nil {
		return err
	}
	if _, err := f.Expect(ctx, 201, "PUT", "/large/changing", strings.Repeat("the new ", downloadSegmentSize/2), nil); err != nil {
		return err
	}
	undo, err := f.reset(ctx)
	if err != nil {
		return err
	}
	rest, err := io.ReadAll(resp.Body)
	return errors.Join(undo(ctx), checkInterruptedDownload(old, resp.StatusCode, append(begin, rest...), err))
}

// checkInterruptedDownload checks a download that may have been interrupted: the body must be
// correct, or a prefix of the content followed by an error.
func checkInterruptedDownload(content string, status int, text []byte, err error) error {
	switch {
	case status != 200:
		return nil
	case err == nil && string(text) != content:
		return fmt.Errorf("the download completed without error, but its %d bytes are wrong", len(text))
	case err != nil && !strings.HasPrefix(content, string(text)):
		return errors.New("the truncated body is not a prefix of the object")
	}
	return nil
}

// missingSegment deletes a middle segment. The proxy has already sent the status when it
// notices, so it must abort the body instead of ending it normally.
func (f *downloadRun) missingSegment(ctx context.Context) error {
	if _, err := f.Expect(ctx, 204, "DELETE", "/large/seg2", "", nil); err != nil {
		return err
	}
	status, text, err := f.Do(ctx, "GET", "/large/manifest", "", nil)
	if err == nil {
		return fmt.Errorf("GET of a large object whose third segment is missing returned %d with %d bytes and no error", status, len(text))
	}
	if len(text) > 2*downloadSegmentSize {
		return fmt.Errorf("received %d bytes, but only two segments of %d bytes precede the missing one", len(text), downloadSegmentSize)
	}
	return nil
}

// connectionResetter returns a function that makes every object server reset its connections
// after 300,000 bytes.
func connectionResetter(c *cluster.Cluster) func(context.Context) (func(context.Context) error, error) {
	return func(ctx context.Context) (func(context.Context) error, error) {
		var undo []func(context.Context) error
		for _, n := range c.Nodes() {
			e := plan.Event{Kind: "net-reset", Target: n.Name + "/object", Args: map[string]string{"after": "300000"}}
			u, err := c.Apply(ctx, e)
			if err != nil {
				return nil, err
			}
			undo = append(undo, u)
		}
		return func(ctx context.Context) error {
			var errs []error
			for _, u := range undo {
				errs = append(errs, u(ctx))
			}
			return errors.Join(errs...)
		}, nil
	}
}

// EarlyEnds runs every aborted-request case against the Swift cluster at base, a URL without a
// path, and calls after with the name of each case. It stops at the first error from a case or
// from after.
func EarlyEnds(ctx context.Context, n host.Net, base string, after func(name string) error) error {
	k, err := harness.DialNet(ctx, n, base)
	if err != nil {
		return err
	}
	f, err := newDownloadRun(ctx, k)
	if err != nil {
		return err
	}
	for _, e := range abortCases() {
		if err := e.run(ctx, f); err != nil {
			return fmt.Errorf("%s: %w", e.name, err)
		}
		if err := after(e.name); err != nil {
			return err
		}
	}
	return nil
}

// AbortedDownloads checks that aborted downloads of large objects leak no connections, files or
// goroutines.
func AbortedDownloads(ctx context.Context, w *engine.World) (*engine.Report, error) {
	bodies, untrack := web.TrackBodies()
	defer untrack()
	var nodeErrors harness.NodeErrorObserver
	// Keep the updaters from running: the resources that they hold would look like leaks.
	// Their first pass starts at a random point in the interval.
	c, err := cluster.New(w, harness.VaryEncryption(w, cluster.Config{
		Tune: func(l *layout.Cluster) {
			harness.Tune(l)
			harness.DisableInlinePut(l) // so that aborted short bodies reach the object servers
		},
		UpdaterInterval: harness.Century, Events: nodeErrors.Sink,
	}))
	if err != nil {
		return nil, err
	}
	nodeErrors.Cluster = c
	if err := c.Start(ctx); err != nil {
		return nil, errors.Join(err, c.Stop())
	}
	r := &engine.Report{Faults: map[string]int{}}
	k, err := harness.Dial(ctx, c, 0)
	if err != nil {
		return nil, errors.Join(err, c.Stop())
	}
	f, err := newDownloadRun(ctx, k)
	if err != nil {
		return nil, errors.Join(err, c.Stop())
	}
	f.reset, f.pause, f.mark = connectionResetter(c), objectServerPauser(c), w.Mark
	time.Sleep(2 * harness.LeakTimeout)
	synctest.Wait()
	baseline := harness.SnapshotGoroutines()
	for _, e := range abortCases() {
		if !w.Part(e.name) {
			continue
		}
		r.Requests++
		w.Milestone(cluster.NoteStep, e.name)
		if err := e.run(ctx, f); err != nil {
			r.Violations = append(r.Violations, engine.Violation{Check: "founding", Message: e.name + ": " + err.Error()})
		}
		f.HTTP.CloseIdleConnections()
		time.Sleep(harness.LeakTimeout)
		synctest.Wait()
		r.Checks += 5
		r.Violations = append(r.Violations, harness.CheckLeaks(c, bodies, baseline, e.name)...)
		r.Violations = append(r.Violations, nodeErrors.Violations(e.name)...)
	}
	for line, n := range c.Fired() {
		if events, err := plan.Parse(line); err == nil && len(events) == 1 {
			r.Faults[events[0].Kind] += n
		}
	}
	r.Violations = append(r.Violations, harness.Shutdown(c)...)
	return r, nil
}

// newDownloadRun uploads the large object and returns the scenario's state.
func newDownloadRun(ctx context.Context, k *harness.Client) (*downloadRun, error) {
	f := &downloadRun{Client: k}
	if _, err := f.Expect(ctx, 201, "PUT", "/large", "", nil); err != nil {
		return nil, err
	}
	var rows []map[string]any
	sums := ""
	for i := range downloadSegments {
		text := strings.Repeat(fmt.Sprintf("segment %d ", i), downloadSegmentSize/10+1)[:downloadSegmentSize]
		sum := fmt.Sprintf("%x", md5.Sum([]byte(text)))
		name := fmt.Sprintf("/large/seg%d", i)
		if _, err := f.Expect(ctx, 201, "PUT", name, text, nil); err != nil {
			return nil, err
		}
		rows = append(rows, map[string]any{"path": name, "etag": sum, "size_bytes": len(text)})
		sums, f.content = sums+sum, f.content+text
	}
	f.etag = fmt.Sprintf("%x", md5.Sum([]byte(sums)))
	manifest, err := json.Marshal(rows)
	if err != nil {
		return nil, err
	}
	_, err = f.Expect(ctx, 201, "PUT", "/large/manifest?multipart-manifest=put", string(manifest), nil)
	return f, err
}
