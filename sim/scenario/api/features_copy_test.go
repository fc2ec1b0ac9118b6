package api

import (
	"context"
	"errors"
	"fmt"
	"maps"

	"apus/sim/scenario/harness"
)

// putDLO uploads segments and a dynamic large object that refers to them.
func (f *features) putDLO(ctx context.Context, container string, sizes ...int) (harness.Resource, error) {
	path := f.uniquePath(container)
	_, content, err := f.putSegments(ctx, path+"seg", sizes...)
	if err == nil {
		_, err = f.Expect(ctx, 201, "PUT", path, "", harness.Header{"X-Object-Manifest": path[1:] + "seg"})
	}
	return harness.Resource{Description: "a dynamic large object", Path: path, Content: content, SingleRange: true}, err
}

// dlo returns the cases for dynamic large objects.
func (f *features) dlo(ctx context.Context) ([]featureCase, error) {
	if err := f.putContainer(ctx, "/dlo", nil, nil); err != nil {
		return nil, err
	}
	t, err := f.putDLO(ctx, "dlo", f.segmentSize(), f.segmentSize(), f.segmentSize(), f.segmentSize())
	if err != nil {
		return nil, err
	}
	_, err = f.Expect(ctx, 201, "PUT", "/dlo/empty", "", harness.Header{"X-Object-Manifest": "dlo/nothing"})
	_, putErr := f.Expect(ctx, 201, "PUT", "/dlo/elsewhere", "", harness.Header{"X-Object-Manifest": "nosuchcontainer/nothing"})
	return append(f.readCases(t),
		f.statusCase("no segments", 200, "GET", "/dlo/empty", "", nil),
		f.statusCase("no container of segments", 404, "GET", "/dlo/elsewhere", "", nil),
		f.statusCase("the manifest itself", 200, "GET", t.Path+"?multipart-manifest=get", "", nil),
		f.statusCase("a manifest that is wrong", 400, "PUT", "/dlo/bad", "", harness.Header{"X-Object-Manifest": "dlo"}),
		featureCase{name: "the client leaves while it is overwritten", run: func(ctx context.Context) error {
			t, err := f.putDLO(ctx, "dlo", minSegmentSize)
			return errors.Join(err, f.AbortAfter(ctx, "PUT", t.Path, f.RandomText(minSegmentSize), f.abortDelay(), nil))
		}},
	), errors.Join(err, putErr)
}

// quotas returns the cases in which a quota refuses a copy whose source is already open.
func (f *features) quotas(ctx context.Context) (cases []featureCase, err error) {
	err = errors.Join(f.putContainer(ctx, "/source", nil, nil), f.putContainer(ctx, "/quota", harness.Header{"X-Container-Meta-Quota-Bytes": "1"}, nil))
	static, staticErr := f.putSLO(ctx, "source", minSegmentSize, minSegmentSize, minSegmentSize)
	dynamic, dynamicErr := f.putDLO(ctx, "source", minSegmentSize, minSegmentSize, minSegmentSize)
	for _, t := range []harness.Resource{static, dynamic, {Description: "an object", Path: static.Path + "seg0"}} {
		h := harness.Header{"Destination": "quota/copy"}
		cases = append(cases, f.statusCase("COPY of "+t.Description, 413, "COPY", t.Path, "", h),
			featureCase{name: "the client leaves a COPY of " + t.Description, run: func(ctx context.Context) error {
				return f.AbortAfter(ctx, "COPY", t.Path, "", f.abortDelay(), h)
			}})
	}
	return cases, errors.Join(err, staticErr, dynamicErr)
}

