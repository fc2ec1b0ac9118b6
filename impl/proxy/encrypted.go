package proxy

import (
	"cmp"
	"net/http"

	"apus/impl/lib/atrest"
	"apus/impl/web"
)

// acceptsCiphertext reports whether the call comes from the encryption filter, or from other code
// that recognizes the stored form.
func (c *call) acceptsCiphertext() bool {
	return atrest.Overridden(c.ctx) || isTrue(c.req.Header.Get(atrest.AcceptHeader))
}

// refuseCiphertext replaces the response to a GET or HEAD of an encrypted object that no filter
// will decrypt. Clients, daemons and filters would take the ciphertext and its ETag for the object's,
// and copy them, link to them or delete because of them.
func (c *call) refuseCiphertext(resp *web.Response) *web.Response {
	resp.Abandon()
	c.log().Error("cannot read an encrypted object; add the proxies' keymaster and encryption filters to this pipeline",
		"path", c.path.String(), "txn", c.req.Meta.TxnID)
	return web.Plain(http.StatusInternalServerError, "The object is encrypted, and this server cannot decrypt it.")
}

// plainETag returns the MD5 of the call's object, given the header of a replica or of a fragment.
// Two copies of an encrypted object have different ciphertexts. Without the root secret it returns
// the MD5 of the ciphertext.
func (c *call) plainETag(object http.Header) string {
	if secrets := atrest.SecretsFrom(c.ctx); secrets != nil && object[atrest.BodyMetaHeader] != nil {
		if body, err := secrets.OpenBody(object, c.path); err == nil {
			return body.Etag
		}
	}
	return storedETag(object)
}

// declaresETagOf reports whether the call's PUT has the ETag of the stored object.
func (c *call) declaresETagOf(object http.Header) bool {
	return web.BareETag(cmp.Or(c.req.Header.Get("Etag"), atrest.DeclaredEtag(c.ctx))) == c.plainETag(object)
}
