package mc

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/pflag"

	"apus/impl/client/s3"
)

func (s *session) removalFlags(f *pflag.FlagSet) {
	f.BoolVar(&s.force, "force", false, "")
	f.BoolVar(&s.versions, "versions", false, "")
	f.Bool("dangerous", false, "") // it concerns all buckets at once, which no operand can name here
}

func (s *session) removeObjects(ctx context.Context, args []string) error {
	if (s.recursive || s.versions) && !s.force {
		return usagef("--recursive and --versions cannot be undone; confirm them with --force")
	}
	for _, arg := range args {
		t, err := s.bucket(ctx, arg)
		if err != nil {
			return err
		} else if t.key == "" && !s.recursive {
			return usagef(`%q is a bucket; --recursive --force removes its objects, and "mc rb" the bucket`, arg)
		}
		if n, err := s.removeAll(ctx, t); err != nil {
			return err
		} else if n == 0 && !s.force {
			return fmt.Errorf("the object %s does not exist", t)
		}
	}
	return nil
}

// removeAll removes the target's key and, with --recursive, the keys in the directory of that name. It returns their number.
func (s *session) removeAll(ctx context.Context, t target) (int, error) {
	var found []s3.Version // all are listed first, because a deletion can change the rest of a listing
	for v, err := range t.s3.Entries(ctx, s.versions, t.key) {
		if err != nil {
			return 0, err
		} else if v.Key == t.key || s.recursive && strings.HasPrefix(v.Key, asDirectory(t.key)) {
			found = append(found, v)
		} else if !s.recursive {
			break
		}
	}
	for i := range found {
		v := found[len(found)-1-i] // oldest first, so that no deleted object appears again
		if err := t.s3.Delete(ctx, s3.Version{Key: v.Key, ID: v.ID}, nil); err != nil {
			return i, err
		}
		s.report(fields{"key": t.at(v.Key).String(), "versionID": v.ID}, "Removed `%s`.", t.at(v.Key))
	}
	return len(found), nil
}

func (s *session) removeBuckets(ctx context.Context, args []string) error {
	for _, arg := range args {
		t, err := s.wholeBucket(ctx, arg)
		if err == nil && s.force {
			// Without versioning, a version ID would need other rights, and escape a Deny of DeleteObject.
			status, _, unknown := t.s3.Versioning(ctx, nil)
			all := session{recursive: true, versions: status != "" || unknown != nil, quiet: true}
			if _, err = all.removeAll(ctx, t); s3.HasCode(err, "NoSuchBucket") {
				continue
			}
		}
		if err == nil {
			err = t.explain(t.s3.Remove(ctx))
		}
		if s3.HasCode(err, "BucketNotEmpty") && !s.force {
			return errors.Join(err, errors.New("--force removes its objects too"))
		} else if err != nil {
			return err
		}
		s.report(fields{"bucket": arg}, "Removed `%s` successfully.", arg)
	}
	return nil
}
