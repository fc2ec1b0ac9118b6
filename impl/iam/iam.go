// Package iam is the iam filter. It authenticates and authorizes the users whom the cluster itself stores, in both APIs,
// and implements the actions of Amazon's IAM and STS that manage them. Package directory has their records.
//
// It follows the other auth filters, and looks only at credentials that they have not accepted. s3api receives the
// requests to IAM and STS, and passes them to the [Service].
//
// # Who may do what
//
// [accesspolicy.Policy.Decide] makes every decision, from the policies of the user, its groups or the role, the session policy and, in the S3 API,
// the bucket policy. If none applies, the caller may do only what an ACL allows everyone. s3api asks about each operation, and this
// filter about each Swift request and each sub-request that a link leads to; package access has the rules.
//
// A caller owns its account, and can so read and set TempURL keys, ACLs and container sync, only if its policies allow
// everything and it is no session.
//
// The record of an account is also its root user, who has all rights and whom no other IAM user can change. That a change
// leaves root a key is therefore decided on one record, whatever other administrators do meanwhile.
//
// # Revocation
//
// Sessions and Swift tokens are sealed, and name the records that they depend on. Every request checks those again,
// from a cache whose entries are at most MaxAge old.
package iam

import (
	"cmp"
	"context"
	"encoding/base64"
	"errors"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"apus/impl/access"
	"apus/impl/config"
	"apus/impl/host"
	"apus/impl/iam/directory"
	"apus/impl/lib/keylock"
	"apus/impl/middleware"
	"apus/impl/s3/accesspolicy"
	"apus/impl/s3/iamapi"
	"apus/impl/s3/s3err"
	"apus/impl/swift"
	"apus/impl/web"
)

// Service is the state that the filter shares with s3api.
type Service struct {
	host      *host.Host
	proxy     web.Handler
	keys      directory.Keyring // for tokens
	allKeys   directory.Keyring // for records: keys, and then the retired ones
	prefix    string            // of Swift accounts
	tokenLife time.Duration
	issuers   []string // the beginnings of the URLs of OIDC providers that any account may add
	records   *cache[directory.Name, record]
	tokens    *cache[string, token]
	documents *cache[string, []byte] // of OIDC providers
	transport *http.Transport
	readyMade map[string]*record
	actions   map[string]action
	container string // of the records
	buckets   access.Settings
	// writers queues the changes of each record. Tools make ten at once, for example to the index of groups.
	writers keylock.Map
	// configured is nil in a pipeline without tempauth.
	configured middleware.ConfiguredUsers
	operations []Operations
}

const (
	minSecret = 32 // bytes
	loginPath = "/auth/v1.0"
	// user is the web.Meta.User of every caller. It is no group of tempauth.
	user = ".iam"
)

var (
	_ middleware.Constructor   = New
	_ middleware.Authenticator = (*filter)(nil)
)

// New constructs the filter from its options.
func New(env *middleware.Env, opts *config.Section) (web.Filter, error) {
	isAuth := func(name string) bool { return name == "tempauth" || name == "keystoneauth" }
	if !slices.ContainsFunc(env.Before, isAuth) || slices.ContainsFunc(env.After, isAuth) || slices.Contains(env.After, "s3api") {
		return nil, errors.New("iam must follow s3api and tempauth or keystoneauth in the pipeline; put it directly after the last of them")
	}
	stale := opts.Seconds("outage_grace", 5*time.Minute)
	s := &Service{
		host: env.Host, proxy: env.Proxy, keys: readSecrets(opts, "secrets"), prefix: opts.ResellerPrefixes()[0],
		tokenLife: opts.Seconds("token_life", 24*time.Hour), issuers: opts.List("oidc_issuers"), readyMade: readyMadePolicies(),
		actions: actions(), container: opts.String("container", "records"),
		records: newCache[directory.Name, record](stale, 256<<20), tokens: newCache[string, token](0, 32<<20), documents: newCache[string, []byte](stale, 16<<20),
	}
	if s.allKeys = slices.Concat(s.keys, readSecrets(opts, "retired_secrets")); s.keys == nil {
		opts.Fail("secrets", secretsRemedy)
	}
	if !validAccount.MatchString(s.container) {
		opts.Fail("container", "must consist of letters, digits and _.@-")
	}
	var err error
	if s.transport, err = NewTransport(env.Host, opts.String("oidc_cafile", "")); err != nil {
		return nil, err
	}
	env.Info.Register("iam", map[string]any{"revocation_seconds": MaxAge.Seconds(), "max_groups": MaxGroups})
	return func(next web.Handler) web.Handler {
		return &filter{s, next, &access.Gate{Next: next, Clock: env.Host.Clock}}
	}, nil
}

