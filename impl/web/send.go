package web

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"strings"

	"apus/impl/assert"
	"apus/impl/lib/panics"
	"apus/impl/perturb"
	"apus/impl/web/http1"
)

var (
	errBodyLong  = errors.New("the body is longer than its Content-Length")
	errBodyShort = errors.New("the body ended before its Content-Length")
)

// send writes the response and closes its body. After an error the connection must be aborted.
func (x *exchange) send(resp *Response) (err error) {
	defer func() {
		if p := recover(); p != nil {
			err = x.panicError(p)
		}
		x.out.free()
	}()
	defer func() {
		if cerr := resp.Body.Close(); cerr != nil {
			x.c.serving.cfg.Log.Debug("closing the response body failed", "path", x.req.Path, "err", cerr)
		}
	}()
	duplex := resp.Duplex && x.body.unread()
	if !duplex {
		x.drainBody()
	}
	x.writeHead(resp)
	if x.bodiless(resp.Status) {
		return x.out.flush()
	}
	// A duplex client waits for output. Of several short ranges, each may need a large block to be verified.
	x.out.unbuffered = duplex || HasSeveralRanges(resp.Status, resp.Header) || perturb.ResponseUnbuffered.Taken()
	if duplex {
		if err := x.out.flush(); err != nil {
			return err
		}
	}
	err = x.out.copyFrom(resp.Body)
	assert.That(x.out.left >= 0, "no response is longer than its Content-Length")
	if err == nil && x.out.left > 0 {
		err = errBodyShort
	}
	if err == nil && duplex {
		err = x.finishDuplex()
	}
	return x.out.finish(err)
}

// bodiless reports whether the response has no body.
func (x *exchange) bodiless(status int) bool {
	return x.req.Method == http.MethodHead || !http1.BodyAllowed(status)
}

// panicError converts a panic in a response body into an error, because the header has already
// been sent.
func (x *exchange) panicError(p any) error {
	if p != http.ErrAbortHandler {
		panics.Log(x.c.serving.cfg.Log, "response body", p, "method", x.req.Method, "path", x.req.Path)
	}
	return fmt.Errorf("panic: %v", p)
}

// writeHead decides on keep-alive and framing, and writes the response head. Framing headers
// come first, for clients that stop parsing at a header name they do not understand.
func (x *exchange) writeHead(resp *Response) {
	if x.body.broken() || resp.Status == http.StatusRequestTimeout || x.c.serving.stopping() ||
		strings.EqualFold(resp.Header.Get("Connection"), "close") {
		x.closeAfter = true
	}
	w := &x.out
	w.open(x.c)
	switch {
	case resp.ContentLength >= 0:
		w.mode, w.left = sized, resp.ContentLength
	case x.head == nil || x.head.Proto != "HTTP/1.0":
		w.mode = chunked
	default:
		w.mode, x.closeAfter = closeDelimited, x.closeAfter || !x.bodiless(resp.Status)
	}
	out := http1.AppendStatusLine(w.out, resp.Status, StatusText(resp.Status))
	out = x.appendFraming(out, resp)
	if x.closeAfter {
		out = append(out, "Connection: close\r\n"...)
	} else if strings.EqualFold(x.head.Header.Get("Connection"), "keep-alive") {
		out = append(out, "Connection: keep-alive\r\n"...) // echo an explicit request for keep-alive
	}
	if resp.Header["Date"] == nil {
		out = http1.AppendField(out, "Date", x.c.serving.date())
	}
	out = http1.AppendHeader(out, resp.Header, hopByHop)
	w.out = append(out, "\r\n"...)
}

// hopByHop reports whether the server sets the field itself.
func hopByHop(name string) bool {
	return name == "Content-Length" || name == "Transfer-Encoding" || name == "Connection"
}

// appendFraming appends the Content-Length or Transfer-Encoding header.
func (x *exchange) appendFraming(out []byte, resp *Response) []byte {
	head := x.req.Method == http.MethodHead
	length := resp.ContentLength
	switch {
	case resp.Status == http.StatusNoContent:
		length = 0 // Swift's clients expect one
	case head && resp.Status == http.StatusNotModified && resp.Header.Get("Content-Length") == "0":
		length = 0 // S3 clients do too
	case !http1.BodyAllowed(resp.Status):
		return out
	case head && resp.standard:
		length = 0
	case length < 0 && !head && x.out.mode == chunked:
		return append(out, "Transfer-Encoding: chunked\r\n"...)
	case length < 0:
		return out
	}
	out = append(out, "Content-Length: "...)
	return append(strconv.AppendInt(out, length, 10), "\r\n"...)
}

// maxDrain is how much of an unread request body is discarded so that the connection can be
// reused.
const maxDrain = 256 << 10

// drainBody discards a short remainder of the request body so that the connection can be
// reused. A client that is still waiting for "100 Continue" does not have to send it.
func (x *exchange) drainBody() {
	b := &x.body
	if !b.unread() {
		return
	}
	if x.closeAfter = x.closeAfter || b.needsContinue || x.head.Length-b.bytesRead > maxDrain; x.closeAfter {
		return
	}
	x.c.in.setTimeout(x.c.serving.cfg.ClientTimeout) // one deadline for the entire remainder
	_, _ = io.CopyN(io.Discard, &b.in, maxDrain)
	if err := b.in.Err(); err != nil {
		b.end(err)
	}
	x.closeAfter = b.unread() || b.broken()
}

// finishDuplex drains the request body after a duplex response. It fails if the client
// disconnected mid-request, so that the response does not look complete.
func (x *exchange) finishDuplex() error {
	x.drainBody()
	if x.body.broken() {
		return x.body.err
	}
	return nil
}
