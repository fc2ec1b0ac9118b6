package metaupdate

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"

	"apus/impl/swift"
)

// Internal headers with which filters request an atomic update from the proxy app.
const (
	keepHeader    = "X-Backend-Keep-Metadata"
	replaceHeader = "X-Backend-Replace-Metadata"
	ifDataHeader  = "X-Backend-If-Data-Timestamp"
	ifSameHeader  = "X-Backend-If-Same-Metadata"
)

// LifecyclePrefix begins the headers that a lifecycle pass sets on a version. Only Replace changes them.
const LifecyclePrefix = "X-Object-Transient-Sysmeta-Versions-"

// HasLifecycleMark reports whether metadata has a header that begins with LifecyclePrefix.
func HasLifecycleMark(metadata http.Header) bool {
	for name := range metadata {
		if strings.HasPrefix(name, LifecyclePrefix) {
			return true
		}
	}
	return false
}

// Keep makes an object POST keep the stored headers that begin with one of the prefixes or with LifecyclePrefix.
// It replaces all others, as a POST does.
func Keep(h http.Header, prefixes ...string) { h[keepHeader] = prefixes }

// Replace makes an object POST replace only the headers that begin with one of the prefixes.
func Replace(h http.Header, prefixes ...string) { h[replaceHeader] = prefixes }

// Requested reports whether Keep or Replace was called.
func Requested(h http.Header) bool { return len(h[keepHeader])+len(h[replaceHeader]) > 0 }

// Replaces reports whether Replace was called.
func Replaces(h http.Header) bool { return len(h[replaceHeader]) > 0 }

// CopyDirectives gives a header the prefixes that Replace has set in another.
func CopyDirectives(to, from http.Header) {
	if Replaces(from) {
		Replace(to, from[replaceHeader]...)
	}
}

// RequiredData returns the timestamp that RequireData was given, or zero.
func RequiredData(h http.Header) swift.Timestamp {
	at, _ := swift.ParseTimestamp(h.Get(ifDataHeader))
	return at
}

// RequireData makes an update fail with 412 unless the object's data has this timestamp. For a versioned object
// the condition is on the version, not on its link.
func RequireData(h http.Header, at swift.Timestamp) { h.Set(ifDataHeader, at.Internal()) }

// Applies reports whether the object meets the request's RequireData condition, if there is one.
func Applies(request, object http.Header) bool {
	want := request.Get(ifDataHeader)
	return want == "" || want == DataTimestamp(object).Internal()
}

// RequireUnchanged makes an update fail with 412 unless the object still has the data that its header describes, and the
// same headers with a prefix.
func RequireUnchanged(h, object http.Header, prefix string) {
	RequireData(h, DataTimestamp(object))
	h.Set(ifSameHeader, prefix+" "+digest(object, prefix))
}

// Unchanged reports whether metadata meets the request's RequireUnchanged condition, if there is one.
func Unchanged(request, metadata http.Header) bool {
	prefix, want, required := strings.Cut(request.Get(ifSameHeader), " ")
	return !required || want == digest(metadata, prefix)
}

func digest(h http.Header, prefix string) string {
	sum := sha256.New()
	for _, name := range slices.Sorted(maps.Keys(h)) {
		if strings.HasPrefix(name, prefix) {
			fmt.Fprintf(sum, "%q%q", name, h[name])
		}
	}
	return hex.EncodeToString(sum.Sum(nil))
}

// Differs reports whether two sets of metadata differ in the headers with a prefix.
func Differs(a, b http.Header, prefix string) bool { return digest(a, prefix) != digest(b, prefix) }

// Merge returns the metadata that a POST with Keep or Replace gives an object.
func Merge(request, stored http.Header) http.Header {
	fromRequest := func(name string) bool {
		matches := func(prefix string) bool { return strings.HasPrefix(name, prefix) }
		if prefixes := request[replaceHeader]; len(prefixes) > 0 {
			return slices.ContainsFunc(prefixes, matches)
		}
		return !matches(LifecyclePrefix) && !slices.ContainsFunc(request[keepHeader], matches)
	}
	merged := http.Header{}
	for name, values := range stored {
		if !fromRequest(name) {
			merged[name] = values
		}
	}
	for name, values := range Metadata(request) {
		if fromRequest(name) {
			merged[name] = values
		}
	}
	return merged
}

// Metadata returns the headers that a POST can store. Operators can allow any header, so it leaves out only
// those that are known to describe the message or the data.
func Metadata(h http.Header) http.Header {
	metadata := http.Header{}
	for name, values := range h {
		switch name {
		case "Accept-Ranges", "Connection", "Content-Length", "Content-Location", "Content-Range", "Content-Type", "Date",
			"Etag", "Keep-Alive", "Last-Modified", "Server", "Transfer-Encoding", "Vary", "X-Timestamp",
			"X-Static-Large-Object", "X-Trans-Id", "X-Openstack-Request-Id", PhaseHeader:
			continue
		}
		if !strings.HasPrefix(name, swift.BackendPrefix) && !strings.HasPrefix(name, "X-Object-Sysmeta-") {
			metadata[name] = values
		}
	}
	return metadata
}
