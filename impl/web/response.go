package web

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"apus/impl/swift"
	"apus/impl/web/http1"
)

// Response is the response to a Request. See the package documentation for the ownership of
// Body.
type Response struct {
	Status int
	Header http.Header
	// Body is never nil. A body that can copy itself faster than Read
	// implements io.WriterTo.
	Body io.ReadCloser
	// ContentLength is -1 when unknown; the Server then uses chunked encoding. In a response
	// to HEAD it is the length that GET would return.
	ContentLength int64
	// Duplex indicates that reading Body also reads the request body, so the Server must not
	// drain it first. A handler that sets it must already have read from the request body,
	// because "100 Continue" cannot follow the response header.
	Duplex bool
	// standard indicates that the body is the status's standard text, whose length is not
	// reported for HEAD.
	standard bool
}

// discardLimit is how much Discard reads at most, to let the connection be reused.
const discardLimit = 64 << 10

const htmlType = "text/html; charset=UTF-8"

// NewResponse returns a response whose body is the standard text for status, if Swift has one.
func NewResponse(status int) *Response {
	prose := statusExplanation(status)
	if prose == "" || !http1.BodyAllowed(status) {
		return Text(status, "", htmlType)
	}
	r := Text(status, standardText(status), htmlType)
	r.standard = true
	return r
}

// NoStorage returns a 507 response that names the device.
func NoStorage(device string) *Response {
	r := NewResponse(http.StatusInsufficientStorage)
	text := strings.Replace(standardText(http.StatusInsufficientStorage), unknownDrive, markupEscaper.Replace(device), 1)
	r.Body, r.ContentLength = Bytes(text), int64(len(text))
	return r
}

// DeviceFull is NoStorage for a write of which nothing was stored, because the device lacks space.
func DeviceFull(device string) *Response {
	r := NoStorage(device)
	r.Header.Set(swift.BackendDeviceFull, "true")
	return r
}

// standardText returns the short HTML page for a status.
func standardText(status int) string {
	return "<html><h1>" + StatusText(status) + "</h1><p>" + statusExplanation(status) + "</p></html>"
}

// unknownDrive is the placeholder for the device name in a 507 response.
const unknownDrive = "unknown"

// Text returns a response with the given text as its body.
func Text(status int, body, contentType string) *Response {
	h := http.Header{"Content-Type": {contentType}}
	return &Response{Status: status, Header: h, Body: Bytes(body), ContentLength: int64(len(body))}
}

// Plain returns a text/plain response, typically an error explanation.
func Plain(status int, format string, args ...any) *Response {
	return Text(status, fmt.Sprintf(format, args...), "text/plain")
}

// HTML returns a response of type text/html, which is Swift's default content type. body is
// markup; use [Escaped] if any part of it comes from a request or from stored data.
func HTML(status int, body string) *Response { return Text(status, body, htmlType) }

// Escaped is like HTML, but a browser shows text literally. Quotes are unchanged, as in Swift's messages.
func Escaped(status int, text string) *Response { return HTML(status, markupEscaper.Replace(text)) }

var markupEscaper = strings.NewReplacer("&", "&amp;", "<", "&lt;", ">", "&gt;")

// Empty returns a response with no body and Content-Length 0.
func Empty(status int) *Response {
	return &Response{Status: status, Header: http.Header{}, Body: http.NoBody}
}

// FromError returns the response for an error. Only client errors include the error text.
func FromError(err error) *Response {
	kind := swift.KindOf(err)
	switch kind {
	case swift.Invalid, swift.TooLarge, swift.Precondition, swift.Unprocessable, swift.NotImplemented:
		var e *swift.Error
		if errors.As(err, &e) && e.Err != nil {
			return Plain(kind.Status(), "%s", e.Err.Error())
		}
	}
	return NewResponse(kind.Status())
}

// Bytes returns a body that reads s. It implements io.WriterTo and io.Seeker.
func Bytes(s string) io.ReadCloser { return bytesBody{strings.NewReader(s)} }

type bytesBody struct{ *strings.Reader }

func (bytesBody) Close() error { return nil }

// Slice returns a body that reads b, which must not be modified afterwards. It implements
// io.WriterTo and io.Seeker, and ReadAll returns b without copying.
func Slice(b []byte) io.ReadCloser { return &sliceBody{*bytes.NewReader(b), b} }

type sliceBody struct {
	bytes.Reader
	all []byte
}

func (*sliceBody) Close() error { return nil }

// takeRest consumes and returns the unread bytes.
func (b *sliceBody) takeRest() []byte {
	rest := b.all[len(b.all)-b.Len():]
	b.Reset(nil)
	b.all = nil
	return rest
}

// OK reports whether the status is 2xx.
func (r *Response) OK() bool { return r.Status/100 == 2 }

// Discard finishes the response, ignoring its content and any errors. It reads at most 64 KiB,
// so that the connection can be reused if little remains, and then closes the body.
func (r *Response) Discard() {
	_, _ = io.CopyN(io.Discard, r.Body, discardLimit)
	_ = r.Body.Close()
}

// Abandon finishes the response without reading from it.
func (r *Response) Abandon() { _ = r.Body.Close() }

