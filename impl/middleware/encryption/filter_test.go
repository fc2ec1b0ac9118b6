package encryption_test

import (
	"bytes"
	"context"
	"errors"
	"io"
	"log/slog"
	"maps"
	"net/http"
	"strings"
	"testing"
	"testing/iotest"
	"time"

	"github.com/stretchr/testify/require"

	"apus/impl/host"
	"apus/impl/lib/atrest"
	"apus/impl/middleware/encryption"
	"apus/impl/middleware/filtertest"
	"apus/impl/middleware/keymaster"
	"apus/impl/swift"
	"apus/impl/web"
)

// app stores one object, as the proxy would.
type app struct {
	header, footers http.Header
	body            string
	respond         func(*web.Response) // changes the response to a GET
}

func (a *app) Serve(_ context.Context, req *web.Request) *web.Response {
	if req.Method == http.MethodGet {
		resp := filtertest.Response(200, a.body)
		maps.Copy(resp.Header, a.header)
		if maps.Copy(resp.Header, a.footers); a.respond != nil {
			a.respond(resp)
		}
		return resp
	}
	if p, _ := req.API(); !p.IsObject() {
		return web.Empty(204)
	}
	req.Header.Set("Content-Type", "guessed/type")
	body, err := io.ReadAll(req.Body)
	footers := http.Header{}
	if err == nil && req.Footers != nil {
		err = req.Footers(footers)
	}
	if err != nil {
		return web.FromError(err)
	}
	a.header, a.footers, a.body = req.Header.Clone(), footers, string(body)
	return filtertest.Response(201, "", "Etag", etag(a.body))
}

func newFilter(t testing.TB, next web.Handler) (web.Handler, *bytes.Buffer) {
	log := new(bytes.Buffer)
	h := &host.Host{Clock: filtertest.NewClock(0), Log: slog.New(slog.NewTextHandler(log, nil))}
	keys, _ := filtertest.Filter(t, keymaster.Configured().New, h, first, nil)
	filter, env := filtertest.Filter(t, encryption.New, h, "", nil)
	require.True(t, env.Info.Encrypts())
	return keys(filter(next)), log
}

func putRequest(body string, header ...string) *web.Request {
	req := filtertest.Request("PUT", "/v1/a/c/o", header...)
	req.Body, req.ContentLength = strings.NewReader(body), int64(len(body))
	return req
}

func TestPutForOuterFilters(t *testing.T) {
	filtertest.TrackBodies(t)
	a := &app{}
	h, _ := newFilter(t, a)
	body := content(600_000)
	req := putRequest(body, "X-Object-Meta-A", "header", "Etag", "replaced by the footer", atrest.ListingEtagHeader, "replaced too")
	req.Body = iotest.HalfReader(req.Body)
	req.Footers = func(footers http.Header) error {
		footers.Set("Etag", etag(body))
		footers.Set("X-Object-Meta-B", "footer")
		footers.Set(atrest.ListingEtagHeader, "hash; slo_etag=x")
		return nil
	}
	want := req.Header.Clone()
	want.Set("Content-Type", "guessed/type")

	put := filtertest.Do(h, req)
	require.Equal(t, want, req.Header, "only the proxy's changes remain")
	require.Equal(t, etag(body), put.Header.Get("Etag"))
	require.Equal(t, etag(a.body), a.footers.Get("Etag"), "object servers verify the ciphertext")
	require.Equal(t, a.footers.Get(atrest.ListingEtagHeader), put.Header.Get(atrest.ListingEtagHeader))
	for _, sent := range []http.Header{a.header, a.footers} {
		require.NotRegexp(t, "header|footer|replaced|slo_etag", sent)
	}

	got := filtertest.Do(h, filtertest.Request("GET", "/v1/a/c/o"))
	require.True(t, got.Body == body)
	maps.DeleteFunc(got.Header, func(name string, _ []string) bool { return strings.HasPrefix(name, "Content-") })
	require.Equal(t, http.Header{
		"Etag": {etag(body)}, "X-Object-Meta-A": {"header"}, "X-Object-Meta-B": {"footer"},
		atrest.ListingEtagHeader: {"hash; slo_etag=x"}, atrest.CipherHeader: {"AES_CTR_256"},
	}, got.Header)

	stored := h.Serve(atrest.WithOverride(t.Context()), filtertest.Request("GET", "/v1/a/c/o"))
	defer stored.Discard()
	require.True(t, atrest.Encrypted(stored.Header))
}

