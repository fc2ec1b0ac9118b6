package usercmd

import (
	"cmp"
	"crypto/md5"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"apus/cmd/aio"
	"apus/cmd/aio/aiotest"
	"apus/impl/client/s3"
	"apus/impl/host/real"
	"apus/impl/s3/imports"
)

// move is two clusters, and a proxy before the first that a test can make misbehave.
type move struct {
	shell
	url      string
	cluster  *aio.Cluster // the destination
	from, to *s3.Bucket
	// change, if set, sees each response of the source.
	change atomic.Pointer[func(*http.Response)]
}

func bucketOf(t *testing.T, endpoint, key, secret string) *s3.Bucket {
	transport := &http.Transport{DisableCompression: true}
	t.Cleanup(transport.CloseIdleConnections)
	return (&s3.Store{Endpoint: endpoint, Transport: transport, Clock: real.Clock{}, Credentials: aws.Credentials{AccessKeyID: key, SecretAccessKey: secret}}).Bucket("one")
}

func startMove(t *testing.T, destination aio.Config) *move {
	destination.Nodes, destination.Consistency = cmp.Or(destination.Nodes, 1), cmp.Or(destination.Consistency, aio.Strong)
	from, to := aiotest.Start(t, aio.Config{Nodes: 1, Consistency: aio.Strong}), aiotest.Start(t, destination)
	m := &move{cluster: to, from: bucketOf(t, from.Endpoint, from.AccessKey, from.SecretKey), to: bucketOf(t, to.Endpoint, to.AccessKey, to.SecretKey)}
	front := httptest.NewServer(&httputil.ReverseProxy{
		Transport: m.from.Transport,
		Rewrite: func(r *httputil.ProxyRequest) {
			assert.Contains(t, []string{"GET", "HEAD"}, r.In.Method)
			r.Out.URL.Scheme, r.Out.URL.Host = "http", strings.TrimPrefix(from.Endpoint, "http://")
		},
		ModifyResponse: func(resp *http.Response) error {
			if change := m.change.Load(); change != nil {
				(*change)(resp)
			}
			return nil
		},
	})
	t.Cleanup(front.Close)
	env := map[string]string{"AWS_ENDPOINT_URL_S3": to.Endpoint, "SOURCE_ACCESS_KEY_ID": from.AccessKey, "SOURCE_SECRET_ACCESS_KEY": from.SecretKey}
	m.shell, m.url = shell{t: t, env: env}.as(to.AccessKey, to.SecretKey), front.URL
	return m
}

func (m *move) ok(err error) {
	m.t.Helper()
	require.NoError(m.t, err)
}

func (m *move) put(key, body string, header ...string) {
	m.t.Helper()
	h := http.Header{}
	for i := 0; i < len(header); i += 2 {
		h.Set(header[i], header[i+1])
	}
	m.ok(m.from.Put(m.t.Context(), key, h, strings.NewReader(body), int64(len(body))))
}

func (m *move) putInParts(key string, sizes ...int) {
	u, err := m.from.CreateUpload(m.t.Context(), key, http.Header{"X-Amz-Tagging": {"in=parts"}})
	m.ok(err)
	for i, size := range sizes {
		m.ok(u.Add(m.t.Context(), strings.NewReader(strings.Repeat(fmt.Sprint(i), size)), int64(size)))
	}
	m.ok(u.Complete(m.t.Context(), nil))
}

// contents describes all versions of a bucket.
func (m *move) contents(b *s3.Bucket, versioned bool) (lines []string) {
	ctx := m.t.Context()
	for versions, err := range b.Keys(ctx, versioned) {
		m.ok(err)
		for _, v := range versions {
			if lines = append(lines, fmt.Sprintf("%+v", v)); v.Marker {
				continue
			}
			o, body, err := b.Get(ctx, v, s3.Piece{})
			m.ok(err)
			sum := md5.New()
			_, err = io.Copy(sum, body)
			m.ok(cmp.Or(err, body.Close()))
			tags, err := b.Tags(ctx, v)
			m.ok(err)
			lines = append(lines, fmt.Sprintf("%+v %v %+v %v %x", o.Version, o.Metadata, o.Lock, tags, sum.Sum(nil)))
		}
	}
	return lines
}

