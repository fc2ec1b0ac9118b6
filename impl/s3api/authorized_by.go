package s3api

import (
	"cmp"
	"net/http"
	"sync"
	"sync/atomic"

	"apus/impl/s3/chunks"
	"apus/impl/s3/s3err"
	"apus/impl/swift"
	"apus/impl/web"
)

// One sub-request reads the grants or tags that authorize an operation, and another reads the object for the
// operation. The second finds another object after an overwrite, or if one of them reaches a stale replica.

// authorizedBy holds the grants and tags of objects as a request first read them. The copies of a call share it.
type authorizedBy struct {
	mu     sync.Mutex // segments are authorized while the response is sent
	values map[objectField]string
	// usedTags is set once a policy has asked for the tags of any object.
	usedTags atomic.Bool
}

// objectField identifies the grants or the tags of an object or version.
type objectField struct {
	object resourceRef
	name   string
}

// compare returns ServiceUnavailable if another value has been remembered for the field. If none has, and remember is
// set, it remembers this one.
func (a *authorizedBy) compare(field objectField, value string, remember bool) error {
	a.mu.Lock()
	defer a.mu.Unlock()
	switch first, ok := a.values[field]; {
	case ok && first != value:
		return s3err.ServiceUnavailable.WithReason("overwritten")
	case !ok && remember:
		if a.values == nil {
			a.values = map[objectField]string{}
		}
		a.values[field] = value
	}
	return nil
}

// object returns the object or version that the request addresses.
func (c *call) object() resourceRef { return resourceRef{c.bucket, c.key, c.query.Get("versionId")} }

// checkAuthorized returns ServiceUnavailable if the header h of an object has other grants or tags than an earlier read
// by this request has seen. Access would then be decided for one object, and granted to another. Every read remembers the
// grants, because deferReadGrant can check them after the object has been read.
func (c *call) checkAuthorized(object resourceRef, h http.Header) error {
	if object.key == "" {
		return nil
	}
	stored := cmp.Or(h.Get(objectGrants), h.Get(oldSysmeta+"Acl"))
	if at, ok := contentLocation(h); ok && bucketOf(at.Container) != object.bucket {
		stored += " in " + bucketOf(at.Container) // whose settings can disable the same grants
	}
	return cmp.Or(
		c.authorizedBy.compare(objectField{object, objectGrants}, stored, c.s3ACL),
		c.authorizedBy.compare(objectField{object, objectTags}, chunks.Join(h, objectTags), false),
	)
}

// checkResponse applies checkAuthorized to a response that describes the object, as a 304, 409, 412 or 416 can.
// It finishes the response if it returns an error.
func (c *call) checkResponse(object resourceRef, resp *web.Response) error {
	// A 409 with a timestamp comes from an object that exists but cannot be served.
	broken := resp.Status == http.StatusConflict && resp.Header.Get(swift.BackendTimestamp) != ""
	// An error that describes no object has no grants or tags to compare.
	if !resp.OK() && !broken && (resp.Status == http.StatusNotFound || resp.Header.Get("X-Timestamp") == "") {
		return nil
	}
	err := c.checkAuthorized(object, resp.Header)
	if err != nil {
		resp.Abandon()
	}
	return err
}

// readAuthorized is like do for a GET or HEAD of object, and applies checkResponse.
func (c *call) readAuthorized(object resourceRef, r *web.Request) (*web.Response, error) {
	path := swiftPath(r)
	resp := c.next.Serve(c.ctx, r)
	if err := c.checkResponse(object, resp); err != nil {
		return nil, err
	}
	if !succeeded(r.Method, path, resp.Status) {
		return nil, c.translateError(r, path, resp)
	}
	return resp, nil
}
