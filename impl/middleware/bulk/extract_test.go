package bulk

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"net/http"
	"reflect"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/iotest"
	"testing/synctest"
	"time"

	"apus/impl/middleware/filtertest"
	"apus/impl/swift"
	"apus/impl/web"
)

// proxy is a fake proxy that records its requests.
type proxy struct {
	mu       sync.Mutex
	rules    map[string]int // status by "METHOD path"
	log      []string       // "METHOD path"
	requests []*web.Request
	bodies   map[string]string
	delay    time.Duration
}

func (p *proxy) Serve(_ context.Context, req *web.Request) *web.Response {
	time.Sleep(p.delay)
	p.mu.Lock()
	defer p.mu.Unlock()
	line := req.Method + " " + req.Path
	p.log, p.requests = append(p.log, line), append(p.requests, req)
	status, hasRule := p.rules[line]
	if !hasRule {
		status = map[string]int{"HEAD": 404, "PUT": 201, "DELETE": 204}[req.Method]
	}
	if status/100 == 2 && strings.Count(req.Path, "/") > 3 {
		text, err := io.ReadAll(req.Body)
		if err != nil {
			return filtertest.Response(swift.KindOf(err).Status(), "")
		}
		p.bodies[req.Path] = string(text)
	}
	return filtertest.Response(status, "text")
}

func newProxy() *proxy { return &proxy{rules: map[string]int{}, bodies: map[string]string{}} }

func (p *proxy) filter(t *testing.T, options string) web.Handler {
	t.Helper()
	f, _ := filtertest.Filter(t, New, nil, options, nil)
	return f(p)
}

// entry is a member of an archive. It is a regular file unless typ is set.
type entry struct {
	name, content string
	pax           map[string]string
	typ           byte
}

func archiveOf(t *testing.T, entries ...entry) []byte {
	t.Helper()
	var b bytes.Buffer
	w := tar.NewWriter(&b)
	for _, e := range entries {
		h := &tar.Header{Name: e.name, Typeflag: e.typ, PAXRecords: e.pax, Mode: 0o644}
		switch e.typ {
		case 0:
			h.Typeflag, h.Size = tar.TypeReg, int64(len(e.content))
		case tar.TypeSymlink:
			h.Linkname = "x"
		case tar.TypeXGlobalHeader:
			h.Mode = 0
		}
		if err := w.WriteHeader(h); err != nil {
			t.Fatal(err)
		}
		_, _ = io.WriteString(w, e.content)
	}
	if err := w.Close(); err != nil {
		t.Fatal(err)
	}
	return b.Bytes()
}

func compressed(b []byte) []byte {
	var out bytes.Buffer
	w := gzip.NewWriter(&out)
	_, _ = w.Write(b)
	_ = w.Close()
	return out.Bytes()
}

func upload(path, kind string, body []byte, header ...string) *web.Request {
	req := filtertest.Request("PUT", path+"?extract-archive="+kind, append([]string{"Accept", "application/json"}, header...)...)
	req.Body, req.ContentLength = bytes.NewReader(body), int64(len(body))
	return req
}

// extractReport returns the expected JSON report.
func extractReport(status string, created int, explanation string, failures ...string) string {
	list := make([]string, len(failures))
	for i, f := range failures {
		name, what, _ := strings.Cut(f, ", ")
		list[i] = fmt.Sprintf("[%q,%q]", name, what)
	}
	return fmt.Sprintf(`{"Errors":[%s],"Number Files Created":%d,"Response Body":%q,"Response Status":%q}`,
		strings.Join(list, ","), created, explanation, status)
}

// bz2 is an archive of one file, c/o, which holds "hello".
const bz2 = "QlpoOTFBWSZTWVhJZrsAAG37gMmAAAJAAM8AAAJqRJ4ACAggAFRCAAADTQSQoaZGgAN/1MdCB4QhFO85FaTkgQwMcVgUMI2dAl90STVbBK/D6XEEZnIREA" +
	"+LuSKcKEgsJLNdgA=="

