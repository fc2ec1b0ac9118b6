package s3api

import (
	"bytes"
	"math"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"apus/impl/access"
	"apus/impl/client/info"
	"apus/impl/s3/accesspolicy"
	"apus/impl/s3/chunks"
	"apus/impl/s3/document"
	"apus/impl/s3/lock"
	"apus/impl/s3/s3err"
	"apus/impl/s3/tags"
	"apus/impl/swift/effect"
)

// conditionContext resolves policy condition keys for one action on one resource.
type conditionContext struct {
	call   *call
	auth   *authorizer
	effect effect.Effect
	action string
	// A policy can have hundreds of conditions on tags, which are read only once.
	existing, sent *tags.List
}

func (q *conditionContext) target() resourceRef {
	return resourceRef{q.effect.On.Bucket, q.effect.On.Key, q.effect.On.Version}
}

// value returns the request's values for a condition key of a policy, such as "s3:prefix", or nil if it has none. key is
// in lower case. The values have the form in which the operation uses them, so that a client cannot evade a condition by
// spelling a value differently.
func (q *conditionContext) value(key string) ([]string, error) {
	if values, ok, err := access.TagValues(key, q.existingTags, q.requestTags); ok {
		return values, err
	}
	switch key {
	case "s3:prefix", "s3:delimiter", "s3:max-keys":
		return q.listingValue(strings.TrimPrefix(key, "s3:")), nil
	case "s3:versionid":
		return access.VersionIDs(q.effect.On.Version, q.versionHeader)
	case "s3:x-amz-server-side-encryption":
		// Clients ask for encryption only when they create an upload, which the policy has allowed.
		if q.action == "PutObject" && q.call.query.Has("uploadId") && q.call.encrypts {
			return []string{sseS3}, nil
		}
	case "s3:if-match", "s3:if-none-match":
		return q.preconditionValue(strings.TrimPrefix(key, "s3:")), nil
	case "s3:x-amz-copy-source":
		if from := q.effect.CopyOf; from != nil {
			return []string{from.Bucket + "/" + from.Key}, nil
		}
		return nonEmpty(strings.TrimPrefix(q.call.source.bucket+"/"+q.call.source.key, "/")), nil
	}
	if name, ok := strings.CutPrefix(key, "s3:object-lock-"); ok {
		return q.lockValue(name)
	}
	if strings.HasPrefix(key, "s3:x-amz-") {
		return nonEmpty(q.call.header.Get(strings.TrimPrefix(key, "s3:"))), nil // operations ignore an empty one
	}
	if values, ok, err := accesspolicy.ClientValue(key, q.call.identity().Principal, q.call.client, q.call.clock.Now()); ok {
		return values, err
	}
	return q.call.signatureValue(key), nil
}

// listingValue returns the value of prefix, delimiter or max-keys for a listing. It returns nil if the operation ignores
// that parameter, which then must not satisfy a condition. max-keys is normalized, so "+010" becomes "10".
func (q *conditionContext) listingValue(name string) []string {
	if q.effect.Listing != nil {
		return q.effect.Listing[name]
	} else if !strings.HasPrefix(q.action, "ListBucket") || name == "max-keys" && q.action == "ListBucketMultipartUploads" {
		return nil
	}
	if n, err := strconv.ParseInt(q.call.query.Get(name), 10, 64); name == "max-keys" && err == nil {
		return []string{strconv.FormatInt(n, 10)}
	}
	return q.call.query[name] // one at most
}

