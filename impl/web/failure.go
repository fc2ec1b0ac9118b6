package web

import (
	"net/http"
	"strings"
	"sync/atomic"
)

// Failure is a set of things that have failed while a request was served. If the request ends
// in 503, the response names them. It names no node or device, because clients must not learn
// the cluster's layout; the proxy logs those under the request's transaction ID.
type Failure uint32

// The failures.
const (
	NoSpace      Failure = 1 << iota // a storage node responded with 507
	NodeDown                         // a storage node did not respond
	NodeError                        // a storage node responded with another server error
	NodeBusy                         // a storage node's rate limit refused the request
	NoQuorum                         // too few voters of a strongly consistent policy responded
	NoRing                           // a ring is missing or does not match its policy
	CacheDown                        // memcached did not respond
	KeystoneDown                     // Keystone did not respond
)

var failureTexts = [...]struct{ code, sentence string }{
	{"no-space", "Storage devices are full or out of service."},
	{"node-down", "Storage nodes did not respond."},
	{"node-error", "Storage nodes reported errors."},
	{"node-busy", "Storage nodes are overloaded."},
	{"no-quorum", "The strongly consistent policy has no quorum."},
	{"no-ring", "The proxy has no usable ring."},
	{"cache-down", "The proxy cannot reach memcached."},
	{"keystone-down", "The proxy cannot reach Keystone."},
}

// CauseHeader lists the causes of a 503, for scripts and for responses to HEAD.
const CauseHeader = "X-Unavailable-Cause"

// Describe returns the codes of the failures for CauseHeader, and a sentence about each. A request
// that gets 503 although nothing has failed has met a concurrent write or a replica that lags.
func (f Failure) Describe() (codes, sentences string) {
	if f == 0 {
		return "unsettled", "The resource is being changed by another request, or its replicas do not agree yet."
	}
	var c, s []string
	for i, text := range failureTexts {
		if f&(1<<i) != 0 {
			c, s = append(c, text.code), append(s, text.sentence)
		}
	}
	return strings.Join(c, ", "), strings.Join(s, " ")
}

// Failures collects the failures of a request and its sub-requests. It is safe for concurrent use.
type Failures struct {
	set  atomic.Uint32
	full atomic.Pointer[string]
}

// SetFullDevice records the name of a device for which the proxy has responded with 507.
func (fs *Failures) SetFullDevice(name string) { fs.full.Store(&name) }

// FullDevice returns the name that SetFullDevice has recorded, or "unknown".
func (fs *Failures) FullDevice() string {
	if name := fs.full.Load(); name != nil {
		return *name
	}
	return unknownDrive
}

// NameFullDevice adds the device to a 507 with the standard text. Other responses stay unchanged.
func (r *Response) NameFullDevice(fs *Failures) {
	if r.Status == http.StatusInsufficientStorage && r.standard && fs.full.Load() != nil {
		named := NoStorage(fs.FullDevice())
		r.Discard()
		r.Body = named.Body
		r.SetLength(named.ContentLength)
	}
}

// Add records failures. It does nothing if the receiver is nil.
func (fs *Failures) Add(f Failure) {
	if fs != nil {
		fs.set.Or(uint32(f))
	}
}

// Load returns the failures so far.
func (fs *Failures) Load() Failure { return Failure(fs.set.Load()) }

// ExplainUnavailable adds the failures to a 503 with the standard text. Other responses stay unchanged.
func (r *Response) ExplainUnavailable(f Failure) {
	if r.Status != http.StatusServiceUnavailable || !r.standard {
		return
	}
	codes, sentences := f.Describe()
	text := strings.Replace(standardText(r.Status), "</html>", "<p>"+sentences+"</p></html>", 1)
	r.Discard()
	r.Body = Bytes(text)
	r.SetLength(int64(len(text)))
	r.Header.Set(CauseHeader, codes)
}
