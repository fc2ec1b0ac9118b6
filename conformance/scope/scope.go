// Package scope confines a run to the resources that it has created, so that it is safe on a store that holds other data.
//
// Every run has a random name. An account, container, bucket, identity or key of account metadata belongs to the run if its name
// contains the run's. [Scope.Swift] and [Scope.S3] return a target whose client and connections do not send a request that could
// change anything else. That includes a request that the store ought to refuse: whether it does is what a run is there to find out.
// Reads are not restricted.
package scope

import (
	"crypto/rand"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"path"
	"strings"
	"sync"

	"apus/conformance/target"
)

// ErrWithheld is the error of a request that was not sent.
var ErrWithheld = errors.New("the request was withheld, because it could change what this run has not created")

// NeutralHost is a value for the Host header that names no account, container or bucket.
const NeutralHost = "swift.test"

// nameLength gives a run's name 60 random bits.
const nameLength = 12

// Scope is the set of resources that belong to one run.
type Scope struct {
	name    string
	claimed sync.Map // names of buckets
}

// New returns the scope of the run with the given name. If that is empty, it draws one of lower-case letters and digits.
func New(name string) *Scope {
	if name == "" {
		name = strings.ToLower(rand.Text()[:nameLength])
	}
	return &Scope{name: name}
}

// Name returns the text that the names of the run's resources must contain.
func (s *Scope) Name() string { return s.name }

// Claim adds a bucket to the scope until release is called. It is for a case that tests a particular name, and has
// made sure that no bucket has it.
func (s *Scope) Claim(bucket string) (release func()) {
	s.claimed.Store(bucket, true)
	return func() { s.claimed.Delete(bucket) }
}

// owns reports whether a name belongs to the run. Names of headers and hosts have no fixed case.
func (s *Scope) owns(name string) bool {
	return strings.Contains(strings.ToLower(name), strings.ToLower(s.name))
}

// Swift returns a copy of t that is confined to the scope. The owner must be authenticated.
func (s *Scope) Swift(t *target.Target) *target.Target {
	return confine(t, swiftRules{s, segments(t.Owner.Storage.Path)}.check)
}

// S3 returns a copy of t that is confined to the scope.
func (s *Scope) S3(t *target.Target) *target.Target { return confine(t, s.checkS3) }

// request is what the rules need to know of a request.
type request struct {
	method string
	// path is decoded, and query is not.
	path, query string
	// virtualHost is the first label of the Host header, if that is not the endpoint's address.
	virtualHost string
	header      http.Header
	body        func() ([]byte, error)
}

// newRequest describes a request to the endpoint at addr. It accepts what a lenient server would.
func newRequest(method, uri, host, addr string, header http.Header) *request {
	if absolute, ok := strings.CutPrefix(uri, "http://"); ok {
		host, uri, _ = strings.Cut(absolute, "/")
	}
	escaped, query, _ := strings.Cut(uri, "?")
	r := &request{method: method, path: unescape(escaped), query: query, header: header}
	if name := hostname(host); name != hostname(addr) && name != NeutralHost {
		r.virtualHost, _, _ = strings.Cut(name, ".")
	}
	return r
}

// rules returns an error that names what a request that is not a read could change outside the scope.
type rules func(*request) error

// apply checks a request as it is, and as a proxy that resolves dot segments would forward it.
func (check rules) apply(r *request) error {
	switch r.method {
	case http.MethodGet, http.MethodHead, http.MethodOptions:
		return nil
	}
	resolved := *r
	resolved.path = path.Clean("/" + r.path)
	for _, form := range []*request{r, &resolved} {
		if err := check(form); err != nil {
			return fmt.Errorf("%w: %w", ErrWithheld, err)
		}
	}
	return nil
}

func foreign(kind, name string) error { return fmt.Errorf("the %s %.80q", kind, name) }

func hostname(hostPort string) string { return (&url.URL{Host: hostPort}).Hostname() }

// unescape decodes percent signs, or leaves a text with an invalid one as it is.
func unescape(text string) string {
	if decoded, err := url.PathUnescape(text); err == nil {
		return decoded
	}
	return text
}

// segments returns the segments of a path that are not empty.
func segments(path string) []string {
	return strings.FieldsFunc(path, func(r rune) bool { return r == '/' })
}

// firstSegment returns the first segment of a path that is not empty, or "".
func firstSegment(path string) string {
	first, _, _ := strings.Cut(strings.TrimLeft(path, "/"), "/")
	return first
}