// preconditionValue returns the value of the header name, "if-match" or "if-none-match", for the condition key of that
// name. Policies require If-None-Match to prevent overwrites, which only "*" does. In a write, any other value of that
// header therefore counts as absent.
func (q *conditionContext) preconditionValue(name string) []string {
	value, method := q.call.header.Get(name), q.call.client.Method
	switch {
	case method == http.MethodGet || method == http.MethodHead:
	case name == "if-none-match" && value != "*":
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

// signatureValue returns the values of the keys that describe the request's signature.
func (c *call) signatureValue(key string) []string {
	if c.unsignedAccount != "" {
		return nil
	}
	switch {
	case key == "s3:signatureversion" && c.sig.Version == 4:
		return []string{"AWS4-HMAC-SHA256"}
	case key == "s3:signatureversion":
		return []string{"AWS"}
	case key == "s3:signatureage" && !c.sig.Time.IsZero():
		return []string{strconv.FormatInt(c.clock.Now().Sub(c.sig.Time).Milliseconds(), 10)}
	case key == "s3:authtype" && c.sig.Presigned:
		return []string{"REST-QUERY-STRING"}
	case key == "s3:authtype" && c.client.Method == http.MethodPost && c.client.Header.Get("Authorization") == "":
		return []string{"POST"}
	case key == "s3:authtype":
		return []string{"REST-HEADER"}
	case key == "s3:x-amz-content-sha256":
		return nonEmpty(c.header.Get("X-Amz-Content-Sha256"))
	}
	return nil
}

// reader returns a copy of the call that may read the target's metadata whatever the client's rights are.
func (q *conditionContext) reader() *call {
	own := *q.call
	own.trusted, own.bucket, own.key = true, q.effect.On.Bucket, q.effect.On.Key
	return &own
}

// existingTags returns the current tags of the target, for s3:ExistingObjectTag. A missing object has none. The tags are
// recorded in c.authorizedBy, so that the operation fails if it then reads an object with other tags.
func (q *conditionContext) existingTags() (tags.List, error) {
	c, target := q.call, q.target()
	if q.existing != nil {
		return *q.existing, nil
	} else if target.key == "" {
		return nil, nil
	}
	c.authorizedBy.usedTags.Store(true)
	reader, stored := q.reader(), ""
	reader.readsTags = true
	if head, err := reader.headVersion(target.key, withoutSegments(target.versionQuery())); err == nil {
		stored = chunks.Join(head.Header, objectTags)
	} else if hasErrorCode(err, s3err.AccessDenied) { // a symlink leads to an object that the client may not read
		return nil, accesspolicy.ErrUnknown
	} else if !hasErrorCode(err, s3err.NoSuchKey) {
		return nil, err
	}
	// The tags are recorded only for the objects that the operation may read itself: its own key and the source of a copy,
	// but not segments or the keys of DeleteObjects.
	remember := c.client.Method != http.MethodPost && (target.key == c.key || target == q.auth.copySource)
	if err := c.authorizedBy.compare(objectField{target, objectTags}, stored, remember); err != nil {
		return nil, err
	}
	q.existing = new(tags.Decode(stored))
	return *q.existing, nil
}

// versionHeader returns the header of the response to a HEAD of a version of the target, which need not exist.
// [access.VersionIDs] needs it to find both IDs of a null version.
func (q *conditionContext) versionHeader(id string) (http.Header, error) {
	c := q.reader()
	r := c.request(http.MethodHead, c.bucket, c.key)
	r.SetQuery(url.Values{"version-id": {id}, "symlink": {"get"}, "multipart-manifest": {"get"}})
	r.Header.Set("X-Newest", "true")
	info.RequireMajority(r)
	resp := c.next.Serve(c.ctx, r)
	resp.Discard()
	if !resp.OK() && resp.Status != http.StatusNotFound && resp.Status != http.StatusBadRequest { // 400 if the bucket has no versioning
		return nil, s3err.ServiceUnavailable.WithReason("version")
	}
	return resp.Header, nil
}

// requestTags returns the tags that the request would set.
func (q *conditionContext) requestTags() (tags.List, error) {
	switch {
	case q.sent != nil:
		return *q.sent, nil
	case q.auth.formTags != nil:
		return q.auth.formTags, nil
	case q.call.query.Has("tagging") && q.call.client.Method == http.MethodPut && q.effect.On.Key != "":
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

// lockValue returns the values of the condition key "s3:object-lock-" + name, which describes the requested lock. The lock
// is in the request's headers, or in the body of PutObjectRetention and PutObjectLegalHold.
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
	// The only other key is remaining-retention-days.
	at, err := time.Parse(time.RFC3339, until)
	if err != nil {
		return nil, nil // no date was requested
	}
	days := math.Ceil(float64(at.Unix()-q.call.clock.Now().Unix()) / (24 * 60 * 60)) // a time.Duration ends at 292 years
	return []string{strconv.FormatFloat(days, 'f', 0, 64)}, nil
}
