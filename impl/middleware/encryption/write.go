package encryption

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"net/http"
	"strings"

	"apus/impl/assert"
	"apus/impl/client/info"
	"apus/impl/config"
	"apus/impl/lib/atrest"
	"apus/impl/swift"
	"apus/impl/web"
)

// write serves an object PUT, POST or DELETE.
func (c *call) write(ctx context.Context) *web.Response {
	defer preserve(c.req)()
	if !c.addEtagMACs(swift.BackendIfMatch, swift.BackendIfNoneMatch) {
		if denial := info.AuthorizeWrite(ctx, c.next, c.req); denial != nil {
			return denial
		}
		return web.Plain(http.StatusBadRequest, "The list of ETags is too long.")
	}
	if c.enabled && c.req.Method != http.MethodDelete {
		keys := c.secrets.ActiveKeys(c.path)
		if c.userMetaIsValid() {
			keys.EncryptUserMeta(c.req.Header)
		}
		if c.req.Method == http.MethodPut {
			return c.put(ctx, keys)
		}
	}
	resp := c.next.Serve(ctx, c.req)
	dropCryptoHeaders(resp.Header) // the response to a POST has the object's sysmeta
	return resp
}

// userMetaIsValid applies the limits to the plaintext of the user metadata. Invalid metadata stays as it
// is, so that the proxy rejects the request after it has authorized the client. Other headers must not
// count: the proxy replaces some before it checks them, and would then store the plaintext.
func (c *call) userMetaIsValid() bool {
	if c.limits.CheckMetadata("object", c.req.Header) == nil {
		return true
	}
	meta := maps.Clone(c.req.Header)
	maps.DeleteFunc(meta, func(name string, _ []string) bool { return !strings.HasPrefix(name, "X-Object-Meta-") })
	return c.limits.CheckMetadata("object", meta) == nil
}

// upload is an object PUT whose body is being encrypted.
type upload struct {
	*call
	body      atrest.Body
	in        *encrypter
	outer     func(http.Header) error // the footers of outer filters; may be nil
	declared  string                  // the request's Etag
	listAs    []string                // the request's ListingEtagHeader
	checksum  string                  // the request's PlainChecksumHeader
	storedRow string                  // the encrypted hash for the listing, once known
}

func (c *call) put(ctx context.Context, keys atrest.Keys) *web.Response {
	req := c.req
	u := &upload{call: c, outer: req.Footers, declared: req.Header.Get("Etag"), listAs: req.Header[atrest.ListingEtagHeader]}
	u.checksum = req.Header.Get(atrest.PlainChecksumHeader)
	u.body = u.newBody(keys)
	u.in = newEncrypter(req.Body, u.body.Stream(0), c.proxyHashes(ctx))
	defer u.in.close()
	delete(req.Header, "Etag")
	delete(req.Header, atrest.ListingEtagHeader)
	delete(req.Header, atrest.PlainChecksumHeader)
	req.Body, req.Footers = u.in, u.footers
	resp := c.next.Serve(atrest.WithDeclaredEtag(ctx, u.declared), req)
	if !resp.OK() {
		return resp
	}
	if resp.Status == http.StatusCreated && u.in.size > 0 {
		assert.That(u.body.Etag != "", "ciphertext is stored only with the footers that hold its key")
	}
	if u.in.size > 0 && resp.Header["Etag"] != nil {
		resp.Header["Etag"] = []string{u.in.plain.sum()}
		resp.Header[atrest.CipherHeader] = []string{atrest.Cipher}
	}
	if u.storedRow != "" { // for filters that repeat the container update
		resp.Header[atrest.ListingEtagHeader] = []string{u.storedRow}
	}
	return resp
}

// newBody chooses the body key. It is random unless the write may be repeated with the same
// timestamp, as when an S3 multipart upload is completed or an object is archived or synced.
// Storage nodes take such writes for identical, and an erasure-coded object cannot be decoded
// from the fragments of different ciphertexts.
func (u *upload) newBody(keys atrest.Keys) atrest.Body {
	h := u.req.Header
	at, err := swift.ParseTimestamp(h.Get("X-Timestamp"))
	backdated := at.Ticks() < swift.TimestampOf(u.req.Meta.Start).Ticks()
	repeatable := err == nil && (backdated || u.req.Verbatim || config.Truth(h.Get(swift.BackendRequireQuorum)))
	if etag := normalizeEtag(u.declared); repeatable && etag != "" && u.outer == nil { // a footer could replace the ETag
		return atrest.RepeatableBody(keys, at, etag)
	}
	return atrest.NewBody(keys)
}