// ReadAll finishes the response and returns its body. A body larger than
// limit is an error of kind swift.TooLarge.
func (r *Response) ReadAll(limit int64) ([]byte, error) {
	b, complete, err := r.ReadUpTo(limit)
	if cerr := r.Body.Close(); err == nil {
		err = cerr
	}
	if err == nil && !complete {
		return nil, swift.E("web.ReadAll", "", swift.TooLarge, fmt.Errorf("body is larger than %d bytes", limit))
	}
	return b, err
}

// ReadUpTo reads the entire body if it has at most limit bytes. Otherwise it returns the first
// bytes with complete set to false, and the rest remains readable. It does not finish the
// response.
func (r *Response) ReadUpTo(limit int64) (b []byte, complete bool, err error) {
	if s, ok := r.Body.(*sliceBody); ok && int64(s.Len()) <= limit {
		return s.takeRest(), true, nil
	}
	b, err = readAll(io.LimitReader(r.Body, limit+1), min(r.ContentLength, limit))
	return b, int64(len(b)) <= limit, err
}

// initialReadSize is the buffer size used until data arrives. The declared length is not
// trusted before then, because a response to HEAD has one too.
const initialReadSize = 512

// readAll reads rd to its end. expected is a size hint.
func readAll(rd io.Reader, expected int64) ([]byte, error) {
	b := make([]byte, 0, initialReadSize)
	for {
		n, err := rd.Read(b[len(b):cap(b)])
		b = b[:len(b)+n]
		switch {
		case err == io.EOF:
			return b, nil
		case err != nil:
			return b, err
		case len(b) < cap(b):
		case len(b) <= int(expected):
			b = slices.Grow(b, int(expected)+1-len(b)) // one extra byte to detect EOF
		default:
			b = slices.Grow(b, len(b))
		}
	}
}

// Replace discards the body and puts another in its place. The length is in
// bytes, -1 if unknown.
func (r *Response) Replace(body io.ReadCloser, length int64) {
	r.Discard()
	r.Body, r.ContentLength, r.standard = body, length, false
}

// SetLength sets ContentLength and updates the Content-Length header, if there is one.
func (r *Response) SetLength(n int64) {
	r.ContentLength = n
	if r.Header.Get("Content-Length") != "" {
		r.Header.Set("Content-Length", strconv.FormatInt(n, 10))
	}
}

// WrapBody returns a body that reads from rd and closes body. It is the usual way to wrap a
// response body.
func WrapBody(rd io.Reader, body io.ReadCloser) io.ReadCloser {
	return struct {
		io.Reader
		io.Closer
	}{rd, body}
}

// StatusText returns the reason phrase for status, including the statuses that Swift adds to
// HTTP.
func StatusText(status int) string {
	switch status {
	case 413:
		return "Request Entity Too Large"
	case 414:
		return "Request URI Too Long"
	case 416:
		return "Requested Range Not Satisfiable"
	case 422:
		return "Unprocessable Entity"
	case 497:
		return "Blacklisted"
	case 498:
		return "Rate Limited"
	case 499:
		return "Client Disconnect"
	case 500:
		return "Internal Error"
	case 507:
		return "Insufficient Storage"
	case 529:
		return "Too Many Backend Requests"
	}
	return http.StatusText(status)
}

// statusExplanation returns the sentence that describes a status, or "" if Swift sends no
// body. Clients show it to users, so the wording is Swift's.
func statusExplanation(status int) string {
	switch status {
	case 202:
		return "The request is accepted for processing."
	case 301:
		return "The resource has moved permanently."
	case 302, 307:
		return "The resource has moved temporarily."
	case 303:
		return "The response to the request can be found under a different URI."
	case 501:
		return "The requested method is not implemented by this server."
	case 502:
		return "Bad gateway."
	case 503:
		return "The server is currently unavailable. Please try again at a later time."
	case 504:
		return "A timeout has occurred speaking to a backend server."
	case 507:
		return "There was not enough space to save the resource. Drive: " + unknownDrive
	case 529:
		return "The server is incapable of performing the requested operation due to too many requests. Slow down."
	}
	switch status / 100 {
	case 1, 2, 3:
		return ""
	case 4:
		return clientErrorExplanation(status)
	}
	return "The server has either erred or is incapable of performing the requested operation."
}

func clientErrorExplanation(status int) string {
	switch status {
	case 401:
		return "This server could not verify that you are authorized to access the document you requested."
	case 402:
		return "Access was denied for financial reasons."
	case 403:
		return "Access was denied to this resource."
	case 404:
		return "The resource could not be found."
	case 405:
		return "The method is not allowed for this resource."
	case 406:
		return "The resource is not available in a format acceptable to your browser."
	case 408:
		return "The server has waited too long for the request to be sent by the client."
	case 409:
		return "There was a conflict when trying to complete your request."
	case 410:
		return "This resource is no longer available."
	case 411:
		return "Content-Length header required."
	case 412:
		return "A precondition for this request was not met."
	case 413:
		return "The body of your request was too large for this server."
	case 414:
		return "The request URI was too long for this server."
	case 415:
		return "The request media type is not supported by this server."
	case 416:
		return "The Range requested is not available."
	case 417:
		return "Expectation failed."
	case 422:
		return "Unable to process the contained instructions"
	case 498:
		return "The request was rate limited."
	case 499:
		return "The client was disconnected during request."
	}
	return "The server could not comply with the request since it is either malformed or otherwise incorrect."
}
