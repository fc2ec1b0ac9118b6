package encryption_test

import (
	"encoding/json"
	"fmt"
	"io"
	"mime"
	"mime/multipart"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"apus/impl/lib/atrest"
	"apus/impl/swift"
	"apus/impl/web"
)

func (c cluster) hashes(container string) map[string]string {
	var rows []struct{ Name, Hash string }
	require.NoError(c.t, json.Unmarshal([]byte(c.Must("GET", "/v1/a/"+container+"?format=json", "").Body), &rows))
	hashes := map[string]string{}
	for _, row := range rows {
		hashes[row.Name] = row.Hash
	}
	return hashes
}

// The sizes cover bodies that are sent with the headers, streamed, and hashed in several buffers.
func TestNodesSeeNoPlaintext(t *testing.T) {
	run(t, func(t *testing.T, c cluster) {
		for _, container := range containers {
			for _, size := range []int{0, 20, 100_000, 1<<20 + 1} {
				name, body := "é"+strconv.Itoa(size), content(size)
				url := "/v1/a/" + container + "/" + name
				require.Equal(t, 422, c.Do("PUT", url, body, "Etag", etag("other")).Status)
				require.Equal(t, 404, c.Do("HEAD", url, "").Status)
				put := c.Must("PUT", url, body, "Etag", `"`+strings.ToUpper(etag(body))+`"`, "X-Object-Meta-Color", "plaintext grün")
				require.Equal(t, etag(body), put.Header.Get("Etag"))

				got := c.Must("GET", url, "")
				require.True(t, got.Body == body)
				require.Equal(t, etag(body), got.Header.Get("Etag"))
				require.Equal(t, "plaintext grün", got.Header.Get("X-Object-Meta-Color"))
				require.Equal(t, etag(body), c.hashes(container)[name])

				c.Must("POST", url, "", "X-Object-Meta-Shape", "plaintext round")
				got = c.Must("HEAD", url, "")
				require.Equal(t, "plaintext round", got.Header.Get("X-Object-Meta-Shape"))
				require.NotContains(t, got.Header, "X-Object-Meta-Color")

				stored := fmt.Sprint(c.stored(container, name), c.Direct(c.Nodes[0], "container", "GET", swift.Path{Account: "a", Container: container}))
				require.False(t, strings.Contains(stored, "plaintext") || size > 0 && strings.Contains(stored, etag(body)))
			}
		}
	})
}

func TestRanges(t *testing.T) {
	run(t, func(t *testing.T, c cluster) {
		body := content(200_000)
		for _, container := range containers {
			url := "/v1/a/" + container + "/o"
			c.Must("PUT", url, body, "Content-Type", "multipart/byteranges;boundary=x")
			for header, want := range map[string]string{"0-0": body[:1], "17-70000": body[17:70001], "-33": body[len(body)-33:]} {
				require.True(t, want == c.Must("GET", url, "", "Range", "bytes="+header).Body, header)
			}
			got := c.Must("GET", url, "", "Range", "bytes=5-99999,150001-150002,-1")
			_, params, err := mime.ParseMediaType(got.Header.Get("Content-Type"))
			require.NoError(t, err)
			parts := multipart.NewReader(strings.NewReader(got.Body), params["boundary"])
			for range 3 {
				part, err := parts.NextPart()
				require.NoError(t, err)
				r, _, _ := web.ParseContentRange(part.Header.Get("Content-Range"))
				data, err := io.ReadAll(part)
				require.NoError(t, err)
				require.True(t, r.Len() > 0 && string(data) == body[r.Start:r.End])
			}
		}
	})
}

// Conditions hold for objects that are not encrypted, and for those of each root secret.
func TestConditions(t *testing.T) {
	run(t, func(t *testing.T, c cluster) {
		const body = "0123456789"
		names := []string{"plain", "first", "second"}
		for i, filter := range []string{"disabled", "encryption", "encryption"} {
			c.restart("keymaster "+filter, []string{first, first, first + second}[i])
			for _, container := range containers {
				c.Must("PUT", "/v1/a/"+container+"/"+names[i], body, "X-Object-Meta-A", "b")
				require.Equal(t, i > 0, c.isEncrypted(container, names[i]))
			}
		}
		same, other := etag(body), etag("other")
		for _, test := range []struct {
			header []string
			status int
		}{
			{[]string{"If-Match", other + `, "` + same + `"`}, 200},
			{[]string{"If-Match", "*"}, 200},
			{[]string{"If-Match", other}, 412},
			{[]string{"If-None-Match", same}, 304},
			{[]string{"If-None-Match", other}, 200},
			{[]string{"If-Range", same, "Range", "bytes=1-2"}, 206},
			{[]string{"If-Range", other, "Range", "bytes=1-2"}, 200},
			{[]string{"If-Range", same, "Range", "bytes=99-"}, 416},
			{[]string{"If-Range", other, "Range", "bytes=99-"}, 200},
			{[]string{"If-Range", same, "If-Match", same, "Range", "bytes=1-2"}, 206},
		} {
			for _, container := range containers {
				for _, name := range names {
					got := c.Do("GET", "/v1/a/"+container+"/"+name, "", test.header...)
					require.Equal(t, []any{test.status, same, "b"}, []any{got.Status, got.Header.Get("Etag"), got.Header.Get("X-Object-Meta-A")}, container, name, test.header)
					if want, ok := map[int]string{200: body, 206: "12"}[got.Status]; ok {
						require.Equal(t, want, got.Body)
					}
				}
			}
		}
	})
}

