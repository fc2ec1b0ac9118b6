package s3api

import (
	"cmp"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"net/url"
	"strings"

	"apus/impl/config"
	"apus/impl/middleware/s3api/fault"
	"apus/impl/middleware/versionedwrites/archive"
	"apus/impl/middleware/versionedwrites/versioning"
	"apus/impl/swift"
	"apus/impl/web"
)

// isFault reports whether err is a certain error of S3.
func isFault(err error, code fault.Code) bool {
	var f *fault.Error
	return errors.As(err, &f) && f.Code == code
}

// deleteObject removes an object or a version. One that is not there is removed
// already, if its bucket is there.
func deleteObject(c *call) (*web.Response, error) {
	id := c.query.Get("versionId")
	query := url.Values{}
	if err := c.version(query); isFault(err, fault.NoSuchVersion) {
		resp := web.Empty(http.StatusNoContent)
		resp.Header.Set("x-amz-version-id", id)
		return resp, nil
	} else if err != nil {
		return nil, err
	}
	resp, err := c.remove(c.key, query, c.condition)
	if isFault(err, fault.NoSuchKey) {
		if _, err := c.container(c.bucket); err != nil {
			return nil, err
		}
		return web.Empty(http.StatusNoContent), nil
	}
	if err != nil {
		return nil, err
	}
	return finished(resp, http.StatusNoContent), nil
}

// remove deletes an object or, if query has a version-id, a version, with the
// parts of an upload. The response has been read to its end.
func (c *call) remove(key string, query url.Values, condition func(*web.Request) error) (*web.Response, error) {
	if query.Get("version-id") == "null" {
		if err := c.isNull(key); err != nil {
			return nil, err
		}
	}
	if query.Has("version-id") {
		if _, locked, err := c.locked(); err != nil {
			return nil, err
		} else if locked {
			own := c.alone()
			resp, err := own.removeLocked(key, query, condition)
			if !isFault(err, fault.NoSuchKey) { // as a delete marker is, which has no lock
				return own.uncover(key, resp, err)
			}
		}
	}
	large, err := c.largeDelete(key, query)
	if err != nil && !isFault(err, fault.NoSuchKey) {
		return nil, err
	}
	r := c.request(http.MethodDelete, c.bucket, key)
	for name, v := range query {
		large[name] = v
	}
	if query.Has("version-id") {
		large.Set("symlink", "get")
		c = c.alone() // or the version before might never be restored
	}
	r.SetQuery(large)
	r.Header.Set("Accept", "application/json")
	if condition != nil {
		if err := condition(r); err != nil {
			return nil, err
		}
	}
	exact := !query.Has("version-id") && demanding(r)
	resp, err := c.do(r)
	if exact && isFault(err, fault.NoSuchKey) {
		if _, buried, err := c.buried(key); err != nil || buried {
			return nil, cmp.Or[error](err, fault.PreconditionFailed.New())
		}
	}
	if err != nil {
		return nil, err
	}
	if large.Has("multipart-manifest") && resp.Status == http.StatusOK {
		if err := deletedParts(resp); err != nil {
			return nil, err
		}
	}
	resp.Discard()
	return c.uncover(key, resp, nil)
}

// uncover is restore, if the deletion went well and was one of the current version.
func (c *call) uncover(key string, resp *web.Response, err error) (*web.Response, error) {
	if err == nil && resp.Header.Get("X-Object-Current-Version-Id") == "null" {
		err = c.restore(key, resp)
	}
	return resp, err
}

// largeDelete is the query that removes the segments of a large object too.
func (c *call) largeDelete(key string, version url.Values) (url.Values, error) {
	query := url.Values{}
	if !c.uploads {
		return query, nil
	}
	head := c.request(http.MethodHead, c.bucket, key)
	look := url.Values{"symlink": {"get"}}
	for name, v := range version {
		look[name] = v
	}
	head.SetQuery(look)
	resp, err := c.do(head)
	if err != nil {
		return query, err
	}
	resp.Discard()
	if !config.Truth(resp.Header.Get(largeObject)) {
		return query, nil
	}
	if !version.Has("version-id") {
		if kept, err := c.staysVersion(); err != nil || kept { // a version needs the parts
			return query, err
		}
	}
	if shared, err := c.sharesParts(key, version, resp.Header); err != nil || shared {
		return query, err
	}
	query.Set("multipart-manifest", "delete")
	if resp.Header.Get(etagSysmeta) != "" || resp.Header.Get(oldEtagSysmeta) != "" {
		query.Set("async", "on") // its segments are in one container, which only we write to
	}
	return query, nil
}

