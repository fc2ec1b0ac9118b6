// Package archive holds the operations that both kinds of object versioning share: reading an
// object as it is stored, copying it to another name, and writing a delete marker. It also declares
// what a write does to the archive of a container with legacy versioning.
//
// All sub-requests are pre-authorized, so a client that may write to a container needs neither
// read access to it nor any access to the container of old versions. Callers must therefore
// check the client's write access first, or the proxy refuses the writes as outside the request's permit.
package archive

import (
	"context"
	"maps"
	"net/http"
	"slices"
	"strings"

	"apus/impl/client/info"
	"apus/impl/host"
	"apus/impl/swift"
	"apus/impl/swift/effect"
	"apus/impl/web"
)

// DeleteMarker is the content type of the empty object that records a deletion. Clients cannot
// write it, because parameters that begin with swift_ are rejected.
const DeleteMarker = "application/x-deleted;swift_versions_deleted=1"

// MissingHeader marks the 412 for a write to a container whose archive does not exist. No condition of the client has failed.
const MissingHeader = "X-Backend-Archive-Missing"

const sloSize = "X-Object-Sysmeta-Slo-Size"

// Mover makes the sub-requests of one filter.
type Mover struct {
	Next        web.Handler
	Source      string // identifies sub-requests in logs
	MaxFileSize int64
	// Reserved is set if archived objects have reserved names.
	Reserved bool
	Clock    host.Clock

	stamps swift.Stamps
}

// Now returns a timestamp that this Mover has not returned before, even if the clock stalls or
// steps back slightly. Two versions with the same timestamp would collide.
func (m *Mover) Now() swift.Timestamp { return m.stamps.Next(m.Clock.Now()) }

// Request returns a pre-authorized sub-request for the path p. If it is a write, the proxy still refuses it unless the
// permit of req, the list of what the client has been authorized to change, covers it.
func (m *Mover) Request(req *web.Request, method, version string, p swift.Path) *web.Request {
	if !effect.Writes(method) {
		return m.OwnRequest(req, method, version, p)
	}
	return m.address(req.Permitted(method, "", m.Source), version, p)
}

// OwnRequest is like Request, but a write needs no permit. It is for records and their effects, because any request,
// even a read, may have to finish or undo the write of another client.
func (m *Mover) OwnRequest(req *web.Request, method, version string, p swift.Path) *web.Request {
	return m.address(req.PreAuthorized(method, "", m.Source), version, p)
}

// address sets the path of a sub-request, and allows reserved names in it if the Mover needs them.
func (m *Mover) address(sub *web.Request, version string, p swift.Path) *web.Request {
	sub.SetSwift(version, p)
	if m.Reserved {
		sub.Header.Set(swift.BackendAllowReservedNames, "true")
	}
	return sub
}

// AuthorizeWrite returns a denial unless the client may write to the container of its request.
func (m *Mover) AuthorizeWrite(ctx context.Context, req *web.Request) *web.Response {
	if req.Authorize == nil {
		return nil
	}
	_, p, _ := req.Swift()
	authReq := *req
	authReq.ACL = info.Container(ctx, m.Next, req, p.Account, p.Container).WriteACL
	return authReq.CheckAccess(ctx)
}

// Open reads an object as it is stored, with a majority read and without following symlinks.
// It returns 413 for an object that is too large to be stored again.
func (m *Mover) Open(ctx context.Context, req *web.Request, version string, p swift.Path) *web.Response {
	sub := m.Request(req, http.MethodGet, version, p)
	sub.RawQuery = "symlink=get"
	info.RequireMajority(sub)
	sub.Header.Del(swift.BackendAllowReservedNames) // the name comes from the client
	resp := m.Next.Serve(ctx, sub)
	if resp.OK() && (resp.ContentLength < 0 || resp.ContentLength > m.MaxFileSize) {
		resp.Abandon()
		return web.NewResponse(http.StatusRequestEntityTooLarge)
	}
	return resp
}

