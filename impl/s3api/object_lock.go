package s3api

import (
	"errors"
	"net/http"
	"net/url"
	"strings"
	"uuid"

	"apus/impl/client/info"
	"apus/impl/config"
	"apus/impl/journal"
	"apus/impl/multipart"
	"apus/impl/replicate"
	"apus/impl/s3/document"
	"apus/impl/s3/lock"
	"apus/impl/s3/notification"
	"apus/impl/s3/s3err"
	"apus/impl/swift"
	"apus/impl/swift/objectlock"
	"apus/impl/web"
)

// A bucket with object lock is always versioned, and is written only through the S3 API (see access/locks.go). Its
// multipart upload parts are in a container with an unpredictable name, so that no earlier Swift setting can apply to
// them.
const (
	lockSysmeta  = objectlock.BucketHeader
	lockKey      = objectlock.BucketKey
	locksSysmeta = "X-Account-Sysmeta-S3api-Locks" // see access.LocksKey
	// partsSysmeta holds the suffix of that container's name. A multipart object stores it
	// too, in objectPartsSysmeta.
	partsSysmeta       = "X-Container-Sysmeta-S3api-Parts"
	partsKey           = multipart.LockedSuffixKey
	objectPartsSysmeta = objectSysmeta + "Parts"
	retentionMeta      = objectlock.RetentionHeader
	holdMeta           = objectlock.HoldHeader
	lockModeHeader     = "X-Amz-Object-Lock-Mode"
	lockUntilHeader    = "X-Amz-Object-Lock-Retain-Until-Date"
	lockHoldHeader     = "X-Amz-Object-Lock-Legal-Hold"
	bypassHeader       = "X-Amz-Bypass-Governance-Retention"
)

// lockHandler serves the object lock configuration, retention and legal hold operations, and
// applies object lock to new buckets and objects.
type lockHandler struct {
	call     *call
	config   *bucketConfig
	auth     *authorizer
	versions *versioningHandler
	metadata *metadataUpdater
}

func (h *lockHandler) getObjectLockConfiguration() (*web.Response, error) {
	text, err := h.config.readSetting(lockSysmeta)
	if err != nil {
		return nil, err
	}
	if text == "" {
		return nil, s3err.ObjectLockConfigurationNotFound.New("BucketName", h.call.bucket)
	}
	var rule lock.Rule
	if err := decodeSetting(text, &rule); err != nil {
		return nil, err
	}
	return xmlResponse(rule.Configuration())
}

// putObjectLockConfiguration sets the bucket's default retention, and enables object lock if the bucket does not have it
// yet. In that case it also chooses a new container for the parts of future multipart uploads; see partsSysmeta.
func (h *lockHandler) putObjectLockConfiguration() (*web.Response, error) {
	c := h.call
	text, err := c.readDocument(maxSettings)
	if err != nil {
		return nil, err
	}
	rule, err := lock.ParseRule(text)
	if err != nil {
		return nil, err
	}
	have, err := c.container(c.bucket)
	switch {
	case err != nil:
		return nil, err
	case !config.Truth(have.Sysmeta["versions-enabled"]):
		return nil, s3err.InvalidBucketState.WithMessage("Versioning must be 'Enabled' on the bucket to apply a Object Lock configuration")
	}
	r := c.request(http.MethodPost, c.bucket, "")
	if have.Sysmeta[lockKey] == "" {
		if p := c.policies.ByIndex(have.PolicyIndex); p != nil && p.Deprecated { // the new container of parts could not be created
			return nil, s3err.InvalidBucketState.WithMessage("The bucket's storage policy %s is deprecated. Enable Object Lock on a bucket in another policy.", p.Name)
		}
		if err := h.markAccount(); err != nil {
			return nil, err
		}
		r.Header.Set(partsSysmeta, newPartsSuffix())
	}
	r.Header.Set(lockSysmeta, encodeSetting(rule))
	if err := c.doDiscard(r); err != nil {
		return nil, err
	}
	return web.Empty(http.StatusOK), nil
}

// newPartsSuffix returns a random value for partsSysmeta. The parts container is then "bucket+segments-<UUID>".
func newPartsSuffix() string { return "-" + uuid.New().String() }

