package web

import "net/http"

// A foreign link is a symlink or dynamic large object that another user than the account's owner has made.
// S3 grants do not extend through it. Its mark is written together with the header that makes it a link, and lasts as long.
const (
	foreignSymlinkHeader  = "X-Object-Sysmeta-Foreign-Symlink"
	foreignManifestHeader = "X-Object-Transient-Sysmeta-Foreign-Manifest"
)

// StoresLink reports whether the request makes an object a symlink or a dynamic large object.
func (r *Request) StoresLink() bool {
	return r.storesSymlink() || r.storesManifest()
}

func (r *Request) storesSymlink() bool {
	return r.Method == http.MethodPut && r.Header.Get("X-Symlink-Target")+r.Header.Get("X-Object-Sysmeta-Symlink-Target") != ""
}

func (r *Request) storesManifest() bool {
	return (r.Method == http.MethodPut || r.Method == http.MethodPost) && r.Header.Get("X-Object-Manifest") != ""
}

// MarkForeignLink adds the mark to a write that stores a link, if Meta.ForeignLink is set. The proxy app
// calls it for every authorized write of an object, so that it also covers the sub-requests of filters.
func (r *Request) MarkForeignLink() {
	if !r.Meta.ForeignLink.Load() {
		return
	}
	if r.storesSymlink() {
		r.Header.Set(foreignSymlinkHeader, "true")
	}
	if r.storesManifest() {
		r.Header.Set(foreignManifestHeader, "true")
	}
}

// InheritLink sets Meta.ForeignLink if the link with the given metadata has the mark. A filter calls it
// before it follows the link or stores it again.
func (r *Request) InheritLink(link http.Header) {
	if link[foreignSymlinkHeader] != nil || link[foreignManifestHeader] != nil {
		r.Meta.ForeignLink.Store(true)
	}
}
