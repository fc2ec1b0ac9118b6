package tempauth

import (
	"bytes"
	"cmp"
	"compress/zlib"
	"context"
	"crypto/rand"
	"encoding/base64"
	"encoding/binary"
	"encoding/hex"
	"encoding/json"
	"errors"
	"io"
	"maps"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/fernet/fernet-go"

	"apus/impl/config"
	"apus/impl/swift"
	"apus/impl/web"
)

const (
	cachedToken     = "tk"
	fernetToken     = "ftk"
	compressedToken = "zftk"
	maxGroupsBytes  = 64 << 10 // of a decompressed token
	maxFernetSkew   = time.Minute
)

// fernetKeys are the keys of stateless tokens. All are used to decrypt, and the active one to
// encrypt.
type fernetKeys struct {
	active *fernet.Key
	all    []*fernet.Key
}

func readFernetKeys(opts *config.Section) fernetKeys {
	const prefix, activeOption = "fernet_key", "active_fernet_key_id"
	var keys fernetKeys
	byID := map[string]*fernet.Key{}
	for _, name := range opts.Prefixed(prefix) {
		id, ok := strings.CutPrefix(name[len(prefix):], "_")
		if !ok || id == "" {
			opts.Fail(name, "the option name must be fernet_key_<id>")
			continue
		}
		key, err := fernet.DecodeKey(opts.String(name, ""))
		if err != nil {
			opts.Fail(name, "must be 32 bytes in URL-safe base64")
			continue
		}
		byID[id] = key
		keys.all = append(keys.all, key)
	}
	if active := opts.String(activeOption, ""); active != "" {
		if keys.active = byID[active]; keys.active == nil {
			ids := slices.Sorted(maps.Keys(byID))
			opts.Fail(activeOption, "matches no fernet_key_<id>; configured IDs: "+strings.Join(ids, ", "))
		}
	}
	return keys
}

// tokenContent is what a token says about its user.
type tokenContent struct {
	groups string
	issued float64 // in seconds since 1970
	cached bool    // otherwise it is a Fernet token
}

// openToken returns the content of a token, unless it is forged or has expired.
func (s *settings) openToken(ctx context.Context, cache web.Cache, token string) (_ tokenContent, ok bool) {
	rest, ok := strings.CutPrefix(token, s.prefixes[0])
	if !ok {
		return tokenContent{}, false
	}
	if sealed, ok := strings.CutPrefix(rest, compressedToken); ok {
		message, issued := s.openFernet(sealed)
		groups := inflate(message)
		return tokenContent{groups: groups, issued: unix(issued)}, groups != ""
	}
	if sealed, ok := strings.CutPrefix(rest, fernetToken); ok {
		message, issued := s.openFernet(sealed)
		return tokenContent{groups: string(message), issued: unix(issued)}, len(message) > 0
	}
	if !strings.HasPrefix(rest, cachedToken) || cache == nil {
		return tokenContent{}, false
	}
	c, ok := s.lookupToken(ctx, cache, token)
	return tokenContent{groups: c.groups, issued: c.expires - s.tokenLife.Seconds(), cached: true}, ok
}

// openFernet decrypts a token that has not expired. It checks the age against the host's
// clock, instead of letting the fernet package use the system's.
func (s *settings) openFernet(token string) (message []byte, issued time.Time) {
	raw, err := base64.URLEncoding.DecodeString(token)
	if err != nil || len(raw) < 9 || len(s.keys.all) == 0 {
		return nil, issued
	}
	issued = time.Unix(int64(binary.BigEndian.Uint64(raw[1:9])), 0)
	now := s.clock.Now()
	if now.Sub(issued) > s.tokenLife || issued.Sub(now) > maxFernetSkew {
		return nil, issued
	}
	return fernet.VerifyAndDecrypt([]byte(token), 0, s.keys.all), issued
}

func inflate(b []byte) string {
	rd, err := zlib.NewReader(bytes.NewReader(b))
	if err != nil {
		return ""
	}
	groups, err := io.ReadAll(io.LimitReader(rd, maxGroupsBytes))
	if err != nil {
		return ""
	}
	return string(groups)
}

