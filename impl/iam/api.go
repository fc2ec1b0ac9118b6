package iam

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/xml"
	"errors"
	"log/slog"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"apus/impl/iam/directory"
	"apus/impl/lib/usertext"
	"apus/impl/s3/accesspolicy"
	"apus/impl/s3/iamapi"
	"apus/impl/s3/s3err"
	"apus/impl/telemetry/logs"
	"apus/impl/web"
)

// call is one request to IAM or STS.
type call struct {
	*Service
	ctx    context.Context
	req    *web.Request
	store  directory.Store
	caller *Caller // nil if the request is unsigned
	action string
	params url.Values

	// For an action of IAM, account is the account that it acts in, and target the record that it names. Neither need exist.
	account, target *directory.Record
	// managed is the policy to attach or detach. It need not exist.
	managed  *directory.Record
	policies map[string]*directory.Record // those that attachments has read, by the ID that it has looked for
	groups   *directory.Record            // the index, once it has been read
	// tags holds the parameter Tags, and tagKeys their keys or the parameter TagKeys.
	tags    []iamapi.Tag
	tagKeys []string
}

type result = iamapi.Result

// unsupported holds the beginnings of parameters that would limit or change an action, and so must not be ignored.
var unsupported = []string{"PermissionsBoundary", "PolicyArns.", "ProviderId", "SerialNumber", "SourceIdentity", "TokenCode"}

// Serve responds to a request to IAM or STS. caller is nil if it is unsigned.
func (s *Service) Serve(ctx context.Context, req *web.Request, caller *Caller, params url.Values) *web.Response {
	c := &call{Service: s, ctx: ctx, req: req, store: s.Store(req), caller: caller, action: params.Get("Action"), params: params, policies: map[string]*directory.Record{}}
	r, err := c.run()
	if c.action == "GetSessionToken" || !strings.HasPrefix(c.action, "Get") && !strings.HasPrefix(c.action, "List") {
		c.audit(r, err)
	}
	if err != nil {
		return s.ErrorResponse(req, err)
	}
	var text strings.Builder
	e := xml.NewEncoder(&text)
	namespace := "https://iam.amazonaws.com/doc/2010-05-08/"
	if iamapi.IsSTS(c.action) {
		namespace = "https://sts.amazonaws.com/doc/2011-06-15/"
	}
	root := xml.StartElement{Name: xml.Name{Space: namespace, Local: c.action + "Response"}}
	err = errors.Join(
		e.EncodeToken(root), e.EncodeElement(cmp.Or(r, &result{}), xml.StartElement{Name: xml.Name{Local: c.action + "Result"}}),
		e.EncodeElement(struct {
			ID string `xml:"RequestId"`
		}{req.Meta.TxnID}, xml.StartElement{Name: xml.Name{Local: "ResponseMetadata"}}),
		e.EncodeToken(root.End()), e.Close())
	if err != nil {
		return s.ErrorResponse(req, err)
	}
	resp := web.Text(http.StatusOK, xml.Header+text.String(), "text/xml")
	resp.Header.Set("Cache-Control", "no-store")
	return resp
}

// ErrorResponse returns an error in the format of IAM and STS. s may be nil for an [*iamapi.Error] or an [*s3err.Error].
func (s *Service) ErrorResponse(req *web.Request, err error) *web.Response {
	e, ok := errors.AsType[*iamapi.Error](err)
	if !ok {
		f := s.refusal(req, err)
		codes := map[s3err.Code]string{s3err.InvalidAccessKeyID: "InvalidClientTokenId", s3err.InvalidToken: "InvalidClientTokenId", s3err.MalformedPolicy: "MalformedPolicyDocument"}
		e = &iamapi.Error{Status: f.Status, Code: cmp.Or(codes[f.Code], string(f.Code)), Message: f.Message}
	}
	req.Meta.Explain(e.Error())
	side := "Sender"
	if e.Status == http.StatusServiceUnavailable {
		side = "Receiver"
	}
	text, _ := xml.Marshal(struct { // strings cannot fail
		XMLName xml.Name `xml:"https://sts.amazonaws.com/doc/2011-06-15/ ErrorResponse"`
		Type    string   `xml:"Error>Type"`
		*iamapi.Error
		RequestID string `xml:"RequestId"`
	}{Type: side, Error: e, RequestID: req.Meta.TxnID})
	return web.Text(e.Status, xml.Header+string(text), "text/xml")
}

