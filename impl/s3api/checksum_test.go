package s3api

import (
	"encoding/base64"
	"encoding/binary"
	"hash/crc32"
	"strconv"
	"strings"
	"testing"

	"apus/impl/middleware/filtertest"
	"apus/impl/s3/payload"
	"apus/impl/s3/signature/signtest"
	"apus/impl/web"
)

func crc32Of(text string) string {
	return base64.StdEncoding.EncodeToString(binary.BigEndian.AppendUint32(nil, crc32.ChecksumIEEE([]byte(text))))
}

// checksum returns the CRC32 that a reader of path sees.
func (w *world) checksum(path string) string {
	w.t.Helper()
	return w.ok("HEAD", path, "", "X-Amz-Checksum-Mode", "ENABLED").Header.Get("x-amz-checksum-crc32")
}

// A checksum is stored whether it arrives in a header or in a trailer.
func TestChecksums(t *testing.T) {
	w := newWorld(t, "", "bucket")
	w.ok("PUT", "/bucket/head", "hello", "X-Amz-Checksum-Crc32", crc32Of("hello"))
	if got := w.checksum("/bucket/head"); got != crc32Of("hello") {
		t.Errorf("in the header: %q", got)
	}
	for _, length := range []int{0, 5, 100 << 10} {
		text := strings.Repeat("x", length)
		put := func() filtertest.Result {
			return w.ok("PUT", "/bucket/tail", signtest.Unsigned(strings.Fields(text), "x-amz-checksum-crc32:"+crc32Of(text)),
				"X-Amz-Content-Sha256", "STREAMING-UNSIGNED-PAYLOAD-TRAILER", "X-Amz-Trailer", "x-amz-checksum-crc32",
				"X-Amz-Decoded-Content-Length", strconv.Itoa(length), "X-Amz-Meta-M", "1")
		}
		put()
		if got := w.checksum("/bucket/tail"); got != crc32Of(text) {
			t.Errorf("in a trailer after %d bytes: %q", length, got)
		}
		if h := w.ok("HEAD", "/bucket/tail", "").Header; h.Get("x-amz-checksum-crc32") != "" || h.Get("x-amz-meta-m") != "1" {
			t.Errorf("without checksum mode: %v", h)
		}
		w.ok("PUT", "/bucket/copy", "", copySource, "bucket/tail", metaDirective, "REPLACE")
		if got := w.checksum("/bucket/copy"); got != crc32Of(text) {
			t.Errorf("of a copy: %q", got)
		}
	}
	w.fails("InvalidRequest", "PUT", "/bucket/copy", "", copySource, "bucket/tail", checksumAlgorithmHeader, "MD4")
}

func TestTrailingChecksumIsStoredByThePut(t *testing.T) {
	for _, versioned := range []bool{false, true} {
		t.Run(strconv.FormatBool(versioned), func(t *testing.T) {
			w := newWorld(t, "", "bucket")
			if versioned {
				w.ok("PUT", "/bucket?versioning", "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>")
			}
			text, withFooters := strings.Repeat("x", 100<<10), 0
			w.before = func(req *web.Request) {
				if req.Footers != nil {
					withFooters++
				}
				if req.Method == "POST" {
					t.Errorf("POST %q", req.Path)
				}
			}
			w.ok("PUT", "/bucket/o", signtest.Unsigned([]string{text}, "x-amz-checksum-crc32:"+crc32Of(text)),
				"X-Amz-Content-Sha256", "STREAMING-UNSIGNED-PAYLOAD-TRAILER", "X-Amz-Trailer", "x-amz-checksum-crc32",
				"X-Amz-Decoded-Content-Length", strconv.Itoa(len(text)))
			w.ok("PUT", "/bucket/header", text, "X-Amz-Checksum-Crc32", crc32Of(text))
			if got := w.checksum("/bucket/o"); got != crc32Of(text) || withFooters != 1 {
				t.Errorf("checksum %q, %d requests with footers", got, withFooters)
			}
		})
	}
}

func TestChecksumInMutableMetadata(t *testing.T) {
	w := newWorld(t, "", "bucket")
	w.ok("PUT", "/bucket/o", "hello")
	object, _ := w.Object("bucket/o")
	object.Header.Set("X-Object-Transient-Sysmeta-S3api-Checksum", "crc32="+crc32Of("hello")+" 5")
	w.ok("PUT", "/bucket/copy", "", copySource, "bucket/o")
	for _, path := range []string{"/bucket/o", "/bucket/copy"} {
		if got := w.checksum(path); got != crc32Of("hello") {
			t.Errorf("%s: %q", path, got)
		}
	}
}

func TestAttributes(t *testing.T) {
	w := newWorld(t, "", "bucket")
	w.ok("PUT", "/bucket/o", "hello", "X-Amz-Checksum-Crc32", crc32Of("hello"))
	const name = "X-Amz-Object-Attributes"
	for _, c := range []struct{ wanted, has, lacks string }{
		{"ETag", "<ETag>5d41402abc4b2a76b9719d911017c592</ETag>", "<ObjectSize>"},
		{"Checksum, ObjectSize", ">" + crc32Of("hello") + "</ChecksumCRC32>", "<ETag>"},
		{"StorageClass,ObjectParts", "<StorageClass>STANDARD</StorageClass>", "<ObjectParts>"},
	} {
		got := w.ok("GET", "/bucket/o?attributes", "", name, c.wanted).Body
		if !strings.Contains(got, c.has) || strings.Contains(got, c.lacks) {
			t.Errorf("%s: %s", c.wanted, got)
		}
	}
	w.fails("InvalidRequest", "GET", "/bucket/o?attributes", "")
	w.fails("InvalidArgument", "GET", "/bucket/o?attributes", "", name, "Colour")
	w.fails("NoSuchKey", "GET", "/bucket/none?attributes", "", name, "ETag")
}