// copies returns the cases for server-side copies of every kind of object.
func (f *features) copies(ctx context.Context) ([]featureCase, error) {
	if err := f.putContainer(ctx, "/copy", nil, nil); err != nil {
		return nil, err
	}
	plain := harness.Resource{Description: "an object", Path: "/copy/object", Content: f.RandomText(2 * minSegmentSize)}
	_, err := f.Expect(ctx, 201, "PUT", plain.Path, plain.Content, nil)
	if err != nil {
		return nil, err
	}
	static, err := f.putSLO(ctx, "copy", minSegmentSize, minSegmentSize, minSegmentSize)
	if err != nil {
		return nil, err
	}
	dynamic, err := f.putDLO(ctx, "copy", minSegmentSize, minSegmentSize, minSegmentSize)
	if err != nil {
		return nil, err
	}
	link := harness.Resource{Description: "a link", Path: "/copy/link", Content: plain.Content}
	if err := f.link(ctx, link.Path, plain.Path, ""); err != nil {
		return nil, err
	}
	var cases []featureCase
	for _, t := range []harness.Resource{plain, static, dynamic, link} {
		cases = append(cases, f.copyCases(t, "PUT")...)
		cases = append(cases, f.copyCases(t, "COPY")...)
	}
	long, err := f.putSLO(ctx, "copy", f.segmentSize(), f.segmentSize(), f.segmentSize(), f.segmentSize())
	if err != nil {
		return nil, err
	}
	wide, err := f.putDLO(ctx, "copy", f.segmentSize(), f.segmentSize(), f.segmentSize(), f.segmentSize())
	for _, t := range []harness.Resource{long, wide} {
		for _, method := range []string{"PUT", "COPY"} {
			cases = append(cases, f.copyCase(t, method, "413, it is too large", 413, nil))
		}
		cases = append(cases, f.copyCase(t, "PUT", "a part of what is too large", 201, harness.Header{"Range": "bytes=10-1000"}))
	}
	cases = append(cases, featureCase{name: "a copy of a large object is judged by its own ETag", run: func(ctx context.Context) error {
		to := f.uniquePath("copy")
		_, err := f.Expect(ctx, 201, "PUT", to, "", harness.Header{"X-Copy-From": static.Path[1:]})
		_, getErr := f.Expect(ctx, 200, "GET", to, "", harness.Header{"If-Match": `"` + harness.ETagOf(static.Content) + `"`})
		return errors.Join(err, getErr)
	}})
	cases = append(cases, f.copyMissingSegmentCase("PUT"), f.copyMissingSegmentCase("COPY"),
		f.copyCase(long, "PUT", "the manifest itself", 201, nil, "?multipart-manifest=get"),
		f.statusCase("of nothing", 404, "PUT", "/copy/other", "", harness.Header{"X-Copy-From": "copy/none"}),
		f.statusCase("with a body", 400, "PUT", "/copy/other", plain.Content, harness.Header{"X-Copy-From": "copy/object"}),
		f.statusCase("to nowhere", 412, "COPY", plain.Path, "", harness.Header{"Destination": "nowhere"}),
		f.statusCase("into no container", 404, "COPY", static.Path, "", harness.Header{"Destination": "nosuchcontainer/object"}),
	)
	return cases, err
}

// copyCase returns a case that copies t to a new name and expects status. After a failed copy,
// the destination must not exist.
func (f *features) copyCase(t harness.Resource, method, name string, status int, h harness.Header, query ...string) featureCase {
	return featureCase{name: fmt.Sprintf("%s of %s, %s", method, t.Description, name), run: func(ctx context.Context) error {
		to := f.uniquePath("copy")
		from, headers := to, harness.Header{"X-Copy-From": t.Path[1:]}
		if method == "COPY" {
			from, headers = t.Path, harness.Header{"Destination": to[1:]}
		}
		maps.Copy(headers, h)
		for _, q := range query {
			from += q
		}
		_, err := f.Expect(ctx, status, method, from, "", headers)
		if status != 201 {
			err = errors.Join(err, f.expectAbsent(ctx, to))
		} else if h == nil && query == nil {
			err = errors.Join(err, f.expectContent(ctx, to, t.Content))
		}
		return err
	}}
}

// copyCases returns the cases for copying one source with one method.
func (f *features) copyCases(t harness.Resource, method string) []featureCase {
	name := method + " of " + t.Description
	cases := []featureCase{
		f.copyCase(t, method, "whole", 201, nil),
		f.copyCase(t, method, "a range", 201, harness.Header{"Range": "bytes=100-300000"}),
		f.copyCase(t, method, "304", 304, harness.Header{"If-None-Match": "*"}),
		f.copyCase(t, method, "412", 412, harness.Header{"If-Match": "other"}),
		f.copyCase(t, method, "412 for its age", 412, harness.Header{"If-Unmodified-Since": "Mon, 01 Jan 2001 00:00:00 GMT"}),
		f.copyCase(t, method, "416", 416, harness.Header{"Range": "bytes=99999999-"}),
	}
	return append(cases, featureCase{name: name + ", the client leaves", run: func(ctx context.Context) error {
		to := f.uniquePath("copy")
		var err error
		if method == "COPY" {
			err = f.AbortAfter(ctx, method, t.Path, "", f.abortDelay(), harness.Header{"Destination": to[1:]})
		} else {
			err = f.AbortAfter(ctx, method, to, "", f.abortDelay(), harness.Header{"X-Copy-From": t.Path[1:]})
		}
		status, text, getErr := f.Do(ctx, "GET", to, "", nil)
		if status != 404 && string(text) != t.Content {
			err = errors.Join(err, fmt.Errorf("GET after an aborted copy returned %d with %d bytes, want 404 or the %d bytes of the source", status, len(text), len(t.Content)))
		}
		return errors.Join(err, getErr)
	}})
}

// copyMissingSegmentCase returns a case that copies a large object with a missing segment. The
// copy must fail.
func (f *features) copyMissingSegmentCase(method string) featureCase {
	return featureCase{name: method + " of a large object whose second segment is gone", run: func(ctx context.Context) error {
		t, err := f.putSLO(ctx, "copy", minSegmentSize, minSegmentSize, minSegmentSize)
		if err != nil {
			return err
		}
		if _, err := f.Expect(ctx, 204, "DELETE", t.Path+"seg1", "", nil); err != nil {
			return err
		}
		return f.expectCopyFails(ctx, method, t)
	}}
}
