package s3api

import (
	"cmp"
	"errors"
	"maps"
	"net/http"
	"net/url"

	"apus/impl/s3/s3err"
	"apus/impl/web"
)

// hasErrorCode reports whether err is an S3 error with the given code.
func hasErrorCode(err error, code s3err.Code) bool {
	f, ok := errors.AsType[*s3err.Error](err)
	return ok && f.Code == code
}

// objectRemover deletes an object or version and frees its parts, for clients and for lifecycle
// rules.
type objectRemover struct {
	call     *call
	auth     *authorizer
	versions *versioningHandler
}

// withAuthorizer returns a remover that acts with the call and the rights of auth.
func (rm *objectRemover) withAuthorizer(auth *authorizer) *objectRemover {
	if auth == rm.auth {
		return rm
	}
	return &objectRemover{call: auth.call, auth: auth, versions: &versioningHandler{call: auth.call, config: auth.config}}
}

// remove deletes an object or, if query has a version-id, a version, together with its multipart upload parts. condition,
// unless it is nil, adds conditions to the DELETE. The response has already been discarded.
func (rm *objectRemover) remove(key string, query url.Values, condition func(*web.Request) error) (*web.Response, error) {
	c := rm.call
	release, err := trackParts(c, key, query)
	if err != nil {
		return nil, err
	}
	defer release()
	for repeated := false; ; repeated = true {
		r, err := rm.request(key, query, condition)
		if err != nil {
			return nil, err
		}
		specific := !query.Has("version-id") && hasSpecificCondition(r)
		resp, err := c.do(r)
		// A condition on the ETag, size or date fails with 412 for a key that has versions but no current object. Only a
		// key without any version counts as missing.
		if specific && hasErrorCode(err, s3err.NoSuchKey) {
			marker, hidden, err := rm.versions.findDeleteMarker(key, true)
			if err == nil && marker == "null" && !repeated { // the listed version may be that of a concurrent upload
				continue
			} else if err != nil || hidden {
				return nil, cmp.Or[error](err, s3err.PreconditionFailed.New("Condition", c.failedCondition()))
			}
		}
		if err != nil {
			return nil, err
		}
		resp.Discard()
		return resp, nil
	}
}

// request returns the sub-request of remove.
func (rm *objectRemover) request(key string, query url.Values, condition func(*web.Request) error) (*web.Request, error) {
	c := rm.call
	target := url.Values{}
	r := c.request(http.MethodDelete, c.bucket, key)
	maps.Copy(target, query)
	if query.Has("version-id") {
		if err := rm.auth.bypassGovernance(r.Header, resourceRef{c.bucket, key, query.Get("version-id")}); err != nil {
			return nil, err
		}
		target.Set("symlink", "get")
	}
	r.SetQuery(target)
	if condition != nil {
		if err := condition(r); err != nil {
			return nil, err
		}
	}
	return r, nil
}
