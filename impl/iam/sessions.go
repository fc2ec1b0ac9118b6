package iam

import (
	"bytes"
	"cmp"
	"encoding/json"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"time"

	"apus/impl/assert"
	"apus/impl/iam/directory"
	"apus/impl/s3/accesspolicy"
	"apus/impl/s3/iamapi"
)

// This file has the actions on roles, and STS.

// Durations of sessions, in seconds.
const (
	minSession     = 15 * 60
	DefaultSession = 60 * 60
	MaxRoleSession = 12 * 60 * 60
	maxOwnSession  = 36 * 60 * 60
)

// trust validates the trust policy in a parameter, and returns its text and the value for Record.Trusted: the current
// IDs of the users, roles and accounts that it names. Later ones with the same names are thus not trusted.
func (c *call) trust(param string) (text string, ids []string, err error) {
	text = c.params.Get(param)
	p, err := accesspolicy.ParseTrust([]byte(text))
	if err != nil {
		return "", nil, malformed(err)
	}
	ids, accounts, err := c.bind(c.ctx, c.req, p.Principals())
	for _, name := range slices.Sorted(maps.Keys(accounts)) {
		ids = append(ids, accountID(name, accounts[name].Generation))
	}
	return text, ids, err
}

// accountID returns an ID such as "AUTH_test/0", which tells an account from a later one with the same name. The ID of
// the account's record would not do, because a trust policy can name an account that has no record yet.
func accountID(account string, epoch int) string { return account + "/" + strconv.Itoa(epoch) }

func (c *call) createRole() (_ *result, err error) {
	var r directory.Record
	if r.MaxSession, err = c.integer("MaxSessionDuration", DefaultSession, DefaultSession, MaxRoleSession); err != nil {
		return nil, err
	}
	if r.Document, r.Trusted, err = c.trust("AssumeRolePolicyDocument"); err != nil {
		return nil, err
	}
	return c.create("AROA", r)
}

// updateRole serves UpdateRole and UpdateRoleDescription.
func (c *call) updateRole() (*result, error) {
	out := &result{}
	_, err := c.update(func(r *directory.Record) (err error) {
		if r.Description, err = c.description(r.Description); err == nil && c.action == "UpdateRole" {
			r.MaxSession, err = c.integer("MaxSessionDuration", r.MaxSession, DefaultSession, MaxRoleSession)
		} else {
			out.Role = new(c.entity(r))
		}
		return err
	})
	return out, err
}

func (c *call) updateTrust() (*result, error) {
	text, ids, err := c.trust("PolicyDocument")
	if err != nil {
		return nil, err
	}
	return c.update(func(r *directory.Record) error {
		r.Document, r.Trusted = text, ids
		return nil
	})
}

// denied returns the error for someone who may not assume the role in RoleArn. It is the same for a missing role, so
// that it does not reveal which roles exist.
func (c *call) denied(who string) error {
	return iamapi.Errorf("AccessDenied", "%s is not authorized to perform sts:%s on %.200q. The role must exist, and its trust policy must allow that.",
		who, c.action, c.params.Get("RoleArn"))
}

// findRole loads the role in the parameter RoleArn into c.target and its account into c.account, and returns its trust
// policy. It returns nil and no error if the role or its account is missing, or the account is disabled. ownAccount is
// the account for an ARN that names none.
func (c *call) findRole(ownAccount string) (*accesspolicy.Policy, error) {
	arn, ok := iamapi.ParseARN(c.params.Get("RoleArn"))
	account := c.swiftAccount(arn.Account, ownAccount)
	if !ok || arn.Kind != string(directory.Role) || !validName.MatchString(arn.Base()) || !validAccount.MatchString(account) {
		return nil, invalid("RoleArn", c.params.Get("RoleArn"), "of the form arn:aws:iam::ACCOUNT:role/NAME, or in AssumeRole arn:xxx:xxx:xxx:xxxx for your own rights")
	}
	l := c.lookUp(c.ctx, c.req)
	a, _, err := l.get(accountRecord(account), 0, func(a *record) bool { return !a.Disabled })
	if a == nil {
		return nil, err
	}
	role, _, err := l.get(a.Child(directory.Role, arn.Base()), 0, anyRecord)
	if role == nil {
		return nil, err
	}
	c.account, c.target = a.Record, role.Record
	trust, err := accesspolicy.ParseTrust([]byte(role.Document))
	if err == nil {
		trust.Bind(role.Trusted)
	}
	return trust, err
}

var (
	placeholder   = regexp.MustCompile(`^(arn(:x*)+)?$`)
	amazonAccount = regexp.MustCompile(`^\d{12}$`)
)