const secretsRemedy = "must list secrets of at least 32 bytes in base64, separated by commas and the same on every proxy; make one with: openssl rand -base64 32"

// readSecrets decodes an option that lists secrets in base64. It reports an invalid or short one through opts.Fail.
func readSecrets(opts *config.Section, option string) (keys directory.Keyring) {
	for _, text := range opts.List(option) {
		key, err := base64.StdEncoding.DecodeString(text)
		if err != nil || len(key) < minSecret {
			opts.Fail(option, secretsRemedy)
		}
		keys = append(keys, key)
	}
	return keys
}

// ServiceOf returns the service of a handler that [New] has built.
func ServiceOf(handler web.Handler) *Service { return handler.(*filter).Service }

// Keys returns the secrets that seal the records.
func (s *Service) Keys() directory.Keyring { return s.allKeys }

// SwiftAccount returns the Swift account for an account's name: with the default prefix, "AUTH_test" for both "test"
// and "AUTH_test".
func (s *Service) SwiftAccount(name string) string { return s.swiftAccount(name, "") }

// Store returns the store of the records, for one request.
func (s *Service) Store(req *web.Request) directory.Store {
	return directory.Store{Proxy: s.proxy, Container: s.container, Keys: s.allKeys, Clock: s.host.Clock, Client: req}
}

// accountName returns the name of a Swift account in ARNs, which lacks the reseller prefix: "test" for "AUTH_test".
func (s *Service) accountName(account string) string { return strings.TrimPrefix(account, s.prefix) }

// swiftAccount is the inverse of accountName, and also accepts a name that already has the prefix. own is the account
// that an empty name stands for, usually the caller's.
func (s *Service) swiftAccount(name, own string) string {
	if name == "" || name == own {
		return own
	}
	return s.prefix + s.accountName(name)
}

type filter struct {
	*Service
	next web.Handler
	gate *access.Gate
}

// Serve authenticates a request that has an S3 signature or a Swift token of this filter, and serves logins at
// loginPath. It passes other requests on unchanged.
func (f *filter) Serve(ctx context.Context, req *web.Request) *web.Response {
	switch token := cmp.Or(req.Header.Get("X-Auth-Token"), req.Header.Get("X-Storage-Token")); {
	case req.AuthorizeOverride:
	case req.Proof != nil:
		f.serveSigned(ctx, req)
	case req.Path == loginPath && req.Method == http.MethodGet:
		return f.login(ctx, req)
	case strings.HasPrefix(token, iamapi.TokenPrefix):
		caller, err := f.lookUp(ctx, req).byBearerToken(token[len(iamapi.TokenPrefix):])
		if err != nil {
			return f.refuse(req, err)
		}
		f.admit(req, caller)
		return f.serveSwift(ctx, req, caller)
	}
	return f.next.Serve(ctx, req)
}

// Authenticate implements middleware.Authenticator.
func (f *filter) Authenticate(ctx context.Context, req *web.Request) {
	if !req.AuthorizeOverride {
		f.serveSigned(ctx, req)
	}
}

// Next implements middleware.Authenticator.
func (f *filter) Next() web.Handler { return f.next }