func TestMissingOrWrongSecret(t *testing.T) {
	run(t, func(t *testing.T, c cluster) {
		long := strings.Repeat("l", 100)
		c.Must("PUT", "/v1/a/replicated/old", "old")
		c.Must("PUT", "/v1/a/replicated/link", "", "X-Symlink-Target", "replicated/"+long)
		c.Must("PUT", "/v1/a/replicated/meta", "", "X-Object-Meta-A", "b")
		c.encrypt(second)
		c.Must("PUT", "/v1/a/replicated/new", "new")
		require.Equal(t, map[string]string{"old": atrest.UnknownHash, "link": atrest.UnknownHash, "meta": swift.EmptyMD5, "new": etag("new")}, c.hashes("replicated"))
		for _, name := range []string{"old", "meta"} {
			got := c.Do("GET", "/v1/a/replicated/"+name, "")
			require.Equal(t, []any{500, "Error decrypting object"}, []any{got.Status, got.Body})
		}

		c.encrypt(changed)
		require.Equal(t, 500, c.Do("GET", "/v1/a/replicated/old", "").Status)
		require.Equal(t, atrest.UnknownHash, c.hashes("replicated")["link"])

		c.restart("", "")
		for _, name := range []string{"old", "meta"} {
			got := c.Do("GET", "/v1/a/replicated/"+name, "")
			require.Equal(t, 500, got.Status)
			require.Contains(t, got.Body, "is encrypted")
		}

		c.restart("keymaster disabled", first)
		require.Equal(t, "old", c.Must("GET", "/v1/a/replicated/old", "").Body)
		c.Must("COPY", "/v1/a/replicated/old", "", "Destination", "ec/copy")
		require.False(t, c.isEncrypted("ec", "copy"))
		require.Equal(t, etag("old"), c.hashes("ec")["copy"])
	})
}

// The limits apply to what the client sends, not to its longer stored form.
func TestLimits(t *testing.T) {
	run(t, func(t *testing.T, c cluster) {
		var meta []string
		for i := range swift.DefaultLimits().MaxMetaCount {
			meta = append(meta, "X-Object-Meta-"+strconv.Itoa(i), strings.Repeat("v", 40))
		}
		for _, container := range containers {
			name := strings.Repeat("馬", 341)
			url := "/v1/a/" + container + "/" + name
			for _, method := range []string{"PUT", "POST"} {
				c.Must(method, url, "body", meta...)
				require.Equal(t, 400, c.Do(method, url, "other", append(meta, "X-Object-Meta-More", "v")...).Status)
				require.Equal(t, 400, c.Do(method, url, "other", "X-Object-Meta-A", strings.Repeat("v", 257)).Status)
				require.Equal(t, meta[1], c.Must("HEAD", url, "").Header.Get("X-Object-Meta-89"))
			}
			require.Equal(t, map[string]string{name: etag("body")}, c.hashes(container))

			got := c.Do("PUT", "/v1/a/"+container+"/"+strings.Repeat("😀", 600), content(100_000))
			require.Equal(t, 400, got.Status)
			require.Contains(t, got.Body, "too long for encryption")
			require.Len(t, c.hashes(container), 1)
		}
	})
}

func TestCORSExposesMetadata(t *testing.T) {
	run(t, func(t *testing.T, c cluster) {
		c.Must("POST", "/v1/a/replicated", "", "X-Container-Meta-Access-Control-Allow-Origin", "http://good")
		c.Must("PUT", "/v1/a/replicated/o", "body", "X-Object-Meta-A", "b")
		const expose = "Access-Control-Expose-Headers"
		require.Contains(t, c.Must("GET", "/v1/a/replicated/o", "", "Origin", "http://good").Header.Get(expose), "x-object-meta-a")
		require.NotContains(t, c.Must("GET", "/v1/a/replicated/o", "", "Origin", "http://bad").Header, expose)
	})
}
