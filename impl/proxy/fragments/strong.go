package fragments

import (
	"bytes"
	"context"
	"encoding/hex"
	"errors"
	"hash"
	"io"
	"net/http"
	"strconv"

	"apus/impl/lib/md5sum"
	"apus/impl/lib/quorum"
	"apus/impl/proxy/fanout"
	"apus/impl/swift"
	"apus/impl/web"
)

// This file serves the reads of strongly consistent policies; see package quorum.

// maxStrongReads limits how often concurrent overwrites can make a read start again.
const maxStrongReads = 8

// getStrong lets the voters choose a write, and decodes it.
func (e *Engine) getStrong(ctx context.Context, r fanout.GetRequest) *web.Response {
	head := r
	head.Method, head.Header = http.MethodHead, archiveHeader(r.Header)
	var failed swift.Timestamp
	for range maxStrongReads {
		head.Nodes = r.Nodes.Restart()
		state := e.fan.Get(ctx, head)
		if !state.OK() {
			return fanout.ApplyConditions(r.Header, state)
		}
		state.Discard()
		if g, w := e.findExactly(ctx, r, state.Header); w != nil {
			w.header = state.Header // a fragment may have metadata that is not stable
			resp := g.respond(w)
			if resp.Status < http.StatusInternalServerError {
				return resp
			}
			resp.Discard()
		}
		at := fanout.TimestampOf(state.Header, swift.BackendDataTimestamp)
		if at == failed {
			break
		}
		failed, head.Majority = at, true // a newer write may have replaced fragments on nodes that have not voted
	}
	return web.NewResponse(http.StatusServiceUnavailable)
}

// findExactly finds the fragments of the durable write that the header of one of them describes. The write is nil
// if there are too few.
func (e *Engine) findExactly(ctx context.Context, r fanout.GetRequest, fragment http.Header) (*getter, *write) {
	r.Method, r.Nodes, r.Header = http.MethodGet, r.Nodes.Restart(), r.Header.Clone()
	r.Header.Set(swift.BackendOpenExpired, "true") // the voters' metadata decides
	delete(r.Header, quorum.Header)
	g := e.newGetter(ctx, r)
	found := newResponseSet(g.scheme)
	found.only = found.writeAt(fanout.TimestampOf(fragment, swift.BackendDataTimestamp))
	found.only.durable, found.only.etag = true, fragment.Get(metaETag)
	g.findFirst(found)
	return g, found.chooseWrite()
}

// rebuilder implements fanout.Rebuilder for a read.
type rebuilder struct {
	*Engine
	read fanout.GetRequest
}

func (b *rebuilder) Index(n *fanout.Node) int { return b.policy.Index(n.Index) }

// maxExport exceeds the size of an object's metadata.
const maxExport = 16 << 20

func (b *rebuilder) Rebuild(ctx context.Context, export *web.Response, index int) (*web.Response, error) {
	text, err := export.ReadAll(maxExport)
	if err != nil {
		return nil, err
	}
	offset, err := strconv.Atoi(export.Header.Get(quorum.OffsetHeader))
	if err != nil || offset < 0 || offset > len(text) {
		return nil, errors.New("invalid " + quorum.OffsetHeader)
	}
	r := b.read
	r.Header = archiveHeader(r.Header)
	g, w := b.findExactly(ctx, r, export.Header)
	if w == nil {
		return nil, errTooFew
	}
	o, _ := g.open(w)
	a := &archiveReader{object: o, index: index, left: o.size, sum: md5sum.New(), segment: make([]byte, min(o.segment, o.size))}
	body := io.MultiReader(bytes.NewReader(text[:offset]), a, bytes.NewReader(text[offset:]))
	return &web.Response{
		Status: http.StatusOK, Body: web.Track("rebuilt fragment "+r.Entity, web.WrapBody(body, o)), ContentLength: int64(len(text)) + o.layout.ArchiveSize(),
	}, nil
}

// archiveReader reads one fragment archive of an object. It fails before its end if the object does not match
// its ETag, because the receiver cannot verify a rebuilt fragment.
type archiveReader struct {
	object    *object
	index     int
	left      int64 // bytes of the object
	sum       hash.Hash
	segment   []byte
	fragments [][]byte
	unread    []byte
}

var errWrongETag = errors.New("the decoded object does not match its ETag")

func (a *archiveReader) Read(p []byte) (int, error) {
	if len(a.unread) == 0 {
		if err := a.encode(); err != nil {
			return 0, err
		}
	}
	n := copy(p, a.unread)
	a.unread = a.unread[n:]
	return n, nil
}

// encode encodes the next segment.
func (a *archiveReader) encode() (err error) {
	if a.left == 0 {
		return io.EOF
	}
	segment := a.segment[:min(a.left, int64(len(a.segment)))]
	if _, err := io.ReadFull(a.object, segment); err != nil {
		return err
	}
	_, _ = a.sum.Write(segment) // never fails
	if a.left -= int64(len(segment)); a.left == 0 && hex.EncodeToString(a.sum.Sum(nil)) != a.object.write.etag {
		return errWrongETag
	}
	if a.fragments, err = a.object.g.code.Encode(a.fragments, segment); err == nil {
		a.unread = a.fragments[a.index]
	}
	return err
}
