package api

import (
	"context"
	"errors"
	"fmt"

	"apus/sim/scenario/harness"
)

// putVersion uploads an object to a versioned container and returns the path and query of the
// new version.
func (f *features) putVersion(ctx context.Context, path, content string) (string, error) {
	h, err := f.ExpectHeader(ctx, 201, "PUT", path, content, nil)
	id := h.Get("X-Object-Version-Id")
	if err == nil && id == "" {
		err = fmt.Errorf("PUT %s returned no X-Object-Version-Id", path)
	}
	return path + "?version-id=" + id, err
}

// versioning returns the cases for object versioning.
func (f *features) versioning(ctx context.Context) ([]featureCase, error) {
	if err := f.putContainer(ctx, "/versions", harness.Header{"X-Versions-Enabled": "true"}, nil); err != nil {
		return nil, err
	}
	old, now := f.RandomText(3*minSegmentSize), f.RandomText(3*minSegmentSize)
	first, err := f.putVersion(ctx, "/versions/object", old)
	if err != nil {
		return nil, err
	}
	large, err := f.putSLO(ctx, "versions", f.segmentSize(), f.segmentSize(), f.segmentSize())
	if err != nil {
		return nil, err
	}
	h, err := f.ExpectHeader(ctx, 200, "HEAD", large.Path, "", nil)
	if err != nil {
		return nil, err
	}
	_, err = f.putVersion(ctx, large.Path, "short")
	_, putErr := f.putVersion(ctx, "/versions/object", now)
	if err = errors.Join(err, putErr); err != nil {
		return nil, err
	}
	cases := []featureCase{{name: "what was there before is kept", run: f.overwriteNullVersion}}
	for _, t := range []harness.Resource{
		{Description: "an old version", Path: first, Content: old},
		{Description: "the current version", Path: "/versions/object", Content: now},
		{Description: "a large object that is an old version", Path: large.Path + "?version-id=" + h.Get("X-Object-Version-Id"), Content: large.Content},
	} {
		cases = append(cases, f.readCases(t)...)
	}
	return append(cases,
		f.statusCase("GET of what is a version as none", 404, "GET", "/versions/object?version-id=null", "", nil),
		f.statusCase("a PUT that may not replace", 412, "PUT", "/versions/object", f.RandomText(minSegmentSize), harness.Header{"If-None-Match": "*"}),
		f.statusCase("a PUT with the wrong ETag", 422, "PUT", "/versions/other", f.RandomText(minSegmentSize), harness.Header{"Etag": wrongEtag}),
		f.statusCase("a PUT that is too large", 413, "PUT", "/versions/other", f.RandomText(featureFileSize+1), nil),
	), nil
}

// overwriteNullVersion overwrites an object that was written before versioning was enabled,
// which makes the proxy copy it.
func (f *features) overwriteNullVersion(ctx context.Context) error {
	container := f.uniquePath("")[1:]
	path, old := container+"/object", f.RandomText(2*minSegmentSize)
	err := f.putContainer(ctx, container, nil, map[string]string{path: old})
	if err == nil {
		_, err = f.Expect(ctx, 204, "POST", container, "", harness.Header{"X-Versions-Enabled": "true"})
	}
	if err == nil {
		err = f.expectContent(ctx, path+"?version-id=null", old)
	}
	if err == nil {
		_, err = f.Expect(ctx, 412, "PUT", path, "other", harness.Header{"If-None-Match": "*"})
	}
	if err == nil {
		err = f.AbortAfter(ctx, "PUT", path, f.RandomText(minSegmentSize), f.abortDelay(), nil)
	}
	_, putErr := f.putVersion(ctx, path, "new")
	return errors.Join(err, putErr, f.expectContent(ctx, path, "new"))
}