func (m *move) importAll(flags string) bucketImport {
	m.t.Helper()
	var all []bucketImport
	m.ok(json.Unmarshal([]byte(m.run("import "+m.url+" --json"+flags)), &all))
	return all[0]
}

func rewriteBody(resp *http.Response, change func(string) string) {
	body, _ := io.ReadAll(resp.Body)
	resp.Body.Close()
	text := change(string(body))
	resp.Body, resp.ContentLength = io.NopCloser(strings.NewReader(text)), int64(len(text))
	resp.Header.Set("Content-Length", fmt.Sprint(len(text)))
}

var oddKeys = []string{"a b+c%2F&?#", "ü/日本", "dir/", "dir//x", "../up", "./here", "line\nbreak", "<&>'\""}

func TestImportBringsVersionsLocksAndSettings(t *testing.T) {
	for name, destination := range map[string]aio.Config{"plain": {}, "coded and encrypted": {Nodes: 4, ErasureCoding: "2+1", Encrypt: true}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			m, ctx := startMove(t, destination), t.Context()
			m.ok(m.from.Create(ctx, http.Header{"X-Amz-Bucket-Object-Lock-Enabled": {"true"}}))
			for _, key := range oddKeys {
				m.put(key, key)
			}
			until := time.Now().Add(time.Hour).UTC().Format(time.RFC3339)
			m.put("k", "first", "X-Amz-Object-Lock-Mode", "GOVERNANCE", "X-Amz-Object-Lock-Retain-Until-Date", until, "X-Amz-Object-Lock-Legal-Hold", "ON")
			m.ok(m.from.Delete(ctx, s3.Version{Key: "k"}, nil))
			m.put("k", "", "X-Amz-Meta-A_b", "ü", "Content-Encoding", "gzip", "X-Amz-Tagging", "a=b%20c")
			m.putInParts("large", 6<<20, 5<<20, 1)
			settings := map[string]string{
				"policy":      `{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Principal":"*","Action":"s3:GetObject","Resource":"arn:aws:s3:::one/*"}]}`,
				"cors":        "<CORSConfiguration><CORSRule><AllowedMethod>GET</AllowedMethod><AllowedOrigin>*</AllowedOrigin></CORSRule></CORSConfiguration>",
				"lifecycle":   "<LifecycleConfiguration><Rule><ID>r</ID><Status>Enabled</Status><Filter/><Expiration><Days>9</Days></Expiration></Rule></LifecycleConfiguration>",
				"tagging":     "<Tagging><TagSet><Tag><Key>a</Key><Value>b</Value></Tag></TagSet></Tagging>",
				"object-lock": "<ObjectLockConfiguration><ObjectLockEnabled>Enabled</ObjectLockEnabled><Rule><DefaultRetention><Mode>COMPLIANCE</Mode><Days>1</Days></DefaultRetention></Rule></ObjectLockConfiguration>",
			}
			for name, text := range settings {
				m.ok(m.from.SetSetting(ctx, name, []byte(text)))
			}

			first := m.importAll("")
			require.Empty(t, first.NotBrought)
			require.EqualValues(t, [2]int{len(oddKeys) + 4, 0}, [2]int{int(first.Pass.Copied), int(first.Pass.Unverified)})
			require.Equal(t, m.contents(m.from, true), m.contents(m.to, true))
			require.Zero(t, m.importAll("").Pass.Copied)

			k, err := m.from.Key(ctx, true, "k")
			m.ok(cmp.Or(err, m.from.SetHold(ctx, k[0], false), m.from.Delete(ctx, k[0], s3.Bypass()), m.from.Delete(ctx, k[2], nil)))
			large, err := m.from.Key(ctx, true, "large")
			m.ok(cmp.Or(err, m.from.SetTags(ctx, large[0], url.Values{"new": {"tag"}}), m.from.SetHold(ctx, large[0], true)))
			m.put("new", "with the default retention")
			out := m.run("import " + m.url + " one --finish")
			require.Contains(t, out, "copied 1 versions and delete markers (0.0 KiB), removed 2, changed 2 tags and locks")
			require.Regexp(t, `compared 11 keys with 10 versions \(11.0 MiB\) and 1 delete markers, .*: 0 differ.\none: 9 versions have no retention.*\none: open to writes`, out)
			require.Equal(t, m.contents(m.from, true), m.contents(m.to, true))
			for name := range settings {
				want, err := m.from.Setting(ctx, name)
				got, failed := m.to.Setting(ctx, name)
				m.ok(cmp.Or(err, failed))
				require.Equal(t, string(want), string(got))
			}
			require.Equal(t, 200, m.s3("PUT", "/one/k", ""))
			require.Contains(t, m.run("import "+m.url), "an earlier run has opened it")
		})
	}
}

