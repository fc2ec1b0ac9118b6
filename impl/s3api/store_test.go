package s3api

import (
	"context"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"apus/impl/client/metaupdate"
	"apus/impl/config"
	"apus/impl/host"
	"apus/impl/host/memory"
	"apus/impl/journal"
	"apus/impl/middleware"
	"apus/impl/middleware/copy"
	"apus/impl/middleware/filtertest"
	"apus/impl/middleware/journaling"
	"apus/impl/middleware/slo"
	"apus/impl/middleware/symlink"
	"apus/impl/middleware/versionedwrites"
	"apus/impl/multipart"
	"apus/impl/notify"
	"apus/impl/policy"
	"apus/impl/replicate"
	"apus/impl/s3/signature/signtest"
	"apus/impl/swift"
	"apus/impl/swift/objectlock"
	"apus/impl/versioning/archivetest"
	"apus/impl/web"
)

// world is the s3api filter in front of the filters that it depends on and an in-memory
// cluster, with one client that owns the account a.
type world struct {
	withoutVersioning bool // applies to the next start
	*archivetest.Store
	t      *testing.T
	clock  *filtertest.Clock
	h      web.Handler
	signer signtest.Client
	// before sees each request that reaches the cluster.
	before func(*web.Request)
	// account holds the sysmeta of the account.
	account http.Header
	// tombstones holds the deletion times of objects.
	tombstones sync.Map
	// noSwaps makes conditional writes of upload records unavailable.
	noSwaps bool
	// deletingPart serializes the collector's concurrent requests.
	deletingPart sync.Mutex
	policies     *policy.Set
}

func newWorld(t *testing.T, options string, containers ...string) *world {
	t.Helper()
	filtertest.TrackBodies(t)
	return newWorldUntracked(t, options, containers...)
}

// newWorldUntracked is like newWorld, for a test that already tracks bodies.
func newWorldUntracked(t *testing.T, options string, containers ...string) *world {
	t.Helper()
	return newWorldWithAuth(t, "[filter:s3api]\n"+options, ownerAuthFilter, containers...)
}

func ownerAuthFilter(*middleware.Env, *config.Section) (web.Filter, error) {
	return func(h web.Handler) web.Handler { return ownerAuth{h} }, nil
}

// newWorldWithAuth returns a world with the given auth filter, whose section is filter:auth.
func newWorldWithAuth(t *testing.T, conf string, authFilter middleware.Constructor, containers ...string) *world {
	t.Helper()
	clock := filtertest.NewClock(1_500_000_000)
	w := &world{Store: archivetest.New(clock, containers...), t: t, clock: clock}
	w.signer = signtest.Client{Key: "test:tester", Secret: "testing", Region: "us-east-1"}
	w.start(conf, authFilter)
	return w
}

type namedFilter struct {
	section string
	build   middleware.Constructor
}

// start builds the pipeline, with inner filters after the usual ones.
func (w *world) start(conf string, authFilter middleware.Constructor, inner ...namedFilter) {
	t, clock := w.t, w.clock
	t.Helper()
	env := &middleware.Env{
		Host: &host.Host{Clock: clock, FS: memory.New(1<<20, clock)}, Swift: &config.Swift{Limits: swift.DefaultLimits(), Policies: policy.Default()},
		Info: middleware.NewCapabilities(),
	}
	w.policies = env.Swift.Policies
	file, err := config.Parse(conf+"\n[filter:versioned_writes]\nallow_object_versioning = "+strconv.FormatBool(!w.withoutVersioning), "test.conf")
	if err != nil {
		t.Fatal(err)
	}
	var h web.Handler = web.HandlerFunc(w.cluster)
	var recorder *journaling.Filter
	usual := []namedFilter{{"symlink", symlink.New}, {"versioned_writes", versionedwrites.New}, {"slo", slo.New}, {"copy", copy.New}, {"auth", authFilter}, {"s3api", New}}
	for _, f := range append(inner, usual...) {
		filter, err := f.build(env, file.Section("filter:"+f.section))
		if err != nil {
			t.Fatal(err)
		}
		if h = filter(h); f.section == "versioned_writes" {
			j := journal.New(env, h, nil)
			recorder = &journaling.Filter{Next: h, Notifier: notify.New(env, j, h, nil), Replicator: replicate.New(env, j, h, nil)}
			h = recorder
		}
	}
	h.(Filter).Connect(Services{Notifier: recorder.Notifier, Replicator: recorder.Replicator, Completions: recorder})
	w.h = h
}

