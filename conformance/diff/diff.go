// Package diff is a differential tester for two Swift endpoints. It generates short random
// sequences of requests, sends each sequence to both, and reports responses that differ.
//
// A sequence is plain data: its requests contain placeholders in braces, which are expanded
// for each run ({acct}, {c0}, {now+60}; see names.go). Both endpoints get the same names, and
// every run gets new ones, so responses can be compared without rewriting names and a sequence
// can be repeated at any time.
//
// Values that differ in every run (dates, transaction IDs, tokens, version IDs) are normalized
// first; see normal.go. Known differences and their reasons are listed in explain.go. Any
// other difference is a finding. Because listings lag behind writes, the sequence is then
// repeated slowly. If it still differs, it is minimized by removing requests and headers while
// the same difference remains.
//
// # Adding a request
//
// Define an op in one of the files alphabet*.go, and list it in a theme. Where the endpoints
// differ, treat Python Swift as the reference, unless it crashed or its response is demonstrably
// wrong.
package diff

import (
	"fmt"
	"slices"
	"strings"
)

// Header is one request or response header, with the letter case in which it was sent.
type Header struct{ Name, Value string }

// Request is a request whose placeholders are not yet expanded.
type Request struct {
	Method string
	// Target is the percent-encoded target of the request line.
	Target  string
	Host    string // if empty, the runner's default host name is used for both endpoints
	User    string // user whose token is sent, such as Owner
	Header  []Header
	Body    string
	Chunked bool
	// Tar, if not nil, replaces Body with an archive of these entries.
	Tar []Entry
	// Feature is the feature that the request tests, for --match and statistics.
	Feature string
}

// Entry is a file of an uploaded archive.
type Entry struct{ Name, Body string }

// Users that a request can come from.
const (
	Owner       = "owner"    // owner of the account
	Guest       = "guest"    // unprivileged user of the same account
	OtherOwner  = "stranger" // owner of another account
	Admin       = "admin"    // reseller administrator
	Anonymous   = ""         // sends no token
	ForgedToken = "forger"   // sends a token that was never issued
)

// Sequence is a list of requests that is sent to both endpoints as a unit.
type Sequence struct {
	Number int
	// Theme is the feature that most of its requests test.
	Theme string
	// Private sequences run in their own account.
	Private bool
	// Shared sequences use a container together with other sequences, and are isolated by an
	// object name prefix.
	Shared   bool
	Requests []Request
}

// Response is an endpoint's response to a request.
type Response struct {
	Status  int
	Reason  string
	Interim int // 100 if the endpoint sent 100 Continue first
	Header  []Header
	Body    string
	// Failure explains why no complete response was received.
	Failure string
	// Withheld is set if the request was not sent, because it could change what the run has not created.
	Withheld bool
}

// Get returns the value of a header, or "" if it is missing.
func (a *Response) Get(name string) string {
	for _, h := range a.Header {
		if strings.EqualFold(h.Name, name) {
			return h.Value
		}
	}
	return ""
}

// Difference is one field in which two responses differ.
type Difference struct {
	// Field is "status", "reason", "interim", "failure", "body", "case NAME"
	// or "header NAME", with NAME in lower case.
	Field string
	A, B  string
}

// Finding is a sequence whose last request gets different responses from the two endpoints.
type Finding struct {
	Key         string
	Sequence    Sequence
	A, B        []*Response
	Differences []Difference
	Count       int // sequences with the same key
}

// Get returns the value of a request header, or "" if it is missing.
func (r *Request) Get(name string) string {
	for _, h := range r.Header {
		if strings.EqualFold(h.Name, name) {
			return h.Value
		}
	}
	return ""
}

// has reports whether the request has a header, even an empty one.
func (r *Request) has(name string) bool {
	return slices.ContainsFunc(r.Header, func(h Header) bool { return strings.EqualFold(h.Name, name) })
}

// Kind returns the type of resource that the target names: account, container, object or
// other.
func (r *Request) Kind() string {
	path, _, _ := strings.Cut(r.Target, "?")
	if !strings.HasPrefix(path, "/v1/") {
		return "other"
	}
	switch strings.Count(strings.TrimSuffix(path, "/"), "/") {
	case 2:
		return "account"
	case 3:
		return "container"
	}
	return "object"
}

// key returns a string that is equal for differences that probably have the same cause.
func key(r *Request, d Difference, a, b *Response) string {
	switch {
	case !strings.HasPrefix(d.Field, "header "):
		return fmt.Sprintf("%s %s %s %d/%d", d.Field, r.Method, r.Kind(), a.Status, b.Status)
	case d.A == "":
		return fmt.Sprintf("%s only in B, %d", d.Field, b.Status)
	case d.B == "":
		return fmt.Sprintf("%s only in A, %d", d.Field, b.Status)
	}
	return fmt.Sprintf("%s %d", d.Field, b.Status)
}
