package iam

import (
	"cmp"
	"context"
	"crypto/sha256"
	"crypto/subtle"
	"encoding/base64"
	"errors"
	"regexp"
	"slices"
	"strings"
	"time"

	"apus/impl/assert"
	"apus/impl/iam/directory"
	"apus/impl/s3/accesspolicy"
	"apus/impl/s3/iamapi"
	"apus/impl/s3/s3err"
	"apus/impl/web"
)

// Caller is the authenticated sender of a request.
type Caller struct {
	Account   string // in Swift
	Principal accesspolicy.Principal
	// Rights is nil for a user of another auth filter, who has no policies.
	Rights *accesspolicy.Rights
	// Owner and Reseller are as in web.Grant. Only users of other auth filters can be reseller administrators.
	Owner, Reseller bool

	claims claims
	rights accesspolicy.Rights
	epoch  int // of an IAM user's account
}

// CallerOf returns the IAM user or the session that has signed a request, or nil.
func CallerOf(p *web.Proof) *Caller {
	if p == nil {
		return nil
	}
	c, _ := p.Identity.(*Caller)
	return c
}

// ARN returns the caller's ARN, or "" if it has none. For the session of a role, that is the assumed-role ARN, which
// takeRights appends to the principal's names.
func (c *Caller) ARN() string {
	if p := c.Principal; c.claims.Role.ID != "" {
		return p.Names[len(p.Names)-1]
	} else if arns := p.ARNs(); arns != nil {
		return arns[0]
	}
	return ""
}

// reference names a record, and is void once that has been deleted.
type reference struct {
	directory.Name
	ID string `json:"id"`
	// AccountRevocations is that of the record's account when the token was issued (format version 14).
	AccountRevocations int `json:"ar,omitempty"`
}

// refer returns a reference to r for use in a token. account is the record of r's account.
func refer(r, account *directory.Record) reference {
	return reference{r.Name, r.ID, account.Revocations}
}

// claims say who a caller is, and what that depends on. A session token and a Swift token are sealed claims.
type claims struct {
	// User and Key have signed the request, or the one that began the session.
	User reference `json:"u,omitzero"`
	Key  string    `json:"k,omitempty"`
	// KeyCreated tells a key from a later one with the same name.
	KeyCreated int64 `json:"kc,omitempty"`
	// KeyRevocations and KeyExpires are those of the key at that time.
	KeyRevocations int       `json:"kr,omitempty"`
	KeyExpires     time.Time `json:"-"`
	// Configured is instead the name of another auth filter's user, with Service.fingerprint at that time.
	Configured  string `json:"c,omitempty"`
	Fingerprint string `json:"f,omitempty"`
	// Principal has that user's other names, if the session has no role.
	Principal accesspolicy.Principal `json:"cp,omitzero"`
	// Provider has instead vouched for the user.
	Provider reference `json:"o,omitzero"`
	// Subject and Audience are from its ID token (format version 14).
	Subject  string `json:"sub,omitempty"`
	Audience string `json:"aud,omitempty"`

	// The rest describes a session, except that a Swift token expires too.
	Account   string    `json:"a,omitempty"`
	Role      reference `json:"r,omitzero"`
	Session   string    `json:"n,omitempty"`
	Policy    string    `json:"p,omitempty"`
	AccessKey string    `json:"id,omitempty"`
	Secret    string    `json:"s,omitempty"`
	Issued    int64     `json:"iat,omitempty"`
	Expires   int64     `json:"exp,omitempty"`
	// AccountRevocations is that of Account, in a session that refers to no record (format version 14).
	AccountRevocations int `json:"ar,omitempty"`
	// Tags take precedence over those of the role (format version 14).
	Tags []iamapi.Tag `json:"t,omitempty"`
}

func (c *claims) isSession() bool { return c.AccessKey != "" }

// The purposes of sealed claims. A session token is in every presigned URL, so it must not be a Swift token too.
const (
	forSession = "session token"
	forBearer  = "Swift token"
	// maxToken fits in a header and in a URL.
	maxToken = 7000
)

// seal returns the token for claims: they are encrypted and authenticated, and encoded in URL-safe base64. purpose is
// forSession or forBearer, and the token opens only for that purpose.
func (s *Service) seal(purpose string, c claims) string {
	assert.That(c.Expires != 0, "every token expires, which distinguishes it from an access key", purpose)
	assert.That(purpose != forBearer || c.Secret == "", "a Swift token holds no secret key")
	return base64.RawURLEncoding.EncodeToString(s.keys.Seal(purpose, c))
}

