package multipart

import (
	"context"
	"mime"
	"net/http"
	"strconv"
	"strings"
	"time"

	"apus/impl/swift"
)

// Hint requests that the collector examine an upload. It is an empty object whose content type
// encodes the fields, so that listings show them.
type Hint struct {
	Name string // Upload.Name, or see Container
	// Completing is set if a manifest write was about to begin when the hint was queued.
	Completing bool
	// Checked is the time of the collector's first check, and Seen is a digest of its result.
	Checked time.Time
	Seen    string

	written swift.Timestamp
}

const hintType = "application/x-multipart-hint"

// HintContainer returns the collector's queue.
func HintContainer() swift.Path { return hintPath("") }

func hintPath(name string) swift.Path {
	return swift.Path{Account: Account, Container: "hints", Object: name}
}

// ParseHint returns the hint with a name and content type.
func ParseHint(name, contentType string) *Hint {
	_, params, _ := mime.ParseMediaType(contentType) // without parameters it is a new hint
	h := &Hint{Name: name, Completing: params["completing"] == "true", Seen: params["seen"]}
	if ms, err := strconv.ParseInt(params["checked"], 10, 64); err == nil {
		h.Checked = time.UnixMilli(ms)
	}
	return h
}

func (h *Hint) contentType() string {
	params := map[string]string{"completing": strconv.FormatBool(h.Completing)}
	if !h.Checked.IsZero() {
		params["checked"], params["seen"] = strconv.FormatInt(h.Checked.UnixMilli(), 10), h.Seen
	}
	return mime.FormatMediaType(hintType, params)
}

// Queued returns when a request queued the hint.
func (h *Hint) Queued() time.Time { return h.written.Time() }

// ReadHint returns the hint with a name; nil if there is none.
func (s *Store) ReadHint(ctx context.Context, name string) (*Hint, error) {
	header, exists, err := s.Head(ctx, hintPath(name))
	if !exists {
		return nil, err
	}
	h := ParseHint(name, header.Get("Content-Type"))
	h.written = Timestamp(header)
	return h, nil
}

// Queue replaces an upload's hint by a new one, which starts a new grace period.
func (s *Store) Queue(ctx context.Context, u Upload, completing bool) error {
	return s.queue(ctx, u.Name(), completing)
}

const containerHintPrefix = "container/"

// QueueContainer requests that the collector end the uploads in a parts container whose bucket has been deleted.
func (s *Store) QueueContainer(ctx context.Context, p swift.Path) error {
	return s.queue(ctx, containerHintPrefix+p.Account+"/"+p.Container, false)
}

// Container returns the parts container of a hint from QueueContainer. ok is false for the hint of an upload.
func (h *Hint) Container() (p swift.Path, ok bool) {
	rest, ok := strings.CutPrefix(h.Name, containerHintPrefix)
	p.Account, p.Container, _ = strings.Cut(rest, "/")
	return p, ok
}

// queue writes a new hint with a name. If the write loses to a newer hint, that one serves as well. If it loses to a
// newer tombstone, queue writes the hint again with a timestamp after the tombstone's.
func (s *Store) queue(ctx context.Context, name string, completing bool) error {
	p, contentType := hintPath(name), (&Hint{Completing: completing}).contentType()
	status := s.put(ctx, p, "", http.Header{"Content-Type": {contentType}, "X-Timestamp": {s.after(swift.Timestamp{}).Internal()}})
	switch {
	case status == http.StatusAccepted || status == http.StatusConflict: // a newer write has won
	case status/100 == 2:
		return nil
	default:
		return &StatusError{http.MethodPut, p, status}
	}
	last, exists, err := s.Head(ctx, p)
	if exists || err != nil {
		return err
	}
	// A proxy whose clock is ahead has dropped the previous hint.
	return s.overwrite(ctx, p, "", contentType, s.after(Timestamp(last)))
}

// EnsureHint returns the upload's existing hint. If there is none, it queues one and returns nil.
func (s *Store) EnsureHint(ctx context.Context, u Upload) (*Hint, error) {
	h, err := s.ReadHint(ctx, u.Name())
	if h != nil || err != nil {
		return h, err
	}
	return nil, s.Queue(ctx, u, false)
}

// SaveHint stores the collector's changes to a hint. It writes only one tick after the hint that was read, so that it
// does not overwrite a hint that a request has queued since.
func (s *Store) SaveHint(ctx context.Context, h *Hint) error {
	h.written = next(h.written)
	return s.overwrite(ctx, hintPath(h.Name), "", h.contentType(), h.written)
}

// DropHint deletes a hint, but not one that was queued since it was read.
func (s *Store) DropHint(ctx context.Context, h *Hint) error {
	return s.Delete(ctx, hintPath(h.Name), s.tombstoneFor(h.written))
}

const (
	// heartbeatMeta holds, on the queue container, the time when a collector last read it.
	heartbeatMeta = "X-Container-Meta-Collector-Heartbeat"
	// HeartbeatInterval is how often a collector must call Store.Heartbeat.
	HeartbeatInterval = 10 * time.Minute
	heartbeatLifetime = 2 * time.Hour
)

// Heartbeat records that a collector is running. It reports whether the queue exists, which is
// the case once any upload has been completed or aborted.
func (s *Store) Heartbeat(ctx context.Context) (exists bool, err error) {
	h, exists, err := s.Head(ctx, HintContainer())
	if !exists || s.heartbeatAge(h) < HeartbeatInterval {
		return exists, err
	}
	r := s.request(http.MethodPost, HintContainer())
	r.Header.Set(heartbeatMeta, swift.TimestampOf(s.Clock.Now()).Internal())
	resp := s.Proxy.Serve(ctx, r)
	resp.Discard()
	if !resp.OK() {
		return true, &StatusError{r.Method, HintContainer(), resp.Status}
	}
	return true, nil
}

// HasCollector reports whether a collector has read the queue recently. Python's object-expirer
// never does.
func (s *Store) HasCollector(ctx context.Context) (bool, error) {
	h, exists, err := s.Head(ctx, HintContainer())
	return exists && s.heartbeatAge(h) < heartbeatLifetime, err
}

func (s *Store) heartbeatAge(h http.Header) time.Duration {
	at, _ := swift.ParseTimestamp(h.Get(heartbeatMeta)) // 1970 if there is none
	return s.Clock.Now().Sub(at.Time())
}

func sharedPath(u Upload) swift.Path {
	return swift.Path{Account: Account, Container: "shared", Object: u.Name()}
}

// MarkShared records that a manifest under another name refers to the upload's parts. The collector then keeps them.
func (s *Store) MarkShared(ctx context.Context, u Upload) error {
	return s.overwrite(ctx, sharedPath(u), "", "application/octet-stream", s.after(swift.Timestamp{}))
}

// Shared reports whether MarkShared was called for the upload.
func (s *Store) Shared(ctx context.Context, u Upload) (bool, error) {
	_, exists, err := s.Head(ctx, sharedPath(u))
	return exists, err
}
