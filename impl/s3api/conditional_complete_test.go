package s3api

import (
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"apus/impl/middleware/filtertest"
	"apus/impl/swift"
	"apus/impl/swift/versioned"
	"apus/impl/web"
)

// createRace is a versioned bucket in which a CompleteMultipartUpload and a PutObject, both
// with If-None-Match: *, compete for one key.
type createRace struct {
	*world
	path, list string
	// acknowledged maps the version IDs of all 200 responses to their content.
	acknowledged map[string]string
}

func newCreateRace(t *testing.T) *createRace {
	w := newWorldUntracked(t, "", "bucket")
	w.ok("PUT", "/bucket?versioning", keepVersions)
	list, id := w.uploadParts("/bucket/key", nil, "part")
	return &createRace{w, "/bucket/key?uploadId=" + id, list, map[string]string{}}
}

func (r *createRace) create(method, path, body, content string) {
	r.clock.Advance(time.Second)
	if got := r.s3(method, path, body, "If-None-Match", "*"); got.Status == http.StatusOK {
		r.acknowledged[got.Header.Get("X-Amz-Version-Id")] = content
	}
}

func (r *createRace) complete() { r.create("POST", r.path, r.list, "part") }
func (r *createRace) put()      { r.create("PUT", "/bucket/key", "other", "other") }
func (r *createRace) abort()    { r.s3("DELETE", r.path, "") }

// overwrite stores a newer version without a condition.
func (r *createRace) overwrite() {
	r.clock.Advance(time.Second)
	r.ok("PUT", "/bucket/key", "newer")
}

// promote stores a version and deletes it, which makes the newest other version current.
func (r *createRace) promote() {
	r.clock.Advance(time.Second)
	id := r.ok("PUT", "/bucket/key", "newer").Header.Get("X-Amz-Version-Id")
	r.clock.Advance(time.Second)
	r.ok("DELETE", "/bucket/key?versionId="+id, "")
}

// crashingComplete sends a Complete whose storage requests fail after the PUT of the link.
func (r *createRace) crashingComplete() {
	r.before = func(req *web.Request) {
		if req.Method == http.MethodPut && req.Path == "/v1/a/bucket/key" {
			r.before = func(*web.Request) { r.Fail = func(*web.Request) int { return http.StatusServiceUnavailable } }
		}
	}
	r.complete()
	r.before, r.Fail = nil, nil
	r.clock.Advance(time.Hour)
}

// TestConditionalCompleteHasOneWinner fails or stalls each storage request of a Complete in turn.
func TestConditionalCompleteHasOneWinner(t *testing.T) {
	type step = func(*createRace)
	complete, put, abort, collect := (*createRace).complete, (*createRace).put, (*createRace).abort, (*createRace).collectOnce
	promote := (*createRace).promote
	faults := map[string]func(r *createRace, i int, others func()) bool{
		"crash": func(r *createRace, i int, others func()) bool {
			defer others()
			defer r.clock.Advance(time.Hour)
			return r.crashAt(i, r.complete)
		},
		"one failure": func(r *createRace, i int, others func()) bool {
			r.Fail = func(*web.Request) int {
				if i--; i == -1 {
					return http.StatusServiceUnavailable
				}
				return 0
			}
			r.complete()
			r.Fail = nil
			r.clock.Advance(time.Hour)
			others()
			return i < 0
		},
		"stall": func(r *createRace, i int, others func()) bool {
			return r.interleave(i, r.complete, func() {
				r.clock.Advance(time.Hour)
				others()
			})
		},
	}
	for fault, inject := range faults {
		for name, steps := range map[string][]step{
			"put":                 {put, complete},
			"put, abort":          {put, abort, complete},
			"abort, put":          {abort, put, complete},
			"put, collect":        {put, collect, complete},
			"put, abort, collect": {put, abort, collect, complete},
			"collect":             {collect, complete, put},
			"promote":             {promote, complete},
			"promote, abort":      {promote, abort, complete},
			"promote, collect":    {promote, collect, complete},
			"put, promote":        {put, promote, complete},
			"retry":               {complete},
			"crashing retry":      {(*createRace).crashingComplete, complete, put},
		} {
			t.Run(fault+"/"+name, func(t *testing.T) {
				filtertest.TrackBodies(t)
				synctest.Test(t, func(t *testing.T) {
					for i, reached := 0, true; reached && !t.Failed(); i++ {
						r := newCreateRace(t)
						reached = inject(r, i, func() {
							for _, step := range steps {
								step(r)
							}
						})
						r.complete()
						r.collect()
						for id, content := range r.acknowledged {
							if got := r.s3("GET", "/bucket/key?versionId="+id, ""); got.Body != content || len(r.acknowledged) > 1 {
								t.Errorf("at request %d: acknowledged %v; GET of %s: %d", i, r.acknowledged, id, got.Status)
							}
						}
					}
				})
			})
		}
	}
}

