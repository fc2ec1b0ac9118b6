package journal

import (
	"cmp"
	"context"
	"errors"
	"net"
	"net/http"
	"slices"
	"sync"
	"time"

	"apus/impl/client/info"
	"apus/impl/config"
	"apus/impl/host"
	"apus/impl/lib/panics"
	"apus/impl/queue/rows"
	"apus/impl/s3/notification"
	"apus/impl/s3/replication"
	"apus/impl/swift"
	"apus/impl/web"
)

const (
	// reopenAfter is the age at which a write that has yet to store something needs new open rows. It is well below the time
	// for which a doubt is followed.
	reopenAfter = time.Minute
	// maxUserAgent limits the part of a User-Agent that an event has.
	maxUserAgent = 256
	// statusClientGone is Swift's status for a client that has disconnected.
	statusClientGone = 499
)

// write is one request that can give an event.
type write struct {
	*Service
	req    *web.Request
	key    swift.Path
	bucket *info.ContainerInfo // as the write has begun
	name   notification.Name
	size   int64
	token  string

	// mu guards the rest, because sub-requests may run at the same time.
	mu     sync.Mutex
	parts  []part
	copies []copyPart
	opened bool
	named  object         // see readNamed
	age    host.Stopwatch // of the open rows
	err    error          // why there are none; nothing has been written since
}

// part is a destination that the write may have, and its open row, if any.
type part struct {
	destination
	row rows.Row
}

// rules returns the destinations of events and the replication rules in the settings of a bucket.
func (w *write) rules(bucket *info.ContainerInfo) (all []destination, c *replication.Config, err error) {
	if c, err = w.Replication(bucket); err == nil && w.name != Retention && w.name != Hold {
		all, err = w.destinations(bucket)
	}
	return all, c, err
}

// choose finds the destinations that select any of the events that the write can give.
func (w *write) choose(all []destination) {
	for _, d := range all {
		if slices.ContainsFunc(w.outcomes(), func(n notification.Name) bool { return d.selects(n, w.key.Object) }) {
			w.parts = append(w.parts, part{destination: d})
		}
	}
}

func (w *write) outcomes() []notification.Name {
	switch {
	case w.req.Method != http.MethodDelete || w.version() != "":
	case w.bucket.VersionsContainer() != "":
		return []notification.Name{w.name, w.name.WithMarker()}
	case w.restores():
		return []notification.Name{w.name, notification.Copy}
	}
	return []notification.Name{w.name}
}

// version returns the version that the request names, or "".
func (w *write) version() string {
	if w.req.Method == http.MethodPost {
		return w.req.Header.Get(VersionHeader)
	}
	return w.req.Query().Get("version-id")
}

// restores reports whether the write is a DELETE that may bring back the previous object, as X-Versions-Location does.
func (w *write) restores() bool {
	return w.req.Method == http.MethodDelete && w.bucket.HasArchive() && w.bucket.Sysmeta["versions-mode"] != "history"
}

// prepare marks the object that a PUT stores or a DELETE restores. Attempts that share a timestamp must store the same metadata.
func (w *write) prepare() {
	if len(w.parts) > 0 && (w.req.Method == http.MethodPut || w.restores()) {
		w.token = cmp.Or(w.req.Header.Get("X-Timestamp"), randomName())
		w.req.Header.Set(tokenSysmeta, w.token)
	}
}

// event returns what the request says about its event.
func (w *write) event() *notification.Event {
	m, agent := w.req.Meta, w.req.Header.Get("User-Agent")
	address, _, _ := net.SplitHostPort(w.req.RemoteAddr) // a daemon has none
	version := w.version()
	if w.named.header.Get(versionHeader) == nullVersion {
		version = nullVersion
	}
	m.Mu.Lock()
	defer m.Mu.Unlock()
	return &notification.Event{
		Name: w.name, Time: w.host.Clock.Now().UTC(), Account: w.key.Account, Bucket: w.key.Container, Key: w.key.Object, Version: version,
		Principal: m.UserID, Address: address, RequestID: m.TxnID, UserAgent: agent[:min(len(agent), maxUserAgent)],
	}
}

func (w *write) reader() *keyReader {
	return &keyReader{Service: w.Service, key: w.key, policy: w.bucket.PolicyIndex}
}

func (w *write) checkLimits(ctx context.Context) error {
	for _, p := range w.parts {
		if p.rule == nil {
			continue
		}
		if err := w.checkLimit(ctx, w.queue(p.rule.Target)); err != nil {
			return err
		}
	}
	return nil
}

