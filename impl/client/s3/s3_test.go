package s3

import (
	"cmp"
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/stretchr/testify/require"
)

type transport func(*http.Request) (*http.Response, error)

func (f transport) RoundTrip(r *http.Request) (*http.Response, error) { return f(r) }

type clock struct{}

func (clock) Now() time.Time { return time.Now() }

func bucketOn(f transport) *Bucket {
	return (&Store{Endpoint: "http://store", Transport: f, Clock: clock{}, Credentials: aws.Credentials{AccessKeyID: "a", SecretAccessKey: "b"}}).Bucket("b")
}

func respond(status int, body string) (*http.Response, error) {
	return &http.Response{StatusCode: status, Header: http.Header{}, Body: io.NopCloser(strings.NewReader(body))}, nil
}

// versionsPage has an entry for each word: a key, a second, and "-" for a delete marker.
func versionsPage(words, more string) string {
	text := "<ListVersionsResult><EncodingType>url</EncodingType>" + cmp.Or(more, "<IsTruncated>false</IsTruncated>")
	for word := range strings.FieldsSeq(words) {
		kind := map[bool]string{true: "DeleteMarker", false: "Version"}[strings.HasSuffix(word, "-")]
		text += "<" + kind + "><Key>" + word[:1] + "+%2B</Key><VersionId>" + word + "</VersionId><LastModified>2020-01-01T00:00:0" + word[1:2] + ".5Z</LastModified></" + kind + ">"
	}
	return text + "</ListVersionsResult>"
}

func TestKeys(t *testing.T) {
	const next = "<IsTruncated>true</IsTruncated><NextKeyMarker>a</NextKeyMarker>"
	for name, c := range map[string]struct {
		pages []string
		want  string
	}{
		"interleaved, within a second": {[]string{versionsPage("a1x a1- a1 b1-", "")}, "a1 a1- a1x | b1- |"},
		"a key that begins again":      {[]string{versionsPage("a3 a2", next), versionsPage("a3 a1", "")}, "a1 a2 a3 |"},
		"markers first":                {[]string{versionsPage("a2- b3- a3 a1 b1", "")}, "a1 a2- a3 | b1 b3- |"},
		"markers last":                 {[]string{versionsPage("a3 a1 b1 a2- b3-", "")}, "a1 a2- a3 | b1 b3- |"},
		"a key on two pages":           {[]string{versionsPage("a3 a2", next), versionsPage("a1 b1", "")}, "a1 a2 a3 | b1 |"},
		"a page that repeats":          {[]string{versionsPage("a1", next), versionsPage("a1", next)}, "error"},
		"no marker for the next page":  {[]string{versionsPage("a1", "<IsTruncated>true</IsTruncated>")}, "error"},
		"an empty document":            {[]string{versionsPage("a1", next), "<ListVersionsResult/>"}, "error"},
		"a web page":                   {[]string{"<html></html>"}, "error"},
		"a cut page":                   {[]string{versionsPage("a1 b1", "")[:200]}, "error"},
	} {
		var got []string
		for versions, err := range bucketOn(func(*http.Request) (*http.Response, error) {
			defer func() { c.pages = c.pages[1:] }()
			return respond(200, c.pages[0])
		}).Keys(t.Context(), true) {
			for _, v := range versions {
				require.Equal(t, v.ID[:1]+" +", v.Key)
				got = append(got, v.ID)
			}
			got = append(got, map[bool]string{true: "|", false: "error"}[err == nil])
		}
		require.Equal(t, c.want, strings.Join(got, " "), name)
	}
}

func TestMarkerIsDecodedOnlyIfEncoded(t *testing.T) {
	const cache = "[minio_cache:v2,return:]"
	for _, c := range []struct{ name, last, marker, want, wantID string }{
		{"Amazon", "Caf%C3%A9 1", "Caf%25C3%25A9+1", "Caf%C3%A9 1", "next"},
		{"Ceph 18", "Caf%C3%A9_1", "Caf%C3%A9_1", "Caf%C3%A9_1", "next"},
		{"Ceph 18, a plus", "a+b", "a+b", "a+b", "next"},
		{"Ceph 18, no escape", "100%", "100%", "100%", "next"},
		{"MinIO", "a+b", url.QueryEscape("a+b" + cache), "a+b" + cache, "next"},
		{"a later key", "a", "a%7E", "a", "last"},
		{"an empty page", "", "a%7E", "a%7E", "next"},
		{"an empty page, a plus", "", "a+b", "a b", "next"},
	} {
		p := page{IsTruncated: new(true), EncodingType: "url", NextKeyMarker: c.marker, NextVersionIDMarker: "next"}
		if c.last != "" {
			p.Entries = []entry{{XMLName: xml.Name{Local: "Version"}, Key: url.QueryEscape(c.last), VersionID: "last"}}
		}
		require.NoError(t, p.normalize(), c.name)
		require.Equal(t, [2]string{c.want, c.wantID}, [2]string{p.NextKeyMarker, p.NextVersionIDMarker}, c.name)
	}
}

