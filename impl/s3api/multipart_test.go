package s3api

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"slices"
	"strings"
	"testing"
	"testing/iotest"
	"testing/synctest"
	"time"

	"apus/impl/client/info"
	"apus/impl/client/internalclient"
	"apus/impl/host"
	"apus/impl/middleware/filtertest"
	"apus/impl/multipart"
	"apus/impl/multipart/collector"
	"apus/impl/policy"
	"apus/impl/web"
)

// uploadState serves the account of upload records, with conditional writes.
func (w *world) uploadState(ctx context.Context, req *web.Request) *web.Response {
	match, none := req.Header.Get("X-Backend-If-Match"), req.Header.Get("X-Backend-If-None-Match")
	if match+none != "" {
		if w.noSwaps {
			return filtertest.Response(http.StatusNotImplemented, "")
		}
		head := w.Store.Serve(ctx, filtertest.Request("HEAD", req.Path))
		head.Discard()
		if none != "" && head.OK() || match != "" && web.BareETag(match) != head.Header.Get("Etag") {
			return filtertest.Response(http.StatusPreconditionFailed, "")
		}
	}
	return w.Store.Serve(ctx, req)
}

const testGrace = time.Hour

// daemonStore is the store of a daemon, whose pipeline has no filters.
func (w *world) daemonStore() *multipart.Store {
	return collector.NewStore(internalclient.New(web.HandlerFunc(w.cluster), internalclient.Config{Clock: w.clock}), w.clock, policy.Default())
}

// collectOnce runs the collector once, then lets a grace period pass.
func (w *world) collectOnce() {
	h := &host.Host{Clock: w.clock, Log: slog.New(slog.DiscardHandler)}
	_ = collector.New(h, w.daemonStore(), collector.Config{Grace: testGrace, ReclaimAge: 7 * day}).Once(context.Background())
	w.clock.Advance(testGrace)
}

func (w *world) collect() {
	for range 3 {
		w.collectOnce()
	}
}

func (w *world) wantParts(data ...string) {
	w.t.Helper()
	got := w.Data("bucket+segments")
	slices.Sort(got)
	slices.Sort(data)
	if !slices.Equal(got, data) {
		w.t.Errorf("the parts container has %q (%q), want %q", got, w.Names("bucket+segments"), data)
	}
}

func (w *world) wantObject(path, data string) {
	w.t.Helper()
	if got := w.s3("GET", path, ""); got.Status != http.StatusOK || got.Body != data {
		w.t.Errorf("GET %s: %d %q, want %q", path, got.Status, got.Body, data)
	}
}

// uploadModes runs a test with both kinds of part names, with and without conditional writes and
// versioning. The bucket has the object "key" with the content "old".
func uploadModes(t *testing.T, test func(t *testing.T, fresh func() *world)) {
	for _, mode := range []int{0b000, 0b011, 0b101, 0b110} { // all pairs
		immutable, noSwaps, versioned := mode&1 != 0, mode&2 != 0, mode&4 != 0
		t.Run(fmt.Sprintf("immutable=%v,noSwaps=%v,versioned=%v", immutable, noSwaps, versioned), func(t *testing.T) {
			filtertest.TrackBodies(t)
			synctest.Test(t, func(t *testing.T) {
				test(t, func() *world {
					w := newWorldUntracked(t, fmt.Sprint("min_segment_size = 1\nimmutable_parts = ", immutable), "bucket")
					if w.noSwaps = noSwaps; versioned {
						w.ok("PUT", "/bucket?versioning", keepVersions)
					}
					w.ok("PUT", "/bucket/key", "old")
					return w
				})
			})
		})
	}
}

// interleave runs inner before the i-th storage request of outer. It reports whether there was one.
func (w *world) interleave(i int, outer, inner func()) (reached bool) {
	w.before = func(*web.Request) {
		if i--; i < 0 {
			w.before, reached = nil, true
			inner()
			w.clock.Advance(time.Second)
		}
	}
	w.clock.Advance(time.Second)
	outer()
	w.before = nil
	return reached
}

func (w *world) versionCount() int {
	return strings.Count(w.ok("GET", "/bucket?versions", "").Body, "<Version>")
}

