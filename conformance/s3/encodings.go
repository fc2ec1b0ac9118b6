package s3

import (
	"fmt"
	"slices"
)

func encodingCases() []Case {
	const f = "encodings"
	return []Case{
		{"copy-source-plus", "PUT", "object", f, "in x-amz-copy-source, + is a space and %2B is a plus sign", func(e *Env) {
			b := e.bucket()
			e.put(b, "my report", "space")
			e.put(b, "my+report", "plus")
			u := e.upload(b, "o")
			for source, want := range map[string]string{"/my+report": "space", "/my%20report": "space", "%2Fmy%2Breport": "plus"} {
				from := hdr("X-Amz-Copy-Source", b+source)
				e.do("PUT", b+"/copy", from).status(200).wantTexts("ETag", etag(want))
				u.do("PUT", partNumber(1), from).status(200).wantTexts("ETag", etag(want))
			}
		}},
		{"copy-source-escape", "PUT", "object", f, "an invalid escape in x-amz-copy-source returns 400 InvalidArgument", func(e *Env) {
			p := e.put(e.bucket(), "100%", "x")
			e.do("PUT", p+"-copy", hdr("X-Amz-Copy-Source", p)).wantError(400, "InvalidArgument")
		}},
		{"type-parameters", "PUT", "object", f, "no parameter of the content type changes how an object is listed", func(e *Env) {
			for _, b := range []string{e.bucket(), e.versionedBucket()} {
				var sizes []string
				for i, kind := range []string{"text/plain; swift_bytes=-9", "application/x-deleted;swift_versions_deleted=1", `a/b; open="`} {
					with := hdr("Content-Type", kind)
					p := e.put(b, fmt.Sprint(i), "five!", with)
					e.do("PUT", p+"-copy", copySource(p), hdr("X-Amz-Metadata-Directive", "REPLACE"), with).status(200)
					u := e.upload(b, fmt.Sprint(i, "-parts"), with)
					u.part(1, "five!", with)
					u.do("GET").status(200).wantTexts("Part/Size", "5")
					u.do("POST", partList(part{1, etag("five!")})).status(200)
					sizes = append(sizes, "5", "5", "5")
				}
				e.Eventually("all objects are listed with their sizes", func() bool {
					return slices.Equal(e.do("GET", b).texts("Contents/Size"), sizes) && slices.Equal(e.do("GET", b, query("versions")).texts("Version/Size"), sizes)
				})
			}
		}},
	}
}
