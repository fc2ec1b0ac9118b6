package fanout

import (
	"bytes"
	"context"
	"crypto/md5"
	"crypto/rand"
	"encoding/hex"
	"io"
	"maps"
	"net/http"
	"time"

	"apus/impl/client/backend"
	"apus/impl/perturb"
	"apus/impl/swift"
)

// PutRequest is an object upload to the nodes of its partition.
type PutRequest struct {
	Entity  string        // "/a/c/o"
	Headers []http.Header // one for every replica
	Nodes   *Nodes
	Body    io.Reader
	Length  int64 // -1 unknown
	MaxSize int64
	// Footers, if not nil, returns the metadata that is known only at the end of Body. It is called
	// after Body has returned io.EOF and before any node can commit. An error aborts the PUT.
	Footers func() (http.Header, error)
	// IfNoneMatch makes the PUT fail if the object exists.
	IfNoneMatch bool
	// RequireQuorum is described at swift.BackendRequireQuorum.
	RequireQuorum bool
	// Stable, if not nil, replaces the write quorum: the PUT succeeds only if it accepts the nodes' results.
	// A node that has a newer write is among them with 202.
	Stable func([]Result) bool
	// StableLate, if not nil, is called if Stable does not accept the final results, and may overrule it.
	StableLate func() bool
	// NeedsPrimaries keeps handoffs from replacing slow primaries, unless a majority of the primaries remains.
	// Set it if the write is checked or later read by those alone.
	NeedsPrimaries bool
	TxnID          string
}

// CountsPrimaries reports whether the PUT depends on a majority of the primaries; see [Uploads.Require].
func (r *PutRequest) CountsPrimaries() bool {
	return r.NeedsPrimaries || r.Stable != nil || r.IfNoneMatch
}

// Put stores the object on one node per header, and on at least a quorum. The client's body is
// read once and sent to all nodes; a node that fails or stalls for the node timeout is
// dropped. A non-nil error concerns the client's body (ClientGone, Timeout or TooLarge) or is
// that of Footers.
//
// Put waits for 100 Continue from the nodes, unless the body is small (Config.InlinePut) and
// the PUT is unconditional. In that case it reads the body first and, once a quorum of nodes
// is connected, sends it together with the headers. This saves a round trip and half of the
// packets. Nodes that then reject the body are still replaced. However, a minority that
// accepted it keeps the object even if there is no quorum and the client receives an error.
//
// Footers are added to the headers of a small body. A streamed body with footers or checksums is sent as a
// backend.MIMEBody.
func (f *Fanout) Put(ctx context.Context, r PutRequest) (Result, error) {
	p := &putter{
		Uploads: f.Uploads(ctx, r.Nodes, r.Entity, r.TxnID, r.Length, len(r.Headers)), r: &r, n: len(r.Headers),
		in: &ClientBody{Body: r.Body, Entity: r.Entity, Length: r.Length, Max: r.MaxSize},
	}
	p.Require(swift.WriteQuorum(p.n), r.CountsPrimaries())
	p.CountConflicts = r.RequireQuorum || r.Stable != nil
	defer func() { p.Close(p.complete) }()
	a, err := p.run()
	if err == nil {
		err = p.checkCreated(a)
	}
	unstable := err == nil && a.Status/100 == 2 && r.Stable != nil && !r.Stable(p.results)
	if unstable && (r.StableLate == nil || !r.StableLate()) {
		return unavailable(), nil
	}
	return a, err
}

func (p *putter) run() (Result, error) {
	f, r := p.f, p.r
	small := f.cfg.InlinePut > 0 && r.Length >= 0 && r.Length <= int64(f.cfg.InlinePut)
	inline := small && !r.IfNoneMatch && !r.Nodes.displaced
	if inline && r.Stable != nil { // a minority must not store what the others have no space for
		inline = !r.Nodes.anyRefusesUploads()
	}
	if inline && !perturb.PutStreamed.Taken() {
		if err := p.readBody(); err != nil {
			return Result{}, err
		}
	} else if p.sums = f.newChecksums(r.Length); p.sums != nil || r.Footers != nil || r.Nodes.displaced {
		p.mime = &backend.MIMEBody{Boundary: rand.Text()} // a node cannot commit before it has the footer
		for _, h := range r.Headers {
			p.mime.SetHeaders(h, r.Length)
			p.sums.announce(h)
		}
	}
	if a, done, err := p.connect(); done || err != nil {
		return p.withEtag(a), err
	}
	if p.body != nil {
		a, err := p.sendBody()
		return p.withEtag(a), err
	}
	if a, refused, err := p.transfer(); refused || err != nil {
		return a, err
	}
	if !p.complete {
		if err := p.Left(); err != nil {
			return Result{}, err
		}
		return putResult(p.results, p.n), nil
	}
	return p.gather(nil)
}

// putter is the state of one PUT; one goroutine uses it.
type putter struct {
	*Uploads
	r        *PutRequest
	in       *ClientBody
	n        int               // replicas
	body     []byte            // sent with the headers; nil if the body is streamed
	mime     *backend.MIMEBody // nil if the body is sent without framing
	sums     *checksums        // nil if the nodes compute the MD5
	complete bool              // the live nodes have received the entire body
}

// begin starts the upload to the next node. It returns nil if there is none.
func (p *putter) begin(h http.Header) *Upload {
	req := backend.Request{Header: h, ContentLength: p.r.Length, Queue: queueFor(p.r.Length)}
	if p.body != nil {
		req.Body = bytes.NewReader(p.body)
	}
	if p.mime != nil {
		req.ContentLength, req.Footer = -1, true
	}
	return p.Begin(req)
}

