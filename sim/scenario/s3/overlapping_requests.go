package s3

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync"
	"time"

	"apus/impl/daemon"
	"apus/impl/tools/layout"
	"apus/sim/cluster"
	"apus/sim/engine"
	simnet "apus/sim/net"
	"apus/sim/scenario/harness"
)

const (
	overlapRounds  = 12 // of each case in a run
	overlapLatency = time.Millisecond
	// overlapWindow is about the duration of an S3 request, including its backend requests.
	overlapWindow = 20 * overlapLatency

	withLock = "<ObjectLockConfiguration><ObjectLockEnabled>Enabled</ObjectLockEnabled></ObjectLockConfiguration>"
	holdOn   = "<LegalHold><Status>ON</Status></LegalHold>"
	oneTag   = "<Tagging><TagSet><Tag><Key>k</Key><Value>v</Value></Tag></TagSet></Tagging>"
)

// overlapCase is two concurrent S3 operations on one key.
type overlapCase struct {
	versions bool // the bucket has versioning, and possibly object lock
	// run performs the operations and returns a check to call after the expirer has run.
	run func(u *harness.S3Client, key string) (check func())
}

func overlapCases() map[string]overlapCase {
	return map[string]overlapCase{
		"an upload is completed and given up": {run: overlapCompleteAndAbort},
		"an upload is completed twice":        {versions: true, run: overlapCompleteTwice},
		"tags and a hold are set":             {versions: true, run: overlapTagAndHold},
		"tags are set of what is replaced":    {run: overlapTagAndOverwrite},
		"a retention is shortened":            {versions: true, run: overlapRetentions},
		"a queued segment is locked":          {run: overlapHoldAndExpirer},
		"a client leaves a write":             {versions: true, run: overlapAbortedWrite},
	}
}

// OverlappingRequests overlaps two S3 requests for one key by a random amount, on a cluster without
// faults. Most S3 requests consist of several backend requests, but every acknowledged one
// must still take effect.
func OverlappingRequests(ctx context.Context, w *engine.World) (*engine.Report, error) {
	c, err := cluster.New(w, cluster.Config{
		Nodes: 3, Clients: 1, PartPower: 2, UpdaterInterval: harness.Century, Net: simnet.Config{Latency: overlapLatency, Tail: overlapLatency},
		Tune: func(l *layout.Cluster) { l.Filters = map[string][]string{"s3api": {"min_segment_size = 1"}} },
	})
	if err != nil {
		return nil, err
	}
	r := &engine.Report{Marks: map[string]int{}}
	if err = c.Start(ctx); err == nil {
		err = runOverlapCases(ctx, c, w, r)
	}
	if err != nil {
		return nil, errors.Join(err, c.Stop())
	}
	r.Violations, r.VirtualTime = append(r.Violations, harness.Shutdown(c)...), w.Elapsed()
	return r, nil
}

func runOverlapCases(ctx context.Context, c *cluster.Cluster, w *engine.World, r *engine.Report) error {
	k, err := harness.Dial(ctx, c, 0)
	if err != nil {
		return err
	}
	table := overlapCases()
	for i, name := range slices.Sorted(maps.Keys(table)) {
		if !w.Part(name) {
			continue
		}
		f := harness.NewSession(k, w.Stream(name))
		f.Now = c.Host(0).Clock.Now
		u := &harness.S3Client{Session: f.Signed(), Ctx: ctx, Bucket: fmt.Sprint("/meeting-", i), Swift: k}
		u.Request(http.StatusOK, http.MethodPut, "", "", harness.Header{"X-Amz-Bucket-Object-Lock-Enabled": fmt.Sprint(table[name].versions && u.Rand.IntN(2) == 0)})
		if table[name].versions {
			u.EnableVersioning()
		}
		var checks []func()
		for n := range overlapRounds {
			checks = append(checks, table[name].run(u, fmt.Sprintf("key%02d", n)))
		}
		time.Sleep(harness.LeakTimeout)
		for node := range c.Nodes() { // the expirer finds its task containers in their account's listing
			if err := c.Once(ctx, node, daemon.ContainerUpdater, nil); err != nil {
				return err
			}
		}
		if _, err := c.Pass(ctx, 0, daemon.ObjectExpirer, 0, map[string]string{"dequeue_from_legacy": "true"}); err != nil {
			return err
		}
		for _, check := range checks {
			check()
		}
		r.Checks += overlapRounds
		r.Marks["meeting: "+name]++
		if u.Err != nil {
			r.Violations = append(r.Violations, engine.Violation{Check: "meetings", Message: fmt.Sprintf("%s: %v", name, u.Err)})
		}
	}
	return nil
}

// concurrently runs two attempts, each after a random delay, and reports which succeeded.
func concurrently(u *harness.S3Client, attempts ...func() bool) (first, second bool) {
	var done [2]bool
	var both sync.WaitGroup
	for i, attempt := range attempts {
		wait := randomDelay(u)
		both.Go(func() {
			time.Sleep(wait)
			done[i] = attempt()
		})
	}
	both.Wait()
	return done[0], done[1]
}

func randomDelay(u *harness.S3Client) time.Duration {
	return time.Duration(u.Rand.Int64N(int64(overlapWindow)))
}

func newAttempt(u *harness.S3Client, method, path, body string, h harness.Header) func() bool {
	return func() bool { return u.Attempt(method, path, body, h) }
}