// Store writes the response from Open to another name and closes it. A zero stamp means now. The caller may
// add swift.BackendRequireQuorum, swift.BackendEtagIsAt and the [Conditions] to the response's header.
func (m *Mover) Store(
	ctx context.Context, req *web.Request, version string, p swift.Path, from *web.Response, stamp swift.Timestamp,
) *web.Response {
	defer from.Abandon()
	sub := m.CopyRequest(req, version, p, from)
	if !stamp.IsZero() {
		sub.Header.Set("X-Timestamp", stamp.Internal())
	}
	resp := m.Next.Serve(ctx, sub)
	if resp.Status == http.StatusConflict && IsStaticSymlink(sub.Header) {
		resp.Discard() // it has the ETag of a target that the client may have no right to read
		return web.NewResponse(http.StatusConflict)
	}
	return resp
}

// CopyRequest returns the PUT that stores a response under another name.
func (m *Mover) CopyRequest(req *web.Request, version string, p swift.Path, from *web.Response) *web.Request {
	sub := m.Request(req, http.MethodPut, version, p)
	for name, values := range from.Header {
		if isObjectHeader(name) || name == swift.BackendRequireQuorum || name == swift.BackendEtagIsAt || slices.Contains(Conditions(), name) {
			sub.Header[name] = values
		}
	}
	if size := from.Header.Get(sloSize); size != "" {
		// Listings take the size of a large object from this content type parameter, which is
		// stripped from GET responses.
		sub.Header.Set("Content-Type", from.Header.Get("Content-Type")+"; swift_bytes="+size)
	}
	sub.Header.Set(swift.BackendContentTypeOverridden, "true")
	sub.Verbatim = req.Verbatim // a sync signature does not cover the target of a symlink
	sub.Body, sub.ContentLength = from.Body, from.ContentLength
	return sub
}

// IsStaticSymlink reports whether a PUT with this header creates a static symlink.
func IsStaticSymlink(h http.Header) bool { return h.Get("X-Symlink-Target-Etag") != "" }

// Conditions returns the names of the write conditions that other filters set. They refer to the current object.
func Conditions() []string {
	return []string{swift.BackendIfMatch, swift.BackendIfNoneMatch, swift.BackendIfSize, swift.BackendIfLastModified}
}

// Conditional reports whether a write with this header has one of the [Conditions].
func Conditional(h http.Header) bool {
	return slices.ContainsFunc(Conditions(), func(name string) bool { return h.Get(name) != "" })
}

// isObjectHeader reports whether a header belongs to the object rather than to the response.
func isObjectHeader(name string) bool {
	switch name {
	case "X-Timestamp", "Last-Modified", "Date", "Accept-Ranges", "Content-Length", "Content-Range", "Content-Location",
		"Connection", "Vary", "X-Trans-Id", "X-Openstack-Request-Id":
		return false
	}
	return !strings.HasPrefix(name, swift.BackendPrefix)
}

// PutMarker writes a delete marker with the given metadata. A zero stamp means now.
func (m *Mover) PutMarker(
	ctx context.Context, req *web.Request, version string, p swift.Path, stamp swift.Timestamp, metadata http.Header,
) *web.Response {
	sub := m.Request(req, http.MethodPut, version, p)
	maps.Copy(sub.Header, metadata)
	sub.Header.Set("Content-Type", DeleteMarker)
	sub.Header.Set(swift.BackendContentTypeOverridden, "true")
	if !stamp.IsZero() {
		sub.Header.Set("X-Timestamp", stamp.Internal())
	}
	return m.Next.Serve(ctx, sub)
}

// ContainerOf returns the container that a versions location names. The setting may be
// percent-encoded and may be followed by a path.
func ContainerOf(setting string) string {
	name, _, _ := strings.Cut(swift.Unquote(setting), "/")
	return name
}
