// Package tempauth is the tempauth filter. It reads users and keys from the .conf file, issues
// tokens at GET /auth/v1.0, and authorizes requests.
//
// Users are options of the form user_<account>_<user> = <key> [group …] [storage URL], or
// user64_… with both names in unpadded base64. The groups .admin, .reseller_admin and
// .reseller_reader have special meaning; other groups can be used in ACLs. reseller_prefix
// lists the account prefixes that this filter authorizes. The first is also the prefix of its
// tokens.
//
// A user with groups of the form .bucket=NAME can create, read, write and delete those containers
// of the user's account, and nothing else, whatever ACLs allow. Such a user is never an owner.
//
// Tokens are random ("AUTH_tk…"), with their groups stored in the cache. With fernet_key_<id>
// and active_fernet_key_id, they instead carry their groups in encrypted form ("AUTH_ftk…", or
// "AUTH_zftk…" if compressed) and need no cache. A token ends when its user is removed, or gets another
// key or other groups. Unlike in Swift, every proxy must therefore have all users in its configuration.
//
// S3 clients need no token: their access key is "account:user" and their secret is the user's
// key. If access_key_account is set, an access key without a colon names a user of that
// account.
package tempauth

import (
	"cmp"
	"context"
	"net/http"
	"slices"
	"strings"
	"time"

	"apus/impl/access"
	"apus/impl/config"
	"apus/impl/event"
	"apus/impl/host"
	"apus/impl/middleware"
	"apus/impl/swift"
	"apus/impl/swift/acl"
	"apus/impl/web"
)

const defaultTokenLife = 24 * time.Hour

// settings are the options, read once.
type settings struct {
	prefixes       []string          // each empty or ending in "_"; the first is for tokens
	requireGroup   map[string]string // by prefix
	authPrefix     string            // starts and ends with a slash
	tokenLife      time.Duration
	allowOverrides bool
	scheme         string // of storage URLs; "default" for the server's own
	users          map[string]*user
	byFingerprint  map[string]*user
	keyAccount     string // account of access keys that name none; may be empty
	keys           fernetKeys
	beforeIAM      bool // the iam filter follows, and may know a user who fails to log in here
	clock          host.Clock
	events         *event.Sink
	scope          string // of events: "tempauth.AUTH_"
}

type filter struct {
	*settings
	next web.Handler
}

var _ middleware.ConfiguredUsers = (*filter)(nil)

var (
	_ middleware.Constructor   = New
	_ middleware.Authenticator = (*filter)(nil)
)

// New reads the users and all other options of the section.
func New(env *middleware.Env, opts *config.Section) (web.Filter, error) {
	s := &settings{
		prefixes:   opts.ResellerPrefixes(),
		authPrefix: readAuthPrefix(opts.String("auth_prefix", "/auth/")),
		tokenLife:  opts.Seconds("token_life", defaultTokenLife), allowOverrides: opts.Bool("allow_overrides", true),
		scheme: opts.String("storage_url_scheme", "default"), keys: readFernetKeys(opts), clock: env.Host.Clock, events: env.Events,
	}
	s.scope = "tempauth." + cmp.Or(s.prefixes[0], "NONE")
	s.keyAccount = strings.TrimSpace(opts.String("access_key_account", ""))
	opts.Lookup("log_headers") // Swift reads it and does nothing with it
	s.requireGroup = map[string]string{}
	for _, p := range s.prefixes {
		name := p
		if name == "" {
			name = "''"
		}
		s.requireGroup[p] = strings.TrimSpace(opts.String(name+"require_group", opts.String("require_group", "")))
	}
	s.users, s.byFingerprint = readUsers(opts, s.prefixes[0]), map[string]*user{}
	for _, u := range s.users {
		u.allGroups, u.identity = s.groupsOf(u), s.newIdentity(u)
		u.fingerprint = fingerprintOf(u)
		s.byFingerprint[u.fingerprint] = u
	}
	s.beforeIAM = slices.Contains(env.After, "iam")
	env.Info.Register("tempauth", map[string]any{"account_acls": true})
	return func(next web.Handler) web.Handler { return &filter{s, next} }, nil
}