func deflate(b []byte) []byte {
	var buf bytes.Buffer
	w := zlib.NewWriter(&buf)
	_, _ = w.Write(b) // writes to a bytes.Buffer cannot fail
	_ = w.Close()
	return buf.Bytes()
}

func (s *settings) sealFernet(groups string) (string, error) {
	kind, msg := fernetToken, []byte(groups)
	if small := deflate(msg); len(small) < len(msg) {
		kind, msg = compressedToken, small
	}
	sealed, err := fernet.EncryptAndSignAtTime(msg, s.keys.active, s.clock.Now())
	return s.prefixes[0] + kind + string(sealed), err
}

// cachedAuth is a token's cache entry: [expires, "groups"].
type cachedAuth struct {
	expires float64
	groups  string
}

func (s *settings) tokenKey(token string) string { return s.prefixes[0] + "/token/" + token }
func (s *settings) userKey(u *user) string       { return s.prefixes[0] + "/user/" + u.id() }

func (s *settings) lookupToken(ctx context.Context, cache web.Cache, token string) (cachedAuth, bool) {
	var c cachedAuth
	b, ok := cache.Get(ctx, s.tokenKey(token))
	if !ok || json.Unmarshal(b, &[]any{&c.expires, &c.groups}) != nil {
		return c, false
	}
	return c, c.expires >= unix(s.clock.Now())
}

func unix(t time.Time) float64 { return float64(t.UnixNano()) / 1e9 }

var errNoTokens = errors.New("cannot issue tokens: put a cache filter before tempauth, or set active_fernet_key_id and fernet_key_<id>")

// issue returns a valid token for u and its remaining lifetime. A cached token is reused as
// long as the user's key and groups are unchanged.
func (s *settings) issue(ctx context.Context, cache web.Cache, u *user) (string, time.Duration, error) {
	groups := groupsToStore(u)
	if cache != nil {
		if token, life, ok := s.reusableToken(ctx, cache, u, groups); ok {
			return token, life, nil
		}
	}
	if s.keys.active != nil {
		token, err := s.sealFernet(groups)
		return token, s.tokenLife, err
	}
	if cache == nil {
		return "", 0, errNoTokens
	}
	var random [16]byte
	_, _ = rand.Read(random[:]) // never fails
	token := s.prefixes[0] + cachedToken + hex.EncodeToString(random[:])
	value, err := json.Marshal([]any{unix(s.clock.Now().Add(s.tokenLife)), groups})
	if err != nil {
		return "", 0, err
	}
	name, err := json.Marshal(token)
	if err != nil {
		return "", 0, err
	}
	if err := errors.Join(cache.Set(ctx, s.tokenKey(token), value, s.tokenLife), cache.Set(ctx, s.userKey(u), name, s.tokenLife)); err != nil {
		return "", 0, swift.E("tempauth.issue", u.id(), swift.Unavailable, err)
	}
	return token, s.tokenLife, nil
}

func (s *settings) reusableToken(ctx context.Context, cache web.Cache, u *user, groups string) (string, time.Duration, bool) {
	var token string
	b, ok := cache.Get(ctx, s.userKey(u))
	if !ok || json.Unmarshal(b, &token) != nil {
		return "", 0, false
	}
	if s.tokenGroups(ctx, cache, token) == "" { // it removes a revoked token from the cache
		return "", 0, false
	}
	c, ok := s.lookupToken(ctx, cache, token)
	if !ok || c.groups != groups {
		return "", 0, false
	}
	return token, time.Duration((c.expires - unix(s.clock.Now())) * 1e9), true
}