func TestFormats(t *testing.T) {
	filtertest.TrackBodies(t)
	plain := archiveOf(t, entry{name: "c/o", content: "hello"})
	bzipped, _ := base64.StdEncoding.DecodeString(bz2)
	for kind, body := range map[string][]byte{"tar": plain, ".TAR.": plain, "tar.gz": compressed(plain), "tar.bz2": bzipped} {
		p := newProxy()
		got := filtertest.Do(p.filter(t, ""), upload("/v1/a", kind, body))
		if got.Status != 200 || got.Body != extractReport("201 Created", 1, "") || got.Header.Get("Content-Type") != "application/json" || got.ContentLength != -1 {
			t.Errorf("%s: %+v", kind, got)
		}
		if want := []string{"HEAD /v1/a/c", "PUT /v1/a/c", "PUT /v1/a/c/o"}; !slices.Equal(p.log, want) || p.bodies["/v1/a/c/o"] != "hello" {
			t.Errorf("%s: %q %q", kind, p.log, p.bodies)
		}
	}
	if got := filtertest.Do(newProxy().filter(t, ""), upload("/v1/a", "zip", plain)); got.Status != 400 || got.Body != "Unsupported archive format" {
		t.Errorf("%+v", got)
	}
}

func TestNames(t *testing.T) {
	filtertest.TrackBodies(t)
	body := archiveOf(t, entry{name: "./d/1"}, entry{name: "/e/2"}, entry{name: "base"}, entry{name: "d/dir/", typ: tar.TypeDir},
		entry{name: "d/link", typ: tar.TypeSymlink}, entry{name: "d/ü x"})
	for path, want := range map[string][]string{
		"/v1/a":     {"HEAD /v1/a/d", "PUT /v1/a/d", "PUT /v1/a/d/1", "HEAD /v1/a/e", "PUT /v1/a/e", "PUT /v1/a/e/2", "PUT /v1/a/d/ü x"},
		"/v1/a/c":   {"HEAD /v1/a/c", "PUT /v1/a/c", "PUT /v1/a/c/d/1", "PUT /v1/a/c/e/2", "PUT /v1/a/c/base", "PUT /v1/a/c/d/ü x"},
		"/v1/a/c//": {"HEAD /v1/a/c", "PUT /v1/a/c", "PUT /v1/a/c/d/1", "PUT /v1/a/c/e/2", "PUT /v1/a/c/base", "PUT /v1/a/c/d/ü x"},
		"/v1/a/c/p/": {"HEAD /v1/a/c", "PUT /v1/a/c", "PUT /v1/a/c/p/d/1", "PUT /v1/a/c/p/e/2", "PUT /v1/a/c/p/base",
			"PUT /v1/a/c/p/d/ü x"},
	} {
		p := newProxy()
		filtertest.Do(p.filter(t, ""), upload(path, "tar", body))
		if !slices.Equal(p.log, want) {
			t.Errorf("%s: %q", path, p.log)
		}
	}
}

func TestHeaders(t *testing.T) {
	filtertest.TrackBodies(t)
	body := archiveOf(t,
		entry{pax: map[string]string{"SCHILY.xattr.user.meta.all": "g"}, typ: tar.TypeXGlobalHeader},
		entry{name: "c/1", content: "x", pax: map[string]string{
			"SCHILY.xattr.user.mime_type": "food/diet", "SCHILY.xattr.user.meta.Lunch": "bürger", "LIBARCHIVE.xattr.user.meta.dinner": "ziti",
			"SCHILY.xattr.user.stuff": "no", "SCHILY.xattr.user.meta.foo": "own",
		}},
		entry{name: "c/2", content: "y", pax: map[string]string{"SCHILY.xattr.user.meta.a b": "no header"}},
		entry{name: "c/3", content: "z", pax: map[string]string{"SCHILY.xattr.user.meta.a": "two\r\nX-Lines: 1"}})
	p := newProxy()
	got := filtertest.Do(p.filter(t, ""), upload("/v1/a", "tar", body, "X-Auth-Token", "t", "X-Delete-After", "60", "X-Object-Meta-Foo", "bar",
		"Content-Type", "application/x-tar", "X-Other", "no", "User-Agent", "tool"))
	if got.Body != extractReport("400 Bad Request", 1, "", "c/2, 400 Bad Request", "c/3, 400 Bad Request") {
		t.Errorf("%s", got.Body)
	}
	want := http.Header{
		"X-Auth-Token": {"t"}, "X-Delete-After": {"60"}, "X-Object-Meta-Foo": {"own"}, "User-Agent": {"tool BulkExpand"},
		"Content-Type": {"food/diet"}, "X-Object-Meta-Lunch": {"bürger"}, "X-Object-Meta-Dinner": {"ziti"}, "X-Object-Meta-All": {"g"},
		"Content-Length": {"1"},
	}
	put := p.requests[2]
	if !reflect.DeepEqual(put.Header, want) || put.ContentLength != 1 || put.Source != "EA" || put.RawQuery != "extract-archive=tar" {
		t.Errorf("%+v", put)
	}
	if h := p.requests[1].Header; h.Get("User-Agent") != "Swift" || h.Get("X-Auth-Token") != "t" || h["X-Delete-After"] != nil {
		t.Errorf("container created with headers %v", h)
	}
}

