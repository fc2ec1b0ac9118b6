package s3api

import (
	"cmp"
	"net/http"
	"strings"

	"apus/impl/client/info"
	"apus/impl/s3/chunks"
	"apus/impl/s3/lock"
	"apus/impl/s3/s3err"
	"apus/impl/swift"
	"apus/impl/web"
)

// bucketConfig reads and writes the S3 settings of buckets, which are stored as container sysmeta.
type bucketConfig struct {
	call *call
}

// readSetting reads a setting of the bucket from storage, bypassing the cache.
func (b *bucketConfig) readSetting(name string) (string, error) {
	c := b.call
	resp, err := c.do(c.request(http.MethodHead, c.bucket, ""))
	if err != nil {
		return "", err
	}
	resp.Discard()
	return chunks.Join(resp.Header, name), nil
}

// writeSetting stores a setting of the bucket, or removes it if text is "". It returns an empty response with the given
// status.
func (b *bucketConfig) writeSetting(name, text string, status int) (*web.Response, error) {
	c := b.call
	r := c.request(http.MethodPost, c.bucket, "")
	if err := chunks.Replace(r.Header, name, text); err != nil {
		return nil, err
	}
	if err := c.doDiscard(r); err != nil {
		return nil, err
	}
	return web.Empty(status), nil
}

// refreshSettings reads the bucket's settings again, bypassing the cache, if the request changes or deletes the bucket.
// Such requests derive what they write from the present settings, which another proxy may have changed. In a strong
// policy it also sets c.basis, so that the change commits only if those settings are still the same.
func (b *bucketConfig) refreshSettings() error {
	c := b.call
	if c.key != "" || c.client.Method != http.MethodPut && c.client.Method != http.MethodDelete {
		return nil
	}
	if err := c.identify(); err != nil {
		return err
	}
	have := info.RefreshContainer(c.ctx, c.next, c.client, c.account(), c.bucket)
	if have.Status >= 500 || have.Unconfirmed {
		return s3err.ServiceUnavailable.New()
	}
	c.basis = basisOf(c.client, have)
	return nil
}

// ownership returns the object ownership setting of a bucket, or "" if it has none.
func (b *bucketConfig) ownership(bucket string) (string, error) {
	have, err := b.call.container(bucket)
	if err != nil {
		return "", err
	}
	return have.Sysmeta[ownershipKey], nil
}

// publicAccessBlock returns the cached public access block settings of a bucket.
func (b *bucketConfig) publicAccessBlock(bucket string) (string, error) {
	have, err := b.call.container(bucket)
	if err != nil {
		return "", err
	}
	return have.Sysmeta[publicAccessKey], nil
}

// lockRule returns the default retention rule of the request's bucket, and whether it has
// object lock.
func (b *bucketConfig) lockRule() (rule lock.Rule, ok bool, err error) {
	have, err := b.call.container(b.call.bucket)
	if err != nil || have.Sysmeta[lockKey] == "" {
		return rule, false, err
	}
	return rule, true, decodeSetting(have.Sysmeta[lockKey], &rule)
}

// noteMutableMeta calls markMutableMeta if the write r gives an object mutable metadata, such as tags or a retention. It
// returns ServiceUnavailable if that reveals that a bucket with Object Lock has been replaced by one without.
func (b *bucketConfig) noteMutableMeta(r *web.Request) error {
	if !hasMutableMeta(r.Header) {
		return nil
	}
	_, wasLocked, err := b.lockRule()
	if err = cmp.Or(err, b.markMutableMeta()); err != nil || !wasLocked {
		return err
	}
	// Setting the mark refreshes the cached settings. Object Lock cannot be disabled, so if it is gone, the bucket has
	// been deleted and created again. Only in a strong policy would the write notice that by itself.
	if _, locked, err := b.lockRule(); err != nil || locked {
		return err
	}
	return s3err.ServiceUnavailable.WithReason("bucket_replaced")
}

func hasMutableMeta(h http.Header) bool {
	for name, v := range h {
		if strings.HasPrefix(name, mutableMeta) && len(v) > 0 && v[0] != "" {
			return true
		}
	}
	return false
}

// markMutableMeta records in the bucket's sysmeta that its objects may have mutable metadata, such as tags or a
// retention. A POST through the Swift API preserves that metadata only in buckets with this mark. Call it before the
// write of the metadata, because a write can take effect although it fails.
func (b *bucketConfig) markMutableMeta() error {
	c := b.call
	have, err := c.container(c.bucket)
	if err != nil || have.Sysmeta[mutableMetaKey] != "" {
		return err
	}
	return c.doDiscard(markRequest(c.client, swift.Path{Account: c.account(), Container: c.bucket}))
}

// markRequest returns a sub-request of client that sets mutableMetaSysmeta on a bucket.
func markRequest(client *web.Request, bucket swift.Path) *web.Request {
	r := client.PreAuthorized(http.MethodPost, "", source)
	r.SetSwift("v1", bucket)
	r.Header.Set(mutableMetaSysmeta, "yes")
	return r
}