// run performs the call's action. The actions of STS and some extensions authorize the caller themselves. For an action
// of IAM, run first loads c.account, c.target and, to attach or detach a policy, c.managed, and checks the caller's
// rights.
func (c *call) run() (*result, error) {
	for name, values := range c.params {
		if values[0] != "" && slices.ContainsFunc(unsupported, func(prefix string) bool { return strings.HasPrefix(name, prefix) }) {
			return nil, iamapi.Errorf("NotImplemented", "apus does not implement the parameter %.64q; omit it.", name)
		}
	}
	a, known := c.actions[c.action]
	if c.action == "AssumeRole" {
		a.traits = takesTags
	}
	if err := c.readTags(a.traits); err != nil {
		return nil, err
	}
	switch {
	case c.action == "AssumeRoleWithWebIdentity":
		return c.assumeRoleWithWebIdentity()
	case c.caller == nil:
		return nil, iamapi.Errorf("MissingAuthenticationToken", "The request must be signed for IAM or STS, with Signature Version 4 or 2.")
	case c.action == "GetCallerIdentity":
		return c.getCallerIdentity(), nil
	case c.action == "GetPermissions":
		return c.getPermissions()
	case c.action == "AssumeRole", c.action == "GetSessionToken":
		return c.assumeRole()
	case !known:
		return c.operate()
	}
	if err := c.findAccount(a.kind); err != nil {
		return nil, err
	}
	if err := c.findTarget(a); err != nil {
		return nil, err
	}
	if strings.HasPrefix(c.action, "Attach") || strings.HasPrefix(c.action, "Detach") {
		var err error
		if c.managed, err = c.findPolicy(); err != nil {
			return nil, err
		}
	}
	if err := c.authorize(a); err != nil {
		return nil, err
	}
	return a.run(c)
}

// findAccount loads into c.account the account that the parameter Account names, or else the caller's. kind is that of
// the action. Only a reseller administrator can name another account, or list, create, change or delete accounts.
// findAccount also refuses the callers who cannot use IAM at all.
func (c *call) findAccount(kind directory.Kind) (err error) {
	name := c.params.Get("Account")
	account := c.swiftAccount(name, c.caller.Account)
	switch manages := kind == directory.Account && c.action != "GetAccount"; {
	case name != "" && !validAccount.MatchString(name), name == "" && (c.action == "CreateAccount" || c.action == "DeleteAccount"):
		return invalid("Account", name, "letters, digits and _.@-")
	case !c.caller.Reseller && (manages || account != c.caller.Account):
		return iamapi.Errorf("AccessDenied", "Only a reseller administrator of tempauth or Keystone can manage accounts, and %s is not one.", c.caller.ARN())
	case c.caller.Rights == nil && !c.caller.Owner && !c.caller.Reseller:
		return iamapi.Errorf("AccessDenied", "%s does not own its account, and so cannot use IAM.", c.caller.ARN())
	case c.caller.claims.isSession() && c.caller.claims.Role.ID == "":
		return iamapi.Errorf("AccessDenied", "A session without a role cannot use IAM; use the key that began it.")
	}
	c.account, err = c.store.Get(c.ctx, accountRecord(account))
	return err
}

