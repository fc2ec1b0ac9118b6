package copy

import (
	"testing"

	"apus/impl/middleware/filtertest"
)

const overridePrefix = "X-Object-Sysmeta-Container-Update-Override-"

func TestUploadIDStaysWithItsManifest(t *testing.T) {
	const name = "X-Object-Sysmeta-S3api-Upload-Id"
	for target, want := range map[string]string{
		"other": "", "o": "", "other?multipart-manifest=get": "", "o?multipart-manifest=get": "id",
	} {
		p, h := newProxy(source200("[]", name, "id", "X-Static-Large-Object", "True"))
		filtertest.Do(h, filtertest.Request("PUT", "/v1/a/c/"+target, "X-Copy-From", "c/o", "Content-Length", "0"))
		if got := p.puts[0].Header.Get(name); got != want {
			t.Errorf("%s has upload id %q, want %q", target, got, want)
		}
	}
}

func TestMultipartETagStaysOnlyIfItIsListed(t *testing.T) {
	const name = "X-Object-Sysmeta-S3api-Etag"
	for _, c := range []struct{ target, listed, want string }{
		{"other", "", ""},
		{"other?multipart-manifest=get", "", ""},
		{"o?multipart-manifest=get", "; s3_etag=etag-2", "etag-2"},
	} {
		p, h := newProxy(source200("[]", name, "etag-2", "X-Static-Large-Object", "True", overridePrefix+"Etag", "md5; s3_etag=etag-2"))
		req := filtertest.Request("PUT", "/v1/a/c/"+c.target, "X-Copy-From", "c/o", "Content-Length", "0")
		if c.listed != "" {
			req.Header.Set(overridePrefix+"Etag", c.listed)
		}
		filtertest.Do(h, req)
		if got := p.puts[0].Header.Get(name); got != c.want {
			t.Errorf("%s has the multipart ETag %q, want %q", c.target, got, c.want)
		}
	}
}

func TestChecksumStaysWithDynamicManifest(t *testing.T) {
	const name, sum = "X-Object-Sysmeta-S3api-Checksum", "crc32=NhCmhg== 5"
	for target, want := range map[string]string{"other": "", "other?multipart-manifest=get": sum} {
		p, h := newProxy(source200("hello", name, sum, "X-Object-Manifest", "c/segments"))
		filtertest.Do(h, filtertest.Request("PUT", "/v1/a/c/"+target, "X-Copy-From", "c/o", "Content-Length", "0"))
		if got := p.puts[0].Header.Get(name); got != want {
			t.Errorf("%s has the checksum %q, want %q", target, got, want)
		}
	}
}
