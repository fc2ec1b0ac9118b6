package usercmd

import (
	"encoding/json"
	"encoding/pem"
	"errors"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/spf13/cobra"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"apus/cmd/aio"
	"apus/cmd/aio/aiotest"
	"apus/impl/client/s3"
	"apus/impl/s3/iamapi"
)

// shell runs commands with some variables. local is the proxy of its machine, if any.
type shell struct {
	t           *testing.T
	env         map[string]string
	local       string
	input       string
	certificate []byte
}

func start(t *testing.T) shell {
	t.Chdir(t.TempDir())
	c := aiotest.Start(t, aio.Config{Nodes: 1})
	return shell{t: t, env: map[string]string{"AWS_ENDPOINT_URL_S3": c.Endpoint}}.as(c.AccessKey, c.SecretKey)
}

func (s shell) with(name, value string) shell {
	s.env = maps.Clone(s.env)
	s.env[name] = value
	return s
}

func (s shell) as(key, secret string) shell {
	return s.with("AWS_ACCESS_KEY_ID", key).with("AWS_SECRET_ACCESS_KEY", secret)
}

func (s shell) try(line string) (string, error) {
	var out strings.Builder
	root := &cobra.Command{Use: "apus", SilenceUsage: true, SilenceErrors: true}
	root.AddCommand(Commands(Environment{Getenv: func(name string) string { return s.env[name] }, In: strings.NewReader(s.input), Out: &out, Local: func() (Proxy, error) {
		return Proxy{s.local, iamapi.Credentials{AccessKeyID: "admin:admin", SecretAccessKey: "admin"}, s.certificate}, nil
	}})...)
	root.SetArgs(strings.Split(line, " "))
	err := root.ExecuteContext(s.t.Context())
	return out.String(), err
}

func (s shell) run(line string) string {
	s.t.Helper()
	out, err := s.try(line)
	require.NoError(s.t, err, line)
	return out
}

func (s shell) fails(line, message string, usage bool) {
	s.t.Helper()
	out, err := s.try(line)
	assert.ErrorContains(s.t, err, message, line)
	assert.Equal(s.t, usage, errors.As(err, new(UsageError)), line)
	assert.Empty(s.t, out, line)
}

// login returns a shell with the key that a command creates.
func (s shell) login(line string) shell {
	s.t.Helper()
	var k iamapi.AccessKey
	require.NoError(s.t, json.Unmarshal([]byte(s.run(line+" --json")), &k))
	return s.as(k.AccessKeyID, k.SecretAccessKey)
}

// s3 returns the status of an S3 request.
func (s shell) s3(method, path, body string) int {
	req, err := http.NewRequest(method, s.env["AWS_ENDPOINT_URL_S3"]+path, strings.NewReader(body))
	require.NoError(s.t, err)
	keys := aws.Credentials{AccessKeyID: s.env["AWS_ACCESS_KEY_ID"], SecretAccessKey: s.env["AWS_SECRET_ACCESS_KEY"]}
	require.NoError(s.t, s3.Sign(req, keys, "us-east-1", time.Now()))
	req.Close = true
	resp, err := http.DefaultClient.Do(req)
	require.NoError(s.t, err)
	require.NoError(s.t, resp.Body.Close())
	return resp.StatusCode
}

