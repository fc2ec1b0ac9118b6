package s3fault

import (
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"apus/impl/s3/s3err"
)

// Proxy passes requests to one store, and injects faults. It changes nothing that a signature covers. In particular, the
// store gets the Host header that the client has sent.
type Proxy struct {
	injector  *Injector
	store     *url.URL
	transport *http.Transport
	log       *slog.Logger
}

// ParseStore parses the URL of a store.
func ParseStore(text string) (*url.URL, error) {
	u, err := url.Parse(text)
	const remedy = "write for example http://127.0.0.1:9000"
	switch {
	case err != nil || u.Hostname() == "" || !slices.Contains([]string{"http", "https"}, u.Scheme):
		return nil, fmt.Errorf("%q is not the URL of a store; %s", text, remedy)
	case !isPort(u.Port()):
		return nil, fmt.Errorf("%q has no valid port; %s", text, remedy)
	case u.User != nil:
		return nil, errors.New("the URL of the store must not have a user or a password; each client signs with its own keys")
	case strings.Trim(u.Path, "/") != "" || u.RawQuery != "":
		return nil, fmt.Errorf("%q: the URL of the store must not have a path or a query, because clients sign those; %s", text, remedy)
	}
	return u, nil
}

// isPort reports whether the port of a URL is valid, or absent.
func isPort(text string) bool {
	_, err := strconv.ParseUint(text, 10, 16)
	return err == nil || text == ""
}

// NewProxy returns a proxy for a store. It logs the requests that it cannot pass on.
func NewProxy(store *url.URL, in *Injector, log *slog.Logger) *Proxy {
	const connectTimeout, continueTimeout, idleTimeout, idleConnections = 10 * time.Second, time.Second, 4 * time.Second, 64
	return &Proxy{injector: in, store: store, log: log, transport: &http.Transport{
		DialContext:         (&net.Dialer{Timeout: connectTimeout}).DialContext, // it also disables HTTP/2
		TLSHandshakeTimeout: connectTimeout, ExpectContinueTimeout: continueTimeout,
		IdleConnTimeout: idleTimeout, MaxIdleConnsPerHost: idleConnections, DisableCompression: true,
	}}
}

// Close closes the idle connections to the store.
func (p *Proxy) Close() { p.transport.CloseIdleConnections() }

func (p *Proxy) ServeHTTP(w http.ResponseWriter, req *http.Request) {
	if req.Method == http.MethodConnect {
		http.Error(w, "The fault proxy cannot see into a tunnel. Give the client an http:// endpoint.", http.StatusMethodNotAllowed)
		return
	}
	if req.ContentLength == 0 && strings.EqualFold(req.Header.Get("Expect"), "100-continue") {
		w.WriteHeader(http.StatusContinue) // without it, botocore stalls on the connection's next request
	}
	resp, err := p.injector.RoundTrip(p.outgoing(req), p.transport.RoundTrip)
	if errors.Is(err, ErrCut) || err != nil && req.Context().Err() != nil {
		panic(http.ErrAbortHandler)
	}
	if err != nil {
		p.log.Warn("the store did not respond", "store", p.store.String(), "method", req.Method, "path", req.URL.Path, "err", err)
		message := fmt.Sprintf("The fault proxy got no response from %s: %v", p.store, err)
		resp = errorResponse(req, &s3err.Error{Code: "BadGateway", Status: http.StatusBadGateway, Message: message}, "fault-proxy")
	}
	defer resp.Body.Close()
	p.copyHeader(w.Header(), resp.Header)
	w.WriteHeader(resp.StatusCode)
	out := flushingWriter{w}
	if _, err := io.Copy(out, resp.Body); err != nil {
		_ = out.flush() // the header, if no byte of the body has passed
		panic(http.ErrAbortHandler)
	}
}

// outgoing returns the request to the store.
func (p *Proxy) outgoing(req *http.Request) *http.Request {
	out := req.Clone(req.Context())
	out.RequestURI, out.Close = "", false
	out.URL.Scheme, out.URL.Host = p.store.Scheme, p.store.Host
	// Package url would escape some characters of the path in its own way. It takes two slashes for the start of a host.
	if raw := req.URL.RawPath; raw != "" && !strings.HasPrefix(raw, "//") {
		out.URL.Opaque = raw
	}
	removeHopByHop(out.Header)
	if out.Header["User-Agent"] == nil {
		out.Header.Set("User-Agent", "") // or the transport adds its own
	}
	// The transport ignores the header under its canonical name, and writes a length of 0 only for these methods.
	if req.Header.Get("Content-Length") == "0" && !slices.Contains([]string{"PUT", "POST", "PATCH"}, req.Method) {
		out.Header["content-length"] = []string{"0"}
	}
	return out
}

func removeHopByHop(h http.Header) {
	for _, name := range []string{"Connection", "Keep-Alive", "Proxy-Authorization", "Proxy-Connection", "Upgrade"} {
		h.Del(name)
	}
}

// copyHeader copies the header of the store's response.
func (p *Proxy) copyHeader(to, from http.Header) {
	removeHopByHop(from)
	to["Content-Type"] = nil // or the server guesses one
	for name, values := range from {
		// The transport has capitalized the names. Amazon sends these in lower case, and boto3 passes the case on to its caller.
		if strings.HasPrefix(name, "X-Amz-") {
			name = strings.ToLower(name)
		}
		to[name] = values
	}
	if p.injector.mustClose() {
		to.Set("Connection", "close")
	}
}

// flushingWriter passes on each part of a body at once. Stores send spaces to keep the client of a slow request waiting.
type flushingWriter struct{ w http.ResponseWriter }

func (f flushingWriter) Write(p []byte) (int, error) {
	n, err := f.w.Write(p)
	if err != nil {
		return n, err
	}
	return n, f.flush()
}

func (f flushingWriter) flush() error { return http.NewResponseController(f.w).Flush() }