// token is the content of a token.
type token struct {
	claims
	policy *accesspolicy.Policy // nil if there is no session policy
}

// errUnknown means that a key does not exist, or that the client has not proved to have its secret.
var errUnknown = errors.New("unknown key or wrong secret")

// revoked returns the error for credentials that are authentic, but no longer valid. Its message tells the client why.
func revoked(format string, args ...any) error {
	return s3err.InvalidAccessKeyID.WithReason("revoked").WithMessage(format, args...)
}

var (
	validName    = regexp.MustCompile(`^[\w+=,.@-]{1,128}$`)
	validAccount = regexp.MustCompile(`^[[:alnum:]][\w.@-]{0,127}$`)
)

// sameSecret compares two secrets in constant time. It hashes them first, so that their lengths need not match.
func sameSecret(a, b string) bool {
	x, y := sha256.Sum256([]byte(a)), sha256.Sum256([]byte(b))
	return subtle.ConstantTimeCompare(x[:], y[:]) == 1
}

func accountRecord(account string) directory.Name {
	return directory.Name{Kind: directory.Account, Account: account}
}

// cacheKey returns the one spelling of a name under which it is cached.
func cacheKey(n directory.Name) directory.Name {
	if n.Kind != directory.Key {
		n.Name = strings.ToLower(n.Name)
	}
	return n
}

// lookUp authenticates one request from the caches.
type lookUp struct {
	*Service
	ctx context.Context
	req *web.Request
}

func (s *Service) lookUp(ctx context.Context, req *web.Request) lookUp { return lookUp{s, ctx, req} }

// get returns the record name from the cache, and the moment at which it was read. The record is nil if it does not
// exist, or if expected rejects it.
//
// The caller's expectation comes from another record or a token, which it has read at the moment since. For example,
// the record of a new key names a user whose cached record does not have the key yet. If the cached record disappoints
// the expectation and is older than since, get therefore reads it again.
func (l lookUp) get(name directory.Name, since moment, expected func(*record) bool) (*record, moment, error) {
	read := func(ctx context.Context) (*record, int, error) {
		r, err := l.Store(l.req).Get(ctx, name)
		if err != nil || !r.Exists() {
			return nil, len(name.Name) + len(name.Account), err
		}
		parsed, bytes := parse(r)
		parsed.principal = l.principalOf(r)
		return parsed, bytes, nil
	}
	r, at, err := l.records.get(l.ctx, cacheKey(name), 0, read)
	if err == nil && (r == nil || !expected(r)) && at < since {
		r, at, err = l.records.get(l.ctx, cacheKey(name), since, read)
	}
	if err != nil || r == nil || !expected(r) {
		return nil, at, err
	}
	return r, at, nil
}

func anyRecord(*record) bool { return true }

// arn returns the ARN of a record, which need not exist.
func (s *Service) arn(r *directory.Record) iamapi.ARN {
	a := iamapi.ARN{Account: s.accountName(r.Account), Kind: string(r.Kind), Name: strings.TrimPrefix(r.Path, "/") + r.Name.Name}
	if r.Kind == directory.Account {
		a.Kind, a.Name = iamapi.Root, ""
	} else if r.Account == "" { // a ready-made policy
		a.Account = "aws"
	}
	return a
}

func userName(r *directory.Record) string {
	if r.Kind == directory.Account {
		return iamapi.Root
	}
	return r.Name.Name
}

// principalOf returns a user or role with every name by which a policy may refer to it: its ARN with and without its
// path, each with the account's short and full name, and "ACCOUNT:USER" for a user. An account's record stands for its
// root user. Other kinds of records yield the zero Principal.
func (s *Service) principalOf(r *directory.Record) accesspolicy.Principal {
	if r.Kind != directory.User && r.Kind != directory.Role && r.Kind != directory.Account {
		return accesspolicy.Principal{}
	}
	arn, account := s.arn(r), s.accountName(r.Account)
	p := accesspolicy.Principal{ID: r.ID, Key: r.ID, Accounts: slices.Compact([]string{account, r.Account}), Names: []string{arn.String()}, Tags: r.Tags}
	for _, arn.Account = range p.Accounts {
		p.Names = append(p.Names, arn.String(), iamapi.ARN{Account: arn.Account, Kind: arn.Kind, Name: arn.Base()}.String())
	}
	if r.Kind != directory.Role {
		p.User, p.DisplayName = userName(r), account+":"+userName(r)
		p.Names = append(p.Names, p.DisplayName)
	}
	return p
}

