package fragments

import (
	"errors"
	"fmt"
	"io"
	"net/http"

	"apus/impl/client/backend"
	"apus/impl/host"
	"apus/impl/lib/ec"
	"apus/impl/proxy/fanout"
	"apus/impl/swift"
	"apus/impl/web"
)

// source is a node's stream of the fragments with one index.
type source struct {
	node  *fanout.Node
	index int
	sw    host.Stopwatch // since the node responded
	body  io.ReadCloser

	copy     fanout.Copy // the file behind body
	left     web.Range   // unread range of the archive
	segment  int64       // segment that fragment belongs to; -1 if none
	fragment []byte
	chunk    *backend.Chunk // pooled buffer behind fragment; nil if allocated separately
	err      error          // why the source failed
}

func newSource(node *fanout.Node, index int, resp *web.Response) *source {
	s := &source{node: node, index: index, sw: host.StartStopwatch(), body: resp.Body, copy: fanout.CopyOf(resp), segment: -1}
	switch resp.Status {
	case http.StatusOK:
		s.left.End = resp.ContentLength
	case http.StatusPartialContent:
		s.left, _, _ = web.ParseContentRange(resp.Header.Get("Content-Range"))
	}
	return s
}

// covers reports whether the stream contains r, at most maxSkip bytes ahead.
func (s *source) covers(r web.Range, maxSkip int64) bool {
	return s.left.Start <= r.Start && r.End <= s.left.End && r.Start-s.left.Start <= maxSkip
}

var (
	errFragment = errors.New("fragment header does not match the object")
	errSpan     = errors.New("node sent different fragments than requested")
)

// read reads the fragment at r, which encodes a segment of length bytes. s.fragment must have
// enough capacity.
func (s *source) read(r web.Range, segment, length int64) error {
	if _, err := io.CopyN(io.Discard, s.body, r.Start-s.left.Start); err != nil {
		return err
	}
	s.fragment = s.fragment[:r.Len()]
	if n, err := io.ReadFull(s.body, s.fragment); err != nil {
		s.left.Start = r.Start + int64(n)
		return err
	}
	if s.left.Start = r.End; s.left.Len() == 0 {
		_, _ = s.body.Read(make([]byte, 1)) // read EOF so that the connection can be reused
	}
	h, err := ec.ParseHeader(s.fragment)
	if err == nil && (h.Index != s.index || h.Segment != length || h.Payload != r.Len()-ec.HeaderSize) {
		err = swift.E("fragments.Get", "", swift.Corrupt, fmt.Errorf("%w: fragment %d of %d bytes", errFragment, h.Index, h.Segment))
	}
	if err == nil {
		s.segment = segment
	}
	return err
}

// holds reports whether the fragment of a segment is in memory.
func (s *source) holds(segment int64) bool { return s.segment == segment && s.fragment != nil }

// release returns the fragment's buffer to the pool.
func (s *source) release() {
	if s.chunk != nil {
		s.chunk.Release()
		s.fragment, s.chunk = nil, nil
	}
}

func (s *source) close() {
	_ = s.body.Close()
	s.release()
}
