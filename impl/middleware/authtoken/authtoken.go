// Package authtoken is the auth_token filter of keystonemiddleware. It has Keystone validate the
// user's token and the service token of a request, and describes them to later filters in the
// headers of package identity. It makes no decision about access, except that it rejects requests
// without a valid token unless delay_auth_decision is set.
//
// Validated tokens are cached in the process, ready for use, and optionally in memcached in
// keystonemiddleware's format. Both together keep a token for at most token_cache_time.
//
// # Access rules
//
// A credential with access rules may make only the requests that a rule for service_type names by
// method and path. Other requests count as having an invalid token. If service_type is unset or not
// in the catalog, that includes all of its requests, even with a service token.
//
// In a path, * and {name} match one or more characters other than a slash, and two asterisks match
// any characters. Everything else is literal and percent-encoded.
//
// # Limits
//
// A process keeps up to 64 MiB of validated tokens, and remembers a refusal for 10 seconds.
// Concurrent requests with one token share one validation. At most 32 requests to Keystone are in
// progress and 1,024 tokens wait; further ones get 503. Once Keystone has stopped responding, one
// request at a time waits for it.
package authtoken

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"slices"
	"strings"

	"apus/impl/client/info"
	"apus/impl/client/keystone"
	"apus/impl/config"
	"apus/impl/middleware"
	"apus/impl/middleware/authtoken/identity"
	"apus/impl/web"
)

type filter struct {
	*settings
	tokens         *validator
	s3tokenFollows bool // and authenticates S3 requests
	next           web.Handler
}

var _ middleware.Constructor = New

// New constructs the filter from keystonemiddleware's options.
func New(env *middleware.Env, opts *config.Section) (web.Filter, error) {
	s, cfg := readSettings(opts)
	s.maxHeaderSize = env.Swift.Limits.MaxHeaderSize
	client, err := keystone.New(env.Host, cfg)
	if err != nil {
		return nil, err
	}
	env.Lifecycle.OnStop(client.Close)
	shared, err := newSharedCache(env, opts, s.cacheTime)
	if err != nil {
		return nil, err
	}
	tokens := newValidator(s, env.Host.Clock, client, shared)
	s3tokenFollows := slices.Contains(env.After, "s3token")
	return func(next web.Handler) web.Handler { return &filter{s, tokens, s3tokenFollows, next} }, nil
}

func (f *filter) Serve(ctx context.Context, req *web.Request) *web.Response {
	if req.Proof != nil && req.Proof.Project != "" { // s3token has replaced the identity headers
		return f.next.Serve(ctx, req)
	}
	identity.Strip(req.Header)
	if info.IsLookup(req) || req.Proof != nil && f.s3tokenFollows { // in Swift, lookups bypass all filters
		return f.next.Serve(ctx, req)
	}
	err := f.authenticate(ctx, req)
	unavailable := err != nil && !errors.Is(err, keystone.ErrInvalid)
	switch {
	case unavailable && !f.delayDecision:
		return serviceUnavailable()
	case unavailable:
		identity.MarkUnavailable(req.Header)
	case err != nil && !f.delayDecision:
		resp := web.Text(http.StatusUnauthorized, unauthorizedBody, "application/json")
		resp.Header.Set(challengeHeader, f.challenge)
		return resp
	}
	path := req.Path // later filters may change it
	resp := f.next.Serve(ctx, req)
	if resp.Status != http.StatusUnauthorized {
		return resp
	}
	if unavailable { // the client would discard a token that may be valid
		resp.Discard()
		return serviceUnavailable()
	}
	if resp.Header[challengeHeader] == nil {
		resp.Header[challengeHeader] = web.Unauthorized(web.Realm(path)).Header[challengeHeader]
	}
	resp.Header.Add(challengeHeader, f.challenge)
	return resp
}

const (
	challengeHeader  = "Www-Authenticate"
	unauthorizedBody = `{"error": {"code": 401, "title": "Unauthorized", "message": "The request you have made requires authentication."}}`
)

func serviceUnavailable() *web.Response {
	return web.Plain(http.StatusServiceUnavailable, "The token cannot be checked because Keystone is unavailable. Try again later.\n")
}

// authenticate sets the identity headers. It returns keystone.ErrInvalid if the user's token is
// missing or a token is refused, and another error if a token could not be checked.
func (f *filter) authenticate(ctx context.Context, req *web.Request) error {
	h := req.Header
	userToken := cmp.Or(header(h, "X-Auth-Token"), header(h, "X-Storage-Token"))
	var service *entry
	var serviceErr error
	if token := header(h, "X-Service-Token"); token != "" {
		service, serviceErr = f.tokens.validate(ctx, req.Meta, token, false)
		if serviceErr == nil && f.serviceRolesRequired && !service.hasServiceRole {
			serviceErr = keystone.ErrInvalid
		}
		if serviceErr == nil {
			service.asService.Apply(h)
		} else {
			h[identity.ServiceStatus] = []string{identity.Invalid}
		}
		if serviceErr != nil && !errors.Is(serviceErr, keystone.ErrInvalid) {
			h[identity.Status] = []string{identity.Invalid}
			return serviceErr
		}
	}
	// A service that acts for a user may use an expired token, and makes other requests than the
	// one that the user's access rules allowed.
	byService := service != nil && service.hasServiceRole && service.rules.allow(req.Method, req.Path)
	user, err := f.tokens.validate(ctx, req.Meta, userToken, byService)
	if err == nil && (user.rules.unusable || !byService && !isProbe(req) && !user.rules.allow(req.Method, req.Path)) {
		req.Meta.Log.Info("the access rules of the application credential do not allow the request", "service_type", f.serviceType)
		err = keystone.ErrInvalid
	}
	if err != nil {
		h[identity.Status] = []string{identity.Invalid}
		return err
	}
	user.asUser.Apply(h)
	return serviceErr
}

// isProbe reports whether info.ProbeWrite sent req for an earlier filter. No access rule can name
// its method. It reaches no storage node, and the rules apply to the writes that follow it.
func isProbe(req *web.Request) bool { return req.Method == "TEST" && req.Source != "" }

// header returns the value of a header with a canonical name.
func header(h http.Header, name string) string {
	if values := h[name]; len(values) > 0 {
		return strings.TrimSpace(values[0])
	}
	return ""
}