// ownerAuth accepts every signature as that of the owner of account a.
type ownerAuth struct{ next web.Handler }

func (a ownerAuth) Serve(ctx context.Context, req *web.Request) *web.Response {
	if req.Proof != nil {
		version, p, _ := req.Swift()
		if req.Proof.Account != "a" { // write only once: sub-requests share the Proof
			req.Proof.Account = "a"
		}
		req.Owner = req.Proof.AccessKey != "test:guest"
		if p.Account == req.Proof.AccessKey {
			p.Account = "a"
			req.SetSwift(version, p)
		}
	}
	if req.Proof == nil && !req.AuthorizeOverride { // the Swift API
		req.Decide(func(_ context.Context, r *web.Request) *web.Response {
			if r.Header.Get("X-Auth-Token") == "invalid" {
				return filtertest.Response(http.StatusUnauthorized, "")
			}
			r.Owner = true
			return nil
		})
	}
	if req.Method == "TEST" {
		return filtertest.Response(http.StatusMethodNotAllowed, "")
	}
	return a.next.Serve(ctx, req)
}

// cluster orders object writes by timestamp, and makes a POST replace all metadata except
// sysmeta.
func (w *world) cluster(ctx context.Context, req *web.Request) *web.Response {
	if w.before != nil {
		w.before(req)
	}
	_, p, _ := req.Swift()
	if p.Account == multipart.Account {
		return w.uploadState(ctx, req)
	}
	if p.IsAccount() && req.Method == http.MethodPost {
		w.account = req.Header.Clone()
	}
	if !p.IsObject() {
		resp := w.Store.Serve(ctx, req)
		if v := w.account.Get(locksSysmeta); v != "" && p.IsAccount() {
			resp.Header.Set(locksSysmeta, v)
		}
		return resp
	}
	if req.Method == http.MethodDelete && strings.Contains(p.Container, uploadsSuffix) {
		w.deletingPart.Lock()
		defer w.deletingPart.Unlock()
	}
	name := strings.TrimPrefix(p.String(), "/a/")
	have, exists := w.Object(name)
	if exists && req.Method == http.MethodPut && req.Header.Get(swift.BackendIfNoneMatch) == "*" {
		return filtertest.Response(http.StatusPreconditionFailed, "")
	}
	if exists && req.Method == http.MethodDelete && !objectlock.IsLink(have.Header) && !objectlock.RollsBack(req.Header) {
		_, archived := objectlock.ArchivedAs(req.Header, p.Account)
		if _, role := objectlock.BucketOf(p.Container); role != objectlock.Parts && !archived &&
			objectlock.Of(have.Header).Protects(objectlock.BypassesGovernance(req.Header), w.clock.Now()) {
			return refusedByLock(objectlock.ErrLocked)
		}
	}
	if exists && (req.Method == http.MethodPut || req.Method == http.MethodPost || req.Method == http.MethodDelete) {
		if v := req.Header.Get("X-Timestamp"); v != "" && v <= have.Header.Get("X-Timestamp") {
			if req.Method == http.MethodPut {
				return filtertest.Response(http.StatusAccepted, "") // superseded
			}
			return filtertest.Response(http.StatusConflict, "")
		}
	}
	if exists && req.Method == http.MethodPost {
		if req.ACL = w.Container(p.Container).Get("X-Container-Write"); req.Authorize != nil {
			if denial := req.Denial(ctx); denial != nil {
				return denial
			}
		}
		req.MarkForeignLink()
		return w.post(req, have.Header)
	}
	resp := w.Store.Serve(ctx, req)
	if req.Method == http.MethodPut && resp.OK() {
		resp.Header.Set("Last-Modified", web.FormatDate(w.clock.Now()))
	}
	if req.Method == http.MethodPut && strings.Contains(p.Container, uploadsSuffix) {
		w.clock.Advance(time.Second) // as the store does after a write without a timestamp
	}
	if id := have.Header.Get(uploadIDSysmeta); id != "" && have.Header.Get(largeObject) != "" && resp.OK() &&
		(req.Method == http.MethodPut || req.Method == http.MethodDelete) && req.Meta.ManifestReplaced != nil {
		req.Meta.ManifestReplaced(ctx, p, id)
	}
	if req.Method == http.MethodDelete {
		w.tombstones.Store(name, swift.TimestampOf(w.clock.Now()).Internal())
	} else if at, ok := w.tombstones.Load(name); ok && resp.Status == http.StatusNotFound {
		resp.Header.Set("X-Backend-Timestamp", at.(string))
	}
	if o, ok := w.Object(name); ok && resp.OK() && req.Method == http.MethodPut && req.Header.Get(largeObject) != "" {
		o.Header.Set(largeObject, req.Header.Get(largeObject))
	}
	if exists && resp.OK() && (req.Method == http.MethodHead || req.Method == http.MethodGet) {
		resp.Header.Set("X-Backend-Timestamp", have.Header.Get("X-Timestamp"))
	}
	return resp
}

