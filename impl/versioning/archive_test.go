package versioning_test

import (
	"net/http"
	"strings"
	"testing"

	"apus/impl/client/info"
	"apus/impl/client/metaupdate"
	"apus/impl/lib/quorum"
	"apus/impl/swift"
	"apus/impl/swift/objectlock"
	"apus/impl/versioning"
	"apus/impl/web"
)

// withCopy runs a test on the null version "a", which a failed PUT has archived at the path copied.
func withCopy(t *testing.T, test func(w *s3Fixture, copied string)) {
	w := newS3Fixture(t)
	w.play("off a on")
	w.s3("PUT", "c/o", "failed", "Etag", swift.EmptyMD5)
	test(w, hidden+"/"+w.Names(hidden)[0])
}

// replacesCopy reports whether req is a PUT that would replace the existing copy.
func (w *s3Fixture) replacesCopy(req *web.Request, copied string) bool {
	at, err := swift.ParseTimestamp(req.Header.Get("X-Timestamp"))
	_, exists := w.Object(copied)
	return exists && req.Method == http.MethodPut && strings.HasSuffix(req.Path, copied) && (err != nil || at.After(w.stamps["/a/"+copied]))
}

func lockRefusal() *web.Response {
	resp := web.NewResponse(http.StatusForbidden)
	objectlock.SetRefusal(resp.Header, objectlock.ErrLocked)
	return resp
}

func TestSlowSecondCopyLosesToDeletionOfNullVersion(t *testing.T) {
	withCopy(t, func(w *s3Fixture, copied string) {
		w.before(func(req *web.Request) bool { return w.replacesCopy(req, copied) }, func() { w.s3("DELETE", "c/o?version-id=null", "") })
		if w.play("b"); w.history() != "b" {
			w.t.Errorf("versions %q", w.history())
		}
	})
}

// The proxy refuses to replace the locked copy. A deletion that bypasses the lock precedes any further attempt.
func TestLockedCopyIsNotWrittenAgain(t *testing.T) {
	withCopy(t, func(w *s3Fixture, copied string) {
		refused := false
		w.intercept = func(req *web.Request, serve func() *web.Response) *web.Response {
			if w.replacesCopy(req, copied) {
				if !refused && req.Header.Get("X-Timestamp") != "" {
					refused = true
					return lockRefusal()
				}
				w.intercept = nil
				w.s3("DELETE", "c/o?version-id=null", "")
			}
			return serve()
		}
		w.play("b")
		if got := w.history(); w.intercept == nil || got != "b a" {
			w.t.Errorf("deleted %v, versions %q", w.intercept == nil, got)
		}
	})
}

func TestLockedVersionWithOtherDataIsNoCopy(t *testing.T) {
	withCopy(t, func(w *s3Fixture, copied string) {
		other, _ := w.Object(copied)
		other.Header.Set("Etag", swift.EmptyMD5)
		w.intercept = func(req *web.Request, serve func() *web.Response) *web.Response {
			if w.replacesCopy(req, copied) {
				return lockRefusal()
			}
			return serve()
		}
		if got := w.s3("PUT", "c/o", "b").Status; got != http.StatusServiceUnavailable || w.read() != "a" {
			w.t.Errorf("status %d, the object is %q", got, w.read())
		}
	})
}

// A proxy whose clock is ahead has deleted only the copy, through the Swift API.
func TestNullVersionIsArchivedOverTombstoneFromFastClock(t *testing.T) {
	withCopy(t, func(w *s3Fixture, copied string) {
		ahead := swift.TimestampOf(w.clock.Now().Add(quorum.MaxLead / 2)).Internal()
		w.do(204, "DELETE", copied, "", "X-Timestamp", ahead, swift.BackendAllowReservedNames, "true")
		if w.play("b"); w.history() != "b a" {
			w.t.Errorf("versions %q", w.history())
		}
	})
}

