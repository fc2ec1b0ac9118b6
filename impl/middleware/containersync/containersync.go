// Package containersync is the container_sync filter, the receiving end of container-sync
// between clusters that share a realm (see package realms).
//
// A request with X-Container-Sync-Auth "realm nonce signature" comes from another cluster's
// sync daemon. The signature covers the method, path, X-Timestamp and nonce, and is made with
// the realm's key and the container's X-Container-Sync-Key. If it is valid, the request
// bypasses further authorization, the write keeps its timestamp from the source cluster, and
// manifests and symlinks are stored verbatim. Otherwise the response is 401.
//
// Sub-requests inherit that bypass, and the signature covers neither the query nor other headers.
// So a signed request of a kind that no sync daemon sends is refused with 403, and a HEAD
// describes a symlink or manifest itself, not the objects that it refers to.
//
// X-Container-Sync-To is rejected on versioned containers, and as a full URL unless
// allow_full_urls is set. The container server does the remaining validation. The option
// current, "//REALM/CLUSTER", marks this cluster in /info.
package containersync

import (
	"context"
	"crypto/subtle"
	"net/http"
	"net/url"
	"strings"

	"apus/impl/access"
	"apus/impl/client/info"
	"apus/impl/config"
	"apus/impl/config/realms"
	"apus/impl/host"
	"apus/impl/middleware"
	"apus/impl/swift"
	"apus/impl/web"
)

const (
	authHeader   = "X-Container-Sync-Auth"
	syncToHeader = "X-Container-Sync-To"
)

type settings struct {
	host           *host.Host
	realms         *realms.File
	fullURLs       bool
	realm, cluster string // of this cluster, in upper case
	capabilities   *middleware.Capabilities
}

type filter struct {
	*settings
	next web.Handler
}

var _ middleware.Constructor = New

// New reads allow_full_urls, current and swift_dir.
func New(env *middleware.Env, opts *config.Section) (web.Filter, error) {
	s := &settings{
		host: env.Host, realms: realms.New(env.Host, opts.SwiftDir()),
		fullURLs: opts.Bool("allow_full_urls", true), capabilities: env.Info,
	}
	if current := opts.String("current", ""); current != "" {
		parts := strings.Split(strings.ToUpper(strings.Trim(current, "/")), "/")
		if len(parts) == 2 {
			s.realm, s.cluster = parts[0], parts[1]
		} else {
			env.Host.Log.Error("Invalid current //REALM/CLUSTER", "current", current)
		}
	}
	s.publish()
	return func(next web.Handler) web.Handler { return &filter{s, next} }, nil
}

// publish registers the realms in /info.
func (s *settings) publish() {
	shown := map[string]any{}
	for name, r := range s.realms.Known() {
		if len(r.Clusters) == 0 {
			continue
		}
		clusters := map[string]any{}
		for c := range r.Clusters {
			clusters[c] = map[string]any{}
			if name == s.realm && c == s.cluster {
				clusters[c] = map[string]any{"current": true}
			}
		}
		shown[name] = map[string]any{"clusters": clusters}
	}
	if s.realm != "" && s.realms.Known().Realm(s.realm).Endpoint(s.cluster) == "" {
		s.host.Log.Error("Unknown current //REALM/CLUSTER", "current", "//"+s.realm+"/"+s.cluster)
	}
	s.capabilities.Register("container_sync", map[string]any{"realms": shown})
}

