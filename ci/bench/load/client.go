// Package load is the harness of the benchmarks. A Run owns the flags, the temporary directory and the
// processes of a benchmark, Alternate runs its rounds, and a Table prints their medians.
//
// An Endpoint measures a cluster through its Swift or S3 API. Clients repeat the same request
// for a fixed time, each over one raw keep-alive connection, to use as little of a shared
// machine as possible.
package load

import (
	"bufio"
	"bytes"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http/httputil"
	"strconv"
	"time"
)

// client is one keep-alive connection, used by one goroutine.
type client struct {
	host, token string
	signer      *signer     // nil unless the requests are S3 requests
	tls         *tls.Config // nil for plain HTTP
	conn        net.Conn
	in          *bufio.Reader
	head        []byte
	chunk       []byte // body buffer; small, so that it stays in the CPU cache
	page        []byte // the last listing
}

// chunkSize is the size of each read of a body.
const chunkSize = 64 << 10

// requestTimeout bounds one request.
const requestTimeout = time.Minute

// reply holds the parts of a response that a measurement needs.
type reply struct {
	status  int
	length  int64
	storage string
	token   string
	etag    string
	version string
}

func (c *client) close() {
	if c.conn != nil {
		_ = c.conn.Close()
		c.conn = nil
	}
}

func (c *client) dial() (net.Conn, error) {
	dialer := &net.Dialer{Timeout: requestTimeout}
	if c.tls != nil {
		return tls.DialWithDialer(dialer, "tcp", c.host, c.tls)
	}
	return dialer.Dial("tcp", c.host)
}

// do sends a request whose body is the concatenation of body, and reads the entire response.
// If onChunk is not nil, it receives the response body in chunks. After an error the
// connection is closed, and the next request opens a new one.
func (c *client) do(method, path, header string, body [][]byte, onChunk func(piece []byte)) (r reply, err error) {
	if c.conn == nil {
		if c.conn, err = c.dial(); err != nil {
			c.conn = nil
			return r, err
		}
		c.in = bufio.NewReaderSize(c.conn, 4<<10) // larger than any response head
	}
	closing := false
	if err = c.send(method, path, header, body); err == nil {
		r, closing, err = c.receive(onChunk)
	}
	if err != nil || closing {
		c.close()
	}
	return r, err
}

func (c *client) send(method, path, header string, body [][]byte) error {
	if err := c.conn.SetDeadline(time.Now().Add(requestTimeout)); err != nil {
		return err
	}
	h := append(c.head[:0], method...)
	h = append(append(h, ' '), path...)
	h = append(append(h, " HTTP/1.1\r\nHost: "...), c.host...)
	h = append(append(h, "\r\n"...), header...)
	if c.token != "" {
		h = append(append(append(h, "X-Auth-Token: "...), c.token...), "\r\n"...)
	}
	if c.signer != nil {
		h = c.signer.appendHeaders(h, method, c.host, path, time.Now())
	}
	if method == "PUT" || method == "POST" {
		length := 0
		for _, part := range body {
			length += len(part)
		}
		h = append(strconv.AppendInt(append(h, "Content-Length: "...), int64(length), 10), "\r\n"...)
	}
	c.head = append(h, "\r\n"...)
	if len(body) == 0 {
		_, err := c.conn.Write(c.head)
		return err
	}
	parts := append(net.Buffers{c.head}, body...)
	_, err := parts.WriteTo(c.conn)
	return err
}

var errNoLength = errors.New("response has no Content-Length")

func (c *client) receive(onChunk func([]byte)) (r reply, closing bool, err error) {
	line, err := c.line()
	if err != nil {
		return r, false, err
	}
	version, rest, _ := bytes.Cut(line, []byte(" "))
	if !bytes.HasPrefix(version, []byte("HTTP/1.")) || len(rest) < 3 {
		return r, false, fmt.Errorf("malformed status line %q", line)
	}
	if r.status, err = strconv.Atoi(string(rest[:3])); err != nil {
		return r, false, fmt.Errorf("malformed status line %q", line)
	}
	r.length = -1
	chunked := false
	for {
		if line, err = c.line(); err != nil {
			return r, false, err
		}
		if len(line) == 0 {
			break
		}
		name, value, _ := bytes.Cut(line, []byte(":"))
		value = bytes.TrimSpace(value)
		switch {
		case bytes.EqualFold(name, []byte("Content-Length")):
			if r.length, err = strconv.ParseInt(string(value), 10, 64); err != nil {
				return r, false, err
			}
		case bytes.EqualFold(name, []byte("Connection")):
			closing = bytes.EqualFold(value, []byte("close"))
		case bytes.EqualFold(name, []byte("Transfer-Encoding")):
			chunked = bytes.EqualFold(value, []byte("chunked"))
		case bytes.EqualFold(name, []byte("ETag")):
			r.etag = string(value)
		case bytes.EqualFold(name, []byte("X-Amz-Version-Id")):
			r.version = string(value)
		case bytes.EqualFold(name, []byte("X-Storage-Url")):
			r.storage = string(value)
		case bytes.EqualFold(name, []byte("X-Auth-Token")):
			r.token = string(value)
		}
	}
	if chunked {
		r.length, err = c.readChunked(onChunk)
		return r, closing, err
	}
	if r.length < 0 && r.status == 204 {
		r.length = 0
	}
	if r.length < 0 {
		return r, true, errNoLength
	}
	return r, closing, c.read(r.length, onChunk)
}

// read reads a body.
func (c *client) read(length int64, onChunk func([]byte)) error {
	if c.chunk == nil {
		c.chunk = make([]byte, chunkSize)
	}
	for left := length; left > 0; {
		n, err := c.in.Read(c.chunk[:min(left, chunkSize)])
		left -= int64(n)
		if onChunk != nil {
			onChunk(c.chunk[:n])
		}
		if err == io.EOF {
			err = io.ErrUnexpectedEOF
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// readChunked reads a short body with chunked transfer encoding, such as an S3 XML document.
func (c *client) readChunked(onChunk func([]byte)) (int64, error) {
	body, err := io.ReadAll(httputil.NewChunkedReader(c.in))
	for err == nil {
		var trailer []byte
		if trailer, err = c.line(); len(trailer) == 0 {
			break
		}
	}
	if onChunk != nil {
		onChunk(body)
	}
	return int64(len(body)), err
}

func (c *client) line() ([]byte, error) {
	line, err := c.in.ReadSlice('\n')
	return bytes.TrimRight(line, "\r\n"), err
}
