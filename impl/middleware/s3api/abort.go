package s3api

import (
	"net/http"
	"net/url"
	"time"

	"apus/impl/middleware/s3api/fault"
	"apus/impl/web"
)

// One client can give an upload up while another completes it. Each writes first and looks
// then, so that one of them sees the other:
//
//   - Who gives up leaves a trace, removes what stands for the upload, and looks whether an
//     object has come of it. Only if none has he deletes the parts.
//   - Who completes writes the object and removes what stands for the upload. If that is gone
//     already he looks for the trace, and where there is one he does not say that all is well.
//
// The trace is the tombstone of part 0, which no upload has. No listing shows it, and nodes
// forget it by themselves.
const tracePart = "/0"

// abortUpload removes an upload and its parts, or those that an earlier attempt has left.
func abortUpload(c *call) (*web.Response, error) {
	id := c.query.Get("uploadId")
	u, err := c.findUpload()
	switch {
	case err == nil:
		err = c.dropUpload(c.key+"/"+id, written(u.header).Time())
	case isFault(err, fault.NoSuchUpload) && c.namesUpload(id):
		err = c.dropRest(c.key + "/" + id)
	}
	if isFault(err, fault.NoSuchKey) { // it was completed
		return nil, fault.NoSuchUpload.New("UploadId", id)
	}
	if err != nil {
		return nil, err
	}
	return web.Empty(http.StatusNoContent), nil
}

// dropUpload removes the object that stands for an upload, and then its parts. If the
// first is not there, or an object has come of the upload, its parts stay.
func (c *call) dropUpload(marker string, begun time.Time) error {
	complete, err := c.became(marker, begun)
	if err != nil {
		return err
	}
	c = c.alone() // or parts would stay that no listing tells of
	if !complete {
		if err := c.deletePart(marker + tracePart); err != nil {
			return err
		}
	}
	if err := c.done(c.request(http.MethodDelete, c.segments(), marker)); err != nil {
		return err
	}
	if complete {
		return fault.NoSuchKey.New()
	}
	_, err = c.dropParts(marker, begun)
	return err
}

// dropRest removes parts that came while an upload was given up, or that could not be deleted
// then. It is an error if there are none.
func (c *call) dropRest(marker string) error {
	given, err := c.givenUp(marker)
	n := 0
	if given {
		n, err = c.alone().dropParts(marker, time.Time{})
	}
	if err == nil && n == 0 || isFault(err, fault.NoSuchBucket) {
		return fault.NoSuchKey.New()
	}
	return err
}

// dropParts deletes the parts of an upload that is over, unless it was being completed.
func (c *call) dropParts(marker string, begun time.Time) (n int, err error) {
	complete, err := c.became(marker, begun)
	if err != nil {
		return 0, err
	}
	if complete {
		return 0, fault.NoSuchKey.New()
	}
	err = c.each(c.segments(), map[string]string{"prefix": marker + "/", "delimiter": "/"}, func(row listed) error {
		if _, _, upload := splitUpload(row.Name); row.Subdir != "" || upload { // of a longer key
			return nil
		}
		n++
		return c.deletePart(row.Name)
	})
	return n, err
}

func (c *call) deletePart(name string) error {
	err := c.done(c.request(http.MethodDelete, c.segments(), name))
	if isFault(err, fault.NoSuchKey) {
		return nil // as when the listing is late
	}
	return err
}

// givenUp looks for the trace.
func (c *call) givenUp(marker string) (bool, error) {
	r := c.request(http.MethodHead, c.segments(), marker+tracePart)
	r.Header.Set("X-Newest", "true")
	resp := c.next.Serve(c.ctx, r)
	if resp.Status != http.StatusNotFound && !resp.OK() {
		return false, c.refusal(r, swiftPath(r), resp)
	}
	resp.Discard()
	return !resp.OK() && !written(resp.Header).IsZero(), nil
}

// maxVersionsLooked is how many versions of a key are searched for an upload.
const maxVersionsLooked = 1000

// became tells whether an object or a version is that of an upload. What stands for
// the upload may still be there, if the client left or a server failed when it was
// completed.
func (c *call) became(marker string, begun time.Time) (bool, error) {
	key, id, _ := splitUpload(marker)
	have, err := c.container(c.bucket)
	if err != nil {
		return false, err
	}
	found, err := c.cameOf(id, key, nil)
	if err != nil || found || have.VersionsContainer() == "" {
		return found, err
	}
	looked, since := 0, begun.Add(-c.skew) // proxies' clocks differ
	err = c.eachVersion(key, func(row listed) error {
		if row.S3Etag+row.SLOEtag == "" || listedAt(&row, since).Before(since) {
			return nil
		}
		if looked++; looked > maxVersionsLooked { // nobody can say in time that there is none
			found = true
			return errEnough
		}
		var err error
		if found, err = c.cameOf(id, key, url.Values{"version-id": {versionID(row.VersionID)}}); err == nil && found {
			err = errEnough
		}
		return err
	})
	return found, err
}

// cameOf tells whether an object, or a version of it, is there and that of an upload.
func (c *call) cameOf(id, key string, version url.Values) (bool, error) {
	head, err := c.headVersion(key, version)
	if isFault(err, fault.NoSuchKey) {
		return false, nil
	}
	return err == nil && head.Header.Get(uploadIDSysmeta) == id, err
}
