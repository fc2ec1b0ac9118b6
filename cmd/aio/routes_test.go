package aio_test

import (
	"encoding/json"
	"encoding/xml"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"apus/cmd/aio"
	"apus/cmd/aio/aiotest"
)

func publicBuckets(names ...string) (buckets []aio.Bucket) {
	for _, name := range names {
		buckets = append(buckets, aio.Bucket{Name: name, Anonymous: "public"})
	}
	return buckets
}

func TestKeysAreNotRoutes(t *testing.T) {
	c := aiotest.Start(t, aio.Config{
		TLS: true, Domains: []string{"s3.localhost"}, Buckets: publicBuckets("pub", "auth", "info", "endpoints", "recon", "minio", "crossdomain.xml"),
	})
	roundTrip := func(path string, headers ...string) {
		for _, who := range []client{anonymous(t, c), owner(t, c)} {
			content := "stored by " + who.key
			who.want(200, "PUT "+path, content, headers...)
			assert.Equal(t, content, who.want(200, "GET "+path, "", headers...).body, path)
		}
	}
	for _, key := range []string{
		"info", "healthcheck", "crossdomain.xml", "v1/app.js", "v1/AUTH_test/pub", "v1.0/AUTH_test/pub/o", "auth/login.html", "auth/v1.0",
		"endpoints/a/c/o", "recon/mem", "minio/health/new", "minio/health/live", "minio/admin/v3/info", "_apus/ca.crt", "metrics",
	} {
		roundTrip("/"+key, "Host", "pub.localhost")
		anonymous(t, c).want(200, "OPTIONS /"+key, "", "Host", "pub.localhost", "Origin", "http://app.localhost",
			"Access-Control-Request-Method", "PUT", "Access-Control-Request-Headers", "authorization")
	}
	for _, path := range []string{"/auth/login.html", "/info/a", "/endpoints/a/c/o", "/recon/mem", "/minio/health/new", "/crossdomain.xml/a"} {
		roundTrip(path)
	}
	roundTrip("/minio/metrics/v3.json")
	roundTrip("/pub/o", "Access-Control-Request-Headers", "authorization") // not a preflight

	storageURL, token := login(t, c)
	for _, host := range []string{"localhost", "s3.localhost", "no-such-bucket.localhost"} {
		assert.Equal(t, "OK", anonymous(t, c).want(200, "GET /healthcheck", "", "Host", host).body)
		assert.Contains(t, anonymous(t, c).want(200, "GET /info", "", "Host", host).body, `"swift"`)
		assert.Empty(t, anonymous(t, c).want(200, "GET /minio/health/live", "", "Host", host).body)
		assert.Equal(t, string(c.CACert), anonymous(t, c).want(200, "GET /_apus/ca.crt", "", "Host", host).body)
	}
	anonymous(t, c).want(403, "PUT /minio/health/new", "lost", "Host", "no-such-bucket.localhost")
	anonymous(t, c).want(204, "HEAD "+strings.TrimPrefix(storageURL, c.Endpoint), "", "Host", "pub.localhost", "X-Auth-Token", token)
}

func TestOtherAPIsAreRefused(t *testing.T) {
	c := aiotest.Start(t, aio.Config{Buckets: publicBuckets("minio")})
	for _, who := range []client{anonymous(t, c), owner(t, c)} {
		for _, request := range []string{"PUT /minio/admin/v3/add-user?accessKey=u", "GET /minio/admin/v4/info", "GET /minio/kms/v1/status"} {
			var got struct{ Code, Message string }
			require.NoError(t, json.Unmarshal([]byte(who.want(501, request, "").body), &got), request)
			assert.Equal(t, "NotImplemented", got.Code)
			assert.Regexp(t, "apus (user|aio)", got.Message)
		}
		assert.Contains(t, who.want(501, "GET /?events=s3:ObjectCreated:*&ping=10", "").body, "Listen to each bucket")
		who.want(501, "GET /minio?replication-metrics=2", "")
		who.want(501, "DELETE /minio/prefix", "", "X-Minio-Force-Delete", "true")
		who.want(404, "GET /minio/key?events=1", "")
	}
	for request, body := range map[string]string{"POST /": "Action=AssumeRole", "GET /?Action=GetCallerIdentity": ""} {
		var got struct {
			XMLName xml.Name `xml:"https://sts.amazonaws.com/doc/2011-06-15/ ErrorResponse"`
			Error   struct{ Code string }
		}
		r := anonymous(t, c).want(403, request, body, "Content-Type", "application/x-www-form-urlencoded; charset=utf-8")
		require.NoError(t, xml.Unmarshal([]byte(r.body), &got), request)
		assert.Equal(t, "MissingAuthenticationToken", got.Error.Code)
	}
	for _, path := range []string{"v2/metrics/cluster", "metrics/v3", "metrics/v3/system/drive"} {
		anonymous(t, c).want(501, "GET /minio/"+path, "", "Authorization", "Bearer token")
	}
	assert.NotContains(t, owner(t, c).want(200, "GET /minio", "").body, "<Key>")
}