func readAuthPrefix(p string) string {
	if p = strings.Trim(p, "/"); p == "" {
		p = "auth"
	}
	return "/" + p + "/"
}

func (f *filter) Serve(ctx context.Context, req *web.Request) *web.Response {
	if f.isOverridden(req) {
		return f.next.Serve(ctx, req)
	}
	if strings.HasPrefix(req.Path, f.authPrefix) && !req.ForS3() {
		return f.serveAuth(ctx, req)
	}
	if req.Proof != nil {
		if f.authenticateSigned(req) {
			return f.serveUser(ctx, req)
		}
		return f.next.Serve(ctx, req)
	}
	token := req.Header.Get("X-Auth-Token")
	if token == "" {
		token = req.Header.Get("X-Storage-Token")
	}
	if token == "" || !strings.HasPrefix(token, f.prefixes[0]) {
		f.anonymous(req)
		return f.next.Serve(ctx, req)
	}
	groups := f.tokenGroups(ctx, req.Meta.Cache, token)
	if groups == "" {
		if f.prefixes[0] != "" { // no other auth filter can own a token with this prefix
			f.count("unauthorized")
			return web.Unauthorized(web.Realm(req.Path))
		}
		f.denyUnlessDecided(req)
		return f.next.Serve(ctx, req)
	}
	if service := req.Header.Get("X-Service-Token"); service != "" {
		if more := f.tokenGroups(ctx, req.Meta.Cache, service); more != "" {
			groups += "," + more
		}
	}
	f.setUser(req, groups)
	return f.serveUser(ctx, req)
}

// isOverridden reports whether an earlier filter has decided about req.
func (s *settings) isOverridden(req *web.Request) bool {
	return s.allowOverrides && req.AuthorizeOverride || req.IsPreAuthorized()
}

// Authenticate implements middleware.Authenticator.
func (f *filter) Authenticate(_ context.Context, req *web.Request) {
	if !f.isOverridden(req) {
		f.authenticateSigned(req)
	}
}

// Next implements middleware.Authenticator.
func (f *filter) Next() web.Handler { return f.next }

// count increments the metric for a request outcome: "unauthorized", "forbidden",
// "token_denied" or "errors".
func (s *settings) count(outcome string) { s.events.Tick(s.scope, outcome) }

// setUser marks req as authenticated with the given groups.
func (f *filter) setUser(req *web.Request, groups string) {
	list := strings.Split(groups, ",")
	name := list[0]
	if len(list) > 1 {
		name = list[1]
	}
	req.Meta.Mu.Lock() // the sub-requests of an earlier filter may be concurrent
	if req.Meta.User != groups || req.Meta.UserID != name {
		req.Meta.User, req.Meta.UserID = groups, name
		if l := limit(bucketsOf(list)); l != nil {
			req.Meta.WithinLimit = l.covers
		}
	}
	req.Meta.Mu.Unlock()
	req.Meta.Log.Debug("authenticated", "user", name)
	req.DecideFor(f.identityOf(name), f.authorize)
	req.CleanACL = acl.Clean
	req.Reseller = contains(list, ".reseller_admin")
}

// currentUser returns Meta.User and Meta.UserID, which a concurrent sub-request may be setting.
func currentUser(req *web.Request) (groups, id string) {
	req.Meta.Mu.Lock()
	defer req.Meta.Mu.Unlock()
	return req.Meta.User, req.Meta.UserID
}