// The source seems to be a store with IDs and ETags of its own, whose objects are years old.
func TestImportFromForeignStore(t *testing.T) {
	t.Parallel()
	m, ctx := startMove(t, aio.Config{}), t.Context()
	m.ok(m.from.Create(ctx, nil))
	m.put("a", "1")
	m.put("b", "2")
	m.put("kms", "3")
	m.putInParts("large", 5<<20, 1)
	year := regexp.MustCompile(fmt.Sprintf(`\b%d\b`, time.Now().UTC().Year()))
	m.change.Store(new(func(resp *http.Response) {
		if date := resp.Header.Get("Last-Modified"); date != "" {
			resp.Header.Set("Last-Modified", year.ReplaceAllString(date, "2016"))
		}
		switch r := resp.Request.URL; {
		case r.Query().Has("partNumber"):
			resp.StatusCode = http.StatusNotImplemented
		case r.Path == "/one/kms":
			resp.Header.Set("X-Amz-Server-Side-Encryption", "aws:kms")
		case r.Query().Has("lifecycle"):
			resp.StatusCode = 200
			rewriteBody(resp, func(string) string {
				return "<LifecycleConfiguration><Rule><Status>Enabled</Status><Filter/><Transition><Days>1</Days><StorageClass>GLACIER</StorageClass></Transition></Rule></LifecycleConfiguration>"
			})
		case r.Path == "/one":
			rewriteBody(resp, func(text string) string { return year.ReplaceAllString(text, "2016") })
		}
	}))
	equal := func(versioned bool) {
		t.Helper()
		front := bucketOf(t, m.url, m.env["SOURCE_ACCESS_KEY_ID"], m.env["SOURCE_SECRET_ACCESS_KEY"])
		irrelevant := regexp.MustCompile(` ID:\S*`)
		require.Equal(t, irrelevant.ReplaceAllString(strings.Join(m.contents(front, versioned), "\n"), ""), irrelevant.ReplaceAllString(strings.Join(m.contents(m.to, versioned), "\n"), ""))
	}
	first := m.importAll("")
	require.Regexp(t, "the setting lifecycle: .*ransition", first.NotBrought[0])
	require.EqualValues(t, 2, first.Pass.Unverified)
	equal(false)

	m.put("a", "other")
	m.ok(m.from.Delete(ctx, s3.Version{Key: "b"}, nil))
	require.EqualValues(t, 1, m.importAll("").Pass.Removed)
	m.put("b", "again")
	require.EqualValues(t, 1, m.importAll("").Pass.Copied)
	equal(false)

	m.ok(m.from.SetSetting(ctx, "versioning", []byte("<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>")))
	m.put("a", "a version")
	m.ok(m.from.Delete(ctx, s3.Version{Key: "b"}, nil))
	m.ok(m.from.SetSetting(ctx, "versioning", []byte("<VersioningConfiguration><Status>Suspended</Status></VersioningConfiguration>")))
	_, err := m.try("import " + m.url + " --finish")
	require.ErrorContains(t, err, "add --without lifecycle")
	last := m.importAll(" --finish --without lifecycle")
	require.Contains(t, last.NotBrought[0], "version IDs")
	require.EqualValues(t, 2, last.Pass.Copied)
	equal(true)
	versioning, err := m.to.Setting(ctx, "versioning")
	m.ok(err)
	require.Contains(t, string(versioning), "Suspended")
}

