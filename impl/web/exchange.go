package web

import (
	"cmp"
	"errors"
	"io"
	"maps"
	"net"
	"net/http"
	"slices"
	"strings"

	"apus/impl/host"
	"apus/impl/swift"
	"apus/impl/web/http1"
)

// exchange is one request and its response on a connection.
type exchange struct {
	c    *conn
	head *http1.Request
	req  Request
	meta Meta
	ctx  requestContext
	body requestBody
	out  clientWriter
	// closeAfter closes the connection after the response, because the next bytes may not
	// start a request, or because keep-alive is off.
	closeAfter bool
	rejected   bool // rejected without reading past the head
}

// buildRequest builds the handler's request from the head. It returns an error response for a
// request that Swift does not accept, and nil otherwise.
func (x *exchange) buildRequest() *Response {
	head, cfg := x.head, &x.c.serving.cfg
	x.closeAfter = !head.KeepAlive || cfg.IdleTimeout <= 0
	host := head.Host
	target := originForm(head)
	if target == "" {
		return NewResponse(http.StatusBadRequest)
	}
	raw, query, _ := strings.Cut(target, "?")
	foldDuplicates(head.Header)
	sent := foldUnderscores(head.Header)
	if host != head.Host && host != "" {
		if sent == nil {
			sent = maps.Clone(head.Header)
		}
		sent["Host"] = []string{host}
	}
	x.meta = Meta{TxnID: head.Header.Get("X-Trans-Id"), Log: cfg.Log, Start: cfg.Clock.Now(), Stopping: x.c.serving.stopped}
	x.req = Request{
		Method: head.Method, Path: swift.Unquote(raw), RawPath: raw, RawQuery: query,
		Header: head.Header, Sent: sent, Body: http.NoBody, ContentLength: head.Length,
		RemoteAddr: x.c.remote, Host: head.Host, Proto: head.Proto, TLS: x.c.secure, TLSVersion: x.c.tlsVersion(), Meta: &x.meta,
	}
	if x.req.Host == "" {
		// Without a Host header, use the address that the client connected to.
		x.req.Host = cmp.Or(x.c.local, x.c.nc.LocalAddr().String())
	}
	if head.Length != 0 {
		x.ctx.claimConn()
		x.body.begin(x, head.Length)
		x.req.Body, x.req.Phases = &x.body, x
	}
	return nil
}

// originForm returns the target without the scheme and host that clients send to proxies. That
// host overrides the Host field. It returns "" for an invalid target.
func originForm(head *http1.Request) string {
	target := head.Target
	if strings.HasPrefix(target, "/") || target == "*" {
		return target
	}
	scheme, rest, ok := strings.Cut(target, "://")
	if !ok || !strings.EqualFold(scheme, "http") && !strings.EqualFold(scheme, "https") {
		return ""
	}
	end := strings.IndexAny(rest, "/?")
	if end < 0 {
		end = len(rest)
	}
	if head.Host = rest[:end]; strings.HasPrefix(rest[end:], "/") {
		return rest[end:]
	}
	return "/" + rest[end:]
}

// foldDuplicates joins repeated headers with commas, as Swift does.
func foldDuplicates(h http.Header) {
	for name, values := range h {
		if len(values) > 1 {
			h[name] = []string{strings.Join(values, ",")}
		}
	}
}

// foldUnderscores replaces underscores in header names with dashes, because Swift treats
// metadata "a_b" and "a-b" as the same. Content-Length and Content-Type are never taken from
// such names. It returns the original header, or nil if nothing changed.
func foldUnderscores(h http.Header) http.Header {
	var names []string
	for name := range h {
		if strings.Contains(name, "_") {
			names = append(names, name)
		}
	}
	if names == nil {
		return nil
	}
	sent := maps.Clone(h)
	slices.Sort(names)
	for _, name := range names {
		values := h[name]
		delete(h, name)
		folded := http1.CanonicalName(strings.ReplaceAll(name, "_", "-"))
		switch {
		case folded == "Content-Length" || folded == "Content-Type":
		case len(h[folded]) > 0 && len(values) > 0:
			h[folded] = []string{h[folded][0] + "," + values[0]}
		default:
			h[folded] = values
		}
	}
	return sent
}