// Other requests repeat the completion and delete its object, before the request that has written the object responds.
func TestCompletionThatHasTakenEffectSucceeds(t *testing.T) {
	uploadModes(t, func(t *testing.T, fresh func() *world) {
		for i := 0; ; i++ {
			w := fresh()
			list, id := w.uploadParts("/bucket/key", nil, "new")
			var completed filtertest.Result
			tookEffect := false
			others := func() {
				if tookEffect = w.s3("GET", "/bucket/key", "").Body == "new"; tookEffect {
					w.s3("POST", "/bucket/key?uploadId="+id, list)
					w.ok("DELETE", "/bucket/key", "")
					w.collect()
				}
			}
			if !w.interleave(i, func() { completed = w.s3("POST", "/bucket/key?uploadId="+id, list) }, others) {
				break
			}
			if tookEffect && completed.Status != 200 {
				t.Fatalf("at request %d: Complete %d %s", i, completed.Status, completed.Body)
			}
		}
	})
}

func TestCompleteAndAbortHaveOneWinner(t *testing.T) {
	uploadModes(t, func(t *testing.T, fresh func() *world) {
		for _, abortInside := range []bool{true, false} {
			for i := 0; ; i++ {
				w := fresh()
				list, id := w.uploadParts("/bucket/key", nil, "new")
				var completed, aborted filtertest.Result
				outer := func() { completed = w.s3("POST", "/bucket/key?uploadId="+id, list) }
				inner := func() { aborted = w.s3("DELETE", "/bucket/key?uploadId="+id, "") }
				if !abortInside {
					outer, inner = inner, outer
				}
				if !w.interleave(i, outer, inner) {
					break
				}
				// Without conditional writes both win if one stalls between its read and its write.
				if won := completed.Status == 200; won == (aborted.Status == 204) && !(won && w.noSwaps) {
					t.Fatalf("at request %d: Complete %d %s, Abort %d %s", i, completed.Status, completed.Body, aborted.Status, aborted.Body)
				}
				w.collect()
				if completed.Status == 200 {
					w.wantObject("/bucket/key", "new")
					w.wantParts("new")
				} else {
					w.wantObject("/bucket/key", "old")
					w.wantParts()
				}
			}
		}
	})
}

func TestConcurrentCompletesCreateOneVersion(t *testing.T) {
	uploadModes(t, func(t *testing.T, fresh func() *world) {
		for i := 0; ; i++ {
			w := fresh()
			list, id := w.uploadParts("/bucket/key", nil, "new")
			var got []filtertest.Result
			complete := func() { got = append(got, w.s3("POST", "/bucket/key?uploadId="+id, list)) }
			if !w.interleave(i, complete, complete) {
				break
			}
			const version = "X-Amz-Version-Id"
			if a, b := got[0].Header.Get(version), got[1].Header.Get(version); a != b || w.versionCount() > 2 || got[0].Status != 200 || got[1].Status != 200 {
				t.Fatalf("at request %d: %v, %d versions", i, got, w.versionCount())
			}
			w.collect()
			w.wantObject("/bucket/key", "new")
		}
	})
}

// crashAt fails the i-th and all later storage requests of op. It reports whether there was one.
func (w *world) crashAt(i int, op func()) (crashed bool) {
	w.Fail = func(*web.Request) int {
		if i--; i >= 0 {
			return 0
		}
		crashed = true
		return http.StatusServiceUnavailable
	}
	w.clock.Advance(time.Second)
	op()
	w.Fail = nil
	w.clock.Advance(time.Second)
	return crashed
}

func TestCompleteIsRepeatedAfterCrash(t *testing.T) {
	uploadModes(t, func(t *testing.T, fresh func() *world) {
		for _, overwrite := range []bool{false, true} {
			for i := 0; ; i++ {
				w := fresh()
				list, id := w.uploadParts("/bucket/key", nil, "new")
				crashed := w.crashAt(i, func() { w.s3("POST", "/bucket/key?uploadId="+id, list) })
				want, versions := "new", 2
				if overwrite && w.ok("GET", "/bucket/key", "").Body == "new" {
					want, versions = "newer", 3
					w.ok("PUT", "/bucket/key", want)
					w.clock.Advance(time.Second)
				}
				id1 := w.ok("POST", "/bucket/key?uploadId="+id, list).Header.Get("X-Amz-Version-Id")
				w.collect()
				w.wantObject("/bucket/key", want)
				if id1 != "" {
					w.wantObject("/bucket/key?versionId="+id1, "new")
				}
				if n := w.versionCount(); n > 1 && (n != versions || id1 == "") {
					t.Fatalf("at request %d: %d versions, id %q", i, n, id1)
				}
				if !crashed {
					break
				}
			}
		}
	})
}