// serveSigned handles a sub-request of a signed S3 request. If no auth filter has recognized the access key yet, it
// looks the key up, and stores the caller or the error in req.Proof, which all sub-requests share. A key that IAM does
// not know leaves the proof unchanged. If the proof has an IAM caller, the sub-request gets that caller's rights.
func (f *filter) serveSigned(ctx context.Context, req *web.Request) {
	p := req.Proof
	if p.Account == "" && req.AccountPlaceholder {
		switch caller, err := f.lookUp(ctx, req).byKey(p.AccessKey, p.SessionToken, p.Check); {
		case err == nil:
			p.Identity, p.Account, p.User, p.DisplayName, p.Err = caller, caller.Account, caller.Principal.Key, caller.Principal.DisplayName, nil
		case !errors.Is(err, errUnknown):
			p.Err = f.refusal(req, err)
		}
	}
	if caller := CallerOf(p); caller != nil {
		req.ResolveAccount()
		f.admit(req, caller)
	}
}

// refusal converts an error from authentication or from the store into the S3 error that the client may see. It logs
// any unexpected error, and returns ServiceUnavailable for it.
func (s *Service) refusal(req *web.Request, err error) *s3err.Error {
	if e, ok := errors.AsType[*s3err.Error](err); ok {
		return e
	} else if errors.Is(err, errUnknown) {
		return s3err.InvalidAccessKeyID.New()
	}
	req.Meta.Log.Error("cannot read or write the records of IAM", "err", err)
	if errors.Is(err, directory.ErrSealed) {
		return s3err.ServiceUnavailable.WithReason("iam").WithMessage("The secrets of this proxy's iam filter do not open the records of users and keys.")
	}
	return s3err.ServiceUnavailable.WithReason("iam").WithMessage("The records of users and keys are unavailable; the proxy's log says why. If this was a change, it may still take effect.")
}

// refuse is refusal for the Swift API.
func (f *filter) refuse(req *web.Request, err error) *web.Response {
	e := f.refusal(req, err)
	if req.Meta.Explain(e.Message); e.Status == http.StatusServiceUnavailable {
		return web.NewResponse(e.Status)
	}
	return web.Unauthorized(web.Realm(req.Path))
}

// login issues a Swift token. The user is ACCOUNT:NAME or an access key, and the key is a secret access key.
func (f *filter) login(ctx context.Context, req *web.Request) *web.Response {
	h := req.Header
	name, secret := cmp.Or(h.Get("X-Auth-User"), h.Get("X-Storage-User")), cmp.Or(h.Get("X-Auth-Key"), h.Get("X-Storage-Pass"))
	check := func(own string) bool { return sameSecret(own, secret) }
	var caller *Caller
	var err error
	if account, userName, ok := strings.Cut(name, ":"); ok {
		caller, err = f.lookUp(ctx, req).byName(f.swiftAccount(account, ""), userName, check)
	} else {
		caller, err = f.lookUp(ctx, req).byKey(name, h.Get("X-Amz-Security-Token"), check)
	}
	if err != nil {
		return f.refuse(req, err)
	}
	now, claims := f.host.Clock.Now(), caller.claims
	if end := now.Add(f.tokenLife).Unix(); claims.Expires == 0 || end < claims.Expires {
		claims.Expires = end
	}
	claims.Secret = ""
	token := iamapi.TokenPrefix + f.seal(forBearer, claims)
	req.Meta.UserID = caller.Principal.DisplayName
	resp := web.Text(http.StatusOK, "", "text/html; charset=UTF-8")
	resp.Header.Set("X-Auth-Token", token)
	resp.Header.Set("X-Storage-Token", token)
	resp.Header.Set("X-Auth-Token-Expires", strconv.FormatInt(claims.Expires-now.Unix(), 10))
	resp.Header.Set("X-Storage-Url", f.storageURL(req)+"/v1/"+swift.QuotePath(caller.Account))
	return resp
}

// SetConfiguredUsers tells the service about the users of tempauth. The daemon calls it before the first request.
func (s *Service) SetConfiguredUsers(users middleware.ConfiguredUsers) { s.configured = users }

