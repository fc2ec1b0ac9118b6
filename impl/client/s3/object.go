package s3

import (
	"bytes"
	"cmp"
	"context"
	"encoding/xml"
	"fmt"
	"io"
	"maps"
	"mime"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"apus/impl/s3/replication"
)

// Object is what the header of a GET or HEAD says about a version.
type Object struct {
	Version
	// Header is that of the response, unchanged.
	Header http.Header
	// Metadata holds the content headers and the user's metadata, as a PUT sends them.
	Metadata http.Header
	// Lock is empty, and HasTags false, if the store or the client's rights omit their headers.
	Lock    Lock
	HasTags bool
	// KMS reports that it is encrypted with a key service, so that its ETag is no checksum.
	KMS bool
	// HasID reports that the response has named another version than the null one.
	HasID bool
	// TagsHistory and HoldHistory are the headers of package replication. They are empty unless the store has sent them.
	TagsHistory, HoldHistory string
	// Private reports that the ACL of its bucket does not open it. Only apus says so, and only to replication.
	Private bool
}

// Lock is the retention and the legal hold of a version.
type Lock struct {
	Retention
	Hold bool
}

// Retention is a period of Object Lock, or none if it has no mode.
type Retention struct {
	Mode string
	// Until is in Unix seconds, rounded up.
	Until int64
}

const metaPrefix = "X-Amz-Meta-"

func objectOf(v Version, resp *http.Response) *Object {
	h := resp.Header
	o := &Object{Version: v, Header: h, Metadata: metadataOf(h), KMS: usesKMS(h)}
	modified, _ := http.ParseTime(h.Get("Last-Modified")) // a store that omits it has none to keep
	o.ETag, o.Size, o.Modified = strings.Trim(h.Get("Etag"), `"`), resp.ContentLength, max(0, modified.Unix())
	o.HasID = cmp.Or(h.Get("X-Amz-Version-Id"), "null") != "null"
	o.TagsHistory, o.HoldHistory = h.Get(replication.TagsHistoryHeader), h.Get(replication.HoldHistoryHeader)
	o.Private = h.Get(replication.ACLHeader) == "private"
	o.HasTags = cmp.Or(h.Get("X-Amz-Tagging-Count"), "0") != "0"
	until, _ := time.Parse(time.RFC3339, h.Get("X-Amz-Object-Lock-Retain-Until-Date")) // zero if absent
	o.Lock = Lock{retentionOf(h.Get("X-Amz-Object-Lock-Mode"), until), h.Get("X-Amz-Object-Lock-Legal-Hold") == "ON"}
	return o
}

func usesKMS(h http.Header) bool {
	return strings.HasPrefix(h.Get("X-Amz-Server-Side-Encryption"), "aws:kms")
}

func retentionOf(mode string, until time.Time) Retention {
	if mode == "" {
		return Retention{}
	}
	return Retention{strings.ToUpper(mode), until.Add(time.Second - 1).Unix()}
}

// metadataOf returns an object's metadata in a form that does not depend on the store.
func metadataOf(h http.Header) http.Header {
	kept := http.Header{"Content-Type": {"binary/octet-stream"}}
	for name, values := range h {
		value := strings.Join(values, ",")
		switch {
		case name == "Content-Encoding": // some stores keep the framing of the upload
			codings := slices.DeleteFunc(strings.Split(value, ","), func(c string) bool { return strings.TrimSpace(c) == "aws-chunked" })
			value = strings.TrimSpace(strings.Join(codings, ","))
		case strings.HasPrefix(name, metaPrefix):
		case !slices.Contains([]string{"Cache-Control", "Content-Disposition", "Content-Language", "Content-Type", "Expires"}, name):
			continue
		}
		if value != "" {
			kept[name] = []string{value}
		}
	}
	return kept
}

// SameMetadata reports whether two objects have the same metadata. Stores differ in whether they return text in MIME's encoding.
func SameMetadata(a, b *Object) bool {
	decoded := func(value string) string {
		text, err := new(mime.WordDecoder).DecodeHeader(value)
		if err != nil {
			return value
		}
		return text
	}
	return maps.EqualFunc(a.Metadata, b.Metadata, func(x, y []string) bool { return decoded(x[0]) == decoded(y[0]) })
}