func overlapCompleteAndAbort(u *harness.S3Client, key string) func() {
	up := u.StartUpload(key, "da", "ta")
	complete, _ := concurrently(u, newAttempt(u, http.MethodPost, up.UploadPath(), up.CompletionXML(), nil), newAttempt(u, http.MethodDelete, up.UploadPath(), "", nil))
	return func() {
		if complete {
			u.ExpectContent(key, "data")
		}
	}
}

// Completing an upload twice may create two versions that share the same parts.
func overlapCompleteTwice(u *harness.S3Client, key string) func() {
	up := u.StartUpload(key, "da", "ta")
	complete := newAttempt(u, http.MethodPost, up.UploadPath(), up.CompletionXML(), nil)
	if first, second := concurrently(u, complete, complete); !first || !second {
		u.Failf("completing the upload of %s twice at the same time failed", key)
	}
	if all := u.Versions(key); len(all) > 1 {
		u.Delete("/" + key + "?versionId=" + url.QueryEscape(all[u.Rand.IntN(len(all))].ID))
	}
	return func() {
		u.ExpectContent(key, "data")
		u.ExpectVersions(key, "data")
	}
}

func overlapTagAndHold(u *harness.S3Client, key string) func() {
	u.Request(http.StatusOK, http.MethodPut, "?object-lock", withLock, nil)
	u.Put(key, "data", nil)
	path := u.Bucket + "/" + key
	tagged, held := concurrently(u, newAttempt(u, http.MethodPut, path+"?tagging", oneTag, nil), newAttempt(u, http.MethodPut, path+"?legal-hold", holdOn, nil))
	return func() {
		if tagged && !strings.Contains(u.Read("/"+key+"?tagging"), "<Key>k</Key>") {
			u.Failf("%s lost its acknowledged tag", key)
		}
		if held && !strings.Contains(u.Read("/"+key+"?legal-hold"), "ON") {
			u.Failf("%s lost its acknowledged legal hold", key)
		}
	}
}

// The longer of two retention periods must win, even if it is the longest possible.
func overlapRetentions(u *harness.S3Client, key string) func() {
	u.Request(http.StatusOK, http.MethodPut, "?object-lock", withLock, nil)
	u.Put(key, "data", nil)
	retain := func(until string) func() bool {
		text := "<Retention><Mode>COMPLIANCE</Mode><RetainUntilDate>" + until + "</RetainUntilDate></Retention>"
		return newAttempt(u, http.MethodPut, u.Bucket+"/"+key+"?retention", text, nil)
	}
	long, _ := concurrently(u, retain("9999-12-31T23:59:59.999999Z"), retain(u.Now().Add(time.Hour).UTC().Format(time.RFC3339)))
	return func() {
		if got := u.Read("/" + key + "?retention"); !long || strings.Contains(got, "<RetainUntilDate>2") {
			u.Failf("the longer retention of %s must win; accepted: %v, current retention: %s", key, long, got)
		}
	}
}

// An object is queued for the expirer as the segment of a static large object, and then gets a legal hold.
func overlapHoldAndExpirer(u *harness.S3Client, key string) func() {
	late := *u
	late.Bucket += "-" + key
	late.Request(http.StatusOK, http.MethodPut, "", "", nil)
	late.Put(key, "data", nil)
	manifest := u.Bucket + "/" + key + "?multipart-manifest="
	_, stored := u.Swift.Expect(u.Ctx, http.StatusCreated, http.MethodPut, manifest+"put", `[{"path": "`+late.Bucket+"/"+key+`"}]`, nil)
	_, queued := u.Swift.Expect(u.Ctx, http.StatusNoContent, http.MethodDelete, manifest+"delete&async=yes", "", nil)
	late.EnableVersioning()
	late.Request(http.StatusOK, http.MethodPut, "?object-lock", withLock, nil)
	late.Request(http.StatusOK, http.MethodPut, "/"+key+"?legal-hold", holdOn, nil)
	return func() {
		late.ExpectContent(key, "data")
		if err := errors.Join(stored, queued, late.Err); err != nil {
			u.Failf("%w", err)
		}
	}
}

func overlapTagAndOverwrite(u *harness.S3Client, key string) func() {
	u.Put(key, "old", harness.Header{"X-Amz-Meta-Of": "old"})
	path := u.Bucket + "/" + key
	_, replaced := concurrently(u, newAttempt(u, http.MethodPut, path+"?tagging", oneTag, nil), newAttempt(u, http.MethodPut, path, "new", harness.Header{"X-Amz-Meta-Of": "new"}))
	return func() {
		u.ExpectContent(key, "new")
		h, err := u.ExpectHeader(u.Ctx, http.StatusOK, http.MethodHead, path, "", nil)
		if got := h.Get("X-Amz-Meta-Of"); !replaced || got != "new" {
			u.Failf("%s has the metadata %q, want that of the overwrite; overwrite succeeded: %v (%v)", key, got, replaced, err)
		}
	}
}

// Whether or not an aborted write took effect, the newest version must be the current one.
func overlapAbortedWrite(u *harness.S3Client, key string) func() {
	u.Put(key, "old", nil)
	method, body := http.MethodPut, "new"
	if u.Rand.IntN(2) == 0 {
		method, body = http.MethodDelete, ""
	}
	if err := u.AbortAfter(u.Ctx, method, u.Bucket+"/"+key, body, randomDelay(u), nil); err != nil {
		u.Failf("%s %s: %v", method, key, err)
	}
	return func() {
		if all := u.Versions(key); len(all) == 0 || !all[0].IsLatest {
			u.Failf("after an aborted %s, the newest version of %s is not the current one: %+v", method, key, all)
		}
	}
}