// requestBody is a client's request body. The first Read sends "100 Continue".
type requestBody struct {
	x             *exchange
	in            http1.Body
	needsContinue bool // the client is waiting for "100 Continue"
	secondPhase   bool
	bytesRead     int64
	err           error // sticky; io.EOF when the body was read to its end
}

func (b *requestBody) begin(x *exchange, length int64) {
	b.x, b.needsContinue = x, x.head.Expect
	b.in.Reset(x.c.br, length)
}

// Read implements Reader.
func (b *requestBody) Read(p []byte) (int, error) {
	if b.err != nil {
		return 0, b.err
	}
	if len(p) == 0 {
		return 0, nil
	}
	if b.needsContinue {
		b.sendContinue(nil)
	}
	b.x.c.in.phase = inBody
	n, err := b.in.Read(p)
	b.bytesRead += int64(n)
	if err != nil {
		b.end(err)
	}
	return n, b.err
}

func (b *requestBody) end(err error) {
	if err == io.EOF {
		b.err = io.EOF
		b.x.ctx.releaseConn()
		return
	}
	b.err = bodyError(err)
	b.x.ctx.cancel()
}

// bodyError classifies an error from reading the client's body. Anything but a timeout is
// attributed to the client: a disconnect or malformed chunks.
func bodyError(err error) error {
	var ne net.Error
	if errors.As(err, &ne) && ne.Timeout() {
		return swift.E("web.Read", "", swift.Timeout, err)
	}
	return swift.E("web.Read", "", swift.ClientGone, err)
}

// broken reports whether a read error has made the connection unusable.
func (b *requestBody) broken() bool { return b.err != nil && b.err != io.EOF }

// unread reports whether more of the body may still arrive.
func (b *requestBody) unread() bool { return b.x != nil && b.err == nil }

// sendContinue sends "100 Continue", unless the response has started.
func (b *requestBody) sendContinue(h http.Header) error {
	b.needsContinue = false
	if b.x.out.started {
		return nil
	}
	nc := b.x.c.nc
	_ = nc.SetWriteDeadline(host.Deadline(b.x.c.serving.cfg.ClientTimeout))
	text := http1.AppendStatusLine(nil, http.StatusContinue, "Continue")
	text = append(http1.AppendHeader(text, h, nil), "\r\n"...)
	_, err := nc.Write(text)
	return err
}

// Phases lets a handler interact with a client that sends its request in phases and waits for
// "100 Continue" before each.
type Phases interface {
	// Continue sends "100 Continue" with h before the first Read of the body. If it is not
	// called, the first Read sends one without headers. Nothing is sent to a client that does
	// not expect it.
	Continue(h http.Header)
	// Next sends another "100 Continue" with h and returns the second body, which the client
	// sends chunked after the first. The first must have been read to its end. The connection
	// is not reused afterwards.
	Next(h http.Header) (Reader, error)
}

var _ Phases = (*exchange)(nil)

// Continue implements Phases.
func (x *exchange) Continue(h http.Header) {
	if x.body.needsContinue {
		_ = x.body.sendContinue(h) // the next Read reports any error
	}
}

// Next implements Phases.
func (x *exchange) Next(h http.Header) (Reader, error) {
	const op = "web.Next"
	if x.body.err != io.EOF || x.body.secondPhase {
		return nil, swift.E(op, x.req.Path, swift.Other, errors.New("the first body was not read to its end"))
	}
	x.closeAfter = true
	x.ctx.claimConn()
	x.body = requestBody{x: x, secondPhase: true}
	x.body.in.Reset(x.c.br, http1.Chunked)
	if err := x.body.sendContinue(h); err != nil {
		return nil, swift.E(op, x.req.Path, swift.ClientGone, err)
	}
	return &x.body, nil
}
