package mc

import (
	"cmp"
	"context"
	"encoding/json"
	"slices"
	"strings"

	"apus/impl/client/iamclient"
	"apus/impl/s3/iamapi"
)

// This file has the commands of "mc admin" that only read.

// builtInPolicies holds MinIO's names of the ready-made policies.
var builtInPolicies = []string{"consoleAdmin", "readonly", "readwrite"}

// policyNames returns the policies of a user as MinIO names them.
func policyNames(u iamapi.Entity) string {
	var names []string
	for _, name := range u.PolicyNames {
		for _, short := range builtInPolicies {
			if iamapi.PolicyARN(short) == iamapi.BuiltIn+name {
				name = short
			}
		}
		names = append(names, name)
	}
	return strings.Join(names, ",")
}

func userStatus(u iamapi.Entity) string {
	return map[bool]string{true: "enabled", false: "disabled"}[u.Status == iamapi.Active]
}

func userFields(u iamapi.Entity) fields {
	all := fields{"accessKey": u.UserName, "userStatus": userStatus(u)}
	if len(u.PolicyNames) > 0 {
		all["policyName"] = policyNames(u)
	}
	var groups []fields
	for _, name := range u.GroupNames {
		groups = append(groups, fields{"name": name})
		all["memberOf"] = groups
	}
	return all
}

func (s *session) showUser(ctx context.Context, args []string) error {
	c, err := s.iam(ctx, args[0])
	if err != nil {
		return err
	}
	u, err := getUser(ctx, c, args[1])
	if err == nil {
		s.show(userFields(*u), "AccessKey: %s\nStatus: %s\nPolicyName: %s\nMemberOf: %v", u.UserName, userStatus(*u), policyNames(*u), u.GroupNames)
	}
	return err
}

func (s *session) users(ctx context.Context, alias string) (c *iamclient.Client, all []iamapi.Entity, err error) {
	if c, err = s.iam(ctx, alias); err == nil {
		err = c.Pages(ctx, "ListUsers", func(r *iamapi.Result) { all = append(all, r.Users.All()...) })
	}
	return c, all, err
}

func (s *session) listUsers(ctx context.Context, args []string) error {
	_, users, err := s.users(ctx, args[0])
	for _, u := range users {
		if u.Path != serviceAccountPath {
			s.show(userFields(u), "%-9s  %-20s  %s", userStatus(u), u.UserName, policyNames(u))
		}
	}
	return err
}

func (s *session) showPolicy(ctx context.Context, args []string) error {
	c, err := s.iam(ctx, args[0])
	if err != nil {
		return err
	}
	r, err := c.Call(ctx, "GetPolicyVersion", "PolicyArn", ownPolicy(args[1]))
	switch {
	case !iamapi.HasCode(err, "NoSuchEntity"):
	case args[1] == "writeonly":
		r, err = &iamapi.Result{PolicyVersion: &iamapi.PolicyVersion{Document: writeOnly}}, nil
	default:
		r, err = c.Call(ctx, "GetPolicyVersion", "PolicyArn", iamapi.PolicyARN(args[1]))
	}
	if err != nil {
		return err
	}
	info := fields{"PolicyName": args[1], "Policy": json.RawMessage(cmp.Or(r.PolicyVersion, &iamapi.PolicyVersion{}).Document)}
	text, err := json.MarshalIndent(info, "", " ")
	if err == nil {
		s.show(fields{"policy": args[1], "policyInfo": info}, "%s", text)
	}
	return err
}

func (s *session) listPolicies(ctx context.Context, args []string) error {
	c, err := s.iam(ctx, args[0])
	if err != nil {
		return err
	}
	names := append([]string{"writeonly"}, builtInPolicies...)
	err = c.Pages(ctx, "ListPolicies", func(r *iamapi.Result) {
		for _, p := range r.Policies.All() {
			names = append(names, p.PolicyName)
		}
	}, "Scope", "Local")
	if err != nil {
		return err
	}
	slices.Sort(names)
	for _, name := range slices.Compact(names) {
		s.show(fields{"policy": name}, "%s", name)
	}
	return nil
}

// showServer shows that a server responds, and the usage of the account.
func (s *session) showServer(ctx context.Context, args []string) error {
	c, err := s.iam(ctx, args[0])
	if err != nil {
		return err
	}
	r, err := c.Call(ctx, "GetAccount")
	if err != nil {
		return err
	}
	a := cmp.Or(r.AccountDetails, &iamapi.Account{})
	_, address, _ := strings.Cut(c.Endpoint, "://")
	s.show(fields{"info": fields{
		"mode": "online", "buckets": fields{"count": a.Buckets}, "objects": fields{"count": a.Objects}, "usage": fields{"size": a.Bytes},
		"servers": []fields{{"endpoint": address, "state": "online"}},
	}}, "%s is online\n%s Used, %d Buckets, %d Objects", address, size(a.Bytes), a.Buckets, a.Objects)
	return nil
}
