package usercmd

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"apus/impl/s3/iamapi"
)

// readBuckets returns a user's buckets. foreign is true if their policy is not one that iamapi.GrantsPolicy returns.
func (s *session) readBuckets(ctx context.Context, user string) (grants []iamapi.Grant, foreign bool, err error) {
	r, err := s.client.Call(ctx, "GetUserPolicy", "UserName", user, "PolicyName", iamapi.BucketsPolicyName)
	if iamapi.HasCode(err, "NoSuchEntity") {
		return []iamapi.Grant{}, false, nil
	} else if err != nil {
		return nil, false, err
	}
	grants, ok := r.PolicyDocument.Grants()
	return grants, !ok, nil
}

// changeBuckets grants or revokes the entries of --bucket. It repeats the change if another one has come between its read and its write.
func (s *session) changeBuckets(ctx context.Context, user string, grant bool) error {
	for len(s.buckets) > 0 {
		if err := s.tryBuckets(ctx, user, grant); !iamapi.HasCode(err, "ConcurrentModification") {
			return err
		}
	}
	return nil
}

func (s *session) tryBuckets(ctx context.Context, user string, grant bool) error {
	grants, foreign, err := s.readBuckets(ctx, user)
	if err != nil {
		return err
	} else if foreign {
		return fmt.Errorf("another tool has written the policy %q of the user %s; change it there, or revoke it with --policy %[1]s", iamapi.BucketsPolicyName, user)
	}
	var old iamapi.Document
	if len(grants) > 0 {
		old = iamapi.GrantsPolicy(grants)
	}
	for _, entry := range s.buckets {
		before := len(grants)
		if grants = slices.DeleteFunc(grants, func(g iamapi.Grant) bool { return g.Bucket == entry }); grant {
			grants = append(grants, iamapi.Grant{Bucket: entry, ReadOnly: s.readOnly})
		} else if len(grants) == before {
			return fmt.Errorf(`the user %s has not been granted the bucket %q; "apus user show %[1]s" lists its rights`, user, entry)
		}
	}
	if len(grants) == 0 {
		_, err = s.client.Call(ctx, "DeleteUserPolicy", "UserName", user, "PolicyName", iamapi.BucketsPolicyName, "IfDigest", old.Digest())
	} else {
		_, err = s.client.Call(ctx, "PutUserPolicy", "UserName", user, "PolicyName", iamapi.BucketsPolicyName, "IfDigest", old.Digest(), "PolicyDocument", string(iamapi.GrantsPolicy(grants)))
	}
	return err
}

func policyName(file string) string {
	return strings.TrimSuffix(filepath.Base(file), filepath.Ext(file))
}

func readPolicy(file string) (string, error) {
	const maxPolicy = 1 << 20
	f, err := os.Open(file)
	if err != nil {
		return "", usagef("--file: %v; name a file with a JSON policy", err)
	}
	defer f.Close() // only read from
	if text, err := io.ReadAll(io.LimitReader(f, maxPolicy)); err == nil && json.Valid(text) {
		return string(text), nil
	}
	return "", usagef("--file is %q, which is not a JSON document; name a file with a policy", file)
}

func (s *session) checkRights() error {
	if len(s.policies)+len(s.buckets)+len(s.files) == 0 {
		return usagef("no rights are named; add --policy, --bucket or --file")
	} else if i := slices.IndexFunc(s.files, func(file string) bool { return policyName(file) == iamapi.BucketsPolicyName }); i >= 0 {
		return usagef("--file is %q, but --bucket uses the policy of that name; rename the file", s.files[i])
	}
	return nil
}

func (s *session) grant(ctx context.Context, args []string) (report, error) {
	if err := s.checkRights(); err != nil {
		return report{}, err
	}
	var steps [][]string // each an action with its parameters
	for _, file := range s.files {
		text, err := readPolicy(file)
		if err != nil {
			return report{}, err
		}
		steps = append(steps, []string{"PutUserPolicy", "PolicyName", policyName(file), "PolicyDocument", text})
	}
	for _, name := range s.policies {
		steps = append(steps, []string{"AttachUserPolicy", "PolicyArn", iamapi.PolicyARN(name)})
	}
	for _, step := range steps {
		if _, err := s.client.Call(ctx, step[0], append(step[1:], "UserName", args[0])...); err != nil {
			return report{}, err
		}
	}
	if err := s.changeBuckets(ctx, args[0], true); err != nil {
		return report{}, err
	}
	return s.showUser(ctx, args)
}

func (s *session) revoke(ctx context.Context, args []string) (report, error) {
	if err := s.checkRights(); err != nil {
		return report{}, err
	}
	deleteInline := func(name string) error {
		_, err := s.client.Call(ctx, "DeleteUserPolicy", "UserName", args[0], "PolicyName", name)
		return err
	}
	for _, file := range s.files {
		if err := deleteInline(policyName(file)); err != nil {
			return report{}, err
		}
	}
	for _, name := range s.policies {
		detach := func(arn string) error {
			_, err := s.client.Call(ctx, "DetachUserPolicy", "UserName", args[0], "PolicyArn", arn)
			return err
		}
		// "apus user show" lists inline policies too, and the account's own may have the short name of a ready-made one.
		err := detach(iamapi.PolicyARN(name))
		if iamapi.HasCode(err, "NoSuchEntity") && (deleteInline(name) == nil || detach(iamapi.ARN{Kind: "policy", Name: name}.String()) == nil) {
			continue
		} else if err != nil {
			return report{}, err
		}
	}
	if err := s.changeBuckets(ctx, args[0], false); err != nil {
		return report{}, err
	}
	return s.showUser(ctx, args)
}
