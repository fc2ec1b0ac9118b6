package aio_test

import (
	"crypto/md5"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"apus/cmd/aio"
)

// swiftClient sends requests to the Swift API as the account's owner.
type swiftClient struct {
	http           client
	account, token string
}

func startForSwift(t *testing.T, config aio.Config) (*aio.Cluster, swiftClient) {
	c, err := aio.Start(t.Context(), config)
	require.NoError(t, err)
	t.Cleanup(func() { assert.NoError(t, c.Close()) })
	url, token := login(t, c)
	return c, swiftClient{anonymous(t, c), strings.TrimPrefix(url, c.Endpoint), token}
}

// want is like client.want, with a path relative to the account.
func (c swiftClient) want(status int, request, body string, headers ...string) response {
	c.http.t.Helper()
	return c.http.want(status, strings.Replace(request, " ", " "+c.account, 1), body, append(headers, "X-Auth-Token", c.token)...)
}

func md5Of(body string) string { return fmt.Sprintf("%x", md5.Sum([]byte(body))) }

func TestSwiftIfMatch(t *testing.T) {
	for name, config := range map[string]aio.Config{
		"strong": {Consistency: aio.Strong}, "eventual": {Consistency: aio.Eventual}, "encrypted": {Consistency: aio.Strong, Encrypt: true},
	} {
		t.Run(name, func(t *testing.T) {
			_, s := startForSwift(t, config)
			s.want(201, "PUT /old", "")
			for container, setting := range map[string][]string{
				"plain": nil, "versioned": {"X-Versions-Enabled", "true"}, "stack": {"X-Versions-Location", "old"}, "history": {"X-History-Location", "old"},
			} {
				s.want(201, "PUT /"+container, "", setting...)
				o := " /" + container + "/" + container
				s.want(404, "PUT"+o, "none", "If-Match", "*")
				s.want(201, "PUT"+o, "one")
				s.want(412, "PUT"+o, "wrong", "If-Match", md5Of("other"))
				s.want(412, "PUT"+o, "wrong", "If-Match", md5Of("one"), "If-None-Match", "*")
				s.want(412, "DELETE"+o, "", "If-Match", md5Of("other"))
				assert.Equal(t, "one", s.want(200, "GET"+o, "").body, container)
				s.want(201, "PUT"+o, "two", "If-Match", `"other", "`+md5Of("one")+`"`)
				s.want(412, "DELETE"+o, "", "If-Match", md5Of("one"))
				s.want(204, "DELETE"+o, "", "If-Match", md5Of("two"))
				if container == "stack" {
					assert.Equal(t, "one", s.want(200, "GET"+o, "").body)
				} else {
					s.want(404, "GET"+o, "")
					s.want(404, "DELETE"+o, "", "If-Match", md5Of("two"))
				}
			}
		})
	}
}

func TestSwiftIfMatchHasOneWinner(t *testing.T) {
	_, s := startForSwift(t, aio.Config{Consistency: aio.Strong})
	s.want(201, "PUT /c", "")
	s.want(201, "PUT /c/o", "free")
	var writers sync.WaitGroup
	var winners atomic.Int32
	for i := range 8 {
		writers.Go(func() {
			if s.http.do("PUT "+s.account+"/c/o", fmt.Sprint(i), "X-Auth-Token", s.token, "If-Match", md5Of("free")).status == 201 {
				winners.Add(1)
			}
		})
	}
	writers.Wait()
	assert.EqualValues(t, 1, winners.Load())
}

func TestSwiftIfMatchOnLinksAndLargeObjects(t *testing.T) {
	_, s := startForSwift(t, aio.Config{Consistency: aio.Strong})
	const manifest = `[{"path": "c/segment"}]`
	s.want(201, "PUT /c", "")
	s.want(201, "PUT /c/segment", "data")
	s.want(201, "PUT /c/o", "old")
	s.want(412, "PUT /c/o", "", "X-Symlink-Target", "c/segment", "If-Match", "other")
	s.want(201, "PUT /c/o", "", "X-Symlink-Target", "c/segment", "X-Symlink-Target-Etag", md5Of("data"), "If-Match", md5Of("old"))
	s.want(412, "PUT /c/o?multipart-manifest=put", manifest, "If-Match", md5Of("old"))
	s.want(201, "PUT /c/o?multipart-manifest=put", manifest, "If-Match", md5Of("data"))
	s.want(412, "DELETE /c/o?multipart-manifest=delete", "", "If-Match", md5Of("data"))
	etag := s.want(200, "GET /c/o", "").header.Get("Etag")
	s.want(201, "COPY /c/o", "", "Destination", "c/copy", "If-Match", etag) // that of the source
	s.want(200, "DELETE /c/o?multipart-manifest=delete", "", "If-Match", etag)
	s.want(404, "GET /c/segment", "")
}