// byKey authenticates a client by its access key, and by its session token if the key is that of a session. check is
// given the key's secret, and reports whether the client has proved to know it, for example by a signature.
func (l lookUp) byKey(accessKey, sessionToken string, check func(secret string) bool) (*Caller, error) {
	if iamapi.IsSessionKey(accessKey) {
		return l.bySessionToken(accessKey, sessionToken, check)
	} else if !iamapi.IsGenerated(accessKey) && !iamapi.ValidKey.MatchString(accessKey) {
		return nil, errUnknown
	}
	key, at, err := l.get(directory.Name{Kind: directory.Key, Name: accessKey}, 0, anyRecord)
	if key == nil {
		return nil, orUnknown(err)
	}
	holder, _, err := l.get(key.Holder, at, func(r *record) bool { return findKey(r.Record, accessKey) != nil })
	if holder == nil {
		return nil, orUnknown(err)
	}
	return l.byHolder(holder, at, func(k directory.AccessKey) bool { return k.ID == accessKey && check(k.Secret) })
}

// orUnknown returns the error for a lookup that has found nothing: err if the lookup has failed, and otherwise
// errUnknown.
func orUnknown(err error) error {
	if err == nil {
		return errUnknown
	}
	return err
}

func findKey(r *directory.Record, id string) *directory.AccessKey {
	if i := slices.IndexFunc(r.Keys, func(k directory.AccessKey) bool { return k.ID == id }); i >= 0 {
		return &r.Keys[i]
	}
	return nil
}

// byName authenticates a user by its Swift account and its name, as a Swift login does. check must accept the secret of
// one of the user's keys.
func (l lookUp) byName(account, name string, check func(secret string) bool) (*Caller, error) {
	if !validAccount.MatchString(account) || !validName.MatchString(name) {
		return nil, errUnknown
	}
	holder, at, err := l.get(accountRecord(account), 0, anyRecord)
	if holder != nil && !strings.EqualFold(name, iamapi.Root) {
		holder, at, err = l.get(holder.Child(directory.User, name), 0, anyRecord)
	}
	if holder == nil {
		return nil, orUnknown(err)
	}
	return l.byHolder(holder, at, func(k directory.AccessKey) bool { return check(k.Secret) })
}

// byHolder authenticates the user whose record is holder, by the first of its keys that signed accepts. It describes
// that key as a token without an expiry, so that resolve makes the same checks for keys as for tokens. For since, see
// get.
func (l lookUp) byHolder(holder *record, since moment, signed func(directory.AccessKey) bool) (*Caller, error) {
	i := slices.IndexFunc(holder.Keys, signed)
	if i < 0 {
		return nil, errUnknown
	}
	k := holder.Keys[i]
	return l.resolve(&token{
		User: reference{Name: holder.Name, ID: holder.ID}, Key: k.ID, KeyCreated: k.Created.UnixMilli(), KeyRevocations: k.Revocations, KeyExpires: k.Expires}, since)
}

// bySessionToken authenticates a client that has the temporary credentials of STS. Nothing is stored for a session: its
// token, text, holds its access key and its secret.
func (l lookUp) bySessionToken(accessKey, text string, check func(secret string) bool) (*Caller, error) {
	t, since, err := l.open(forSession, text)
	switch {
	case err != nil:
		return nil, err
	case t == nil || t.AccessKey != accessKey:
		return nil, s3err.InvalidToken.WithMessage("The access key %s needs its session token, which is missing or invalid.", accessKey)
	case !check(t.Secret):
		return nil, errUnknown
	}
	return l.resolve(t, since)
}

// byBearerToken authenticates a client by a Swift token that login has issued. text lacks iamapi.TokenPrefix.
func (l lookUp) byBearerToken(text string) (*Caller, error) {
	t, since, err := l.open(forBearer, text)
	if t == nil {
		return nil, orUnknown(err)
	}
	return l.resolve(t, since)
}

// open decrypts a token, and caches the result. It returns nil if the token is invalid or was sealed for another
// purpose.
//
// It also returns when this proxy decrypted the token, converted to the stopwatch of the records' cache. The token was
// issued before that moment, so callers pass the moment to get as since.
func (l lookUp) open(purpose, text string) (*token, moment, error) {
	if len(text) > maxToken {
		return nil, 0, nil
	}
	t, at, err := l.tokens.get(l.ctx, purpose+text, 0, func(context.Context) (t *token, bytes int, err error) {
		t = &token{}
		sealed, err := base64.RawURLEncoding.Strict().DecodeString(text)
		if err != nil || l.keys.Open(purpose, sealed, &t.claims) != nil {
			return nil, len(text), nil
		}
		if t.Policy != "" {
			t.policy, err = parseSessionPolicy(t.Policy)
		}
		return t, 10 * len(text), err
	})
	return t, l.records.clock.Elapsed() - (l.tokens.clock.Elapsed() - at), err
}

