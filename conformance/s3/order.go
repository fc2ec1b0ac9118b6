package s3

import (
	"slices"
	"time"
)

func orderCases() []Case {
	return []Case{
		{"uploads-order", "GET", "container", "listings of uploads", "uploads are sorted by key, and those of one key by the time at which they began", func(e *Env) {
			b, keys := e.bucket(), []string{"a", "a", "a", "a-b", "a.txt", "a/b", "b"}
			var ids []string
			for _, key := range keys {
				ids = append(ids, e.upload(b, key).id)
				e.Wait(20 * time.Millisecond) // so that their times differ
			}
			e.Eventually("all uploads are listed", func() bool { return len(e.do("GET", b, query("uploads")).texts("Upload")) == len(keys) })
			e.do("GET", b, query("uploads")).wantTexts("Upload/Key", keys...).wantTexts("Upload/UploadId", ids...)
			e.do("GET", b, query("uploads", "key-marker=a")).wantTexts("Upload/Key", keys[3:]...)
			e.do("GET", b, query("uploads", "key-marker=a-b", "delimiter=/")).wantTexts("Upload/Key", "a.txt", "b").wantTexts("CommonPrefixes/Prefix", "a/")
			got := e.pages(b, "Upload/UploadId", []string{"uploads", "max-uploads=2"}, func(r *response) []string {
				return []string{"key-marker=" + r.value("NextKeyMarker"), "upload-id-marker=" + r.value("NextUploadIdMarker")}
			})
			if !slices.Equal(got, ids) {
				e.Failf("the pages contain %q, want %q", got, ids)
			}
		}},
		{"versions-order", "GET", "container", "versions", "versions are sorted by key, also where one key is a prefix of another", func(e *Env) {
			b, keys := e.versionedBucket(), []string{"a", "a", "a b", "a-b", "a.txt", "a/b", "a0"}
			for _, key := range keys {
				e.write(b+"/"+key, "x")
			}
			e.Eventually("all versions are listed", func() bool { return slices.Equal(e.do("GET", b, query("versions")).texts("Version/Key"), keys) })
			e.do("GET", b, query("versions", "key-marker=a")).wantTexts("Version/Key", keys[2:]...)
		}},
	}
}