// proxyHashes reports whether the proxy is known to hash a large body itself. That is so for erasure
// coding, whereas for replicas it depends on the proxy's options. Otherwise the filter must, so that object
// servers can verify what they receive.
func (c *call) proxyHashes(ctx context.Context) bool {
	if n := c.req.ContentLength; n >= 0 && n < bufferSize || c.req.Header[swift.BackendStoragePolicyIndex] != nil {
		return false
	}
	container := info.Container(ctx, c.next, c.req, c.path.Account, c.path.Container)
	p := c.policies.ByIndex(container.PolicyIndex)
	return container.OK() && p != nil && p.EC != nil
}

// footers verifies the body's ETag and adds the stored form's metadata.
func (u *upload) footers(h http.Header) error {
	if u.outer != nil {
		if err := u.outer(h); err != nil {
			return err
		}
	}
	u.body.Etag = u.in.plain.sum()
	if want := normalizeEtag(cmp.Or(h.Get("Etag"), u.declared)); want != "" && want != u.body.Etag {
		return swift.E("encryption.PUT", u.path.String(), swift.Unprocessable, nil)
	}
	if delete(h, "Etag"); u.in.size > 0 {
		u.body.Store(h)
		if u.in.cipher != nil {
			h["Etag"] = []string{u.in.cipher.sum()}
		}
	}
	u.body.Keys.EncryptUserMeta(h)
	u.setChecksum(h)
	u.setListingEtag(h)
	if u.in.size > 0 {
		if err := assert.Check(h[atrest.BodyMetaHeader] != nil && h[atrest.EtagMACHeader] != nil, "the footers of ciphertext have its key and the MAC of its ETag"); err != nil {
			return err
		}
	}
	return u.checkSizes(h)
}

// setChecksum encrypts the S3 checksum from an outer filter's footer or header. An empty body has no key.
func (u *upload) setChecksum(h http.Header) {
	if h[atrest.PlainChecksumHeader] == nil && u.checksum != "" {
		h.Set(atrest.PlainChecksumHeader, u.checksum)
	}
	if u.in.size > 0 {
		u.body.EncryptChecksum(h)
	}
}

// setListingEtag encrypts the hash for the container listing: that of an outer filter's footer or
// header, or else the MD5 of the plaintext. The plain hash of an empty object reveals nothing.
func (u *upload) setListingEtag(h http.Header) {
	if h[atrest.ListingEtagHeader] == nil && u.listAs != nil {
		h[atrest.ListingEtagHeader] = u.listAs
	}
	etag := u.body.Etag
	if values := h[atrest.ListingEtagHeader]; values != nil {
		etag = strings.Join(values, ",")
	}
	if etag != "" && (etag != swift.EmptyMD5 || u.in.size > 0) {
		keys := u.body.Keys
		if u.storedRow = keys.EncryptListingEtag(etag); lineSize(atrest.ListingEtagHeader, u.storedRow) > u.limits.MaxHeaderSize {
			// The hash of a link includes its target. The key depends only on the container's path,
			// but Swift cannot read a non-ASCII path that has no object.
			short := swift.Path{Account: u.path.Account, Container: u.path.Container, Object: "-"}
			keys.ID = atrest.NewKeyID(keys.ID.Version, short, keys.ID.SecretID)
			u.storedRow = keys.EncryptListingEtag(etag)
		}
		h[atrest.ListingEtagHeader] = []string{u.storedRow}
	}
}

// checkSizes refuses an object whose crypto-meta, which holds its escaped path, would not fit into
// the headers of container updates, replication and responses.
func (u *upload) checkSizes(h http.Header) error {
	for _, name := range [...]string{atrest.BodyMetaHeader, atrest.ListingEtagHeader} {
		if n := lineSize(name, h.Get(name)); n > u.limits.MaxHeaderSize {
			return swift.E("encryption.PUT", "", swift.Invalid,
				fmt.Errorf("the object name is too long for encryption: it needs a header of %d bytes, and max_header_size is %d", n, u.limits.MaxHeaderSize))
		}
	}
	return nil
}

func lineSize(name, value string) int { return len(name) + len(": \r\n") + len(value) }

func normalizeEtag(etag string) string { return strings.ToLower(web.BareETag(strings.TrimSpace(etag))) }
