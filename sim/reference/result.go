package reference

import (
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"time"
)

// Field names a value in a response.
type Field string

// The fields.
const (
	ETag      Field = "etag"
	VersionID Field = "version"
	Length    Field = "length"
	Total     Field = "total" // the length of the whole object, in Content-Range
	Metadata  Field = "metadata"
	Type      Field = "type"
	Retention Field = "retention"
	Checksum  Field = "checksum" // its algorithm
	LegalHold Field = "hold"
	Value     Field = "value" // a setting or tags
	Count     Field = "count" // of the objects in a bucket
	Bytes     Field = "bytes" // in a bucket
)

// Result is a response. As an expectation it has only what is specified.
type Result struct {
	Status int    // 0 if there was no response; an expected 200 stands for any success
	Code   string // of an S3 error
	Fields map[Field]string
	Body   *string
	// Truncated reports that the body ended early. In an expectation it permits that, and an
	// error instead of the response.
	Truncated bool
	Listing   *Listing
	// Timestamp is the X-Timestamp of a read. No rule predicts it.
	Timestamp string
}

// Listing holds all pages of a listing.
type Listing struct{ Entries []Entry }

// Entry is an entry of a listing. In an expectation, ID, ETag and Size may be empty.
type Entry struct {
	Key, ID, ETag, Size string
	Marker, Latest      bool
}

// Health is how the cluster was affected during a request.
type Health int

// The degrees of health.
const (
	Healthy Health = iota
	// Impaired means that at most one replica of anything fails.
	Impaired
	// Degraded means that a majority may fail, so that handoff nodes count towards a write quorum.
	Degraded
)

// Record is an operation that was executed.
type Record struct {
	Op
	Result     Result
	Txn        string    // the transaction ID of the response, for the timeline
	Start, End time.Time // on the clients' wall clock, which the proxies share
	Health     Health
	// Interrupted reports a fault that can end the request in any state of health: a sub-request
	// or the proxy failed, or the client disconnected.
	Interrupted bool
	// Clean reports that the interruption was a sub-request that failed as a whole. It has
	// reached all of its replicas or none.
	Clean bool
	// Abandoned reports that the interruption was only a client that disconnected. The proxy
	// then finishes a change that it has begun.
	Abandoned bool
	// Handoffs reports that no primary has stored an upload of the request.
	Handoffs bool
	// RowQueued reports that all container updates of the request have failed, and await the object-updater.
	RowQueued bool
	// RowOnMinority reports that only a minority of the versions container's replicas has the row of the request's
	// version, because one has failed and another lacks the container.
	RowOnMinority bool
	// Delayed reports that a sub-request was held up.
	Delayed bool
	// Synced reports a read of a copy that container sync has made. If the replicas differed then, its content
	// type can stay out of date, because only the timestamp of the metadata is sent.
	Synced bool
	// Effect is what the storage servers have done for a write whose client got no definite response.
	Effect Effect
	// Stamp, unless it is 0, is the timestamp under which the storage servers got a write. It decides the
	// order of overlapping writes of a key.
	Stamp int64
	// Form reports an upload that was sent as PostObject.
	Form bool
	// Stored, unless it is zero, is when the first write of the key has reached an object server.
	Stored time.Time
}

// Effect is what an observer of the storage servers knows about a write.
type Effect int

// The effects.
const (
	Unknown Effect = iota
	// Discarded means that no server has stored anything.
	Discarded
	// Stored means that the write has a single step, which a server has acknowledged. Repair spreads it.
	Stored
)

// splitsReplicas reports whether the replicas may differ after the request.
func (r *Record) splitsReplicas() bool {
	return r.Health != Healthy || !r.Kind.Reads() && !r.Clean && (r.Interrupted || r.Result.Indefinite())
}

// Malformed is the status of a response that the client cannot use. Its code names the reason.
const Malformed = http.StatusTeapot

// anyStatus is the expectation of a response that is not specified.
const anyStatus = -1

