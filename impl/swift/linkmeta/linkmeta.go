// Package linkmeta defines the headers of symlinks and the form in which they are stored. The symlink filter
// stores the links of clients, and the versioning filter stores the link from a key to its current version.
//
// # Storage format
//
// A link is an ordinary zero-byte object. The sysmeta Symlink-Target holds "container/object",
// and Symlink-Target-Account holds the target's account if it differs from the link's; both
// are percent-encoded. A static link also has Symlink-Target-Etag and Symlink-Target-Bytes:
// the ETag that the target must have, and its size when the link was created. The container
// update carries all of these as parameters of the link's ETag,
//
//	d41d8cd98f00b204e9800998ecf8427e; symlink_target=c/o; symlink_target_account=…;
//	symlink_target_etag=…; symlink_target_bytes=…
//
// and listings convert them to symlink_path, symlink_etag and symlink_bytes. Parameters of
// other filters (slo_etag) are left in place.
//
// Filters that precede the symlink filter may add two sysmeta flags to a link that they create.
// With Symloop-Extend, following the link does not count toward symloop_max. With Allow-Reserved-Names,
// the target has a reserved name, and any client that may read the link may read the target.
package linkmeta

import (
	"net/http"

	"apus/impl/swift"
)

// The headers with which clients describe the target of a link.
const (
	TargetHeader  = "X-Symlink-Target"
	AccountHeader = "X-Symlink-Target-Account"
	EtagHeader    = "X-Symlink-Target-Etag"
	BytesHeader   = "X-Symlink-Target-Bytes"
)

// The sysmeta of a link.
const (
	StoredTarget       = "X-Object-Sysmeta-Symlink-Target"
	StoredAccount      = "X-Object-Sysmeta-Symlink-Target-Account"
	StoredEtag         = "X-Object-Sysmeta-Symlink-Target-Etag"
	StoredBytes        = "X-Object-Sysmeta-Symlink-Target-Bytes"
	SymloopExtend      = "X-Object-Sysmeta-Symloop-Extend"
	AllowReservedNames = "X-Object-Sysmeta-Allow-Reserved-Names"

	// ListingEtag overrides the ETag in the container update of an object or link.
	ListingEtag = "X-Object-Sysmeta-Container-Update-Override-Etag"
)

// The parameters of a link's ETag in a listing.
const (
	ParamPrefix  = "symlink_"
	TargetParam  = "symlink_target"
	AccountParam = "symlink_target_account"
	EtagParam    = "symlink_target_etag"
	BytesParam   = "symlink_target_bytes"
)

// PostedToLink is the text of the response to a POST that has been applied to a link.
const PostedToLink = "The requested POST was applied to a symlink. POST directly to the target to apply requested metadata."

// Store turns h into the header of a stored link: it replaces the client's description of the target by sysmeta.
// The target's account is stored only if withAccount is set. For a static link, h must already have StoredEtag
// and StoredBytes.
func Store(h http.Header, target swift.Path, withAccount bool) {
	for _, name := range [...]string{TargetHeader, AccountHeader, EtagHeader, BytesHeader} {
		h.Del(name)
	}
	h.Set(StoredTarget, swift.QuotePath(target.Container+"/"+target.Object))
	if withAccount {
		h.Set(StoredAccount, swift.QuotePath(target.Account))
	}
	h.Set(ListingEtag, listingEtag(h))
}

// listingEtag returns the ETag for the container update of a link with the headers h.
func listingEtag(h http.Header) string {
	etag := h.Get(ListingEtag)
	if etag == "" {
		etag = swift.EmptyMD5
	}
	for _, p := range [...]struct{ param, name string }{
		{TargetParam, StoredTarget}, {AccountParam, StoredAccount}, {EtagParam, StoredEtag}, {BytesParam, StoredBytes},
	} {
		if v := h.Get(p.name); v != "" {
			etag += "; " + p.param + "=" + v
		}
	}
	return etag
}
