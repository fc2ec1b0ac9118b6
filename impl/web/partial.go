package web

import (
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
)

// serveRanges narrows a 200 response to the requested ranges.
func serveRanges(req *Request, resp *Response) *Response {
	header := req.Header.Get("Range")
	if header == "" || req.Method == http.MethodHead || resp.Status != http.StatusOK ||
		resp.Header.Get("Content-Range") != "" {
		return resp
	}
	size := resp.ContentLength
	ranges, verdict := ParseRange(header, size)
	if verdict == RangeUnsatisfiable {
		return unsatisfiable(resp, size)
	}
	source, ok := resp.Body.(Ranger)
	if verdict == RangeIgnored || !ok {
		return resp
	}
	boundary := ""
	if len(ranges) > 1 {
		boundary = fmt.Sprintf("%016x%016x", rand.Uint64(), rand.Uint64())
	}
	return partial(resp, source, ranges, boundary)
}

// unsatisfiable turns resp into a 416. As in Swift, it keeps the entity's headers, including
// Content-Type, although the body is HTML.
func unsatisfiable(resp *Response, size int64) *Response {
	resp.Abandon()
	page := NewResponse(http.StatusRequestedRangeNotSatisfiable)
	resp.Status, resp.Body = page.Status, page.Body
	resp.SetLength(page.ContentLength)
	resp.Header.Set("Content-Range", fmt.Sprintf("bytes */%d", size))
	return resp
}

// partial turns resp into a 206. It opens the first range beforehand, so that a failure of the
// source can still determine the status.
func partial(resp *Response, source Ranger, ranges []Range, boundary string) *Response {
	first, err := source.OpenRange(ranges[0].Start, ranges[0].End)
	if err != nil {
		resp.Abandon()
		return FromError(err)
	}
	size := resp.ContentLength
	body := &rangesBody{source: source, entity: resp.Body, part: first, ranges: ranges}
	resp.Status, resp.Body = http.StatusPartialContent, body
	if len(ranges) == 1 {
		resp.Header.Set("Content-Range", ContentRange(ranges[0], size))
		resp.SetLength(ranges[0].Len())
		return resp
	}
	body.separators = Separators(ranges, resp.Header.Get("Content-Type"), boundary, size)
	resp.Header.Set("Content-Type", "multipart/byteranges;boundary="+boundary)
	resp.SetLength(MultipartLength(ranges, body.separators))
	return resp
}

// HasSeveralRanges reports whether a response's body consists of several ranges. The content type
// does not tell, because an object can have any.
func HasSeveralRanges(status int, h http.Header) bool {
	return status == http.StatusPartialContent && h["Content-Range"] == nil
}

// Separators returns the multipart/byteranges delimiters for ranges: one before each range and
// one after the last.
func Separators(ranges []Range, contentType, boundary string, size int64) []string {
	out := make([]string, 0, len(ranges)+1)
	crlf := ""
	for _, r := range ranges {
		out = append(out, fmt.Sprintf("%s--%s\r\nContent-Type: %s\r\nContent-Range: %s\r\n\r\n",
			crlf, boundary, contentType, ContentRange(r, size)))
		crlf = "\r\n"
	}
	return append(out, crlf+"--"+boundary+"--")
}

// MultipartLength returns the Content-Length of ranges with their separators.
func MultipartLength(ranges []Range, separators []string) int64 {
	var n int64
	for _, r := range ranges {
		n += r.Len()
	}
	for _, s := range separators {
		n += int64(len(s))
	}
	return n
}

// rangesBody reads ranges from source in sequence, with separators between them. source and
// entity are the same body.
type rangesBody struct {
	source     Ranger
	entity     io.Closer
	part       io.ReadCloser // open range; nil between ranges
	left       int64         // bytes remaining in the open range
	ranges     []Range       // the first is the open or the next one
	started    bool          // the separator before ranges[0] has been queued
	separators []string      // separators[0] precedes ranges[0]; nil for one range
	pending    string        // rest of a separator being sent
}

var errShortRange = errors.New("the source ended before the range did")

func (b *rangesBody) Read(p []byte) (int, error) {
	for {
		if b.pending != "" {
			n := copy(p, b.pending)
			b.pending = b.pending[n:]
			return n, nil
		}
		if len(b.ranges) == 0 {
			return 0, io.EOF
		}
		if !b.started {
			b.started, b.left = true, b.ranges[0].Len()
			b.nextSeparator()
			continue
		}
		if b.left == 0 {
			if err := b.nextRange(); err != nil {
				return 0, err
			}
			continue
		}
		n, err := b.readPart(p)
		if n > 0 || err != nil {
			return n, err
		}
	}
}

func (b *rangesBody) nextSeparator() {
	if len(b.separators) > 0 {
		b.pending, b.separators = b.separators[0], b.separators[1:]
	}
}

// nextRange closes the range that was read to its end.
func (b *rangesBody) nextRange() error {
	if err := b.closePart(); err != nil {
		return err
	}
	b.ranges, b.started = b.ranges[1:], false
	if len(b.ranges) == 0 {
		b.nextSeparator()
	}
	return nil
}

func (b *rangesBody) readPart(p []byte) (int, error) {
	if b.part == nil {
		part, err := b.source.OpenRange(b.ranges[0].Start, b.ranges[0].End)
		if err != nil {
			return 0, err
		}
		b.part = part
	}
	n, err := b.part.Read(p[:min(int64(len(p)), b.left)])
	b.left -= int64(n)
	if err == io.EOF {
		err = nil
		if b.left > 0 {
			err = errShortRange
		}
	}
	return n, err
}

// WriteTo copies a single range directly if that may use sendfile or splice.
func (b *rangesBody) WriteTo(w io.Writer) (int64, error) {
	_, copies := b.part.(io.WriterTo)
	_, splices := b.part.(ConnSource)
	if (copies || splices) && b.separators == nil && !b.started {
		b.started = true
		n, err := io.Copy(w, b.part)
		if want := b.ranges[0].Len(); err == nil && n != want {
			err = errShortRange
		}
		b.left = 0
		return n, err
	}
	return copyBuffered(w, readerOnly{b})
}

func (b *rangesBody) closePart() error {
	if b.part == nil {
		return nil
	}
	err := b.part.Close()
	b.part = nil
	return err
}

// Close closes the open range, then the source.
func (b *rangesBody) Close() error {
	err := b.closePart()
	if werr := b.entity.Close(); err == nil {
		err = werr
	}
	return err
}
