package s3api

import (
	"cmp"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"apus/impl/access"
	"apus/impl/client/info"
	"apus/impl/s3/grants"
	"apus/impl/swift"
	"apus/impl/web"
)

// If s3_acl is on, S3 grants are stored with buckets and objects and are evaluated here, in
// place of Swift's ACLs.

// permission is the grant that an operation requires.
type permission grants.Permission

const (
	permRead     = permission(grants.Read)
	permWrite    = permission(grants.Write)
	permReadACP  = permission(grants.ReadACP)
	permWriteACP = permission(grants.WriteACP)
	permOwner    = permission("") // only the owner has it
)

const (
	objectGrants    = objectSysmeta + "Acl"
	uploadGrants    = objectSysmeta + "Tmpacl"
	containerGrants = "X-Container-Sysmeta-S3api-Acl"
	oldGrants       = "X-Container-Sysmeta-Swift3-Acl"
)

// storedGrants decodes the current ACL header, or the legacy swift3 one if there is none.
func storedGrants(current, legacy string) (*grants.List, error) {
	return grants.Decode(cmp.Or(current, legacy))
}

// aclStore reads the ACLs of buckets and objects, validates the ACL in a request against object
// ownership and the public access block, and adds it to the sub-request that stores it. It does not
// decide who has access: the authorizer does.
type aclStore struct {
	call   *call
	config *bucketConfig
}

// grantsOf reads the grants of an object or version, or those of the bucket if key is empty.
func (s *aclStore) grantsOf(bucket, key string, query url.Values) (*grants.List, error) {
	h, err := s.headForGrants(bucket, key, query)
	if err != nil {
		return nil, err
	}
	return s.grantsIn(bucket, key, h)
}

// headForGrants returns the header of an object or version, or that of the bucket if key is empty.
func (s *aclStore) headForGrants(bucket, key string, query url.Values) (http.Header, error) {
	c, target := s.call, resourceRef{bucket, key, query.Get("version-id")}
	if err := c.checkVersionID(target); err != nil {
		return nil, err
	}
	r := c.request(http.MethodHead, bucket, key)
	if key != "" {
		r.SetQuery(withoutSegments(query))
	}
	// Grants must come from a majority, except for a read of an object, whose data may be just as stale.
	if key == "" || !isRead(c.client.Method) {
		info.RequireMajority(r)
	}
	resp, err := c.readAuthorized(target, r)
	if err != nil {
		return nil, err
	}
	resp.Discard()
	return resp.Header, nil
}

// grantsIn returns the grants in the header h of a bucket or an object. If the object's bucket has disabled ACLs with
// BucketOwnerEnforced, only the bucket's owner has access, whatever is stored.
func (s *aclStore) grantsIn(bucket, key string, h http.Header) (*grants.List, error) {
	c := s.call
	if key == "" {
		return c.requester().storedGrants(h.Get(containerGrants), h.Get(oldGrants))
	}
	// A symlink has the grants of its target, which the settings of either bucket can disable.
	home := bucket
	if at, ok := contentLocation(h); ok && at.Account == c.account() {
		home = bucketOf(at.Container)
	}
	for _, name := range slices.Compact([]string{bucket, home}) {
		ownership, err := s.config.ownership(name)
		if err != nil {
			return nil, err
		}
		if ownership == bucketOwnerEnforced {
			list, err := s.grantsOf(name, "", nil)
			if err != nil {
				return nil, err
			}
			return list.OwnerOnly(), nil
		}
	}
	list, err := c.requester().storedGrants(h.Get(objectGrants), h.Get(oldSysmeta+"Acl"))
	if err != nil || home == bucket {
		return list, err
	}
	return s.effectiveGrants(home, list)
}

// contentLocation returns the object to which a symlink, or the link to a version, has led a read.
func contentLocation(h http.Header) (swift.Path, bool) {
	location, _, _ := strings.Cut(h.Get("Content-Location"), "?")
	_, path, ok := (&web.Request{Path: swift.Unquote(location)}).Swift()
	return path, ok && path.IsObject()
}

// followedSymlink reports whether a read of the request's key has returned the header of another object.
func (c *call) followedSymlink(h http.Header) bool {
	at, ok := contentLocation(h)
	return ok && at != swift.Path{Account: c.account(), Container: c.bucket, Object: c.key}
}

// newBucketGrants returns the initial ACL of a bucket.
func (s *aclStore) newBucketGrants() (*grants.List, error) {
	c := s.call
	private := c.requester().privateGrants()
	list, err := grants.FromHeader(c.header, private.Owner, private.Owner)
	if list == nil {
		return private, err
	}
	s.resolveNames(list, private)
	list.CopyNames(private)
	return list, nil
}

// resolveNames replaces the display names by which the request's ACL names users with their IDs, as far as the known ACLs
// have them (see [grants.List.Resolve]). It skips a canned ACL, which has only IDs.
func (s *aclStore) resolveNames(list *grants.List, known ...*grants.List) {
	if s.call.header.Get("X-Amz-Acl") == "" {
		list.Resolve(known...)
	}
}

// newObjectGrants returns the encoded ACL for a new object, or "" if s3_acl is off.
func (s *aclStore) newObjectGrants() (string, error) {
	c := s.call
	if !c.s3ACL {
		return "", nil
	}
	bucket, err := s.grantsOf(c.bucket, "", nil)
	if err != nil {
		return "", err
	}
	private := c.requester().privateGrants()
	if c.caller() != nil && bucket.Owner != "" { // an IAM user owns nothing
		private, _ = grants.Canned("private", bucket.Owner, bucket.Owner)
	}
	list, err := grants.FromHeader(c.header, bucket.Owner, private.Owner)
	if err != nil {
		return "", err
	}
	if list == nil {
		list = private
	}
	s.resolveNames(list, private, bucket)
	if list, err = s.applyOwnership(list, bucket.Owner); err != nil {
		return "", err
	}
	list.CopyNames(bucket, private)
	return list.Encode(), nil
}

// setObjectGrants adds the ACL to the PUT of an object.
func (s *aclStore) setObjectGrants(r *web.Request) error {
	list, err := s.newObjectGrants()
	if list != "" {
		r.Header.Set(objectGrants, list)
	}
	return err
}

// setUploadGrants stores the ACL with a multipart upload until it is completed.
func (s *aclStore) setUploadGrants(r *web.Request) error {
	list, err := s.newObjectGrants()
	if list != "" {
		r.Header.Set(uploadGrants, list)
	}
	return err
}

// copyUploadGrants copies the ACL and the mark of a private object from the header of an upload to h, the header of the
// PUT that completes it.
func copyUploadGrants(h, upload http.Header) {
	if v := upload.Get(uploadGrants); v != "" {
		h.Set(objectGrants, v)
	}
	if v := upload.Get(access.PrivateHeader); v != "" {
		h.Set(access.PrivateHeader, v)
	}
}

// applyOwnership adjusts the ACL of a new object to the bucket's object ownership setting.
func (s *aclStore) applyOwnership(list *grants.List, bucketOwner string) (*grants.List, error) {
	ownership, err := s.config.ownership(s.call.bucket)
	if ownership == bucketOwnerEnforced || ownership == bucketOwnerPreferred && s.call.header.Get("X-Amz-Acl") == ownerFullControlACL {
		list, _ = grants.Canned("private", bucketOwner, bucketOwner)
	}
	return list, err
}
