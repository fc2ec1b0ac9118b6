package notify

import (
	"cmp"
	"context"
	"net"
	"net/http"
	"slices"

	"apus/impl/config"
	"apus/impl/journal"
	"apus/impl/queue/rows"
	"apus/impl/s3/notification"
	"apus/impl/swift"
	"apus/impl/web"
)

// maxUserAgent limits the part of a User-Agent that an event has.
const maxUserAgent = 256

// Write records the events of one write. The journaling filter calls Choose and MarkObject before it passes the request
// on, Admit and Open before anything is stored, and Result and Close at the end. It is not safe for concurrent use.
type Write struct {
	*journal.Change
	service *Service
	token   string
	planned []plannedEvent
	named   journal.Object // see readNamed
}

// plannedEvent is a recipient that may get the event of a write, and its open row, if any.
type plannedEvent struct {
	Recipient
	row rows.Row
}

// NewWrite returns a write without recipients.
func (s *Service) NewWrite(c *journal.Change) Write { return Write{Change: c, service: s} }

// IsEmpty reports whether the write has no recipients.
func (w *Write) IsEmpty() bool { return len(w.planned) == 0 }

// Choose adds the recipients that select any of the events that the write can give.
func (w *Write) Choose(all []Recipient) {
	for _, r := range all {
		if slices.ContainsFunc(w.outcomes(), func(n notification.Name) bool { return r.selects(n, w.Key.Object) }) {
			w.planned = append(w.planned, plannedEvent{Recipient: r})
		}
	}
}

// outcomes returns the events that the write can give.
func (w *Write) outcomes() []notification.Name {
	switch {
	case w.Request.Method != http.MethodDelete || w.Version() != "":
	case w.Bucket.VersionsContainer() != "":
		return []notification.Name{w.Name, w.Name.WithMarker()}
	case w.restores():
		return []notification.Name{w.Name, notification.Copy}
	}
	return []notification.Name{w.Name}
}

// restores reports whether the write is a DELETE that may bring back the previous object, as X-Versions-Location does.
func (w *Write) restores() bool {
	return w.Request.Method == http.MethodDelete && w.Bucket.HasArchive() && w.Bucket.Sysmeta["versions-mode"] != "history"
}

// MarkObject adds a token to the sysmeta of the object that a PUT stores or a DELETE restores. If the write's row stays
// open, a courier recognizes the object by that token. The token is the request's X-Timestamp if it has one, because
// retries with the same timestamp must store the same metadata.
func (w *Write) MarkObject() {
	if len(w.planned) > 0 && (w.Request.Method == http.MethodPut || w.restores()) {
		w.token = cmp.Or(w.Request.Header.Get("X-Timestamp"), journal.RandomName())
		w.Request.Header.Set(swift.EventToken, w.token)
	}
}

// event returns what the request says about its event.
func (w *Write) event() *notification.Event {
	m, agent := w.Request.Meta, w.Request.Header.Get("User-Agent")
	address, _, _ := net.SplitHostPort(w.Request.RemoteAddr) // a daemon has none
	version := w.Version()
	if w.named.Header.Get(journal.VersionIDHeader) == journal.NullVersion {
		version = journal.NullVersion
	}
	m.Mu.Lock()
	defer m.Mu.Unlock()
	return &notification.Event{
		Name: w.Name, Time: w.service.host.Clock.Now().UTC(), Account: w.Key.Account, Bucket: w.Key.Container, Key: w.Key.Object, Version: version,
		Principal: m.UserID, Address: address, RequestID: m.TxnID, UserAgent: agent[:min(len(agent), maxUserAgent)],
	}
}

func (w *Write) reader() *journal.KeyReader {
	return w.service.journal.NewKeyReader(w.Key, w.Bucket.PolicyIndex)
}

// CheckLimits returns an error that wraps journal.ErrFull if the backlog of a recipient is full.
func (w *Write) CheckLimits(ctx context.Context) error {
	for _, p := range w.planned {
		if p.rule == nil {
			continue
		}
		if err := w.service.journal.Queue(p.rule.Target).CheckLimit(ctx); err != nil {
			return err
		}
	}
	return nil
}

// Admit checks that no recipient's backlog is full, and reads the version that the request names (see readNamed). It must
// be called before the first Open. If it returns an error, the write must not begin.
func (w *Write) Admit(ctx context.Context) error {
	if err := w.CheckLimits(ctx); err != nil {
		return err
	}
	return w.readNamed(ctx)
}

// readNamed saves in w.named the version that a request of the Swift API names with version-id. It runs before the write,
// while the version still exists, for two reasons:
//   - The Swift API names the null version by its timestamp, but all events of that version must have the ID "null".
//   - A version that the request restores may be deleted before Result can read its size and ETag.
func (w *Write) readNamed(ctx context.Context) (err error) {
	if len(w.planned) > 0 && !w.Request.Meta.S3Versioning && w.Version() != "" {
		w.named, err = w.reader().Head(ctx, w.Version())
	}
	return err
}

// Open adds an open row to a batch for each rule that may select the write, so that the event can be recovered if the
// proxy fails. It adds none for listeners, whose delivery is best effort, or for a change of tags, whose event has no
// sequencer.
func (w *Write) Open(b *journal.Batch) {
	if w.Name.Tags() {
		return
	}
	e, d := w.event(), w.doubt()
	for i := range w.planned {
		if p := &w.planned[i]; p.rule != nil {
			p.row = w.service.newRow("", e.Time, entry{*e, p.rule, d})
			b.Add(w.service.journal.Queue(p.rule.Target), p.row)
		}
	}
}

