package s3

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing/synctest"
	"time"

	"apus/faults/budget"
	"apus/faults/nemesis"
	"apus/faults/plan"
	"apus/impl/tools/layout"
	"apus/impl/web"
	"apus/sim/cluster"
	"apus/sim/engine"
	"apus/sim/scenario/harness"
)

const (
	uploaders    = 4
	uploaderKeys = 2 // per uploader
	// retryTimeout is how long a client retries a request. The faults end within this time.
	retryTimeout = harness.FaultDuration + 2*time.Minute
)

// Uploads lets S3 clients create objects by multipart upload, overwrite them and delete them
// while nodes, disks and the network fail. Every successful read, during or after the faults,
// must return a complete object that a client uploaded. At the end, each key must hold its
// last acknowledged content.
//
// In half of the runs the bucket is versioned, and no acknowledged version may be lost.
//
// Clocks are not skewed, because signatures and the order of writes depend on them.
func Uploads(ctx context.Context, w *engine.World) (*engine.Report, error) {
	bodies, untrack := web.TrackBodies()
	defer untrack()
	c, err := cluster.New(w, harness.VaryEncryption(w, cluster.Config{Nodes: 5, Proxies: 2, Clients: uploaders, UpdaterInterval: harness.Century, Tune: func(l *layout.Cluster) {
		harness.TuneSmallParts(l)
		l.Filters["s3api"] = []string{"min_segment_size = 1", fmt.Sprint("immutable_parts = ", w.Stream("part names").IntN(2) == 0)}
	}}))
	if err != nil {
		return nil, err
	}
	if err := c.Start(ctx); err != nil {
		return nil, errors.Join(err, c.Stop())
	}
	time.Sleep(2 * harness.LeakTimeout)
	synctest.Wait()
	baseline := harness.SnapshotGoroutines()
	r := &engine.Report{Faults: map[string]int{}}
	all, err := newUploaders(ctx, c, w)
	if err != nil {
		return nil, errors.Join(err, c.Stop())
	}
	versions := w.Stream("versions").IntN(2) == 0
	if versions {
		_, err = all[0].Expect(ctx, http.StatusOK, "PUT", "/s3-uploads?versioning", harness.Versioned, nil)
	}
	if err != nil {
		return nil, errors.Join(err, c.Stop())
	}
	if err := runUploaders(ctx, c, w, all); err != nil {
		return nil, errors.Join(err, c.Stop())
	}
	if err := harness.RunCleanupDaemons(ctx, c); err != nil {
		return nil, errors.Join(err, c.Stop())
	}
	for _, u := range all {
		u.checkFinal(ctx)
		if versions {
			u.checkVersions(ctx)
		}
		r.Requests += u.requests
		r.Checks += int64(len(u.keys))
		r.Violations = append(r.Violations, u.violations...)
	}
	for line, n := range c.Fired() {
		if events, err := plan.Parse(line); err == nil && len(events) == 1 {
			r.Faults[events[0].Kind] += n
		}
	}
	time.Sleep(2 * harness.LeakTimeout)
	synctest.Wait()
	r.Violations = append(r.Violations, harness.CheckLeaks(c, bodies, baseline, "the last upload")...)
	r.Violations = append(r.Violations, harness.Shutdown(c)...)
	return r, nil
}

// runUploaders runs the clients and the faults until both have finished.
func runUploaders(ctx context.Context, c *cluster.Cluster, w *engine.World, all []*uploader) error {
	rng := w.Stream("faults")
	profile, err := nemesis.ByName([]string{"network", "disks", "crashes"}[rng.IntN(3)])
	if err != nil {
		return err
	}
	faults := slices.DeleteFunc(profile.Draw(rng, c.Topology(), budget.DefaultRules(), harness.FaultDuration), func(e plan.Event) bool { return !w.Part(e.String()) })
	var wait sync.WaitGroup
	for _, u := range all {
		wait.Go(func() { u.work(ctx) })
	}
	err = plan.Run(ctx, faults, c, func(step plan.Step) { w.Trace("fault", step.String()) })
	wait.Wait()
	if err = errors.Join(err, c.AwaitReady(ctx, harness.BootTimeout)); err == nil {
		time.Sleep(time.Minute) // until the proxies no longer error-limit any server
	}
	return err
}

// uploader is an S3 client with its own keys.
type uploader struct {
	*harness.Session // signs its requests
	swift            *harness.Client
	rng              *rand.Rand
	keys             []*uploadedKey
	requests         int64
	violations       []engine.Violation
}

// uploadedKey tracks the contents that a key may have.
type uploadedKey struct {
	path         string
	tried        []string // every content that it may have had
	acknowledged []string
	last         string // the last acknowledged content; "" after a deletion
}

func newUploaders(ctx context.Context, c *cluster.Cluster, w *engine.World) (all []*uploader, err error) {
	for i := range uploaders {
		k, err := harness.Dial(ctx, c, i)
		if err != nil {
			return nil, err
		}
		rng := w.Stream(fmt.Sprint("uploader ", i))
		f := harness.NewSession(k, rng)
		f.Now = func() time.Time { return engine.Epoch.Add(w.Elapsed()) }
		u := &uploader{Session: f.Signed(), swift: k, rng: rng}
		for n := range uploaderKeys {
			u.keys = append(u.keys, &uploadedKey{path: fmt.Sprintf("/s3-uploads/client%d-key%d", i, n)})
		}
		all = append(all, u)
	}
	_, err = all[0].Expect(ctx, http.StatusOK, "PUT", "/s3-uploads", "", nil)
	return all, err
}