func TestSwiftRefusesOtherConditions(t *testing.T) {
	c, s := startForSwift(t, aio.Config{Consistency: aio.Strong, Buckets: oneBucket()})
	const date = "Mon, 01 Jan 1990 00:00:00 GMT"
	s.want(201, "PUT /bucket/o", "data")
	for _, tt := range [][3]string{
		{"PUT /bucket/o", "If-Unmodified-Since", date}, {"DELETE /bucket/o", "If-Unmodified-Since", date}, {"PUT /bucket/o", "If-Modified-Since", date},
		{"POST /bucket/o", "If-Match", "*"}, {"DELETE /bucket/o", "If-None-Match", "*"}, {"DELETE /bucket/o?version-id=null", "If-Match", "*"},
		{"PUT /bucket/o", "If-Match", ""}, {"PUT /bucket", "If-None-Match", "*"}, {"POST ?bulk-delete", "If-Match", "*"},
	} {
		assert.Contains(t, s.want(400, tt[0], "", tt[1], tt[2]).body, tt[1])
	}

	// The outcome of a condition would confirm a guess of the content.
	owner(t, c).want(204, "PUT /bucket?policy",
		`{"Statement": [{"Effect": "Deny", "Principal": "*", "Action": "s3:GetObject", "Resource": "arn:aws:s3:::bucket/*"}]}`)
	s.want(403, "PUT /bucket/o", "new", "If-Match", md5Of("data"))
	s.want(201, "PUT /bucket/o", "new", "If-Match", "*")
}

func TestLegacyVersioningInStrongPolicy(t *testing.T) {
	_, s := startForSwift(t, aio.Config{Consistency: aio.Strong})
	archived := func(archive string) int {
		return strings.Count(s.want(200, "GET /"+archive+"?format=json", "").body, `"name"`)
	}
	for container, header := range map[string]string{"stack": "X-Versions-Location", "history": "X-History-Location"} {
		s.want(201, "PUT /old-"+container, "")
		s.want(201, "PUT /"+container, "", header, "old-"+container)
		for _, body := range []string{"one", "two", "three"} {
			s.want(201, "PUT /"+container+"/o", body)
		}
		s.want(412, "PUT /"+container+"/o", "refused", "If-Match", md5Of("two"))
		s.want(412, "PUT /"+container+"/o", "refused", "If-None-Match", "*")
		assert.Equal(t, 2, archived("old-"+container))
		s.want(204, "DELETE /"+container+"/o", "")
	}
	assert.Equal(t, "two", s.want(200, "GET /stack/o", "").body)
	assert.Equal(t, 1, archived("old-stack"))
	s.want(404, "GET /history/o", "")
	assert.Equal(t, 4, archived("old-history"), "three versions and a delete marker")
}

func TestContainerHasOneKindOfVersioning(t *testing.T) {
	_, s := startForSwift(t, aio.Config{Consistency: aio.Strong})
	s.want(400, "PUT /c", "", "X-Versions-Enabled", "true", "X-Versions-Location", "old")
	s.want(201, "PUT /c", "", "X-Versions-Enabled", "true")
	s.want(400, "POST /c", "", "X-History-Location", "old")
	s.want(201, "PUT /c/o", "one")
	s.want(201, "PUT /c/o", "two")
}

func TestMissingArchiveIsNamed(t *testing.T) {
	c, s := startForSwift(t, aio.Config{Nodes: 1})
	s.want(201, "PUT /data", "", "X-History-Location", "attic")
	s.want(201, "PUT /data/o", "one")
	for _, got := range []response{
		s.want(412, "PUT /data/o", "two"), s.want(412, "DELETE /data/o", ""), s.want(412, "DELETE /data/absent", ""),
		owner(t, c).want(412, "PUT /data/o", "two"),
	} {
		assert.Regexp(t, "attic.* does not exist. Create it", got.body)
	}
}