func refusedByLock(err error) *web.Response {
	resp := filtertest.Response(http.StatusForbidden, "")
	objectlock.SetRefusal(resp.Header, err)
	return resp
}

func (w *world) post(req *web.Request, h http.Header) *web.Response {
	if metaupdate.Requested(req.Header) {
		next := metaupdate.Merge(req.Header, metaupdate.Metadata(h))
		if !objectlock.IsLink(h) {
			if !metaupdate.Applies(req.Header, http.Header{"X-Backend-Timestamp": h["X-Timestamp"]}) {
				return filtertest.Response(http.StatusPreconditionFailed, "")
			}
			if err := objectlock.CheckChange(h, next, objectlock.BypassesGovernance(req.Header), w.clock.Now()); err != nil {
				return refusedByLock(err)
			}
		}
		next["X-Timestamp"] = h["X-Timestamp"]
		req = &web.Request{Header: next}
	}
	for name := range h {
		if name != "Etag" && name != "Content-Type" && name != largeObject && !strings.HasPrefix(name, "X-Object-Sysmeta-") {
			delete(h, name)
		}
	}
	for name, v := range req.Header {
		if strings.HasPrefix(name, "X-Object-") || name == "X-Delete-At" || name == "Cache-Control" {
			h[name] = v
		}
	}
	if h.Get("X-Timestamp") == "" {
		w.clock.Advance(time.Second)
		h.Set("X-Timestamp", swift.TimestampOf(w.clock.Now()).Internal())
	}
	if v := req.Header.Get("X-Timestamp"); v != "" {
		h.Set("X-Timestamp", v)
	}
	resp := filtertest.Response(http.StatusAccepted, "")
	for name, v := range h {
		if strings.HasPrefix(name, "X-Object-Sysmeta-") {
			resp.Header[name] = v
		}
	}
	return resp
}

// s3 sends a signed request and reads the response.
func (w *world) s3(method, path, body string, header ...string) filtertest.Result {
	w.t.Helper()
	req := filtertest.Request(method, path, header...)
	req.Host = "localhost"
	if method == http.MethodPut || method == http.MethodPost {
		req.Body, req.ContentLength = strings.NewReader(body), int64(len(body))
		req.Header.Set("Content-Length", "1") // only its presence matters
	}
	w.signer.Now = w.clock.Now()
	w.signer.Sign(req)
	got := filtertest.Do(w.h, req)
	h := http.Header{}
	for name, v := range got.Header {
		h.Set(name, v[0]) // S3 header names are lower case
	}
	got.Header = h
	return got
}

// ok is like s3, for requests that must succeed.
func (w *world) ok(method, path, body string, header ...string) filtertest.Result {
	w.t.Helper()
	got := w.s3(method, path, body, header...)
	if got.Status/100 != 2 {
		w.t.Fatalf("%s %s: %d %s", method, path, got.Status, got.Body)
	}
	return got
}

// fails sends a request and expects an error with the given code.
func (w *world) fails(code, method, path, body string, header ...string) {
	w.t.Helper()
	if got := w.s3(method, path, body, header...); !strings.Contains(got.Body, "<Code>"+code+"</Code>") {
		w.t.Errorf("%s %s %v: %d %s, want %s", method, path, header, got.Status, got.Body, code)
	}
}
