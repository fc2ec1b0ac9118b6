package symlink

import (
	"context"
	"crypto/md5"
	"encoding/hex"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"

	"apus/impl/middleware/filtertest"
	"apus/impl/swift"
	"apus/impl/swift/linkmeta"
	"apus/impl/web"
)

// store is a fake proxy without filters. It calls Authorize and stores the objects that it
// receives.
type store struct {
	objects map[string]*blob
	log     []string       // "METHOD path?query"
	seen    []*web.Request // with their headers as received
	open    int
	maxOpen int // maximum number of bodies open at once
}

type blob struct {
	data   string
	header http.Header
}

// newFixture returns a store and the filter in front of it, and enables body tracking.
func newFixture(t *testing.T, options string) (*store, web.Handler) {
	t.Helper()
	filtertest.TrackBodies(t)
	s := &store{objects: map[string]*blob{}}
	f, _ := filtertest.Filter(t, New, nil, options, nil)
	return s, f(s)
}

func hexMD5(s string) string { sum := md5.Sum([]byte(s)); return hex.EncodeToString(sum[:]) }

// put stores an object under /v1/a. Headers are name, value pairs.
func (s *store) put(name, data string, header ...string) {
	s.objects["/v1/a"+name] = &blob{data, pairs(header)}
}

// link stores a dynamic link, or a static one with an etag.
func (s *store) link(name, target, etag string, header ...string) {
	h := append([]string{linkmeta.StoredTarget, target}, header...)
	if etag != "" {
		h = append(h, linkmeta.StoredEtag, etag, linkmeta.StoredBytes, "1")
	}
	s.put(name, "", h...)
}

func pairs(header []string) http.Header {
	h := http.Header{"Content-Type": {"text/plain"}}
	for i := 0; i+1 < len(header); i += 2 {
		h.Set(header[i], header[i+1])
	}
	return h
}

func (s *store) Serve(ctx context.Context, req *web.Request) *web.Response {
	line := req.Method + " " + req.Path
	if req.RawQuery != "" {
		line += "?" + req.RawQuery
	}
	seen := *req
	seen.Header = req.Header.Clone()
	s.log, s.seen = append(s.log, line), append(s.seen, &seen)
	if req.Authorize != nil {
		if denial := req.Authorize(ctx, req); denial != nil {
			return denial
		}
	}
	if strings.Contains(req.Path, "\x00") && req.Header.Get(swift.BackendAllowReservedNames) == "" {
		return filtertest.Response(http.StatusPreconditionFailed, "reserved")
	}
	o := s.objects[req.Path]
	switch {
	case req.Method == http.MethodPut:
		body, _ := io.ReadAll(req.Body)
		s.objects[req.Path] = &blob{string(body), req.Header.Clone()}
		return filtertest.Response(http.StatusCreated, "", "Etag", hexMD5(string(body)))
	case o == nil:
		return filtertest.Response(http.StatusNotFound, "<html>gone</html>")
	case req.Method == http.MethodPost:
		return filtertest.Response(http.StatusAccepted, "<html>accepted</html>", flat(o.header)...)
	}
	return s.read(req, o)
}

func flat(h http.Header) (out []string) {
	for name, v := range h {
		out = append(out, name, v[0])
	}
	return out
}

func (s *store) read(req *web.Request, o *blob) *web.Response {
	h := o.header.Clone()
	h.Set("Etag", hexMD5(o.data))
	resp := &web.Response{Status: http.StatusOK, Header: h, Body: http.NoBody, ContentLength: int64(len(o.data))}
	if req.Method == http.MethodGet {
		s.open++
		s.maxOpen = max(s.maxOpen, s.open)
		resp.Body = web.Track("store", &handle{strings.NewReader(o.data), s})
	}
	return web.Conditional(req, resp, web.ConditionalOptions{})
}

type handle struct {
	io.Reader
	s *store
}

func (h *handle) Close() error { h.s.open--; return nil }

// stored returns one header of an object under /v1/a.
func (s *store) stored(t *testing.T, name, header string) string {
	t.Helper()
	o := s.objects["/v1/a"+name]
	if o == nil {
		t.Fatalf("%s is not stored", name)
	}
	return o.header.Get(header)
}

func (s *store) takeLog() string {
	out := strings.Join(s.log, "\n")
	s.log, s.seen = nil, nil
	return out
}

// allowPrefix returns an Authorize function that allows only paths with the given prefix.
func allowPrefix(prefix string) func(context.Context, *web.Request) *web.Response {
	return func(_ context.Context, req *web.Request) *web.Response {
		if strings.HasPrefix(req.Path, prefix) {
			return nil
		}
		return filtertest.Response(http.StatusForbidden, fmt.Sprintf("not %s", req.Path))
	}
}
