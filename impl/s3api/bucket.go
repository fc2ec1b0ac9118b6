package s3api

import (
	"cmp"
	"encoding/xml"
	"net/http"
	"slices"

	"apus/impl/client/info"
	"apus/impl/db/merge"
	"apus/impl/s3/chunks"
	"apus/impl/s3/document"
	"apus/impl/s3/s3err"
	"apus/impl/s3/signature"
	"apus/impl/s3/tags"
	"apus/impl/swift"
	"apus/impl/web"
)

// maxSettings limits the size of small configuration documents.
const maxSettings = 10 << 10

// bucketHandler serves CreateBucket, HeadBucket and DeleteBucket, and the location and logging operations.
type bucketHandler struct {
	call      *call
	acls      *aclStore
	locks     *lockHandler
	ownership *ownershipHandler
	uploads   *uploadManager
}

// headBucket serves HeadBucket.
func (h *bucketHandler) headBucket() (*web.Response, error) {
	c := h.call
	resp, err := c.do(c.request(http.MethodHead, c.bucket, ""))
	if err != nil {
		return nil, err
	}
	return stripBody(resp, http.StatusOK), nil
}

// createBucket creates the container with its owner, grants, tags and object lock in a single write.
func (h *bucketHandler) createBucket() (*web.Response, error) {
	c := h.call
	if err := h.checkNewBucketName(); err != nil {
		return nil, err
	}
	r := c.request(http.MethodPut, c.bucket, "")
	if v := c.header.Get(storagePolicyHeader); v != "" {
		r.Header.Set(storagePolicyHeader, v)
	}
	if err := h.applyConfiguration(r); err != nil {
		return nil, err
	}
	if err := h.acls.applyCannedACL(r); err != nil {
		return nil, err
	}
	if err := h.ownership.setBucketOwnership(r); err != nil {
		return nil, err
	}
	if existing, err := h.existingBucketResponse(r); existing != nil || err != nil {
		return existing, err
	}
	if err := c.closeForImport(r); err != nil {
		return nil, err
	}
	if err := h.locks.setBucketLock(r); err != nil {
		return nil, err
	}
	if c.s3ACL {
		list, err := h.acls.newBucketGrants()
		if err != nil {
			return nil, err
		}
		r.Header.Set(containerGrants, list.Encode())
	}
	r.Header.Set(merge.CreateOnly, "true") // another client may be creating it too
	resp, err := c.do(r)
	if hasErrorCode(err, s3err.BucketAlreadyOwnedByYou) {
		if existing, err := h.existingBucketResponse(r); existing != nil || err != nil {
			return existing, err
		}
	}
	if err != nil {
		return nil, err
	}
	return h.createdResponse(resp), nil
}

// applyConfiguration adds the storage policy and the tags in the optional body of CreateBucket to r.
func (h *bucketHandler) applyConfiguration(r *web.Request) error {
	text, err := h.call.readDocument(maxTagging)
	if err != nil || len(text) == 0 {
		return err
	}
	doc, err := document.Parse(text, "CreateBucketConfiguration")
	if err != nil {
		return err
	}
	region, set := doc.Child("LocationConstraint"), doc.Child("Tags")
	if region != nil {
		err = h.call.applyLocation(r, region.Text)
	}
	if err != nil || set == nil {
		return err
	}
	list, err := tags.Read(set.Children, tags.MaxPerBucket)
	if err != nil {
		return err
	}
	return chunks.Set(r.Header, containerTags, list.Encode())
}

func (h *bucketHandler) createdResponse(resp *web.Response) *web.Response {
	resp = stripBody(resp, http.StatusOK)
	resp.Header.Set("Location", "/"+h.call.bucket)
	return resp
}

// existingBucketResponse handles a CreateBucket for a bucket that exists already, according to a majority of its
// replicas. wanted is the container PUT that would create it. The result is an error such as BucketAlreadyOwnedByYou, or
// a success if the cluster lets owners repeat CreateBucket and the settings are the same. It is nil, nil if the bucket
// does not exist.
func (h *bucketHandler) existingBucketResponse(wanted *web.Request) (*web.Response, error) {
	c := h.call
	if err := c.identify(); err != nil {
		return nil, err
	}
	r := c.client.PreAuthorized(http.MethodHead, "", source)
	r.SetSwift("v1", swift.Path{Account: c.account(), Container: c.bucket})
	info.RequireMajority(r)
	head, err := c.do(r)
	if hasErrorCode(err, s3err.NoSuchBucket) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	head.Discard()
	// The HEAD has bypassed authorization. An empty POST checks the client's right: it needs the same one as a PUT, and
	// changes nothing.
	if err := c.doDiscard(c.request(http.MethodPost, c.bucket, "")); hasErrorCode(err, s3err.NoSuchBucket) {
		return nil, nil
	} else if err != nil {
		return nil, err
	}
	err = c.bucketExistsError(c.bucket)
	if c.recreateOwnBucket && hasErrorCode(err, s3err.BucketAlreadyOwnedByYou) && h.matchesExisting(wanted, head.Header) {
		return h.createdResponse(web.Empty(http.StatusOK)), nil
	}
	return nil, err
}

