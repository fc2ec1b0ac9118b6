package s3api

import (
	"bytes"
	"math"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"apus/impl/middleware/s3api/document"
	"apus/impl/middleware/s3api/lock"
	"apus/impl/middleware/s3api/policy"
	"apus/impl/middleware/s3api/s3err"
	"apus/impl/middleware/s3api/tags"
)

// conditionContext resolves policy condition keys for one action on one resource.
type conditionContext struct {
	call     *call
	formTags tags.List // of a POST upload
	target   resourceRef
	action   string
	tags     map[string]string // the object's existing tags; nil until loaded
	// remembersTags is set if the operation may read the target: not for segments, or the keys of DeleteObjects.
	remembersTags bool
	unnamed       bool // aws:userid and aws:PrincipalAccount are absent; see forgetAnonymous
	// A policy can have hundreds of conditions on one body, which is parsed only once.
	known map[string][]string // values by condition key
	sent  *tags.List
}

// value returns the values of a condition key.
func (q *conditionContext) value(key string) ([]string, error) {
	if values, ok := q.known[key]; ok {
		return values, nil
	}
	values, err := q.lookUp(key)
	if err != nil {
		return nil, err
	}
	if q.known == nil {
		q.known = map[string][]string{}
	}
	q.known[key] = values
	return values, nil
}

// forgetAnonymous makes the keys that name an anonymous client absent. It reports whether a policy has used one.
func (q *conditionContext) forgetAnonymous() (used bool) {
	for key := range q.known {
		if policy.NamesAnonymous(key) && q.call.requester().principal().Key == "" {
			q.known[key], used = nil, true
		}
	}
	q.unnamed = used
	return used
}

// lookUp returns the values of a condition key in the form in which the operation uses them.
func (q *conditionContext) lookUp(key string) ([]string, error) {
	if tag, ok := strings.CutPrefix(key, policy.ExistingTag); ok {
		return q.existingTag(tag)
	}
	if tag, ok := strings.CutPrefix(key, policy.RequestTag); ok {
		list, err := q.requestTags()
		return valuesOf(list, func(t tags.Tag) (string, bool) { return t.Value, t.Key == tag }), err
	}
	switch key {
	case "s3:requestobjecttagkeys":
		list, err := q.requestTags()
		return valuesOf(list, func(t tags.Tag) (string, bool) { return t.Key, true }), err
	case "s3:prefix", "s3:delimiter", "s3:max-keys":
		return q.listingValue(strings.TrimPrefix(key, "s3:")), nil
	case "s3:versionid":
		return q.versionIDs()
	case "s3:x-amz-server-side-encryption":
		// Clients ask for encryption only when they create an upload, which the policy has allowed.
		if q.action == "PutObject" && q.call.query.Has("uploadId") && q.call.encrypts {
			return []string{sseS3}, nil
		}
	case "s3:if-match", "s3:if-none-match":
		return q.preconditionValue(strings.TrimPrefix(key, "s3:")), nil
	case "s3:x-amz-copy-source":
		return nonEmpty(strings.TrimPrefix(q.call.source.bucket+"/"+q.call.source.key, "/")), nil
	}
	if name, ok := strings.CutPrefix(key, "s3:object-lock-"); ok {
		return q.lockValue(name)
	}
	if strings.HasPrefix(key, "s3:x-amz-") {
		return nonEmpty(q.call.header.Get(strings.TrimPrefix(key, "s3:"))), nil // operations ignore an empty one
	}
	return q.clientValue(key), nil
}

// listingValue returns a parameter of a listing. Other operations ignore such parameters.
func (q *conditionContext) listingValue(name string) []string {
	if !strings.HasPrefix(q.action, "ListBucket") || name == "max-keys" && q.action == "ListBucketMultipartUploads" {
		return nil
	}
	if n, err := strconv.ParseInt(q.call.query.Get(name), 10, 64); name == "max-keys" && err == nil {
		return []string{strconv.FormatInt(n, 10)}
	}
	return q.call.query[name] // one at most
}

// preconditionValue returns If-Match or If-None-Match, unless it would not protect the object from a write.
func (q *conditionContext) preconditionValue(name string) []string {
	value, method := q.call.header.Get(name), q.call.client.Method
	switch {
	case method == http.MethodGet || method == http.MethodHead:
	case name == "if-none-match" && value != "*":
		return nil
	case method == http.MethodPost && strings.HasPrefix(q.action, "DeleteObject"), // these operations ignore the headers
		slices.ContainsFunc([]string{"tagging", "acl", "retention", "legal-hold"}, q.call.query.Has):
		return nil
	}
	return nonEmpty(value)
}

// nonEmpty returns value as a list, or nil if it is empty.
func nonEmpty(value string) []string {
	if value == "" {
		return nil
	}
	return []string{value}
}

func valuesOf(list tags.List, of func(tags.Tag) (string, bool)) (out []string) {
	for _, t := range list {
		if v, ok := of(t); ok {
			out = append(out, v)
		}
	}
	return out
}