// findTarget loads into c.target the record that the parameters name, which need not exist. For a listing, the target
// is a placeholder with the name "*". For the user root, it is the account's record. A target that does not exist gets
// the parameter Path, so that policies see the ARN that it would be created with.
func (c *call) findTarget(a action) (err error) {
	kind := a.kind
	param := map[directory.Kind]string{directory.User: "UserName", directory.Group: "GroupName", directory.Role: "RoleName", directory.Policy: "PolicyName"}[kind]
	name, self := c.params.Get(param), c.caller.claims.User
	switch {
	case a.has(onAll):
		c.target = &directory.Record{Name: c.account.Child(kind, "*")}
		return nil
	case kind == directory.Account, kind == directory.User && strings.EqualFold(name, iamapi.Root):
		c.target = c.account
		return nil
	case name == "" && a.has(onCaller) && !c.caller.claims.isSession():
		if c.target = c.account; self.Kind != directory.User {
			return nil
		}
		name = self.Name.Name
	case kind == directory.Policy && c.action != "CreatePolicy":
		c.target, err = c.findPolicy()
		return err
	case kind == directory.Provider:
		if name, err = c.providerName(); err != nil {
			return err
		}
	case !validName.MatchString(name):
		return iamapi.Errorf("ValidationError", "%s %.64q is invalid%s; use 1 to 128 letters, digits and _+=,.@-", param, name, usertext.Because(name, `[\w+=,.@-]`))
	}
	if c.target, err = c.find(kind, name); err == nil && !c.target.Exists() && kind != directory.Provider {
		c.target.Path, err = c.path("Path", "/")
	}
	return err
}

// authorize returns an error unless the caller may perform the action on c.target. The user root is special: only the
// actions marked onRoot apply to it, and no other IAM user may perform them, whatever its policies say.
func (c *call) authorize(a action) error {
	isRoot := c.caller.claims.User.Kind == directory.Account && !c.caller.claims.isSession()
	switch namesRoot := a.kind == directory.User && c.target.Kind == directory.Account; {
	case namesRoot && !a.has(onRoot):
		return iamapi.Errorf("ValidationError", "The user root has all rights, so that the account cannot be locked out. Only its keys can be changed.")
	case namesRoot && c.caller.Rights != nil && !isRoot:
		return iamapi.Errorf("AccessDenied", "Only root, and administrators in tempauth or Keystone, can manage the user root.")
	}
	return c.require(c.target)
}

// require returns an error unless the caller's policies allow the action on a record.
func (c *call) require(on *directory.Record) error { return c.requireAction(c.action, on) }

// requireAction is like require for any action of IAM, not only the call's. A reseller administrator may perform all.
func (c *call) requireAction(action string, on *directory.Record) error {
	r := c.policyRequest("iam", on, c.caller.Principal, c.policyValues(c.managed))
	if r.Action = action; !c.caller.Reseller && c.ownDecision(r) != accesspolicy.Allow {
		return iamapi.Errorf("AccessDenied", "%s", c.caller.Denial(r))
	}
	return nil
}

// ownDecision decides by the caller's policies or, for a user of another auth filter, by whether it owns its account.
func (c *call) ownDecision(r *accesspolicy.Request) (d accesspolicy.Decision) {
	if c.caller.Rights != nil {
		d, _ = c.caller.Rights.Decide(r) // an error denies
	} else if c.caller.Owner {
		d = accesspolicy.Allow
	}
	return d
}

// policyRequest returns the question to put to a policy: may p perform the call's action on the record on, or on "*" if
// on is nil? service is the action's prefix, such as "iam" or "sts". more has the values of further condition keys, by
// their names in lower case.
func (c *call) policyRequest(service string, on *directory.Record, p accesspolicy.Principal, more map[string][]string) *accesspolicy.Request {
	r := &accesspolicy.Request{Service: service, Action: c.action, ARN: "*", Principal: p, Value: func(key string) ([]string, error) {
		if values, ok, err := accesspolicy.ClientValue(key, p, c.req, c.host.Clock.Now()); ok {
			return values, err
		} else if values, ok := more[strings.ToLower(key)]; ok {
			return values, nil
		}
		return c.tagValue(key, on), nil
	}}
	if on != nil {
		r.ARN = c.arn(on).String()
	}
	return r
}