func parseSessionPolicy(text string) (*accesspolicy.Policy, error) {
	return accesspolicy.ParseIdentity([]byte(text), "the session policy")
}

// resolve returns the caller with its present rights, unless something that its claims depend on has been revoked.
//
// A token depends on the records of its OIDC provider, its user and its role, as far as it has them. The session of a
// tempauth or Keystone user may have none. For since, see get.
func (l lookUp) resolve(t *token, since moment) (*Caller, error) {
	now := l.host.Clock.Now()
	if t.Expires != 0 && now.Unix() >= t.Expires {
		return nil, s3err.ExpiredToken.New()
	}
	if t.Configured != "" && l.fingerprint(t.Configured) != t.Fingerprint {
		return nil, revoked("The user %s, who began the session, has been changed or removed.", t.Configured)
	}
	if err := assert.Check(t.Policy == "" || t.policy != nil, "a session is never without its session policy"); err != nil {
		return nil, err
	}
	c := &Caller{Account: t.Account, claims: t.claims, rights: accesspolicy.Rights{Session: t.policy}}
	var subject *record // the last one that exists has the rights
	var read moment
	for _, ref := range [...]*reference{&c.claims.Provider, &c.claims.User, &c.claims.Role} {
		if ref.ID == "" {
			continue
		}
		var err error
		if subject, read, err = l.active(ref, t, since, now); err != nil {
			return nil, err
		}
	}
	if c.Rights = &c.rights; subject != nil {
		if err := l.takeRights(c, subject, read); err != nil {
			return nil, err
		}
	} else if err := l.checkOwnAccount(t, since); err != nil {
		return nil, err
	} else { // only owners can begin a session without a role
		c.Principal, c.rights.Policies = t.Principal, l.readyMade[s3FullAccess].policies
		c.Principal.DisplayName = cmp.Or(t.Principal.DisplayName, t.Configured)
	}
	if t.isSession() {
		c.Principal.Issued, c.Principal.Tags = time.Unix(t.Issued, 0), withTags(c.Principal.Tags, t.Tags)
		c.Principal.Web = accesspolicy.WebIdentity{Provider: t.Provider.Name.Name, Subject: t.Subject, Audience: t.Audience}
	}
	c.Owner = !t.isSession() && c.rights.AllowEverything()
	return c, nil
}

// accountOf returns the record of the account to which r belongs, which is r itself for a root user. It returns an
// error if that account has been deleted, even if another has its name now. revocations is the account's count in the
// token. A cached record with a lower count is older than the token, and is read again.
func (l lookUp) accountOf(r *record, revocations int, since moment) (*record, error) {
	epoch := r.Epoch
	if r.Kind == directory.Account {
		if epoch = r.Generation; r.Revocations >= revocations {
			return r, nil
		}
	}
	account, _, err := l.get(accountRecord(r.Account), since, func(a *record) bool { return a.Generation == epoch && a.Revocations >= revocations })
	if err == nil && account == nil {
		err = revoked("The account %s has been deleted.", l.accountName(r.Account))
	}
	return account, err
}

// checkAccount returns an error if an account is disabled, or has been disabled at any time since a token was issued.
// revocations is the count of such events that the token has recorded.
func (l lookUp) checkAccount(account *record, revocations int) error {
	if account.Disabled {
		return revoked("The account %s is disabled.", l.accountName(account.Account))
	} else if account.Revocations != revocations {
		return revoked("The account %s has been disabled since this token was issued.", l.accountName(account.Account))
	}
	return nil
}

// checkOwnAccount is checkAccount for a session without a role that a user of tempauth or Keystone has begun. That
// user's account need not have a record in IAM, and passes if it has none.
func (l lookUp) checkOwnAccount(t *token, since moment) error {
	account, _, err := l.get(accountRecord(t.Account), 0, anyRecord)
	if account != nil && account.Revocations < t.AccountRevocations { // the cached record is older than the token
		account, _, err = l.get(accountRecord(t.Account), since, func(a *record) bool { return a.Revocations >= t.AccountRevocations })
	}
	if account == nil {
		return err
	}
	return l.checkAccount(account, t.AccountRevocations)
}