// A link whose PUT got 503 may be written later. The version is then current and must be kept.
func TestRetriedConditionalCompleteKeepsEarlierVersion(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for i, reached := 0, true; reached; i++ {
			r := newCreateRace(t)
			var link *web.Request
			r.Fail = func(req *web.Request) int {
				if req.Method != http.MethodPut || req.Path != "/v1/a/bucket/key" {
					return 0
				}
				link = filtertest.Request("PUT", req.Path)
				link.Header = req.Header.Clone()
				return http.StatusServiceUnavailable
			}
			r.complete()
			r.Fail = nil
			var id string
			reached = r.interleave(i, r.complete, func() {
				filtertest.Do(web.HandlerFunc(r.cluster), link)
				id = r.ok("GET", "/bucket/key", "").Header.Get("X-Amz-Version-Id")
				r.overwrite()
			})
			if r.collect(); reached {
				r.wantObject("/bucket/key?versionId="+id, "part")
			} else if n := len(r.Names(versioned.ContainerOf("bucket"))); n != 1 {
				t.Errorf("an undisturbed retry leaves %d versions", n)
			}
		}
	})
}

// newCreateRaceIn returns a race in a bucket with or without versioning.
func newCreateRaceIn(t *testing.T, versioned bool) *createRace {
	if versioned {
		return newCreateRace(t)
	}
	w := newWorldUntracked(t, "", "bucket")
	list, id := w.uploadParts("/bucket/key", nil, "part")
	return &createRace{w, "/bucket/key?uploadId=" + id, list, map[string]string{}}
}

// A majority read returns a write that only one replica has, and a later read may miss it. So a
// retry must not succeed because it sees the object, and must not replace the object either.
func TestConditionalCompleteInDoubtIsNotAcknowledged(t *testing.T) {
	const tags = `<Tagging><TagSet><Tag><Key>secret</Key><Value>yes</Value></Tag></TagSet></Tagging>`
	for name, observe := range map[string]func(*createRace){
		"retry": func(*createRace) {}, "abort": (*createRace).abort, "collect": (*createRace).collectOnce,
	} {
		for _, versioned := range []bool{false, true} {
			synctest.Test(t, func(t *testing.T) {
				r := newCreateRaceIn(t, versioned)
				r.crashingComplete() // the write is visible, and no quorum has acknowledged it
				r.ok("PUT", "/bucket/key?tagging", tags)
				observe(r)
				r.complete()
				r.complete()
				if len(r.acknowledged) > 0 {
					t.Errorf("%s, versioned=%v: acknowledged %v", name, versioned, r.acknowledged)
				}
				r.collect()
				r.wantObject("/bucket/key", "part")
				if got := r.ok("GET", "/bucket/key?tagging", "").Body; !strings.Contains(got, "secret") {
					t.Errorf("%s, versioned=%v: the tags are lost: %s", name, versioned, got)
				}
			})
		}
	}
}

// The collector acts on a record that it has read before a completion claimed the upload.
func TestCollectorDoesNotConfirmConditionalComplete(t *testing.T) {
	for _, versioned := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			for i, reached := 0, true; reached; i++ {
				r := newCreateRaceIn(t, versioned)
				r.ok("PUT", "/bucket/key", "old")
				r.Fail = func(q *web.Request) int { // the refused completion leaves its hint for the collector
					if q.Method == http.MethodDelete && !strings.HasPrefix(q.Path, "/v1/a/") {
						return http.StatusServiceUnavailable
					}
					return 0
				}
				r.complete()
				r.Fail = nil
				r.clock.Advance(time.Second)
				r.ok("DELETE", "/bucket/key", "")
				reached = r.interleave(i, r.collectOnce, r.crashingComplete)
				if r.complete(); reached && len(r.acknowledged) > 0 {
					t.Errorf("versioned=%v, collector interrupted at request %d: acknowledged %v", versioned, i, r.acknowledged)
				}
			}
		})
	}
}

func TestUnconditionalCompleteOnMinorityIsNotAcknowledged(t *testing.T) {
	for name, observe := range map[string]func(*createRace){
		"retry": func(*createRace) {}, "abort": (*createRace).abort, "collect": (*createRace).collectOnce,
	} {
		synctest.Test(t, func(t *testing.T) {
			r := newCreateRace(t)
			r.before = func(req *web.Request) {
				if req.Method == http.MethodPut && req.Path == "/v1/a/bucket/key" {
					r.before = func(*web.Request) { r.Fail = func(*web.Request) int { return http.StatusServiceUnavailable } }
				}
			}
			r.s3("POST", r.path, r.list)
			r.before, r.Fail = nil, nil
			r.clock.Advance(time.Hour)
			observe(r)
			writes := 0
			r.before = func(req *web.Request) {
				if req.Method == http.MethodPut && req.Header.Get(swift.BackendRequireQuorum) != "" {
					writes++
				}
			}
			// The two writes are those of the version and of the link.
			if ok := r.s3("POST", r.path, r.list).Status == http.StatusOK; ok != (writes == 2) || ok != (name == "retry") {
				t.Errorf("%s: acknowledged=%v after %d writes", name, ok, writes)
			}
			r.collect()
			r.wantObject("/bucket/key", "part")
			if n := len(r.Names(versioned.ContainerOf("bucket"))); n != 1 {
				t.Errorf("%s: %d versions", name, n)
			}
		})
	}
}
