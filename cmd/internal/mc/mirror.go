package mc

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/spf13/pflag"

	"apus/impl/client/s3"
)

func (s *session) mirrorFlags(f *pflag.FlagSet) {
	f.BoolVar(&s.overwrite, "overwrite", false, "")
	f.BoolVar(&s.remove, "remove", false, "")
}

// tree is a local directory, or a bucket or a directory in it.
type tree struct {
	target
	isRemote bool
	operand  string
}

func (s *session) tree(ctx context.Context, operand string) (tree, error) {
	t, isRemote, err := s.parse(ctx, operand)
	if err == nil && isRemote && t.bucket == "" {
		err = usagef("%q names no bucket; use ALIAS/BUCKET", operand)
	}
	return tree{t.at(asDirectory(t.key)), isRemote, operand}, err
}

// list returns the files or objects by their names below the tree, and the names of what is neither, such as a link to a directory.
func (t tree) list(ctx context.Context) (all map[string]s3.Item, others []string, err error) {
	all = map[string]s3.Item{}
	if t.isRemote {
		return all, nil, t.walk(ctx, true, func(e s3.Item) error {
			if !strings.HasSuffix(e.Key, "/") {
				all[strings.TrimPrefix(e.Key, t.key)] = e
			}
			return nil
		})
	}
	if info, err := os.Stat(t.operand); err != nil || !info.IsDir() {
		return nil, nil, fmt.Errorf("%q is not a directory; check its name: %w", t.operand, cmp.Or(err, fs.ErrInvalid))
	}
	dir := os.DirFS(t.operand)
	err = fs.WalkDir(dir, ".", func(name string, e fs.DirEntry, err error) error {
		if err != nil || e.IsDir() {
			return err
		} else if info, err := fs.Stat(dir, name); err == nil && info.Mode().IsRegular() { // it follows a link
			all[name] = s3.Item{Size: info.Size(), LastModified: info.ModTime()}
		} else {
			others = append(others, name)
		}
		return nil
	})
	if err != nil {
		return nil, nil, fmt.Errorf("the directory %s: %w", t.operand, err)
	}
	return all, others, nil
}

// listTarget is like list, but first creates a missing bucket or directory.
func (t tree) listTarget(ctx context.Context, s *session) (map[string]s3.Item, error) {
	all, _, err := t.list(ctx)
	if s3.HasCode(err, "NoSuchBucket") || errors.Is(err, fs.ErrNotExist) {
		return nil, t.create(ctx, s)
	}
	return all, err
}

// checkMirror refuses what would make a mirror remove or replace its own source or copies.
func checkMirror(from, to tree, names []string) error {
	if from.isRemote && from.key != "" && len(names) == 0 { // a misspelled prefix lists as empty
		return fmt.Errorf("%s is not a folder with objects; check its name", from.operand)
	}
	if from.isRemote && to.isRemote && from.bucket == to.bucket && from.URL == to.URL && (strings.HasPrefix(from.key, to.key) || strings.HasPrefix(to.key, from.key)) {
		return usagef("%s and %s overlap; mirror to another folder", from.operand, to.operand)
	}
	for _, name := range names {
		if !to.isRemote && !fs.ValidPath(name) {
			return fmt.Errorf("the key %q cannot be the name of a file; rename that object, or mirror other folders", from.key+name)
		}
	}
	return nil
}

func (t tree) create(ctx context.Context, s *session) error {
	if t.isRemote {
		s.mayExist = true
		return s.makeBucket(ctx, t.at(""))
	}
	return os.MkdirAll(t.operand, 0o755)
}

func (t tree) source(ctx context.Context, name string) source {
	if t.isRemote {
		return t.at(t.key+name).source(ctx, name)
	}
	return fileSource(filepath.Join(t.operand, name), name)
}

func (t tree) delete(ctx context.Context, name string) error {
	if !t.isRemote {
		return os.Remove(filepath.Join(t.operand, name))
	}
	object := t.at(t.key + name)
	return object.explain(t.s3.Delete(ctx, s3.Version{Key: object.key}, nil))
}

// mirror copies what the target lacks. A file differs if it has another size, or is from a later second than its copy.
func (s *session) mirror(ctx context.Context, args []string) error {
	from, errFrom := s.tree(ctx, args[0])
	to, errTo := s.tree(ctx, args[1])
	if err := errors.Join(errFrom, errTo); err != nil {
		return err
	} else if !from.isRemote && !to.isRemote {
		return usagef(`neither %q nor %q begins with an alias; use "local", or run "mc alias set" first`, args[0], args[1])
	}
	want, skipped, err := from.list(ctx)
	names := slices.Sorted(maps.Keys(want))
	if err = cmp.Or(err, checkMirror(from, to, names)); err != nil {
		return err
	}
	have, err := to.listTarget(ctx, s)
	if err != nil {
		return err
	}
	for _, name := range skipped {
		s.report(fields{"status": "skipped", "key": name}, "Skipped `%s`, which is not a file.", name)
		maps.DeleteFunc(have, func(other string, _ s3.Item) bool { return strings.HasPrefix(other+"/", name+"/") }) // so that it is not removed
	}
	for _, name := range names {
		old, exists := have[name]
		switch differs := old.Size != want[name].Size || want[name].LastModified.Truncate(time.Second).After(old.LastModified); {
		case exists && !differs:
		case exists && !s.overwrite:
			s.report(fields{"status": "skipped", "key": name}, "Skipped `%s`, which differs; --overwrite replaces it.", name)
		default:
			if err := s.store(ctx, from.source(ctx, name), to, true); err != nil {
				return err
			}
		}
	}
	for _, name := range slices.Sorted(maps.Keys(have)) {
		if _, wanted := want[name]; s.remove && !wanted {
			if err := to.delete(ctx, name); err != nil {
				return err
			}
			s.report(fields{"key": name}, "Removed `%s`.", name)
		}
	}
	return nil
}