// audit logs a change that has succeeded, or one whose outcome is unknown, whatever the log level is. It skips refused
// requests, which the access log has.
func (c *call) audit(r *result, err error) {
	_, refused := errors.AsType[*iamapi.Error](err)
	if _, invalid := errors.AsType[*s3err.Error](err); refused || invalid {
		return
	}
	line := slog.NewRecord(c.host.Clock.Now(), logs.LevelNotice, "IAM "+c.action, 0)
	if c.caller != nil {
		line.Add("by", c.caller.ARN())
	}
	if c.target != nil {
		line.Add("on", c.arn(c.target).String())
	}
	if c.target != nil && c.target.Kind == directory.Group && c.params.Has("UserName") {
		line.Add("user", c.params.Get("UserName"))
	}
	if len(c.tagKeys) > 0 {
		line.Add("tags", strings.Join(c.tagKeys, ","))
	}
	for _, name := range [...]string{"NewGroupName", "VersionId", "AccessKeyId", "PolicyName", "PolicyArn", "Status", "QuotaBytes", "ClientID", "RoleSessionName", "Target", "Change"} {
		if value := c.params.Get(name); value != "" {
			line.Add(name, value[:min(len(value), 256)])
		}
	}
	switch {
	case err != nil:
		line.Add("outcome", "unknown")
	case r == nil:
	case r.AccessKey != nil:
		line.Add("key", r.AccessKey.AccessKeyID)
	case r.SubjectFromWebIdentityToken != "":
		line.Add("key", r.Credentials.AccessKeyID, "by", r.SubjectFromWebIdentityToken, "issuer", r.Provider)
	case r.Credentials != nil:
		line.Add("key", r.Credentials.AccessKeyID)
	}
	line.Add("from", c.req.RemoteAddr)
	_ = c.req.Meta.Log.Handler().Handle(c.ctx, line) // as in slog.Logger
}

const nameRule = "1 to 128 letters, digits and _+=,.@-"

func invalid(param, value, want string) error {
	return iamapi.Errorf("ValidationError", "%s must be %s; was %.64q.", param, want, value)
}

var validPath = regexp.MustCompile(`^/([!-)+->@-~]{1,510}/)?$`) // without wildcards

// path returns the IAM path in a parameter, such as "/staff/", or otherwise if the parameter is empty.
func (c *call) path(param, otherwise string) (string, error) {
	path := cmp.Or(c.params.Get(param), otherwise)
	if !validPath.MatchString(path) {
		return "", invalid(param, path, "printable ASCII that begins and ends with a slash")
	}
	return path, nil
}

// integer returns a numeric parameter, which must be from low to high, or otherwise if the parameter is empty.
func (c *call) integer(param string, otherwise, low, high int) (int, error) {
	if c.params.Get(param) == "" {
		return otherwise, nil
	}
	n, err := strconv.Atoi(c.params.Get(param))
	if err != nil || n < low || n > high {
		return 0, invalid(param, c.params.Get(param), "from "+strconv.Itoa(low)+" to "+strconv.Itoa(high))
	}
	return n, nil
}

// setStatus applies the parameter Status, if there is one.
func (c *call) setStatus(disabled *bool) error {
	switch status := c.params.Get("Status"); status {
	case iamapi.Active, iamapi.Inactive:
		*disabled = status == iamapi.Inactive
	case "":
	default:
		return invalid("Status", status, "Active or Inactive")
	}
	return nil
}

func status(disabled bool) string {
	if disabled {
		return iamapi.Inactive
	}
	return iamapi.Active
}

func (c *call) now() time.Time { return c.host.Clock.Now().UTC().Truncate(time.Millisecond) }

// newID returns an access key, or the ID of a record. It has 80 random bits.
func newID(prefix string) string { return prefix + rand.Text()[:iamapi.KeyLength-len(prefix)] }

// newSecret returns a secret access key with 200 random bits.
func newSecret() string { return strings.ToLower(rand.Text()[:20] + rand.Text()[:20]) }
