package api

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"

	"apus/sim/scenario/harness"
)

// nested returns the cases for an SLO whose segment is a DLO, and the reverse. Segments are
// read as stored, without expanding them, so reading such a segment fails.
func (f *features) nested(ctx context.Context) ([]featureCase, error) {
	if err := f.putContainer(ctx, "/nested", nil, nil); err != nil {
		return nil, err
	}
	dynamic, err := f.putDLO(ctx, "nested", f.segmentSize(), f.segmentSize())
	if err != nil {
		return nil, err
	}
	plain, text, err := f.putSegments(ctx, "/nested/part", f.segmentSize())
	if err != nil {
		return nil, err
	}
	static := harness.Resource{Description: "a static one of a dynamic one", Path: "/nested/static", Content: dynamic.Content + text, Client: f.Client}
	if err := f.putManifest(ctx, static.Path, append([]manifestEntry{{"path": dynamic.Path}}, plain...)); err != nil {
		return nil, err
	}
	one, err := f.putSLO(ctx, "nested", minSegmentSize, minSegmentSize)
	if err != nil {
		return nil, err
	}
	_, err = f.Expect(ctx, 201, "PUT", "/nested/dynamic", "", harness.Header{"X-Object-Manifest": one.Path[1:] + "seg"})
	_, putErr := f.Expect(ctx, 201, "PUT", "/nested/ofstatic", "", harness.Header{"X-Object-Manifest": static.Path[1:]})
	outer := harness.Resource{Description: "a dynamic one of static ones", Path: "/nested/ofstatic", Content: static.Content, Client: f.Client, SingleRange: true}
	cases := append(f.preconditionCases(static), f.preconditionCases(outer)...)
	for _, method := range []string{"PUT", "COPY"} {
		for _, t := range []harness.Resource{static, outer} {
			cases = append(cases, featureCase{name: method + " copies " + t.Description, run: func(ctx context.Context) error { return f.expectCopyFails(ctx, method, t) }})
		}
	}
	return append(cases,
		f.statusCase("409 to a static one of a dynamic one", 409, "GET", static.Path, "", nil),
		f.statusCase("409 to a range of a static one of a dynamic one", 409, "GET", static.Path, "", harness.Header{"Range": "bytes=10-20"}),
		f.statusCase("409 to several ranges of a static one of a dynamic one", 409, "GET", static.Path, "", harness.Header{"Range": "bytes=0-9,20-29"}),
		f.statusCase("409 to a part of a static one of a dynamic one", 409, "GET", static.Path+"?part-number=1", "", nil),
		featureCase{name: "HEAD of a static one of a dynamic one", run: func(ctx context.Context) error { return f.expectLength(ctx, static) }},
		featureCase{name: "HEAD of a dynamic one of static ones", run: func(ctx context.Context) error { return f.expectLength(ctx, outer) }},
		featureCase{name: "a range of a static one that needs no dynamic one", run: func(ctx context.Context) error {
			from := len(dynamic.Content) + 10
			return f.expectBody(ctx, static, harness.Header{"Range": fmt.Sprintf("bytes=%d-", from)}, 206, static.Content[from:])
		}},
		f.statusCase("409 to a DLO with an SLO as a segment", 409, "GET", outer.Path, "", nil),
		f.statusCase("409 to a range of a DLO with an SLO as a segment", 409, "GET", outer.Path, "", harness.Header{"Range": "bytes=0-4"}),
	), errors.Join(err, putErr)
}

// expectCopyFails copies an object that cannot be read to its end. The copy must fail and
// create no object.
func (f *features) expectCopyFails(ctx context.Context, method string, t harness.Resource) error {
	to := f.uniquePath(t.Path[1:strings.LastIndexByte(t.Path, '/')])
	path, h := to, harness.Header{"X-Copy-From": t.Path[1:]}
	if method == "COPY" {
		path, h = t.Path, harness.Header{"Destination": to[1:]}
	}
	status, _, err := f.Do(ctx, method, path, "", h)
	if status/100 == 2 {
		err = errors.Join(err, fmt.Errorf("%s of %s returned %d, want an error", method, t.Description, status))
	}
	return errors.Join(err, f.expectAbsent(ctx, to))
}

// heartbeats returns the cases for manifest uploads with heartbeat=on, where the proxy sends
// the status before it validates the segments.
func (f *features) heartbeats() []featureCase {
	const query = "?multipart-manifest=put&heartbeat=on"
	newCase := func(name string, run func(ctx context.Context, path, manifest, content string) error) featureCase {
		return featureCase{name: "heartbeat, " + name, run: func(ctx context.Context) error {
			path := f.uniquePath("faults")
			rows, content, err := f.putSegments(ctx, path+"seg", minSegmentSize, 1, 2, 3, 4, 5)
			if err != nil {
				return err
			}
			text, err := json.Marshal(rows)
			if err != nil {
				return err
			}
			return run(ctx, path, string(text), content)
		}}
	}
	lose := func(ctx context.Context, path string) error {
		_, err := f.Expect(ctx, 204, "DELETE", path+"seg3", "", nil)
		return err
	}
	return []featureCase{
		newCase("a manifest that is cut", func(ctx context.Context, path, manifest, _ string) error {
			return errors.Join(f.AbortUpload(ctx, "PUT", path+query, manifest, len(manifest)/2, nil), f.expectAbsent(ctx, path))
		}),
		newCase("the client leaves after the first space", func(ctx context.Context, path, manifest, content string) error {
			return errors.Join(f.AbortResponse(ctx, 202, "PUT", path+query, manifest), f.allOrNothing(ctx, path, content))
		}),
		newCase("the client leaves after the first space, and a segment is not there", func(ctx context.Context, path, manifest, _ string) error {
			return errors.Join(lose(ctx, path), f.AbortResponse(ctx, 202, "PUT", path+query, manifest), f.expectAbsent(ctx, path))
		}),
		newCase("the client leaves at any time", func(ctx context.Context, path, manifest, content string) error {
			return errors.Join(f.AbortAfter(ctx, "PUT", path+query, manifest, f.abortDelay(), nil), f.allOrNothing(ctx, path, content))
		}),
	}
}

// allOrNothing checks that the object is either absent or complete.
func (f *features) allOrNothing(ctx context.Context, path, content string) error {
	status, text, err := f.Do(ctx, "GET", path, "", nil)
	if err == nil && status != 404 && (status != 200 || string(text) != content) {
		err = fmt.Errorf("GET %s returned %d with %d bytes, want 404 or the %d that were stored", path, status, len(text), len(content))
	}
	return err
}
