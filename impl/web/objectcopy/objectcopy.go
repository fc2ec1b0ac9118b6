// Package objectcopy turns the response to a GET of an object into the PUT request that stores a copy of it.
// It decides which metadata a copy keeps, for the copy filter and for the S3 API.
package objectcopy

import (
	"cmp"
	"net/http"
	"strconv"

	"apus/impl/config"
	"apus/impl/swift"
	"apus/impl/swift/effect"
	"apus/impl/web"
)

// Put returns the request that stores src at the path of dst. It is for filters that open the
// source themselves, because they inspect its headers and must copy the same object that they
// inspected. The headers of dst have the same meaning as with X-Copy-From. The caller closes
// src after the response.
func Put(dst *web.Request, src *web.Response) *web.Request {
	_, to, _ := dst.Swift()
	put := PutWithoutBody(dst, swift.Path{}, to, src)
	put.Body = NewBody(src, put.Path)
	return put
}

// PutWithoutBody returns the PUT for a client's request to copy the object at from, whose GET has returned src.
// The caller sets its Body.
func PutWithoutBody(client *web.Request, from, to swift.Path, src *web.Response) *web.Request {
	p := *client
	p.Method, p.Phases, p.ContentLength = http.MethodPut, nil, src.ContentLength
	p.Unmetered = true
	version, _, _ := client.Swift()
	p.SetSwift(version, to)
	p.Header = mergeHeaders(src.Header, ClientHeader(client), config.Truth(client.Header.Get("X-Fresh-Metadata")))
	p.Header.Set("Content-Length", strconv.FormatInt(src.ContentLength, 10))
	query := client.Query().Clone()
	if source := effect.TargetOf(from); source.Key != "" { // the caller of Put has authorized its source
		source.Version = cmp.Or(source.Version, query.Get("version-id"))
		p.CopyOf = web.CopySources(source, src.Header)
	}
	_, static := src.Header["X-Static-Large-Object"]
	_, dynamic := src.Header["X-Object-Manifest"]
	dynamic = dynamic && !static
	asStored := query.Get("multipart-manifest") == "get"
	if asStored && static {
		query.Set("multipart-manifest", "put")
	}
	if asStored && dynamic {
		query.Del("multipart-manifest")
		p.Header["X-Object-Manifest"] = src.Header["X-Object-Manifest"]
		p.InheritLink(src.Header)
	}
	query.Del("version-id")
	p.SetQuery(query)
	if src.Status == http.StatusOK && !static && (!dynamic || asStored) {
		// Have the object server verify the data against the source's ETag.
		p.Header.Set("Etag", web.BareETag(src.Header.Get("Etag")))
	} else {
		dropOverrides(p.Header, client.Header)
	}
	if !static || !asStored || from != to { // the id gives readers of the key access to the upload's parts
		p.Header.Del(sysmetaPrefix + "S3api-Upload-Id")
	}
	if static && p.Header.Get(overridePrefix+"Etag") == "" {
		dropMultipartETag(p.Header)
	}
	if static && !asStored {
		dropManifest(p.Header)
	}
	if dynamic && !asStored { // the checksum describes the manifest's own body
		p.Header.Del(sysmetaPrefix + "S3api-Checksum")
	}
	return &p
}

// ClientHeader returns the client's headers without the copy and body framing headers.
func ClientHeader(client *web.Request) http.Header {
	h := client.Header.Clone()
	for _, name := range [...]string{
		"X-Copy-From", "X-Copy-From-Account", "Destination", "Destination-Account",
		"Content-Length", "Transfer-Encoding", "Expect",
	} {
		h.Del(name)
	}
	return h
}