// Head reads the header of a version or, if v has no key, that of the bucket.
func (b *Bucket) Head(ctx context.Context, v Version) (*Object, error) {
	resp, err := b.do(ctx, request{method: http.MethodHead, key: v.Key, query: v.readQuery()})
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close() // it is empty
	return objectOf(v, resp), nil
}

// Piece selects a part of an object by its number, or some of its bytes. The zero value is the whole object.
type Piece struct {
	Part           int
	Offset, Length int64
}

// Get opens a piece of a version, whose size is that of the result. It fails with 412 if the version no longer has its ETag.
func (b *Bucket) Get(ctx context.Context, v Version, p Piece) (*Object, io.ReadCloser, error) {
	r := request{method: http.MethodGet, key: v.Key, query: v.readQuery(), header: http.Header{}}
	if v.ETag != "" {
		r.header.Set("If-Match", `"`+v.ETag+`"`)
	}
	if p.Part > 0 {
		r.query.Set("partNumber", strconv.Itoa(p.Part))
	} else if p.Length > 0 {
		r.header.Set("Range", fmt.Sprintf("bytes=%d-%d", p.Offset, p.Offset+p.Length-1))
	}
	resp, err := b.do(ctx, r)
	if err != nil {
		return nil, nil, err
	}
	return objectOf(v, resp), download{resp.Body, b, r}, nil
}

// download names its request in its errors, because those surface in the upload of another.
type download struct {
	io.ReadCloser
	bucket  *Bucket
	request request
}

func (d download) Read(p []byte) (int, error) {
	n, err := d.ReadCloser.Read(p)
	if err != nil && err != io.EOF {
		err = d.bucket.failure(d.request, err)
	}
	return n, err
}

// WriteHeader returns the header that gives a new object the metadata of o, a lock and tags.
func (o *Object) WriteHeader(lock Lock, tags url.Values) http.Header {
	h := o.Metadata.Clone()
	if len(tags) > 0 {
		h.Set("X-Amz-Tagging", strings.ReplaceAll(tags.Encode(), "+", "%20"))
	}
	if lock.Mode != "" {
		h.Set("X-Amz-Object-Lock-Mode", lock.Mode)
		h.Set("X-Amz-Object-Lock-Retain-Until-Date", lock.date())
	}
	if lock.Hold {
		h.Set("X-Amz-Object-Lock-Legal-Hold", "ON")
	}
	return h
}

func (r Retention) date() string { return time.Unix(r.Until, 0).UTC().Format(time.RFC3339) }

// At returns the retention, or none if it has ended by a time.
func (r Retention) At(t time.Time) Retention {
	if r.Until <= t.Unix() {
		return Retention{}
	}
	return r
}

// Put stores an object.
func (b *Bucket) Put(ctx context.Context, key string, h http.Header, body io.Reader, size int64) error {
	_, _, err := b.call(ctx, request{method: http.MethodPut, key: key, header: h, stream: body, length: size})
	return err
}

// Delete deletes a version or, if v has no ID, the key.
func (b *Bucket) Delete(ctx context.Context, v Version, h http.Header) error {
	_, _, err := b.call(ctx, request{method: http.MethodDelete, key: v.Key, query: v.query(), header: h})
	return err
}

// Bypass returns the header that overrides a retention in governance mode.
func Bypass() http.Header { return http.Header{"X-Amz-Bypass-Governance-Retention": {"true"}} }

type tagging struct {
	Set struct {
		Tags []tag `xml:"Tag"`
	} `xml:"TagSet"`
}

type tag struct{ Key, Value string }

type retention struct {
	Mode, RetainUntilDate string `xml:",omitempty"`
}

type legalHold struct{ Status string }

