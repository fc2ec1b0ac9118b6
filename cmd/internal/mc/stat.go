package mc

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"path"
	"slices"
	"strings"

	"apus/impl/client/s3"
)

func (s *session) stat(ctx context.Context, args []string) error {
	for _, arg := range args {
		t, err := s.bucket(ctx, arg)
		if err == nil {
			err = s.statOne(ctx, t)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// statOne shows a bucket, an object, or a directory that has objects.
func (s *session) statOne(ctx context.Context, t target) error {
	name := path.Base(t.String())
	o, err := t.s3.Head(ctx, s3.Version{Key: t.key})
	isMissing := s3.Status(err) == http.StatusNotFound
	if err != nil && !isMissing {
		return t.explain(err)
	}
	if isMissing && (t.key == "" || !t.isDirectory(ctx)) {
		return fmt.Errorf("%s does not exist", t)
	}
	if isMissing || t.key == "" {
		s.show(fields{"name": name + "/", "type": "folder"}, "Name      : %s/\nType      : folder", name)
		return nil
	}
	modified, _ := http.ParseTime(o.Header.Get("Last-Modified")) // every object has one
	etag, metadata, lines := o.ETag, fields{}, ""
	for _, key := range slices.Sorted(maps.Keys(o.Header)) {
		if key == "Content-Type" || strings.HasPrefix(key, "X-Amz-Meta-") || key == "X-Amz-Server-Side-Encryption" {
			metadata[key], lines = o.Header.Get(key), lines+"\n  "+key+": "+o.Header.Get(key)
		}
	}
	s.show(fields{"name": name, "type": "file", "lastModified": modified, "size": o.Size, "etag": etag, "metadata": metadata},
		"Name      : %s\nDate      : %s\nSize      : %s\nETag      : %s\nType      : file\nMetadata  :%s",
		name, modified.Format("2006-01-02 15:04:05 MST"), size(o.Size), etag, lines)
	return nil
}

func (t target) isDirectory(ctx context.Context) bool {
	found := errors.New("found")
	return errors.Is(t.at(asDirectory(t.key)).walk(ctx, false, func(s3.Item) error { return found }), found)
}
