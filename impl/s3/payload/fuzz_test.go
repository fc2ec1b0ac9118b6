package payload_test

import (
	"io"
	"strconv"
	"strings"
	"testing"
	"testing/iotest"

	"apus/impl/s3/payload"
	"apus/impl/s3/signature/signtest"
)

// Decoding any input terminates, and yields either the declared number of bytes or fewer and
// an error, however the input is split into reads.
func FuzzFrames(f *testing.F) {
	sum := "x-amz-checksum-crc32:" + crc(data)
	f.Add(signtest.Unsigned([]string{data}), 32, false)
	f.Add(signtest.Unsigned([]string{data}, sum), 32, true)
	f.Add(signtest.Unsigned([]string{strings.Repeat("x", 8192), data}, sum), 8224, true)
	f.Add("0\r\n"+sum+"\n\r\n\r\n", 0, true)
	f.Add("20\r\n"+data, 32, false)
	f.Fuzz(func(t *testing.T, body string, length int, trailer bool) {
		if length < 0 {
			return
		}
		read := func(pieces func(io.Reader) io.Reader) (string, string) {
			header := []string{"X-Amz-Content-Sha256", "STREAMING-UNSIGNED-PAYLOAD-TRAILER", "X-Amz-Decoded-Content-Length", strconv.Itoa(length)}
			if trailer {
				header = append(header, "X-Amz-Trailer", "x-amz-checksum-crc32")
			}
			req, sig, _ := put(t, body, header...)
			req.Body = pieces(strings.NewReader(body))
			p, refused := payload.Wrap(req, sig, true)
			if refused != nil {
				t.Fatal(refused)
			}
			got, err := io.ReadAll(req.Body)
			if (err == nil) != (p.S3Error() == nil) || err == nil && len(got) != length || err != nil && length > 0 && len(got) >= length {
				t.Fatalf("%d bytes of %d, %v", len(got), length, err)
			}
			return string(got), errorText(p.S3Error())
		}
		whole, errText := read(func(r io.Reader) io.Reader { return r })
		if got, again := read(iotest.OneByteReader); again != errText || errText == "" && got != whole {
			t.Errorf("in pieces %q, not %q", again, errText)
		}
	})
}
