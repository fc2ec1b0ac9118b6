package fragments

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/hex"
	"hash"
	"io"
	"net/http"
	"slices"

	"apus/impl/assert"
	"apus/impl/client/backend"
	"apus/impl/lib/md5sum"
	"apus/impl/lib/panics"
	"apus/impl/proxy/fanout"
	"apus/impl/web"
)

// maxQueued is the number of fragments that may be queued for a slow node.
const maxQueued = 2

// Put is like fanout.Put, but requires the policy's quorum of nodes. An Etag header or footer
// refers to the entire object.
func (e *Engine) Put(ctx context.Context, r fanout.PutRequest) (fanout.Result, error) {
	p := e.newPutter(&r)
	p.nodes = e.fan.Uploads(ctx, r.Nodes, r.Entity, r.TxnID, r.Length, len(r.Headers))
	defer func() { p.nodes.Close(p.confirmed) }()
	a, err := p.run()
	if err == nil && a.Status/100 == 2 && !p.isStable() {
		return fanout.Result{Status: http.StatusServiceUnavailable}, nil
	}
	return a, err
}

func (e *Engine) newPutter(r *fanout.PutRequest) *putter {
	p := &putter{
		Engine: e, r: r, mime: backend.MIMEBody{Boundary: rand.Text(), TwoPhase: true}, index: map[*fanout.Upload]int{},
		in: &fanout.ClientBody{Body: r.Body, Entity: r.Entity, Length: r.Length, Max: r.MaxSize},
	}
	p.prepareHeaders()
	return p
}

func (p *putter) run() (fanout.Result, error) {
	if a, done, err := p.connect(); done || err != nil {
		return a, err
	}
	if a, done, err := p.upload(); done || err != nil {
		return a, err
	}
	if err := p.store(); err != nil {
		return fanout.Result{}, err
	}
	if !p.hasQuorum() {
		return fanout.Result{Status: http.StatusServiceUnavailable}, p.nodes.Left()
	}
	if a, refused, err := p.commit(); refused || err != nil {
		return a, err
	}
	return p.gather()
}

// upload sends the fragments, and reads the footers. done is set if the body does not match its ETag.
func (p *putter) upload() (a fanout.Result, done bool, err error) {
	if p.length, err = p.transfer(); err != nil {
		return a, true, err
	}
	p.sum = hex.EncodeToString(p.objectHash.Sum(nil))
	if err := p.readFooters(); err != nil {
		return a, true, err
	}
	return fanout.Result{Status: http.StatusUnprocessableEntity}, p.hasQuorum() && p.etag != "" && p.etag != p.sum, nil
}

func (p *putter) isStable() bool { return p.r.Stable == nil || p.r.Stable(p.nodes.Results()) }

// putter is the state of one PUT; one goroutine uses it.
type putter struct {
	*Engine
	r             *fanout.PutRequest
	in            *fanout.ClientBody
	nodes         *fanout.Uploads
	mime          backend.MIMEBody
	etag          string // the object's ETag as declared by the client
	sum           string // the object's MD5
	length        int64
	footers       http.Header // of the request
	index         map[*fanout.Upload]int
	objectHash    hash.Hash
	archiveHashes []hash.Hash // by fragment index
	pieces        *backend.Chunks
	fragments     [][]byte // of the current segment
	confirmed     bool     // the commit has been sent to the nodes
}

// prepareHeaders converts the object's request headers to those of the archives.
func (p *putter) prepareHeaders() {
	length := int64(-1)
	if p.r.Length > 0 {
		length = p.code.Layout(p.r.Length, p.policy.Segment).ArchiveSize()
	}
	for _, h := range p.r.Headers {
		if v := h.Get("Etag"); v != "" {
			p.etag = web.BareETag(v)
			delete(h, "Etag")
		}
		dropMeta(h)
		p.mime.SetHeaders(h, length)
	}
}

// readFooters gets the request's footers. It does nothing without a quorum, as the body may not
// have been read to its end.
func (p *putter) readFooters() (err error) {
	if p.r.Footers == nil || !p.hasQuorum() {
		return nil
	}
	p.footers, err = p.r.Footers()
	p.etag = cmp.Or(p.footers.Get("Etag"), p.etag)
	return err
}

