package api

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"

	"apus/sim/scenario/harness"
)

// putContainer creates a container and uploads objects to it.
func (f *features) putContainer(ctx context.Context, container string, h harness.Header, objects map[string]string) error {
	_, err := f.Expect(ctx, 201, "PUT", container, "", h)
	errs := []error{err}
	for _, path := range slices.Sorted(maps.Keys(objects)) {
		_, err := f.Expect(ctx, 201, "PUT", path, objects[path], nil)
		errs = append(errs, err)
	}
	return errors.Join(errs...)
}

// manifestEntry is one segment in an SLO manifest.
type manifestEntry map[string]any

// putSegments uploads objects under a prefix and returns their manifest entries and
// concatenated content.
func (f *features) putSegments(ctx context.Context, prefix string, sizes ...int) ([]manifestEntry, string, error) {
	var rows []manifestEntry
	content := ""
	for i, size := range sizes {
		path, text := fmt.Sprintf("%s%d", prefix, i), f.RandomText(size)
		if _, err := f.Expect(ctx, 201, "PUT", path, text, nil); err != nil {
			return nil, "", err
		}
		rows = append(rows, manifestEntry{"path": path, "etag": harness.ETagOf(text), "size_bytes": size})
		content += text
	}
	return rows, content, nil
}

// putManifest uploads the manifest of a static large object.
func (f *features) putManifest(ctx context.Context, path string, rows []manifestEntry) error {
	text, err := json.Marshal(rows)
	if err == nil {
		_, err = f.Expect(ctx, 201, "PUT", path+"?multipart-manifest=put", string(text), nil)
	}
	return err
}

// putSLO uploads segments and a manifest under unique names.
func (f *features) putSLO(ctx context.Context, container string, sizes ...int) (harness.Resource, error) {
	path := f.uniquePath(container)
	rows, content, err := f.putSegments(ctx, path+"seg", sizes...)
	if err == nil {
		err = f.putManifest(ctx, path, rows)
	}
	return harness.Resource{Description: "a large object", Path: path, Content: content}, err
}

// uniquePath returns an object path that no other case uses.
func (f *features) uniquePath(container string) string {
	f.names++
	return fmt.Sprintf("/%s/fresh%d", container, f.names)
}
