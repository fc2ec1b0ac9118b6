package scope

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httputil"
	"strconv"
	"strings"
	"sync"

	"apus/conformance/target"
)

// This file applies the rules to both ways in which a target sends requests.

func confine(t *target.Target, check rules) *target.Target {
	confined, client := *t, *t.Client
	next := client.Transport
	if next == nil {
		next = http.DefaultTransport
	}
	client.Transport = transport{next, check}
	confined.Client = &client
	if t.Dial == nil {
		return &confined
	}
	confined.Dial = func(ctx context.Context, addr string) (net.Conn, error) {
		c, err := t.Dial(ctx, addr)
		if err != nil {
			return nil, err
		}
		return conn{c, addr, check}, nil
	}
	return &confined
}

type transport struct {
	next  http.RoundTripper
	check rules
}

// RoundTrip implements http.RoundTripper.
func (t transport) RoundTrip(req *http.Request) (*http.Response, error) {
	out := *req
	uri, host := req.URL.RequestURI(), req.Host
	if host == "" {
		host = req.URL.Host
	}
	r := newRequest(req.Method, uri, host, req.URL.Host, req.Header)
	r.body = sync.OnceValues(func() ([]byte, error) {
		if req.Body == nil || req.Body == http.NoBody {
			return nil, nil
		}
		body, err := io.ReadAll(req.Body)
		out.Body = io.NopCloser(bytes.NewReader(body))
		return body, errors.Join(err, req.Body.Close())
	})
	if err := t.check.apply(r); err != nil {
		if out.Body != nil {
			_ = out.Body.Close() // the refusal is the error to report
		}
		return nil, err
	}
	return t.next.RoundTrip(&out)
}

// conn is a connection for requests that need not be valid HTTP. It takes every line that ends with the protocol's version for the
// start of a request. The head of a request that is not a read must be in one write, with the body if the rules need that.
type conn struct {
	net.Conn
	addr  string
	check rules
}

// Write sends all of p or, if it has a request that must be withheld, nothing.
func (c conn) Write(p []byte) (int, error) {
	rest := string(p)
	for rest != "" {
		var line string
		line, rest, _ = strings.Cut(rest, "\n")
		start, _, isRequest := strings.Cut(line, " HTTP/1.")
		if !isRequest {
			continue
		}
		method, uri, _ := strings.Cut(start, " ")
		header, body, isComplete := cutHeader(rest)
		r := newRequest(method, uri, header.Get("Host"), c.addr, header)
		r.body = func() ([]byte, error) { return wholeBody(header, body) }
		check := c.check
		if !isComplete {
			check = func(*request) error { return errors.New("whatever the rest of its head names") }
		}
		if err := check.apply(r); err != nil {
			return 0, err
		}
	}
	return c.Conn.Write(p)
}

// cutHeader parses the lines up to an empty one, and reports whether there is one.
func cutHeader(text string) (header http.Header, rest string, isComplete bool) {
	header = http.Header{}
	for {
		line, after, found := strings.Cut(text, "\n")
		if !found || line == "" || line == "\r" {
			return header, after, found
		}
		name, value, _ := strings.Cut(line, ":")
		header.Add(strings.ReplaceAll(strings.TrimSpace(name), "_", "-"), strings.TrimSpace(value))
		text = after
	}
}

// wholeBody returns the body at the start of text, or an error if some of it is still to come.
func wholeBody(header http.Header, text string) ([]byte, error) {
	const unknown = "whatever the rest of its body names"
	if header.Get("Transfer-Encoding") != "" {
		body, err := io.ReadAll(httputil.NewChunkedReader(strings.NewReader(text)))
		if err != nil {
			return nil, fmt.Errorf("%s: %w", unknown, err)
		}
		return body, nil
	}
	length, _ := strconv.Atoi(header.Get("Content-Length")) // a request without a valid length has no body
	if length > len(text) {
		return nil, errors.New(unknown)
	}
	return []byte(text[:max(length, 0)]), nil
}