// serveAuth serves token requests.
func (f *filter) serveAuth(ctx context.Context, req *web.Request) *web.Response {
	if req.Method != http.MethodGet {
		return web.NewResponse(http.StatusMethodNotAllowed)
	}
	parts, ok := splitAuthPath(strings.TrimPrefix(req.Path, f.authPrefix))
	if !ok {
		f.count("errors")
		return web.NewResponse(http.StatusNotFound)
	}
	var account, name, key string
	switch version := parts[0]; {
	case version == "v1" && parts[2] == "auth":
		account = parts[1]
		if name, ok = accountUser(req.Header, account); !ok {
			return f.tokenDenied(account)
		}
		key = firstHeader(req.Header, "X-Storage-Pass", "X-Auth-Key")
	case version == "auth" || version == "v1.0":
		id := firstHeader(req.Header, "X-Auth-User", "X-Storage-User")
		if f.beforeIAM && id != "" && f.users[id] == nil {
			login := *req
			login.Path = "/auth/v1.0"
			return f.next.Serve(ctx, &login)
		}
		if account, name, ok = strings.Cut(id, ":"); !ok {
			return f.tokenDenied("unknown")
		}
		key = firstHeader(req.Header, "X-Auth-Key", "X-Storage-Pass")
	default:
		if version != "v1" {
			f.count("errors")
		}
		return web.NewResponse(http.StatusBadRequest)
	}
	if account == "" || name == "" || key == "" {
		return f.tokenDenied(cmp.Or(account, "unknown"))
	}
	req.Meta.UserID = account + ":" + name
	u := f.users[req.Meta.UserID]
	if !u.checkKey(key) {
		return f.tokenDenied(account)
	}
	return f.tokenResponse(ctx, req, u)
}

// splitAuthPath splits "version/account/rest". Missing parts are empty. ok is false if the
// version, or a part followed by a slash, is empty.
func splitAuthPath(path string) (parts [3]string, ok bool) {
	words := strings.SplitN(path, "/", 3)
	copy(parts[:], words)
	for i, w := range words {
		if w == "" && (i == 0 || i < len(words)-1) {
			return parts, false
		}
	}
	return parts, true
}

func (f *filter) tokenDenied(realm string) *web.Response {
	f.count("token_denied")
	return web.Unauthorized(realm)
}

// accountUser returns the user name for a path that names the account. The account in
// X-Auth-User must match it.
func accountUser(h http.Header, account string) (string, bool) {
	if name := h.Get("X-Storage-User"); name != "" {
		return name, true
	}
	account2, name, ok := strings.Cut(h.Get("X-Auth-User"), ":")
	return name, ok && account2 == account
}

func (f *filter) tokenResponse(ctx context.Context, req *web.Request, u *user) *web.Response {
	token, life, err := f.issue(ctx, req.Meta.Cache, u)
	if err != nil {
		req.Meta.Log.Error("cannot issue token", "user", u.id(), "err", err)
		if swift.Is(err, swift.Unavailable) { // the token was not cached, so no proxy would accept it
			req.Meta.Failures.Add(web.CacheDown)
			return web.NewResponse(http.StatusServiceUnavailable)
		}
		f.count("errors")
		return web.Text(http.StatusInternalServerError, "Internal server error.\n", "text/plain")
	}
	url := f.withScheme(strings.ReplaceAll(u.url, "$HOST", req.HostURL()))
	resp := web.Text(http.StatusOK, "", "text/html; charset=UTF-8")
	resp.Header.Set("X-Auth-Token", token)
	resp.Header.Set("X-Storage-Token", token)
	resp.Header.Set("X-Auth-Token-Expires", strconv.FormatInt(int64(life.Seconds()), 10))
	resp.Header.Set("X-Storage-Url", url)
	return resp
}

// withScheme applies storage_url_scheme.
func (s *settings) withScheme(url string) string {
	if _, rest, ok := strings.Cut(url, ":"); ok && s.scheme != "default" {
		return s.scheme + ":" + rest
	}
	return url
}

// StorageURL implements middleware.ConfiguredUsers.
func (s *settings) StorageURL(req *web.Request) string { return s.withScheme(req.HostURL()) }

func firstHeader(h http.Header, names ...string) string {
	for _, n := range names {
		if v := h.Get(n); v != "" {
			return v
		}
	}
	return ""
}
