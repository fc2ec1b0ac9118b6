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

	"apus/impl/client/iamapi"
	"apus/impl/middleware/iam/directory"
	"apus/impl/middleware/s3api/policy"
)

// This file has the actions on roles, and STS.

// Durations of sessions, in seconds.
const (
	minSession     = 15 * 60
	defaultSession = 60 * 60
	maxRoleSession = 12 * 60 * 60
	maxOwnSession  = 36 * 60 * 60
)

// trust returns a trust policy, and the IDs that its principals have now.
func (c *call) trust(param string) (text string, ids []string, err error) {
	text = c.params.Get(param)
	p, err := policy.ParseTrust([]byte(text))
	if err != nil {
		return "", nil, malformed(err)
	}
	ids, accounts, err := c.bind(c.ctx, c.req, p.Principals())
	for _, name := range slices.Sorted(maps.Keys(accounts)) {
		ids = append(ids, accountID(name, accounts[name].Generation))
	}
	return text, ids, err
}

// accountID tells an account from a later one with its name. Unlike the ID of its record, it exists before the record does.
func accountID(account string, epoch int) string { return account + "/" + strconv.Itoa(epoch) }

func (c *call) createRole() (_ *result, err error) {
	var r directory.Record
	if r.MaxSession, err = c.integer("MaxSessionDuration", defaultSession, defaultSession, maxRoleSession); err != nil {
		return nil, err
	}
	if r.Document, r.Trusted, err = c.trust("AssumeRolePolicyDocument"); err != nil {
		return nil, err
	}
	return c.create("AROA", r)
}

func (c *call) updateRole() (*result, error) {
	return c.update(func(r *directory.Record) (err error) {
		if r.Description, err = c.description(r.Description); err == nil {
			r.MaxSession, err = c.integer("MaxSessionDuration", r.MaxSession, defaultSession, maxRoleSession)
		}
		return err
	})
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

// denied is the same whether or not the role exists.
func (c *call) denied(who string) error {
	return iamapi.Errorf("AccessDenied", "%s is not authorized to perform sts:%s on %.200q. The role must exist, and its trust policy must allow that.",
		who, c.action, c.params.Get("RoleArn"))
}

// findRole makes the role in the parameter RoleArn the target, if it and its account are active, and returns its trust policy.
func (c *call) findRole(ownAccount string) (*policy.Policy, error) {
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
	trust, err := policy.ParseTrust([]byte(role.Document))
	if err == nil {
		trust.Bind(role.Trusted)
	}
	return trust, err
}

// placeholder matches the values of RoleArn that name no role. A misspelled role must not give the caller's own rights.
var placeholder = regexp.MustCompile(`^(arn(:x*)+)?$`)

// assumeRole serves AssumeRole and GetSessionToken. As with MinIO, the session has the caller's own rights if RoleArn is a placeholder.
func (c *call) assumeRole() (*result, error) {
	claims := c.caller.claims
	if claims.isSession() { // it could extend its life, and drop its session policy
		return nil, iamapi.Errorf("AccessDenied", "A session cannot begin another; use the key that began it.")
	} else if c.caller.Rights == nil {
		claims.Configured, claims.Fingerprint = c.caller.Principal.Key, c.fingerprint(c.caller.Principal.Key)
	}
	if c.action == "GetSessionToken" || placeholder.MatchString(c.params.Get("RoleArn")) {
		switch r := c.policyRequest("sts", "*", c.caller.Principal, nil); {
		case c.caller.Rights == nil && !c.caller.Owner:
			return nil, iamapi.Errorf("AccessDenied", "%s has no policies and does not own its account, so it must name a role in RoleArn.", c.caller.ARN())
		case c.caller.Rights == nil:
			claims.Principal = c.caller.Principal
		case c.action == "AssumeRole" && c.ownDecision(r) == policy.Deny:
			return nil, iamapi.Errorf("AccessDenied", "%s", c.caller.Denial(r))
		}
		claims.Account = c.caller.Account
		return c.beginSession(claims, maxOwnSession)
	}
	trust, err := c.findRole(c.caller.Account)
	if err != nil {
		return nil, err
	} else if trust == nil || !c.mayAssume(trust) {
		return nil, c.denied(c.caller.ARN())
	}
	return c.beginSession(claims, c.target.MaxSession)
}

// mayAssume reports whether the trust policy names the caller. If it names only the caller's account, or if that is not the role's,
// the caller's own policies must allow it too.
func (c *call) mayAssume(trust *policy.Policy) bool {
	values := map[string][]string{"sts:externalid": c.params["ExternalId"], "sts:rolesessionname": c.params["RoleSessionName"]}
	r := c.policyRequest("sts", c.arn(c.target).String(), c.caller.Principal, values)
	own := c.ownDecision(r)
	named, _ := trust.Decide(r) // an error denies
	r.Principal = policy.Principal{Accounts: r.Principal.Accounts}
	byAccount, _ := trust.Decide(r)
	configured := c.caller.Rights == nil // the name of its account is one of its own
	switch {
	case named == policy.Deny || own == policy.Deny:
		return false
	case own == policy.Allow:
		return named == policy.Allow || byAccount == policy.Allow && (configured || slices.Contains(c.target.Trusted, accountID(c.caller.Account, c.caller.epoch)))
	}
	return named == policy.Allow && c.target.Account == c.caller.Account && (!configured || byAccount != policy.Allow)
}

var validSession = regexp.MustCompile(`^[\w+=,.@-]{1,64}$`)

// beginSession returns the credentials of a session, in the target role if there is one. Nothing is stored.
func (c *call) beginSession(claims claims, maxSeconds int) (*result, error) {
	seconds, err := c.integer("DurationSeconds", defaultSession, minSession, maxSeconds)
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
		claims.Role = reference{role.Name, role.ID}
		arn := iamapi.ARN{Account: c.accountName(role.Account), Kind: "assumed-role", Name: role.Name.Name + "/" + claims.Session}
		out.AssumedRoleUser = &iamapi.AssumedRole{Arn: arn.String(), AssumedRoleID: role.ID + ":" + claims.Session}
	}
	claims.AccessKey, claims.Secret, claims.Issued = newID(iamapi.SessionPrefix), newSecret(), c.now().Unix()
	claims.Expires = claims.Issued + int64(seconds)
	if !claims.KeyExpires.IsZero() {
		claims.Expires = min(claims.Expires, claims.KeyExpires.Unix())
	}
	token := c.seal(forSession, claims)
	if len(token) > maxToken {
		return nil, iamapi.Errorf("PackedPolicyTooLarge", "The session policy makes a token of %d bytes, and the limit is %d. Shorten it.", len(token), maxToken)
	}
	out.Credentials = &iamapi.Credentials{AccessKeyID: claims.AccessKey, SecretAccessKey: claims.Secret, SessionToken: token, Expiration: time.Unix(claims.Expires, 0).UTC()}
	return out, nil
}
