package versioning_test

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"apus/impl/middleware/filtertest"
	"apus/impl/swift"
	"apus/impl/web"
)

// withTombstones makes a store report when an object was deleted, as object servers do.
func withTombstones(store web.Handler) web.Handler {
	var deleted sync.Map
	return web.HandlerFunc(func(ctx context.Context, req *web.Request) *web.Response {
		resp := store.Serve(ctx, req)
		if at := req.Header.Get("X-Timestamp"); req.Method == http.MethodDelete && at != "" && resp.Status < 500 {
			deleted.Store(req.Path, at)
		} else if at, ok := deleted.Load(req.Path); ok && resp.Status == http.StatusNotFound {
			resp.Header.Set(swift.BackendTimestamp, at.(string))
		}
		return resp
	})
}

// noncurrent lists the versions page by page, and returns the IDs of those that are not the latest.
func (w *s3Fixture) noncurrent(s3 bool, query string) (ids []string) {
	for marker := ""; ; {
		req := request("GET", "c?versions&"+query+marker, "")
		req.Meta.S3Versioning = s3
		var rows []struct {
			Name   string
			ID     string `json:"version_id"`
			Latest bool   `json:"is_latest"`
		}
		if got := filtertest.Do(w.h, req); json.Unmarshal([]byte(got.Body), &rows) != nil {
			w.t.Errorf("the listing has status %d: %s", got.Status, got.Body)
		}
		if len(rows) == 0 {
			return ids
		}
		for _, row := range rows {
			if marker = "&marker=" + row.Name + "&version_marker=" + row.ID; !row.Latest {
				ids = append(ids, row.ID)
			}
		}
	}
}

func TestNewVersionIsNeverListedAsNoncurrent(t *testing.T) {
	for _, before := range []string{"", "a", "a b", "a -", "off a on", "a off b on"} {
		for _, writes := range []string{"x", "-", "x y", "x -", "- x"} {
			synctest.Test(t, func(t *testing.T) {
				for seed := range uint64(48) {
					w := newS3Fixture(t)
					w.play(before)
					var written, noncurrent []string
					w.interleave(seed, func() { written = w.play(writes) }, func() { noncurrent = w.noncurrent(seed < 24, fmt.Sprint("limit=", 1+seed%3)) })
					require.NotContains(t, noncurrent, written[len(written)-1], "%q, then %q, seed %d:\n%s", before, writes, seed, strings.Join(w.Log, "\n"))
				}
			})
		}
	}
}

func TestRestoredVersionIsLatestOnAnyPage(t *testing.T) {
	for _, history := range []string{"a b c", "a b -", "a - b"} {
		w := newS3Fixture(t)
		ids := w.play(history)
		require.Subset(t, w.noncurrent(false, "limit=1&reverse=on"), ids[:2], history)
		w.clock.Advance(time.Minute)
		w.do(201, "PUT", "c/o?version-id="+ids[0], "")
		for _, query := range []string{"limit=1", "limit=2", "limit=9", "path=other", "limit=1&reverse=on"} {
			require.ElementsMatch(t, ids[1:], w.noncurrent(false, query), "Swift: %s, %s", history, query)
		}
		require.ElementsMatch(t, ids[1:], w.noncurrent(true, "limit=1"), history)
	}
}

// A write that has stored its version may still move the link, or never.
func TestUnfinishedWriteLeavesTwoLatestVersions(t *testing.T) {
	for _, history := range []string{"a b", "a -"} {
		for _, s3 := range []bool{false, true} {
			synctest.Test(t, func(t *testing.T) {
				w := newS3Fixture(t)
				ids, failing := w.play(history), []string{"PUT"}
				w.intercept = func(req *web.Request, serve func() *web.Response) *web.Response {
					if req.Path == "/v1/a/c/o" && slices.Contains(failing, req.Method) {
						return web.NewResponse(http.StatusServiceUnavailable)
					}
					return serve()
				}
				unfinished := w.play("x")[0]
				require.Equal(t, ids[:1], w.noncurrent(s3, "limit=1"))
				failing = []string{"HEAD"}
				require.Subset(t, ids[:1], w.noncurrent(s3, "limit=1"), "while the key cannot be read")
				failing = nil
				w.clock.Advance(25 * time.Hour)
				require.Equal(t, []string{unfinished, ids[0]}, w.noncurrent(s3, "limit=1"))
			})
		}
	}
}

func TestListingReadsNoIdleKey(t *testing.T) {
	w := newS3Fixture(t)
	for i := range 20 {
		if w.s3("PUT", fmt.Sprint("c/", i/2), "data"); i%3 == 0 {
			w.s3("DELETE", fmt.Sprint("c/", i/2), "")
		}
	}
	w.clock.Advance(time.Minute)
	w.Log = nil
	w.s3("GET", "c?versions", "")
	w.do(200, "GET", "c?versions", "")
	require.Len(t, w.Log, 4, "each reads the two containers")
}

// The bucket lists the plain object that a write has replaced, because the row of the link is in async_pending.
func TestListingContinuesAfterNullVersionWithStaleRow(t *testing.T) {
	for _, history := range []string{"off a on", "old off a on"} {
		w := newS3Fixture(t)
		w.play(history)
		var stale string
		w.intercept = func(req *web.Request, serve func() *web.Response) *web.Response {
			if req.Method != http.MethodGet || req.Path != "/v1/a/c" || req.Query().Get("marker") != "" {
				return serve()
			}
			if stale == "" {
				text, _ := serve().ReadAll(1 << 20)
				stale = string(text)
			}
			return filtertest.Response(http.StatusOK, stale)
		}
		w.s3("GET", "c?versions", "")
		w.play("b")
		list := func(query string) (ids []string) {
			var rows []struct {
				ID string `json:"version_id"`
			}
			require.NoError(t, json.Unmarshal([]byte(w.s3("GET", "c?versions"+query, "").Body), &rows))
			for _, row := range rows {
				ids = append(ids, row.ID)
			}
			return ids
		}
		all := list("")
		require.Equal(t, 1, slices.Index(all, "null"), history)
		require.Len(t, all, len(strings.Fields(history))-1, history)
		for _, limit := range []string{"1", "2", "9"} {
			require.ElementsMatch(t, all[2:], list("&marker=o&version_marker=null&limit="+limit), "%s, limit %s", history, limit)
		}
	}
}
