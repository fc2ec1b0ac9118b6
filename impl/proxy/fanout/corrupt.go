package fanout

import (
	"context"
	"errors"
	"io"
	"maps"
	"net/http"
	"strconv"

	"apus/impl/client/backend"
	"apus/impl/swift"
	"apus/impl/web"
)

// An object server sends only verified bytes of a file with block checksums, so such a download
// can always resume. It verifies any other file against its ETag while sending all of it, and aborts the
// transfer before the end on a mismatch. The aborted transfer is the only signal to the
// client, so a download that resumes on another node consists of two unverified parts. The
// proxy therefore has the nodes verify both files before it continues.

// withheld is the size of the windows in which an object server sends a file. It withholds the last one
// until the checksum is known; see diskfile.Body.
const withheld = 1 << 20

// ErrCorruptSent is returned when the client has received bytes of a file that is, or may be,
// corrupt.
var ErrCorruptSent = errors.New("the client has received part of a copy that may be corrupt")

// Copy is the file from which a node sends a body.
type Copy struct {
	id       string // empty from Python Swift, and for small files, which are verified before they are sent
	entire   bool   // the node verifies the entire file while sending it
	verified bool   // the node verifies each block before sending it
}

// WithCopyID returns a copy of a request's header that makes the node identify its file.
func WithCopyID(h http.Header) http.Header {
	out := make(http.Header, len(h)+1)
	maps.Copy(out, h)
	out[swift.CopyIDHeader] = []string{swift.AnyCopy}
	return out
}

// CopyOf returns the file behind an object server's response.
func CopyOf(resp *web.Response) Copy {
	r, size, ok := web.ParseContentRange(resp.Header.Get("Content-Range"))
	entire := resp.Status == http.StatusOK || ok && r.Len() == size || isMultipart(resp) || verifying(resp)
	return Copy{id: resp.Header.Get(swift.CopyIDHeader), entire: entire, verified: resp.Header.Get(swift.VerifiedHeader) != ""}
}

func verifying(resp *web.Response) bool { return resp.Header.Get(swift.VerifyingHeader) != "" }

// verifiedBeforeSending reports whether the response to a request for verification holds only verified
// bytes. Python Swift ignores the request, and sends no copy ID.
func verifiedBeforeSending(resp *web.Response) bool {
	c := CopyOf(resp)
	return c.verified || c.id != "" && !verifying(resp)
}

// Entire reports whether the response holds, or may hold, the entire file.
func (c Copy) Entire() bool { return c.entire }

// RequestVerification makes a node verify its entire file for a request with header h: before it responds or,
// if that takes too long, before it sends the last bytes.
func (f *Fanout) RequestVerification(h http.Header) {
	h.Set(swift.VerifyWithinHeader, (f.cfg.RecoverableNodeTimeout / 2).String())
}

// CheckSent returns ErrCorruptSent if a download must not resume on another node. node failed
// with cause before sending the range remaining of c. CheckSent checks that the node still has
// the same file and that it is intact, because a quarantined copy may since have been replaced
// by a good one.
func (f *Fanout) CheckSent(ctx context.Context, r GetRequest, node *Node, c Copy, remaining web.Range, cause error) error {
	if c.verified || !c.entire || remaining.Start == 0 || ctx.Err() != nil {
		return nil
	}
	nearEnd := remaining.Start >= withheld && remaining.Len() <= withheld
	if c.id == "" && !(nearEnd && errors.Is(cause, io.ErrUnexpectedEOF)) {
		return nil
	}
	var resp *web.Response
	if !backend.TimedOut(cause) { // otherwise the client would wait for another timeout
		resp = f.headCopy(ctx, r, node, c)
	}
	var corrupt bool
	switch {
	case resp == nil || resp.Status >= http.StatusInternalServerError:
		corrupt = c.id != "" && nearEnd && remaining.Start%withheld == 0 // exactly where a node aborts on a checksum mismatch
	case c.id == "":
		corrupt = resp.Status == http.StatusNotFound && resp.Header.Get(swift.BackendTimestamp) == "" // and no tombstone
	default:
		corrupt = resp.Header.Get(swift.CopyIDHeader) != c.id
		corrupt = corrupt || verifying(resp) && !f.readCopyEnd(ctx, r, node, c)
	}
	if !corrupt {
		return nil
	}
	return swift.E("fanout.Get", r.Entity, swift.Corrupt, ErrCorruptSent)
}

// headCopy requests that a node verify a file. It returns the response without a body, or nil if there is none.
func (f *Fanout) headCopy(ctx context.Context, r GetRequest, node *Node, c Copy) *web.Response {
	r.Method = http.MethodHead
	resp := f.RequestNode(ctx, &r, node, f.copyHeader(r.Header, c))
	if resp != nil {
		resp.Discard()
	}
	return resp
}

// readCopyEnd reports whether a file that is too large to verify within a timeout is intact. The node sends
// the end of it slowly while it verifies, and completes the response only if it is.
func (f *Fanout) readCopyEnd(ctx context.Context, r GetRequest, node *Node, c Copy) bool {
	h := f.copyHeader(r.Header, c)
	h.Set("Range", "bytes=-"+strconv.Itoa(4*withheld))
	resp := f.RequestNode(ctx, &r, node, h)
	if resp == nil {
		return false
	}
	defer resp.Abandon()
	if !resp.OK() || resp.Header.Get(swift.CopyIDHeader) != c.id {
		return false
	}
	n, err := io.Copy(io.Discard, resp.Body)
	return err == nil && n == resp.ContentLength
}

// copyHeader returns the header of an unconditional request that verifies c.
func (f *Fanout) copyHeader(original http.Header, c Copy) http.Header {
	h := original.Clone()
	for _, name := range web.ConditionHeaders {
		h.Del(name)
	}
	h.Del("Range")
	h.Del(swift.BackendIgnoreRangeIfMetadataPresent)
	if c.id != "" {
		h.Set(swift.CopyIDHeader, c.id)
		f.RequestVerification(h)
	}
	return h
}
