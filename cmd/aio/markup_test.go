package aio_test

import (
	"net/url"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"

	"apus/cmd/aio"
	"apus/cmd/aio/aiotest"
)

// Markup in any part of a request never comes back in a body that a browser would render.
func TestErrorsShowMarkupAsText(t *testing.T) {
	const markup = "<img src=x>"
	c := aiotest.Start(t, aio.Config{Buckets: oneBucket()})
	storageURL, token := login(t, c)
	account, echoes := strings.TrimPrefix(storageURL, c.Endpoint), 0
	send := func(request, body string, headers ...string) {
		r := anonymous(t, c).do(request, body, append(headers, "X-Auth-Token", token)...)
		if r.status >= 400 && !strings.HasPrefix(r.header.Get("Content-Type"), "text/plain") {
			assert.NotContains(t, r.body, "<img", "%s %q", request, headers)
			echoes += strings.Count(r.body, "&lt;img")
		}
	}
	for _, request := range []string{"POST " + account, "POST " + account + "/bucket", "PUT " + account + "/bucket/o", "GET " + account + "/bucket"} {
		for name := range strings.FieldsSeq(`X-Container-Read X-Container-Write X-Account-Access-Control X-Container-Sync-To X-Storage-Policy
			X-Versions-Location X-History-Location X-Timestamp X-Delete-At X-Delete-After X-Copy-From X-Object-Manifest X-Symlink-Target
			X-Account-Quota-Bytes X-Container-Meta-Quota-Bytes Accept If-None-Match`) {
			for _, form := range []string{"%", ".%:x", ".r:%", "//%/c/a/c", "http://%/v1/a/c", `{"%":[]}`} {
				send(request, "", name, strings.ReplaceAll(form, "%", markup))
			}
		}
		for name := range strings.FieldsSeq("limit format delimiter version-id version_marker part-number extract-archive") {
			send(request+"?versions&"+name+"="+url.QueryEscape(markup), "")
		}
	}
	for _, manifest := range []string{markup, `[{"` + markup + `":1,"path":"a/b"}]`, `[{"path":"` + markup + `"}]`, `[{"path":"a/b","range":"` + markup + `"}]`} {
		send("PUT "+account+"/bucket/o?multipart-manifest=put", manifest)
	}
	send("GET /endpoints/v"+url.PathEscape(markup)+"/a", "")
	assert.NotZero(t, echoes)
}