// After a crash the collector leaves an object, an upload that can still be aborted, or nothing.
func TestCollectorFinishesAfterCrash(t *testing.T) {
	uploadModes(t, func(t *testing.T, fresh func() *world) {
		for _, method := range []string{"POST", "DELETE"} {
			for i, crashed := 0, true; crashed; i++ {
				w := fresh()
				_, other := w.uploadParts("/bucket/other", nil) // creates the queue
				w.ok("DELETE", "/bucket/other?uploadId="+other, "")
				list, id := w.uploadParts("/bucket/key", nil, "new")
				w.ok("PUT", "/bucket/key?partNumber=2&uploadId="+id, "left out")
				crashed = w.crashAt(i, func() { w.s3(method, "/bucket/key?uploadId="+id, list) })
				w.collect()
				if strings.Contains(w.ok("GET", "/bucket?uploads", "").Body, "<Key>key<") {
					w.wantObject("/bucket/key", "old")
					w.wantParts("", "new", "left out")
					w.s3("DELETE", "/bucket/key?uploadId="+id, "")
					w.collect()
				}
				if strings.Contains(fmt.Sprint(w.Data("bucket"), w.Data("\x00versions\x00bucket")), "+segments/key/") { // there is a manifest
					w.wantParts("new")
				} else {
					w.wantParts()
				}
			}
		}
	})
}

// lateBody runs a function before it returns its first byte.
type lateBody struct {
	io.Reader
	first func()
}

func (b *lateBody) Read(p []byte) (int, error) {
	if first := b.first; first != nil {
		b.first = nil
		first()
	}
	return b.Reader.Read(p)
}

// bufferBodies calls during when the next part has reached the cluster and its body has not.
func (w *world) bufferBodies(during func()) {
	w.before = func(r *web.Request) {
		if r.Method != http.MethodPut || !strings.Contains(r.Path, "+segments/") {
			return
		}
		w.before = nil
		text, err := io.ReadAll(&lateBody{r.Body, during})
		if r.Body = strings.NewReader(string(text)); err != nil {
			r.Body = iotest.ErrReader(err)
		}
	}
}

func TestLatePartLeavesObjectUnchanged(t *testing.T) {
	uploadModes(t, func(t *testing.T, fresh func() *world) {
		for _, header := range [][]string{nil, {copySource, "/bucket/source"}} {
			w := fresh()
			w.ok("PUT", "/bucket/source", "late")
			list, id := w.uploadParts("/bucket/key", nil, "new")
			w.bufferBodies(func() { w.ok("POST", "/bucket/key?uploadId="+id, list) })
			body := "late"
			if header != nil {
				body = ""
			}
			w.fails("NoSuchUpload", "PUT", "/bucket/key?partNumber=1&uploadId="+id, body, header...)
			w.wantObject("/bucket/key", "new")
			w.collect()
			w.wantParts("new")
		}
	})
}

// Complete or Abort runs before each storage request of an UploadPart that replaces a part.
func TestPartRacesWithClose(t *testing.T) {
	uploadModes(t, func(t *testing.T, fresh func() *world) {
		for _, method := range []string{"POST", "DELETE"} {
			for i := 0; ; i++ {
				w := fresh()
				list, id := w.uploadParts("/bucket/key", nil, "new")
				var closed filtertest.Result
				if !w.interleave(i, func() { w.s3("PUT", "/bucket/key?partNumber=1&uploadId="+id, "late") },
					func() { closed = w.s3(method, "/bucket/key?uploadId="+id, list) }) {
					break
				}
				w.collect()
				switch closed.Status {
				case 200:
					w.wantObject("/bucket/key", "new")
					w.wantParts("new")
				case 204:
					w.wantParts()
				default:
					w.wantObject("/bucket/key", "old")
					w.ok("DELETE", "/bucket/key?uploadId="+id, "")
				}
			}
		}
	})
}

func TestRefusedCompleteLeavesUploadOpen(t *testing.T) {
	uploadModes(t, func(t *testing.T, fresh func() *world) {
		for _, method := range []string{"POST", "DELETE"} {
			w := fresh()
			list, id := w.uploadParts("/bucket/key", nil, "new")
			path := "/bucket/key?uploadId=" + id
			w.fails("InvalidPart", "POST", path, strings.Replace(list, "<PartNumber>1<", "<PartNumber>2<", 1))
			w.Fail = func(r *web.Request) int {
				if r.Method == http.MethodPut && r.Path == "/v1/a/bucket/key" {
					return http.StatusPreconditionFailed
				}
				return 0
			}
			w.fails("PreconditionFailed", "POST", path, list, "If-None-Match", "*")
			w.Fail = nil
			w.clock.Advance(time.Second)
			w.ok("PUT", path+"&partNumber=2", "more")
			if w.ok(method, path, list); method == "DELETE" {
				w.wantParts()
			} else {
				w.wantObject("/bucket/key", "new")
			}
		}
	})
}