func TestRights(t *testing.T) {
	s := start(t)
	for _, path := range []string{"/one", "/two", "/two/in/a"} {
		require.Equal(t, 200, s.s3("PUT", path, ""))
	}
	require.NoError(t, os.WriteFile("drop.json", []byte(`{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Action":"s3:PutObject","Resource":"*"}]}`), 0o600))
	ann := s.login("user add ann --bucket one/")
	for _, step := range []struct {
		line string
		want [3]int // writing to one, and reading and writing in two
	}{
		{"user grant ann --bucket two/in/ --bucket two/$? --read-only", [3]int{200, 200, 403}},
		{"user disable ann", [3]int{403, 403, 403}},
		{"user enable ann", [3]int{200, 200, 403}},
		{"user revoke ann --bucket one", [3]int{403, 200, 403}},
		{"user grant ann --bucket two/in/", [3]int{403, 200, 200}},
		{"user revoke ann --bucket two/in/ --bucket two/$?", [3]int{403, 403, 403}},
		{"user grant ann --file drop.json", [3]int{200, 403, 200}},
		{"user grant ann --policy read-only", [3]int{200, 200, 200}},
		{"user revoke ann --policy drop", [3]int{403, 200, 403}},
		{"user grant ann --file drop.json", [3]int{200, 200, 200}},
		{"user revoke ann --policy read-only --file drop.json", [3]int{403, 403, 403}},
		{"user grant ann --policy read-write", [3]int{200, 200, 200}},
		{"user delete ann", [3]int{403, 403, 403}},
	} {
		assert.True(t, json.Valid([]byte(s.run(step.line+" --json"))), step.line)
		assert.Equal(t, step.want, [3]int{ann.s3("PUT", "/one/b", ""), ann.s3("GET", "/two/in/a", ""), ann.s3("PUT", "/two/in/b", "")}, step.line)
	}
	assert.Equal(t, "[]\n", s.run("user list --json"))
}

func TestKeys(t *testing.T) {
	s := start(t)
	assert.Regexp(t, `secret key +\w{40}\n`, s.run("user add ann --policy read-only --bucket one --read-only"))
	ann := s.login("key create ann --expires 2999-01-31")
	key := ann.env["AWS_ACCESS_KEY_ID"]
	assert.Regexp(t, `(?s)one \(read-only\).*`+key+` +ann +Active +\S+ +2999-01-31T00:00:00Z`, s.run("user show ann"))
	assert.Regexp(t, `ann +Active +AmazonS3ReadOnlyAccess, buckets .*`+key, s.run("user list"))
	assert.NotContains(t, s.run("key list --json"), "Secret")
	s.fails("key create ann", "delete one first", false)
	for _, step := range []struct {
		verb string
		want int
	}{{"disable", 403}, {"enable", 200}, {"delete", 403}} {
		assert.Contains(t, s.run("key list"), key)
		s.run("key " + step.verb + " ann " + key)
		assert.Equal(t, step.want, ann.s3("GET", "/", ""), step.verb)
	}
	s.fails("user add bob --policy typo", "typo does not exist", false)
	s.fails("user show bob", "bob does not exist", false)
	s.fails("user add a/b", `"a/b"`, true)
	s.fails("user revoke ann --bucket two", `has not been granted the bucket "two"`, false)
	s.fails("user revoke ann --policy admin", "not attached", false)
	s.as("minioadmin", "wrong").fails("user list", "check AWS_ACCESS_KEY_ID", false)
}

func TestAccountsAndQuotas(t *testing.T) {
	s := start(t)
	s.fails("user account create acme", "reseller administrator", false)
	admin := shell{t: t, local: s.env["AWS_ENDPOINT_URL_S3"]}
	root := s.as("admin:admin", "admin").login("user account create acme")
	admin.run("user add ann --account acme")
	assert.Contains(t, root.run("user list"), "ann")
	admin.fails("key list --account acne", "acne", false)
	for _, c := range []struct {
		setter, owner shell
		flags         string
	}{{s, s, ""}, {root, root, ""}, {admin, root, " --account acme"}} {
		c.owner.s3("PUT", "/one", "")
		c.setter.run("user quota 3 --bucket one" + c.flags)
		assert.NotEqual(t, 200, c.owner.s3("PUT", "/one/a", "four"))
		c.setter.run("user quota none --bucket one" + c.flags)
		assert.Equal(t, 200, c.owner.s3("PUT", "/one/a", "four"))
	}
	root.fails("user quota 1G --bucket absent", `no bucket "absent"`, false)
	admin.run("user quota 1.5GiB --account acme")
	assert.Regexp(t, `acme +Active .* 1.5 GiB`, root.run("user usage"))
	admin.run("user quota none --account acme")
	admin.run("user account disable acme")
	assert.Regexp(t, `acme +Inactive .* none`, admin.run("user account list"))
	assert.Equal(t, 403, root.s3("GET", "/", ""))
	admin.run("user account enable acme")
	assert.Equal(t, 200, root.s3("GET", "/", ""))
	admin.run("user account create empty")
	admin.run("user account delete empty")
	assert.NotContains(t, admin.run("user account list --json"), "empty")
}