// setBucketLock enables object lock on a new bucket if the client requests it.
func (h *lockHandler) setBucketLock(r *web.Request) error {
	if !strings.EqualFold(h.call.header.Get("X-Amz-Bucket-Object-Lock-Enabled"), "true") {
		return nil
	}
	if !h.call.supportsVersioning() {
		return s3err.NotImplemented.WithMessage("Object lock requires object versioning, which is not enabled on this server.")
	}
	if err := h.markAccount(); err != nil {
		return err
	}
	r.Header.Set("X-Versions-Enabled", "true")
	r.Header.Set(lockSysmeta, encodeSetting(lock.Rule{}))
	r.Header.Set(partsSysmeta, newPartsSuffix())
	return nil
}

// setObjectLock adds to the write r the retention and legal hold that the client requests for a new object. If the client
// requests no retention, the bucket's default applies. It returns an error if the client requests a lock in a bucket
// without object lock.
func (h *lockHandler) setObjectLock(r *web.Request) error {
	c := h.call
	mode, until, hold := c.header.Get(lockModeHeader), c.header.Get(lockUntilHeader), c.header.Get(lockHoldHeader)
	if !c.supportsVersioning() && mode+until+hold == "" {
		return nil
	}
	rule, locked, err := h.config.lockRule()
	if err != nil {
		return err
	}
	if !locked {
		if mode+until+hold != "" {
			return s3err.InvalidRequest.WithMessage("Bucket is missing Object Lock Configuration")
		}
		return nil
	}
	retention := rule.Retention(c.clock.Now())
	switch {
	case (mode == "") != (until == ""):
		return s3err.Argument(strings.ToLower(lockModeHeader), mode, "x-amz-object-lock-retain-until-date and x-amz-object-lock-mode must both be supplied")
	case hold != "" && hold != "ON" && hold != "OFF":
		return s3err.Argument(strings.ToLower(lockHoldHeader), hold, "Legal Hold must be either of 'ON' or 'OFF'")
	case mode != "":
		if retention, err = lock.New(mode, until, c.clock.Now()); hasErrorCode(err, s3err.MalformedXML) {
			return s3err.Argument(strings.ToLower(lockModeHeader), mode+" "+until, "Unknown wormMode directive, or invalid date.")
		} else if err != nil {
			return err
		}
	}
	// Empty values override those of a copy's source.
	r.Header.Set(retentionMeta, retention.Encode())
	r.Header.Set(holdMeta, hold)
	return nil
}

// addLockHeaders adds the x-amz-object-lock-* headers to a response.
func addLockHeaders(h http.Header) {
	if r := objectlock.ParseRetention(h.Get(retentionMeta)); r.Mode != "" {
		h.Set(lockModeHeader, r.Mode)
		h.Set(lockUntilHeader, r.Date())
	}
	if v := h.Get(holdMeta); v != "" {
		h.Set(lockHoldHeader, v)
	}
}

// lockState returns the header of the requested object or version, in a bucket with object
// lock.
func (h *lockHandler) lockState() (http.Header, error) {
	c := h.call
	if err := h.requireObjectLock(); err != nil {
		return nil, c.maskSettingsError(err, c.object())
	}
	query := url.Values{}
	if err := h.versions.addVersionID(query); err != nil {
		return nil, err
	}
	r := c.request(http.MethodHead, c.bucket, c.key)
	r.SetQuery(withoutSegments(query))
	info.RequireMajority(r)
	resp, err := c.readAuthorized(c.object(), r)
	if err != nil {
		return nil, err
	}
	resp.Discard()
	return resp.Header, nil
}

func (h *lockHandler) requireObjectLock() error {
	_, locked, err := h.config.lockRule()
	if err == nil && !locked {
		return s3err.InvalidRequest.WithMessage("Bucket is missing Object Lock Configuration")
	}
	return err
}

func (h *lockHandler) getObjectRetention() (*web.Response, error) {
	header, err := h.lockState()
	if err != nil {
		return nil, err
	}
	r := objectlock.ParseRetention(header.Get(retentionMeta))
	if r.Mode == "" {
		return nil, s3err.NoSuchObjectLockConfiguration.New("Key", h.call.key)
	}
	return xmlResponse(lock.Document(r))
}