func TestPartsOfReplacedObjectsAreCollected(t *testing.T) {
	for name, replace := range map[string]func(w *world){
		"PutObject":    func(w *world) { w.ok("PUT", "/bucket/key", "plain") },
		"CopyObject":   func(w *world) { w.ok("PUT", "/bucket/key", "", copySource, "/bucket/source") },
		"DeleteObject": func(w *world) { w.ok("DELETE", "/bucket/key", "") },
		"Swift PUT":    func(w *world) { filtertest.Do(w.h, filtertest.Request("PUT", "/v1/a/bucket/key")) },
		"Swift DELETE": func(w *world) { filtertest.Do(w.h, filtertest.Request("DELETE", "/v1/a/bucket/key")) },
		"no hint": func(w *world) {
			w.cluster(context.Background(), filtertest.Request("PUT", "/v1/a/bucket/key")).Discard()
		},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t, "min_segment_size = 1\nimmutable_parts = yes", "bucket")
			w.ok("PUT", "/bucket/source", "source")
			w.upload("/bucket/key", nil, "one", "two")
			w.collect()
			w.wantParts("one", "two")
			replace(w)
			w.collectOnce()
			w.wantParts("one", "two") // until the grace period has passed
			w.collectOnce()
			w.wantParts()
		})
	}
}

// forgetUploads deletes all records, as if an earlier release had written the objects.
func (w *world) forgetUploads() {
	store := w.daemonStore()
	for _, shard := range []byte(multipart.Shards) {
		p := multipart.RecordContainer(shard)
		for row := range store.List(context.Background(), p, "") {
			filtertest.Do(w.Store, filtertest.Request("DELETE", "/v1"+p.String()+"/"+row.Name))
		}
	}
}

func TestUploadsWithoutRecord(t *testing.T) {
	for _, running := range []bool{false, true} {
		t.Run(fmt.Sprint("collector=", running), func(t *testing.T) {
			w := newWorld(t, "", "bucket", "archive")
			for _, key := range []string{"deleted", "overwritten", "moved", "live"} {
				w.upload("/bucket/"+key, nil, key)
			}
			w.uploadParts("/bucket/open", nil, "open")
			w.forgetUploads()
			if running {
				w.collectOnce()
			}
			w.ok("DELETE", "/bucket/deleted", "")
			w.ok("PUT", "/bucket/overwritten", "plain")
			w.ok("PUT", "/archive?versioning", keepVersions)
			filtertest.Do(w.h, filtertest.Request("COPY", "/v1/a/bucket/moved?multipart-manifest=get", "Destination", "archive/renamed"))
			w.ok("DELETE", "/archive/renamed", "") // only an old version refers to the parts
			filtertest.Do(w.h, filtertest.Request("DELETE", "/v1/a/bucket/moved"))
			if running {
				w.collect()
			}
			w.wantParts("overwritten", "moved", "live", "open", "")
			found, err := collector.Audit(context.Background(), w.daemonStore(), "a", "")
			if err != nil || len(found) != 1 || found[0].Key != "overwritten" {
				t.Fatalf("the audit finds %v, %v", found, err)
			}
			if freed, err := collector.RemoveOrphans(context.Background(), w.daemonStore(), nil, found); freed.Parts != 0 || err != nil {
				t.Errorf("deleted after one check: %v, %v", freed, err)
			}
			if _, err := collector.RemoveOrphans(context.Background(), w.daemonStore(), found, found); err != nil {
				t.Fatal(err)
			}
			w.wantParts("moved", "live", "open", "")
		})
	}
}

func TestSharedPartsAreKept(t *testing.T) {
	for _, deleted := range []string{"key", "copy"} {
		t.Run(deleted, func(t *testing.T) {
			w := newWorld(t, "", "bucket")
			w.upload("/bucket/key", nil, "part")
			filtertest.Do(w.h, filtertest.Request("COPY", "/v1/a/bucket/key?multipart-manifest=get", "Destination", "bucket/copy"))
			w.ok("DELETE", "/bucket/"+deleted, "")
			w.collect()
			w.wantParts("part")
		})
	}
}

// A manifest that no primary node has, not even as a tombstone, may be on handoff nodes.
func TestPartsOfMissingManifestAreKept(t *testing.T) {
	w := newWorld(t, "", "bucket")
	w.upload("/bucket/key", nil, "part")
	filtertest.Do(w.Store, filtertest.Request("DELETE", "/v1/a/bucket/key"))
	w.collect()
	w.wantParts("part")
	w.clock.Advance(7 * day)
	w.collect()
	w.wantParts()
}