// A ranged copy by another proxy inherits all sysmeta of its source, but must not report its
// checksum.
func TestChecksumOfRangedCopy(t *testing.T) {
	w := newWorld(t, "min_segment_size = 1", "bucket")
	w.ok("PUT", "/bucket/o", "hello", "X-Amz-Checksum-Crc32", crc32Of("hello"))
	w.upload("/bucket/parts", []string{checksumAlgorithmHeader, "CRC32", checksumTypeHeader, payload.FullObject}, "hello ", "world")
	for _, name := range []string{"o", "parts"} {
		object, _ := w.Object("bucket/" + name)
		piece := filtertest.Request("PUT", "/v1/a/bucket/piece")
		piece.Header.Set(checksumSysmeta, object.Header.Get(checksumSysmeta))
		piece.Body, piece.ContentLength = strings.NewReader("hell"), 4
		filtertest.Do(w.Store, piece)
		if got := w.checksum("/bucket/piece"); got != "" || w.checksum("/bucket/"+name) == "" {
			t.Errorf("a range of %s has the checksum %q, the source %q", name, got, w.checksum("/bucket/"+name))
		}
	}
}

func TestDefaultChecksum(t *testing.T) {
	filtertest.TrackBodies(t)
	for options, want := range map[string]string{"": "", "default_checksum = true": "rosUhgp5mIg="} {
		w := newWorldUntracked(t, options, "bucket")
		w.ok("PUT", "/bucket/plain", "123456789")
		w.ok("PUT", "/bucket/other", "123456789", "X-Amz-Checksum-Crc32", crc32Of("123456789"))
		_, id := w.uploadParts("/bucket/parts", nil)
		etag := w.ok("PUT", "/bucket/parts?partNumber=1&uploadId="+id, "123456789").Header.Get("ETag")
		w.ok("POST", "/bucket/parts?uploadId="+id, "<CompleteMultipartUpload><Part><PartNumber>1</PartNumber><ETag>"+etag+"</ETag></Part></CompleteMultipartUpload>")
		for key, want := range map[string]string{"plain": want, "parts": want, "other": ""} {
			if got := w.ok("HEAD", "/bucket/"+key, "", "X-Amz-Checksum-Mode", "ENABLED").Header.Get("x-amz-checksum-crc64nvme"); got != want {
				t.Errorf("with %q, %s has the CRC64NVME %q, want %q", options, key, got, want)
			}
		}
	}
}

// A Swift POST can turn an object into a dynamic large object, whose data is that of its segments.
func TestChecksumOfDynamicLargeObject(t *testing.T) {
	w := newWorld(t, "", "bucket")
	w.ok("PUT", "/bucket/o", "hello", "X-Amz-Checksum-Crc32", crc32Of("hello"))
	object, _ := w.Object("bucket/o")
	object.Header.Set("X-Object-Manifest", "bucket/segments")
	w.ok("PUT", "/bucket/copy", "", copySource, "bucket/o")
	for _, path := range []string{"/bucket/o", "/bucket/copy"} {
		if got := w.checksum(path); got != "" {
			t.Errorf("%s has the checksum %q of the manifest", path, got)
		}
	}
}

func TestDefaultChecksumOfCopiedPart(t *testing.T) {
	w := newWorld(t, "default_checksum = true", "bucket")
	etag := w.ok("PUT", "/bucket/source", "123456789", "X-Amz-Checksum-Crc32", crc32Of("123456789")).Header.Get("ETag")
	_, id := w.uploadParts("/bucket/o", nil)
	if got := w.ok("PUT", "/bucket/o?partNumber=1&uploadId="+id, "", copySource, "bucket/source").Body; strings.Contains(got, "Checksum") {
		t.Errorf("the upload names no algorithm, but UploadPartCopy returned %s", got)
	}
	list := "<CompleteMultipartUpload><Part><PartNumber>1</PartNumber><ETag>" + etag + "</ETag></Part></CompleteMultipartUpload>"
	if got := w.ok("POST", "/bucket/o?uploadId="+id, list).Body; !strings.Contains(got, ">rosUhgp5mIg=</ChecksumCRC64NVME>") {
		t.Errorf("the object lacks the default checksum: %s", got)
	}
}

func TestLongestPartListFits(t *testing.T) {
	part := "<Part><ChecksumSHA512>" + strings.Repeat("x", 88) + "</ChecksumSHA512><ETag>&quot;" + strings.Repeat("0", 32) + "&quot;</ETag><PartNumber>10000</PartNumber></Part>"
	if size := 10_000*len(part) + 1<<10; size > maxComplete {
		t.Errorf("a part list can have %d bytes, but the limit is %d", size, maxComplete)
	}
}
