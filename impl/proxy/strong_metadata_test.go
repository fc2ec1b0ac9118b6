package proxy_test

import (
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"apus/impl/client/metaupdate"
	"apus/impl/swift/objectlock"
)

// The metadata of a POST is meant for the object that it has found, and not for an upload in progress.
func TestPostDoesNotApplyToSlowerPut(t *testing.T) {
	a := scheme{2, 1, 1, "strong"}.start(t)
	for container, header := range map[string][]string{"/replicas": nil, "/fragments": {"X-Storage-Policy", "coded"}} {
		object := container + "/o"
		require.Equal(t, 201, a.do(t, "PUT", container, nil, header...).status)
		require.Equal(t, 201, a.do(t, "PUT", object, strings.NewReader("old")).status)
		post := readerFunc(func([]byte) (int, error) {
			assert.Equal(t, 202, a.do(t, "POST", object, nil, "X-Delete-After", "60").status)
			return 0, io.EOF
		})
		require.Equal(t, 503, a.do(t, "PUT", object, io.MultiReader(strings.NewReader("ne"), post, strings.NewReader("w")), "Expect", "100-continue").status, container)
		got := a.do(t, "GET", object, nil)
		require.Equal(t, "old", string(got.body), container)
		require.NotEmpty(t, got.header.Get("X-Delete-At"), container)

		require.Equal(t, 201, a.do(t, "PUT", object, strings.NewReader("new")).status)
		require.Empty(t, a.do(t, "HEAD", object, nil).header.Get("X-Delete-At"), container)
	}
}

// A lifecycle pass marks an object only if its tags are as it has read them, and they cannot change afterwards.
func TestDeletionMarkFreezesTags(t *testing.T) {
	a, _ := strongContainer(t, "o")
	tag := func(value string) int {
		return a.do(t, "POST", "/c/o", nil, objectlock.TagsPrefix, value, "X-Backend-Replace-Metadata", objectlock.TagsPrefix).status
	}
	mark := func(read http.Header) int {
		req, _ := http.NewRequest("POST", a.url+"/c/o", nil) // the URL is valid
		req.Header.Set(objectlock.MarkHeader, fmt.Sprint(time.Now().Unix()))
		metaupdate.Replace(req.Header, objectlock.MarkHeader)
		metaupdate.RequireUnchanged(req.Header, read, objectlock.TagsPrefix)
		resp, err := http.DefaultClient.Do(req)
		require.NoError(t, err)
		resp.Body.Close()
		return resp.StatusCode
	}
	require.Equal(t, 202, tag("expire"))
	before := a.do(t, "HEAD", "/c/o", nil).header
	require.Equal(t, 202, tag("keep"))
	require.Equal(t, 412, mark(before))
	require.Equal(t, 202, tag("expire"))
	require.Equal(t, 202, mark(before))
	require.Equal(t, 409, tag("keep"))
}

type readerFunc func([]byte) (int, error)

func (f readerFunc) Read(p []byte) (int, error) { return f(p) }
