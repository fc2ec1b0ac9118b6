package experiment

import (
	"context"
	"fmt"
	"io"
	"maps"
	"net/http"
	"time"

	"apus/impl/daemon"
	"apus/impl/web"
	"apus/sim/message"
	"apus/sim/scenario/harness"
)

// Client sends requests of the Swift API as the owner of the account.
type Client struct {
	lab   *Lab
	ctx   context.Context
	racer *message.Client // nil outside of a race
	proxy int
}

// Header holds the headers of a request.
type Header = map[string]string

// Response is a complete response. Its status is 0 if there was none, or if its body broke off.
type Response struct {
	Status int
	Header http.Header
	Body   string
}

// Do sends a request for a path within the account, such as "/container/object". header may be nil.
func (c *Client) Do(method, path, body string, header Header) Response {
	l := c.lab
	l.mu.Lock()
	l.report.Requests++
	tag := fmt.Sprint("request", l.report.Requests)
	l.mu.Unlock()
	request := l.scheduler.Add(tag)
	if c.racer != nil {
		c.racer.Begin(request)
	}
	tagged := harness.Header{"X-Trans-Id-Extra": tag}
	maps.Copy(tagged, header)
	defer time.Sleep(time.Millisecond) // so that the next request has a later timestamp
	proxy := l.proxies[c.proxy%len(l.proxies)]
	resp, err := proxy.Send(c.ctx, method, proxy.Account+path, body, tagged)
	if err != nil {
		return Response{}
	}
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	if err != nil {
		return Response{}
	}
	return Response{resp.StatusCode, resp.Header, string(text)}
}

// Request is a request to a storage server, from a proxy, a daemon or another server.
type Request struct {
	Node   string // "node1" and so on
	Server string // "account-server", "container-server" or "object-server"
	Method string
	Path   string // begins with the device and the partition
	Header http.Header
}

// Effect is what happens to a Request.
type Effect = message.Effect

// The effects.
const (
	Deliver      = message.Deliver
	Fail         = message.Fail      // it gets 503 without reaching the server
	FailAfter    = message.FailAfter // it takes effect, and gets 503
	LoseResponse = message.Lose      // it takes effect, and the sender times out
	Truncate     = message.Truncate  // its response breaks off after half of the body
)

// Intercept lets fault decide on every request to a storage server until end is called. It replaces an earlier one.
func (l *Lab) Intercept(fault func(Request) Effect) (end func()) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.fault = fault
	return func() { l.Intercept(nil) }
}

func (l *Lab) decide(node string, kind daemon.Kind, req *web.Request) Effect {
	l.mu.Lock()
	fault := l.fault
	l.mu.Unlock()
	if fault == nil {
		return Deliver
	}
	return fault(Request{node, string(kind), req.Method, req.Path, req.Header})
}
