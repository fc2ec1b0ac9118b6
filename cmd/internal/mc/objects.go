package mc

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"mime"
	"net/http"
	"os"
	"path"
	"path/filepath"
	"strings"

	"apus/impl/client/s3"
)

// asDirectory returns a key with a final slash, unless it is empty.
func asDirectory(key string) string {
	if key == "" || strings.HasSuffix(key, "/") {
		return key
	}
	return key + "/"
}

func (s *session) list(ctx context.Context, args []string) error {
	t, err := s.remote(ctx, args[0])
	if err != nil {
		return err
	}
	show := func(name string, e s3.Item) {
		kind := map[bool]string{true: "folder", false: "file"}[strings.HasSuffix(name, "/")]
		s.show(fields{"type": kind, "key": name, "size": e.Size, "lastModified": e.LastModified, "etag": e.ETag}, "[%s] %7s %s", e.LastModified.Format("2006-01-02 15:04:05 MST"), size(e.Size), name)
	}
	if t.bucket == "" {
		all, err := t.buckets(ctx)
		for _, e := range all {
			if !s.recursive {
				show(e.Key, e)
			} else if err == nil {
				bucket := t.inBucket(strings.TrimSuffix(e.Key, "/"))
				err = bucket.walk(ctx, true, func(o s3.Item) error { show(e.Key+o.Key, o); return nil })
			}
		}
		return err
	}
	// A key without a final slash means the directory of that name, if there is one.
	for _, prefix := range []string{asDirectory(t.key), t.key} {
		parent, _ := path.Split(prefix)
		found := false
		err := t.at(prefix).walk(ctx, s.recursive, func(e s3.Item) error {
			if found = true; e.Key != parent {
				show(strings.TrimPrefix(e.Key, parent), e)
			}
			return nil
		})
		if err != nil || found {
			return err
		}
	}
	return nil
}

// size formats a size as MinIO's mc does, because scripts read that output.
func size(bytes int64) string {
	n, units := float64(bytes), []string{"B", "KiB", "MiB", "GiB", "TiB"}
	for ; n >= 1000 && len(units) > 1; units = units[1:] {
		n /= 1024
	}
	return fmt.Sprintf("%.3g%s", n, units[0])
}

// source is a file or an object to copy.
type source struct {
	full string // as the user would name it
	name string // below the target, if that is a directory
	open func() (body io.ReadCloser, length int64, contentType string, err error)
}

