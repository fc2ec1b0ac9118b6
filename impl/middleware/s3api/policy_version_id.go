package s3api

import (
	"net/http"
	"net/url"

	"apus/impl/client/info"
	"apus/impl/middleware/s3api/s3err"
	"apus/impl/middleware/versionedwrites/versioning"
	"apus/impl/swift"
)

// versionIDs returns the values of s3:VersionId. A null version has two IDs, null and the timestamp
// under which it is or will be archived, and a condition must not depend on which one the client has used.
func (q *conditionContext) versionIDs() ([]string, error) {
	id := q.target.version
	if at, err := swift.ParseTimestamp(id); err == nil {
		id = at.Internal()
	} else if id != "null" {
		return nonEmpty(id), nil
	}
	h, err := q.versionHeader(id)
	stored := versioning.ArchiveID(h)
	switch {
	case err != nil:
		return nil, err
	case stored != "" && h.Get("X-Object-Version-Id") == "null":
		return []string{"null", stored}, nil
	case stored != "" || id == "null":
		return []string{id}, nil
	}
	// The version does not exist, but another request may archive the null version under this ID before this one acts.
	if h, err = q.versionHeader("null"); err == nil && versioning.ArchiveID(h) == id {
		return []string{"null", id}, nil
	}
	return []string{id}, err
}

// versionHeader returns the header of the response to a HEAD of a version of the target, which need not exist.
func (q *conditionContext) versionHeader(id string) (http.Header, error) {
	own := *q.call
	own.trusted, own.bucket, own.key = true, q.target.bucket, q.target.key
	r := own.request(http.MethodHead, own.bucket, own.key)
	r.SetQuery(url.Values{"version-id": {id}, "symlink": {"get"}, "multipart-manifest": {"get"}})
	r.Header.Set("X-Newest", "true")
	info.RequireMajority(r)
	resp := own.next.Serve(own.ctx, r)
	resp.Discard()
	if !resp.OK() && resp.Status != http.StatusNotFound && resp.Status != http.StatusBadRequest { // 400 if the bucket has no versioning
		return nil, s3err.ServiceUnavailable.WithReason("version")
	}
	return resp.Header, nil
}