func TestDeleteRacesWithPut(t *testing.T) {
	filtertest.TrackBodies(t)
	for i := 0; ; i++ {
		w := newWorldUntracked(t, "", "bucket")
		w.upload("/bucket/key", nil, "part")
		if !w.interleave(i, func() { w.ok("DELETE", "/bucket/key", "") }, func() { w.ok("PUT", "/bucket/key", "plain") }) {
			break
		}
		w.collect()
		w.wantParts()
	}
}

func TestDeletingVersionsTakesLinearWork(t *testing.T) {
	filtertest.TrackBodies(t)
	requests := func(versions int) int {
		w := newWorldUntracked(t, "", "bucket")
		w.ok("PUT", "/bucket?versioning", keepVersions)
		var ids []string
		for range versions {
			list, id := w.uploadParts("/bucket/key", nil, "part")
			ids = append(ids, w.ok("POST", "/bucket/key?uploadId="+id, list).Header.Get("X-Amz-Version-Id"))
		}
		w.collect()
		w.Log = nil
		for _, id := range ids {
			w.ok("DELETE", "/bucket/key?versionId="+id, "")
		}
		w.collect()
		w.wantParts()
		return len(w.Log)
	}
	if few, many := requests(5), requests(50); many > 11*few {
		t.Errorf("%d requests for 5 versions, %d for 50", few, many)
	}
}

func TestUploadContinuesAfterObjectLockIsEnabled(t *testing.T) {
	w := newWorld(t, "min_segment_size = 1", "bucket")
	w.ok("PUT", "/bucket?versioning", keepVersions)
	list, id := w.uploadParts("/bucket/key", nil, "new")
	_, aborted := w.uploadParts("/bucket/aborted", nil, "aborted")
	w.ok("PUT", "/bucket?object-lock", "<ObjectLockConfiguration><ObjectLockEnabled>Enabled</ObjectLockEnabled></ObjectLockConfiguration>")
	w.uploadParts("/bucket/b", nil)
	uploads := w.ok("GET", "/bucket?uploads", "").Body
	if a, b, c := strings.Index(uploads, ">aborted<"), strings.Index(uploads, ">b<"), strings.Index(uploads, "<Key>key<"); a < 0 || b < a || c < b {
		t.Errorf("the uploads are %s", uploads)
	}
	etag := w.ok("PUT", "/bucket/key?partNumber=1&uploadId="+id, "again").Header.Get("Etag")
	w.fails("InvalidPart", "POST", "/bucket/key?uploadId="+id, list)
	list = "<CompleteMultipartUpload><Part><PartNumber>1</PartNumber><ETag>" + etag + "</ETag></Part></CompleteMultipartUpload>"
	if parts := w.ok("GET", "/bucket/key?uploadId="+id, "").Body; strings.Count(parts, "<Part>") != 1 || !strings.Contains(parts, "<Size>5<") {
		t.Errorf("the parts are %s", parts)
	}
	w.ok("DELETE", "/bucket/aborted?uploadId="+aborted, "")
	w.ok("POST", "/bucket/key?uploadId="+id, list)
	w.collect()
	w.wantObject("/bucket/key", "again")
	w.wantParts("again")
}

func TestUploadsAreReadFromMajority(t *testing.T) {
	w := newWorld(t, "", "bucket")
	list, id := w.uploadParts("/bucket/key", nil, "part")
	w.before = func(r *web.Request) {
		_, p, _ := r.Swift()
		if read := r.Method == http.MethodGet || r.Method == http.MethodHead && p.IsObject(); read && p.Container == "bucket+segments" && r.Header.Get(info.MajorityHeader) == "" {
			t.Errorf("%s %s reads one replica", r.Method, r.Path)
		}
	}
	w.ok("GET", "/bucket?uploads", "")
	w.ok("GET", "/bucket/key?uploadId="+id, "")
	w.ok("POST", "/bucket/key?uploadId="+id, list)
}

func TestNullVersionKeepsPartsUntilItIsReplaced(t *testing.T) {
	w := newWorld(t, "", "bucket")
	w.upload("/bucket/key", nil, "part")
	w.forgetUploads()
	w.ok("PUT", "/bucket?versioning", keepVersions)
	w.ok("DELETE", "/bucket/key", "")
	w.collect()
	w.wantObject("/bucket/key?versionId=null", "part")
	w.ok("PUT", "/bucket?versioning", strings.Replace(keepVersions, "Enabled", "Suspended", 1))
	w.ok("DELETE", "/bucket/key", "")
	w.collect()
	w.wantParts()
}