// work performs random operations until the faults are over.
func (u *uploader) work(ctx context.Context) {
	for begin := time.Now(); time.Since(begin) < harness.FaultDuration && len(u.violations) == 0; time.Sleep(time.Duration(u.rng.IntN(1000)) * time.Millisecond) {
		k := u.keys[u.rng.IntN(len(u.keys))]
		switch u.rng.IntN(8) {
		case 0:
			if u.retry(ctx, "DELETE", k.path, "", http.StatusNoContent) != nil {
				k.last = ""
			}
		case 1, 2:
			u.read(ctx, k)
		case 3:
			u.replace(ctx, k)
		default:
			u.upload(ctx, k)
		}
	}
}

// retry repeats a request until the response has the status, and returns the body. After
// retryTimeout it records a violation and returns nil.
func (u *uploader) retry(ctx context.Context, method, path, body string, status int) []byte {
	last := ""
	for begin := time.Now(); time.Since(begin) < retryTimeout; time.Sleep(time.Second) {
		u.requests++
		got, text, err := u.Do(ctx, method, path, body, nil)
		if err == nil && got == status {
			return append([]byte{}, text...)
		}
		last = fmt.Sprintf("%d %v %.300s", got, err, text)
	}
	u.fail("%s %s did not succeed within %v; last response: %s", method, path, retryTimeout, last)
	return nil
}

func (u *uploader) fail(format string, args ...any) {
	u.violations = append(u.violations, engine.Violation{Check: "uploads", Message: fmt.Sprintf(format, args...)})
}

// upload uploads one to three parts, and then completes or aborts the upload.
func (u *uploader) upload(ctx context.Context, k *uploadedKey) {
	begun := u.retry(ctx, "POST", k.path+"?uploads", "", http.StatusOK)
	up, err := u.ParseUpload(k.path, begun)
	if err != nil {
		u.fail("POST %s?uploads: %v", k.path, err)
		return
	}
	for range 1 + u.rng.IntN(3) {
		part := u.RandomText(1 + u.rng.IntN(100_000))
		up.AddPart(part)
		if u.retry(ctx, "PUT", up.PartPath(up.Parts), part, http.StatusOK) == nil {
			return
		}
	}
	if u.rng.IntN(5) == 0 {
		// Not retried: if the response was lost, there is no upload left to abort.
		_, _, _ = u.Do(ctx, "DELETE", up.UploadPath(), "", nil)
		u.read(ctx, k)
		return
	}
	k.tried = append(k.tried, up.Content)
	if u.retry(ctx, "POST", up.UploadPath(), up.CompletionXML(), http.StatusOK) != nil {
		k.last, k.acknowledged = up.Content, append(k.acknowledged, up.Content)
	}
}

// replace overwrites an object on the condition that it exists. Without a successful response
// the outcome is unknown, but either the old or the new object must exist.
func (u *uploader) replace(ctx context.Context, k *uploadedKey) {
	if k.last == "" {
		return
	}
	content := u.RandomText(1 + u.rng.IntN(100_000))
	k.tried = append(k.tried, content)
	u.requests++
	status, _, err := u.Do(ctx, "PUT", k.path, content, harness.Header{"If-Match": "*"})
	if err == nil && status == http.StatusOK {
		k.last, k.acknowledged = content, append(k.acknowledged, content)
		return
	}
	if text := u.retry(ctx, "GET", k.path, "", http.StatusOK); text != nil && !slices.Contains(k.tried, string(text)) {
		u.fail("GET %s returned %d bytes that match no upload", k.path, len(text))
	}
	u.upload(ctx, k) // makes the state known again, whatever the outcome of the PUT
}

// read reads a key during the faults. A body that is received without error must be a complete
// object.
func (u *uploader) read(ctx context.Context, k *uploadedKey) {
	u.requests++
	status, text, err := u.Do(ctx, "GET", k.path, "", nil)
	if err == nil && status == http.StatusOK && !slices.Contains(k.tried, string(text)) {
		u.fail("GET %s returned %d bytes that match no upload", k.path, len(text))
	}
}

// checkFinal checks the content of each key after the faults have ended.
func (u *uploader) checkFinal(ctx context.Context) {
	for _, k := range u.keys {
		u.requests++
		status, text, err := u.swift.Do(ctx, "GET", k.path, "", harness.Header{"X-Newest": "true"})
		switch {
		case err == nil && k.last == "" && status == http.StatusNotFound:
		case err != nil || status != http.StatusOK || string(text) != k.last:
			u.fail("GET %s returned %d with %d bytes (%v), want the %d bytes of the last acknowledged write: %.300s",
				k.path, status, len(text), err, len(k.last), strings.ToValidUTF8(string(text), "?"))
		}
	}
}