// Each request of --finish in turn is followed by a write to the source. Only one after the last listing has begun can go unnoticed.
func TestFinishNoticesWrites(t *testing.T) {
	t.Parallel()
	m := startMove(t, aio.Config{})
	m.ok(m.from.Create(t.Context(), nil))
	m.put("k", "first")
	for n := int64(1); ; n++ {
		var listings, requests atomic.Int64
		var wrote atomic.Bool
		m.change.Store(new(func(resp *http.Response) {
			if resp.Request.URL.Query().Has("list-type") {
				listings.Add(1)
			}
			if count := listings.Load(); count > 0 && count < 3 && requests.Add(1) == n {
				wrote.Store(true)
				m.put("k", fmt.Sprint(n))
			}
		}))
		_, err := m.try("import " + m.url + " one --finish")
		if !wrote.Load() {
			m.ok(err)
			require.Greater(t, n, int64(5))
			break
		}
		require.ErrorContains(t, err, "the source has changed")
		require.Equal(t, 409, m.s3("PUT", "/one/k", ""))
		m.change.Store(nil)
		m.importAll("")
	}
	require.Equal(t, m.contents(m.from, false), m.contents(m.to, false))
}

func TestClosedBucket(t *testing.T) {
	t.Parallel()
	m, ctx := startMove(t, aio.Config{}), t.Context()
	m.ok(m.from.Create(ctx, http.Header{"X-Amz-Bucket-Object-Lock-Enabled": {"true"}}))
	m.put("k", "first")
	m.importAll("")
	k, err := m.to.Key(ctx, true, "k")
	m.ok(err)
	_, uploadErr := m.to.CreateUpload(ctx, "k", nil)
	for i, err := range []error{
		m.to.Put(ctx, "k", nil, nil, 0), uploadErr, m.to.Delete(ctx, s3.Version{Key: "k"}, nil), m.to.Delete(ctx, k[0], nil),
		m.to.SetTags(ctx, k[0], url.Values{"a": {"b"}}), m.to.SetHold(ctx, k[0], true),
		m.to.SetSetting(ctx, "tagging", []byte("<Tagging><TagSet><Tag><Key>a</Key><Value>b</Value></Tag></TagSet></Tagging>")),
	} {
		require.ErrorContains(t, err, "is being imported", i)
	}
	require.Equal(t, m.contents(m.from, true), m.contents(m.to, true))

	source := strings.TrimPrefix(m.url, "http://") + "/one"
	as := func(s shell, source string) *s3.Bucket {
		b := bucketOf(t, m.to.Endpoint, s.env["AWS_ACCESS_KEY_ID"], s.env["AWS_SECRET_ACCESS_KEY"])
		b.Header.Set(imports.SourceHeader, source)
		return b
	}
	writer, dated := as(m.login("user add ann --bucket one"), source), func(at string) http.Header { return http.Header{imports.TimestampHeader: {at}} }
	for _, c := range []struct {
		err  error
		want string
	}{
		{writer.Put(ctx, "k", nil, nil, 0), "AccessDenied"},
		{writer.Open(ctx), "AccessDenied"},
		{as(m.shell, "other").Put(ctx, "k", nil, nil, 0), "another source"},
		{as(m.shell, "other").Open(ctx), "another source"},
		{as(m.shell, source).Put(ctx, "k", dated(k[0].ID), nil, 0), imports.ConflictCode},
		{as(m.shell, source).Put(ctx, "k", dated("9000000000.00000"), nil, 0), "in the future"},
		{as(m.shell, source).Put(ctx, "k", dated("1e9"), nil, 0), "has the form"},
		{m.to.Put(ctx, "k", dated("1000000000.00000"), nil, 0), "Only an import"},
	} {
		require.ErrorContains(t, c.err, c.want)
	}
	require.Contains(t, m.with("SOURCE_ACCESS_KEY_ID", "").run("import "+m.url+" one --abandon"), "not compared")
	require.ErrorContains(t, as(m.shell, source).Put(ctx, "k", nil, nil, 0), "no import can write")
	require.ErrorContains(t, as(m.shell, source).SetSetting(ctx, "tagging", nil), "no import can write")
	m.ok(m.to.Put(ctx, "k", nil, nil, 0))
}

