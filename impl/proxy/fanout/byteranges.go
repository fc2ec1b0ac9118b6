package fanout

import (
	"bufio"
	"bytes"
	"errors"
	"io"
	"mime"
	"strings"

	"apus/impl/swift"
	"apus/impl/web"
)

// rangeReader reads the ranges of a multipart/byteranges body.
type rangeReader struct {
	in       *bufio.Reader
	boundary string // with its two dashes
	left     int64  // unread bytes of the current range
	open     bool
	raw      []byte // part headers read so far; not recorded if nil
}

var errFraming = errors.New("multipart/byteranges body does not contain the requested ranges")

// isMultipart reports whether resp has several ranges. A single range of an object may have the
// same content type.
func isMultipart(resp *web.Response) bool {
	return web.HasSeveralRanges(resp.Status, resp.Header) &&
		strings.HasPrefix(resp.Header.Get("Content-Type"), "multipart/byteranges")
}

// newRangeReader returns nil if resp is not multipart/byteranges.
func newRangeReader(resp *web.Response) *rangeReader {
	if !isMultipart(resp) {
		return nil
	}
	_, params, err := mime.ParseMediaType(resp.Header.Get("Content-Type"))
	if err != nil || params["boundary"] == "" {
		return nil
	}
	return &rangeReader{in: bufio.NewReader(resp.Body), boundary: "--" + params["boundary"]}
}

// readPartHeader reads up to the data of the next range and returns its headers.
func (f *rangeReader) readPartHeader() (contentType, contentRange string, err error) {
	for begun := false; ; {
		line, err := f.in.ReadSlice('\n')
		if err != nil {
			return "", "", err
		}
		if f.raw != nil {
			f.raw = append(f.raw, line...)
		}
		text := string(bytes.TrimRight(line, "\r\n"))
		name, value, _ := strings.Cut(text, ":")
		switch {
		case !begun && text == "":
		case !begun && text != f.boundary:
			return "", "", errFraming
		case !begun:
			begun = true
		case text == "":
			return contentType, contentRange, nil
		case strings.EqualFold(name, "Content-Type"):
			contentType = strings.TrimSpace(value)
		case strings.EqualFold(name, "Content-Range"):
			contentRange = strings.TrimSpace(value)
		}
	}
}

// begin opens the next range, which must equal want, unless a range is already open.
func (f *rangeReader) begin(want web.Range) error {
	if f.open {
		return nil
	}
	_, v, err := f.readPartHeader()
	if err == nil {
		if have, _, ok := web.ParseContentRange(v); !ok || have != want {
			err = errFraming
		}
	}
	if err != nil {
		if swift.KindOf(err) == swift.Other && err != io.EOF {
			err = swift.E("fanout.Get", "", swift.Unavailable, err)
		}
		return err
	}
	f.open, f.left = true, want.Len()
	return nil
}

// end is called when the open range has been read.
func (f *rangeReader) end() { f.open = false }

// Read reads from the open range, or from the rest of the body if no range is open.
func (f *rangeReader) Read(p []byte) (int, error) {
	if !f.open {
		return f.in.Read(p)
	}
	n, err := f.in.Read(p[:min(int64(len(p)), f.left)])
	f.left -= int64(n)
	return n, err
}

// parseMultipart reads the first part header of resp and reports whether the body holds the
// ranges that the client requested. If not, the body is passed through unchanged.
func (r *resumer) parseMultipart(resp *web.Response) bool {
	f := newRangeReader(resp)
	if f == nil {
		return false
	}
	f.raw = []byte{}
	contentType, v, err := f.readPartHeader()
	first, size, ok := web.ParseContentRange(v)
	if err == nil && ok {
		ranges, verdict := web.ParseRange(r.g.r.Header.Get("Range"), size)
		separators := web.Separators(ranges, contentType, strings.TrimPrefix(f.boundary, "--"), size)
		if verdict == web.RangePartial && len(ranges) > 1 && ranges[0] == first &&
			web.MultipartLength(ranges, separators) == resp.ContentLength {
			f.open, f.left, f.raw = true, first.Len(), nil
			r.frames, r.ranges, r.separators = f, ranges, separators
			return true
		}
	}
	r.cur = web.WrapBody(io.MultiReader(bytes.NewReader(f.raw), f.in), resp.Body)
	return false
}