// Releases up to 0.5 stored the checksum of an encrypted part in plaintext.
func TestPlainChecksumOfPartIsRead(t *testing.T) {
	const part, sum = "/v1/a/bucket+segments/o/id/1", "crc32=y/Q5Jg== 9"
	a := &app{}
	h, _ := newFilter(t, a)
	req := filtertest.Request("PUT", part)
	req.Body, req.ContentLength = strings.NewReader("123456789"), 9
	require.Equal(t, 201, filtertest.Do(h, req).Status)
	a.footers.Set(atrest.PlainChecksumHeader, sum)

	got := filtertest.Do(h, filtertest.Request("GET", part))
	require.Equal(t, "123456789", got.Body)
	require.Equal(t, sum, got.Header.Get(atrest.PlainChecksumHeader))
}

func TestFailedPut(t *testing.T) {
	a := &app{}
	h, _ := newFilter(t, a)
	req := putRequest(content(600_000))
	req.Body = io.MultiReader(req.Body, iotest.ErrReader(swift.E("", "", swift.Timeout, nil)))
	require.Equal(t, 408, filtertest.Do(h, req).Status)

	req = putRequest("body")
	req.Footers = func(http.Header) error { return swift.E("", "", swift.Invalid, errors.New("bad checksum")) }
	require.Equal(t, "bad checksum", filtertest.Do(h, req).Body)
	require.Nil(t, a.header)
}

// Writes that storage nodes take for identical have the same ciphertext, and no others do.
func TestRepeatedWrites(t *testing.T) {
	a := &app{}
	h, _ := newFilter(t, a)
	ciphertext := func(body string, header ...string) string {
		req := putRequest(body, header...)
		req.Meta.Start = time.Unix(2000, 0)
		require.Equal(t, 201, filtertest.Do(h, req).Status)
		return a.body[:16]
	}
	body := content(20)
	backdated := []string{"X-Timestamp", "1000", "Etag", etag(body)}
	for _, test := range []struct {
		header []string
		same   bool
	}{
		{backdated, true},
		{[]string{"X-Timestamp", "2000", "Etag", etag(body), swift.BackendRequireQuorum, "true"}, true},
		{[]string{"X-Timestamp", "2000", "Etag", etag(body)}, false},
		{backdated[:2], false},
		{backdated[2:], false},
	} {
		first, second := ciphertext(body, test.header...), ciphertext(body, test.header...)
		require.Equal(t, test.same, first == second, test.header)
	}
	require.NotEqual(t, ciphertext(body, backdated...), ciphertext(body, "X-Timestamp", "1001", "Etag", etag(body)))
	require.NotEqual(t, ciphertext(body, backdated...), ciphertext(body+"!", "X-Timestamp", "1000", "Etag", etag(body+"!")))
}