// readNamed reads the version that a request of the Swift API names, while it still exists. That API calls the null version by its
// timestamp, but all events of a version must have one ID. And a restored version may be deleted before its event is made.
func (w *write) readNamed(ctx context.Context) (err error) {
	if len(w.parts) > 0 && !w.req.Meta.S3Versioning && w.version() != "" {
		w.named, err = w.reader().head(ctx, w.version())
	}
	return err
}

// open is the request's BeforeWrite. A change of tags has no sequencer, and listeners have no promise, so neither needs an open row for its event.
func (w *write) open(ctx context.Context) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.err != nil || w.opened && w.age.Elapsed() < reopenAfter {
		return w.err
	}
	if !w.opened { // a write that has begun may finish
		if w.err = w.checkLimits(ctx); w.err == nil {
			w.err = w.readNamed(ctx)
		}
	}
	if w.opened, w.age = true, host.StartStopwatch(); w.err != nil {
		return w.err
	}
	e, d := w.event(), &doubt{Token: w.token, Policy: w.bucket.PolicyIndex, Restores: w.restores()}
	if w.req.Method == http.MethodDelete && w.bucket.VersionsContainer() != "" && w.req.Header["X-If-Delete-At"] == nil {
		d.NeedsMarker = w.req.Meta.S3Versioning || config.Truth(w.bucket.Sysmeta["versions-enabled"])
	}
	if h := w.req.Header; w.req.Method == http.MethodDelete && h["If-Match"] == nil && h[swift.BackendIfMatch] == nil {
		at, _ := swift.ParseTimestamp(h.Get("X-Timestamp")) // zero if the proxy app chooses it
		d.Plain = w.name == notification.Delete && !isBackdated(at)
	}
	var b batch
	w.openCopies(&b)
	for i := range w.parts {
		if p := &w.parts[i]; !w.name.Tags() && p.rule != nil {
			p.row = w.newRow("", e.Time, entry{*e, p.rule, d})
			b.add(w.queue(p.rule.Target), p.row)
		}
	}
	w.err = w.storeAll(ctx, b)
	return w.err
}

var errNoRules = errors.New("cannot read the bucket's rules")

// finish returns the response for the client, once the event of an acknowledged write has been queued.
func (w *write) finish(ctx context.Context, resp *web.Response) *web.Response {
	w.mu.Lock()
	defer w.mu.Unlock()
	var err error
	switch {
	case w.err != nil: // a step before a second opening may have taken effect, but has its own rows
		resp.Discard()
		return refusal(w.req, w.err)
	case w.tookEffect(resp):
		err = w.report(ctx, resp)
	case isUnknown(resp.Status):
	default:
		_ = w.close(ctx, nil, nil, nil) // otherwise the rows become doubts
	}
	if err != nil {
		resp.Discard()
		return refusal(w.req, err)
	}
	return resp
}

// isUnknown reports whether a write that has ended with a status may yet take effect.
func isUnknown(status int) bool {
	return status >= statusClientGone && status != http.StatusInsufficientStorage || status == http.StatusRequestTimeout
}

// tookEffect reports whether a response shows a stored write. The deletion of a missing key leaves a tombstone or a delete marker.
func (w *write) tookEffect(resp *web.Response) bool {
	deletesKey := w.req.Method == http.MethodDelete && w.version() == ""
	return resp.OK() || deletesKey && resp.Status == http.StatusNotFound && (resp.Header[swift.BackendWritten] != nil || isMarker(resp.Header))
}

// report queues the event of a write that has taken effect.
func (w *write) report(ctx context.Context, resp *web.Response) error {
	now := w.bucket
	if info.Strong(w.req, now) {
		now = info.Latest(ctx, w.next, w.req, w.key.Parent())
	} else if now.VersionsContainer() != "" && w.host.Clock.Now().Sub(w.req.Meta.Start) > maxViewAge { // it may have outlasted a scan
		if latest := info.Latest(ctx, w.next, w.req, w.key.Parent()); latest.OK() {
			now = latest
		}
	}
	all, rules, err := w.rules(now)
	if err != nil || now.Status >= http.StatusInternalServerError {
		return errors.Join(errNoRules, err)
	}
	if w.chooseCopies(rules, swift.Timestamp{}); len(all) == 0 && len(w.parts) == 0 {
		return w.close(ctx, nil, nil, resp)
	}
	e, err := w.result(ctx, resp)
	if err != nil {
		return err
	}
	return w.close(ctx, e, all, resp)
}

