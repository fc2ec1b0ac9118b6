package ceilometer

import (
	"cmp"
	"io"
	"net"
	"net/http"
	"strings"
	"sync/atomic"

	"apus/impl/web"
)

// meter counts the bytes of one request.
type meter struct {
	*filter
	req            *web.Request
	method, path   string // on arrival
	received, sent atomic.Int64
}

// report queues the request's event. Later filters have by now added the identity to the headers.
func (m *meter) report(outcome string) {
	h, meta := m.req.Header, m.req.Meta
	identity := h
	if m.forgeable {
		identity = nil
	}
	u := &usage{
		time: m.clock.Now(), outcome: outcome, method: m.method, path: cmp.Or(meta.LogPath, meta.BackendPath, m.path),
		user: identity.Get("X-User-Id"), project: cmp.Or(identity.Get("X-Project-Id"), identity.Get("X-Tenant-Id")),
		received: m.received.Load(), sent: m.sent.Load(),
	}
	if proof := m.req.Proof; proof != nil && proof.Project != "" { // s3token adds headers only to sub-requests
		u.user, u.project = strings.TrimPrefix(proof.User, proof.Project+":"), proof.Project
	}
	if _, _, ok := cutVersion(u.path); !ok || m.ignored.contains(cmp.Or(identity.Get("X-Service-Project-Id"), u.project)) {
		return
	}
	switch {
	case m.method == "COPY" && meta.LogPath != "":
		u.method = http.MethodPut // of the destination
	case m.method == http.MethodHead:
		u.sent = 0 // an outer filter may have drained the text of an error
	}
	for _, header := range m.headers {
		if value := h.Get(header.name); value != "" {
			u.headers = append(u.headers, [2]string{header.key, value})
		}
	}
	prefix := m.prefix
	m.notifier.Notify(eventType, func() any { return u.event(prefix) })
}

type requestBody struct {
	inner web.Reader
	meter *meter
}

func (b *requestBody) Read(p []byte) (int, error) {
	n, err := b.inner.Read(p)
	b.meter.received.Add(int64(n))
	return n, err
}

// wrap returns a body that reports the request when it is closed. It keeps the fast paths of inner.
func (m *meter) wrap(inner io.ReadCloser) io.ReadCloser {
	b := &responseBody{inner: inner, meter: m}
	switch inner := inner.(type) {
	case io.WriterTo:
		return &copyingBody{b, inner}
	case web.ConnSource:
		return &connBody{b, inner}
	}
	return b
}

type responseBody struct {
	inner  io.ReadCloser
	meter  *meter
	closed bool
}

func (b *responseBody) Read(p []byte) (int, error) {
	n, err := b.inner.Read(p)
	b.meter.sent.Add(int64(n))
	return n, err
}

// Close reports success whatever the status, and also if the client has disconnected, as
// ceilometermiddleware does.
func (b *responseBody) Close() error {
	err := b.inner.Close()
	if !b.closed {
		b.closed = true
		b.meter.report("success")
	}
	return err
}

type copyingBody struct {
	*responseBody
	source io.WriterTo
}

func (b *copyingBody) WriteTo(w io.Writer) (int64, error) {
	n, err := b.source.WriteTo(w)
	b.meter.sent.Add(n)
	return n, err
}

type connBody struct {
	*responseBody
	source web.ConnSource
}

// Conn implements web.ConnSource.
func (b *connBody) Conn() (net.Conn, int64) { return b.source.Conn() }

// Took implements web.ConnSource.
func (b *connBody) Took(n int64, err error) error {
	b.meter.sent.Add(n)
	return b.source.Took(n, err)
}
