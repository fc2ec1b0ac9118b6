package mc

import (
	"context"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"slices"
	"strings"

	"apus/impl/lib/textfile"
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
	bucket, create := t.at(""), request{method: http.MethodPut}
	if s.locks {
		create.header = http.Header{"X-Amz-Bucket-Object-Lock-Enabled": {"true"}}
	}
	_, err := bucket.call(ctx, request{method: http.MethodHead}, nil)
	if err != nil {
		_, err = bucket.call(ctx, create, nil)
	} else if !s.mayExist && t.key == "" {
		return fmt.Errorf("the bucket %s exists already; --ignore-existing accepts that", t)
	}
	if err == nil && s.versioned {
		err = bucket.setVersioning(ctx, "Enabled")
	}
	if err == nil && t.key != "" {
		_, err = t.at(asDirectory(t.key)).call(ctx, request{method: http.MethodPut}, nil)
	}
	return err
}

func versioning(status string) func(*session, context.Context, []string) error {
	return func(s *session, ctx context.Context, args []string) error {
		t, err := s.bucket(ctx, args[0])
		if err == nil && t.key != "" {
			err = usagef("%q is not a bucket; versioning applies to all its keys", args[0])
		}
		if err == nil {
			err = t.setVersioning(ctx, status)
		}
		if err == nil {
			s.report(nil, "%s versioning is %s", args[0], strings.ToLower(status))
		}
		return err
	}
}

func (t target) setVersioning(ctx context.Context, status string) error {
	body := "<VersioningConfiguration><Status>" + status + "</Status></VersioningConfiguration>"
	_, err := t.call(ctx, request{method: http.MethodPut, subresource: "versioning"}, []byte(body))
	return err
}

// Policy is a bucket policy.
type Policy struct {
	Statement []map[string]any
	Version   string
}

// Grant lets everyone read or write the keys with a prefix. It replaces an earlier grant for that prefix.
func (p *Policy) Grant(bucket, prefix string, read, write bool) {
	type object = map[string]any
	id := "mc" + hex.EncodeToString([]byte(prefix)) + "x"
	p.Version = "2012-10-17"
	p.Statement = slices.DeleteFunc(p.Statement, func(s object) bool { return strings.HasPrefix(fmt.Sprint(s["Sid"]), id) })
	allow := func(resource string, actions ...string) object {
		s := object{"Effect": "Allow", "Principal": object{"AWS": []string{"*"}}, "Action": actions, "Resource": []string{"arn:aws:s3:::" + resource}}
		if prefix != "" {
			s["Sid"] = id + map[bool]string{true: "Bucket", false: "Objects"}[resource == bucket]
		}
		p.Statement = append(p.Statement, s)
		return s
	}
	var onBucket, onObjects []string
	if read {
		onBucket, onObjects = append(onBucket, "s3:ListBucket"), append(onObjects, "s3:GetObject")
	}
	if write {
		onObjects = append(onObjects, "s3:PutObject", "s3:DeleteObject", "s3:AbortMultipartUpload", "s3:ListMultipartUploadParts")
	}
	switch {
	case !read && !write:
		return
	case prefix == "" && write:
		onBucket = append(onBucket, "s3:ListBucketMultipartUploads")
		fallthrough
	case prefix == "":
		allow(bucket, append([]string{"s3:GetBucketLocation"}, onBucket...)...)
	case read:
		allow(bucket, onBucket...)["Condition"] = object{"StringLike": object{"s3:prefix": []string{prefix + "*"}}}
	}
	allow(bucket+"/"+prefix+"*", onObjects...)
}

// overlap returns a prefix for which the policy allows something, and that has keys in common with another.
func (p *Policy) overlap(bucket, prefix string) (other string, found bool) {
	for _, s := range p.Statement {
		resources, _ := s["Resource"].([]any)
		for _, r := range append(resources, s["Resource"]) {
			other, ok := strings.CutPrefix(fmt.Sprint(r), "arn:aws:s3:::"+bucket+"/")
			if other = strings.TrimSuffix(other, "*"); ok && s["Effect"] == "Allow" && (strings.HasPrefix(other, prefix) || strings.HasPrefix(prefix, other)) {
				return other, true
			}
		}
	}
	return "", false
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
	var p Policy
	bucket, prefix := t.at(""), strings.TrimSuffix(t.key, "*")
	if strings.ContainsAny(prefix, "*?$") {
		return usagef("the prefix %q has *, ? or $, which would match other keys in a policy; choose another", prefix)
	} else if prefix != "" {
		text, err := bucket.call(ctx, request{method: http.MethodGet, subresource: "policy"}, nil)
		if err == nil {
			err = json.Unmarshal(text, &p)
		}
		if err != nil && !hasCode(err, "NoSuchBucketPolicy") {
			return err
		}
	}
	read, write := access == "download" || access == "public", access == "upload" || access == "public"
	p.Grant(t.bucket, prefix, read, write)
	if open, ok := p.overlap(t.bucket, prefix); ok && !read && !write {
		return fmt.Errorf("%s would stay open through the access to %s; set that to none", t, t.at(open))
	} else if len(p.Statement) == 0 {
		_, err = bucket.call(ctx, request{method: http.MethodDelete, subresource: "policy"}, nil)
	} else {
		_, err = bucket.call(ctx, request{method: http.MethodPut, subresource: "policy"}, p.Encode())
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
		_, err = t.call(ctx, request{method: http.MethodPut, subresource: "policy"}, text)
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
	text, err := t.call(ctx, request{method: http.MethodGet, subresource: "policy"}, nil)
	if hasCode(err, "NoSuchBucketPolicy") {
		text, err = []byte("{}"), nil
	}
	if err == nil {
		s.show(fields{"bucket": args[0], "anonymous": json.RawMessage(text)}, "%s", text)
	}
	return err
}

// Encode returns the policy in JSON.
func (p *Policy) Encode() []byte {
	text, _ := json.Marshal(p) // it holds only values that JSON has
	return text
}
