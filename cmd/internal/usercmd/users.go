package usercmd

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"apus/impl/client/iamclient"
	"apus/impl/s3/iamapi"
)

// change returns a command that performs one action on the user or account in its operand. param is the operand's parameter.
func change(name, done, param string, more ...string) action {
	return func(s *session, ctx context.Context, args []string) (report, error) {
		_, err := s.client.Call(ctx, name, append([]string{param, args[0]}, more...)...)
		noun := strings.ToLower(strings.TrimSuffix(param, "Name"))
		return report{map[string]string{param: args[0], "Result": done}, fmt.Sprintf("%s the %s %s.\n", done, noun, args[0])}, err
	}
}

func changeKey(name, done, status string) action {
	return func(s *session, ctx context.Context, args []string) (report, error) {
		_, err := s.client.Call(ctx, name, "UserName", args[0], "AccessKeyId", args[1], "Status", status)
		return report{map[string]string{"UserName": args[0], "AccessKeyId": args[1], "Result": done}, fmt.Sprintf("%s the key %s.\n", done, args[1])}, err
	}
}

// call is like Client.Call, but returns an error unless has finds the expected part in the result.
func (s *session) call(ctx context.Context, has func(*iamapi.Result) bool, name string, params ...string) (*iamapi.Result, error) {
	r, err := s.client.Call(ctx, name, params...)
	if err == nil && !has(r) {
		return nil, s.incomplete(name)
	}
	return r, err
}

func (s *session) incomplete(name string) error {
	return fmt.Errorf("the response to %s is incomplete; check that %s is a proxy of apus", name, s.client.Endpoint)
}

func (s *session) addUser(ctx context.Context, args []string) (report, error) {
	k, err := s.client.AddUser(ctx, iamclient.NewUser{Name: args[0], Policies: s.policies, Buckets: s.buckets, ReadOnly: s.readOnly, Expires: s.expires})
	if err != nil || k == nil {
		return report{}, cmp.Or(err, s.incomplete("CreateAccessKey"))
	}
	r := newKeyReport(k)
	if len(s.policies)+len(s.buckets) == 0 {
		r.text += "The user has no rights yet; give it some with \"apus user grant\".\n"
	}
	return r, nil
}

func (s *session) createKey(ctx context.Context, args []string) (report, error) {
	return s.newKey(ctx, "CreateAccessKey", "UserName", args[0], "Expiration", s.expires)
}

func (s *session) newKey(ctx context.Context, name string, params ...string) (report, error) {
	r, err := s.call(ctx, func(r *iamapi.Result) bool { return r.AccessKey != nil }, name, params...)
	if err != nil {
		return report{}, err
	}
	return newKeyReport(r.AccessKey), nil
}

func newKeyReport(k *iamapi.AccessKey) report {
	return report{k, row("user", k.UserName) + row("access key", k.AccessKeyID) + row("secret key", k.SecretAccessKey) +
		row("expires", cmp.Or(formatTime(k.Expiration), "never")) + "\nStore the secret key now; it cannot be shown again.\n"}
}

func (s *session) users(ctx context.Context) ([]iamapi.Entity, error) {
	users := []iamapi.Entity{}
	err := s.client.Pages(ctx, "ListUsers", func(r *iamapi.Result) { users = append(users, r.Users.All()...) })
	if err == nil && len(users) == 0 && s.client.Account != "" { // a mistyped account would look empty
		_, err = s.account(ctx)
	}
	return users, err
}

func (s *session) listUsers(ctx context.Context, _ []string) (report, error) {
	users, err := s.users(ctx)
	var text strings.Builder
	for _, u := range users {
		rights := slices.Clone(u.PolicyNames)
		for _, name := range u.GroupNames {
			rights = append(rights, "group "+name)
		}
		text.WriteString(row(u.UserName, u.Status, strings.Join(rights, ", "), strings.Join(u.Keys, ", ")))
	}
	return report{users, row("USER", "STATUS", "POLICIES", "KEYS") + text.String()}, err
}

func (s *session) showUser(ctx context.Context, args []string) (report, error) {
	r, err := s.call(ctx, func(r *iamapi.Result) bool { return r.User != nil }, "GetUser", "UserName", args[0])
	if err != nil {
		return report{}, err
	}
	u, grants := r.User, []iamapi.Grant{}
	text := row("user", u.UserName) + row("ARN", u.Arn) + row("status", u.Status) + row("created", formatTime(u.CreateDate)) +
		row("policies", strings.Join(u.PolicyNames, ", "))
	if len(u.GroupNames) > 0 {
		text += row("groups", strings.Join(u.GroupNames, ", "))
	}
	if slices.Contains(u.PolicyNames, iamapi.BucketsPolicyName) {
		if grants, _, err = s.readBuckets(ctx, args[0]); err != nil {
			return report{}, err
		}
	}
	for _, g := range grants {
		text += row("bucket", g.Bucket+map[bool]string{true: " (read-only)", false: " (read-write)"}[g.ReadOnly])
	}
	keys, err := s.listKeys(ctx, args)
	return report{map[string]any{"User": u, "Buckets": grants, "AccessKeys": keys.value}, text + "\n" + keys.text}, err
}

func (s *session) listKeys(ctx context.Context, names []string) (report, error) {
	all := len(names) == 0
	if all {
		users, err := s.users(ctx)
		if err != nil {
			return report{}, err
		}
		names = []string{iamapi.Root}
		for _, u := range users {
			names = append(names, u.UserName)
		}
	}
	keys := []iamapi.AccessKey{}
	for _, name := range names {
		switch r, err := s.client.Call(ctx, "ListAccessKeys", "UserName", name); {
		case err == nil:
			keys = append(keys, r.AccessKeyMetadata.All()...)
		case all && (iamapi.HasCode(err, "NoSuchEntity") || name == iamapi.Root && iamapi.HasCode(err, "AccessDenied")): // deleted meanwhile, or hidden
		default:
			return report{}, err
		}
	}
	var text strings.Builder
	for _, k := range keys {
		if k.Expiration != nil && k.Expiration.Before(time.Now()) {
			k.Status = "Expired"
		}
		text.WriteString(row(k.AccessKeyID, k.UserName, k.Status, formatTime(&k.CreateDate), cmp.Or(formatTime(k.Expiration), "never")))
	}
	return report{keys, row("KEY", "USER", "STATUS", "CREATED", "EXPIRES") + text.String()}, nil
}