// staysVersion tells whether what is deleted stays a version. Nobody remembers that for
// sure: it may have been switched on just now.
func (c *call) staysVersion() (bool, error) {
	r := c.client.PreAuthorized(http.MethodHead, "", source)
	r.SetSwift("v1", swift.Path{Account: c.account(), Container: c.bucket})
	r.Header.Set("X-Newest", "True")
	resp, err := c.do(r)
	if err != nil {
		return false, err
	}
	resp.Discard()
	return config.Truth(resp.Header.Get("X-Container-Sysmeta-Versions-Enabled")), nil
}

// maxReport bounds the report on a deletion.
const maxReport = 1 << 20

// deletedParts reads how the deletion of a large object went, which is done while
// it is read.
func deletedParts(resp *web.Response) error {
	text, err := io.ReadAll(io.LimitReader(resp.Body, maxReport))
	if err != nil {
		return fault.ServiceUnavailable.Because("deletion")
	}
	var report struct {
		Status string      `json:"Response Status"`
		Errors [][2]string `json:"Errors"`
	}
	if err := json.Unmarshal(text, &report); err != nil {
		return err
	}
	if len(report.Errors) == 0 {
		return nil
	}
	lines := []string{report.Status}
	for _, e := range report.Errors {
		lines = append(lines, e[0]+": "+e[1])
	}
	return fault.InternalError.Saying("%s", strings.Join(lines, "\n"))
}

// restore makes the newest version that is left the current one, after the
// current one was deleted by its id. S3 has it so, and Swift has not. done is the
// answer to the deletion.
func (c *call) restore(key string, done *web.Response) error {
	return c.eachVersion(key, func(row listed) error {
		if row.VersionID == "null" {
			return errEnough
		}
		if row.ContentType == archive.DeleteMarker {
			return c.hides(&row)
		}
		err := c.makeCurrent(&row, done.Header.Get(versioning.UnlinkedHeader))
		if isFault(err, fault.PreconditionFailed) || isFault(err, fault.NoSuchBucket) {
			return nil // the listing is late, and the version is gone
		}
		return cmp.Or(err, errEnough)
	})
}

// hides is errEnough for a delete marker that is there. The listing may be late, and show the
// very one that was deleted.
func (c *call) hides(marker *listed) error {
	own := *c // who may delete need not be allowed to read
	own.key, own.trusted = marker.Name, true
	_, err := own.headVersion(marker.Name, url.Values{"version-id": {marker.VersionID}})
	if aboutMarker(err) {
		return errEnough
	}
	if isFault(err, fault.NoSuchKey) {
		return nil
	}
	return err
}

// makeCurrent is as old as the deletion that makes it necessary, so that whatever
// somebody writes meanwhile stays the current version. If another deletion is newer, that
// of somebody who may not restore anything, it is done now.
func (c *call) makeCurrent(version *listed, since string) error {
	key := version.Name
	put := func(since string) *web.Request {
		r := c.request(http.MethodPut, c.bucket, key)
		r.Header.Set("Content-Length", "0")
		r.SetQuery(url.Values{"version-id": {version.VersionID}})
		if version.S3Etag != "" { // conditions on writes are held against the link
			r.Header.Set(etagSysmeta, web.BareETag(version.S3Etag))
		}
		if at, err := swift.ParseTimestamp(since); err == nil {
			r.Header.Set("X-Timestamp", right(at).Internal())
		}
		return r
	}
	err := c.done(put(since))
	if since == "" || !isFault(err, fault.ServiceUnavailable) {
		return err
	}
	if _, err := c.headVersion(key, nil); !isFault(err, fault.NoSuchKey) {
		return err
	}
	return c.done(put(""))
}