func TestBadInputSendsNoRequest(t *testing.T) {
	t.Chdir(t.TempDir())
	require.NoError(t, os.WriteFile("text", []byte("text"), 0o600))
	server := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { t.Error("a request was sent") }))
	defer server.Close()
	s := shell{t: t, env: map[string]string{"AWS_ENDPOINT_URL": server.URL}}.as("key", "secret")
	for line, message := range map[string]string{
		"user remove ann":                    `no command "remove"`,
		"user add":                           "usage: apus user add NAME",
		"key delete KEY":                     "usage: apus key delete USER KEY",
		"key create ":                        "USER is empty",
		"user delete ann --account=":         "--account is empty",
		"user add ann --policy=":             "--policy is empty",
		"user account list --account a":      "does not apply",
		"user add ann --read-only":           "--policy read-only",
		"user add ann --bucket s3://one":     `--bucket is "s3://one"`,
		"user add ann --bucket one/*":        "wildcards",
		"user add ann --expires 90":          `--expires is "90"`,
		"key create a --expires 2001-01-01":  "future date",
		"user grant ann":                     "add --policy",
		"user grant ann --file absent":       "absent",
		"user grant ann --file text":         "not a JSON document",
		"user grant ann --file buckets.json": "rename the file",
		"user quota lots":                    `"lots"`,
		"user quota 99999P":                  "below 8 EiB",
		"user quota 1G --bucket one/a":       "whole bucket",
	} {
		s.fails(line, message, true)
	}
	s.fails("user list --endpoint "+server.URL+"/v1", "without a path", true)
	s.fails("user list --endpoint "+strings.Replace(server.URL, "//", "//a:b@", 1), "contains credentials", true)
	s.with("AWS_ENDPOINT_URL", "").fails("user list", "no endpoint", true)
	s.with("AWS_CA_BUNDLE", "text").fails("user list", "no certificate", true)
	s.local = server.URL
	s.as("", "").fails("user list", "no credentials", true) // the first user's are not for a named endpoint
}

func TestOtherServer(t *testing.T) {
	t.Chdir(t.TempDir())
	server := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		_, _ = io.WriteString(w, "<Response><Result/><ResponseMetadata/></Response>")
	}))
	defer server.Close()
	ca := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw})
	require.NoError(t, os.WriteFile("ca", append([]byte("\uFEFF"), ca...), 0o600)) // as Notepad may save it
	s := shell{t: t, env: map[string]string{"AWS_ENDPOINT_URL": server.URL}}.as("key", "secret")
	s.fails("user list", "certificate", false)
	for _, line := range []string{"user add ann", "user show ann", "user usage", "key create ann"} {
		s.with("AWS_CA_BUNDLE", "ca").fails(line, "is incomplete", false)
	}

	// This machine's proxy needs neither a CA nor its address in the certificate.
	local := shell{t: t, local: strings.Replace(server.URL, "127.0.0.1", "localhost", 1), certificate: server.Certificate().Raw}
	local.fails("user add ann", "is incomplete", false)
	s.certificate = local.certificate
	s.fails("user list", "unknown authority", false)
	local.certificate = []byte("another")
	local.fails("user add ann", "does not present the certificate", false)
}

func TestValues(t *testing.T) {
	for text, want := range map[string]int64{"none": -1, "0": 0, "7B": 7, "2k": 2048, "1.5GiB": 3 << 29, "2TB": 2e12} {
		got, err := parseQuota(text)
		assert.NoError(t, err)
		assert.Equal(t, want, got, text)
	}
	for text, want := range map[string]string{"31d": "2030-02-01T00:00:00Z", "12h": "2030-01-01T12:00:00Z", "2031-01-01T01:00:00+01:00": "2031-01-01T00:00:00Z"} {
		got, err := parseExpiry(text, time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC))
		assert.NoError(t, err)
		assert.Equal(t, want, got, text)
	}
}
