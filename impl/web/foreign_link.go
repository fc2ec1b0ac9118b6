package web

import "net/http"

// A foreign link is a symlink or large object that another user than the account's owner has made. S3 grants
// do not extend through it. Its mark is written together with the header that makes it a link, and lasts as long.
const (
	ForeignLinkHeader     = "X-Object-Sysmeta-Foreign-Link"               // of a symlink or static large object
	foreignManifestHeader = "X-Object-Transient-Sysmeta-Foreign-Manifest" // of a dynamic large object, which a POST can make
)

// StoresLink reports whether the request makes an object a symlink or a large object.
func (r *Request) StoresLink() bool { return r.storesFixedLink() || r.storesDynamicManifest() }

func (r *Request) storesFixedLink() bool {
	h := r.Header
	return r.Method == http.MethodPut && h.Get("X-Symlink-Target")+h.Get("X-Object-Sysmeta-Symlink-Target")+h.Get("X-Static-Large-Object") != ""
}

func (r *Request) storesDynamicManifest() bool {
	return (r.Method == http.MethodPut || r.Method == http.MethodPost) && r.Header.Get("X-Object-Manifest") != ""
}

// MarkForeignLink adds the mark to a write that stores a link, if Meta.ForeignLink is set. The proxy app
// calls it for every authorized write of an object, so that it also covers the sub-requests of filters.
func (r *Request) MarkForeignLink() {
	if !r.Meta.ForeignLink.Load() {
		return
	}
	if r.storesFixedLink() {
		r.Header.Set(ForeignLinkHeader, "true")
	}
	if r.storesDynamicManifest() {
		r.Header.Set(foreignManifestHeader, "true")
	}
}

// InheritLink sets Meta.ForeignLink if the link with the given metadata has the mark. A filter calls it
// before it follows the link or stores it again.
func (r *Request) InheritLink(link http.Header) {
	if link[ForeignLinkHeader] != nil || link[foreignManifestHeader] != nil {
		r.Meta.ForeignLink.Store(true)
	}
}
