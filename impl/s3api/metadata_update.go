package s3api

import (
	"net/http"
	"net/url"

	"apus/impl/client/info"
	"apus/impl/client/metaupdate"
	"apus/impl/s3/s3err"
	"apus/impl/swift"
	"apus/impl/swift/objectlock"
	"apus/impl/swift/versioned"
	"apus/impl/web"
)

const (
	// mutableMeta is the prefix of the metadata that S3 can change without rewriting the
	// object, such as its tags. It is transient sysmeta, which the proxy app updates
	// atomically (package metaupdate).
	mutableMeta = objectlock.MetadataPrefix
	// maxUpdateAttempts bounds the attempts on a key that keeps being overwritten.
	maxUpdateAttempts = 5
)

// metadataUpdater changes part of an object's metadata, such as its tags or retention, without
// rewriting the object.
type metadataUpdater struct {
	call     *call
	config   *bucketConfig
	versions *versioningHandler
}

// update replaces the metadata that begins with prefix, on the requested object or version, and returns the version's ID.
// It reads the object with a HEAD and then sends a POST, and starts again if the object is overwritten in between. In each
// attempt, fill sets the new headers on the POST, given the object's header.
func (m *metadataUpdater) update(prefix string, fill func(post, object http.Header) error) (version string, err error) {
	query := url.Values{}
	if err := m.versions.addVersionID(query); err != nil {
		return "", err
	}
	for range maxUpdateAttempts {
		version, err = m.updateOnce(query, prefix, fill)
		if !hasErrorCode(err, s3err.PreconditionFailed) {
			return version, err
		}
	}
	return "", s3err.ServiceUnavailable.WithReason("overwritten")
}

// updateOnce is one attempt of update. It returns PreconditionFailed if the object is overwritten or deleted between the
// HEAD and the POST.
func (m *metadataUpdater) updateOnce(query url.Values, prefix string, fill func(post, object http.Header) error) (string, error) {
	c := m.call
	bucket, err := c.container(c.bucket)
	if err != nil {
		return "", err
	}
	head := c.request(http.MethodHead, c.bucket, c.key)
	head.SetQuery(withoutSegments(query))
	info.RequireMajority(head)
	resp, err := c.readAuthorized(c.object(), head)
	if err != nil {
		return "", err
	}
	resp.Discard()
	object := resp.Header
	if c.followedSymlink(object) {
		return "", s3err.NotImplemented.WithMessage("This operation is not supported on a symbolic link.")
	}
	post := c.request(http.MethodPost, c.bucket, c.key)
	// Swift has no POST with a version-id, so the POST must address the version in the versions container. If the request
	// names no version, a POST to the key also works, because the key is a link to the current version. The link is used
	// for clients who may only write to the bucket, and for all clients in a strong policy, where the POST then fails if
	// another version has become current.
	direct := (c.swiftOwner || c.trusted) && !c.isStrong()
	if id, err := swift.ParseTimestamp(versionOf(object)); err == nil && (direct || query.Has("version-id")) {
		post.SetSwift("v1", versioned.Path(swiftPath(post), bucket.VersionsContainer(), id))
		post.Header.Set(swift.BackendAllowReservedNames, "true")
	}
	if err := fill(post.Header, object); err != nil {
		return "", err
	}
	c.addHistory(post.Header, object, prefix, bucket)
	if err := m.config.markMutableMeta(); err != nil {
		return "", err
	}
	if err := m.patch(post, prefix, object); hasErrorCode(err, s3err.NoSuchKey) {
		return "", s3err.PreconditionFailed.New() // another version may have taken its place
	} else if err != nil {
		return "", err
	}
	return object.Get("X-Object-Version-Id"), nil
}

// patch sends a POST that replaces only the metadata beginning with prefix. It returns PreconditionFailed
// unless the object is still the one whose header is given.
func (m *metadataUpdater) patch(post *web.Request, prefix string, object http.Header) error {
	c := m.call
	metaupdate.Replace(post.Header, prefix)
	metaupdate.RequireData(post.Header, metaupdate.DataTimestamp(object))
	resp := c.next.Serve(c.ctx, post)
	if !resp.OK() {
		return c.translateError(post, swift.Path{Account: c.account(), Container: c.bucket, Object: c.key}, resp)
	}
	resp.Discard()
	return nil
}

// backendTimestamp returns the newest timestamp of the object or tombstone that a response describes, or zero.
func backendTimestamp(h http.Header) swift.Timestamp {
	t, _ := swift.ParseTimestamp(h.Get(swift.BackendTimestamp))
	return t
}

func (f *filter) now() swift.Timestamp { return swift.TimestampOf(f.clock.Now()) }
