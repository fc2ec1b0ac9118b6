package s3

import (
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestList(t *testing.T) {
	pages := map[string]string{
		"": "<IsTruncated>true</IsTruncated><NextContinuationToken>next</NextContinuationToken><Prefix></Prefix>" +
			"<CommonPrefixes><Prefix>a+%2B/</Prefix></CommonPrefixes><CommonPrefixes><Prefix>b/</Prefix></CommonPrefixes>" +
			`<Contents><Key>c+d</Key><ETag>"e"</ETag><Size>1</Size></Contents>`,
		"next": "<IsTruncated>false</IsTruncated><Contents><Key>f</Key></Contents>",
	}
	b := bucketOn(func(r *http.Request) (*http.Response, error) {
		page := pages[r.URL.Query().Get("continuation-token")]
		return respond(200, "<ListBucketResult><EncodingType>url</EncodingType>"+page+"</ListBucketResult>")
	})
	var got []Item
	for item, err := range b.List(t.Context(), "", "/") {
		require.NoError(t, err)
		got = append(got, item)
	}
	want := []Item{{Key: "c d", ETag: "e", Size: 1}, {Key: "a +/", IsPrefix: true}, {Key: "b/", IsPrefix: true}, {Key: "f"}}
	require.Equal(t, want, got)
}

func TestUploadsAfterFindRegion(t *testing.T) {
	for region, want := range map[string]string{
		"us-east-1": "HEAD PUT=body PUT=body",
		"eu-west-1": "HEAD HEAD PUT=body PUT=body",
	} {
		var requests []string
		b := bucketOn(func(r *http.Request) (*http.Response, error) {
			body, _ := io.ReadAll(r.Body) // it is in memory
			requests = append(requests, strings.TrimSuffix(r.Method+"="+string(body), "="))
			if !strings.Contains(r.Header.Get("Authorization"), "/"+region+"/") {
				return respond(400, "<Error><Region>"+region+"</Region></Error>")
			}
			return respond(200, "")
		})
		for _, length := range []int64{4, -1} {
			b.FindRegion(t.Context())
			require.NoError(t, b.Put(t.Context(), "key", nil, strings.NewReader("body"), length))
		}
		require.Equal(t, want, strings.Join(requests, " "))
	}
}
