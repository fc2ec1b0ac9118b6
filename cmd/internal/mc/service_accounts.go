package mc

import (
	"cmp"
	"context"
	"crypto/rand"
	"fmt"
	"slices"

	"github.com/spf13/pflag"

	"apus/impl/client/iamclient"
	"apus/impl/s3/iamapi"
)

// A service account of an IAM user is its second key. The server's first user is not in IAM, so each of its service accounts is a
// user with serviceAccountPath, whose name is the access key.

const serviceAccountPath = "/svcacct/"

// keyOptions are the flags of "mc admin user svcacct add".
type keyOptions struct {
	access, secret string
	policy         *string // nil without the flag
}

func (s *session) keyFlags(f *pflag.FlagSet) {
	f.StringVar(&s.key.access, "access-key", "", "")
	f.StringVar(&s.key.secret, "secret-key", "", "")
	f.Func("policy", "", func(name string) error { s.key.policy = &name; return nil })
	for _, name := range []string{"name", "description"} { // they have no effect on access
		f.String(name, "", "")
	}
}

func (s *session) addServiceAccount(ctx context.Context, args []string) error {
	parent, key, secret := args[1], cmp.Or(s.key.access, rand.Text()[:20]), cmp.Or(s.key.secret, rand.Text())
	if err := checkKey(key, secret); err != nil {
		return err
	}
	c, err := s.iam(ctx, args[0])
	if err != nil {
		return err
	}
	holder, err := getUser(ctx, c, parent)
	switch {
	case parent == c.Credentials.AccessKeyID && (iamapi.HasCode(err, "NoSuchEntity") || parent == iamapi.Root):
		err = s.putServiceUser(ctx, c, key, secret)
	case err == nil && s.key.policy != nil:
		err = usagef(`a key of %s has all rights of that user; for fewer, add another user with "mc admin user add"`, parent)
	case err == nil:
		err = setKey(ctx, c, holder.UserName, key, secret, slices.Contains(holder.Keys, key))
	}
	if err == nil {
		s.show(fields{"accessKey": key, "secretKey": secret, "accountStatus": "enabled"}, "Access Key: %s\nSecret Key: %s\nExpiration: no-expiry", key, secret)
	}
	return err
}

func getUser(ctx context.Context, c *iamclient.Client, name string) (*iamapi.Entity, error) {
	if name == "" { // IAM would take it for the caller
		return nil, usagef("the name of the user is empty")
	}
	r, err := c.Call(ctx, "GetUser", "UserName", name)
	if err != nil {
		return nil, err
	}
	return cmp.Or(r.User, &iamapi.Entity{}), nil
}

// putServiceUser creates or changes the user for a service account of the first user. Its one policy is that of --policy.
// Without that flag, an existing one keeps its policy, and a new one may do everything.
func (s *session) putServiceUser(ctx context.Context, c *iamclient.Client, key, secret string) (err error) {
	text := []byte(`{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Action":"*","Resource":"*"}]}`)
	if s.key.policy != nil {
		if text, err = readFile(*s.key.policy); err != nil {
			return fmt.Errorf("--policy %q: %w", *s.key.policy, err)
		}
	}
	if _, err = c.Call(ctx, "CreateUser", "UserName", key, "Path", serviceAccountPath); err == nil {
		defer func() {
			if err != nil {
				_, _ = c.Call(ctx, "DeleteUser", "UserName", key, "Force", "true") // the first error says more
			}
		}()
	} else if !iamapi.HasCode(err, "EntityAlreadyExists") {
		return err
	}
	user, err := getUser(ctx, c, key)
	if err != nil {
		return err
	} else if user.Path != serviceAccountPath {
		return fmt.Errorf("%s is the name of a user; choose another access key", key)
	}
	if s.key.policy != nil || len(user.PolicyNames) == 0 {
		if _, err := c.Call(ctx, "PutUserPolicy", "UserName", key, "PolicyName", "svcacct", "PolicyDocument", cmp.Or(string(text), iamclient.Blank)); err != nil {
			return err
		}
	}
	return setKey(ctx, c, key, key, secret, slices.Contains(user.Keys, key))
}

func (s *session) showServiceAccount(ctx context.Context, args []string) error {
	c, users, err := s.users(ctx, args[0])
	for _, u := range users {
		if parent := u.UserName; slices.Contains(u.Keys, args[1]) && (parent != args[1] || u.Path == serviceAccountPath) {
			if u.Path == serviceAccountPath {
				parent = c.Credentials.AccessKeyID
			}
			s.show(fields{"accessKey": args[1], "parentUser": parent}, "AccessKey: %s\nParentUser: %s", args[1], parent)
			return nil
		}
	}
	return cmp.Or(err, fmt.Errorf("there is no service account %q", args[1]))
}