// Request returns the request for a node.
func (p *putter) Request(h http.Header) backend.Request {
	req := backend.Request{Header: h, ContentLength: -1, TwoPhase: true, Queue: maxQueued}
	if p.r.Length >= 0 && p.r.Length <= p.policy.Segment {
		req.Queue = 3 // the preamble, the fragment and the footer: a slow node holds nothing up
	}
	return req
}

func (p *putter) begin(h http.Header) { p.nodes.Begin(p.Request(h)) }

// connect starts one upload per header and replaces nodes that fail. done is set if the result
// is decided without sending the body.
func (p *putter) connect() (a fanout.Result, done bool, err error) {
	// Only a 409 before the body shows that the node has a durable fragment.
	p.nodes.CountConflicts, p.nodes.PrimariesOnly = p.r.RequireQuorum || p.r.Stable != nil, true
	defer func() { p.nodes.CountConflicts = false }()
	p.nodes.Require(p.policy.Quorum(), p.r.CountsPrimaries())
	for _, h := range p.r.Headers {
		p.begin(h)
	}
	if err := p.nodes.AwaitContinue(p.begin); err != nil {
		return a, true, err
	}
	if a, done = p.nodes.EarlyResult(len(p.r.Headers), p.policy.Quorum(), p.r.IfNoneMatch); done {
		return a, true, nil
	}
	live, upToDate := p.nodes.Live(), p.nodes.UpToDate()
	places := make([]int, 0, p.nodes.Copies())
	for _, n := range upToDate { // so that no handoff gets the fragment of such a node
		places = append(places, n.Index)
	}
	for _, l := range live {
		places = append(places, l.Node.Index)
	}
	for i, index := range placement(places, p.policy.Unique())[len(upToDate):] {
		p.index[live[i]] = index
	}
	return a, false, nil
}

// hasQuorum reports whether enough nodes remain to store the object.
func (p *putter) hasQuorum() bool { return p.nodes.Copies() >= p.policy.Quorum() }

// transfer sends the nodes their fragments of each segment of the client's body, until its end or
// until a quorum is out of reach.
func (p *putter) transfer() (length int64, err error) {
	p.objectHash = md5sum.New()
	for range p.policy.Unique() {
		p.archiveHashes = append(p.archiveHashes, md5sum.New())
	}
	p.feed(func(int) []byte { return p.mime.Preamble() })
	segment, done := p.segmentBuffer()
	defer done()
	for p.hasQuorum() {
		n, err := io.ReadFull(p.in, segment)
		if n > 0 && (err == nil || err == io.ErrUnexpectedEOF) {
			length += int64(n)
			if err := p.send(segment[:n]); err != nil {
				return length, err
			}
		}
		switch err {
		case nil:
		case io.EOF, io.ErrUnexpectedEOF:
			return length, nil
		default:
			return length, err
		}
	}
	return length, nil
}

// segmentBuffer returns the buffer for segments and selects the chunk pool for their
// fragments. For an object known to be shorter than a segment, it allocates only the size
// needed.
func (p *putter) segmentBuffer() (segment []byte, done func()) {
	p.pieces = p.chunks
	if p.r.Length >= 0 && p.r.Length < p.policy.Segment {
		p.pieces = backend.NewChunks(int(p.code.FragmentSize(p.r.Length)))
		return make([]byte, p.r.Length+1), func() {} // one extra byte to detect EOF
	}
	b := p.segments.Get().(*[]byte)
	return *b, func() { p.segments.Put(b) }
}

// feed sends each node the bytes that text returns for its fragment index.
func (p *putter) feed(text func(index int) []byte) {
	chunks := make([]*backend.Chunk, p.policy.Unique())
	for i := range chunks {
		b := text(i)
		chunks[i] = backend.NewChunks(len(b)).Get()
		chunks[i].SetLen(copy(chunks[i].Space(), b))
	}
	p.nodes.Feed(func(l *fanout.Upload) *backend.Chunk { return chunks[p.index[l]] })
}