func (h *lockHandler) putObjectRetention() (*web.Response, error) {
	text, err := h.call.readDocument(maxSettings)
	if err != nil {
		return nil, err
	}
	if err := h.requireObjectLock(); err != nil {
		return nil, err
	}
	r, err := lock.Parse(text, h.call.clock.Now())
	if err != nil {
		return nil, err
	}
	return h.changeLock(retentionMeta, r.Encode())
}

// lockError returns the S3 error for a request that the proxy app has refused because of object lock.
func lockError(err error) error {
	switch {
	case errors.Is(err, objectlock.ErrDeleting):
		return s3err.OperationAborted.WithMessage("The version is being deleted.")
	case errors.Is(err, objectlock.ErrExpiring):
		return s3err.NotImplemented.WithMessage("This object has an expiry date, which a lock cannot override. Copy it with new metadata first.")
	}
	return s3err.AccessDenied.WithMessage("Access Denied because object protected by object lock.")
}

func (h *lockHandler) getObjectLegalHold() (*web.Response, error) {
	header, err := h.lockState()
	if err != nil {
		return nil, err
	}
	if header.Get(holdMeta) == "" {
		return nil, s3err.NoSuchObjectLockConfiguration.New("Key", h.call.key)
	}
	return xmlResponse(lock.LegalHold{Status: header.Get(holdMeta)})
}

func (h *lockHandler) putObjectLegalHold() (*web.Response, error) {
	text, err := h.call.readDocument(maxSettings)
	if err != nil {
		return nil, err
	}
	if err := h.requireObjectLock(); err != nil {
		return nil, err
	}
	doc, err := document.Parse(text, "LegalHold")
	if err != nil {
		return nil, err
	}
	status := doc.TrimmedValue("Status")
	if status != "ON" && status != "OFF" {
		return nil, s3err.MalformedXML.New()
	}
	return h.changeLock(holdMeta, status)
}

// changeLock sets the retention or the legal hold of a version: name is retentionMeta or holdMeta. The proxy app decides
// whether the version's present lock allows the change.
func (h *lockHandler) changeLock(name, value string) (*web.Response, error) {
	c := h.call
	have, err := c.container(c.bucket)
	if err != nil {
		return nil, err
	}
	if !c.s3ACL && !c.swiftOwner && !c.trusted { // Swift's ACLs let others write, and would let them unlock
		return nil, s3err.AccessDenied.WithReason("owner")
	}
	_, err = h.metadata.update(name, func(post, old http.Header) error {
		// A lock protects the data of a large object only if its parts are in the bucket's protected parts container.
		large := config.Truth(old.Get(largeObject)) && old.Get(objectPartsSysmeta) != have.Sysmeta[partsKey]
		if large || old.Get("X-Object-Manifest") != "" {
			return s3err.NotImplemented.WithMessage("The parts of this object were stored before the bucket had object lock, and can be deleted. Copy it first.")
		}
		post.Set(name, value)
		// The journaling filter records a POST only if it names an event. Replication needs to learn of this change.
		post.Set(swift.BackendEvent, string(map[bool]notification.Name{true: replicate.Retention, false: replicate.Hold}[name == retentionMeta]))
		post.Set(journal.PostVersionHeader, old.Get("X-Object-Version-Id"))
		return h.auth.bypassGovernance(post, c.object())
	})
	if err != nil {
		return nil, err
	}
	return web.Empty(http.StatusOK), nil
}

// markAccount records in the account's sysmeta that the account has a bucket with object lock. The mark makes all proxies
// check the account's Swift API requests against object lock, so it is set before the lock is enabled.
func (h *lockHandler) markAccount() error {
	c := h.call
	if c.unsignedAccount != "" {
		return s3err.AccessDenied.WithReason("anonymous")
	}
	if err := c.identify(); err != nil {
		return err
	}
	r := c.client.PreAuthorized(http.MethodPost, "", source)
	r.SetSwift("v1", swift.Path{Account: c.account()})
	r.Header.Set(locksSysmeta, "yes")
	return c.doDiscard(r)
}
