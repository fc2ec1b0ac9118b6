package diff

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"strconv"
	"strings"
	"time"

	"apus/conformance/scope"
)

const (
	exchangeTimeout = 30 * time.Second
	continueTimeout = 2 * time.Second
	bodyLimit       = 8 << 20
	headLimit       = 200 // lines
)

// rawClient sends requests byte for byte and preserves response headers as received, which
// net/http's client does not. It keeps one connection open and is not safe for concurrent use.
type rawClient struct {
	addr string
	dial func(ctx context.Context, addr string) (net.Conn, error)
	conn net.Conn
	r    *bufio.Reader
}

func (w *rawClient) close() {
	if w.conn != nil {
		w.conn.Close()
		w.conn = nil
	}
}

// do sends one request. Errors are reported in the response's Failure field.
func (w *rawClient) do(ctx context.Context, r *Request, host, token string) *Response {
	kept := w.conn != nil
	a, err := w.try(ctx, r, host, token)
	if err != nil && kept && a.Status == 0 && ctx.Err() == nil {
		// The endpoint may have closed the connection since its last response.
		w.close()
		a, err = w.try(ctx, r, host, token)
	}
	if err != nil {
		w.close()
		a.Failure = describeError(err)
	}
	body := r.Body != "" || r.Chunked
	if strings.EqualFold(a.Get("Connection"), "close") || body && a.Status/100 != 2 || r.Get("Connection") != "" {
		w.close()
	}
	return a
}

// describeError returns an error's text without the details that differ from run to run.
func describeError(err error) string {
	var timeout net.Error
	switch {
	case errors.As(err, &timeout) && timeout.Timeout():
		return "timed out waiting for the response"
	case errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) || strings.Contains(err.Error(), "reset by peer"),
		strings.Contains(err.Error(), "broken pipe"):
		return "connection closed"
	}
	return err.Error()
}

func (w *rawClient) try(ctx context.Context, r *Request, host, token string) (*Response, error) {
	if w.conn == nil {
		c, err := w.dial(ctx, w.addr)
		if err != nil {
			return &Response{}, err
		}
		w.conn, w.r = c, bufio.NewReader(c)
	}
	if err := w.conn.SetDeadline(time.Now().Add(exchangeTimeout)); err != nil {
		return &Response{}, err
	}
	expects := r.Get("Expect") != ""
	text := head(r, host, token)
	if !expects {
		text += payload(r)
	}
	_, sendErr := io.WriteString(w.conn, text)
	if errors.Is(sendErr, scope.ErrWithheld) {
		return &Response{Withheld: true, Failure: scope.ErrWithheld.Error()}, nil
	}
	a := &Response{}
	if expects && sendErr == nil {
		_ = w.conn.SetReadDeadline(time.Now().Add(continueTimeout))
		_, err := w.r.Peek(1)
		_ = w.conn.SetReadDeadline(time.Now().Add(exchangeTimeout))
		if err == nil {
			if err := w.readResponseHead(a); err != nil {
				return a, err
			}
			if a.Status/100 != 1 {
				return a, w.readResponseBody(a, r.Method)
			}
		}
		_, sendErr = io.WriteString(w.conn, payload(r))
		a.Interim, a.Status = a.Status, 0
	}
	if err := w.readResponseHead(a); err != nil {
		return a, errors.Join(err, sendErr)
	}
	if expects && a.Status == 100 && a.Interim == 0 {
		// The 100 Continue arrived after continueTimeout.
		a.Interim, a.Status = a.Status, 0
		if err := w.readResponseHead(a); err != nil {
			return a, err
		}
	}
	return a, w.readResponseBody(a, r.Method)
}

// head returns the request line and headers.
func head(r *Request, host, token string) string {
	var b strings.Builder
	fmt.Fprintf(&b, "%s %s HTTP/1.1\r\nHost: %s\r\n", r.Method, r.Target, orElse(r.Host, host))
	if token != "" {
		fmt.Fprintf(&b, "X-Auth-Token: %s\r\n", token)
	}
	for _, h := range r.Header {
		fmt.Fprintf(&b, "%s: %s\r\n", h.Name, h.Value)
	}
	switch {
	case r.Get("Content-Length") != "":
	case r.Chunked:
		b.WriteString("Transfer-Encoding: chunked\r\n")
	case r.Body != "" || r.Method == "PUT" || r.Method == "POST":
		fmt.Fprintf(&b, "Content-Length: %d\r\n", len(r.Body))
	}
	b.WriteString("\r\n")
	return b.String()
}

func payload(r *Request) string {
	if !r.Chunked {
		return r.Body
	}
	if r.Body == "" {
		return "0\r\n\r\n"
	}
	return fmt.Sprintf("%x\r\n%s\r\n0\r\n\r\n", len(r.Body), r.Body)
}

func (w *rawClient) readLine() (string, error) {
	s, err := w.r.ReadString('\n')
	return strings.TrimRight(s, "\r\n"), err
}

func (w *rawClient) readResponseHead(a *Response) error {
	s, err := w.readLine()
	if err != nil {
		return err
	}
	_, rest, _ := strings.Cut(s, " ")
	code, reason, _ := strings.Cut(rest, " ")
	status, err := strconv.Atoi(code)
	if err != nil {
		return fmt.Errorf("invalid status line %.80q", s)
	}
	a.Header = nil
	for range headLimit {
		s, err := w.readLine()
		if err != nil {
			return err
		}
		if s == "" {
			a.Status, a.Reason = status, reason
			return nil
		}
		name, value, _ := strings.Cut(s, ":")
		a.Header = append(a.Header, Header{name, strings.TrimSpace(value)})
	}
	return errors.New("too many response headers")
}

func (w *rawClient) readResponseBody(a *Response, method string) error {
	if method == "HEAD" || a.Status == 204 || a.Status == 304 {
		return nil
	}
	if strings.EqualFold(a.Get("Transfer-Encoding"), "chunked") {
		return w.readChunks(a)
	}
	length := a.Get("Content-Length")
	if length == "" {
		b, err := io.ReadAll(io.LimitReader(w.r, bodyLimit))
		a.Body = string(b)
		w.close()
		return err
	}
	n, err := strconv.Atoi(length)
	if err != nil || n < 0 || n > bodyLimit {
		return fmt.Errorf("invalid Content-Length %.40q", length)
	}
	b := make([]byte, n)
	n, err = io.ReadFull(w.r, b)
	a.Body = string(b[:n])
	return err
}

func (w *rawClient) readChunks(a *Response) error {
	var b strings.Builder
	defer func() { a.Body = b.String() }()
	for b.Len() <= bodyLimit {
		s, err := w.readLine()
		if err != nil {
			return err
		}
		size, _, _ := strings.Cut(s, ";")
		n, err := strconv.ParseInt(strings.TrimSpace(size), 16, 32)
		if err != nil || n < 0 {
			return fmt.Errorf("invalid chunk size %.40q", s)
		}
		if n > 0 {
			if _, err := io.CopyN(&b, w.r, n); err != nil {
				return err
			}
		}
		if s, err = w.readLine(); err != nil || s != "" {
			return errors.Join(err, fmt.Errorf("chunk ends with %.40q", s))
		}
		if n == 0 {
			return nil
		}
	}
	return errors.New("response body too large")
}
