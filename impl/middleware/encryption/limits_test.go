package encryption_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"apus/impl/lib/atrest"
	"apus/impl/swift"
	"apus/impl/web"
)

// Storage nodes accept what the proxy does, although encryption and erasure coding add headers.
func TestMostHeaders(t *testing.T) {
	run(t, func(t *testing.T, c cluster) {
		const sentByClient = 3 // Host, User-Agent and Content-Length
		var header []string
		for i := range web.DefaultMaxHeaders - sentByClient {
			prefix := "X-Object-Meta-"
			if i >= c.Swift.Limits.MaxMetaCount {
				prefix = "X-Other-"
			}
			header = append(header, fmt.Sprint(prefix, i), strings.Repeat("v", 43))
		}
		for _, container := range containers {
			url := "/v1/a/" + container + "/o"
			c.Must("PUT", url, "body", header...)
			c.Must("POST", url, "", header...)
			require.Equal(t, header[1], c.Must("GET", url, "").Header.Get("X-Object-Meta-89"))
		}
	})
}

// The listing hash of a link has its target's name, and the crypto-meta its own.
func TestLinksWithLongNames(t *testing.T) {
	run(t, func(t *testing.T, c cluster) {
		link, target := strings.Repeat("ü", 512), strings.Repeat("é", 512)
		c.Must("PUT", "/v1/a/versioned", "", "X-Versions-Enabled", "true")
		c.Must("PUT", "/v1/a/versioned/"+target[:1000], "version")
		require.Equal(t, "version", c.Must("GET", "/v1/a/versioned/"+target[:1000], "").Body)
		require.Equal(t, etag("version"), c.hashes("versioned")[target[:1000]])

		c.Must("PUT", "/v1/a/ec/"+target, "target")
		c.Must("PUT", "/v1/a/ec/"+link, "", "X-Symlink-Target", "ec/"+swift.QuotePath(target))
		require.Equal(t, "target", c.Must("GET", "/v1/a/ec/"+link, "").Body)
		require.Equal(t, swift.EmptyMD5, c.hashes("ec")[link])
	})
}

// Swift's keymaster fails on a key ID of version 1 or 2 that has a non-ASCII path without an object.
// Its proxies would respond 500 to every listing with such a row.
func TestShortenedKeyIDHasObject(t *testing.T) {
	run(t, func(t *testing.T, c cluster) {
		link, target := strings.Repeat("ü", 250), strings.Repeat("é", 512)
		c.Must("PUT", "/v1/a/é", "")
		c.Must("PUT", "/v1/a/é/"+link, "", "X-Symlink-Target", "ec/"+swift.QuotePath(target))
		require.Equal(t, swift.EmptyMD5, c.hashes("é")[link])

		stored := c.Direct(c.Nodes[0], "object", "HEAD", swift.Path{Account: "a", Container: "é", Object: link})
		row, err := atrest.ParseValue(stored.Header.Get(atrest.ListingEtagHeader))
		require.NoError(t, err)
		require.Equal(t, atrest.KeyID{Path: "/a/Ã©/-", Version: atrest.Version2}, row.KeyID)
	})
}

// The MACs of these lists do not fit into a header.
func TestLongListsOfTags(t *testing.T) {
	run(t, func(t *testing.T, c cluster) {
		const body = "0123456789"
		others := strings.Repeat(`"`+etag("other")+`", `, 200)
		with, without := others+etag(body), others+etag("last")
		for _, container := range containers {
			url := "/v1/a/" + container + "/o"
			c.Must("PUT", url, body)
			for _, test := range []struct {
				header []string
				status int
				body   string
			}{
				{[]string{"If-Match", with}, 200, body},
				{[]string{"If-Match", without}, 412, ""},
				{[]string{"If-None-Match", with}, 304, ""},
				{[]string{"If-None-Match", without}, 200, body},
				{[]string{"If-Match", with, "Range", "bytes=1-2"}, 206, "12"},
				{[]string{"If-Match", without, "Range", "bytes=1-2"}, 412, ""},
				{[]string{"If-Match", without, "Range", "bytes=99-"}, 412, ""},
				{[]string{"If-Match", with, "Range", "bytes=1-2", "If-Range", etag("other")}, 200, body},
				{[]string{"If-Match", with, "If-Unmodified-Since", "Mon, 01 Jan 1990 00:00:00 GMT"}, 412, ""},
			} {
				got := c.Do("GET", url, "", test.header...)
				require.Equal(t, []any{test.status, test.body}, []any{got.Status, got.Body}, container, test.header[0], test.header[2:])
				require.Equal(t, got.Status == 206, got.Header["Content-Range"] != nil)
			}
			require.Equal(t, 404, c.Do("GET", url+"-missing", "", "If-Match", with).Status)
		}
		c.restartS3("keymaster encryption")
		c.mustS3("PUT", "/bucket", "")
		c.mustS3("PUT", "/bucket/o", body)
		require.Equal(t, 400, c.s3("PUT", "/bucket/o", "new", "If-None-Match", with[len(with)/2:]).Status)
		require.Equal(t, body, c.mustS3("GET", "/bucket/o", "").Body)
	})
}