// namesNoRole reports whether RoleArn only fills a parameter that the client insists on, so that the caller wants a
// session with its own rights. That is true of an empty value, of an ARN whose fields consist only of the letter x, and of a
// dummy with a 12-digit account, such as arn:aws:iam::123456789012:role/any.
//
// A misspelled or deleted role must not give the caller's own rights. An ARN is therefore a dummy only if its account
// has never existed in IAM, and if the name of the caller's account does not have 12 digits too.
func (c *call) namesNoRole() (bool, error) {
	text := c.params.Get("RoleArn")
	arn, ok := iamapi.ParseARN(text)
	atAmazon := ok && arn.Kind == string(directory.Role) && amazonAccount.MatchString(arn.Account)
	if !atAmazon || amazonAccount.MatchString(c.accountName(c.caller.Account)) {
		return placeholder.MatchString(text), nil
	}
	account, err := c.store.Get(c.ctx, accountRecord(c.swiftAccount(arn.Account, "")))
	return !account.Exists() && account.Generation == 0, err
}

// assumeRole serves AssumeRole and GetSessionToken. As with MinIO, the session has the caller's own rights if RoleArn names no role.
func (c *call) assumeRole() (*result, error) {
	claims := c.caller.claims
	if claims.isSession() { // it could extend its life, and drop its session policy
		return nil, iamapi.Errorf("AccessDenied", "A session cannot begin another; use the key that began it.")
	} else if c.caller.Rights == nil {
		claims.Configured, claims.Fingerprint = c.caller.Principal.Key, c.fingerprint(c.caller.Principal.Key)
	}
	if c.action == "GetSessionToken" {
		return c.beginOwnSession(claims)
	} else if own, err := c.namesNoRole(); err != nil {
		return nil, err
	} else if own {
		return c.beginOwnSession(claims)
	}
	trust, err := c.findRole(c.caller.Account)
	if err != nil {
		return nil, err
	} else if trust == nil || !c.mayAssume(trust, c.action) {
		return nil, c.denied(c.caller.ARN())
	} else if claims.Tags = c.tags; len(c.tags) > 0 && !c.mayAssume(trust, tagSession) {
		return nil, c.deniedTags(c.caller.ARN())
	}
	return c.beginSession(claims, c.target.MaxSession)
}

// beginOwnSession begins a session with the caller's own rights. It needs no Allow, but a Deny of AssumeRole applies.
func (c *call) beginOwnSession(claims claims) (*result, error) {
	if len(c.tags) > 0 { // a user could choose its own
		return nil, iamapi.Errorf("ValidationError", "Only a session of a role can have tags; name one in RoleArn, or omit them.")
	}
	r := c.requestToAssume()
	for _, arn := range [...]string{"*", cmp.Or(c.params.Get("RoleArn"), "*")} {
		if r.ARN = arn; c.action == "AssumeRole" && c.ownDecision(r) == accesspolicy.Deny {
			return nil, iamapi.Errorf("AccessDenied", "%s", c.caller.Denial(r))
		}
	}
	if claims.Account = c.caller.Account; c.caller.Rights != nil {
		return c.beginSession(claims, maxOwnSession)
	} else if !c.caller.Owner {
		return nil, iamapi.Errorf("AccessDenied", "%s has no policies and does not own its account, so it must name a role in RoleArn.", c.caller.ARN())
	}
	account, _, err := c.lookUp(c.ctx, c.req).get(accountRecord(claims.Account), 0, anyRecord)
	switch {
	case err != nil:
		return nil, err
	case account == nil:
	case account.Disabled:
		return nil, iamapi.Errorf("AccessDenied", "The account %s is disabled.", c.accountName(claims.Account))
	default:
		claims.AccountRevocations = account.Revocations
	}
	claims.Principal = c.caller.Principal
	return c.beginSession(claims, maxOwnSession)
}

// requestToAssume returns the question that policies are asked when the caller begins a session, with the condition
// keys sts:ExternalId and sts:RoleSessionName. The resource is the role in c.target, or "*" if there is none.
func (c *call) requestToAssume() *accesspolicy.Request {
	values := map[string][]string{"sts:externalid": c.params["ExternalId"], "sts:rolesessionname": c.params["RoleSessionName"]}
	return c.policyRequest("sts", c.target, c.caller.Principal, values)
}

// tagSession is the action that a session with tags needs too.
const tagSession = "TagSession"

