package syncer

import (
	"bufio"
	"cmp"
	"context"
	"crypto/tls"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/textproto"
	"net/url"
	"strconv"
	"strings"
	"time"

	"apus/impl/web/http1"
)

// Swift allows metadata names that are not HTTP tokens, such as X-Object-Meta-café. net/http
// rejects them in requests and responses, so those requests use package http1 instead, each on a
// connection of its own, with the transport's dialer, proxy and TLS settings.

// earlyResponseTimeout is how long to wait for a response after a request could not be completed.
const earlyResponseTimeout = time.Second

var responseLimits = http1.Limits{Start: 8 << 10, Line: 64 << 10, Total: 256 << 10, Count: 2000}

// roundTrip sends a request through the transport, unless net/http rejects one of the headers.
func (r *remote) roundTrip(req *http.Request) (*http.Response, error) {
	if !isStrictHTTP(req.Header) {
		return r.lenientRoundTrip(req)
	}
	resp, err := r.transport.RoundTrip(req)
	if req.Body == nil && errors.As(err, new(textproto.ProtocolError)) {
		return r.lenientRoundTrip(req)
	}
	return resp, err
}

// isStrictHTTP reports whether net/http can send a header.
func isStrictHTTP(h http.Header) bool {
	notToken := func(c rune) bool { return c <= ' ' || c > '~' || strings.ContainsRune(`"(),/:;<=>?@[\]{}`, c) }
	for name, values := range h {
		if strings.ContainsFunc(name, notToken) || !http1.ValidValue(strings.Join(values, ",")) {
			return false
		}
	}
	return true
}

// lenientRoundTrip sends a request on a new connection. The response has no body.
func (r *remote) lenientRoundTrip(req *http.Request) (_ *http.Response, err error) {
	ctx := req.Context()
	var proxy *url.URL
	if r.transport.Proxy != nil {
		if proxy, err = r.transport.Proxy(req); err != nil {
			return nil, err
		}
	}
	raw, err := r.transport.DialContext(ctx, "tcp", address(cmp.Or(proxy, req.URL)))
	if err != nil {
		return nil, err
	}
	abort := func() { _ = raw.Close() } // the response or its absence decides the result
	defer abort()
	defer context.AfterFunc(ctx, abort)()
	conn, err := r.handshake(ctx, raw, cmp.Or(proxy, req.URL))
	if err == nil && proxy != nil && req.URL.Scheme == "https" {
		conn, err = r.tunnel(ctx, conn, proxy, req.URL)
		proxy = nil // the request is addressed to the remote itself
	}
	if err != nil {
		return nil, err
	}
	writeErr := writeRequest(conn, req, proxy)
	if writeErr != nil { // the remote may have responded without reading the body
		defer time.AfterFunc(earlyResponseTimeout, abort).Stop()
	}
	resp, err := readFinalResponse(conn, req.Method)
	if err != nil {
		return nil, cmp.Or(writeErr, err)
	}
	return &http.Response{StatusCode: resp.Status, Header: resp.Header, Body: http.NoBody}, nil
}

// address returns the host and port of an http or https URL.
func address(u *url.URL) string {
	port := "80"
	if u.Scheme == "https" {
		port = "443"
	}
	return net.JoinHostPort(u.Hostname(), cmp.Or(u.Port(), port))
}

// handshake starts TLS on conn if the peer's URL is https.
func (r *remote) handshake(ctx context.Context, conn net.Conn, peer *url.URL) (net.Conn, error) {
	if peer.Scheme != "https" {
		return conn, nil
	}
	cfg := cmp.Or(r.transport.TLSClientConfig, &tls.Config{}).Clone()
	cfg.ServerName = peer.Hostname()
	ctx, cancel := context.WithTimeout(ctx, r.transport.TLSHandshakeTimeout)
	defer cancel()
	secure := tls.Client(conn, cfg)
	return secure, secure.HandshakeContext(ctx)
}

// tunnel turns a connection to a proxy into a TLS connection to the remote.
func (r *remote) tunnel(ctx context.Context, conn net.Conn, proxy, to *url.URL) (net.Conn, error) {
	head := http1.AppendRequestLine(nil, http.MethodConnect, address(to))
	head = appendProxyAuth(http1.AppendField(head, "Host", address(to)), proxy)
	if _, err := conn.Write(append(head, "\r\n"...)); err != nil {
		return nil, err
	}
	resp, err := readFinalResponse(conn, http.MethodConnect) // nothing follows it until the client starts TLS
	if err != nil {
		return nil, err
	}
	if resp.Status != http.StatusOK {
		return nil, fmt.Errorf("CONNECT %s: the proxy responded %d %s", address(to), resp.Status, http.StatusText(resp.Status))
	}
	return r.handshake(ctx, conn, to)
}

func appendProxyAuth(head []byte, proxy *url.URL) []byte {
	if proxy == nil || proxy.User == nil {
		return head
	}
	password, _ := proxy.User.Password()
	return http1.AppendField(head, "Proxy-Authorization", "Basic "+base64.StdEncoding.EncodeToString([]byte(proxy.User.Username()+":"+password)))
}

// writeRequest writes a request, without waiting for 100 Continue. proxy is nil unless w leads to
// a proxy that forwards the request.
func writeRequest(w io.Writer, req *http.Request, proxy *url.URL) error {
	target := req.URL.RequestURI()
	if proxy != nil {
		target = req.URL.Scheme + "://" + req.Host + target
	}
	head := http1.AppendField(http1.AppendRequestLine(nil, req.Method, target), "Host", req.Host)
	head = appendProxyAuth(http1.AppendField(head, "Connection", "close"), proxy)
	if req.ContentLength < 0 {
		head = http1.AppendField(head, "Transfer-Encoding", "chunked")
	} else if req.Method == http.MethodPut {
		head = http1.AppendField(head, "Content-Length", strconv.FormatInt(req.ContentLength, 10))
	}
	head = http1.AppendHeader(head, req.Header, func(name string) bool {
		return name == "Host" || name == "Connection" || name == "Content-Length" || name == "Transfer-Encoding" || name == "Expect"
	})
	if _, err := w.Write(append(head, "\r\n"...)); err != nil || req.Body == nil {
		return err
	}
	if req.ContentLength >= 0 {
		_, err := io.CopyN(w, req.Body, req.ContentLength)
		return err
	}
	chunks := http1.NewChunkWriter(w)
	if _, err := io.Copy(chunks, req.Body); err != nil {
		return err
	}
	return chunks.Close()
}

// readFinalResponse reads the head of the first response that is not 1xx. It may read past it.
func readFinalResponse(conn io.Reader, method string) (*http1.Response, error) {
	for br := bufio.NewReader(conn); ; {
		if resp, err := http1.ReadResponse(br, responseLimits, method); err != nil || resp.Status/100 != 1 {
			return resp, err
		}
	}
}
