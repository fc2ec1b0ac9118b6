package mc

import (
	"context"
	"errors"
	"slices"
	"strings"

	"apus/impl/client/iamclient"
	"apus/impl/host/real"
	"apus/impl/lib/usertext"
	"apus/impl/s3/iamapi"
)

// This file has the commands of "mc admin" that change users, groups and policies. They use IAM, not MinIO's admin API. Each can be repeated.

func (s *session) iam(ctx context.Context, alias string) (*iamclient.Client, error) {
	t, err := s.remote(ctx, alias)
	if err == nil && t.bucket != "" {
		err = usagef("%q is not an alias; omit the bucket", alias)
	}
	keys := iamapi.Credentials{AccessKeyID: t.AccessKey, SecretAccessKey: t.SecretKey}
	return &iamclient.Client{Endpoint: t.URL, HTTP: t.client, Clock: real.Clock{}, Credentials: keys}, err
}

// addUser creates a user whose name is its access key, or changes its secret.
// It checks both first, so that a refused secret does not cost a user its key.
func (s *session) addUser(ctx context.Context, args []string) error {
	name, secret := args[1], args[2]
	if err := checkKey(name, secret); err != nil {
		return err
	}
	c, err := s.iam(ctx, args[0])
	if err != nil {
		return err
	}
	_, err = c.Call(ctx, "CreateUser", "UserName", name)
	var keys []string
	if iamapi.HasCode(err, "EntityAlreadyExists") {
		if r, failed := c.Call(ctx, "GetUser", "UserName", name); failed == nil && r.User != nil { // otherwise tempauth has the name
			keys, err = r.User.Keys, nil
		}
	}
	if err == nil {
		err = setKey(ctx, c, name, name, secret, slices.Contains(keys, name))
	}
	if err == nil {
		s.report(fields{"accessKey": name, "userStatus": "enabled"}, "Added user `%s` successfully.", name)
	}
	return err
}

func (s *session) removeUser(ctx context.Context, args []string) error {
	c, err := s.iam(ctx, args[0])
	if err == nil {
		_, err = c.Call(ctx, "DeleteUser", "UserName", args[1], "Force", "true")
	}
	if err == nil {
		s.report(fields{"accessKey": args[1]}, "Removed user `%s` successfully.", args[1])
	}
	return err
}

func checkKey(key, secret string) error {
	if !iamapi.ValidKey.MatchString(key) || iamapi.IsSessionKey(key) {
		return usagef("%q cannot be an access key%s; use 3 to 128 letters, digits and _+=.@-", key, usertext.Because(key, `[\w+=.@-]`))
	} else if !iamapi.ValidSecret.MatchString(secret) {
		return usagef("the secret key of %s cannot be used%s; use 8 to 128 printable ASCII characters without spaces", key, usertext.Because(secret, `[!-~]`))
	}
	return nil
}

// setKey leaves a key alone if it has the secret already, because clients may be using it.
func setKey(ctx context.Context, c *iamclient.Client, user, key, secret string, exists bool) error {
	if exists {
		r, err := c.Call(ctx, "ListAccessKeys", "UserName", user, "SecretDigest", iamapi.SecretDigest(key, secret))
		if err != nil || r.HasSecret() {
			return err
		} else if _, err := c.Call(ctx, "DeleteAccessKey", "UserName", user, "AccessKeyId", key); err != nil {
			return err
		}
	}
	_, err := c.Call(ctx, "CreateAccessKey", "UserName", user, "AccessKeyId", key, "SecretAccessKey", secret)
	return err
}

func ownPolicy(name string) string { return iamapi.ARN{Kind: "policy", Name: name}.String() }

func (s *session) createPolicy(ctx context.Context, args []string) error {
	text, err := readFile(args[2])
	if err != nil {
		return err
	}
	c, err := s.iam(ctx, args[0])
	if err != nil {
		return err
	}
	if _, err = c.Call(ctx, "CreatePolicy", "PolicyName", args[1], "PolicyDocument", string(text)); iamapi.HasCode(err, "EntityAlreadyExists") {
		_, err = c.Call(ctx, "CreatePolicyVersion", "PolicyArn", ownPolicy(args[1]), "PolicyDocument", string(text), "SetAsDefault", "true")
	}
	if err == nil {
		s.report(nil, "Created policy `%s` successfully.", args[1])
	}
	return err
}

