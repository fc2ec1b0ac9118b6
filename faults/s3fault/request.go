package s3fault

import (
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strings"
)

// Target is what a request asks of the store.
type Target struct {
	// Operation is the name in Amazon's API reference. For any other request, it is the method and the path.
	Operation string `json:"operation"`
	Bucket    string `json:"bucket,omitempty"`
	Key       string `json:"key,omitempty"`
}

// String returns a text such as "PutObject photos/cat.jpg".
func (t Target) String() string {
	switch {
	case t.Bucket == "":
		return t.Operation
	case t.Key == "":
		return t.Operation + " " + t.Bucket
	}
	return t.Operation + " " + t.Bucket + "/" + t.Key
}

// isAction reports whether the request is one of IAM, whose body names the action.
func (t Target) isAction() bool { return t.Operation == "POST /" }

// Recognize returns the target of a request. Below localhost and the domains, the host name contains the bucket.
func Recognize(req *http.Request, domains []string) Target {
	other := Target{Operation: req.Method + " " + req.URL.Path}
	t := Target{Bucket: bucketInHost(req, domains), Key: strings.TrimPrefix(req.URL.Path, "/")}
	if t.Bucket == "" {
		if isForSwift(req) {
			return other
		}
		t.Bucket, t.Key, _ = strings.Cut(t.Key, "/")
	}
	query := req.URL.Query()
	for _, o := range operations {
		if o.method == req.Method && o.scope == t.scope() && o.isSelectedBy(query, req.Header) {
			t.Operation = o.name
			return t
		}
	}
	return other
}

func bucketInHost(req *http.Request, domains []string) (bucket string) {
	host := req.Host
	if host == "" { // a client may leave it to the URL
		host = req.URL.Host
	}
	if name, _, err := net.SplitHostPort(host); err == nil {
		host = name
	}
	host = strings.ToLower(host)
	for _, domain := range slices.Concat(domains, []string{"localhost"}) {
		domain = strings.ToLower(domain)
		if host == domain {
			return ""
		}
		// One domain may be below another. The longer one counts.
		if name, ok := strings.CutSuffix(host, "."+domain); ok && (bucket == "" || len(name) < len(bucket)) {
			bucket = name
		}
	}
	return bucket
}

func isSigned(req *http.Request) bool {
	query := req.URL.Query()
	return strings.HasPrefix(req.Header.Get("Authorization"), "AWS") || query.Has("X-Amz-Credential") || query.Has("AWSAccessKeyId")
}

func isForSwift(req *http.Request) bool {
	first, _, _ := strings.Cut(strings.TrimPrefix(req.URL.Path, "/"), "/")
	return slices.Contains([]string{"v1", "v1.0", "auth"}, first) && !isSigned(req)
}

// isProbe reports whether a request asks about the server itself. A test that waits for the server must not meet faults.
func isProbe(req *http.Request) bool {
	path := req.URL.Path
	return (path == "/healthcheck" || path == "/info" || strings.HasPrefix(path, "/minio/health/")) && !isSigned(req)
}

func isRead(method string) bool {
	return method == http.MethodGet || method == http.MethodHead || method == http.MethodOptions
}

// The groups of operations. They also include requests that are not S3's.
const (
	reads  = "reads"
	writes = "writes"
)

// selects reports whether the operations, the bucket and the key of the rule match a request.
func (r *Rule) selects(method string, t Target) bool {
	if r.Bucket != "" && (t.Bucket == "" || !matches(r.Bucket, t.Bucket)) {
		return false
	}
	if r.Key != "" && (t.Key == "" || !matches(r.Key, t.Key)) {
		return false
	}
	return slices.ContainsFunc(r.Operations, func(pattern string) bool { return includes(pattern, method, t.Operation) })
}

// includes reports whether a name, a pattern or a group of operations includes an operation.
func includes(pattern, method, operation string) bool {
	switch pattern {
	case reads:
		return isRead(method)
	case writes:
		return !isRead(method)
	case "*":
		return true
	}
	isS3 := !strings.Contains(operation, " ")
	return isS3 && matches(pattern, operation)
}