func unspecified() Result      { return Result{Status: anyStatus} }
func status(code int) Result   { return Result{Status: code} }
func success() Result          { return Result{Status: http.StatusOK, Fields: map[Field]string{}} }
func notFound() Result         { return status(http.StatusNotFound) }
func forbidden() Result        { return status(http.StatusForbidden) }
func badRequest() Result       { return status(http.StatusBadRequest) }
func conflict() Result         { return status(http.StatusConflict) }
func listing(e []Entry) Result { return Result{Status: http.StatusOK, Listing: &Listing{e}} }

func (r Result) with(f Field, value any) Result {
	r.Fields[f] = fmt.Sprint(value)
	return r
}

// OK reports whether the status is a success.
func (r Result) OK() bool { return r.Status/100 == 2 }

// Indefinite reports whether the request may or may not have taken effect.
func (r Result) Indefinite() bool {
	return r.Status == 0 || r.Status == http.StatusRequestTimeout || r.Code == "RequestTimeout" ||
		r.Status >= 499 && r.Status != http.StatusNotImplemented
}

// class maps statuses that the model does not distinguish to one of them.
func class(code int) int {
	switch {
	case code == http.StatusUnauthorized:
		return http.StatusForbidden
	case code/100 == 2 && code != http.StatusPartialContent:
		return http.StatusOK
	}
	return code
}

// matches reports whether the response of a record meets the expectation r.
func (r Result) matches(rec *Record) bool {
	got := rec.Result
	switch {
	case r.Status == anyStatus, r.Truncated && !got.OK():
		return true
	case class(r.Status) != class(got.Status):
		return false
	}
	for f, want := range r.Fields {
		if value, known := got.Fields[f]; value != want && (known || f != Length || !got.Truncated) { // several ranges that break off have no length
			return false
		}
	}
	if r.Listing != nil {
		return got.Listing != nil && slices.EqualFunc(r.Listing.Entries, got.Listing.Entries, Entry.matches)
	}
	switch {
	case r.Body == nil:
		return true
	case got.Body == nil:
		return false
	case got.Truncated:
		return (r.Truncated || rec.Interrupted || rec.Health != Healthy) && strings.HasPrefix(*r.Body, *got.Body)
	}
	return *r.Body == *got.Body
}

func (e Entry) matches(got Entry) bool {
	same := func(want, got string) bool { return want == "" || want == got }
	return e.Key == got.Key && e.Marker == got.Marker && e.Latest == got.Latest &&
		same(e.ID, got.ID) && same(e.ETag, got.ETag) && same(e.Size, got.Size)
}

// String formats the result as one line.
func (r Result) String() string {
	if r.Status == 0 {
		return "no response"
	}
	words := strings.Fields(fmt.Sprint(r.Status, " ", r.Code))
	for _, f := range slices.Sorted(maps.Keys(r.Fields)) {
		if value := r.Fields[f]; f == ETag && value != "" {
			words = append(words, fmt.Sprintf("%s=%.6s", f, value))
		} else if value != "" {
			words = append(words, fmt.Sprintf("%s=%s", f, value))
		}
	}
	if r.Body != nil {
		words = append(words, fmt.Sprintf("body=%.12q(%d bytes)", *r.Body, len(*r.Body)))
	}
	if r.Truncated {
		words = append(words, "truncated")
	}
	if r.Listing != nil {
		words = append(words, fmt.Sprint(r.Listing.Entries))
	}
	return strings.Join(words, " ")
}

// String formats the entry briefly.
func (e Entry) String() string {
	text := strings.TrimSpace(fmt.Sprintf("%q %s %.6s %s", e.Key, e.ID, e.ETag, e.Size))
	if e.Marker {
		text += " marker"
	}
	if e.Latest {
		text += " latest"
	}
	return "{" + text + "}"
}

// String formats the request and its response as one line.
func (r *Record) String() string { return fmt.Sprintf("#%d %v → %v", r.Step, r.Op, r.Result) }
