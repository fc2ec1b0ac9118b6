package proxy

import (
	"context"
	"io/fs"
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"apus/impl/host"
	"apus/impl/lib/textfile/textfiletest"
	"apus/impl/web"
)

// A 401 response is not attributed to a storage policy; a 403 response is.
func TestPolicyIndexOfDeniedRequests(t *testing.T) {
	run(t, "", func(t *testing.T, c *cluster) {
		c.scriptExisting()
		for status, want := range map[int]string{http.StatusUnauthorized: "", http.StatusForbidden: "0"} {
			req := c.request("GET", "/v1/a/c/o", "")
			req.Authorize = func(context.Context, *web.Request) *web.Response { return web.NewResponse(status) }
			r := c.serve(t, req)
			require.Equal(t, status, r.status)
			require.Equal(t, want, r.header.Get("X-Backend-Storage-Policy-Index"))
		}
	})
}

// texts maps file names to their contents.
type texts map[string]string

type text struct {
	host.File
	rd *strings.Reader
}

func (t text) Read(p []byte) (int, error) { return t.rd.Read(p) }
func (text) Close() error                 { return nil }

type textFS struct {
	host.FS
	texts
}

func (f textFS) OpenFile(name string, _ int, _ fs.FileMode) (host.File, error) {
	s, ok := f.texts[name]
	if !ok {
		return nil, fs.ErrNotExist
	}
	return text{rd: strings.NewReader(s)}, nil
}

// The operator's mime.types overrides the system's files, which override the built-in table.
func TestMimeTypesPrecedence(t *testing.T) {
	m, err := readMimeTypes(textFS{texts: texts{
		"/etc/mime.types":         "a/system txt one two\n",
		"/etc/apache2/mime.types": "a/apache two\n",
		"/x/mime.types":           "a/own one\n",
	}}, "/x")
	require.NoError(t, err)
	for name, want := range map[string]string{"a.txt": "a/system", "a.one": "a/own", "a.two": "a/apache", "a.html": "text/html"} {
		require.Equal(t, want, m.guess(name), name)
	}
}

func TestSavedMimeTypes(t *testing.T) {
	for name, text := range textfiletest.Variants("a/first one\na/second two\n") {
		m, err := readMimeTypes(textFS{texts: texts{"/x/mime.types": text}}, "/x")
		require.NoError(t, err, name)
		require.Equal(t, []string{"a/first", "a/second"}, []string{m.guess("a.one"), m.guess("a.two")}, name)
	}
}