// matches reports whether text matches a pattern in which * stands for any text, slashes included, and ? for one character.
func matches(pattern, text string) bool {
	p, t := []rune(pattern), []rune(text)
	i, j := 0, 0
	afterStar, starEnd := -1, 0 // the position after the last *, and the end of the text that it covers
	for j < len(t) {
		switch {
		case i < len(p) && p[i] == '*':
			i++
			afterStar, starEnd = i, j
		case i < len(p) && (p[i] == '?' || p[i] == t[j]):
			i, j = i+1, j+1
		case afterStar >= 0:
			starEnd++
			i, j = afterStar, starEnd
		default:
			return false
		}
	}
	return strings.Trim(string(p[i:]), "*") == ""
}

// checkOperation returns an error unless a name or pattern selects some operation.
func checkOperation(pattern string) error {
	if pattern == reads || pattern == writes {
		return nil
	}
	if pattern == "" {
		return errors.New("an operation is missing beside a comma; write the list without spaces, as in PutObject,GetObject")
	}
	for _, o := range operations {
		if matches(pattern, o.name) {
			return nil
		}
		if strings.EqualFold(strings.NewReplacer("_", "", "-", "").Replace(pattern), o.name) {
			return fmt.Errorf("%q is not an operation; write %s", pattern, o.name)
		}
	}
	return fmt.Errorf("%q is not an operation; use a name from Amazon's API reference such as PutObject, "+
		"a pattern such as List*, %s, %s or *", pattern, reads, writes)
}

// checkCanFire returns an error if the rule can fire for none of the operations that a name or pattern includes.
func (r *Rule) checkCanFire(pattern string) error {
	var reason string
	for _, o := range operations {
		if !includes(pattern, o.method, o.name) {
			continue
		}
		if reason = r.obstacle(o); reason == "" {
			return nil
		}
	}
	return fmt.Errorf("the rule can never fire for %s: %s", pattern, reason)
}

// obstacle returns why the rule cannot fire for an operation, with a remedy, or the empty string.
func (r *Rule) obstacle(o operation) string {
	switch {
	case r.Key != "" && o.scope != object:
		return "its URL has no key; remove key=, or give the operation a rule of its own"
	case r.Bucket != "" && o.scope == service:
		return "its URL has no bucket; remove bucket=, or give the operation a rule of its own"
	case r.Effect == Truncate && r.After && !o.hasResponseBody():
		return `its response has no body; write "cut after" instead`
	case r.Effect == Truncate && !r.After && !o.hasRequestBody():
		return `its request has no body; write "cut before" instead, or "truncate after" for a download`
	}
	return ""
}

// scope is what the path of a request names.
type scope int

const (
	service scope = iota
	bucket
	object
)

func (t Target) scope() scope {
	switch {
	case t.Bucket == "":
		return service
	case t.Key == "":
		return bucket
	}
	return object
}

// operation says how to recognize an operation.
type operation struct {
	name, method string
	scope        scope
	// needs are the query parameters that the request has, separated by spaces. A name with a colon is a header.
	needs string
}

func (o operation) isCopy() bool { return strings.Contains(o.needs, "x-amz-copy-source:") }

// hasRequestBody reports whether the operation's request can have a body.
func (o operation) hasRequestBody() bool {
	return (o.method == http.MethodPut || o.method == http.MethodPost) && !o.isCopy()
}

// hasResponseBody reports whether the operation's response can have a body if it succeeds.
func (o operation) hasResponseBody() bool {
	return o.method == http.MethodGet || o.method == http.MethodPost || o.isCopy()
}

func (o operation) isSelectedBy(query url.Values, header http.Header) bool {
	for need := range strings.FieldsSeq(o.needs) {
		name, isHeader := strings.CutSuffix(need, ":")
		// A presigned URL may carry a header as a parameter.
		if !query.Has(name) && !(isHeader && header.Get(name) != "") {
			return false
		}
	}
	return true
}
