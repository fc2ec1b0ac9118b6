// Package events is the general simulation's part for S3 event notifications. It has the webhooks, and checks what they
// receive against the requests of a bucket's clients. A record's request ID says which request it describes.
//
// The checks share only the names of the events with the code under test.
package events

import (
	"fmt"
	"html"
	"slices"
	"strings"
	"sync"
	"time"

	"apus/impl/s3/notification"
	ref "apus/sim/reference"
)

// Rule is a rule of a bucket, and the times at which it applies.
type Rule struct {
	ID, Target, Prefix, Suffix string
	MinIO                      bool
	// Events holds names and groups, such as "ObjectCreated:*".
	Events []string

	// possible holds the spans in which the bucket may have had the rule, and certain those in which it must apply.
	possible, certain []span
}

// span is a time that has no end if to is zero.
type span struct{ from, to time.Time }

func isOpen(spans []span) bool { return len(spans) > 0 && spans[len(spans)-1].to.IsZero() }

// XML returns the rule as an element of a notification configuration.
func (r *Rule) XML() string {
	arn := "arn:aws:sqs:us-east-1:test:" + r.Target
	if r.MinIO {
		arn = "arn:minio:sqs::" + r.Target + ":webhook"
	}
	text := "<QueueConfiguration><Id>" + r.ID + "</Id><Queue>" + arn + "</Queue>"
	for _, pattern := range r.Events {
		text += "<Event>s3:" + pattern + "</Event>"
	}
	if r.Prefix+r.Suffix != "" {
		const filter = "<FilterRule><Name>%s</Name><Value>%s</Value></FilterRule>"
		text += fmt.Sprintf("<Filter><S3Key>"+filter+filter+"</S3Key></Filter>", "prefix", r.Prefix, "suffix", html.EscapeString(r.Suffix))
	}
	return text + "</QueueConfiguration>"
}

func (r *Rule) String() string {
	return fmt.Sprintf("{%s: %v of %q*%q to %s, MinIO's shape = %t}", r.ID, r.Events, r.Prefix, r.Suffix, r.Target, r.MinIO)
}

// selects reports whether the rule selects all of some events of a key.
func (r *Rule) selects(key string, names ...notification.Name) bool {
	for _, name := range names {
		if !r.names(string(name)) && !(r.MinIO && r.names(strings.Replace(string(name), "LifecycleExpiration", "ObjectRemoved", 1))) {
			return false
		}
	}
	return strings.HasPrefix(key, r.Prefix) && strings.HasSuffix(key, r.Suffix)
}

func (r *Rule) names(name string) bool {
	group, _, _ := strings.Cut(name, ":")
	return slices.Contains(r.Events, name) || slices.Contains(r.Events, group+":*")
}

// History holds the rules, writes and events of one bucket. Its methods may be called concurrently.
type History struct {
	Strong bool
	// CacheTime is how long the proxies of an eventual policy may ignore a new rule.
	CacheTime time.Duration
	Rules     []*Rule

	mu     sync.Mutex
	writes []*Write
	events []Event
	sizes  map[string]int // by ETag
	// exists reports that the bucket has been created, and that no request since may have deleted it.
	exists bool
	// deletions counts the requests that may have deleted the bucket.
	deletions int
	// What any request so far may have enabled.
	versioned, suspended, restores, expires bool
	segments                                []string // the keys that a manifest has named
}

// Presence says whether the object or version that a request deletes has existed.
type Presence int

// The values.
const (
	Unknown Presence = iota
	Present
	Absent
)

// Add records a request that has ended. tag is the end of its transaction ID.
func (h *History) Add(rec *ref.Record, tag string, found Presence) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.sizes == nil {
		h.sizes = map[string]int{ref.Secret().MD5: len(ref.Secret().Text)}
	}
	if (rec.Kind == ref.Put || rec.Kind == ref.UploadPart) && rec.Source == "" {
		h.sizes[ref.Generate(rec.Step, rec.Size).MD5] = rec.Size
	}
	for _, s := range rec.Segments {
		h.segments = append(h.segments, s.Key)
	}
	if rec.Result.OK() || rec.Result.Indefinite() || !h.Strong {
		h.versioned = h.versioned || rec.To.Versioning != "" || rec.To.Lock
		h.suspended = h.suspended || rec.To.Versioning == ref.Suspended
		h.restores = h.restores || rec.To.Archive == ref.Stack
		h.expires = h.expires || rec.ExpiresAfter > 0 || rec.Kind == ref.PutSetting && rec.Setting == ref.LifecycleSetting
	}
	switch {
	case rec.Kind == ref.CreateBucket && rec.Result.OK():
		h.exists = h.exists || h.deletions == 0 || h.Strong
	case rec.Kind == ref.DeleteBucket:
		h.addBucketDeletion(rec)
	case rec.Key != "":
		h.writes = append(h.writes, &Write{Record: rec, tag: tag, found: found})
	}
}

