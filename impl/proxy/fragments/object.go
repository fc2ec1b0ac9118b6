package fragments

import (
	"errors"
	"io"

	"apus/impl/assert"
	"apus/impl/lib/ec"
	"apus/impl/lib/panics"
	"apus/impl/swift"
	"apus/impl/web"
)

// object is the body of an object decoded from the fragments of several nodes. If a node
// fails, it continues with another fragment of the same write.
type object struct {
	g       *getter
	write   *write
	size    int64
	segment int64 // length of every segment but the last
	layout  ec.Layout
	full    *part // nil before the first Read
	entire  bool  // the part being read is the entire object
	decoded []byte
	pooled  *[]byte // pooled buffer behind decoded; nil if allocated separately
}

var _ web.Ranger = (*object)(nil)

// part reads a byte range of the object.
type part struct {
	o    *object
	left web.Range // to be decoded
	out  []byte    // decoded and not yet read
	err  error
}

// open decodes the first bytes of the entire object.
func (o *object) open() (err error) {
	o.full, err = o.part(0, o.size)
	return err
}

func (o *object) part(start, end int64) (*part, error) {
	p := &part{o: o, left: web.Range{Start: start, End: end}}
	o.entire = p.left.Len() == o.size
	if p.left.Len() > 0 {
		p.err = p.decode()
	}
	return p, p.err
}

// OpenRange implements web.Ranger. The first bytes are decoded before it returns.
func (o *object) OpenRange(start, end int64) (io.ReadCloser, error) { return o.part(start, end) }

func (o *object) Read(p []byte) (int, error) {
	if o.full == nil {
		if err := o.open(); err != nil {
			return 0, err
		}
	}
	return o.full.Read(p)
}

// Close closes all sources. No reads may be in progress or follow.
func (o *object) Close() error {
	for _, s := range o.write.sources {
		s.close()
	}
	clear(o.write.sources)
	if o.pooled != nil {
		o.g.segments.Put(o.pooled)
		o.pooled = nil // a second Close must not return it to the pool again
	}
	return nil
}

func (p *part) Read(b []byte) (int, error) {
	if len(p.out) == 0 && p.err == nil && len(b) > 0 {
		if p.left.Len() == 0 {
			return 0, io.EOF
		}
		p.err = p.decode()
	}
	if p.err != nil {
		return 0, p.err
	}
	n := copy(b, p.out)
	p.out = p.out[n:]
	return n, nil
}

// Close does nothing, because the object owns the sources.
func (p *part) Close() error { return nil }

// decode decodes the next bytes, up to the end of the current segment.
func (p *part) decode() error {
	o := p.o
	k := p.left.Start / o.segment
	if err := o.fetch(k, (p.left.End-1)/o.segment); err != nil {
		return err
	}
	var fragments [][]byte
	for _, i := range o.write.indexes() {
		if err := assert.Check(o.write.sources[i].holds(k), "a segment is decoded from its own fragments"); err != nil {
			return err
		}
		fragments = append(fragments, o.write.sources[i].fragment)
	}
	if o.pooled == nil && o.size >= o.g.policy.Segment {
		o.pooled = o.g.segments.Get().(*[]byte)
		o.decoded = *o.pooled
	}
	begin := k * o.segment
	end := min(p.left.End, begin+o.segment)
	out, err := o.g.code.DecodeRange(o.decoded, fragments, p.left.Start-begin, end-begin)
	if err != nil {
		return err
	}
	assert.That(int64(len(out)) == end-p.left.Start, "decoding yields exactly the requested bytes")
	o.decoded, p.out, p.left.Start = out, out, end
	if p.left.Len() > 0 { // free the fragments now; a slow client may take long to reach the next segment
		for _, s := range o.write.sources {
			s.release()
		}
	}
	return nil
}

// fragmentAt returns the range of segment k's fragment in each archive, and the segment's
// length.
func (o *object) fragmentAt(k int64) (r web.Range, length int64) {
	r.Start = k * o.layout.Fragment
	if k == o.layout.Segments-1 {
		r.End = r.Start + o.layout.LastFragment
		return r, o.layout.LastSegment
	}
	r.End = r.Start + o.layout.Fragment
	return r, o.segment
}

// maxSkip returns how many bytes of an archive are worth discarding to avoid a new range
// request.
func (o *object) maxSkip() int64 { return 2 * o.layout.Fragment }

// fetch reads the fragment of segment k from enough sources, replacing those that fail.
// Segments up to last will be needed.
func (o *object) fetch(k, last int64) error {
	r, length := o.fragmentAt(k)
	for _, i := range o.write.indexes() {
		if s := o.write.sources[i]; !s.holds(k) && !s.covers(r, o.maxSkip()) {
			o.write.putBack(s)
		}
	}
	for {
		if err := o.findSources(k, last); err != nil {
			return err
		}
		if ok, err := o.read(r, k, length); ok || err != nil {
			return err
		}
	}
}

var errTooFew = errors.New("too few nodes have fragments of the object")

// findSources finds sources for the missing fragments.
func (o *object) findSources(k, last int64) error {
	found := responseSetFor(o.g.scheme, o.write)
	if found.missing(o.write) == 0 {
		return nil
	}
	h := archiveHeader(o.g.r.Header)
	delete(h, swift.BackendIgnoreRangeIfMetadataPresent)
	if k > 0 || last < o.layout.Segments-1 { // a node verifies an archive only if it is requested in full
		first, _ := o.fragmentAt(k)
		end, _ := o.fragmentAt(last)
		h.Set("Range", web.RangeHeader([]web.Range{{Start: first.Start, End: end.End}}))
		if o.entire {
			o.g.fan.RequestVerification(h)
		}
	}
	o.g.find(found, h, 0)
	if found.missing(o.write) > 0 {
		return swift.E("fragments.Get", o.g.r.Entity, swift.Unavailable, errTooFew)
	}
	return nil
}

// read reads the fragments concurrently. Sources that fail are closed; ok reports that none
// failed. A node that has delivered data before may be retried after the other primaries,
// because object servers time out transfers that a slow client stalls. A node that has not is
// never retried for that fragment. An error means that earlier segments may have been decoded
// from a corrupt archive.
func (o *object) read(r web.Range, k, length int64) (ok bool, err error) {
	var reads panics.WaitGroup
	for _, s := range o.write.sources {
		switch {
		case s.holds(k):
		case !s.covers(r, o.maxSkip()):
			s.err = errSpan
		default:
			if s.fragment == nil {
				s.fragment, s.chunk = o.g.fragmentBuffer(min(o.layout.Fragment, o.layout.ArchiveSize()))
			}
			reads.Go(func() { s.err = s.read(r, k, length) })
		}
	}
	reads.Wait()
	ok = true
	for i, s := range o.write.sources {
		if s.err == nil {
			continue
		}
		if o.g.ctx.Err() == nil {
			o.g.fan.RecordBodyError(&o.g.r, s.node, s.sw, s.err)
		}
		if err == nil && s.segment >= 0 {
			err = o.g.fan.CheckSent(o.g.ctx, o.g.r, s.node, s.copy, s.left, s.err)
		}
		if s.segment >= 0 {
			o.g.deferred = append(o.g.deferred, s.node)
		} else {
			o.write.broken[nodeFragment{s.node, i}] = true
		}
		s.close()
		delete(o.write.sources, i)
		ok = false
	}
	return ok, err
}
