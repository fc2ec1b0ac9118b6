package journal

import (
	"net/http"

	"apus/impl/client/info"
	"apus/impl/s3/notification"
	"apus/impl/swift"
	"apus/impl/web"
)

const (
	// NoEvent is the swift.BackendEvent of a write that clients do not see as one. A POST is recorded only if that header
	// names its event.
	NoEvent = "none"
	// PostVersionHeader has the ID of the version that such a POST changes.
	PostVersionHeader = "X-Backend-Event-Version"
	// RefusalHeader marks a 503 whose text says that the write could not be recorded.
	RefusalHeader = "X-Backend-Event-Refusal"
)

// Change describes a request that writes to a key.
type Change struct {
	Request *web.Request
	Key     swift.Path
	// Bucket holds the settings of the bucket when the write began.
	Bucket *info.ContainerInfo
	// Name is the event that the request asks for. A DELETE may turn out to give another.
	Name notification.Name
	// Size is the length of the body. If the request does not declare that, Size grows as the body is read.
	Size int64
}

// Version returns the version that the request names, or "".
func (c *Change) Version() string {
	if c.Request.Method == http.MethodPost {
		return c.Request.Header.Get(PostVersionHeader)
	}
	return c.Request.Query().Get("version-id")
}
