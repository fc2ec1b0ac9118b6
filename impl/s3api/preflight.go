package s3api

import (
	"context"
	"maps"
	"net/http"
	"slices"
	"strings"

	"apus/impl/config"
	"apus/impl/s3/cors"
	"apus/impl/s3/s3err"
	"apus/impl/s3/signature"
	"apus/impl/swift"
	"apus/impl/web"
)

const preflightMethods = "GET, HEAD, PUT, POST, DELETE, OPTIONS"

// preflight responds to a CORS preflight for an S3 request, which carries no usable signature.
// It returns nil for all other requests.
func (f *filter) preflight(ctx context.Context, req *web.Request) *web.Response {
	if req.Method != http.MethodOptions || req.Header.Get("Origin") == "" {
		return nil
	}
	if resp := f.rulesPreflight(ctx, req); resp != nil {
		return resp
	}
	return f.originPreflight(req)
}

// rulesPreflight responds to a preflight according to the CORS rules that will apply to the request that it announces.
// Those are the bucket's own, or else the ones from default_cors_origins. A preflight has no Authorization header, so the
// account, and with it the bucket's rules, are known only for presigned URLs and anonymous requests. rulesPreflight
// returns nil to leave the decision to cors_preflight_allow_origin or to the Swift API.
func (f *filter) rulesPreflight(ctx context.Context, req *web.Request) *web.Response {
	announced := cors.Request{
		Origin: req.Header.Get("Origin"), Method: req.Header.Get("Access-Control-Request-Method"),
		Headers: config.SplitList(strings.ToLower(req.Header.Get("Access-Control-Request-Headers"))),
	}
	if announced.Method == "" {
		return nil
	}
	actual := *req
	actual.Method = announced.Method
	h := newHandlers(&call{filter: f, ctx: ctx, client: &actual, header: req.Header})
	known := h.corsHandler.resolvePreflightTarget(announced)
	mayBeForm := announced.Method == http.MethodPost && h.call.outsideSwiftAPI()
	if !known && !mayBeForm && !isS3Preflight(req) {
		return nil
	}
	rules, err := h.corsHandler.rulesFor(announced.Origin, nil)
	if err != nil {
		return h.responder.errorResponse(err)
	}
	// If there are rules, they decide. Without any, the preflight is refused here in only one case: the option
	// cors_preflight_allow_origin would accept it, but Swift's CORS settings would hide the response from the script.
	if rules != nil {
		if allowed := (http.Header{}); rules.Allow(allowed, announced) {
			resp := web.Empty(http.StatusOK)
			maps.Copy(resp.Header, allowed)
			return resp
		}
	} else if !known || !isS3Preflight(req) || !f.allowsPreflight(announced.Origin) {
		return nil
	} else if allowed, err := h.corsHandler.swiftAllows(announced.Origin); err != nil {
		return h.responder.errorResponse(err)
	} else if allowed {
		return nil
	}
	return h.responder.errorResponse(s3err.AccessForbidden.New("Method", announced.Method, "ResourceType", "OBJECT"))
}

// swiftAllows reports whether the CORS settings of the proxy and the container let origin read
// responses. If not, a request would take effect although the script sees a failure.
func (h *corsHandler) swiftAllows(origin string) (bool, error) {
	c := h.call
	r := c.client.PreAuthorized(http.MethodHead, "", source)
	r.SetSwift("v1", swift.Path{Account: c.account(), Container: c.bucket})
	r.Header.Set("Origin", origin)
	resp := c.next.Serve(c.ctx, r)
	resp.Discard()
	allowed := resp.Header.Get("Access-Control-Allow-Origin") != "" // the proxy may know that from its cache
	if !allowed && resp.Status >= http.StatusInternalServerError {
		return false, s3err.ServiceUnavailable.New()
	}
	return allowed, nil
}

// allowsPreflight reports whether cors_preflight_allow_origin includes origin.
func (s *settings) allowsPreflight(origin string) bool {
	return slices.Contains(s.preflightOrigins, "*") || slices.Contains(s.preflightOrigins, origin)
}

// originPreflight responds according to cors_preflight_allow_origin, as Python Swift does.
func (f *filter) originPreflight(req *web.Request) *web.Response {
	if len(f.preflightOrigins) == 0 || !isS3Preflight(req) {
		return nil
	}
	origin := req.Header.Get("Origin")
	if !f.allowsPreflight(origin) {
		resp := web.Empty(http.StatusUnauthorized)
		resp.Header.Set("Allow", preflightMethods)
		return resp
	}
	resp := web.Empty(http.StatusOK)
	resp.Header.Set("Allow", preflightMethods)
	resp.Header.Set("Access-Control-Allow-Origin", origin)
	resp.Header.Set("Access-Control-Allow-Methods", preflightMethods)
	resp.Header.Set("Vary", "Origin, Access-Control-Request-Headers")
	if requested := req.Header.Get("Access-Control-Request-Headers"); requested != "" {
		resp.Header.Set("Access-Control-Allow-Headers", strings.ToLower(requested))
	}
	return resp
}

// isS3Preflight guesses whether the request that a preflight announces will have an S3
// signature.
func isS3Preflight(req *web.Request) bool {
	swiftPath := strings.HasPrefix(req.Path, "/v1/") || strings.HasPrefix(req.Path, "/v1.0/")
	if announces(req, "authorization") && (!swiftPath || req.ForS3()) {
		return true
	}
	_, v2 := req.Query()["AWSAccessKeyId"]
	_, v4 := req.Query()["X-Amz-Credential"]
	return v2 || v4
}

// resolvePreflightTarget sets the call's account, bucket and key to those of the request that a preflight announces, and
// reports whether it could determine them. The signature is not verified, because a preflight lacks headers that the URL
// may have signed. That is safe: the result reveals only the CORS rules, as responses do anyway.
func (h *corsHandler) resolvePreflightTarget(preflight cors.Request) bool {
	c := h.call
	inHost := c.hostBucket(c.client.Host)
	sig, sigErr := signature.Read(c.client, inHost, c.signing, c.clock.Now())
	signed := slices.Contains(preflight.Headers, "authorization")
	if sigErr != nil {
		sig = &signature.Signature{AccessKey: presignedAccessKey(c.client)}
	}
	switch {
	// The account is unknown if the URL has no access key, unless the announced request is an anonymous one.
	case sigErr != nil && sig.AccessKey == "" || sig == nil && (signed || !c.isAnonymousS3()):
		return false
	case sig == nil:
		c.unsignedAccount = c.anonymousAccount
	default:
		c.sig, c.client.Proof = sig, &web.Proof{AccessKey: sig.AccessKey, MarksPlaceholders: true}
		if sigErr == nil {
			c.client.Proof = sig.Proof()
		}
		c.client.Proof.Check = func(string) bool { return true }
	}
	var err error
	c.bucket, c.key, err = c.target(c.client, inHost)
	return err == nil && c.identify() == nil
}

// presignedAccessKey returns the access key in a presigned URL. In signature version 4, X-Amz-Credential has the form
// "key/date/region/s3/aws4_request", and the key may itself contain slashes.
func presignedAccessKey(req *web.Request) string {
	const scope = 4 // credential fields after the key
	if parts := strings.Split(req.Query().Get("X-Amz-Credential"), "/"); len(parts) > scope {
		return strings.Join(parts[:len(parts)-scope], "/")
	}
	return req.Query().Get("AWSAccessKeyId")
}