// clientValue returns the values of keys that describe the client and its connection.
func (q *conditionContext) clientValue(key string) []string {
	principal, now := q.call.requester().principal(), q.call.clock.Now()
	if principal.Key == "" && policy.NamesAnonymous(key) && !q.unnamed {
		return []string{policy.Anonymous}
	}
	if values, ok := policy.ClientValue(key, principal, q.call.client, now); ok {
		return values
	}
	return q.signatureValue(key, now)
}

func (q *conditionContext) signatureValue(key string, now time.Time) []string {
	if q.call.unsignedAccount != "" {
		return nil
	}
	switch {
	case key == "s3:signatureversion" && q.call.sig.Version == 4:
		return []string{"AWS4-HMAC-SHA256"}
	case key == "s3:signatureversion":
		return []string{"AWS"}
	case key == "s3:signatureage" && !q.call.sig.Time.IsZero():
		return []string{strconv.FormatInt(now.Sub(q.call.sig.Time).Milliseconds(), 10)}
	case key == "s3:authtype" && q.call.sig.Presigned:
		return []string{"REST-QUERY-STRING"}
	case key == "s3:authtype" && q.call.client.Method == http.MethodPost && q.call.client.Header.Get("Authorization") == "":
		return []string{"POST"}
	case key == "s3:authtype":
		return []string{"REST-HEADER"}
	}
	return nil
}

// existingTag returns the current value of an object's tag.
func (q *conditionContext) existingTag(name string) ([]string, error) {
	if q.target.key == "" {
		return nil, nil
	}
	if q.call.authorizedBy.usedTags.Store(true); q.tags == nil {
		own := *q.call
		own.trusted, own.readsTags, own.bucket, own.key = true, true, q.target.bucket, q.target.key
		query := url.Values{}
		if q.target.version != "" {
			query.Set("version-id", q.target.version)
		}
		stored := ""
		if head, err := own.headVersion(q.target.key, withoutSegments(query)); err == nil {
			stored = joinHeaderChunks(head.Header, objectTags)
		} else if !hasErrorCode(err, s3err.NoSuchKey) {
			return nil, err
		}
		if err := q.call.authorizedBy.compare(objectField{q.target, objectTags}, stored, q.remembersTags); err != nil {
			return nil, err
		}
		q.tags = map[string]string{}
		for _, t := range tags.Decode(stored) {
			q.tags[t.Key] = t.Value
		}
	}
	if value, ok := q.tags[name]; ok {
		return []string{value}, nil
	}
	return nil, nil
}

// requestTags returns the tags that the request would set.
func (q *conditionContext) requestTags() (tags.List, error) {
	switch {
	case q.sent != nil:
		return *q.sent, nil
	case q.formTags != nil:
		return q.formTags, nil
	case q.call.query.Has("tagging") && q.call.client.Method == http.MethodPut && q.target.key != "":
		text, err := q.peekDocument(maxTagging)
		if err != nil {
			return nil, err
		}
		list, err := tags.Parse(text, tags.MaxPerObject)
		if err == nil {
			q.sent = &list
		}
		return list, err
	case q.call.header.Get(tagHeader) != "":
		return tags.FromHeader(q.call.header.Get(tagHeader))
	}
	return nil, nil
}

// peekDocument reads the request body and restores it for the operation to read again.
func (q *conditionContext) peekDocument(limit int64) ([]byte, error) {
	text, err := q.call.readDocument(limit)
	q.call.client.Body = bytes.NewReader(text)
	return text, err
}

// lockValue returns the values of keys that describe the requested object lock.
func (q *conditionContext) lockValue(name string) ([]string, error) {
	mode, until, hold := q.call.header.Get(lockModeHeader), q.call.header.Get(lockUntilHeader), q.call.header.Get(lockHoldHeader)
	writes := q.call.client.Method == http.MethodPut
	if writes && q.call.query.Has("retention") {
		text, err := q.peekDocument(maxSettings)
		if err != nil {
			return nil, err
		}
		r, err := lock.Parse(text, q.call.clock.Now())
		if err != nil {
			return nil, err
		}
		shown := lock.Document(r)
		mode, until = shown.Mode, shown.Until
	}
	if writes && q.call.query.Has("legal-hold") {
		text, err := q.peekDocument(maxSettings)
		if err != nil {
			return nil, err
		}
		doc, err := document.Parse(text, "LegalHold")
		if err != nil {
			return nil, err
		}
		hold = doc.TrimmedValue("Status")
	}
	switch name {
	case "mode":
		return nonEmpty(mode), nil
	case "retain-until-date":
		return nonEmpty(until), nil
	case "legal-hold":
		return nonEmpty(hold), nil
	}
	at, err := time.Parse(time.RFC3339, until)
	if err != nil {
		return nil, nil // no date was requested
	}
	days := math.Ceil(float64(at.Unix()-q.call.clock.Now().Unix()) / (24 * 60 * 60)) // a time.Duration ends at 292 years
	return []string{strconv.FormatFloat(days, 'f', 0, 64)}, nil
}
