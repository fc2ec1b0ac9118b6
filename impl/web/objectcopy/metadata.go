package objectcopy

import (
	"maps"
	"net/http"
	"strings"

	"apus/impl/swift"
	"apus/impl/swift/objectlock"
	"apus/impl/web"
)

// mergeHeaders returns the headers of the copy: the source's object metadata, overridden by
// the client's headers. If fresh is set, only sysmeta and Content-Type are taken from the
// source.
func mergeHeaders(src, client http.Header, fresh bool) http.Header {
	h := http.Header{}
	for name, v := range src {
		if !staysWithSource(name) && (fresh && strings.HasPrefix(name, sysmetaPrefix) || !fresh && isCopyable(name)) {
			h[name] = v
		}
	}
	maps.Copy(h, client)
	if h.Get("Content-Type") == "" {
		h["Content-Type"] = src["Content-Type"]
	}
	return h
}

const (
	sysmetaPrefix  = "X-Object-Sysmeta-"
	overridePrefix = "X-Object-Sysmeta-Container-Update-Override-"
)

// staysWithSource reports whether a header is a privilege or protection that applies only to
// the source's own name: the markers of a link to a current version and of an expiring
// version, and object lock.
func staysWithSource(name string) bool {
	switch name {
	case sysmetaPrefix + "Allow-Reserved-Names", sysmetaPrefix + "Symloop-Extend", sysmetaPrefix + "Versions-Symlink",
		objectlock.RetentionHeader, objectlock.HoldHeader, "X-Object-Transient-Sysmeta-Versions-Expiring":
		return true
	case objectlock.GrantsHeader, objectlock.PrivateHeader: // the sysmeta shows them, and they would override the copy's own ACL
		return true
	}
	return false
}

// isCopyable reports whether a response header describes the object and may be sent in a PUT.
// The headers that object servers store are configurable, so this lists the ones to exclude.
func isCopyable(name string) bool {
	switch name {
	case "X-Static-Large-Object", "X-Object-Manifest", "Etag", "Content-Type", "X-Timestamp", // handled individually
		"X-Manifest-Etag", "X-Parts-Count", "X-Object-Version-Id", "Content-Location", "Accept-Ranges",
		"Content-Length", "Content-Range", "Last-Modified", "Date", "Vary",
		"Connection", "Keep-Alive", "Transfer-Encoding", "Trailer", "X-Trans-Id", "X-Openstack-Request-Id":
		return false
	}
	return !strings.HasPrefix(name, swift.BackendPrefix) && !strings.HasPrefix(name, "Access-Control-")
}

// dropOverrides removes the source's container update overrides, for a copy whose content
// differs from the stored source. Overrides set on the copy request are kept.
func dropOverrides(h, client http.Header) {
	for name := range h {
		if strings.HasPrefix(name, overridePrefix) && client.Get(name) == "" {
			delete(h, name)
		}
	}
}

// dropManifest removes the SLO sysmeta when a large object is copied to a plain object.
// Conditional requests for the copy would otherwise be evaluated against it.
func dropManifest(h http.Header) {
	delete(h, "X-Object-Sysmeta-Slo-Etag")
	delete(h, "X-Object-Sysmeta-Slo-Size")
	delete(h, web.ForeignLinkHeader)
}

// dropMultipartETag removes the ETag of an S3 multipart upload from a copy whose listing does not show it. S3 clients would
// otherwise get one ETag from reads and conditions, and another from listings.
func dropMultipartETag(h http.Header) {
	delete(h, sysmetaPrefix+"S3api-Etag")
	delete(h, sysmetaPrefix+"Swift3-Etag")
}