// active returns the record that ref, one of t's references, names, and when it was read. It returns an error if the
// record or its account has been deleted or disabled. For t's user, the access key must also still be valid.
//
// If the client has shown a key instead of a token, so that t.Expires is 0, active stores the account's current count
// of revocations in ref. Any token that the caller then asks for will carry that count.
func (l lookUp) active(ref *reference, t *token, since moment, now time.Time) (*record, moment, error) {
	isUser := *ref == t.User
	// The record must be the one that t refers to, not another of the same name. So must a user's key, and the record
	// must not predate a revocation that t has seen.
	r, read, err := l.get(ref.Name, since, func(r *record) bool {
		key := findKey(r.Record, t.Key)
		return r.ID == ref.ID && (!isUser || key != nil && key.Created.UnixMilli() == t.KeyCreated && key.Revocations >= t.KeyRevocations)
	})
	switch {
	case err != nil:
		return nil, 0, err
	case r == nil && isUser:
		return nil, 0, revoked("The access key %s, or its user, has been deleted.", t.Key)
	case r == nil:
		return nil, 0, revoked("The %s %s has been deleted.", ref.Kind, ref.Name.Name)
	}
	account, err := l.accountOf(r, ref.AccountRevocations, max(read, since))
	if err != nil {
		return nil, 0, err
	} else if t.Expires == 0 {
		ref.AccountRevocations = account.Revocations
	}
	switch err := l.checkAccount(account, ref.AccountRevocations); {
	case err != nil:
		return nil, 0, err
	case r.Disabled:
		return nil, 0, revoked("The user %s is disabled.", r.Name.Name)
	case !isUser:
		return r, read, nil
	}
	switch key := findKey(r.Record, t.Key); {
	case key.Disabled:
		return nil, 0, revoked("The access key %s is disabled.", key.ID)
	case t.Expires != 0 && key.Revocations != t.KeyRevocations:
		return nil, 0, revoked("The access key %s, or its user, has been disabled since this token was issued.", key.ID)
	case !key.Expires.IsZero() && !now.Before(key.Expires):
		return nil, 0, revoked("The access key %s expired at %s.", key.ID, key.Expires.Format(time.RFC3339))
	}
	return r, read, nil
}

// takeRights gives c the account, names and policies of subject, which is a user, a role or an account's root. A user
// also gets the policies of its groups, and root gets AdministratorAccess. read is when subject was read.
func (l lookUp) takeRights(c *Caller, subject *record, read moment) error {
	if err := assert.Check(!subject.Disabled, "a disabled user or account has no rights", subject.Kind); err != nil {
		return err
	}
	c.Account, c.Principal, c.rights.Policies = subject.Account, subject.principal, slices.Clip(subject.policies)
	c.epoch = subject.Epoch
	switch session := c.claims.Session; subject.Kind {
	case directory.Account:
		c.epoch, c.rights.Policies = subject.Generation, l.readyMade[administrator].policies
	case directory.Role:
		arn := iamapi.ARN{Account: l.accountName(subject.Account), Kind: "assumed-role", Name: subject.Name.Name + "/" + session}
		c.Principal.Key, c.Principal.DisplayName = subject.ID+":"+session, arn.Account+":"+arn.Name
		c.Principal.Names = append(slices.Clip(c.Principal.Names), arn.String())
	}
	for _, id := range subject.Groups {
		group, groupRead, err := l.get(subject.Sibling(directory.Group, id), read, anyRecord)
		if group != nil {
			c.rights.Policies = append(c.rights.Policies, group.policies...)
			err = l.takeManaged(c, group, groupRead)
		}
		if err != nil {
			return err
		}
	}
	return l.takeManaged(c, subject, read)
}

// takeManaged adds to c's rights the managed policies that are attached to holder, a user, group or role that was read
// at the moment read. It skips policies that have been deleted.
func (l lookUp) takeManaged(c *Caller, holder *record, read moment) error {
	for _, a := range holder.Attached {
		managed := l.readyMade[a.Name]
		if a.ID != "" {
			var err error
			if managed, _, err = l.get(holder.Sibling(directory.Policy, a.Name), read, func(r *record) bool { return r.ID == a.ID }); err != nil {
				return err
			}
		}
		if managed != nil {
			c.rights.Policies = append(c.rights.Policies, managed.policies...)
		}
	}
	return nil
}