func TestLockedCopyGetsLaterTagsAndLifecycleMarks(t *testing.T) {
	for _, name := range []string{objectlock.TagsPrefix, metaupdate.LifecyclePrefix + "Last-Current"} {
		withCopy(t, func(w *s3Fixture, copied string) {
			plain, _ := w.Object("c/o")
			plain.Header.Set(name, "a=b")
			var value string
			w.intercept = func(req *web.Request, serve func() *web.Response) *web.Response {
				if w.replacesCopy(req, copied) {
					return lockRefusal()
				} else if req.Method == http.MethodPost && strings.HasSuffix(req.Path, copied) && metaupdate.Requested(req.Header) {
					value = metaupdate.Merge(req.Header, nil).Get(name)
				}
				return serve()
			}
			if w.play("b"); value != "a=b" || w.history() != "b a" {
				w.t.Errorf("%s is %q, versions %q", name, value, w.history())
			}
		})
	}
}

// A proxy whose clock is ahead has written the earlier copy, and the tags have changed since.
func TestNullVersionIsArchivedOverCopyFromFastClock(t *testing.T) {
	withCopy(t, func(w *s3Fixture, copied string) {
		ahead := swift.TimestampOf(w.clock.Now().Add(quorum.MaxLead / 2)).Internal()
		w.do(201, "PUT", copied, "a", "X-Timestamp", ahead, swift.BackendAllowReservedNames, "true")
		plain, _ := w.Object("c/o")
		plain.Header.Set(objectlock.TagsPrefix, "a=b")
		w.play("b")
		if got, _ := w.Object(copied); got.Header.Get(objectlock.TagsPrefix) != "a=b" {
			w.t.Errorf("the copy has %v", got.Header)
		}
	})
}

// A replica that was not read has a failed copy with the timestamp of the second one.
func TestRefusedSecondCopyIsRepeated(t *testing.T) {
	withCopy(t, func(w *s3Fixture, copied string) {
		plain, _ := w.Object("c/o")
		plain.Header.Set(objectlock.TagsPrefix, "a=b")
		copies := 0
		w.intercept = func(req *web.Request, serve func() *web.Response) *web.Response {
			if !w.replacesCopy(req, copied) {
				return serve()
			} else if copies++; copies <= 2 {
				return web.NewResponse(http.StatusAccepted)
			} else if req.Header.Get(swift.BackendRequireQuorum) == "" {
				w.t.Error("a copy on a single node would count as stored")
			}
			return serve()
		}
		w.play("b")
		if got, _ := w.Object(copied); got.Header.Get(objectlock.TagsPrefix) != "a=b" {
			w.t.Errorf("after %d attempts the copy has %v", copies, got.Header)
		}
	})
}

// The first copy can become a version while the second is stored, and a change of its ACL must then win.
func TestSecondCopyLosesToRewriteOfFirst(t *testing.T) {
	withCopy(t, func(w *s3Fixture, copied string) {
		first := w.stamps["/a/"+copied]
		w.play("b")
		if second := w.stamps["/a/"+copied]; !second.After(first) || !versioning.RewriteTimestamp(first, w.clock.Now()).After(second) {
			w.t.Errorf("the copies have %v and %v", first, second)
		}
	})
}

func TestSlowArchivingKeepsNewerNullVersion(t *testing.T) {
	for meanwhile, want := range map[string]string{"off b on c": "d c b", "off b": "d b", "off b on": "d b"} {
		w := newS3Fixture(t)
		w.play("off a on")
		w.before(func(req *web.Request) bool { return req.Query().Has("prefix") }, func() { w.play(meanwhile) })
		w.play("d")
		if got := w.s3("GET", "c/o?version-id=null", ""); got.Body != "b" || w.history() != want {
			t.Errorf("%s: the null version is %q (%d), and the versions are %q", meanwhile, got.Body, got.Status, w.history())
		}
	}
}

func TestSlowArchivingBySwiftKeepsNewerObject(t *testing.T) {
	w := newS3Fixture(t)
	w.play("off a on")
	w.before(func(req *web.Request) bool { return req.Method == http.MethodPut }, func() { w.play("off b on") })
	if w.act("swift", nil); w.history() != "new b a" {
		t.Errorf("the versions are %q", w.history())
	}
}

func TestSwiftWriteNeedsNoMajorityAfterArchiving(t *testing.T) {
	w := newS3Fixture(t)
	w.play("off a on")
	copied := false
	w.intercept = func(req *web.Request, serve func() *web.Response) *web.Response {
		if copied = copied || req.Method == http.MethodPut; copied && info.RequiresMajority(req) {
			return web.NewResponse(http.StatusServiceUnavailable)
		}
		return serve()
	}
	w.do(http.StatusCreated, "PUT", "c/o", "b")
}
