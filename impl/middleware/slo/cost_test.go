package slo

import (
	"context"
	"runtime"
	"strings"
	"testing"

	"apus/impl/middleware/filtertest"
	"apus/impl/web"
)

func TestManifestIsNotReadBeforeAuthorization(t *testing.T) {
	h := newStore().filter(t, "")
	for _, status := range []int{401, 403} {
		for _, query := range []string{"", "&heartbeat=on"} {
			const text = `[{"path":"/seg/a"}]`
			body := strings.NewReader(text)
			req := filtertest.Request("PUT", "/v1/a/c/o?multipart-manifest=put"+query)
			req.Body, req.ContentLength = body, int64(len(text))
			req.Authorize = func(context.Context, *web.Request) *web.Response { return web.NewResponse(status) }
			if got := filtertest.Do(h, req); got.Status != status || body.Len() != len(text) {
				t.Errorf("%q: %d with %d bytes left, want %d", query, got.Status, body.Len(), status)
			}
		}
	}
}

// Twenty rejected manifests of the maximum size allocate under 100 MiB, even without garbage
// collection.
func TestHostileManifestsAreCheap(t *testing.T) {
	const size, budget = 8 << 20, 5 << 20
	h := newStore().filter(t, "")
	for name, c := range map[string]struct{ head, unit string }{
		"numbers": {"[", "0,"}, "empty objects": {"[", "{},"}, "nesting": {"", "["}, "one nested list": {"[[", "0,"},
		"keys": {"[{", `"a":0,`}, "no list": {"{", `"a":0,`}, "white space": {"[", " "}, "one path": {`[{"path":"`, "a"},
		"ranges": {`[{"path":"/c/o","range":"`, "0-1,"}, "segments": {"[", `{"path":"/c/a"},`},
		"long keys": {"[", `{"path":"/c/a","` + strings.Repeat("k", 9000) + `":0},`},
		"UTF-16":    {"\xff\xfe[\x00", "0\x00,\x00"},
	} {
		text := c.head + strings.Repeat(c.unit, (size-len(c.head))/len(c.unit))
		req := filtertest.Request("PUT", "/v1/a/c/o?multipart-manifest=put")
		req.Body, req.ContentLength = strings.NewReader(text), int64(len(text))
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		got := filtertest.Do(h, req)
		runtime.ReadMemStats(&after)
		if used := after.TotalAlloc - before.TotalAlloc; got.Status != 400 && got.Status != 413 || used > budget {
			t.Errorf("%s: status %d, %d bytes allocated", name, got.Status, used)
		}
	}
}

func TestInlineSegmentsAreBounded(t *testing.T) {
	s := newStore()
	h := s.filter(t, "")
	s.put("/seg/a", "0123456789")
	for text, want := range map[string]int{
		strings.Repeat(`{"data":"YQ=="},`, maxInline):              201,
		strings.Repeat(`{"data":"YQ=="},`, maxInline+1):            413,
		` { "data" : "` + strings.Repeat("YWFh", 100_000) + `" },`: 201,
	} {
		if got := tryPutLarge(h, "/c/o", "["+text+`{"path":"/seg/a"}]`); got.Status != want {
			t.Errorf("%d bytes: %d %.100s, want %d", len(text), got.Status, got.Body, want)
		}
	}
}
