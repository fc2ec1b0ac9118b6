package backend

import (
	"maps"
	"sync"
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
	next   sync.Map // by address, an *atomic.Int64 with the duration since then at which the next one is due
}

// Announce makes Do add a header to one request per second and server. Each server that receives requests thus
// knows the sender, also after another one has restarted. Call it before the first request.
func (c *Client) Announce(header string, value func() string) {
	c.announcement = &announcement{header: header, value: value, since: host.StartStopwatch()}
}

// addTo returns req, or a copy with the header if that is due. a may be nil.
func (a *announcement) addTo(req *Request) *Request {
	if a == nil || req.Header == nil || len(req.Header) > maxAnnouncedHeaders {
		return req
	}
	entry, known := a.next.Load(req.Addr)
	if !known {
		entry, _ = a.next.LoadOrStore(req.Addr, new(atomic.Int64))
	}
	next := entry.(*atomic.Int64)
	now, due := a.since.Elapsed(), next.Load()
	if int64(now) < due || !next.CompareAndSwap(due, int64(now+announceInterval)) {
		return req
	}
	own := *req
	own.Header = maps.Clone(req.Header)
	own.Header.Set(a.header, a.value())
	return &own
}
