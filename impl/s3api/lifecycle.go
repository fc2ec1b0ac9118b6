package s3api

import (
	"cmp"
	"fmt"
	"net/http"
	"net/url"
	"time"

	"apus/impl/queue/registry"
	"apus/impl/s3/chunks"
	"apus/impl/s3/lifecycle"
	"apus/impl/s3/s3err"
	"apus/impl/s3/tags"
	"apus/impl/swift"
	"apus/impl/web"
)

// Lifecycle rules are stored with the bucket, and the bucket's name is stored in a registry
// that object-expirers scan. They apply the rules through this filter in their own pipeline
// (see lifecycle_pass.go).
const (
	lifecycleSysmeta = "X-Container-Sysmeta-S3api-Lifecycle"

	maxLifecycle = 1 << 20

	// Terraform's provider waits until a read returns minimumSizeHeader as it has sent it.
	minimumSizeHeader                      = "X-Amz-Transition-Default-Minimum-Object-Size"
	defaultMinimumSize, varyingMinimumSize = "all_storage_classes_128K", "varies_by_storage_class"
)

// lifecycleHandler serves the bucket lifecycle configuration operations and sets the
// x-amz-expiration header. A lifecyclePass applies the rules.
type lifecycleHandler struct {
	call   *call
	config *bucketConfig
}

func (h *lifecycleHandler) getBucketLifecycle() (*web.Response, error) {
	rules, err := h.readRules()
	if err != nil {
		return nil, err
	}
	if rules == nil {
		return nil, s3err.NoSuchLifecycleConfiguration.New("BucketName", h.call.bucket)
	}
	resp, err := xmlResponse(rules)
	if err == nil {
		resp.Header.Set(minimumSizeHeader, cmp.Or(rules.MinimumSize, defaultMinimumSize))
	}
	return resp, err
}

// readRules returns the bucket's current lifecycle rules, or nil if it has none.
func (h *lifecycleHandler) readRules() (*lifecycle.Rules, error) {
	text, err := h.config.readSetting(lifecycleSysmeta)
	if err != nil || text == "" {
		return nil, err
	}
	rules := &lifecycle.Rules{}
	return rules, decodeSetting(text, rules)
}

func (h *lifecycleHandler) putBucketLifecycle() (*web.Response, error) {
	if !h.call.lifecycleEnabled {
		return nil, s3err.NotImplemented.WithMessage("Lifecycle rules are not enabled on this server: they need an object-expirer and the option lifecycle.")
	}
	text, err := h.call.readDocument(maxLifecycle)
	if err != nil {
		return nil, err
	}
	rules, err := lifecycle.Parse(text)
	if err != nil {
		return nil, err
	}
	if size := h.call.header.Get(minimumSizeHeader); size == varyingMinimumSize {
		rules.MinimumSize = size
	} else if size != "" && size != defaultMinimumSize {
		return nil, s3err.InvalidRequest.WithMessage("The header %s must be %s or %s.", minimumSizeHeader, defaultMinimumSize, varyingMinimumSize)
	}
	if _, err := h.call.container(h.call.bucket); err != nil {
		return nil, err
	}
	// Register the bucket first, or the rules could take effect without any expirer knowing of them.
	if err := h.register(); err != nil {
		return nil, err
	}
	resp, err := h.config.writeSetting(lifecycleSysmeta, encodeSetting(rules), http.StatusOK)
	if err != nil {
		return nil, err
	}
	resp.Header.Set(minimumSizeHeader, cmp.Or(rules.MinimumSize, defaultMinimumSize))
	return resp, nil
}

// register adds the bucket to the registry that object-expirers scan.
func (h *lifecycleHandler) register() error {
	c := h.call
	at := registry.EntryPath(swift.Path{Account: c.account(), Container: c.bucket})
	for _, path := range []swift.Path{{Account: at.Account, Container: at.Container}, at} {
		r := c.client.PreAuthorized(http.MethodPut, "", source)
		r.SetSwift("v1", path)
		r.Header.Set("Content-Length", "0")
		r.Header.Set("Content-Type", "text/plain")
		resp := c.next.Serve(c.ctx, r)
		resp.Discard()
		if !resp.OK() {
			return s3err.ServiceUnavailable.WithReason("lifecycle")
		}
	}
	return nil
}

func (h *lifecycleHandler) deleteBucketLifecycle() (*web.Response, error) {
	return h.config.writeSetting(lifecycleSysmeta, "", http.StatusNoContent)
}

// addExpirationHeader sets x-amz-expiration for the object with the given header and size. If
// the date cannot be determined, it omits the header rather than fail the request.
func (h *lifecycleHandler) addExpirationHeader(resp *web.Response, object http.Header, size int64) {
	c := h.call
	if c.query.Has("versionId") {
		return
	}
	have, err := c.container(c.bucket)
	if err != nil {
		return
	}
	text := chunks.JoinSysmeta(have.Sysmeta, registry.RulesKey)
	if text == "" {
		return
	}
	created, ok := web.ParseDate(resp.Header.Get("Last-Modified"))
	if !ok || resp.Header.Get("X-Delete-At") != "" {
		return
	}
	rules := decodeSettingCached(&c.parsed.lifecycle, text)
	if rules == nil {
		return
	}
	at, id, err := rules.Expires(lifecycle.Object{Key: c.key, Size: ruleSize(object, size), Created: created, Tags: func() (tags.List, error) {
		return tags.Decode(chunks.Join(object, objectTags)), nil
	}})
	if err == nil && !at.IsZero() {
		resp.Header.Set("X-Amz-Expiration", fmt.Sprintf(`expiry-date="%s", rule-id="%s"`, web.FormatDate(at), url.QueryEscape(id)))
	}
}

// rowTime returns the modification time of a listing row. For a row without one it returns
// now, so that the row has age zero.
func rowTime(row *listingRow, now time.Time) time.Time {
	at, err := time.Parse(listingTimeLayout, row.LastModified)
	if err != nil {
		return now
	}
	return at
}