// Serve validates X-Container-Sync-To and authenticates sync requests.
func (f *filter) Serve(ctx context.Context, req *web.Request) *web.Response {
	if req.Path == "/info" {
		f.publish() // the file may have changed
		return f.next.Serve(ctx, req)
	}
	path, ok := req.API()
	if !ok || path.IsAccount() {
		return f.next.Serve(ctx, req)
	}
	if errResp := f.checkSyncTo(ctx, req, path); errResp != nil {
		return errResp
	}
	words := strings.Fields(req.Header.Get(authHeader))
	if len(words) == 0 {
		return f.next.Serve(ctx, req)
	}
	out := *req
	out.Header = req.Header.Clone()
	verdict := f.verifySignature(ctx, &out, path, words)
	req.Meta.AddLogInfo("cs:" + verdict)
	if verdict != valid {
		return unauthorized(path.Account)
	}
	if !isSyncRequest(req, path) {
		return web.Plain(http.StatusForbidden,
			"X-Container-Sync-Auth allows only HEAD, PUT and DELETE of an object, without a query or X-Copy-From.")
	}
	if req.Method == http.MethodHead {
		out.SetQuery(url.Values{"symlink": {"get"}, "multipart-manifest": {"get"}})
	}
	out.AuthorizeOverride, out.Verbatim = true, true
	if denial := access.CheckSyncPeer(ctx, &out); denial != nil { // s3api may precede this filter
		return denial
	}
	return f.next.Serve(ctx, &out)
}

// isSyncRequest reports whether the sync daemon of apus or Swift could have sent req.
func isSyncRequest(req *web.Request, path swift.Path) bool {
	switch req.Method {
	case http.MethodHead, http.MethodPut, http.MethodDelete:
		return path.IsObject() && req.RawQuery == "" && req.Header["X-Copy-From"] == nil
	}
	return false
}

// checkSyncTo returns an error response unless the request's X-Container-Sync-To is acceptable.
func (f *filter) checkSyncTo(ctx context.Context, req *web.Request, path swift.Path) *web.Response {
	to := req.Header.Get(syncToHeader)
	if to == "" {
		return nil
	}
	if path.IsContainer() && (req.Method == http.MethodPut || req.Method == http.MethodPost) {
		switch c := info.Container(ctx, f.next, req, path.Account, path.Container); {
		case c.Status >= 500:
			return web.NewResponse(http.StatusServiceUnavailable)
		case c.Sysmeta["versions-container"] != "":
			return web.HTML(http.StatusBadRequest, "Cannot configure container sync on a container with object versioning configured.")
		}
	}
	if !f.fullURLs && !strings.HasPrefix(to, "//") {
		return web.HTML(http.StatusBadRequest, "Full URLs are not allowed for X-Container-Sync-To values. "+
			"Only realm values of the format //realm/cluster/account/container are allowed.\n")
	}
	return nil
}

// Results of a signature check, as they appear in the log.
const (
	valid         = "valid"
	wrongArgCount = "not-3-args"
	noRealmKey    = "no-local-realm-key"
	noUserKey     = "no-local-user-key"
	badSignature  = "invalid-sig"
)

// verifySignature checks the signature and sets the request's X-Timestamp to the signed one.
func (f *filter) verifySignature(ctx context.Context, req *web.Request, path swift.Path, words []string) string {
	if len(words) != 3 {
		return wrongArgCount
	}
	realm, nonce, signature := f.realms.Known().Realm(words[0]), words[1], words[2]
	if realm.Key == "" {
		return noRealmKey
	}
	userKey := info.Container(ctx, f.next, req, path.Account, path.Container).SyncKey
	if userKey == "" {
		return noUserKey
	}
	if v, ok := req.Header[swift.BackendInboundXTimestamp]; ok {
		req.Header["X-Timestamp"] = v
		delete(req.Header, swift.BackendInboundXTimestamp)
	}
	stamp := req.Header.Get("X-Timestamp")
	if stamp == "" {
		stamp = "0"
	}
	for _, key := range [...]string{realm.Key, realm.Key2} {
		if key == "" {
			continue
		}
		want := realms.Sign(req.Method, swift.QuotePath(req.Path), stamp, nonce, key, userKey)
		if subtle.ConstantTimeCompare([]byte(signature), []byte(want)) == 1 {
			return valid
		}
	}
	return badSignature
}

func unauthorized(account string) *web.Response {
	if account == "auth" || account == "v1.0" {
		account = "unknown"
	}
	resp := web.Plain(http.StatusUnauthorized, "X-Container-Sync-Auth header not valid; contact cluster operator for support.")
	resp.Header.Set("Www-Authenticate", `SwiftContainerSync realm="`+swift.QuotePath(account)+`"`)
	return resp
}
