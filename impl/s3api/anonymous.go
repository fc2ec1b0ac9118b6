package s3api

import (
	"context"
	"net/http"
	"slices"
	"strings"

	"apus/impl/client/info"
	"apus/impl/web"
)

// claim wraps the entire pipeline. A path such as /info/x can be a filter's own route, or a key in the bucket "info".
// claim attaches namesKey to each request, so that every filter can tell the two apart with [web.Request.ForS3].
func (f *filter) claim(pipeline web.Handler) web.Handler {
	return web.HandlerFunc(func(ctx context.Context, req *web.Request) *web.Response {
		req.ClaimForS3(func() bool { return f.namesKey(ctx, req) })
		return pipeline.Serve(ctx, req)
	})
}

// namesKey reports whether a path that looks like a route addresses a bucket instead. For an
// unsigned request the bucket must exist, because a storage domain can also hold the names by
// which load balancers and Swift clients reach the proxies.
func (f *filter) namesKey(ctx context.Context, req *web.Request) bool {
	if req.SignedForS3() {
		return true
	}
	if hasSwiftCredentials(req) {
		return false
	}
	inHost := f.hostBucket(req.Host)
	bucket, key, err := f.target(req, inHost)
	switch {
	case err != nil || key == "":
		return false
	case inHost == "" && (req.ValidVersion(bucket) || req.IsMinIOProbe()): // whether or not a bucket is named minio
		return false
	case announces(req, "authorization"):
		return true
	}
	return f.anonymousAccount != "" && f.mayExist(ctx, req, bucket)
}

// mayExist reports whether a bucket of anonymous_account exists, or cannot be looked up. It shares
// no state with the client's request, which may not have entered the pipeline yet.
func (f *filter) mayExist(ctx context.Context, req *web.Request, bucket string) bool {
	client := web.NewRequest(req.Method, req.Path)
	client.RemoteAddr, client.Meta.Log = req.RemoteAddr, req.Meta.Log
	have := info.Container(ctx, f.next, client, f.anonymousAccount, bucket)
	return have.OK() || have.Status >= http.StatusInternalServerError
}

// hasSwiftCredentials reports whether a request, or the one that a preflight announces,
// authenticates in one of the ways of the Swift API.
func hasSwiftCredentials(req *web.Request) bool {
	for _, name := range [...]string{"X-Auth-Token", "X-Storage-Token", "X-Auth-User", "X-Storage-User", "X-Container-Sync-Auth"} {
		if req.Header.Get(name) != "" || announces(req, name) {
			return true
		}
	}
	return req.RawQuery != "" && (req.Query().Has("temp_url_sig") || req.Query().Has("swiftinfo_sig"))
}

// announces reports whether req is a CORS preflight request that lists a header in Access-Control-Request-Headers.
func announces(req *web.Request, header string) bool {
	listed := strings.ToLower(req.Header.Get("Access-Control-Request-Headers"))
	return req.Method == http.MethodOptions && strings.Contains(listed, strings.ToLower(header))
}

// isAnonymousS3 reports whether an unsigned request belongs to the S3 API. Such a request
// identifies neither its API nor its account, so the operator names the account in
// anonymous_account. Every path that is not a Swift route is then a bucket of that account,
// and ACLs decide on access.
func (c *call) isAnonymousS3() bool {
	return c.anonymousAccount != "" && c.outsideSwiftAPI()
}

// outsideSwiftAPI reports whether the request has neither a token nor a route of the Swift API.
func (c *call) outsideSwiftAPI() bool {
	if c.header.Get("X-Auth-Token") != "" {
		return false
	}
	first, _, _ := strings.Cut(strings.TrimPrefix(c.client.Path, "/"), "/")
	isRoute := c.client.ValidVersion(first) || slices.Contains([]string{"auth", "info", "healthcheck", "recon", "endpoints", "crossdomain.xml"}, first)
	return !isRoute || c.client.ForS3()
}

// setAnonymous marks the request as an unsigned one for anonymous_account. An auth filter that precedes s3api has set
// Authorize before there was a Gate, the hook that applies bucket policies. setAnonymous therefore combines the two.
func (c *call) setAnonymous() {
	c.unsignedAccount = c.anonymousAccount
	if c.client.Authorize != nil {
		c.client.Decide(c.client.Authorize)
	}
}
