package payload_test

import (
	"io"
	"strings"
	"testing"
	"unsafe"

	"apus/impl/s3/payload"
	"apus/impl/s3/signature/signtest"
)

// copyCounter counts the bytes that are read into memory other than the caller's buffer.
type copyCounter struct {
	io.Reader
	own    []byte
	copied int
}

func (w *copyCounter) Read(b []byte) (int, error) {
	n, err := w.Reader.Read(b)
	at, start := uintptr(unsafe.Pointer(unsafe.SliceData(b))), uintptr(unsafe.Pointer(unsafe.SliceData(w.own)))
	if at < start || at >= start+uintptr(len(w.own)) {
		w.copied += n
	}
	return n, err
}

// Data is read directly into the caller's buffer, except for the few bytes buffered with a
// chunk header.
func TestNoCopy(t *testing.T) {
	chunk := strings.Repeat("x", 64<<10)
	chunks := []string{chunk, chunk, chunk, chunk}
	req, sig, seed := put(t, "", "X-Amz-Content-Sha256", "STREAMING-AWS4-HMAC-SHA256-PAYLOAD", "X-Amz-Decoded-Content-Length", "262144")
	in := &copyCounter{Reader: strings.NewReader(client.Chunks(seed, chunks)), own: make([]byte, 64<<10)}
	req.Body = in
	if _, f := payload.Wrap(req, sig, true); f != nil {
		t.Fatal(f)
	}
	total, reads := 0, 0
	for {
		n, err := req.Body.Read(in.own)
		total, reads = total+n, reads+1
		if err == io.EOF {
			break
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	if total != 4*len(chunk) || in.copied > 6*1024 || reads > 8 {
		t.Errorf("%d bytes in %d reads, %d of them copied", total, reads, in.copied)
	}
}

func BenchmarkRead(b *testing.B) {
	chunk := strings.Repeat("x", 64<<10)
	var chunks []string
	for range 64 {
		chunks = append(chunks, chunk)
	}
	whole := strings.Join(chunks, "")
	unsigned := []string{"X-Amz-Content-Sha256", "STREAMING-UNSIGNED-PAYLOAD-TRAILER", "X-Amz-Decoded-Content-Length", "4194304"}
	for _, c := range []struct {
		name, body string
		header     []string
	}{
		{"plain", whole, nil},
		{"sha256", whole, []string{"X-Amz-Content-Sha256", signtest.Sum(whole)}},
		{"crc32", whole, []string{"X-Amz-Checksum-Crc32", crc(whole)}},
		{"frames", signtest.Unsigned(chunks), unsigned},
		{"frames and crc32", signtest.Unsigned(chunks, "x-amz-checksum-crc32:"+crc(whole)), append(unsigned[:4:4], "X-Amz-Trailer", "x-amz-checksum-crc32")},
		{"signed frames", "", []string{"X-Amz-Content-Sha256", "STREAMING-AWS4-HMAC-SHA256-PAYLOAD", "X-Amz-Decoded-Content-Length", "4194304"}},
	} {
		b.Run(c.name, func(b *testing.B) {
			buffer := make([]byte, 64<<10)
			b.SetBytes(int64(len(whole)))
			b.ReportAllocs()
			for b.Loop() {
				b.StopTimer()
				req, sig, seed := put(b, c.body, c.header...)
				if c.body == "" {
					req.Body = strings.NewReader(client.Chunks(seed, chunks))
				}
				b.StartTimer()
				if _, f := payload.Wrap(req, sig, true); f != nil {
					b.Fatal(f)
				}
				for {
					if _, err := req.Body.Read(buffer); err == io.EOF {
						break
					} else if err != nil {
						b.Fatal(err)
					}
				}
			}
		})
	}
}