// withEtag adds the ETag to a 202 if the body is in memory. The nodes that
// refused it have not computed one.
func (p *putter) withEtag(a Result) Result {
	if a.Status == http.StatusAccepted && p.body != nil && a.get("Etag") == "" {
		sum := md5.Sum(p.body)
		a.Header = http.Header{"Etag": {hex.EncodeToString(sum[:])}}
	}
	return a
}

// readBody reads a short body and adds its footers to the headers.
func (p *putter) readBody() error {
	p.body = make([]byte, p.r.Length)
	if _, err := io.ReadFull(p.in, p.body); err != nil {
		return err
	}
	if _, err := io.ReadFull(p.in, make([]byte, 1)); err != io.EOF {
		return err
	}
	if p.r.Footers == nil {
		return nil
	}
	footers, err := p.r.Footers()
	for _, h := range p.r.Headers {
		maps.Copy(h, footers)
	}
	return err
}

// sendBody sends the headers and inline body to the connected nodes, and replaces nodes that
// fail.
func (p *putter) sendBody() (Result, error) {
	if err := p.in.CheckComplete(); err != nil {
		return Result{}, err
	}
	p.complete = true
	for _, l := range p.live {
		l.Finish()
	}
	a, err := p.gather(func(h http.Header) {
		if l := p.begin(h); l != nil {
			l.Finish()
		}
	})
	for _, result := range p.results {
		if err == nil && result.Status == http.StatusConflict {
			return Result{Status: http.StatusAccepted}, nil // the same result as with 100-continue
		}
	}
	return a, err
}

// connect starts one upload per header and replaces nodes that fail. done is set if the result
// is decided without sending the body.
func (p *putter) connect() (a Result, done bool, err error) {
	for _, h := range p.r.Nodes.pair(p.r.Headers) {
		p.begin(h)
	}
	if err := p.AwaitContinue(func(h http.Header) { p.begin(h) }); err != nil {
		return Result{}, true, err
	}
	a, done = p.EarlyResult(p.n, swift.WriteQuorum(p.n), p.r.IfNoneMatch)
	return a, done, nil
}

// quorumLost reports whether the object can no longer reach a quorum of nodes.
func (p *putter) quorumLost() bool {
	return p.Copies() < swift.WriteQuorum(p.n) && !HaveQuorum(p.results, swift.WriteQuorum(p.n))
}

// transfer feeds the client's body to the nodes, until its end or until a
// quorum is out of reach. refused is that of Commit.
func (p *putter) transfer() (a Result, refused bool, err error) {
	if p.mime != nil {
		p.feedFraming(p.mime.Preamble())
	}
	for {
		err := p.feed(p.in, p.sums)
		switch {
		case err == io.EOF:
			return p.finish()
		case err != nil, p.Copies() < swift.WriteQuorum(p.n):
			return a, false, err
		}
	}
}

// feed reads one chunk, adds it to sums and sends it to all nodes.
func (u *Uploads) feed(in io.Reader, sums *checksums) error {
	pool, patience := u.f.chunks, time.Duration(0)
	if u.length >= largeUpload || perturb.PutReadsJoined.Taken() {
		pool, patience = u.f.largeChunks, joinReadsFor
	}
	c := pool.Get()
	defer c.Release()
	n, err := readJoined(in, c.Space(), perturb.Choose(perturb.PutShortRead, u.f.cfg.ClientChunkSize, 1), patience)
	if c.SetLen(n); n > 0 {
		u.fed += int64(n)
		sums.add(c.Bytes())
		u.Feed(func(*Upload) *backend.Chunk { return c })
	}
	return err
}

// feedFraming sends MIME framing, as opposed to client data, to all nodes.
func (u *Uploads) feedFraming(text []byte) {
	for len(text) > 0 {
		c := u.f.chunks.Get()
		n := copy(c.Space(), text)
		c.SetLen(n)
		u.Feed(func(*Upload) *backend.Chunk { return c })
		c.Release()
		text = text[n:]
	}
}

// finish sends the footers, if any, and signals the end of the body to the nodes.
func (p *putter) finish() (a Result, refused bool, err error) {
	p.reap(nil)
	if p.quorumLost() {
		return a, false, nil
	}
	if err := p.in.CheckComplete(); err != nil {
		return a, false, err
	}
	footer, err := p.footer()
	if err != nil {
		return a, false, err
	}
	p.complete = true
	return p.Commit(func() {
		p.feedFraming(footer)
		for _, l := range p.live {
			l.Finish()
		}
	})
}

// footer returns what follows the client's data in a MIME body.
func (p *putter) footer() (text []byte, err error) {
	if p.mime == nil {
		return nil, nil
	}
	var footers http.Header
	if p.r.Footers != nil {
		if footers, err = p.r.Footers(); err != nil {
			return nil, err
		}
	}
	return p.mime.Footer(p.sums.footers(footers))
}

// gather waits for the responses of the nodes that receive the entire body. replace, if not
// nil, is called for each node that does not respond.
func (p *putter) gather(replace func(http.Header)) (Result, error) {
	err := p.Await(replace, func() bool { return len(p.live) == 0 }, func() bool {
		if p.r.Stable != nil {
			return countClass(p.results, 4) >= swift.Majority(p.n) || p.r.Stable(p.results)
		}
		return HaveQuorum(p.results, swift.WriteQuorum(p.n))
	})
	if err != nil {
		return Result{}, err
	}
	return putResult(p.results, p.n), nil
}