// The policy allows only once the bucket is open, and a setting that the source has dropped goes too.
func TestImportedSettings(t *testing.T) {
	t.Parallel()
	m, ctx := startMove(t, aio.Config{}), t.Context()
	m.ok(m.from.Create(ctx, nil))
	m.put("k", "first")
	m.ok(m.from.SetSetting(ctx, "policy", []byte(`{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Principal":"*","Action":"s3:GetObject","Resource":"arn:aws:s3:::one/*"},
		{"Effect":"Deny","Principal":"*","Action":"s3:ReplicateObject","Resource":["arn:aws:s3:::one","arn:aws:s3:::one/*"]}]}`)))
	m.ok(m.from.SetSetting(ctx, "publicAccessBlock", []byte("<PublicAccessBlockConfiguration><BlockPublicPolicy>true</BlockPublicPolicy></PublicAccessBlockConfiguration>")))
	m.ok(m.from.SetSetting(ctx, "lifecycle", []byte("<LifecycleConfiguration><Rule><Status>Enabled</Status><Filter/><Expiration><Days>1</Days></Expiration></Rule></LifecycleConfiguration>")))
	require.Empty(t, m.importAll("").NotBrought)
	status := func() int {
		resp, err := (&http.Client{Transport: m.to.Transport}).Get(m.to.Endpoint + "/one/k")
		m.ok(err)
		defer resp.Body.Close()
		return resp.StatusCode
	}
	require.Equal(t, 403, status())
	m.ok(m.from.SetSetting(ctx, "lifecycle", nil))
	require.True(t, m.importAll(" --finish").Open)
	require.Equal(t, 200, status())
	rules, err := m.to.Setting(ctx, "lifecycle")
	m.ok(err)
	require.Nil(t, rules)
}

// Swift's deletion of a large object begins with its parts.
func TestClosedBucketKeepsItsParts(t *testing.T) {
	t.Parallel()
	m := startMove(t, aio.Config{})
	m.ok(m.from.Create(t.Context(), nil))
	m.putInParts("k", 10)
	m.importAll("")
	send := func(want int, method, url string, h http.Header) http.Header {
		req, err := http.NewRequest(method, url, nil)
		m.ok(err)
		req.Header = h
		resp, err := m.to.Transport.RoundTrip(req)
		m.ok(err)
		_, err = io.Copy(io.Discard, resp.Body)
		m.ok(cmp.Or(err, resp.Body.Close()))
		require.Equal(t, want, resp.StatusCode)
		return resp.Header
	}
	login := send(200, "GET", m.cluster.AuthURL, http.Header{"X-Auth-User": {m.cluster.SwiftUser}, "X-Auth-Key": {m.cluster.SwiftKey}})
	account, token := login.Get("X-Storage-Url"), http.Header{"X-Auth-Token": login["X-Auth-Token"]}
	send(409, "DELETE", account+"/one/k?multipart-manifest=delete", token)
	send(409, "DELETE", account+"/one/k?multipart-manifest=delete&async=true", token)
	send(409, "DELETE", account+"/one+segments/k/any/1", token)
	send(409, "POST", account+"/one", token)
	require.Equal(t, m.contents(m.from, false), m.contents(m.to, false))
}

// The deleted versions of an earlier import have had the IDs that the copies should get.
func TestImportAfterDeletingTheBucket(t *testing.T) {
	t.Parallel()
	m, ctx := startMove(t, aio.Config{}), t.Context()
	m.ok(m.from.Create(ctx, http.Header{"X-Amz-Bucket-Object-Lock-Enabled": {"true"}}))
	for n := range 10 {
		m.put("k", fmt.Sprint(n))
		m.ok(m.from.Delete(ctx, s3.Version{Key: "k"}, nil))
	}
	m.put("k", "last")
	m.importAll(" --finish")
	versions, err := m.to.Key(ctx, true, "k")
	for _, v := range versions {
		m.ok(cmp.Or(err, m.to.Delete(ctx, v, nil)))
	}
	require.Equal(t, 204, m.s3("DELETE", "/one", ""))
	var listings atomic.Int64
	m.change.Store(new(func(resp *http.Response) {
		if resp.Request.URL.Query().Has("prefix") {
			listings.Add(1)
		}
	}))
	again := m.importAll(" --finish")
	require.EqualValues(t, [3]int64{21, 0, 21}, [3]int64{again.Pass.Copied, again.Pass.Removed, again.Comparison.NewIDs})
	require.LessOrEqual(t, listings.Load(), int64(2))
	current, err := m.to.Key(ctx, false, "k")
	m.ok(err)
	require.EqualValues(t, len("last"), current[0].Size)
}

