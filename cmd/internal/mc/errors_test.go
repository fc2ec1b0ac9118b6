package mc_test

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
)

// Scripts search the errors, so their whole text is pinned.
func TestRefusalsNameTheOperand(t *testing.T) {
	c := start(t)
	c.write("a")
	c.run("mb m/one")
	c.env["MC_HOST_nosecret"] = strings.Replace(c.Endpoint, "//", "//minioadmin:@", 1)
	const noBucket = "NoSuchBucket: The specified bucket does not exist"
	for line, want := range map[string]string{
		"ls m/absent/dir":             "m/absent: " + noBucket,
		"cp a m/absent/key":           "m/absent/key: " + noBucket,
		"version enable m/absent":     "m/absent: " + noBucket,
		"anonymous get-json m/absent": "m/absent: " + noBucket,
		"event ls m/absent/key":       "m/absent: " + noBucket,
		"rb m/absent":                 "m/absent: " + noBucket,
		"cp m/one/absent b":           "m/one/absent: NoSuchKey: The specified key does not exist.",
		"stat nosecret/one/a":         "nosecret/one/a: 403 Forbidden",
		"ilm ls m/absent":             "GET " + c.Endpoint + "/absent?lifecycle: " + noBucket,
	} {
		_, err := c.try(line)
		assert.EqualError(t, err, want, line)
	}
	c.refuses(map[string]string{"ls nosecret": "nosecret: SignatureDoesNotMatch: "})
}

func TestConnectionErrorsNameTheRequest(t *testing.T) {
	t.Chdir(t.TempDir())
	server := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) }))
	defer server.Close()
	c := container{t: t, env: map[string]string{"MC_HOST_m": strings.Replace(server.URL, "//", "//key:secret@", 1)}}
	for line, want := range map[string]string{
		"ping m":                   `Get "URL/minio/health/live": EOF`,
		"ls m":                     `Get "URL/": EOF`,
		"ls m/one":                 `Get "URL/one?delimiter=%2F&encoding-type=url&list-type=2&prefix=": EOF`,
		"stat m/one/a":             `Head "URL/one/a": EOF`,
		"mb m/one":                 `Put "URL/one": EOF`,
		"anonymous get-json m/one": `Get "URL/one?policy": EOF`,
		"ilm ls m/one":             `GET URL/one?lifecycle: EOF`,
	} {
		_, err := c.try(line)
		assert.EqualError(t, err, strings.Replace(want, "URL", server.URL, 1), line)
	}
}
