package backend

import (
	"maps"
	"sync/atomic"
	"time"

	"apus/impl/host"
)

const (
	announceInterval = time.Second
	// maxAnnouncedHeaders keeps an announcement from taking a request beyond a node's limit.
	maxAnnouncedHeaders = 32
)

// announcement is a header that a Client adds to some of its requests.
type announcement struct {
	header string
	value  func() string
	since  host.Stopwatch
	next   atomic.Int64 // the duration since then at which the next one is due
}

// Announce makes Do add a header to one request per second, with which the nodes learn about
// the sender. Call it before the first request.
func (c *Client) Announce(header string, value func() string) {
	c.announcement = &announcement{header: header, value: value, since: host.StartStopwatch()}
}

// addTo returns req, or a copy with the header if that is due. a may be nil.
func (a *announcement) addTo(req *Request) *Request {
	if a == nil || req.Header == nil || len(req.Header) > maxAnnouncedHeaders {
		return req
	}
	now, due := a.since.Elapsed(), a.next.Load()
	if int64(now) < due || !a.next.CompareAndSwap(due, int64(now+announceInterval)) {
		return req
	}
	own := *req
	own.Header = maps.Clone(req.Header)
	own.Header.Set(a.header, a.value())
	return &own
}