func TestSourceIsReplacedByUnversionedBucket(t *testing.T) {
	t.Parallel()
	m, ctx := startMove(t, aio.Config{}), t.Context()
	m.ok(m.from.Create(ctx, http.Header{"X-Amz-Bucket-Object-Lock-Enabled": {"true"}}))
	m.importAll("")
	m.ok(cmp.Or(m.from.Delete(ctx, s3.Version{}, nil), m.from.Create(ctx, nil)))
	m.fails("import "+m.url+" --finish", "it is another bucket", false)
}

func TestUncheckedImport(t *testing.T) {
	t.Parallel()
	m := startMove(t, aio.Config{})
	m.ok(m.from.Create(t.Context(), nil))
	m.put("k", "good")
	m.change.Store(new(func(resp *http.Response) {
		if resp.Request.URL.Path == "/one/k" {
			rewriteBody(resp, strings.ToUpper)
		}
	}))
	require.EqualValues(t, 1, m.importAll(" --unchecked").Pass.Unverified)
	require.Zero(t, m.importAll("").Pass.Copied)
}

func TestImportErrors(t *testing.T) {
	t.Parallel()
	m, ctx := startMove(t, aio.Config{MemoryLimit: 64 << 20}), t.Context()
	line := "import " + m.url
	m.fails("import", "there is no source", true)
	m.fails(line+"/one", "without a path", true)
	m.fails("import http://a:secret@host", "contains credentials", true)
	m.fails(line+" --without versioning", "use one of tagging", true)
	m.fails(line+" --concurrency 0", "use 1 to", true)
	m.fails(line+" --abandon", "names of the buckets", true)
	m.with("SOURCE_SECRET_ACCESS_KEY", "").fails(line, "SOURCE_SECRET_ACCESS_KEY", true)
	m.with("SOURCE_SECRET_ACCESS_KEY", "wrong").fails(line+" one", "check SOURCE_ACCESS_KEY_ID", false)
	m.fails(line, "has no buckets", false)
	m.fails(line+" one", "check the name", false)
	m.ok(m.from.Create(ctx, nil))
	m.with("AWS_SECRET_ACCESS_KEY", "wrong").fails(line, "check AWS_ACCESS_KEY_ID", false)
	m.ok(m.to.Create(ctx, nil))
	m.fails(line, "exists already", false)
	require.Equal(t, 204, m.s3("DELETE", "/one", ""))

	m.put("damaged", "good")
	m.putInParts("damaged parts", 5<<20, 1)
	m.put("sound", "good")
	m.change.Store(new(func(resp *http.Response) {
		if strings.HasPrefix(resp.Request.URL.Path, "/one/damaged") && !resp.Request.URL.Query().Has("tagging") {
			rewriteBody(resp, strings.NewReplacer("good", "evil", "1", "2").Replace)
		}
	}))
	out, err := m.try(line)
	require.ErrorContains(t, err, "2 keys have had an error")
	require.Regexp(t, `(?s)copied 1 versions.*may be damaged.*may be damaged`, out)

	m.change.Store(new(func(resp *http.Response) {
		if resp.Request.URL.Path == "/one/sound" {
			resp.StatusCode = http.StatusNotFound
		}
	}))
	out, err = m.try(line + " --finish")
	require.ErrorContains(t, err, "cannot make 1 keys equal")
	require.Regexp(t, `(?s)removed 0.*"sound": the source lists the key`, out)
	m.change.Store(nil)
	m.fails("import "+m.from.Endpoint, "is an import from", false)

	m.put("too large", strings.Repeat("x", 65<<20))
	_, err = m.try(line + " --finish")
	require.ErrorContains(t, err, "keeps what it has copied")
	m.ok(m.from.Delete(ctx, s3.Version{Key: "too large"}, nil))
	require.True(t, m.importAll(" --finish").Open)
	require.Equal(t, m.contents(m.from, false), m.contents(m.to, false))

	eventual := startMove(t, aio.Config{Consistency: aio.Eventual})
	m.ok(eventual.from.Create(ctx, nil))
	eventual.fails("import "+eventual.url, "needs a strongly consistent storage policy", false)
}

func TestProgressLine(t *testing.T) {
	require.Equal(t, "[===         ] 25%, 5 keys, 4.0 MiB, 2.0 MiB/s", progressLine(5, 20, 4<<20, 2*time.Second))
	require.Contains(t, progressLine(30, 20, 0, time.Second), "=] 100%")
	require.Contains(t, progressLine(5, 0, 0, time.Second), " ] counting")
}