// result returns the event of a write that has taken effect.
func (w *write) result(ctx context.Context, resp *web.Response) (*notification.Event, error) {
	e, named := w.event(), w.version()
	if w.name.Tags() {
		return e, nil
	}
	at, err := swift.ParseTimestamp(resp.Header.Get(swift.BackendWritten))
	if err != nil { // a filter of an eventual policy has made the response
		at = swift.TimestampOf(e.Time)
	}
	e.Sequencer, e.Version = notification.Sequencer(at), cmp.Or(e.Version, resp.Header.Get(versionHeader))
	switch {
	case w.req.Method == http.MethodDelete && named != "":
		e.Sequencer = w.removalSequencer(at, named, resp.Header)
	case w.req.Method == http.MethodDelete && isMarker(resp.Header):
		e.Name = w.name.WithMarker()
	case w.restores():
		o, err := w.reader().head(ctx, "")
		if err == nil && o.exists && o.header.Get(tokenSysmeta) == w.token { // otherwise a later write has its own event
			e.Name, e.Sequencer = notification.Copy, notification.Sequencer(o.at)
			describe(e, o.header, o.size)
		}
		return e, err
	case w.req.Method == http.MethodPut && named != "":
		o, err := w.reader().head(ctx, named)
		if !o.exists {
			o = w.named
		}
		if o.exists {
			describe(e, o.header, o.size)
		}
		return e, err
	case w.req.Method == http.MethodPut:
		describe(e, w.req.Header, w.size)
		if e.ETag = cmp.Or(largeETag(w.req.Header), web.BareETag(resp.Header.Get("Etag")), e.ETag); w.bucket.VersionsContainer() != "" {
			e.Version = cmp.Or(e.Version, nullVersion)
		}
	}
	return e, nil
}

// close queues an event, unless it is nil, for the write's own destinations and those of all that select it. It queues the
// write's replication, unless resp is nil. It removes the other open rows.
func (w *write) close(ctx context.Context, e *notification.Event, all []destination, resp *web.Response) error {
	if len(all)+len(w.parts)+len(w.copies) == 0 {
		return nil
	}
	for _, d := range all {
		i := slices.IndexFunc(w.parts, func(p part) bool { return p.same(d) })
		if i < 0 {
			w.parts = append(w.parts, part{destination: d})
		} else if d.selects(e.Name, w.key.Object) { // the rule may have been widened
			w.parts[i].destination = d
		}
	}
	var b batch
	w.closeCopies(&b, resp)
	for _, p := range w.parts {
		isOpen := p.row.Name != ""
		switch wanted := e != nil && p.selects(e.Name, w.key.Object); {
		case wanted && p.rule == nil:
			b.add(w.queue(""), w.newRow(p.proxy+"/", e.Time, entry{Event: *e}))
		case wanted && isOpen: // it outranks the tombstone with which a sender moves the open row
			b.add(w.queue(p.rule.Target), rows.Row{Name: p.row.Name, At: swift.NewTimestamp(p.row.At.Ticks()+2, 0), Value: w.encode(entry{Event: *e, Rule: p.rule})})
		case wanted:
			b.add(w.queue(p.rule.Target), w.newRow("", e.Time, entry{Event: *e, Rule: p.rule}))
		case isOpen:
			b.add(w.queue(p.rule.Target), p.row.Tombstone(w.host.Clock.Now()))
		}
	}
	return w.storeAll(context.WithoutCancel(ctx), b)
}

// batch holds the rows of one write, by queue.
type batch []queueRows

type queueRows struct {
	queue *queue
	rows  []rows.Row
}

func (b *batch) add(q *queue, r rows.Row) {
	if i := slices.IndexFunc(*b, func(o queueRows) bool { return o.queue == q }); i >= 0 {
		(*b)[i].rows = append((*b)[i].rows, r)
	} else {
		*b = append(*b, queueRows{q, []rows.Row{r}})
	}
}

// storeAll writes to all queues of a batch at once.
func (s *Service) storeAll(ctx context.Context, b batch) error {
	if len(b) == 1 {
		return s.store(ctx, b[0].queue, b[0].rows)
	}
	var g panics.Group
	for _, one := range b {
		g.Go(func() error { return s.store(ctx, one.queue, one.rows) })
	}
	return g.Wait()
}