// authenticateSigned reports whether a configured user has signed req. If the account in the path
// is a placeholder, it is replaced by the user's account.
func (f *filter) authenticateSigned(req *web.Request) bool {
	p := req.Proof
	u := f.userByAccessKey(p.AccessKey)
	if u == nil || !p.Check(u.secret) {
		f.denyUnlessDecided(req)
		return false
	}
	if account := swift.Unquote(u.storageAccount()); p.Account != account { // write only once: sub-requests share p and may run concurrently
		p.Account, p.User, p.Buckets, p.Aliases = account, u.id(), u.identity.Buckets, u.identity.Principal.Aliases
	}
	req.ResolveAccount()
	f.setUser(req, u.allGroups)
	return true
}

// newIdentity returns a configured user as bucket policies know it.
func (s *settings) newIdentity(u *user) *access.Identity {
	var aliases []string
	if s.userByAccessKey(u.name) == u {
		aliases = []string{u.name}
	}
	who := access.ConfiguredUser(u.id(), swift.Unquote(u.storageAccount()), aliases, "")
	who.Buckets = bucketsOf(u.groups)
	return who
}

// identityOf returns the identity of "account:user". If either contains a comma, name is only a part of that.
func (s *settings) identityOf(name string) *access.Identity {
	if u := s.users[name]; u != nil {
		return u.identity
	}
	account, _, _ := strings.Cut(name, ":")
	return access.ConfiguredUser(name, s.prefixes[0]+account, nil, "")
}

// userByAccessKey returns the user with an S3 access key, or nil.
func (s *settings) userByAccessKey(accessKey string) *user {
	if u := s.users[accessKey]; u != nil || s.keyAccount == "" || strings.Contains(accessKey, ":") {
		return u
	}
	return s.users[s.keyAccount+":"+accessKey]
}

// anonymous handles requests without a token that has this filter's prefix.
func (f *filter) anonymous(req *web.Request) {
	_, account, _ := splitPath(req.Path)
	prefix, managed := f.accountPrefix(account)
	switch {
	case account != "" && managed && prefix != "", f.prefixes[0] == "" && req.Authorize == nil:
		req.DecideFor(f.senderWithoutToken(req), f.authorize)
		req.CleanACL = acl.Clean
	default:
		f.denyUnlessDecided(req)
	}
}

// senderWithoutToken returns the sender of a request that has no token, which may be a sub-request of one that has. It is nil for another filter's user.
func (s *settings) senderWithoutToken(req *web.Request) access.Sender {
	groups, id := currentUser(req)
	if groups == "" {
		return access.Anyone()
	}
	if u := s.users[id]; u != nil && strings.HasPrefix(groups, u.account+","+id) {
		return u.identity
	}
	return nil
}

// denyUnlessDecided denies the request, unless another auth filter has set Authorize.
func (f *filter) denyUnlessDecided(req *web.Request) {
	if req.Authorize == nil {
		req.Authorize = func(_ context.Context, r *web.Request) *web.Response { return f.denied(r) }
	}
}

// denied returns 403 for an authenticated user and 401 otherwise.
func (s *settings) denied(req *web.Request) *web.Response {
	groups, id := currentUser(req)
	req.Meta.Log.Debug("denied", "user", id, "method", req.Method, "path", req.Path)
	if groups != "" {
		s.count("forbidden")
		return web.NewResponse(http.StatusForbidden)
	}
	s.count("unauthorized")
	return web.Unauthorized(web.Realm(req.Path))
}

// splitPath splits "/version/account/rest". Missing parts are empty.
func splitPath(path string) (version, account, rest string) {
	version, rest, _ = strings.Cut(strings.TrimPrefix(path, "/"), "/")
	account, rest, _ = strings.Cut(rest, "/")
	return version, account, rest
}

// accountPrefix returns the reseller prefix of an account, and whether this filter manages the
// account. The empty prefix, if configured, matches accounts that no other prefix does.
func (s *settings) accountPrefix(account string) (prefix string, managed bool) {
	for _, p := range s.prefixes {
		if p == "" {
			managed = true
		} else if strings.HasPrefix(account, p) {
			return p, true
		}
	}
	return "", managed
}

func contains(list []string, s string) bool {
	return slices.Contains(list, s)
}