func (s *session) copy(ctx context.Context, args []string) error {
	sources, to := args[:len(args)-1], args[len(args)-1]
	t, isRemote, err := s.parse(ctx, to)
	if err != nil {
		return err
	} else if isRemote && t.bucket == "" {
		return usagef("%q names no bucket; use ALIAS/BUCKET", to)
	}
	info, absent := os.Stat(to)
	isDir := s.recursive || len(sources) > 1 || strings.HasSuffix(to, "/") || isRemote && t.key == "" || !isRemote && absent == nil && info.IsDir()
	visit := func(from source) error { return s.store(ctx, from, tree{t, isRemote, to}, isDir) }
	for _, arg := range sources {
		from, ok, err := s.parse(ctx, arg)
		if err == nil && ok {
			err = s.visitObjects(ctx, from, visit)
		} else if err == nil && isRemote {
			err = s.visitFiles(arg, visit)
		} else if err == nil {
			err = usagef(`neither %q nor %q begins with an alias; use "local", or run "mc alias set" first`, arg, to)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// store copies a source into a directory, or else to the operand itself.
func (s *session) store(ctx context.Context, from source, to tree, isDir bool) error {
	body, length, contentType, err := from.open()
	if err != nil {
		return err
	}
	defer body.Close()
	switch {
	case to.isRemote && isDir:
		err = to.at(asDirectory(to.key)+from.name).upload(ctx, body, length, contentType)
	case to.isRemote:
		err = to.upload(ctx, body, length, contentType)
	case !isDir:
		err = download(to.operand, body)
	case !filepath.IsLocal(from.name):
		err = fmt.Errorf("%q would be written outside of %s; copy that object by itself", from.full, to.operand)
	default:
		err = download(filepath.Join(to.operand, from.name), body)
	}
	if err == nil {
		s.report(fields{"source": from.full, "target": to.operand, "size": length}, "`%s` -> `%s`", from.full, to.operand)
	}
	return err
}

func fileSource(full, name string) source {
	return source{full, name, func() (io.ReadCloser, int64, string, error) {
		info, err := os.Stat(full)
		if err != nil {
			return nil, 0, "", err
		} else if !info.Mode().IsRegular() {
			return nil, 0, "", fmt.Errorf("%s is not a regular file; --recursive copies a directory, but follows no link to one", full)
		}
		f, err := os.Open(full)
		return f, info.Size(), mime.TypeByExtension(filepath.Ext(full)), err
	}}
}

func (t target) source(ctx context.Context, name string) source {
	return source{t.String(), name, func() (io.ReadCloser, int64, string, error) {
		o, body, err := t.s3.Get(ctx, s3.Version{Key: t.key}, s3.Piece{})
		if err != nil {
			return nil, 0, "", t.explain(err)
		}
		return objectBody{body}, o.Size, o.Header.Get("Content-Type"), nil
	}}
}

// objectBody is the body of a download. Its errors do not name the request, as those of the S3 client do.
type objectBody struct{ io.ReadCloser }

func (b objectBody) Read(p []byte) (int, error) {
	n, err := b.ReadCloser.Read(p)
	if failed, ok := errors.AsType[*s3.RequestError](err); ok {
		return n, failed.Err
	}
	return n, err
}

// visitFiles visits a file, or those in a directory. Their names begin with the directory's own, unless it has a final slash.
func (s *session) visitFiles(root string, visit func(source) error) error {
	if info, err := os.Stat(root); err != nil || !info.IsDir() || !s.recursive {
		return visit(fileSource(root, filepath.Base(root)))
	}
	_, own := path.Split(root)
	if own == ".." {
		own = ""
	}
	return fs.WalkDir(os.DirFS(root), ".", func(name string, e fs.DirEntry, err error) error {
		if err != nil || e.IsDir() {
			return err
		}
		return visit(fileSource(filepath.Join(root, name), path.Join(own, name)))
	})
}

// visitObjects is like visitFiles, for a bucket.
func (s *session) visitObjects(ctx context.Context, t target, visit func(source) error) error {
	parent, _ := path.Split(t.key)
	if t.bucket == "" || t.key == parent && !s.recursive {
		return usagef("%s is not an object; --recursive copies those in a bucket", t)
	}
	var keys []string // all are listed first, because the copies may be among them
	if s.recursive {
		err := t.at(asDirectory(t.key)).walk(ctx, true, func(e s3.Item) error {
			if !strings.HasSuffix(e.Key, "/") {
				keys = append(keys, e.Key)
			}
			return nil
		})
		if err != nil {
			return err
		}
	}
	if len(keys) == 0 && t.key != "" { // it is one object, or else an error
		keys = []string{t.key}
	}
	for _, key := range keys {
		if err := visit(t.at(key).source(ctx, strings.TrimPrefix(key, parent))); err != nil {
			return err
		}
	}
	return nil
}

func (t target) upload(ctx context.Context, body io.Reader, length int64, contentType string) error {
	header := http.Header{}
	if contentType != "" {
		header.Set("Content-Type", contentType)
	}
	t.s3.FindRegion(ctx)
	return t.explain(t.s3.Put(ctx, t.key, header, body, length))
}

func download(name string, body io.Reader) error {
	if info, err := os.Stat(name); err == nil && !info.Mode().IsRegular() { // such as /dev/stdout
		f, err := os.OpenFile(name, os.O_WRONLY, 0)
		if err != nil {
			return err
		}
		_, err = io.Copy(f, body)
		return errors.Join(err, f.Close())
	} else if err := os.MkdirAll(filepath.Dir(name), 0o755); err != nil {
		return err
	}
	return replaceFile(name, 0o644, body)
}

// replaceFile gives a file new content, or leaves it as it was.
func replaceFile(name string, perm fs.FileMode, content io.Reader) error {
	f, err := os.CreateTemp(filepath.Dir(name), ".mc-*")
	if err != nil {
		return err
	}
	_, err = io.Copy(f, content)
	if err = errors.Join(err, f.Chmod(perm), f.Close()); err == nil {
		err = os.Rename(f.Name(), name)
	}
	if err != nil {
		_ = os.Remove(f.Name()) // the first error says more
	}
	return err
}