// doubt returns what a courier needs to recognize the effect of the write, in case its rows stay open.
func (w *Write) doubt() *doubt {
	d := &doubt{Token: w.token, Policy: w.Bucket.PolicyIndex, Restores: w.restores()}
	if w.Request.Method != http.MethodDelete {
		return d
	}
	h := w.Request.Header
	if w.Bucket.VersionsContainer() != "" && h["X-If-Delete-At"] == nil {
		d.NeedsMarker = w.Request.Meta.S3Versioning || config.Truth(w.Bucket.Sysmeta["versions-enabled"])
	}
	if h["If-Match"] == nil && h[swift.BackendIfMatch] == nil {
		at, _ := swift.ParseTimestamp(h.Get("X-Timestamp")) // zero if the proxy app chooses it
		d.Plain = w.Name == notification.Delete && !isBackdated(at)
	}
	return d
}

// Result returns the event of a write that has taken effect, with its final name, version ID and sequencer. If the write
// has restored an older object, Result reads that object, because the request does not describe it.
func (w *Write) Result(ctx context.Context, resp *web.Response) (*notification.Event, error) {
	e, named := w.event(), w.Version()
	if w.Name.Tags() {
		return e, nil
	}
	at, err := swift.ParseTimestamp(resp.Header.Get(swift.BackendWritten))
	if err != nil { // a filter of an eventual policy has made the response
		at = swift.TimestampOf(e.Time)
	}
	e.Sequencer, e.Version = notification.Sequencer(at), cmp.Or(e.Version, resp.Header.Get(journal.VersionIDHeader))
	switch {
	case w.Request.Method == http.MethodDelete && named != "":
		e.Sequencer = w.service.removalSequencer(at, named, resp.Header)
	case w.Request.Method == http.MethodDelete && journal.IsMarker(resp.Header):
		e.Name = w.Name.WithMarker()
	case w.restores():
		o, err := w.reader().Head(ctx, "")
		if err == nil && o.Exists && o.Header.Get(swift.EventToken) == w.token { // otherwise a later write has its own event
			e.Name, e.Sequencer = notification.Copy, notification.Sequencer(o.At)
			describe(e, o.Header, o.Size)
		}
		return e, err
	case w.Request.Method == http.MethodPut && named != "":
		o, err := w.reader().Head(ctx, named)
		if !o.Exists {
			o = w.named
		}
		if o.Exists {
			describe(e, o.Header, o.Size)
		}
		return e, err
	case w.Request.Method == http.MethodPut:
		describe(e, w.Request.Header, w.Size)
		e.ETag = cmp.Or(largeETag(w.Request.Header), web.BareETag(resp.Header.Get("Etag")), e.ETag)
		if w.Bucket.VersionsContainer() != "" {
			e.Version = cmp.Or(e.Version, journal.NullVersion)
		}
	}
	return e, nil
}

// EarlierResult is like Result for a CompleteMultipartUpload whose object an earlier attempt has stored. It returns nil if
// no recipient selects the event.
//
// If the object has been replaced and has no version ID, its timestamp is lost. The event then gets the lowest sequencer,
// which cannot outrank a later write.
func (w *Write) EarlierResult(ctx context.Context, all []Recipient, version, etag string) (*notification.Event, error) {
	if !slices.ContainsFunc(all, func(r Recipient) bool { return r.selects(w.Name, w.Key.Object) }) {
		return nil, nil
	}
	e := w.event()
	e.Version, e.ETag, e.Sequencer = version, etag, notification.Sequencer(swift.Timestamp{})
	id, err := swift.ParseTimestamp(version)
	if err == nil {
		e.Sequencer = notification.Sequencer(id.Link())
	} else {
		version = ""
	}
	o, err := w.reader().Head(ctx, version)
	if err == nil && o.Exists && etagOf(o.Header) == etag {
		describe(e, o.Header, o.Size)
		if version == "" {
			e.Sequencer = notification.Sequencer(o.At)
		}
	}
	return e, err
}

// Close adds the closed rows of an event to a batch, and the tombstones of the open rows whose recipients do not select it.
// latest holds the recipients that the bucket has at the end of the write.
func (w *Write) Close(b *journal.Batch, e *notification.Event, latest []Recipient) {
	for _, r := range latest {
		i := slices.IndexFunc(w.planned, func(p plannedEvent) bool { return p.same(r) })
		if i < 0 {
			w.planned = append(w.planned, plannedEvent{Recipient: r})
		} else if r.selects(e.Name, w.Key.Object) { // the rule may have been widened
			w.planned[i].Recipient = r
		}
	}
	s := w.service
	for _, p := range w.planned {
		switch {
		case !p.selects(e.Name, w.Key.Object):
			w.removeOpenRow(b, p)
		case p.rule == nil:
			b.Add(s.journal.ListenerQueue(), s.newRow(p.proxy+"/", e.Time, entry{Event: *e}))
		case p.row.Name == "":
			b.Add(s.journal.Queue(p.rule.Target), s.newRow("", e.Time, entry{Event: *e, Rule: p.rule}))
		default:
			at := swift.NewTimestamp(p.row.At.Ticks()+2, 0) // outranks the tombstone with which a courier moves the open row
			closed := rows.Row{Name: p.row.Name, At: at, Value: s.encode(entry{Event: *e, Rule: p.rule})}
			b.Add(s.journal.Queue(p.rule.Target), closed)
		}
	}
}

// Abort adds the tombstones of the open rows to a batch. It takes the place of Close for a write that was refused.
func (w *Write) Abort(b *journal.Batch) {
	for _, p := range w.planned {
		w.removeOpenRow(b, p)
	}
}

func (w *Write) removeOpenRow(b *journal.Batch, p plannedEvent) {
	if p.row.Name != "" {
		b.Add(w.service.journal.Queue(p.rule.Target), p.row.Tombstone(w.service.host.Clock.Now()))
	}
}