// A response that cannot be decrypted becomes a 500 without its ciphertext.
func TestDamagedCryptoMeta(t *testing.T) {
	filtertest.TrackBodies(t)
	a := &app{}
	h, log := newFilter(t, a)
	filtertest.Do(h, putRequest("body", "X-Object-Meta-A", "b"))
	for _, name := range []string{
		atrest.BodyMetaHeader, atrest.EtagHeader, atrest.EtagMACHeader, atrest.ListingEtagHeader, atrest.UserMetaHeader, atrest.UserMetaPrefix + "A",
	} {
		log.Reset()
		a.respond = func(resp *web.Response) { resp.Header.Set(name, "x; swift_meta=x") }
		got := filtertest.Do(h, filtertest.Request("GET", "/v1/a/c/o"))
		require.Equal(t, []any{500, "Error decrypting object"}, []any{got.Status, got.Body}, name)
		require.Contains(t, log.String(), "path=/a/c/o")
	}

	a.respond = func(resp *web.Response) {
		resp.Status = 206
		resp.Replace(filtertest.Body("--b\r\nContent-Type: x\r\n\r\n"+a.body+"\r\n--b--", nil), -1)
	}
	got := filtertest.Do(h, filtertest.Request("GET", "/v1/a/c/o"))
	require.ErrorContains(t, got.Err, "multipart/byteranges", "a part without Content-Range")
}

func TestWithoutKeymaster(t *testing.T) {
	filter, _ := filtertest.Filter(t, encryption.New, &host.Host{Log: slog.New(slog.DiscardHandler)}, "", nil)
	a := &app{}
	require.Equal(t, 500, filtertest.Do(filter(a), putRequest("body")).Status)
	require.Nil(t, a.header)
}

func TestListing(t *testing.T) {
	filtertest.TrackBodies(t)
	a := &app{}
	h, log := newFilter(t, a)
	filtertest.Do(h, putRequest("body", atrest.ListingEtagHeader, `é"; a=\`))
	row := a.footers.Get(atrest.ListingEtagHeader)
	const listing = `[{"name": "\"hash\": \"x; swift_meta=\"", "hash": "plain"}, {"subdir": "hash"}, {"hash":"$1","bytes":4}, {"hash": "$2"}, {"hash": "$2"}]`
	a.body, a.footers = strings.NewReplacer("$1", row, "$2", "x; swift_meta=x").Replace(listing), nil
	a.header = http.Header{"Content-Type": {"application/json; charset=utf-8"}}
	got := filtertest.Do(h, filtertest.Request("GET", "/v1/a/c"))
	require.Equal(t, strings.NewReplacer("$1", `é\"; a=\\`, "$2", "<unknown>").Replace(listing), got.Body)
	require.EqualValues(t, len(got.Body), got.ContentLength)
	require.Equal(t, 1, strings.Count(log.String(), "\n"))
}

// No response from below makes the filter panic or hang, and ranges keep their length.
func FuzzResponses(f *testing.F) {
	f.Add(`[{"hash": "x; swift_meta=%7B%7D"}, {"hash": "\`)
	f.Add("--b\r\nContent-Type: x\r\nContent-Range: bytes 1-2/4\r\n\r\nxx\r\n--b--")
	a := &app{}
	h, log := newFilter(f, a)
	filtertest.Do(h, putRequest("body"))
	a.header.Set("Content-Type", "application/json")
	a.respond = func(resp *web.Response) { resp.Status = 206 }
	f.Fuzz(func(t *testing.T, body string) {
		log.Reset()
		a.body = body
		require.Equal(t, 206, filtertest.Do(h, filtertest.Request("GET", "/v1/a/c")).Status)
		if got := filtertest.Do(h, filtertest.Request("GET", "/v1/a/c/o")); got.Err == nil {
			require.Len(t, got.Body, len(body))
		}
	})
}

// The proxy may accept a request with a header over the limit: it replaces this content type first.
func TestLongHeaderDoesNotDisableEncryption(t *testing.T) {
	a := &app{}
	h, _ := newFilter(t, a)
	req := putRequest("plaintext", "X-Object-Meta-A", "plaintext", "X-Detect-Content-Type", "true")
	half := strings.Repeat("t", swift.DefaultLimits().MaxHeaderSize/2+1)
	req.Header["Content-Type"] = []string{half, half}
	require.Equal(t, 201, filtertest.Do(h, req).Status)
	require.NotEqual(t, "plaintext", a.body)
	require.NotContains(t, a.header, "X-Object-Meta-A")
}