// read decodes a subresource of a version, whatever its root element is. It leaves doc empty if the version has none, or the
// store says that it lacks the feature. Anything unexpected is an error, because it could hide a lock.
func (b *Bucket) read(ctx context.Context, v Version, subresource string, doc any) error {
	r := request{method: http.MethodGet, key: v.Key, query: v.readQuery()}
	r.query.Set(subresource, "")
	resp, err := b.do(ctx, r)
	if HasCode(err, "NoSuchObjectLockConfiguration", "NoSuchTagSet", "NoSuchTagSetError") || Status(err) == http.StatusNotImplemented {
		return nil
	} else if err != nil {
		return err
	}
	defer resp.Body.Close() // only read from
	if isObject := v.ETag != "" && strings.Trim(resp.Header.Get("Etag"), `"`) == v.ETag; isObject && subresource == "tagging" {
		return nil // the store has no tags, and has ignored the parameter
	}
	text, err := io.ReadAll(io.LimitReader(resp.Body, maxDocument))
	if err == nil && RootOf(text) == "Error" {
		err = errorIn(text)
	}
	if err = cmp.Or(err, xml.Unmarshal(text, doc)); err != nil {
		return b.failure(r, err)
	}
	return nil
}

func (b *Bucket) write(ctx context.Context, v Version, subresource, root string, doc any, h http.Header) error {
	query := v.query()
	query.Set(subresource, "")
	var text bytes.Buffer
	err := xml.NewEncoder(&text).EncodeElement(doc, xml.StartElement{Name: xml.Name{Local: root}})
	if err == nil {
		_, _, err = b.call(ctx, request{method: http.MethodPut, key: v.Key, query: query, header: h, document: text.Bytes()})
	}
	return err
}

// Tags reads the tags of a version.
func (b *Bucket) Tags(ctx context.Context, v Version) (url.Values, error) {
	var doc tagging
	tags, err := url.Values{}, b.read(ctx, v, "tagging", &doc)
	for _, t := range doc.Set.Tags {
		tags.Set(t.Key, t.Value)
	}
	return tags, err
}

// SetTags replaces the tags of a version.
func (b *Bucket) SetTags(ctx context.Context, v Version, tags url.Values) error {
	return b.SetTagsWith(ctx, v, tags, nil)
}

// SetTagsWith is like SetTags, with an additional header.
func (b *Bucket) SetTagsWith(ctx context.Context, v Version, tags url.Values, h http.Header) error {
	var doc tagging
	for _, key := range slices.Sorted(maps.Keys(tags)) {
		doc.Set.Tags = append(doc.Set.Tags, tag{key, tags.Get(key)})
	}
	return b.write(ctx, v, "tagging", "Tagging", doc, h)
}

// Lock reads the lock of a version in a bucket with Object Lock. Unlike Head, it fails if the client may not see it.
func (b *Bucket) Lock(ctx context.Context, v Version) (Lock, error) {
	var period retention
	var hold legalHold
	if err := cmp.Or(b.read(ctx, v, "retention", &period), b.read(ctx, v, "legal-hold", &hold)); err != nil || period.Mode == "" {
		return Lock{Hold: hold.Status == "ON"}, err
	}
	until, err := time.Parse(time.RFC3339, period.RetainUntilDate)
	return Lock{retentionOf(period.Mode, until), hold.Status == "ON"}, err
}

// SetRetention replaces the retention of a version, also one in governance mode.
func (b *Bucket) SetRetention(ctx context.Context, v Version, r Retention) error {
	doc := retention{Mode: r.Mode}
	if r.Mode != "" {
		doc.RetainUntilDate = r.date()
	}
	return b.write(ctx, v, "retention", "Retention", doc, Bypass())
}

// ExtendRetention replaces the retention of a version by one that is no weaker.
func (b *Bucket) ExtendRetention(ctx context.Context, v Version, r Retention) error {
	return b.write(ctx, v, "retention", "Retention", retention{r.Mode, r.date()}, nil)
}

// SetHold places or releases the legal hold of a version.
func (b *Bucket) SetHold(ctx context.Context, v Version, on bool) error {
	return b.SetHoldWith(ctx, v, on, nil)
}

// SetHoldWith is like SetHold, with an additional header.
func (b *Bucket) SetHoldWith(ctx context.Context, v Version, on bool, h http.Header) error {
	return b.write(ctx, v, "legal-hold", "LegalHold", legalHold{Status: map[bool]string{true: "ON", false: "OFF"}[on]}, h)
}