// send encodes a segment and sends each node its fragment. The segment and its fragments are
// hashed concurrently, which is cheaper than sequentially (see package md5sum).
func (p *putter) send(segment []byte) (err error) {
	chunks := make([]*backend.Chunk, p.policy.Unique())
	if p.fragments == nil {
		p.fragments = make([][]byte, len(chunks))
	}
	for i := range chunks {
		chunks[i] = p.pieces.Get()
		defer chunks[i].Release()
		p.fragments[i] = chunks[i].Space()
	}
	if p.fragments, err = p.code.Encode(p.fragments, segment); err != nil {
		return err
	}
	var sums panics.WaitGroup
	defer sums.Wait()
	sums.Go(func() { _, _ = p.objectHash.Write(segment) })
	for i, f := range p.fragments {
		chunks[i].SetLen(len(f))
		sums.Go(func() { _, _ = p.archiveHashes[i].Write(f) })
	}
	p.nodes.Feed(func(l *fanout.Upload) *backend.Chunk { return chunks[p.index[l]] })
	return nil
}

// store sends the footers, and waits until a quorum of nodes has the archives on disk or is out of reach.
func (p *putter) store() error {
	if !p.hasQuorum() {
		return nil
	}
	footers := make([][]byte, p.policy.Unique())
	for i := range footers {
		var err error
		sum := hex.EncodeToString(p.archiveHashes[i].Sum(nil))
		if footers[i], err = p.mime.Footer(archiveMetadata(p.policy, i, sum, p.sum, p.length, p.footers)); err != nil {
			return err
		}
	}
	p.feed(func(i int) []byte { return footers[i] })
	for _, l := range p.nodes.Live() {
		l.Finish()
	}
	ready := func() int {
		n := len(p.nodes.UpToDate())
		for _, l := range p.nodes.Live() {
			if l.Ready() {
				n++
			}
		}
		return n
	}
	return p.nodes.Await(nil, func() bool { return ready() >= p.policy.Quorum() || !p.hasQuorum() }, nil)
}

// commit sends the commit to all nodes, including slower ones.
func (p *putter) commit() (a fanout.Result, refused bool, err error) {
	if err := p.checkCommit(); err != nil {
		return a, false, err
	}
	p.confirmed = true
	return p.nodes.Commit(func() {
		for _, l := range p.nodes.Live() {
			l.Confirm(p.mime.Commit())
		}
	})
}

// checkCommit returns an error unless the nodes may make their fragments durable, and so replace the previous object.
func (p *putter) checkCommit() error {
	copies, stored, placed := make([]int, p.policy.Unique()), len(p.nodes.UpToDate()), true
	for _, n := range p.nodes.UpToDate() {
		copies[p.policy.Index(n.Index)]++
	}
	for _, l := range p.nodes.Live() {
		index, ok := p.index[l]
		copies[index]++
		if placed = placed && ok; l.Ready() {
			stored++
		}
	}
	return cmp.Or(
		p.in.CheckComplete(),
		assert.Check(p.r.Length < 0 || p.length == p.r.Length, "the fragments encode the entire body"),
		assert.Check(stored >= p.policy.Quorum(), "a quorum has stored its fragments before any is committed"),
		assert.Check(placed && slices.Max(copies) <= p.policy.Duplication, "no fragment counts more often than the policy duplicates it"),
	)
}

// gather waits for the nodes to acknowledge the commit.
func (p *putter) gather() (fanout.Result, error) {
	quorum := p.policy.Quorum()
	err := p.nodes.Await(nil, func() bool { return len(p.nodes.Live()) == 0 }, func() bool {
		return fanout.HaveQuorum(p.nodes.Results(), quorum) && p.isStable()
	})
	if err != nil {
		return fanout.Result{}, err
	}
	a := fanout.Best(p.nodes.Results(), quorum, nil)
	switch {
	case a.Status/100 == 2:
		a.Header = fanout.StoredHeader(p.sum, p.nodes.Results())
	case a.Status == http.StatusConflict:
		a = fanout.Result{Status: http.StatusAccepted, Header: fanout.StoredHeader(p.sum, nil)}
	case a.Status == http.StatusLocked: // another write with this timestamp, which may yet fail
		a = fanout.Result{Status: http.StatusServiceUnavailable}
	}
	return a, nil
}
