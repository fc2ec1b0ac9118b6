package versioned

import (
	"net/http"
	"strings"

	"apus/impl/swift"
)

// The headers of a bucket.
const (
	// EnabledHeader is how clients set and see EnabledSysmeta.
	EnabledHeader  = "X-Versions-Enabled"
	EnabledSysmeta = "X-Container-Sysmeta-Versions-Enabled"
	// ContainerSysmeta has the percent-encoded name of the versions container.
	ContainerSysmeta = "X-Container-Sysmeta-Versions-Container"
	// PendingSysmeta is set while versioning is being enabled in a strong policy; see package bucket.
	// PendingKey is its key in info.ContainerInfo.Sysmeta.
	PendingSysmeta = "X-Container-Sysmeta-Versions-Pending"
	PendingKey     = "versions-pending"
)

// ShowEnabled adds EnabledHeader to the header of a response for a bucket, if the bucket has that setting.
func ShowEnabled(h http.Header) {
	if v, ok := h[EnabledSysmeta]; ok {
		h[EnabledHeader] = v
	}
}

// The headers of a version.
const (
	// IDHeader gives clients the id of a version.
	IDHeader = "X-Object-Version-Id"
	// StoredIDHeader gives filters the id under which a version is stored (see [Path]). It differs from
	// IDHeader for the null version, and is absent for a plain object.
	StoredIDHeader = "X-Backend-Stored-Version-Id"
)

// NullID is the id of an object that was written while versioning was off.
const NullID = "null"

// NullParameter, followed by the id under which a version is stored, marks that version as the null version.
// It is a parameter of the content type or the hash in the version's row.
const NullParameter = ";swift_null_version="

// CutNull removes NullParameter and its ID from value, the content type or hash of a row. null reports whether the
// removed ID equals id. If it is another ID, the row belongs to a copy of a null version, which is not a null version
// itself.
func CutNull(value, id string) (rest string, null bool) {
	rest, after, found := strings.CutLast(value, NullParameter)
	if !found {
		return value, false
	}
	named, more, found := strings.Cut(after, ";")
	if found {
		rest += ";" + more
	}
	return rest, named == id
}

// ArchiveID returns the id under which the version with the response header h is stored, or under which a
// plain object will be archived. It returns "" if h describes no version.
func ArchiveID(h http.Header) string {
	if id := h.Get(StoredIDHeader); id != "" || h.Get(IDHeader) != NullID {
		return id
	}
	written, _ := WriteTime(h, swift.BackendDataTimestamp, swift.BackendTimestamp, "X-Timestamp")
	return written.VersionID().Internal()
}

// WriteTime returns an object's write time from the first of the named response headers that
// has one, or else from Last-Modified.
func WriteTime(h http.Header, names ...string) (swift.Timestamp, bool) {
	for _, name := range names {
		if t, err := swift.ParseTimestamp(h.Get(name)); err == nil {
			return t, true
		}
	}
	t, err := http.ParseTime(h.Get("Last-Modified"))
	return swift.TimestampOf(t), err == nil
}