func (c *call) deniedTags(who string) error {
	return iamapi.Errorf("AccessDenied", "%s is not authorized to perform sts:%s on %s. Its trust policy must allow that.", who, tagSession, c.arn(c.target))
}

// mayAssume reports whether the caller may perform an action of STS on the role in c.target, whose trust policy is
// trust. A Deny in that policy or in the caller's own refuses it. If the trust policy names the caller itself, and the
// role is in the caller's account, that suffices. If it names only the caller's account, or the role is in another
// account, the caller's own policies must allow the action too.
func (c *call) mayAssume(trust *accesspolicy.Policy, action string) bool {
	r := c.requestToAssume()
	r.Action = action
	own := c.ownDecision(r)
	named, _ := trust.Decide(r) // an error denies
	// Ask again without the caller's own names, to learn whether the policy trusts its whole account.
	r.Principal = accesspolicy.Principal{Accounts: r.Principal.Accounts, Tags: r.Principal.Tags}
	byAccount, _ := trust.Decide(r)
	// For a user of tempauth or Keystone, the account's name is one of the user's own names. named is then also Allow
	// if the policy names only the account.
	configured := c.caller.Rights == nil
	switch {
	case named == accesspolicy.Deny || own == accesspolicy.Deny:
		return false
	case own == accesspolicy.Allow:
		// An IAM user's account must be the one that had this name when the trust policy was stored.
		return named == accesspolicy.Allow || byAccount == accesspolicy.Allow && (configured || slices.Contains(c.target.Trusted, accountID(c.caller.Account, c.caller.epoch)))
	}
	return named == accesspolicy.Allow && c.target.Account == c.caller.Account && (!configured || byAccount != accesspolicy.Allow)
}

var validSession = regexp.MustCompile(`^[\w+=,.@-]{1,64}$`)

// beginSession returns the temporary credentials of a session, in the role c.target if there is one. claims says who
// begins it, and maxSeconds limits the parameter DurationSeconds. Nothing is stored: the session token holds the sealed
// claims. The session ends no later than the access key that began it expires.
func (c *call) beginSession(claims claims, maxSeconds int) (*result, error) {
	if err := assert.Check(!claims.isSession(), "a session does not begin another"); err != nil {
		return nil, err
	}
	usual := DefaultSession
	if c.action == "GetSessionToken" && claims.User.Kind != directory.Account {
		usual = MaxRoleSession // as at Amazon
	}
	seconds, err := c.integer("DurationSeconds", usual, minSession, maxSeconds)
	if err != nil {
		return nil, err
	}
	if claims.Session = cmp.Or(c.params.Get("RoleSessionName"), "session"); !validSession.MatchString(claims.Session) {
		return nil, invalid("RoleSessionName", claims.Session, "1 to 64 letters, digits and _+=,.@-")
	}
	if text := c.params.Get("Policy"); c.params.Has("Policy") {
		var compact bytes.Buffer
		if _, err := parseSessionPolicy(text); err != nil {
			return nil, malformed(err)
		} else if err := json.Compact(&compact, []byte(text)); err != nil {
			return nil, iamapi.Errorf("MalformedPolicyDocument", "The session policy is not JSON: %v.", err)
		}
		claims.Policy = compact.String()
	}
	out := &result{}
	if role := c.target; role != nil {
		claims.Role = refer(role, c.account)
		arn := iamapi.ARN{Account: c.accountName(role.Account), Kind: "assumed-role", Name: role.Name.Name + "/" + claims.Session}
		out.AssumedRoleUser = &iamapi.AssumedRole{Arn: arn.String(), AssumedRoleID: role.ID + ":" + claims.Session}
	}
	claims.AccessKey, claims.Secret, claims.Issued = newID(iamapi.SessionPrefix), newSecret(), c.now().Unix()
	claims.Expires = claims.Issued + int64(seconds)
	if !claims.KeyExpires.IsZero() {
		claims.Expires = min(claims.Expires, claims.KeyExpires.Unix())
	}
	if err := assert.Check(claims.Expires-claims.Issued <= maxOwnSession, "no session outlasts the longest duration", seconds); err != nil {
		return nil, err
	}
	token := c.seal(forSession, claims)
	if len(token) > maxToken {
		return nil, iamapi.Errorf("PackedPolicyTooLarge", "The session policy and tags make a token of %d bytes, and the limit is %d. Shorten them.", len(token), maxToken)
	}
	out.Credentials = &iamapi.Credentials{AccessKeyID: claims.AccessKey, SecretAccessKey: claims.Secret, SessionToken: token, Expiration: time.Unix(claims.Expires, 0).UTC()}
	return out, nil
}
