package s3api

import (
	"errors"
	"net/http"
	"strconv"
	"strings"

	"apus/impl/bucket"
	"apus/impl/client/info"
	"apus/impl/journal"
	"apus/impl/lib/quorum"
	"apus/impl/s3/s3err"
	"apus/impl/swift"
	"apus/impl/swift/objectlock"
	"apus/impl/versioning/archive"
	"apus/impl/web"
)

// succeeded reports whether status means that Swift performed the request.
func succeeded(method string, path swift.Path, status int) bool {
	switch {
	case path.IsContainer() && method == http.MethodPut:
		return status == http.StatusCreated // 202 means that it already existed
	case path.IsObject() && (method == http.MethodGet || method == http.MethodHead):
		return status/100 == 2 || status == http.StatusNotModified
	}
	return status/100 == 2
}

// The responses of the ratelimit filter.
const (
	statusBlacklisted = 497
	statusRateLimited = 498
)

// maxErrorBody limits how much of a Swift error body is read.
const maxErrorBody = 64 << 10

// translateError returns the S3 error for the unsuccessful response to the sub-request r, which addressed path. It
// finishes the response. An error in the client's body takes precedence, because it explains why the sub-request failed.
// Next come the headers with which filters mark specific refusals, and then the status.
func (c *call) translateError(r *web.Request, path swift.Path, resp *web.Response) error {
	text, _, _ := resp.ReadUpTo(maxErrorBody) // the text is optional
	resp.Abandon()
	if f := c.bodyError(); f != nil {
		return f
	}
	if err := objectlock.Refusal(resp.Header); err != nil {
		return lockError(err)
	}
	if resp.Header[bucket.SettingsHeader] != nil {
		return s3err.OperationAborted.WithReason(settingsChanged)
	}
	if resp.Header[quorum.RefusedHeader] != nil {
		return s3err.InvalidBucketState.WithMessage("%s", text)
	}
	if resp.Header[archive.MissingHeader] != nil {
		return s3err.PreconditionFailed.WithMessage("%s", text)
	}
	quota := strings.Contains(string(text), "quota")
	switch resp.Status {
	case http.StatusNotFound:
		f := c.notFoundError(r, path)
		if isDeleteMarker(resp.Header) {
			f.Header = markerHeader(resp.Header.Get("X-Object-Version-Id"))
			if v, ok := resp.Header["Last-Modified"]; ok {
				f.Header["Last-Modified"] = v
			}
		}
		return f
	case http.StatusUnauthorized:
		return c.unauthenticatedError()
	case http.StatusForbidden, statusBlacklisted:
		return s3err.AccessDenied.WithReason("forbidden")
	case http.StatusServiceUnavailable:
		if resp.Header.Get(quorum.SupersededHeader) != "" {
			return s3err.ServiceUnavailable.WithReason(supersededReason)
		} else if resp.Header[journal.RefusalHeader] != nil {
			return s3err.ServiceUnavailable.WithReason("events").WithMessage("%s", text)
		}
		return s3err.ServiceUnavailable.New()
	case http.StatusTooManyRequests, statusRateLimited:
		return s3err.SlowDown.New()
	case http.StatusNotImplemented:
		return s3err.NotImplemented.New()
	case http.StatusRequestTimeout, 499:
		return s3err.RequestTimeout.New()
	case http.StatusLengthRequired:
		return s3err.MissingContentLength.New()
	case http.StatusPreconditionFailed:
		return s3err.PreconditionFailed.New("Condition", c.failedCondition())
	case http.StatusRequestEntityTooLarge:
		if quota {
			return s3err.EntityTooLarge.WithMessage("%s", text)
		}
		return s3err.TooLarge(r.ContentLength, c.limits.MaxFileSize)
	case http.StatusUnprocessableEntity:
		return s3err.BadDigest.New("ExpectedDigest", web.BareETag(r.Header.Get("Etag")))
	case http.StatusRequestedRangeNotSatisfiable:
		return c.rangeError(resp)
	case http.StatusRequestURITooLong, http.StatusRequestHeaderFieldsTooLarge:
		return s3err.InvalidArgument.WithMessage("The parameters or headers of the request are too long.")
	case http.StatusBadRequest:
		return c.badRequestError(r, string(text))
	}
	return c.translateOtherError(r, path, resp)
}

// translateOtherError handles the statuses whose meaning depends on the request.
func (c *call) translateOtherError(r *web.Request, path swift.Path, resp *web.Response) error {
	switch {
	case resp.Status == http.StatusInsufficientStorage:
		return c.storageFullError()
	case resp.Header.Get(info.ReadOnlyHeader) != "":
		return s3err.AccessDenied.WithMessage("Writes are disabled for this account.")
	case path.IsContainer() && r.Method == http.MethodPut && resp.Status == http.StatusAccepted:
		return c.bucketExistsError(path.Container)
	case path.IsContainer() && r.Method == http.MethodDelete && resp.Status == http.StatusConflict:
		return s3err.BucketNotEmpty.New("BucketName", path.Container)
	case path.IsContainer() && resp.Status == http.StatusConflict:
		return s3err.InvalidBucketState.New()
	case resp.Status == http.StatusConflict && resp.Header.Get(swift.BackendCondition) == "conflict":
		return s3err.ConditionalRequestConflict.New("Condition", c.failedCondition(), "Key", path.Object)
	case resp.Status == http.StatusConflict && c.client.Method == http.MethodGet:
		return s3err.BrokenUpload.New()
	case resp.Status == http.StatusConflict:
		return s3err.ServiceUnavailable.New()
	}
	c.client.Meta.Log.Error("unexpected Swift response to an S3 sub-request",
		"method", r.Method, "path", r.Path, "status", resp.Status)
	return s3err.InternalError.New()
}

