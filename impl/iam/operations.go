package iam

import (
	"context"
	"encoding/json"
	"fmt"
	"net/url"
	"slices"

	"apus/impl/iam/directory"
	"apus/impl/s3/accesspolicy"
	"apus/impl/s3/iamapi"
)

// Operations is a service with further actions, on the cluster itself. They are for reseller administrators, for the owners of
// one account, and for its IAM users and roles whose policies allow "apus:ACTION".
type Operations interface {
	Actions() []string
	// AdminAccount returns the name of that account, or "".
	AdminAccount() string
	// Run returns a result that JSON can encode, or an [*iamapi.Error]. by is the caller's ARN.
	Run(ctx context.Context, action string, params url.Values, by string) (any, error)
}

// AddOperations adds actions to the service. The daemon calls it before the first request.
func (s *Service) AddOperations(ops Operations) { s.operations = append(s.operations, ops) }

// may reports whether the caller's ownership or policies allow an action on a record, or on "*" if on is nil. A session
// without a role may do nothing, as in findAccount.
func (c *call) may(service, action string, on *directory.Record) bool {
	r := c.policyRequest(service, on, c.caller.Principal, nil)
	r.Action = action
	return c.ownDecision(r) == accesspolicy.Allow && (!c.caller.claims.isSession() || c.caller.claims.Role.ID != "")
}

// mayOperate reports whether the caller may perform an action of ops; [Operations] has the rule.
func (c *call) mayOperate(ops Operations, action string) bool {
	return c.caller.Reseller || c.swiftAccount(ops.AdminAccount(), "") == c.caller.Account && c.may("apus", action, nil)
}

// getCallerIdentity serves GetCallerIdentity. Beyond Amazon's fields, it returns extensions for the console. Actions
// has the listings and cluster operations that the caller may use, and KeyVersion changes when the caller's key is
// revoked or replaced.
func (c *call) getCallerIdentity() *result {
	out := &result{Account: c.accountName(c.caller.Account), Arn: c.caller.ARN(), UserID: c.caller.Principal.Key, Owner: c.caller.Owner, Reseller: c.caller.Reseller}
	out.KeyVersion = fmt.Sprint(c.caller.claims.KeyCreated, ".", c.caller.claims.KeyRevocations)
	if out.SwiftAccount = c.caller.Account; c.caller.claims.User.Kind == directory.Account && c.caller.claims.Role.ID == "" {
		out.UserID = out.Account // as at Amazon
	}
	for _, holders := range holderKinds {
		if action := "List" + holders.noun + "s"; c.may("iam", action, &directory.Record{Name: directory.Name{Kind: holders.Kind, Account: c.caller.Account, Name: "*"}}) {
			out.Actions = append(out.Actions, action)
		}
	}
	if c.caller.Rights != nil {
		r := c.policyRequest("iam", nil, c.caller.Principal, nil)
		if r.Action, r.ARN = "ListAccessKeys", out.Arn; !c.caller.claims.isSession() && c.ownDecision(r) == accesspolicy.Allow {
			out.Actions = append(out.Actions, r.Action)
		}
	}
	for _, ops := range c.operations {
		out.Actions = append(out.Actions, slices.DeleteFunc(ops.Actions(), func(action string) bool { return !c.mayOperate(ops, action) })...)
	}
	return out
}

// operate runs an action that IAM and STS lack, if one of the services from AddOperations has it. The result is that
// service's, in JSON.
func (c *call) operate() (*result, error) {
	all := c.operations
	i := slices.IndexFunc(all, func(ops Operations) bool { return slices.Contains(ops.Actions(), c.action) })
	if i < 0 {
		return nil, iamapi.Errorf("NotImplemented", "apus does not implement the action %.64q. It has users, groups, access keys, policies, roles and OIDC providers, "+
			"but no passwords or permissions boundaries.", c.action)
	} else if !c.mayOperate(all[i], c.action) {
		return nil, iamapi.Errorf("AccessDenied", "%s is not an administrator of the cluster.", c.caller.ARN())
	}
	out, err := all[i].Run(c.ctx, c.action, c.params, c.caller.ARN())
	if err != nil {
		return nil, err
	}
	text, err := json.Marshal(out)
	return &result{JSON: string(text)}, err
}
