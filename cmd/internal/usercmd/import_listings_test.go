package usercmd

import (
	"encoding/xml"
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"apus/cmd/aio"
	"apus/cmd/aio/aiotest"
)

// quirkyStore is a store with the bucket "one", whose objects are empty and have one version each.
type quirkyStore struct {
	keys      []string
	versioned bool
	header    http.Header
	// counted is the number of objects in MinIO's usage.
	counted int
	// hides reports whether a listing omits a key.
	hides func(query url.Values, key string) bool
	// marker returns the text for the key that ends a truncated page.
	marker func(key string) string
	// refusesV1 makes it refuse the first version of ListObjects.
	refusesV1 bool
}

const quirkyPage, emptyETag = 4, `"d41d8cd98f00b204e9800998ecf8427e"`

func (s quirkyStore) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	maps.Copy(w.Header(), s.header)
	query := r.URL.Query()
	key, isObject := strings.CutPrefix(r.URL.Path, "/one/")
	switch {
	case r.URL.Path == "/minio/admin/v3/accountinfo":
		fmt.Fprintf(w, `{"Buckets": [{"name": "other", "objects": 99}, {"name": "one", "objects": %d}]}`, s.counted)
	case query.Has("versioning") && s.versioned:
		fmt.Fprint(w, "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>")
	case query.Has("max-keys"):
		s.list(w, query)
	case isObject && query.Has("tagging"):
		fmt.Fprint(w, "<Tagging/>")
	case isObject && slices.Contains(s.keys, key):
		maps.Copy(w.Header(), http.Header{
			"Etag": {emptyETag}, "Last-Modified": {"Wed, 01 Jan 2020 00:00:00 GMT"}, "Content-Type": {"text/plain"}, "Content-Length": {"0"},
		})
	case r.Method != http.MethodHead || isObject:
		w.WriteHeader(http.StatusNotFound)
	}
}

func (s quirkyStore) list(w http.ResponseWriter, query url.Values) {
	root, element, next := "ListBucketResult", "Contents", "NextContinuationToken"
	switch {
	case query.Has("versions"):
		root, element, next = "ListVersionsResult", "Version", "NextKeyMarker"
	case s.refusesV1 && !query.Has("list-type"):
		w.WriteHeader(http.StatusNotImplemented)
		return
	}
	after := query.Get("continuation-token") + query.Get("key-marker") + query.Get("marker")
	keys := slices.DeleteFunc(slices.Sorted(slices.Values(s.keys)), func(key string) bool {
		isHidden := s.hides != nil && s.hides(query, key)
		return key <= after || !strings.HasPrefix(key, query.Get("prefix")) || isHidden
	})
	limit, _ := strconv.Atoi(query.Get("max-keys"))
	page := keys[:min(len(keys), limit, quirkyPage)]
	fmt.Fprintf(w, "<%s><EncodingType>url</EncodingType><IsTruncated>%t</IsTruncated>", root, len(page) < len(keys))
	if len(page) < len(keys) {
		marker := page[len(page)-1]
		if s.marker != nil {
			marker = s.marker(marker)
		}
		_ = xml.NewEncoder(w).EncodeElement(marker, xml.StartElement{Name: xml.Name{Local: next}}) // the client notices a failure
	}
	for _, key := range page {
		fmt.Fprintf(w, "<%s><Key>%s</Key><VersionId>v</VersionId><IsLatest>true</IsLatest><ETag>%s</ETag><LastModified>2020-01-01T00:00:00Z</LastModified></%[1]s>",
			element, url.QueryEscape(key), emptyETag)
	}
	fmt.Fprintf(w, "</%s>", root)
}

// likeMinIO returns a store that lists no key below the object "reports", unless it has the folder object and the prefix is longer than that.
func likeMinIO(counted int, keys ...string) quirkyStore {
	return quirkyStore{keys: keys, counted: counted, header: http.Header{"Server": {"MinIO"}}, hides: func(query url.Values, key string) bool {
		prefix, isBelow := strings.CutPrefix(query.Get("prefix"), "reports/")
		looks := isBelow && slices.Contains(keys, "reports/") && !strings.HasPrefix("xl.meta", prefix)
		return strings.HasPrefix(key, "reports/") && key != "reports/" && !looks
	}}
}

func TestImportFromIncompleteListings(t *testing.T) {
	t.Parallel()
	var wiki []string
	for n := range 10 {
		wiki = append(wiki, fmt.Sprint("wiki/Caf%C3%A9_", n))
	}
	skips := func(key string) string { return key[:len(key)-1] + "7" }
	hidesVersions := func(query url.Values, key string) bool { return query.Has("versions") && key == wiki[5] }
	for name, c := range map[string]struct {
		source      quirkyStore
		flags, want string
		missing     int // keys; or -1 if the bucket must stay closed
	}{
		"markers that are not encoded":    {quirkyStore{keys: wiki, versioned: true}, "", "listed 10 keys", 0},
		"markers that skip objects":       {quirkyStore{keys: wiki, marker: skips}, "", "4 of the copies are missing from the source's listing", 0},
		"markers that skip versions":      {quirkyStore{keys: []string{"a0", "a1", "a2", "a3", "a4", "a8"}, versioned: true, marker: skips}, "", "1 of the copies are missing", 0},
		"an object without versions":      {quirkyStore{keys: wiki, versioned: true, hides: hidesVersions}, "", "listings contradict each other in 1 keys", -1},
		"no second listing":               {quirkyStore{keys: wiki, refusesV1: true}, "", "could not verify that the listing is complete", 0},
		"Ceph counts more":                {quirkyStore{keys: wiki, header: http.Header{"X-Rgw-Object-Count": {"11"}}}, "", "it counts 11, and the import has found 10", -1},
		"MinIO counts a hidden key":       {likeMinIO(2, "reports", "reports/q1.csv"), "", "it counts 2, and the import has found 1", -1},
		"MinIO's count is ignored":        {likeMinIO(2, "reports", "reports/q1.csv"), " --ignore-count", "could not verify that the source counts 2", 1},
		"MinIO does not count it":         {likeMinIO(1, "reports", "reports/q1.csv"), "", "could not verify that no key is hidden", 1},
		"MinIO has the folder object too": {likeMinIO(4, "reports", "reports/", "reports/q1.csv", "reports/xls"), "", "2 of the copies are missing", 0},
	} {
		t.Run(name, func(t *testing.T) {
			to := aiotest.Start(t, aio.Config{Nodes: 1, Consistency: aio.Strong})
			source := httptest.NewServer(c.source)
			defer source.Close()
			env := map[string]string{"AWS_ENDPOINT_URL_S3": to.Endpoint, "SOURCE_ACCESS_KEY_ID": "a", "SOURCE_SECRET_ACCESS_KEY": "b"}
			out, err := shell{t: t, env: env}.as(to.AccessKey, to.SecretKey).try("import " + source.URL + " one --finish" + c.flags)
			require.Contains(t, fmt.Sprint(out, err), c.want)
			require.Equal(t, c.missing >= 0, strings.Contains(out, "open to writes"), "%s%v", out, err)
			if c.missing < 0 {
				require.Error(t, err)
				return
			}
			var keys []string
			for versions, err := range bucketOf(t, to.Endpoint, to.AccessKey, to.SecretKey).Keys(t.Context(), false) {
				require.NoError(t, err)
				keys = append(keys, versions[0].Key)
			}
			require.Equal(t, c.source.keys[:len(c.source.keys)-c.missing], keys)
		})
	}
}
