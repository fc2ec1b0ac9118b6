package s3

import (
	"context"
	"encoding/xml"
	"errors"
	"net/http"
	"net/url"

	"apus/impl/s3/bucketconfig"
	"apus/impl/s3/document"
	"apus/impl/s3/imports"
	"apus/impl/s3/replication"
	"apus/impl/swift"
)

// Create creates the bucket.
func (b *Bucket) Create(ctx context.Context, h http.Header) error {
	_, _, err := b.call(ctx, request{method: http.MethodPut, header: h})
	return err
}

// Remove deletes the bucket, which must be empty.
func (b *Bucket) Remove(ctx context.Context) error {
	_, _, err := b.call(ctx, request{method: http.MethodDelete})
	return err
}

// Subresource returns the document of a subresource, such as "cors". Every refusal is an error.
func (b *Bucket) Subresource(ctx context.Context, name string) ([]byte, error) {
	_, body, err := b.call(ctx, request{method: http.MethodGet, query: url.Values{name: {""}}})
	return body, err
}

// Setting is like Subresource, but returns nil if the bucket lacks the setting, or the store lacks the feature.
func (b *Bucket) Setting(ctx context.Context, name string) ([]byte, error) {
	body, err := b.Subresource(ctx, name)
	switch status := Status(err); {
	case HasCode(err, "NoSuchBucket"), name == "policy" && status == http.StatusMethodNotAllowed: // Amazon shows it only to the owner's account
		return nil, err
	case status == http.StatusNotFound, status == http.StatusMethodNotAllowed, status == http.StatusNotImplemented:
		return nil, nil
	case err == nil && (len(body) == 0 || RootOf(body) == "ListBucketResult"): // the store has ignored the parameter
		return nil, nil
	}
	return body, err
}

// SetSetting replaces the document of a subresource, or deletes it if the new one is nil.
func (b *Bucket) SetSetting(ctx context.Context, name string, text []byte) error {
	r := request{method: http.MethodPut, query: url.Values{name: {""}}, document: text}
	if text == nil {
		r.method = http.MethodDelete
	}
	_, _, err := b.call(ctx, r)
	return err
}

// Versioning returns the status of the bucket's versioning, and the header of the response to a request with the header h.
func (b *Bucket) Versioning(ctx context.Context, h http.Header) (status string, _ http.Header, err error) {
	r := request{method: http.MethodGet, query: url.Values{"versioning": {""}}, header: h}
	h, body, err := b.call(ctx, r)
	if err != nil {
		return "", nil, err
	}
	var doc bucketconfig.Versioning
	if document.Unmarshal(body, &doc) != nil {
		return "", nil, b.failure(r, errors.New("the response is no VersioningConfiguration of S3"))
	}
	return doc.Status, h, nil
}

// SetVersioning sets the status of the bucket's versioning, which is "Enabled" or "Suspended".
func (b *Bucket) SetVersioning(ctx context.Context, status string) error {
	text, err := xml.Marshal(bucketconfig.Versioning{Status: status})
	if err != nil {
		return err
	}
	return b.SetSetting(ctx, "versioning", text)
}

// The remaining methods use the extensions of packages imports and replication, which only apus has.

// Import returns the state of the bucket's import.
func (b *Bucket) Import(ctx context.Context) (state imports.State, err error) {
	return state, b.decode(ctx, request{method: http.MethodGet, query: url.Values{imports.Subresource: {""}}}, "Import", &state)
}

// Open ends the bucket's import.
func (b *Bucket) Open(ctx context.Context) error {
	_, _, err := b.call(ctx, request{method: http.MethodDelete, query: url.Values{imports.Subresource: {""}}})
	return err
}

// LastWrite returns the timestamp of the last write or deletion of a key, or zero if there was none.
func (b *Bucket) LastWrite(ctx context.Context, key string) (swift.Timestamp, error) {
	var doc imports.Key
	err := b.decode(ctx, request{method: http.MethodGet, key: key, query: url.Values{imports.Subresource: {""}}}, "Key", &doc)
	return doc.LastWrite, err
}

// Progress returns the state of the bucket's replication rules.
func (b *Bucket) Progress(ctx context.Context) (p replication.Progress, err error) {
	return p, b.decode(ctx, request{method: http.MethodGet, query: url.Values{replication.ProgressSubresource: {""}}}, "ReplicationProgress", &p)
}

// Compare compares the next keys after one with the bucket's destinations. It decodes the keys of the result.
func (b *Bucket) Compare(ctx context.Context, after string) (c replication.Comparison, err error) {
	query := url.Values{replication.ComparisonSubresource: {""}}
	if after != "" {
		query.Set("marker", after)
	}
	if err = b.decode(ctx, request{method: http.MethodGet, query: query}, "ReplicationComparison", &c); err == nil {
		c.NextMarker, err = url.QueryUnescape(c.NextMarker)
	}
	for i := 0; i < len(c.Differences) && err == nil; i++ {
		c.Differences[i].Key, err = url.QueryUnescape(c.Differences[i].Key)
	}
	return c, err
}