func TestFailures(t *testing.T) {
	filtertest.TrackBodies(t)
	two := archiveOf(t, entry{name: "c/1"}, entry{name: "c/2"})
	for name, c := range map[string]struct {
		options  string
		rules    map[string]int
		body     []byte
		want     string
		requests int
	}{
		"one refused":           {"", map[string]int{"PUT /v1/a/c/1": 403}, two, extractReport("400 Bad Request", 1, "", "c/1, 403 Forbidden"), 4},
		"one unreachable":       {"", map[string]int{"PUT /v1/a/c/1": 503}, two, extractReport("502 Bad Gateway", 1, "", "c/1, 503 Service Unavailable"), 4},
		"unauthorized":          {"", map[string]int{"PUT /v1/a/c/1": 401}, two, extractReport("401 Unauthorized", 0, "", "c/1, 401 Unauthorized"), 3},
		"no access at all":      {"", map[string]int{"HEAD /v1/a/c": 401}, two, extractReport("401 Unauthorized", 0, ""), 1},
		"cannot make container": {"", map[string]int{"PUT /v1/a/c": 403}, two, extractReport("201 Created", 2, ""), 4},
		"neither container nor object": {"", map[string]int{"PUT /v1/a/c": 403, "PUT /v1/a/c/1": 404}, two,
			extractReport("400 Bad Request", 1, "", "/v1/a/c, 403 Forbidden", "c/1, 404 Not Found"), 4},
		"container is there": {"", map[string]int{"HEAD /v1/a/c": 204}, two, extractReport("201 Created", 2, ""), 3},
		"too many failures": {"max_failed_extractions = 1", map[string]int{"PUT /v1/a/c/1": 403}, two,
			extractReport("400 Bad Request", 0, "", "c/1, 403 Forbidden"), 3},
		"too many containers": {"max_containers_per_extraction = 1", nil, archiveOf(t, entry{name: "c/1"}, entry{name: "d/1"}),
			extractReport("400 Bad Request", 1, "More than 1 containers to create from tar."), 5},
		"no text":  {"", nil, archiveOf(t, entry{name: "c/\xff"}), extractReport("400 Bad Request", 0, "", "c/%FF, 412 Precondition Failed"), 0},
		"no files": {"", nil, archiveOf(t, entry{name: "base"}), extractReport("400 Bad Request", 0, "Invalid Tar File: No Valid Files"), 0},
	} {
		p := newProxy()
		p.rules = c.rules
		if got := filtertest.Do(p.filter(t, c.options), upload("/v1/a", "tar", c.body)); got.Body != c.want || len(p.log) != c.requests {
			t.Errorf("%s: %s %q", name, got.Body, p.log)
		}
	}
}

// A corrupt archive is never reported as complete.
func TestCorruptArchive(t *testing.T) {
	filtertest.TrackBodies(t)
	intact := archiveOf(t, entry{name: "c/1", content: "hello"}, entry{name: "c/2", content: "world"})
	zipped := compressed(intact)
	flip := func(b []byte, at int) []byte {
		b = slices.Clone(b)
		b[at] ^= 0xff
		return b
	}
	const none, one, two = 0, 1, 2
	for name, c := range map[string]struct {
		kind    string
		body    []byte
		created int
		message string
	}{
		"empty":            {"tar", nil, none, "empty file"},
		"first header":     {"tar", flip(intact, 10), none, "invalid header"},
		"second header":    {"tar", flip(intact, 1034), one, "invalid header"},
		"empty gzip":       {"tar.gz", nil, none, "not a gzip file"},
		"no archive":       {"tar", []byte("no archive"), none, "truncated header"},
		"cut in header":    {"tar", intact[:1100], one, "unexpected end of data"},
		"cut in padding":   {"tar", intact[:1024+512+100], two, "unexpected end of data"},
		"no gzip":          {"tar.gz", intact, none, "not a gzip file"},
		"gzip cut":         {"tar.gz", zipped[:len(zipped)-20], two, "unexpected end of data"},
		"gzip checksum":    {"tar.gz", flip(zipped, len(zipped)-8), two, "invalid compressed data"},
		"no bzip2":         {"tar.bz2", intact, none, "invalid compressed data"},
		"gzip of nonsense": {"tar.gz", compressed([]byte(strings.Repeat("nonsense", 100))), none, "invalid header"},
	} {
		p := newProxy()
		req := upload("/v1/a", c.kind, c.body)
		req.Header.Set("Content-Length", fmt.Sprint(len(c.body)))
		got := filtertest.Do(p.filter(t, ""), req)
		if name == "gzip cut" {
			c.created = len(p.bodies) // how many files precede the truncation depends on the compressor
		}
		if got.Body != extractReport("400 Bad Request", c.created, "Invalid Tar File: "+c.message) {
			t.Errorf("%s: %s", name, got.Body)
		}
	}
	p := newProxy()
	got := filtertest.Do(p.filter(t, ""), upload("/v1/a", "tar", intact[:514]))
	if want := extractReport("400 Bad Request", 0, "Invalid Tar File: unexpected end of data", "c/1, 500 Internal Error"); got.Body != want || len(p.bodies) != 0 {
		t.Errorf("cut in a file: %s %q", got.Body, p.bodies)
	}
}

