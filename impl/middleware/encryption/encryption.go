// Package encryption encrypts objects at rest: their bodies, their ETags and the values of their
// user metadata. Package atrest describes the stored format, which is Python Swift's.
//
// The filter belongs at the end of the pipeline, after a keymaster. Filters before it see the same
// requests and responses as without it. Data that is not encrypted remains readable, and with
// disable_encryption new data is not encrypted. A request in a context of [atrest.WithOverride]
// passes unchanged.
//
// # Limits and differences from Swift
//
//   - Encryption adds about 1 KB of metadata to an object and 200 bytes to each metadata value,
//     which matters on file systems with little room for extended attributes. It also adds about
//     250 bytes to each row of a container.
//   - The stored metadata includes the object's path and must fit max_header_size. With the default
//     limits every name of up to 1024 bytes of printable UTF-8 fits; a PUT whose name does not gets
//     400. A path with more than 512 non-ASCII bytes is recorded as with meta_version_to_write = 3,
//     which Swift reads since 2.26.
//   - Encryption adds up to six headers to a write. Python storage nodes count them toward their
//     limit, so raise extra_header_count there if clients send close to max_meta_count metadata
//     items. apus storage nodes accept 64 headers more than the proxy.
//   - A conditional S3 write sends storage nodes each ETag's MAC under every root secret. If those
//     exceed max_header_size, it gets 400: with 20 secrets, at about nine ETags. Reads have no such
//     limit.
//   - An upload holds up to 1 MiB of buffers for hashing in the proxy.
//   - apus verifies the root secret against the stored ETag, and responds with 500 if a secret has
//     been changed. Swift returns garbage. A changed secret cannot be detected for metadata that
//     was set by a later POST or belongs to an empty object.
//   - A write that may be repeated with the same timestamp has a derived body key instead of a
//     random one, so that the fragments of both attempts match. These are manifests of multipart
//     uploads, objects from container sync, and objects that versioning archives for S3. Whoever
//     knows the root secret that was active then, and the object's MD5, can decrypt such a body.
//   - The MD5 is verified only at the end of the body. If a repetition declares the same MD5 but
//     sends other bytes, it is refused, but its temporary files were encrypted with the same
//     keystream. Someone who reads both from a disk learns the XOR of the two bodies. Two bodies
//     with an MD5 collision share the keystream too.
//   - While proxies or internal clients differ in the active secret or in disable_encryption, such
//     repeated writes have different ciphertexts.
//   - A retried CompleteMultipartUpload gets a new timestamp and may create a second version. If
//     the first attempt's object is already readable, the retry gets NoSuchUpload and the object
//     stays.
//   - In an erasure-coded policy, an object server keeps the first ciphertext of a timestamp and
//     refuses fragments of another with 423. A write that loses its quorum that way gets 503. It
//     can be repeated after commit_window (60 seconds), when the non-durable fragments of a failed
//     write are replaced. A Python Swift proxy may pass on the 423.
//   - Fragments can still be mixed in the following cases. The object then has less redundancy, or
//     is lost if that affects more nodes than it has parity fragments. So keep the period short,
//     and stop container-sync during it.
//   - The object servers or the reconstructors are Python Swift's.
//   - A write has failed in or just before its commit. It left durable fragments on any node, or
//     unencrypted non-durable ones on nodes that then miss the repetition.
//   - Both writes succeed on different nodes, as in a network partition. A handoff deletes its
//     fragment if the primary has a durable one with that timestamp and index, whatever its
//     ciphertext.
//   - When a reconstructor offers a durable write, Swift's object server makes its own non-durable
//     fragment durable. From an apus reconstructor (X-Backend-Ssync-Resends-Fragments), apus
//     requests an encrypted one again. If too few others are reachable to rebuild it, the
//     reconstructor sends back the node's own copy, provided that it is of the same ciphertext.
package encryption

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"net/http"
	"strings"

	"apus/impl/config"
	"apus/impl/lib/atrest"
	"apus/impl/middleware"
	"apus/impl/policy"
	"apus/impl/swift"
	"apus/impl/web"
)

type filter struct {
	next     web.Handler
	enabled  bool // new data is encrypted
	limits   swift.Limits
	policies *policy.Set
	log      *slog.Logger
}

// New builds the filter.
func New(env *middleware.Env, opts *config.Section) (web.Filter, error) {
	enabled := !opts.Bool("disable_encryption", false)
	env.Info.RegisterAdmin("encryption", middleware.Encryption{Enabled: enabled})
	return func(next web.Handler) web.Handler {
		return &filter{next: next, enabled: enabled, limits: env.Swift.Limits, policies: env.Swift.Policies, log: env.Host.Log}
	}, nil
}

// call is one request for a container or an object.
type call struct {
	*filter
	req     *web.Request
	path    swift.Path
	secrets *atrest.Secrets
}

func (f *filter) Serve(ctx context.Context, req *web.Request) *web.Response {
	path, ok := req.API()
	if !ok || path.IsAccount() || atrest.Overridden(ctx) {
		return f.next.Serve(ctx, req)
	}
	c := &call{filter: f, req: req, path: path, secrets: atrest.SecretsFrom(ctx)}
	if c.secrets == nil {
		return c.fail("Unable to retrieve encryption keys.", errors.New("the pipeline has no keymaster before encryption"))
	}
	ctx = atrest.WithOverride(ctx) // from here on, objects are in their stored form
	switch method := req.Method; {
	case path.IsContainer() && method == http.MethodGet:
		return c.list(ctx)
	case path.IsContainer():
	case method == http.MethodGet || method == http.MethodHead:
		return c.get(ctx)
	case method == http.MethodPut || method == http.MethodPost || method == http.MethodDelete:
		return c.write(ctx)
	}
	return f.next.Serve(ctx, req)
}

// fail logs why a request cannot be served, and returns a response that does not reveal it.
func (c *call) fail(text string, err error) *web.Response {
	c.logError(text, err)
	return web.Plain(http.StatusInternalServerError, "%s", text)
}

func (c *call) logError(text string, err error) {
	c.log.Error(text, "path", c.path.String(), "txn", c.req.Meta.TxnID, "err", err)
}

// preserve returns a function that undoes the filter's changes to a request. The request is
// changed in place, because outer filters read what the proxy adds to it.
func preserve(req *web.Request) (restore func()) {
	saved, body, footers := http.Header{}, req.Body, req.Footers
	for name, values := range req.Header {
		if isRewritten(name) {
			saved[name] = values
		}
	}
	return func() {
		maps.DeleteFunc(req.Header, func(name string, _ []string) bool { return isRewritten(name) })
		maps.Copy(req.Header, saved)
		req.Body, req.Footers = body, footers
	}
}

// isRewritten reports whether the filter may change a request header.
func isRewritten(name string) bool {
	switch name {
	case "Etag", atrest.ListingEtagHeader, "If-Match", "If-None-Match", "If-Modified-Since", "If-Unmodified-Since", "If-Range", "Range",
		atrest.PlainChecksumHeader, swift.BackendIfMatch, swift.BackendIfNoneMatch, swift.BackendEtagIsAt:
		return true
	}
	return strings.HasPrefix(name, "X-Object-Meta-") || atrest.IsCryptoHeader(name)
}

// dropCryptoHeaders removes the stored form's headers from a response, so that no filter copies
// them to another object.
func dropCryptoHeaders(h http.Header) {
	maps.DeleteFunc(h, func(name string, _ []string) bool { return atrest.IsCryptoHeader(name) })
}
