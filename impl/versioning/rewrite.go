package versioning

import (
	"math/rand/v2"
	"net/http"
	"strings"
	"time"

	"apus/impl/swift"
	"apus/impl/web"
)

// Sysmeta, such as an S3 ACL, changes only when an object is written. A rewrite stores a version again,
// with other sysmeta but the same id, data and ETag. The s3api filter asks for it with web.MethodRewrite. The
// request's X-Object-Sysmeta headers are the change, and its version-id is a versioned.StoredIDHeader, or absent for a plain object.

// RewriteHeader holds the timestamp of the data that the caller of a rewrite has read. If the version has another
// timestamp by now, the rewrite gets 503.
const RewriteHeader = "X-Backend-Rewrite-Of"

// RewriteTimestamp returns the timestamp for a rewrite of data that other proxies may be rewriting too.
func RewriteTimestamp(data swift.Timestamp, now time.Time) swift.Timestamp {
	return data.Rewritten(now, rand.Uint64())
}

// IsRewrite reports whether a request asks for a rewrite. A client of the Swift API cannot.
func IsRewrite(req *web.Request) bool {
	return req.Method == web.MethodRewrite && req.Meta.S3Versioning
}

func copySysmeta(to, from http.Header) {
	for name, values := range from {
		if strings.HasPrefix(name, "X-Object-Sysmeta-") {
			to[name] = values
		}
	}
}
