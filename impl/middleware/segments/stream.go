package segments

import (
	"bytes"
	"encoding/hex"
	"errors"
	"hash"
	"io"
	"net"
	"net/http"
	"strconv"
	"strings"

	"apus/impl/assert"
	"apus/impl/lib/md5sum"
	"apus/impl/perturb"
	"apus/impl/swift"
	"apus/impl/web"
)

// stream reads the bytes of one range, one segment after the other.
type stream struct {
	f      *Fetcher
	source Source
	left   int64 // bytes left in the range; negative if unknown

	cur     *web.Response // open segment; nil between segments and for data
	rd      io.Reader     // of the open segment or data
	name    string        // of the segment
	curLeft int64         // of the segment
	sum     hash.Hash     // of the segment, if it can be verified and its object server does not
	want    string        // expected value of sum
	err     error         // sticky
}

// stream opens the first segment of a range of length bytes, -1 if unknown.
func (f *Fetcher) stream(source Source, length int64) (*stream, error) {
	s := &stream{f: f, source: source, left: length}
	if s.left == 0 {
		return s, nil
	}
	switch err := s.advance(); {
	case err == io.EOF:
		s.left, s.err = 0, io.EOF
	case err != nil:
		f.logError(err)
		return nil, err
	}
	return s, nil
}

func (s *stream) Read(p []byte) (int, error) {
	if s.err != nil {
		return 0, s.err
	}
	n, err := s.read(p)
	return n, s.endOn(err)
}

// endOn ends the stream if err is not nil, and returns err.
func (s *stream) endOn(err error) error {
	assert.That(err != io.EOF || s.left <= 0, "a large object ends without an error only at its announced length")
	if err != nil {
		s.err = err
		_ = s.Close()
		if err != io.EOF {
			s.f.logError(err)
		}
	}
	return err
}

var _ web.ConnSource = (*stream)(nil)

// Conn implements web.ConnSource for a segment that need not be hashed. The last byte of a segment is
// left to Read, which moves on to the next one.
func (s *stream) Conn() (net.Conn, int64) {
	src, ok := s.rd.(web.ConnSource)
	if !ok || s.sum != nil || s.f.checkDeadline() != nil {
		return nil, 0
	}
	c, n := src.Conn()
	if s.left >= 0 {
		n = min(n, s.left-1)
	}
	return c, max(0, min(n, s.curLeft-1))
}

// Took implements web.ConnSource.
func (s *stream) Took(n int64, err error) error {
	assert.That(n == 0 || n < s.curLeft && s.sum == nil, "bytes that bypass Read need no hashing, and do not end their segment")
	if s.curLeft -= n; s.left >= 0 {
		s.left -= n
	}
	if err = s.rd.(web.ConnSource).Took(n, err); err == io.EOF {
		err = Conflict(s.name, "segment ended %d bytes early", s.curLeft)
	}
	return s.endOn(err)
}

func (s *stream) read(p []byte) (int, error) {
	if s.left == 0 && s.rd == nil {
		return 0, io.EOF
	}
	if err := s.f.checkDeadline(); err != nil {
		return 0, err
	}
	for s.rd == nil || s.curLeft == 0 {
		if s.rd != nil { // an empty segment
			if err := s.finish(); err != nil {
				return 0, err
			}
		}
		if err := s.advance(); err != nil {
			return 0, err
		}
	}
	if len(p) == 0 {
		return 0, nil
	}
	n, err := s.rd.Read(p[:min(int64(len(p)), s.curLeft)])
	s.curLeft -= int64(n)
	if s.left >= 0 {
		if s.left -= int64(n); s.left < 0 || s.left == 0 && s.curLeft > 0 {
			return 0, Conflict(s.name, "segment is longer than listed")
		}
	}
	if s.sum != nil {
		_, _ = s.sum.Write(p[:n])
	}
	if s.curLeft == 0 {
		// Withhold the last bytes until the checksum is verified.
		if err := s.finish(); err != nil {
			return 0, err
		}
		return n, nil
	}
	if err == io.EOF {
		err = Conflict(s.name, "segment ended %d bytes early", s.curLeft)
	}
	return n, err
}

var errSegmentsTooShort = errors.New("segments are shorter than the announced length")