// For every truncation point and declared format there is a report, and it shows success only
// if the entire file was received.
func TestTruncatedArchive(t *testing.T) {
	filtertest.TrackBodies(t)
	plain := archiveOf(t, entry{name: "c/o", content: "hello"})
	bzipped, _ := base64.StdEncoding.DecodeString(bz2)
	for format, intact := range map[string][]byte{"tar": plain, "tar.gz": compressed(plain), "tar.bz2": bzipped} {
		for n := 0; n < len(intact); n += 1 + n/32 {
			for kind := range archives {
				p := newProxy()
				got := filtertest.Do(p.filter(t, ""), upload("/v1/a", kind, intact[:n], "Content-Length", fmt.Sprint(n)))
				stored := kind == format && p.bodies["/v1/a/c/o"] == "hello" && got.Body == extractReport("201 Created", 1, "")
				if got.Status != 200 || got.Err != nil || !stored && !strings.Contains(got.Body, `"Response Status":"400 Bad Request"`) {
					t.Fatalf("%d bytes of %s as %s: %+v", n, format, kind, got)
				}
			}
		}
	}
}

// Some programs write times before 1970 with a minus sign.
func TestNegativeTime(t *testing.T) {
	filtertest.TrackBodies(t)
	data := archiveOf(t, entry{name: "c/o", content: "hello"})
	sum := 0
	copy(data[136:148], "-0000000017\x00")
	copy(data[148:156], "        ")
	for _, c := range data[:512] {
		sum += int(c)
	}
	copy(data[148:156], fmt.Sprintf("%06o\x00 ", sum))
	p := newProxy()
	if got := filtertest.Do(p.filter(t, ""), upload("/v1/a", "tar", data)); got.Body != extractReport("201 Created", 1, "") || p.bodies["/v1/a/c/o"] != "hello" {
		t.Errorf("%+v %q", got, p.bodies)
	}
	data[150] ^= 1
	if got := filtertest.Do(p.filter(t, ""), upload("/v1/a", "tar", data)); got.Body != extractReport("400 Bad Request", 0, "Invalid Tar File: invalid header") {
		t.Errorf("with a wrong checksum: %+v", got)
	}
}

func TestExtractRequestValidation(t *testing.T) {
	filtertest.TrackBodies(t)
	body := archiveOf(t, entry{name: "c/1"})
	chunked := upload("/v1/a", "tar", body)
	chunked.ContentLength = -1
	noLength := upload("/v1/a", "tar", nil)
	for name, c := range map[string]struct {
		req  *web.Request
		want string
	}{
		"chunked":    {chunked, extractReport("201 Created", 1, "")},
		"no length":  {noLength, extractReport("411 Length Required", 0, "")},
		"no account": {upload("/v1", "tar", body), extractReport("404 Not Found", 0, "")},
		"no format":  {upload("/v1/a", "tar", body, "Accept", "x"), ""},
	} {
		if name == "no format" {
			c.req.Header.Set("Accept", "image/png")
			c.want = "Number Files Created: 0\nResponse Body: \nResponse Status: 406 Not Acceptable\nErrors:\n"
		}
		if got := filtertest.Do(newProxy().filter(t, ""), c.req); got.Status != 200 || got.Body != c.want {
			t.Errorf("%s: %+v", name, got)
		}
	}
}

