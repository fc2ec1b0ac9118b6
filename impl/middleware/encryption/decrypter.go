package encryption

import (
	"bufio"
	"bytes"
	"crypto/cipher"
	"errors"
	"io"
	"sync"

	"apus/impl/lib/atrest"
	"apus/impl/web"
)

// bufferSize is the unit in which large bodies are decrypted and hashed. It fits a core's cache.
const bufferSize = 256 << 10

var buffers = sync.Pool{New: func() any { return new(make([]byte, bufferSize)) }}

// decrypter decrypts a body in the reader's buffer.
type decrypter struct {
	io.ReadCloser
	stream cipher.Stream
}

func (d *decrypter) Read(p []byte) (int, error) {
	n, err := d.ReadCloser.Read(p)
	d.stream.XORKeyStream(p[:n], p[:n])
	return n, err
}

// bulkDecrypter copies a large body with fewer system calls.
type bulkDecrypter struct{ *decrypter }

func (d bulkDecrypter) WriteTo(w io.Writer) (int64, error) {
	buf := buffers.Get().(*[]byte)
	defer buffers.Put(buf)
	return io.CopyBuffer(struct{ io.Writer }{w}, d.decrypter, *buf)
}

// rangesReader decrypts the parts of a multipart/byteranges body. It leaves the framing as it is,
// so the length does not change.
type rangesReader struct {
	in      *bufio.Reader
	body    atrest.Body
	pending []byte    // the rest of a line of framing
	next    web.Range // from the Content-Range of the part whose header is being read
	stream  cipher.Stream
	left    int64 // bytes of the current part
}

// maxFramingLine is more than any line of a part's header, such as the object's content type.
const maxFramingLine = 64 << 10

var errFraming = errors.New("invalid multipart/byteranges body")

func newRangesReader(in io.Reader, body atrest.Body) *rangesReader {
	return &rangesReader{in: bufio.NewReaderSize(in, maxFramingLine), body: body}
}

func (r *rangesReader) Read(p []byte) (int, error) {
	if len(r.pending) == 0 && r.left == 0 {
		if err := r.readLine(); err != nil {
			return 0, err
		}
	}
	if len(r.pending) > 0 {
		n := copy(p, r.pending)
		r.pending = r.pending[n:]
		return n, nil
	}
	n, err := r.in.Read(p[:min(int64(len(p)), r.left)])
	r.stream.XORKeyStream(p[:n], p[:n])
	if r.left -= int64(n); err == io.EOF && r.left > 0 {
		err = io.ErrUnexpectedEOF
	}
	return n, err
}

// readLine reads a line of framing. Anything else is an error, so that no ciphertext passes as framing.
func (r *rangesReader) readLine() error {
	line, err := r.in.ReadSlice('\n')
	if err != nil && (err != io.EOF || len(line) == 0) {
		return err
	}
	text := bytes.TrimRight(line, "\r\n")
	switch name, value, _ := bytes.Cut(text, []byte(":")); {
	case len(text) == 0 && r.next.Len() > 0:
		r.stream, r.left, r.next = r.body.Stream(r.next.Start), r.next.Len(), web.Range{}
	case bytes.EqualFold(name, []byte("Content-Range")):
		var ok bool
		if r.next, _, ok = web.ParseContentRange(string(bytes.TrimSpace(value))); !ok {
			return errFraming
		}
	case len(text) > 0 && !bytes.HasPrefix(text, []byte("--")) && !bytes.EqualFold(name, []byte("Content-Type")):
		return errFraming
	}
	r.pending = line
	return nil
}
