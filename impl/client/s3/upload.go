package s3

import (
	"context"
	"encoding/xml"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
)

// Upload is a multipart upload. It is not safe for concurrent use.
type Upload struct {
	bucket  *Bucket
	key, id string
	// ETags are those of the parts so far.
	ETags []string
	// KMS reports that a key service encrypts them, so that those are no checksums.
	KMS bool
}

// CreateUpload begins a multipart upload.
func (b *Bucket) CreateUpload(ctx context.Context, key string, h http.Header) (*Upload, error) {
	var doc struct {
		ID string `xml:"UploadId"`
	}
	err := b.decode(ctx, request{method: http.MethodPost, key: key, query: url.Values{"uploads": {""}}, header: h}, "InitiateMultipartUploadResult", &doc)
	if err != nil {
		return nil, err
	}
	return &Upload{bucket: b, key: key, id: doc.ID}, nil
}

func (u *Upload) request(method string) request {
	return request{method: method, key: u.key, query: url.Values{"uploadId": {u.id}}}
}

// Add uploads the next part. After an error, it can be called again.
func (u *Upload) Add(ctx context.Context, body io.Reader, size int64) error {
	r := u.request(http.MethodPut)
	r.query.Set("partNumber", strconv.Itoa(len(u.ETags)+1))
	r.stream, r.length = body, size
	h, _, err := u.bucket.call(ctx, r)
	if err == nil {
		u.KMS = usesKMS(h)
		u.ETags = append(u.ETags, strings.Trim(h.Get("Etag"), `"`))
	}
	return err
}

// Complete creates the object.
func (u *Upload) Complete(ctx context.Context, h http.Header) (err error) {
	type part struct {
		PartNumber int
		ETag       string
	}
	var doc struct {
		XMLName xml.Name `xml:"CompleteMultipartUpload"`
		Parts   []part   `xml:"Part"`
	}
	for i, etag := range u.ETags {
		doc.Parts = append(doc.Parts, part{i + 1, etag})
	}
	r := u.request(http.MethodPost)
	if r.document, err = xml.Marshal(doc); err != nil {
		return err
	}
	r.header = h
	return u.bucket.decode(ctx, r, "CompleteMultipartUploadResult", &struct{}{})
}

// Abort deletes the parts, unless the upload has been completed.
func (u *Upload) Abort(ctx context.Context) error {
	if _, _, err := u.bucket.call(ctx, u.request(http.MethodDelete)); !HasCode(err, "NoSuchUpload") {
		return err
	}
	return nil
}

// AbortUploads aborts all multipart uploads of a bucket.
func (b *Bucket) AbortUploads(ctx context.Context) error {
	for query := (url.Values{"uploads": {""}, "encoding-type": {"url"}}); ; {
		var doc struct {
			IsTruncated  bool
			EncodingType string
			Uploads      []struct {
				Key string
				ID  string `xml:"UploadId"`
			} `xml:"Upload"`
		}
		if err := b.decode(ctx, request{method: http.MethodGet, query: query}, "ListMultipartUploadsResult", &doc); err != nil {
			return err
		}
		for _, listed := range doc.Uploads {
			keys := readings(listed.Key, doc.EncodingType)
			for _, key := range keys { // the ID belongs to only one of them
				if err := (&Upload{bucket: b, key: key, id: listed.ID}).Abort(ctx); err != nil {
					return err
				}
			}
			query["key-marker"], query["upload-id-marker"] = []string{slices.Min(keys)}, []string{listed.ID}
		}
		if !doc.IsTruncated || len(doc.Uploads) == 0 {
			return nil
		}
	}
}

// readings returns the keys for which one in a listing of uploads can stand. A store that states no encoding may have ignored the
// request for it, or, like Ceph, have encoded the key all the same.
func readings(listed, encoding string) []string {
	decoded, err := url.QueryUnescape(listed)
	switch {
	case err != nil || decoded == listed:
		return []string{listed}
	case strings.EqualFold(encoding, "url"):
		return []string{decoded}
	}
	return []string{decoded, listed}
}