// storageURL returns the scheme and host that tempauth would report.
func (s *Service) storageURL(req *web.Request) string {
	if s.configured != nil {
		return s.configured.StorageURL(req)
	}
	return req.HostURL()
}

// fingerprint returns a value that changes with the key and the groups of a tempauth user, whose name has the form
// ACCOUNT:USER. It returns "" if the configuration has no such user, so callers also use it to test for one.
func (s *Service) fingerprint(name string) string {
	if s.configured != nil {
		return s.configured.Fingerprint(name)
	}
	return ""
}

// Bind returns the current IDs of the IAM users and roles among the principals of a policy. They are stored with the
// policy, so that a later user or role of the same name does not inherit its rights; see [accesspolicy.Policy.Bind].
func (s *Service) Bind(ctx context.Context, req *web.Request, principals []string) (ids []string, err error) {
	ids, _, err = s.bind(ctx, req, principals)
	return ids, err
}

// bind is like Bind, but also returns the records of the principals' accounts, by Swift account. They need not exist.
func (s *Service) bind(ctx context.Context, req *web.Request, principals []string) (ids []string, accounts map[string]*directory.Record, err error) {
	const maxPrincipals = 200
	store, accounts, count := s.Store(req), map[string]*directory.Record{}, 0
	var withPath, misplaced []string // the IDs that the policy names with their own path, and with another
	for _, text := range principals {
		arn, ok := s.principalARN(text)
		if !ok {
			continue
		}
		account := s.swiftAccount(arn.Account, "")
		if accounts[account] == nil {
			if accounts[account], err = store.Get(ctx, accountRecord(account)); err != nil {
				return nil, nil, s.refusal(req, err)
			}
		}
		r := accounts[account]
		if !r.Exists() {
			continue
		} else if count++; count > maxPrincipals {
			return nil, nil, s3err.MalformedPolicy.WithMessage("A policy can name at most %d users and roles. Attach policies to them instead.", maxPrincipals)
		} else if arn.Kind != iamapi.Root {
			r, err = store.Get(ctx, r.Child(directory.Kind(arn.Kind), arn.Base()))
		}
		switch {
		case err != nil:
			return nil, nil, s.refusal(req, err)
		case !r.Exists():
		case arn.Name == arn.Base():
			ids = append(ids, r.ID)
		case strings.EqualFold(arn.Name, s.arn(r).Name):
			ids, withPath = append(ids, r.ID), append(withPath, r.ID)
		default:
			misplaced = append(misplaced, r.ID)
		}
	}
	// A user or role keeps its rights after a change of its path, provided that the policy has given no wrong path for
	// it.
	for _, id := range withPath {
		if !slices.Contains(misplaced, id) {
			ids = append(ids, accesspolicy.AnyPath(id))
		}
	}
	return ids, accounts, nil
}

// ParsePrincipal returns the account, user or role that a principal in a policy names. Besides an ARN, text can be
// "ACCOUNT:USER" or "ACCOUNT". The ARN of a session stands for the session's role.
func ParsePrincipal(text string) iamapi.ARN {
	arn, ok := iamapi.ParseARN(text)
	switch account, name, isUser := strings.Cut(text, ":"); {
	case !ok && isUser:
		arn = iamapi.ARN{Account: account, Kind: "user", Name: name}
	case !ok:
		arn = iamapi.ARN{Account: account, Kind: iamapi.Root}
	case arn.Kind == "assumed-role":
		arn.Kind, arn.Name = "role", strings.Split(arn.Name, "/")[0]
	}
	return arn
}

// principalARN parses a principal of a policy. ok reports whether it could have a record in IAM, as an account, a user
// or a role. It is false for an invalid name, and for a user of tempauth.
func (s *Service) principalARN(text string) (arn iamapi.ARN, ok bool) {
	arn = ParsePrincipal(text)
	named := arn.Kind == "role" || arn.Kind == "user" && s.fingerprint(arn.Account+":"+arn.Name) == ""
	return arn, validAccount.MatchString(arn.Account) && (arn.Kind == iamapi.Root || named && validName.MatchString(arn.Base()))
}
