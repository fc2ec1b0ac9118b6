// Package quota enforces the limits of the filters container_quotas and account_quotas.
//
// Each proxy keeps a [Ledger]. For every limit it has the usage that the servers last reported, what the proxy has stored
// since, and reservations for its uploads in progress. An upload reserves its Content-Length before it begins, or else
// its bytes as they arrive. The uploads of one proxy therefore never exceed a limit together. Those of other proxies
// count once they have finished and the usage has been read again.
//
// The ledger knows nothing of deletions and overwrites, so its sum may be too high. An upload is therefore
// refused only after the usage has been read for it.
package quota

import (
	"context"
	"math"
	"net/http"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"apus/impl/client/info"
	"apus/impl/swift"
	"apus/impl/web"
)

// Usage is an amount of stored data.
type Usage struct{ Bytes, Objects int64 }

// Plus returns the sum of two amounts.
func (u Usage) Plus(o Usage) Usage { return Usage{u.Bytes + o.Bytes, u.Objects + o.Objects} }

// Minus returns the difference of two amounts.
func (u Usage) Minus(o Usage) Usage { return Usage{u.Bytes - o.Bytes, u.Objects - o.Objects} }

// Unlimited is the value of a quota that is not set.
const Unlimited = math.MaxInt64

// Valid reports whether a client may set a quota to a value. The empty value removes it.
func Valid(value string) bool { return strings.Trim(value, "0123456789") == "" }

// Parse returns a stored quota. One that is not a number, or is too large for one, is Unlimited.
func Parse(value string) int64 {
	value = strings.TrimSpace(value)
	if value == "" || !Valid(value) {
		return Unlimited
	}
	n, err := strconv.ParseInt(value, 10, 64)
	if err != nil {
		return Unlimited
	}
	return n
}

// Limits reports whether a pair of quotas restricts anything.
func (u Usage) Limits() bool { return u != Usage{Unlimited, Unlimited} }

// Limit is a pair of quotas that applies to an upload.
type Limit struct {
	// Key names what is limited. Uploads with the same key share the quotas.
	Key string
	Max Usage
	// Bucket is the one that the upload goes to, and Objects is what it adds to the count.
	Bucket  string
	Objects int64
	// Measure reads the usage from the servers. buckets are those to which this proxy has last uploaded under the limit.
	Measure func(ctx context.Context, buckets []string) (Usage, error)
	// MaxAge is how long its result may be used to allow uploads.
	MaxAge time.Duration
	// Refusal is the body of the 413.
	Refusal string
}

// Archiver is the handler of a quota filter, as legacy versioning sees it. Its copies begin after that filter, and so do not pass it.
type Archiver interface {
	// Archive passes the PUT of a copy on to next, within the quotas that the upload to the container from has not been
	// counted toward.
	Archive(ctx context.Context, next web.Handler, req *web.Request, from string) *web.Response
}

// Upload passes an object PUT on to next, and responds with 413 if it does not fit within the limit.
func (l *Ledger) Upload(ctx context.Context, next web.Handler, req *web.Request, limit Limit) *web.Response {
	// Others must neither learn of the quota nor reserve a part of it.
	if denial := info.AuthorizeWrite(ctx, next, req); denial != nil {
		return denial
	}
	r := l.open(limit)
	stored := false
	defer func() { r.close(stored) }()
	if err := r.begin(ctx, Usage{max(0, req.ContentLength), limit.Objects}); err != nil {
		return refusal(err, limit)
	}
	body := &meteredBody{ctx: ctx, body: req.Body, reservation: r}
	if req.ContentLength < 0 {
		metered := *req
		metered.Body = body
		req = &metered
	}
	resp := next.Serve(ctx, req)
	if err := body.refused.Load(); err != nil && !resp.OK() {
		resp.Discard()
		return refusal(*err, limit)
	}
	stored = resp.OK() || resp.Status == http.StatusServiceUnavailable // a write that has failed may take effect
	return resp
}

func refusal(err error, limit Limit) *web.Response {
	if swift.KindOf(err) == swift.TooLarge {
		return web.HTML(http.StatusRequestEntityTooLarge, limit.Refusal)
	}
	return web.Plain(http.StatusServiceUnavailable, "The usage that counts toward a quota cannot be read.")
}

// meteredBody reserves the bytes of a body of unknown length as they are read.
type meteredBody struct {
	ctx         context.Context
	body        web.Reader
	reservation *reservation
	refused     atomic.Pointer[error]
}

func (b *meteredBody) Read(p []byte) (int, error) {
	if refused := b.refused.Load(); refused != nil {
		return 0, *refused
	}
	n, err := b.body.Read(p)
	if n == 0 {
		return 0, err
	}
	if refused := b.reservation.extend(b.ctx, Usage{Bytes: int64(n)}); refused != nil {
		b.refused.Store(&refused)
		return 0, refused
	}
	return n, err
}
