package mc

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"slices"
	"strings"

	"apus/impl/client/s3"
	"apus/impl/lib/textfile"
	"apus/impl/s3/anonymous"
)

func (s *session) makeBuckets(ctx context.Context, args []string) error {
	for _, arg := range args {
		t, err := s.bucket(ctx, arg)
		if err == nil {
			err = s.makeBucket(ctx, t)
		}
		if err != nil {
			return err
		}
		s.report(fields{"bucket": arg}, "Bucket created successfully `%s`.", arg)
	}
	return nil
}

// makeBucket creates a bucket and, if the target has a key, an empty object that stands for a directory.
func (s *session) makeBucket(ctx context.Context, t target) error {
	bucket := t.at("")
	if _, err := t.s3.Head(ctx, s3.Version{}); err != nil {
		header := http.Header{}
		if s.locks {
			header.Set("X-Amz-Bucket-Object-Lock-Enabled", "true")
		}
		if err := t.s3.Create(ctx, header); err != nil {
			return bucket.explain(err)
		}
	} else if !s.mayExist && t.key == "" {
		return fmt.Errorf("the bucket %s exists already; --ignore-existing accepts that", t)
	}
	if s.versioned {
		if err := t.s3.SetVersioning(ctx, "Enabled"); err != nil {
			return bucket.explain(err)
		}
	}
	if t.key == "" {
		return nil
	}
	return t.at(asDirectory(t.key)).upload(ctx, nil, 0, "")
}

func versioning(status string) func(*session, context.Context, []string) error {
	return func(s *session, ctx context.Context, args []string) error {
		t, err := s.bucket(ctx, args[0])
		if err == nil && t.key != "" {
			err = usagef("%q is not a bucket; versioning applies to all its keys", args[0])
		}
		if err == nil {
			err = t.explain(t.s3.SetVersioning(ctx, status))
		}
		if err == nil {
			s.report(nil, "%s versioning is %s", args[0], strings.ToLower(status))
		}
		return err
	}
}

// setAnonymous replaces the policy of a bucket, or the part of it for one prefix.
func (s *session) setAnonymous(ctx context.Context, args []string) error {
	access := args[0]
	if !slices.Contains([]string{"none", "private", "download", "upload", "public"}, access) {
		return usagef("anonymous access should be none, download, upload or public; was %q", access)
	}
	t, err := s.bucket(ctx, args[1])
	if err != nil {
		return err
	}
	var p anonymous.Policy
	bucket, prefix := t.at(""), strings.TrimSuffix(t.key, "*")
	if strings.ContainsAny(prefix, "*?$") {
		return usagef("the prefix %q has *, ? or $, which would match other keys in a policy; choose another", prefix)
	} else if prefix != "" {
		text, err := bucket.setting(ctx, "policy")
		if err == nil {
			err = json.Unmarshal(text, &p)
		}
		if err != nil && !s3.HasCode(err, "NoSuchBucketPolicy") {
			return err
		}
	}
	read, write := access == "download" || access == "public", access == "upload" || access == "public"
	p.Grant(t.bucket, prefix, read, write)
	if open, ok := p.Overlap(t.bucket, prefix); ok && !read && !write {
		return fmt.Errorf("%s would stay open through the access to %s; set that to none", t, t.at(open))
	} else if len(p.Statement) == 0 {
		err = bucket.setSetting(ctx, "policy", nil)
	} else {
		err = bucket.setSetting(ctx, "policy", p.Encode())
	}
	if err == nil {
		s.report(nil, "Access permission for `%s` is set to `%s`", args[1], access)
	}
	return err
}

func (s *session) setPolicyFile(ctx context.Context, args []string) error {
	text, err := readFile(args[0])
	if err != nil {
		return err
	}
	t, err := s.wholeBucket(ctx, args[1])
	if err == nil {
		err = t.setSetting(ctx, "policy", text)
	}
	if err == nil {
		s.report(fields{"bucket": args[1]}, "Access permission for `%s` is set from `%s`", args[1], args[0])
	}
	return err
}

// readFile reads a text file, whichever editor has saved it.
func readFile(name string) ([]byte, error) {
	raw, err := os.ReadFile(name)
	if err != nil {
		return nil, err
	}
	text, err := textfile.Decode(string(raw))
	if err != nil {
		return nil, fmt.Errorf("%s %w", name, err)
	}
	return []byte(text), nil
}

func (s *session) showBucketPolicy(ctx context.Context, args []string) error {
	t, err := s.wholeBucket(ctx, args[0])
	if err != nil {
		return err
	}
	text, err := t.setting(ctx, "policy")
	if s3.HasCode(err, "NoSuchBucketPolicy") {
		text, err = []byte("{}"), nil
	}
	if err == nil {
		s.show(fields{"bucket": args[0], "anonymous": json.RawMessage(text)}, "%s", text)
	}
	return err
}
