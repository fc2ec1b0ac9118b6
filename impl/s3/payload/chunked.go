package payload

import (
	"bufio"
	"bytes"
	"crypto/sha256"
	"hash"
	"io"
	"strconv"
	"strings"

	"apus/impl/s3/s3err"
	"apus/impl/s3/signature"
)

const (
	// maxLine is the maximum length of a chunk header or trailer line, including CRLF. It is
	// also the buffer size: larger reads of data bypass the buffer.
	maxLine = 1024
	// minChunk is the minimum size of every data chunk but the last.
	minChunk = 8192
	crlf     = "\r\n"
)

// chunkReader decodes an aws-chunked body. It returns the last byte together with io.EOF, once
// the chunks, their signatures and the trailers have been verified. Errors are S3 errors or
// those of the underlying body.
type chunkReader struct {
	in     *bufio.Reader
	sig    *signature.Signature
	sum    *checksum // receives the value from the trailer
	length int64     // declared length of the data
	got    int64

	number         int   // of the current chunk
	size           int64 // of the chunk; -1 before the first
	left           int64 // of the chunk
	chunkSignature string
	hash           hash.Hash // of the chunk; nil if chunks are not signed
}

func newChunkReader(body io.Reader, sig *signature.Signature, sum *checksum) *chunkReader {
	f := &chunkReader{in: bufio.NewReaderSize(body, maxLine), sig: sig, sum: sum, length: sig.Content.Length, size: -1}
	if sig.Content.Signed {
		f.hash = sha256.New()
	}
	return f
}

// truncatedError returns the error for a body that ends or is malformed within a chunk.
func truncatedError() *s3err.Error {
	return s3err.IncompleteBody.WithMessage("The request body terminated unexpectedly")
}

// midChunkError translates a read error at a point where more data is required.
func midChunkError(err error) error {
	if err == io.EOF || err == io.ErrUnexpectedEOF || err == bufio.ErrBufferFull {
		return truncatedError()
	}
	return err
}

// Read implements io.Reader.
func (f *chunkReader) Read(b []byte) (int, error) {
	n := 0
	// Read goes on until it has some data. After the last byte of data it also reads the rest of the body, so that the
	// caller gets that byte together with the result of the final checks.
	for n == 0 || f.got == f.length {
		if f.left == 0 {
			if err := f.next(); err != nil {
				return n, err
			}
			continue
		}
		var err error
		if n, err = f.readData(b); err != nil {
			return n, err
		}
	}
	return n, nil
}

// readData reads data of the current chunk, and checks the chunk's signature at its end. Reading the chunk header may
// have left a few bytes of data in the buffer. So that the caller does not get only those, readData then reads once
// more.
func (f *chunkReader) readData(b []byte) (int, error) {
	b = b[:min(int64(len(b)), f.left)]
	buffered := f.in.Buffered()
	n, err := f.in.Read(b)
	if err == nil && n == buffered && n < len(b) {
		var more int
		more, err = f.in.Read(b[n:])
		n += more
	}
	f.left -= int64(n)
	f.got += int64(n)
	if f.hash != nil {
		_, _ = f.hash.Write(b[:n]) // hash writes cannot fail
	}
	if f.left == 0 {
		return n, f.endChunk()
	}
	if err != nil {
		return n, midChunkError(err)
	}
	return n, nil
}

// endChunk checks the signature of a chunk whose data has been read.
func (f *chunkReader) endChunk() error {
	if f.hash == nil {
		return nil
	}
	if !f.sig.Verified() {
		return s3err.NotImplemented.WithMessage("Transferring payloads in multiple chunks using aws-chunked is not supported.")
	}
	valid := f.sig.VerifyChunk(f.hash.Sum(nil), f.chunkSignature)
	f.hash.Reset()
	if !valid {
		return f.sig.Mismatch()
	}
	return nil
}

// next reads the next chunk header. After the last chunk it reads the rest of the body and
// returns io.EOF.
func (f *chunkReader) next() error {
	if f.size > 0 {
		if err := f.readSeparator(); err != nil {
			return err
		}
	}
	line, err := f.in.ReadSlice('\n')
	if err != nil {
		return midChunkError(err)
	}
	line, ok := bytes.CutSuffix(line, []byte(crlf))
	if !ok {
		return truncatedError()
	}
	size, params, _ := strings.Cut(string(line), ";")
	if err := f.beginChunk(size); err != nil {
		return err
	}
	if f.hash != nil {
		if err := f.readSignature(params); err != nil {
			return err
		}
	}
	if f.size > 0 {
		return nil
	}
	return f.end()
}

// readSeparator reads the CRLF after a chunk's data.
func (f *chunkReader) readSeparator() error {
	var end [len(crlf)]byte
	if _, err := io.ReadFull(f.in, end[:]); err != nil {
		return midChunkError(err)
	}
	if string(end[:]) != crlf {
		return truncatedError()
	}
	return nil
}

// beginChunk parses the hexadecimal size from a chunk header, and makes that chunk the current one. Only the last chunk
// with data may be smaller than minChunk, so a chunk turns out to be too small only when another with data follows it.
func (f *chunkReader) beginChunk(digits string) error {
	f.number++
	size, err := strconv.ParseInt(strings.TrimSpace(digits), 16, 64)
	switch {
	case err != nil || size < 0:
		return truncatedError()
	case f.size >= 0 && f.size < minChunk && size > 0:
		return s3err.InvalidChunkSize.New("Chunk", strconv.Itoa(f.number), "BadChunkSize", strconv.FormatInt(f.size, 10))
	case size > f.length-f.got:
		return signature.Incomplete(f.length, f.got+size)
	}
	f.size, f.left = size, size
	return nil
}

// readSignature parses "chunk-signature=<hex>" from a chunk header, and keeps the signature for endChunk to verify.
func (f *chunkReader) readSignature(params string) error {
	name, value, _ := strings.Cut(params, "=")
	f.chunkSignature = strings.TrimSpace(value)
	switch {
	case params == "":
		return truncatedError()
	case strings.TrimSpace(name) != "chunk-signature":
		f.sig.VerifyChunk(nil, "") // computes the string to sign for the error
		return f.sig.Mismatch()
	case f.chunkSignature == "" || strings.Contains(f.chunkSignature, ";"):
		return truncatedError()
	}
	return nil
}

// end finishes the body after the header of the final, empty chunk. It checks that chunk's signature, the trailers and
// the total length, and returns io.EOF if all are correct.
func (f *chunkReader) end() error {
	if err := f.endChunk(); err != nil {
		return err
	}
	if err := f.readTrailers(); err != nil {
		return err
	}
	if f.got != f.length {
		return signature.Incomplete(f.length, f.got)
	}
	return io.EOF
}