func TestAbortUploads(t *testing.T) {
	for name, listing := range map[string]string{
		"Amazon":      "<EncodingType>url</EncodingType><Upload><Key>a%2Bb</Key></Upload>",
		"Ceph":        "<Upload><Key>a%2Bb</Key></Upload>",
		"no encoding": "<Upload><Key>a+b</Key></Upload>",
	} {
		aborted := false
		require.NoError(t, bucketOn(func(r *http.Request) (*http.Response, error) {
			switch {
			case r.Method == http.MethodGet:
				return respond(200, "<ListMultipartUploadsResult>"+listing+"</ListMultipartUploadsResult>")
			case r.URL.Path != "/b/a+b":
				return respond(404, "<Error><Code>NoSuchUpload</Code></Error>")
			}
			aborted = true
			return respond(204, "")
		}).AbortUploads(t.Context()), name)
		require.True(t, aborted, name)
	}
}

func FuzzPage(f *testing.F) {
	f.Add(versionsPage("a2- b3- a3 a1 b1", ""))
	f.Fuzz(func(t *testing.T, text string) {
		if strings.Contains(text, "Error") { // it is retried
			return
		}
		for versions, err := range bucketOn(func(*http.Request) (*http.Response, error) { return respond(200, text) }).Keys(t.Context(), true) {
			require.True(t, err != nil || len(versions) > 0 && versions[0].Key != "")
		}
	})
}

func TestRegionIsDiscovered(t *testing.T) {
	requests := 0
	b := bucketOn(func(r *http.Request) (*http.Response, error) {
		if requests++; !strings.Contains(r.Header.Get("Authorization"), "/north/") {
			return respond(400, "<Error><Code>AuthorizationHeaderMalformed</Code><Region>north</Region></Error>")
		}
		return respond(200, "")
	})
	require.NoError(t, errors.Join(b.Create(t.Context(), nil), b.Put(t.Context(), "k", nil, strings.NewReader("x"), 1)))
	require.Equal(t, 3, requests)
}

func TestReadOnlyStoreGetsNoWrite(t *testing.T) {
	b := bucketOn(func(*http.Request) (*http.Response, error) { panic("a request was sent") })
	b.ReadOnly = true
	require.ErrorContains(t, b.Delete(t.Context(), Version{Key: "k"}, nil), "reading only")
}

func TestStalledRequestEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		began := time.Now()
		_, err := bucketOn(func(r *http.Request) (*http.Response, error) {
			<-r.Context().Done()
			return nil, r.Context().Err()
		}).Head(t.Context(), Version{Key: "k"})
		require.True(t, IsTransient(err))
		require.ErrorContains(t, err, "no data for 1m0s")
		require.Equal(t, stallTimeout, time.Since(began))
	})
}

func TestErrorAfterStatus200(t *testing.T) {
	u := &Upload{bucket: bucketOn(func(*http.Request) (*http.Response, error) {
		return respond(200, "  <Error><Code>InternalError</Code></Error>")
	}), key: "k"}
	require.True(t, HasCode(u.Complete(t.Context(), nil), "InternalError"))
}

func TestLock(t *testing.T) {
	const period = "<Mode>COMPLIANCE</Mode><RetainUntilDate>1970-01-01T00:00:09.5Z</RetainUntilDate>"
	for _, c := range []struct {
		status int
		body   string
		want   Retention
		fails  bool
	}{
		{200, "<Retention>" + period + "</Retention>", Retention{"COMPLIANCE", 10}, false},
		{200, "<ObjectLockRetention>" + period + "</ObjectLockRetention>", Retention{"COMPLIANCE", 10}, false},
		{404, "<Error><Code>NoSuchObjectLockConfiguration</Code></Error>", Retention{}, false},
		{403, "<Error><Code>AccessDenied</Code></Error>", Retention{}, true},
		{200, "<Error><Code>InternalError</Code></Error>", Retention{}, true},
		{200, "the object itself", Retention{}, true},
	} {
		lock, err := bucketOn(func(*http.Request) (*http.Response, error) { return respond(c.status, c.body) }).Lock(t.Context(), Version{Key: "k"})
		require.Equal(t, c.fails, err != nil, c.body)
		require.Equal(t, c.want, lock.Retention, c.body)
	}
}

func TestBlocksAreMergedByTheirULIDs(t *testing.T) {
	of := func(kind string, id, nanoseconds int64) entry {
		return entry{XMLName: xml.Name{Local: kind}, VersionID: fmt.Sprintf("%026d", id), LastModified: time.Unix(1, nanoseconds)}
	}
	newest, marker, oldest := of("Version", 3, 0), of("DeleteMarker", 2, 5), of("Version", 1, 0)
	require.Equal(t, []entry{newest, marker, oldest}, interleave([]entry{marker, newest, oldest}))
}