// advance opens the next piece. At the end of a range of unknown length it
// returns io.EOF.
func (s *stream) advance() error {
	assert.That(s.cur == nil, "a body has at most one segment open")
	p, err := s.source.Next()
	switch {
	case err == io.EOF && s.left > 0:
		return Conflict("", "%w", errSegmentsTooShort)
	case err != nil:
		return err
	}
	if err := assert.Check(0 <= p.From && p.From <= p.To && p.To <= p.Size, "a piece lies within its segment", p.From, p.To, p.Size); err != nil {
		return err
	}
	s.name, s.curLeft, s.sum = p.Name, p.length(), nil
	if p.Data != nil {
		s.rd = bytes.NewReader(p.Data[p.From:p.To])
		return nil
	}
	if p.Paced {
		if err := s.f.pace(); err != nil {
			return err
		}
	}
	if s.cur, err = s.f.fetch(&p); err != nil {
		return err
	}
	s.rd = s.cur.Body
	if p.Hash == "" {
		s.curLeft = s.cur.ContentLength
	}
	if p.isEntireObject() && (s.cur.Header[swift.VerifiedHeader] == nil || perturb.SegmentHashed.Taken()) {
		s.sum, s.want = md5sum.New(), web.BareETag(s.cur.Header.Get("Etag"))
	}
	return nil
}

// finish closes a piece that was read to its end.
func (s *stream) finish() error {
	cur := s.cur
	s.cur, s.rd = nil, nil
	if cur != nil {
		cur.Discard() // read to EOF so that the connection can be reused
	}
	if s.sum != nil && s.want != "" && hex.EncodeToString(s.sum.Sum(nil)) != s.want {
		return Conflict(s.name, "segment checksum mismatch")
	}
	return nil
}

// Close closes the open segment, if there is one, without reading it.
func (s *stream) Close() error {
	if s.err == nil {
		s.err = errors.New("segments: read of a closed body")
	}
	cur := s.cur
	s.cur, s.rd = nil, nil
	if cur == nil {
		return nil
	}
	return cur.Body.Close()
}

// fetch opens a piece and verifies that the response matches it.
func (f *Fetcher) fetch(p *Piece) (*web.Response, error) {
	header := []string{swift.VerifiedHeader, "true"}
	if !p.isEntireObject() {
		last := strconv.FormatInt(p.To-1, 10)
		if p.To == p.Size {
			last = ""
		}
		header = []string{"Range", "bytes=" + strconv.FormatInt(p.From, 10) + "-" + last}
	}
	resp, differs, err := f.open(p, header)
	if differs && p.Hash != "" { // this replica may have missed an overwrite
		resp, _, err = f.open(p, append(header, "X-Newest", "true"))
	}
	return resp, err
}

// open requests a piece once. differs reports that the object exists, but has other content.
func (f *Fetcher) open(p *Piece, header []string) (resp *web.Response, differs bool, err error) {
	if resp = f.send(p.Name, header); !resp.OK() {
		return nil, resp.Status == http.StatusRequestedRangeNotSatisfiable, statusError(p.Name, resp)
	}
	if p.Hash == "" {
		err = checkUnpinned(p, resp)
	} else {
		err = checkPinned(p, resp)
	}
	if err != nil {
		resp.Abandon()
		return nil, true, err
	}
	return resp, false, nil
}

// checkPinned verifies the response for a piece whose ETag is known.
func checkPinned(p *Piece, resp *web.Response) error {
	if etag := web.BareETag(resp.Header.Get("Etag")); etag != p.Hash {
		return Conflict(p.Name, "segment has ETag %q, but the manifest has %q", etag, p.Hash)
	}
	if n := resp.ContentLength; n >= 0 && n != p.length() {
		return Conflict(p.Name, "segment response has %d bytes, expected %d", n, p.length())
	}
	if p.isEntireObject() {
		return nil
	}
	want := web.ContentRange(web.Range{Start: p.From, End: p.To}, p.Size)
	if got := resp.Header.Get("Content-Range"); resp.Status != http.StatusPartialContent || strings.TrimSpace(got) != want {
		return Conflict(p.Name, "segment response has status %d and Content-Range %q, expected %q", resp.Status, got, want)
	}
	return nil
}

// checkUnpinned verifies the response for a piece without a required ETag.
func checkUnpinned(p *Piece, resp *web.Response) error {
	if resp.ContentLength < 0 {
		return Conflict(p.Name, "segment response has no Content-Length")
	}
	if resp.Header.Get("X-Static-Large-Object") != "" {
		return Conflict(p.Name, "segment is a static large object, whose manifest is not its content")
	}
	if p.isEntireObject() {
		return nil
	}
	want := "bytes " + strconv.FormatInt(p.From, 10) + "-"
	if got := resp.Header.Get("Content-Range"); resp.Status != http.StatusPartialContent || !strings.HasPrefix(strings.TrimSpace(got), want) {
		return Conflict(p.Name, "segment response has status %d and Content-Range %q, expected %q", resp.Status, got, want)
	}
	return nil
}