// addBucketDeletion ends the rules. In an eventual policy, one replica may accept a deletion that the others refuse.
func (h *History) addBucketDeletion(rec *ref.Record) {
	refused := !rec.Result.OK() && !rec.Result.Indefinite()
	if refused && (h.Strong || rec.Result.Status != 409) {
		return
	}
	h.exists = false
	h.deletions++
	for _, r := range h.Rules {
		if isOpen(r.certain) {
			r.certain[len(r.certain)-1].to = rec.Start
		}
		if isOpen(r.possible) && rec.Result.OK() && h.Strong {
			r.possible[len(r.possible)-1].to = rec.End
		}
	}
}

// Selecting returns the number of rules that select an upload of a key.
func (h *History) Selecting(key string) int {
	return len(slices.DeleteFunc(slices.Clone(h.Rules), func(r *Rule) bool { return !r.selects(key, notification.Put) }))
}

// Lacks reports whether the bucket exists, and may lack one of its first n rules.
func (h *History) Lacks(n int) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.exists && n > 0 && !isOpen(h.Rules[n-1].certain)
}

// Subscribe calls put with a configuration of the first n rules. put reports whether all proxies will find it.
func (h *History) Subscribe(n int, now func() time.Time, put func(xml string) bool) {
	text := ""
	h.mu.Lock()
	for _, r := range h.Rules[:n] {
		if text += r.XML(); !isOpen(r.possible) {
			r.possible = append(r.possible, span{from: now()})
		}
	}
	h.mu.Unlock()
	if !put("<NotificationConfiguration>" + text + "</NotificationConfiguration>") {
		return
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	from := now()
	if !h.Strong {
		from = from.Add(h.CacheTime)
	}
	for _, r := range h.Rules[:n] {
		if !isOpen(r.certain) {
			r.certain = append(r.certain, span{from: from})
		}
	}
}

// Receive records an event, and reports whether it differs from all earlier ones.
func (h *History) Receive(e Event) (isNew bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if slices.ContainsFunc(h.events, func(o Event) bool { return o.Taken == e.Taken && o.Target == e.Target && o.String() == e.String() }) {
		return false
	}
	h.events = append(h.events, e)
	return true
}

// taken returns the events of a key that a rule's target has accepted.
func (h *History) taken(r *Rule, key string) []Event {
	return slices.DeleteFunc(slices.Clone(h.events), func(e Event) bool { return !e.Taken || e.Rule != r.ID || e.Key != key })
}

// writesOf returns the requests that may have changed the object or the versions of a key.
func (h *History) writesOf(key string) []*Write {
	return slices.DeleteFunc(slices.Clone(h.writes), func(w *Write) bool {
		return w.Key != key || w.refused() || w.Kind == ref.PutTags || h.names(w) == nil
	})
}

// keys returns those of all requests, in order.
func (h *History) keys() (keys []string) {
	for _, w := range h.writes {
		keys = append(keys, w.Key)
	}
	slices.Sort(keys)
	return slices.Compact(keys)
}

// covers reports whether a rule must apply to a write. In a strong policy it suffices that an acknowledged one ends after the rule has begun.
// The proxy's response is on its way for some time, so that is certain only if the proxy has stored the write after that.
func (h *History) covers(r *Rule, w *Write) bool {
	from := w.Start
	if h.Strong && w.acknowledged() && w.Stored.After(from) {
		from = w.Stored
	}
	return slices.ContainsFunc(r.certain, func(s span) bool { return !from.Before(s.from) && (s.to.IsZero() || w.End.Before(s.to)) })
}
