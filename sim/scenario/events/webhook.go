package events

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"net/url"
	"strings"
	"sync"
	"time"

	"apus/impl/host"
	"apus/impl/s3/notification"
)

// Fault is how a webhook fails. The zero value is none.
type Fault string

// The faults.
const (
	Unavailable    Fault = "responds with 503"
	Rejects        Fault = "responds to some events with 500"
	Refuses        Fault = "refuses connections"
	Hangs          Fault = "never responds"
	LosesResponses Fault = "takes events and loses some responses"
)

// Faults returns all faults.
func Faults() []Fault { return []Fault{Unavailable, Rejects, Refuses, Hangs, LosesResponses} }

// Event is a record that a webhook has been sent.
type Event struct {
	Target, Rule, Bucket, Key string
	Name                      notification.Name
	Version, ETag, Sequencer  string
	Size                      *int
	// Tag identifies the client's request. It is empty if the record names none.
	Tag   string
	MinIO bool
	At    time.Time
	// Taken is false if the webhook has failed, so that the event must come again.
	Taken bool
}

func (e Event) String() string {
	text := fmt.Sprintf("%s %q version=%s etag=%.6s", e.Name, e.Key, e.Version, e.ETag)
	if e.Size != nil {
		text += fmt.Sprint(" size=", *e.Size)
	}
	return fmt.Sprintf("{%s sequencer=%s request=%s rule=%s}", text, e.Sequencer, e.Tag, e.Rule)
}

// Webhook is a target on the simulated network.
type Webhook struct {
	Name string
	Net  host.Net
	Addr string // ":port", and "ip:port" once it has listened
	Now  func() time.Time
	Rand *rand.Rand
	// Receive is called with each message, also if the webhook fails.
	Receive func(Event, error)

	server *http.Server // nil while it refuses connections
	mu     sync.Mutex
	fault  Fault
	// hangsIn is the bucket on whose next event the webhook hangs, or "".
	hangsIn string
	// cutsOffIn is the bucket on whose next event the webhook calls cutOff, or "".
	cutsOffIn string
	cutOff    func(senderIP string)
}

// CutOffOnce makes the webhook fail on the next event of a bucket, close its idle connections, and call cutOff with the address
// from which the event has come. That proxy has the target's lease, and must now connect again. An empty bucket cancels this.
func (h *Webhook) CutOffOnce(bucket string, cutOff func(senderIP string)) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.cutsOffIn, h.cutOff = bucket, cutOff
}

// HangOnce makes the webhook hang on the next event of a bucket, whatever it does with others.
func (h *Webhook) HangOnce(bucket string) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.hangsIn = bucket
}

// Set starts the webhook if necessary, and changes its fault. Requests that hang already go on doing so.
func (h *Webhook) Set(f Fault) error {
	h.mu.Lock()
	h.fault = f
	h.mu.Unlock()
	if f == Refuses {
		h.Close()
	}
	if f == Refuses || h.server != nil {
		return nil
	}
	ln, err := h.Net.Listen(h.Addr)
	if err != nil {
		return err
	}
	server := &http.Server{Handler: h}
	h.Addr, h.server = ln.Addr().String(), server
	go func() { _ = server.Serve(ln) }() // Close ends it
	return nil
}

// Close stops listening, and closes all connections.
func (h *Webhook) Close() {
	if h.server != nil {
		_ = h.server.Close() // a simulated listener has no errors
		h.server = nil
	}
}

// ServeHTTP implements http.Handler.
func (h *Webhook) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	body, err := io.ReadAll(r.Body)
	if err != nil { // the proxy has been killed
		return
	}
	e, err := parse(body)
	h.mu.Lock()
	fault := h.fault
	if (fault == Rejects || fault == LosesResponses) && h.Rand.IntN(3) == 0 {
		fault = ""
	}
	if err == nil && e.Bucket == h.hangsIn {
		fault, h.hangsIn = Hangs, ""
	}
	cutsOff, cutOff := err == nil && e.Bucket == h.cutsOffIn, h.cutOff
	if cutsOff {
		fault, h.cutsOffIn = Unavailable, ""
	}
	h.mu.Unlock()
	if cutsOff {
		sender, _, _ := net.SplitHostPort(r.RemoteAddr) // the server has set it
		cutOff(sender)
		closeConnections(w, r)
	}
	e.Target, e.At, e.Taken = h.Name, h.Now(), fault == "" || fault == LosesResponses
	switch h.Receive(e, err); fault {
	case Unavailable, Refuses:
		w.WriteHeader(http.StatusServiceUnavailable)
	case Rejects:
		w.WriteHeader(http.StatusInternalServerError)
	case Hangs:
		hang(r.Context())
	case LosesResponses:
		panic(http.ErrAbortHandler)
	}
}

// closeConnections closes the server's idle connections, and that of a request once it has been responded to.
func closeConnections(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Connection", "close")
	server := r.Context().Value(http.ServerContextKey).(*http.Server)
	server.SetKeepAlivesEnabled(false)
	server.SetKeepAlivesEnabled(true)
}

// hang closes the connection without a response, once the proxy has given up. One that has lost power never does.
func hang(ctx context.Context) {
	_ = host.Sleep(ctx, time.Minute)
	panic(http.ErrAbortHandler)
}

// parse decodes a message of either shape.
func parse(body []byte) (e Event, err error) {
	var m struct {
		EventName, Key string
		Records        []struct {
			EventSource, EventName string
			ResponseElements       map[string]string
			Source                 struct{ UserAgent string }
			S3                     struct {
				ConfigurationID string
				Bucket          struct{ Name string }
				Object          struct {
					Key, ETag, VersionID, Sequencer string
					Size                            *int
				}
			}
		}
	}
	if err := json.Unmarshal(body, &m); err != nil || len(m.Records) != 1 {
		return e, fmt.Errorf("the message %q does not have one record", body)
	}
	r := m.Records[0]
	o, txn := r.S3.Object, r.ResponseElements["x-amz-request-id"]
	name, isMinIO := strings.CutPrefix(r.EventName, "s3:")
	if isMinIO {
		name = strings.NewReplacer("Created:PutTagging", "Tagging:Put", "Created:DeleteTagging", "Tagging:Delete").Replace(name)
	}
	if r.Source.UserAgent == "Internal: [ILM-Expiry]" {
		name = strings.Replace(name, "ObjectRemoved", "LifecycleExpiration", 1)
	}
	e = Event{
		Rule: r.S3.ConfigurationID, Bucket: r.S3.Bucket.Name, Name: notification.Name(name), Version: o.VersionID, ETag: o.ETag,
		Sequencer: o.Sequencer, Size: o.Size, Tag: txn[strings.LastIndex(txn, "-")+1:], MinIO: isMinIO,
	}
	e.Key, err = url.QueryUnescape(o.Key)
	hasEnvelope := m.EventName == r.EventName && m.Key == e.Bucket+"/"+e.Key
	if err != nil || isMinIO != hasEnvelope || isMinIO != (r.EventSource == "minio:s3") {
		return e, fmt.Errorf("the message %q has neither Amazon's shape nor MinIO's", body)
	}
	return e, nil
}
