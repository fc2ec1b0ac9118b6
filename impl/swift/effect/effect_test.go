package effect

import (
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"apus/impl/swift"
)

const uploadID = "MDAwMDAwMDAtMDAwMC0wMDAwLTAwMDAtMDAwMDAwMDAwMDAw"

func key(name string) Target { return Target{Account: "a", Bucket: "b", Key: name} }

// describe returns effects as "Kind[:Action] bucket/key[@version][…][ prefix][?]", where the question mark stands for a lesser need.
func describe(effects []Effect) string {
	var out []string
	for _, e := range effects {
		text := strings.Fields("Unknown Read List Add Hide Alter Destroy Refer Configure")[e.Kind] + strings.TrimSuffix(":"+e.Action, ":")
		text += strings.TrimRight(" "+e.On.Bucket+"/"+e.On.Key, " /") + strings.TrimSuffix("@"+e.On.Version, "@")
		if e.On.Prefix {
			text += "…"
		}
		if prefix := e.Listing.Get("prefix"); prefix != "" {
			text += " " + prefix
		}
		if e.Need != Required {
			text += "?"
		}
		out = append(out, text)
	}
	return strings.Join(out, ", ")
}

func request(t *testing.T, line string, header ...string) *Request {
	method, target, _ := strings.Cut(line, " ")
	name, query, _ := strings.Cut(target, "?")
	path, err := swift.ParsePath("/a" + name)
	require.NoError(t, err)
	r := &Request{Method: method, Path: path, Header: http.Header{}}
	r.Query, err = url.ParseQuery(query)
	require.NoError(t, err)
	for pair := range slices.Chunk(header, 2) {
		r.Header.Set(pair[0], pair[1])
	}
	return r
}

func TestEffects(t *testing.T) {
	for _, c := range []struct {
		request string
		header  []string
		want    string
	}{
		{"GET ", nil, "List"},
		{"POST ", nil, "Unknown"},
		{"GET /b/k", nil, "Read b/k"},
		{"DELETE /b/k?version-id=1", nil, "Hide b/k"}, // only the versioning filter knows the parameter
		{"PATCH /b/k", nil, "Unknown b/k"},
		{"POST /b/k", []string{"X-Delete-After", "1"}, "Alter b/k, Hide b/k?"},
		{"POST /b/k", []string{"X-Delete-After", "1", "X-Account-Access-Control", "{}"}, "Alter b/k, Hide b/k?"},
		{"GET /\x00versions\x00b/\x00k\x001", nil, "Read b/k@*"},
		{"PUT /b+segments/k/" + uploadID + "/1", nil, "Add b/k@*, Destroy b/k@*, Destroy:AbortMultipartUpload b/k@*"},
		{"DELETE /b+segments/k/1", nil, "Hide b+segments/k/1"},
		{"PUT /b/k", []string{"X-Object-Sysmeta-Symlink-Target", "c/%74"}, "Add b/k, Refer c/t?"},
		{"PUT /b/k", []string{"X-Symlink-Target", "%00versions%00b/%00k%001"}, "Add b/k"},
		{"PUT /b/k", []string{"X-Symlink-Target", "%00versions%00b/%00other%001"}, "Add b/k, Refer b/other@*?"},
		{"POST /b/k", []string{"X-Object-Manifest", "c/p"}, "Alter b/k, List c p?, Refer c/p…?"},
		{"PUT /b/k", []string{"X-Object-Manifest", "b+segments/k"}, "Add b/k, List b?, List:ListBucketVersions b?, List:ListBucketMultipartUploads b?, Refer b+segments/k…?, Refer b…?, Refer b@*…?"},
		{"GET /\x00versions\x00b+segments/\x00k/" + uploadID + "\x001", nil, "Read b/k@*"},
		{"GET /b?prefix=p", nil, "List b p"},
		{"HEAD /b?prefix=p", nil, "List b"},
		{"GET /b?prefix=p&path=d//", nil, "List b d/"},
		{"GET /b?prefix=p&path=", nil, "List b"},
		{"GET /b+segments", nil, "List b, List:ListBucketVersions b, List:ListBucketMultipartUploads b"},
		{"DELETE /b", nil, "Destroy b"},
		{"POST /b", nil, "Configure:PutBucketTagging b"},
		{"POST /b", []string{"X-Versions-Enabled", "true"}, "Configure:PutBucketVersioning b"},
		{"PUT /b", []string{"X-Remove-Container-Meta-Web-Index", "x"}, "Configure:CreateBucket b, Configure:PutBucketWebsite b"},
		{"POST /b", []string{"X-Container-Meta-Temp-Url-Key", "x"}, "Unknown b"},
		{"POST /b", []string{"X-Container-Sysmeta-Of-A-Future-Filter", "x"}, "Unknown b"},
		{"POST /b", []string{"X-History-Location", "c"}, "Unknown b, Configure:PutBucketVersioning b, Read c…, Add c…, Hide c…"},
	} {
		assert.Equal(t, c.want, describe(request(t, c.request, c.header...).Effects()), "%q %q", c.request, c.header)
	}
}

func TestDeclaredEffects(t *testing.T) {
	for line, want := range map[string]string{
		"GET /b/k":     "Read b/k@1",
		"GET /b/other": "Read b/other",
		"DELETE /b/k":  "Hide b/k",
	} {
		r := request(t, line)
		r.Declared = []Effect{{Kind: Read, On: key("k").AtVersion("1")}}
		assert.Equal(t, want, describe(r.Effects()), line)
	}
}

func TestPermit(t *testing.T) {
	var p Permit
	bucket := Target{Account: "a", Bucket: "b"}
	assert.False(t, p.Covers(key("read"), false))
	p.Add(key("read"), false)
	assert.False(t, p.Covers(bucket, true))
	p.Add(key("written").AtVersion("1"), true)
	p.Add(KeysWith(swift.Path{Account: "a", Container: "b", Object: "dir/"}), true)
	for _, c := range []struct {
		on            Target
		reads, writes bool
	}{
		{key("read"), true, false},
		{key("read").AtVersion(AnyVersion), true, false},
		{key("read/below"), false, false},
		{key("written"), false, true},
		{key("dir/a/b"), false, true},
		{key("dir/"), false, true},
		{key("dir"), false, false},
		{Target{Account: "a", Bucket: "c", Key: "written"}, false, false},
		{Target{Account: "x", Bucket: "b", Key: "written"}, false, false},
		{bucket, true, true},
		{Target{Account: "a", Bucket: "c"}, true, false},
	} {
		assert.Equal(t, fmt.Sprint(c.reads, c.writes), fmt.Sprint(p.Covers(c.on, false), p.Covers(c.on, true)), "%+v", c.on)
	}
}

func TestPermitExpectsTheObjectThatWasAuthorized(t *testing.T) {
	var p Permit
	public, secret := http.Header{"Class": {"public"}}, http.Header{"Class": {"secret"}}
	p.Expect(key("k"), func(h http.Header) bool { return h.Get("Class") == "public" })
	assert.False(t, p.Covers(key("k"), false), "an expectation permits nothing")
	assert.True(t, p.Accepts(key("k"), public))
	assert.False(t, p.Accepts(key("k").AtVersion(AnyVersion), secret))
	assert.True(t, p.Accepts(key("other"), secret))
}
