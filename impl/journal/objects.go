package journal

import (
	"context"
	"net/http"
	"net/url"
	"strings"

	"apus/impl/assert"
	"apus/impl/client/info"
	"apus/impl/client/metaupdate"
	"apus/impl/queue/rows"
	"apus/impl/swift"
	"apus/impl/versioning/archive"
	"apus/impl/web"
)

const (
	// VersionIDHeader has the ID of a version in a response.
	VersionIDHeader = "X-Object-Version-Id"
	// NullVersion is the ID of an object that was stored without versioning.
	NullVersion = "null"
)

// Object is the result of a HEAD.
type Object struct {
	Exists bool
	// At is the timestamp of the data or the tombstone. It is zero if there is neither.
	At     swift.Timestamp
	Header http.Header
	Size   int64
}

// KeyReader reads a key and its versions from a majority.
type KeyReader struct {
	Key swift.Path
	// Base is the request whose lookups of the bucket all reads share.
	Base *web.Request
	// Incomplete reports that a primary has not responded to some read.
	Incomplete bool

	next   web.Handler
	policy int
}

// NewKeyReader returns a reader for a key in a storage policy.
func (j *Journal) NewKeyReader(key swift.Path, policy int) *KeyReader {
	return &KeyReader{Key: key, Base: j.BaseRequest(), next: j.next, policy: policy}
}

// Head reads the metadata of a version from a majority of its replicas. If version is "", it reads what is stored under
// the key itself, which is an unversioned object or the symlink to the current version. It does not follow symlinks, and
// a missing object is no error. In a strong policy, the read first finishes any committed write to the key.
func (k *KeyReader) Head(ctx context.Context, version string) (Object, error) {
	req, query := k.Base.PreAuthorized(http.MethodHead, "/v1"+k.Key.String(), LogSource), url.Values{"symlink": {"get"}}
	if version != "" {
		query.Set("version-id", version)
	} else { // the bucket may be gone
		swift.SetPolicyIndex(req.Header, k.policy)
	}
	req.SetQuery(query)
	req.Header.Set(swift.BackendOpenExpired, "true") // its deletion has an event of its own
	info.RequireMajority(req)
	resp := k.next.Serve(ctx, req)
	resp.Discard()
	isGone := resp.Status == http.StatusNotFound || resp.Status == http.StatusBadRequest && version != "" // the bucket has no versions any more
	k.Incomplete = k.Incomplete || resp.Header[info.Incomplete] != nil
	if !resp.OK() && !isGone {
		return Object{}, rows.Unexpected(req, resp)
	}
	linksTo := resp.Header.Get("X-Symlink-Target")
	if err := assert.Check(!strings.HasPrefix(swift.Unquote(linksTo), swift.Reserved), "the versioning filter has translated a link", linksTo); err != nil {
		return Object{}, err
	}
	return Object{resp.OK(), metaupdate.DataTimestamp(resp.Header), resp.Header, resp.ContentLength}, nil
}

// IsMarker reports whether a response describes a delete marker.
func IsMarker(h http.Header) bool {
	return h.Get(swift.BackendContentType) == archive.DeleteMarker || h.Get("Content-Type") == archive.DeleteMarker
}
