package encryption

import (
	"context"
	"errors"
	"maps"
	"net/http"
	"slices"
	"strings"

	"apus/impl/assert"
	"apus/impl/config"
	"apus/impl/lib/atrest"
	"apus/impl/web"
)

// get serves an object GET or HEAD. If-Range holds a single tag, so it cannot be given a MAC for
// each root secret; the filter evaluates it after decryption.
func (c *call) get(ctx context.Context) *web.Response {
	resp := c.fetch(ctx, true)
	ranged := resp.Status == http.StatusPartialContent || resp.Status == http.StatusRequestedRangeNotSatisfiable
	if ranged && !web.RangeApplies(c.req, resp.Header) {
		resp.Abandon()
		resp = c.fetch(ctx, false)
	}
	return resp
}

// fetch requests the object, with or without the request's Range, and decrypts the response.
func (c *call) fetch(ctx context.Context, ranged bool) *web.Response {
	restore := preserve(c.req)
	var deferred http.Header
	if !c.addEtagMACs("If-Match", "If-None-Match") {
		restore()
		deferred = takeConditions(c.req.Header)
	}
	delete(c.req.Header, "If-Range")
	if !ranged {
		delete(c.req.Header, "Range")
	}
	resp := c.next.Serve(ctx, c.req)
	restore()
	if err := c.decrypt(resp); err != nil {
		resp.Abandon()
		return c.fail("Error decrypting object", err)
	}
	if deferred != nil {
		return applyConditions(deferred, resp)
	}
	return resp
}

// decrypt converts a response to plaintext. Responses with 304, 412 and 416 describe the object too.
func (c *call) decrypt(resp *web.Response) error {
	h := resp.Header
	if h[atrest.BodyMetaHeader] != nil {
		body, err := c.secrets.OpenBody(h, c.path)
		if err != nil {
			return err
		}
		if err := body.DecryptChecksum(h); err != nil {
			return err
		}
		h["Etag"] = []string{body.Etag}
		if resp.OK() {
			h[atrest.CipherHeader] = []string{atrest.Cipher}
		}
		if resp.OK() && c.req.Method == http.MethodGet {
			if err := decryptBody(resp, body); err != nil {
				return err
			}
		}
	}
	if err := c.decryptListingEtag(h); err != nil {
		return err
	}
	meta, err := c.secrets.DecryptUserMeta(h, c.path)
	if err != nil {
		return err
	}
	maps.Copy(h, meta)
	expose(h, meta)
	dropCryptoHeaders(h)
	return assert.Check(!atrest.Encrypted(h), "a decrypted response is not taken for the stored form")
}

// decryptListingEtag decrypts the hash for container listings, or removes it if only encryption
// made it necessary.
func (c *call) decryptListingEtag(h http.Header) error {
	stored := h.Get(atrest.ListingEtagHeader)
	if !atrest.IsEncryptedValue(stored) {
		return nil
	}
	etag, err := c.secrets.DecryptListingEtag(stored, c.path)
	if h[atrest.ListingEtagHeader] = []string{etag}; etag == h.Get("Etag") {
		delete(h, atrest.ListingEtagHeader)
	}
	return err
}

// expose adds the names of decrypted metadata to a CORS response's list of readable headers.
func expose(h, meta http.Header) {
	const header = "Access-Control-Expose-Headers"
	if h[header] == nil || len(meta) == 0 {
		return
	}
	names := config.SplitList(h.Get(header))
	for name := range meta {
		names = append(names, strings.ToLower(name))
	}
	slices.Sort(names)
	h.Set(header, strings.Join(slices.Compact(names), ", "))
}

// decryptBody wraps the body of a successful GET.
func decryptBody(resp *web.Response, body atrest.Body) error {
	var start int64
	if resp.Status == http.StatusPartialContent {
		// The content type does not show that there are several ranges: an object may have it too.
		if resp.Header["Content-Range"] == nil {
			resp.Body = web.WrapBody(newRangesReader(resp.Body, body), resp.Body)
			return nil
		}
		r, _, ok := web.ParseContentRange(resp.Header.Get("Content-Range"))
		if !ok {
			return errors.New("the response has an invalid Content-Range")
		}
		start = r.Start
	}
	r := &decrypter{ReadCloser: resp.Body, stream: body.Stream(start)}
	if resp.Body = r; resp.ContentLength > bufferSize {
		resp.Body = bulkDecrypter{r}
	}
	return nil
}