// Extraction stops when the client disconnects or stops sending.
func TestClientDisconnects(t *testing.T) {
	filtertest.TrackBodies(t)
	data := archiveOf(t, entry{name: "c/1", content: strings.Repeat("x", 2000)}, entry{name: "c/2"})
	for kind, want := range map[swift.Kind]string{
		swift.ClientGone: extractReport("499 Client Disconnect", 0, "", "c/1, 499 Client Disconnect"),
		swift.Timeout:    extractReport("408 Request Timeout", 0, "", "c/1, 408 Request Timeout"),
	} {
		p := newProxy()
		req := upload("/v1/a", "tar", data)
		gone := swift.E("test", "", kind, errors.New("gone"))
		req.Body = io.MultiReader(bytes.NewReader(data[:1000]), iotest.ErrReader(gone))
		if got := filtertest.Do(p.filter(t, ""), req); got.Body != want || len(p.log) != 3 {
			t.Errorf("%s %q", got.Body, p.log)
		}
	}
	ctx, cancel := context.WithCancel(t.Context())
	p := newProxy()
	req := upload("/v1/a", "tar", data)
	req.Body = iotest.OneByteReader(io.MultiReader(bytes.NewReader(data[:3000]), readerFunc(func([]byte) (int, error) {
		cancel()
		return 0, nil
	})))
	resp := p.filter(t, "").Serve(ctx, req)
	text, err := resp.ReadAll(1000)
	if want := extractReport("499 Client Disconnect", 1, ""); string(text) != want || err != nil || len(p.log) != 3 {
		t.Errorf("%q %v %q", text, err, p.log)
	}
}

type readerFunc func([]byte) (int, error)

func (f readerFunc) Read(p []byte) (int, error) { return f(p) }

func TestHeartbeat(t *testing.T) {
	filtertest.TrackBodies(t)
	body := archiveOf(t, entry{name: "c/1"}, entry{name: "c/2"}, entry{name: "c/3"})
	for every, want := range map[string]string{
		"2":  "  \r\n\r\n" + extractReport("201 Created", 3, ""),
		"10": extractReport("201 Created", 3, ""),
	} {
		synctest.Test(t, func(t *testing.T) {
			p := newProxy()
			p.delay = 1500 * time.Millisecond
			resp := p.filter(t, "yield_frequency = "+every).Serve(t.Context(), upload("/v1/a", "tar", body))
			if resp.Duplex != (every == "2") {
				t.Errorf("every %s: duplex %v", every, resp.Duplex)
			}
			if text, err := resp.ReadAll(1000); string(text) != want || err != nil {
				t.Errorf("every %s: %q %v", every, text, err)
			}
		})
	}
	// If the client disconnects between two files, the remaining files are not stored.
	synctest.Test(t, func(t *testing.T) {
		p := newProxy()
		p.delay = time.Second
		resp := p.filter(t, "yield_frequency = 1").Serve(t.Context(), upload("/v1/a", "tar", body))
		_, _ = resp.Body.Read(make([]byte, 1))
		resp.Abandon()
		if len(p.bodies) != 1 {
			t.Errorf("%q", p.log)
		}
	})
}

func TestDamageAfterTheLastFile(t *testing.T) {
	filtertest.TrackBodies(t)
	bzipped, _ := base64.StdEncoding.DecodeString(bz2)
	flipped := func(i int) []byte {
		b := slices.Clone(bzipped)
		b[i] ^= 1
		return b
	}
	var zipped bytes.Buffer
	w := gzip.NewWriter(&zipped)
	_, _ = w.Write(archiveOf(t, entry{name: "c/o", content: "hello"}))
	_ = w.Flush()
	damaged := extractReport("400 Bad Request", 1, "Invalid Tar File: invalid compressed data")
	for name, c := range map[string]struct {
		kind string
		body []byte
		want string
	}{
		"block checksum":  {"tar.bz2", flipped(10), damaged},
		"stream checksum": {"tar.bz2", flipped(len(bzipped) - 3), damaged},
		"trailing data":   {"tar.bz2", slices.Concat(bzipped, make([]byte, 100)), extractReport("201 Created", 1, "")},
		"deflate block":   {"tar.gz", append(zipped.Bytes(), 0xff), damaged},
	} {
		if got := filtertest.Do(newProxy().filter(t, ""), upload("/v1/a", c.kind, c.body)); got.Body != c.want {
			t.Errorf("%s: %s", name, got.Body)
		}
	}
}