// matchesExisting reports whether the requested bucket has the same settings as the existing
// one.
func (h *bucketHandler) matchesExisting(wanted *web.Request, have http.Header) bool {
	if h.call.imports() || h.call.header.Get("X-Amz-Bucket-Object-Lock-Enabled") != "" || wanted.Header.Get(ownershipSysmeta) != "" {
		return false
	}
	if name := wanted.Header.Get(storagePolicyHeader); name != "" && !h.call.isSamePolicy(name, have.Get(storagePolicyHeader)) {
		return false
	}
	if list := chunks.Join(wanted.Header, containerTags); list != "" && list != chunks.Join(have, containerTags) {
		return false
	}
	if h.call.s3ACL {
		list, err := h.acls.newBucketGrants()
		stored, storedErr := h.call.requester().storedGrants(have.Get(containerGrants), "")
		return err == nil && storedErr == nil && list.Owner == stored.Owner && slices.Equal(list.Grants, stored.Grants)
	}
	readers, writers := wanted.Header.Get("X-Container-Read"), wanted.Header.Get("X-Container-Write")
	return cmp.Or(readers, privateACL) == cmp.Or(joinACLs(have.Get("X-Container-Read"), have.Get(ignoredSysmeta)), privateACL) &&
		cmp.Or(writers, privateACL) == cmp.Or(have.Get("X-Container-Write"), privateACL)
}

// deleteBucket deletes the bucket and only then the remains of its multipart uploads: while
// the bucket exists, an upload can still be completed and needs its parts.
func (h *bucketHandler) deleteBucket() (*web.Response, error) {
	c := h.call
	begun := swift.TimestampOf(c.clock.Now())
	resp, err := c.do(c.request(http.MethodDelete, c.bucket, ""))
	if hasErrorCode(err, s3err.BucketNotEmpty) {
		if have, _ := c.container(c.bucket); have != nil && have.Sysmeta["versions-enabled"] != "" {
			err = s3err.VersionedBucketNotEmpty.New("BucketName", c.bucket)
		}
	}
	if err != nil {
		return nil, err
	}
	if c.allowMultipart {
		if err := h.uploads.detached().deleteSegments(begun); err != nil {
			c.client.Meta.Log.Error("failed to delete the multipart upload parts of a deleted bucket", "path", c.client.Path, "err", err)
		}
	}
	return stripBody(resp, http.StatusNoContent), nil
}

// addRegionHeader names the region in the response to a read of a bucket. SDKs discover the
// region from it, also when they are denied access.
func (c *call) addRegionHeader(resp *web.Response) {
	if c.bucket != "" && c.key == "" && isRead(c.client.Method) && resp.Status != http.StatusNotFound {
		resp.Header.Set(signature.RegionHeader, c.signing.Region)
	}
}

type locationConstraint struct {
	XMLName xml.Name `xml:"http://s3.amazonaws.com/doc/2006-03-01/ LocationConstraint"`
	Region  string   `xml:",chardata"`
}

// getBucketLocation returns the region, which is empty for us-east-1. It omits the storage policy, because SDKs sign with the result.
func (h *bucketHandler) getBucketLocation() (*web.Response, error) {
	c := h.call
	if err := c.checkBucket(); err != nil {
		return nil, err
	}
	region := c.signing.Region
	if region == "us-east-1" {
		region = ""
	}
	return xmlResponse(locationConstraint{Region: region})
}

type loggingStatus struct {
	XMLName xml.Name `xml:"http://s3.amazonaws.com/doc/2006-03-01/ BucketLoggingStatus"`
}

// getBucketLogging reports that bucket logging is disabled.
func (h *bucketHandler) getBucketLogging() (*web.Response, error) {
	c := h.call
	if c.key != "" {
		return nil, s3err.NoLoggingStatusForKey.New()
	}
	if err := c.checkBucket(); err != nil {
		return nil, err
	}
	return xmlResponse(loggingStatus{})
}

func (h *bucketHandler) putBucketLogging() (*web.Response, error) {
	if h.call.key != "" {
		return nil, s3err.NoLoggingStatusForKey.New()
	}
	return nil, s3err.NotImplemented.WithMessage("Logging to buckets is not supported.")
}