// storageFullError returns the error for a write that does not fit.
func (c *call) storageFullError() *s3err.Error {
	return s3err.StorageFull.WithMessage("The disk %s has too few free bytes or inodes for this write. Delete some data, or add space.", c.client.Meta.Failures.FullDevice())
}

// unauthenticatedError returns the error for a client that could not be authenticated.
func (c *call) unauthenticatedError() *s3err.Error {
	if c.unsignedAccount != "" {
		return s3err.AccessDenied.WithReason("anonymous")
	}
	if c.client.Proof.Err != nil {
		return c.proofError()
	}
	return c.sig.Unauthenticated()
}

// proofError returns the error for a signature that the iam filter or Keystone has rejected, or that cannot be
// verified without a secret from Keystone.
func (c *call) proofError() *s3err.Error {
	if e, ok := errors.AsType[*s3err.Error](c.client.Proof.Err); ok {
		return e
	}
	switch swift.KindOf(c.client.Proof.Err) {
	case swift.Invalid:
		return c.sig.Mismatch()
	case swift.NotImplemented:
		return s3err.NotImplemented.WithMessage("Signed aws-chunked bodies and forms with signature version 4 cannot be verified, " +
			"because this service has no access to secret keys.")
	}
	return s3err.ServiceUnavailable.New()
}

// notFoundError determines whether the bucket or the key is missing, and returns the matching
// error.
func (c *call) notFoundError(r *web.Request, path swift.Path) *s3err.Error {
	noBucket := s3err.NoSuchBucket.New("BucketName", bucketOf(path.Container))
	switch {
	case path.IsAccount():
		return c.unauthenticatedError()
	// The PUT of an object gets 404 only if the container is missing, unless If-Match requires the object to exist.
	case path.IsContainer(), r.Method == http.MethodPut && r.Header.Get(swift.BackendIfMatch) == "":
		return noBucket
	}
	if !strings.HasSuffix(path.Container, uploadsSuffix) {
		if bucket := info.Container(c.ctx, c.next, c.client, c.account(), path.Container); bucket.Status >= http.StatusInternalServerError {
			return s3err.ServiceUnavailable.New()
		} else if !bucket.OK() {
			return noBucket
		}
	}
	return s3err.NoSuchKey.New("Key", path.Object)
}

// bucketExistsError returns the CreateBucket error for an existing bucket, which depends on
// its owner.
func (c *call) bucketExistsError(bucket string) error {
	have := info.Container(c.ctx, c.next, c.client, c.account(), bucket)
	if have.Status >= 500 {
		return s3err.ServiceUnavailable.New()
	}
	list, err := c.requester().storedGrants(have.Sysmeta["s3api-acl"], have.Sysmeta["swift3-acl"])
	if err == nil && list.Owner != "" && list.Owner != c.requester().owner() && c.caller() == nil {
		return s3err.BucketAlreadyExists.New("BucketName", bucket)
	}
	return s3err.BucketAlreadyOwnedByYou.New("BucketName", bucket)
}

// rangeError returns the error for a range or part that the object does not have.
func (c *call) rangeError(resp *web.Response) error {
	if _, err := c.partNumber(resp.Header.Get("X-Parts-Count"), true); err != nil {
		return err
	}
	return invalidRange(c.header.Get("Range"), objectSize(resp))
}

func invalidRange(requested string, size int64) error {
	return s3err.InvalidRange.New("RangeRequested", requested, "ActualObjectSize", strconv.FormatInt(size, 10))
}

// badRequestError translates the text of a 400 response, naming the offending header if it
// can.
func (c *call) badRequestError(r *web.Request, text string) error {
	if err := c.limits.CheckMetadata("object", r.Header); err != nil && err.Error() == text && strings.Contains(strings.ToLower(text), "meta") {
		return s3err.MetadataTooLarge.New("Size", strconv.Itoa(metadataSize(r.Header)), "MaxSizeAllowed", strconv.Itoa(c.limits.MaxMetaOverallSize)).
			WithMessage("Your metadata headers exceed the maximum allowed metadata size. %s", text)
	}
	for _, name := range [...]string{"X-Delete-At", "X-Delete-After"} {
		if strings.Contains(text, name) {
			return s3err.Argument(name, c.header.Get(name), "%s", text)
		}
	}
	if text == "" {
		return s3err.InvalidRequest.New()
	}
	return s3err.InvalidRequest.WithMessage("%s", text)
}

// metadataSize returns the size of the names and values of an object's user metadata.
func metadataSize(h http.Header) (size int) {
	for name := range h {
		if key, ok := strings.CutPrefix(name, objectMeta); ok {
			size += len(key) + len(h.Get(name))
		}
	}
	return size
}
