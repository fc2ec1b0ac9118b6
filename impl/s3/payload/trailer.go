package payload

import (
	"io"
	"strings"

	"apus/impl/s3/s3err"
)

const (
	trailerSignature = "x-amz-trailer-signature"
	// maxTrailers limits the number of trailer lines. A repeated trailer replaces the earlier
	// one.
	maxTrailers = 16
)

// readTrailers reads the lines after the last chunk, which must be the declared trailers.
func (f *chunkReader) readTrailers() error {
	if !f.sum.trailer && !f.sig.Content.Trailer {
		return f.readFinalCRLF()
	}
	signed := ""
	for range maxTrailers {
		line, err := f.trailerLine()
		if err != nil {
			return err
		}
		if line == "" {
			return f.checkTrailers(signed)
		}
		name, value, _ := strings.Cut(line, ":")
		value = strings.TrimSpace(value)
		switch name = strings.ToLower(name); {
		case f.sum.trailer && name == f.sum.name:
			f.sum.value = value
		case f.sig.Content.Trailer && name == trailerSignature:
			signed = value
		default:
			return s3err.MalformedTrailer.New()
		}
	}
	return s3err.MalformedTrailer.New()
}

// checkTrailers runs after all trailers have been read. It checks that the announced checksum has arrived and, if the
// trailers are signed, verifies signed, the value of x-amz-trailer-signature. Payload compares the checksum with the
// data.
func (f *chunkReader) checkTrailers(signed string) error {
	if f.sig.Content.Trailer && signed == "" {
		return truncatedError()
	}
	if f.sum.trailer && f.sum.value == "" {
		return s3err.MalformedTrailer.New()
	}
	if !f.sig.Content.Trailer {
		return nil
	}
	text := "\n"
	if f.sum.trailer {
		text = f.sum.name + ":" + f.sum.value + "\n"
	}
	if !f.sig.VerifyTrailers(text, signed) {
		return f.sig.Mismatch()
	}
	if !f.sum.trailer {
		return truncatedError() // signed trailers were declared but not sent
	}
	return nil
}

// readFinalCRLF reads the empty line at the end, which clients may omit.
func (f *chunkReader) readFinalCRLF() error {
	var end [len(crlf)]byte
	switch n, err := io.ReadFull(f.in, end[:]); {
	case err == io.EOF:
		return nil
	case err != nil:
		return midChunkError(err)
	case string(end[:n]) != crlf:
		return truncatedError()
	}
	return nil
}

// trailerLine reads up to "\r\n". A bare line feed does not end the line: minio-go sends one
// before each CRLF. It returns "" at the end of the trailers.
func (f *chunkReader) trailerLine() (string, error) {
	line := ""
	for {
		piece, err := f.in.ReadSlice('\n')
		line += string(piece)
		text, ended := strings.CutSuffix(line, crlf)
		switch {
		case err == io.EOF && line == "":
			return "", nil
		case err != nil:
			return "", midChunkError(err)
		case len(line) > maxLine:
			return "", truncatedError()
		case ended:
			return text, nil
		}
	}
}