const writeOnly = `{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Action":"s3:PutObject","Resource":"arn:aws:s3:::*"}]}`

// findPolicy returns the ARN of a policy. One that the account has created overrides MinIO's built-in policy of that name.
func findPolicy(ctx context.Context, c *iamclient.Client, name string) (string, error) {
	r, err := c.Call(ctx, "GetPolicy", "PolicyArn", ownPolicy(name))
	if iamapi.HasCode(err, "NoSuchEntity") {
		switch name {
		case "readonly", "readwrite", "consoleAdmin":
			return iamapi.PolicyARN(name), nil
		case "writeonly": // IAM has no such ready-made policy
			if r, err = c.Call(ctx, "CreatePolicy", "PolicyName", name, "PolicyDocument", writeOnly); iamapi.HasCode(err, "EntityAlreadyExists") {
				r, err = c.Call(ctx, "GetPolicy", "PolicyArn", ownPolicy(name))
			}
		}
	}
	if err != nil {
		return "", err
	} else if r.Policy == nil {
		return "", errors.New("the response has no policy; check that the server is apus")
	}
	return r.Policy.Arn, nil
}

// addGroup creates a group unless it exists, and adds users to it.
func (s *session) addGroup(ctx context.Context, args []string) error {
	c, err := s.iam(ctx, args[0])
	if err != nil {
		return err
	}
	if _, err := c.Call(ctx, "CreateGroup", "GroupName", args[1]); err != nil && !iamapi.HasCode(err, "EntityAlreadyExists") {
		return err
	}
	for _, user := range args[2:] {
		if _, err := c.Call(ctx, "AddUserToGroup", "GroupName", args[1], "UserName", user); err != nil {
			return err
		}
	}
	s.report(nil, "Added members `%s` to group `%s` successfully.", strings.Join(args[2:], ","), args[1])
	return nil
}

// holder is a user or a group. noun is its kind, as the names of actions spell it.
type holder struct{ noun, name string }

func (s *session) attachPolicies(ctx context.Context, args []string) error {
	if (s.user == "") == (s.group == "") {
		return usagef("name either a user with --user NAME, or a group with --group NAME")
	} else if s.group != "" {
		return s.attach(ctx, args[0], holder{"Group", s.group}, args[1:], false)
	}
	return s.attach(ctx, args[0], holder{"User", s.user}, args[1:], false)
}

func (s *session) setPolicies(ctx context.Context, args []string) error {
	kind, name, _ := strings.Cut(args[2], "=")
	noun := map[string]string{"user": "User", "group": "Group"}[kind]
	if noun == "" || name == "" {
		return usagef("%q names no user or group; use user=NAME or group=NAME", args[2])
	}
	return s.attach(ctx, args[0], holder{noun, name}, strings.Split(args[1], ","), true)
}

// attach attaches policies to a user or a group. With only, it detaches all others.
func (s *session) attach(ctx context.Context, alias string, to holder, names []string, only bool) error {
	c, err := s.iam(ctx, alias)
	if err != nil {
		return err
	}
	before, err := c.Call(ctx, "ListAttached"+to.noun+"Policies", to.noun+"Name", to.name)
	if err != nil {
		return err
	}
	arns := make([]string, len(names))
	for i, name := range names {
		if arns[i], err = findPolicy(ctx, c, name); err != nil {
			return err
		}
	}
	for _, arn := range arns {
		if _, err := c.Call(ctx, "Attach"+to.noun+"Policy", to.noun+"Name", to.name, "PolicyArn", arn); err != nil {
			return err
		}
	}
	for _, old := range before.AttachedPolicies.All() {
		if only && !slices.Contains(arns, old.PolicyArn) {
			if _, err := c.Call(ctx, "Detach"+to.noun+"Policy", to.noun+"Name", to.name, "PolicyArn", old.PolicyArn); err != nil {
				return err
			}
		}
	}
	s.report(nil, "Attached Policies: %v\nTo %s: %s", names, to.noun, to.name)
	return nil
}
