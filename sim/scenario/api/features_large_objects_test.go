package api

import (
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"apus/sim/scenario/harness"
)

// plain returns the cases for ordinary objects, as a baseline.
func (f *features) plain(ctx context.Context) ([]featureCase, error) {
	t := harness.Resource{Description: "an object", Path: "/plain/object", Content: f.RandomText(3 * minSegmentSize)}
	err := f.putContainer(ctx, "/plain", nil, map[string]string{t.Path: t.Content})
	cases := append(f.readCases(t),
		featureCase{name: "an upload that is cut", run: func(ctx context.Context) error {
			path := f.uniquePath("plain")
			err := f.AbortUpload(ctx, "PUT", path, t.Content, f.Rand.IntN(len(t.Content)), nil)
			return errors.Join(err, f.expectAbsent(ctx, path))
		}},
		f.statusCase("a PUT that is too large", 413, "PUT", "/plain/other", f.RandomText(featureFileSize+1), nil),
		f.statusCase("an empty PUT with the wrong ETag", 422, "PUT", "/plain/other", "", harness.Header{"Etag": wrongEtag}),
		f.statusCase("a PUT with the wrong ETag", 422, "PUT", "/plain/other", t.Content, harness.Header{"Etag": wrongEtag}),
		f.statusCase("a PUT that may not replace", 412, "PUT", t.Path, f.RandomText(minSegmentSize), harness.Header{"If-None-Match": "*"}),
		f.statusCase("a PUT without a container", 404, "PUT", "/nowhere/object", t.Content, nil),
	)
	return cases, err
}

const wrongEtag = "0123456789abcdef0123456789abcdef"

// expectAbsent checks that the object does not exist.
func (f *features) expectAbsent(ctx context.Context, path string) error {
	_, err := f.Expect(ctx, 404, "GET", path, "", nil)
	return err
}

// expectContent checks the content of an object.
func (f *features) expectContent(ctx context.Context, path, content string) error {
	return f.expectBody(ctx, harness.Resource{Path: path, Client: f.Client}, nil, 200, content)
}

// slo returns the cases for valid static large objects.
func (f *features) slo(ctx context.Context) ([]featureCase, error) {
	if err := f.putContainer(ctx, "/slo", nil, nil); err != nil {
		return nil, err
	}
	simple, err := f.putSLO(ctx, "slo", f.segmentSize(), f.segmentSize(), f.segmentSize(), f.segmentSize())
	if err != nil {
		return nil, err
	}
	rows, content, err := f.putSegments(ctx, "/slo/part", f.segmentSize(), f.segmentSize())
	if err != nil {
		return nil, err
	}
	inline := f.RandomText(2000)
	rows[0]["range"], rows[1]["range"] = "1000-300999", "-100000"
	rows = append(rows, manifestEntry{"data": base64.StdEncoding.EncodeToString([]byte(inline))}, manifestEntry{"path": simple.Path})
	mixed := harness.Resource{Description: "a nested one with ranges and inline data", Path: "/slo/mixed",
		Content: content[1000:301000] + content[len(content)-100_000:] + inline + simple.Content}
	if err := f.putManifest(ctx, mixed.Path, rows); err != nil {
		return nil, err
	}
	cases := append(f.readCases(simple), f.readCases(mixed)...)
	return append(cases,
		f.statusCase("the manifest itself", 200, "GET", simple.Path+"?multipart-manifest=get", "", nil),
		f.statusCase("the manifest itself, raw", 200, "GET", simple.Path+"?multipart-manifest=get&format=raw", "", nil),
		f.statusCase("304 to the manifest itself", 304, "GET", simple.Path+"?multipart-manifest=get", "", harness.Header{"If-None-Match": "*"}),
		f.statusCase("POST", 202, "POST", simple.Path, "", harness.Header{"X-Object-Meta-Color": "blue"}),
		f.statusCase("a part of it", 206, "GET", simple.Path+"?part-number=2", "", nil),
		f.statusCase("a part of which there can be none", 400, "GET", simple.Path+"?part-number=0", "", nil),
		f.statusCase("a part that it has not", 416, "GET", simple.Path+"?part-number=99", "", nil),
	), nil
}

// sloFaults returns the cases for damaged or invalid static large objects. Each case creates
// its own object.
func (f *features) sloFaults(ctx context.Context) ([]featureCase, error) {
	withSLO := func(name string, do func(ctx context.Context, t harness.Resource) error) featureCase {
		return featureCase{name: name, run: func(ctx context.Context) error {
			t, err := f.putSLO(ctx, "faults", minSegmentSize, minSegmentSize, minSegmentSize)
			if err == nil {
				err = do(ctx, t)
			}
			return err
		}}
	}
	lose := func(ctx context.Context, t harness.Resource, segment int) error {
		_, err := f.Expect(ctx, 204, "DELETE", fmt.Sprintf("%sseg%d", t.Path, segment), "", nil)
		return err
	}
	change := func(ctx context.Context, t harness.Resource, segment int) error {
		_, err := f.Expect(ctx, 201, "PUT", fmt.Sprintf("%sseg%d", t.Path, segment), f.RandomText(minSegmentSize), nil)
		return err
	}
	cases := []featureCase{
		withSLO("a segment is gone", func(ctx context.Context, t harness.Resource) error {
			return errors.Join(lose(ctx, t, 1), f.expectTruncated(ctx, t.Path, minSegmentSize))
		}),
		withSLO("a segment is another", func(ctx context.Context, t harness.Resource) error {
			return errors.Join(change(ctx, t, 1), f.expectTruncated(ctx, t.Path, minSegmentSize))
		}),
		withSLO("the last segment is gone, and the client leaves before", func(ctx context.Context, t harness.Resource) error {
			return errors.Join(lose(ctx, t, 2), f.AbortDownload(ctx, t.Path, minSegmentSize/2, nil))
		}),
		withSLO("a range that needs no lost segment", func(ctx context.Context, t harness.Resource) error {
			t.Client = f.Client
			return errors.Join(lose(ctx, t, 0), f.expectBody(ctx, t, harness.Header{"Range": fmt.Sprintf("bytes=%d-", minSegmentSize)}, 206, t.Content[minSegmentSize:]))
		}),
	}
	for _, method := range []string{"GET", "HEAD"} {
		status := map[string]int{"GET": 409, "HEAD": 200}[method]
		first := func(name string, damage func(context.Context, harness.Resource, int) error) featureCase {
			return withSLO(fmt.Sprintf("%d to %s while the first segment %s", status, method, name), func(ctx context.Context, t harness.Resource) error {
				if err := damage(ctx, t, 0); err != nil {
					return err
				}
				_, err := f.Expect(ctx, status, method, t.Path, "", nil)
				return err
			})
		}
		cases = append(cases, first("is gone", lose), first("is another", change))
	}
	_, err := f.Expect(ctx, 201, "PUT", "/faults", "", nil)
	return append(append(cases, f.sloWrites()...), f.heartbeats()...), err
}

// sloWrites returns the cases for creating and deleting static large objects.
func (f *features) sloWrites() []featureCase {
	return []featureCase{
		{name: "too deep", run: func(ctx context.Context) error {
			t, err := f.putSLO(ctx, "faults", minSegmentSize)
			for range 11 {
				if err != nil {
					return err
				}
				path := f.uniquePath("faults")
				err = f.putManifest(ctx, path, []manifestEntry{{"path": t.Path}})
				t.Path = path
			}
			_, getErr := f.Expect(ctx, 409, "GET", t.Path, "", nil)
			return errors.Join(err, getErr)
		}},
		{name: "removed with its segments, and the client leaves", run: f.abortAndRetryDelete},
		{name: "removal of what is no large object", run: func(ctx context.Context) error {
			path := f.uniquePath("faults")
			_, err := f.Expect(ctx, 201, "PUT", path, f.RandomText(2*minSegmentSize), nil)
			_, deleteErr := f.Expect(ctx, 200, "DELETE", path+"?multipart-manifest=delete", "", nil)
			return errors.Join(err, deleteErr)
		}},
		{name: "the client leaves while the segments are checked", run: func(ctx context.Context) error {
			path := f.uniquePath("faults")
			rows, _, err := f.putSegments(ctx, path+"seg", 1, 2, 3, 4, 5, 6)
			if err != nil {
				return err
			}
			text, err := json.Marshal(rows)
			return errors.Join(err, f.AbortAfter(ctx, "PUT", path+"?multipart-manifest=put", string(text), f.abortDelay(), nil))
		}},
	}
}

// abortAndRetryDelete aborts the deletion of a large object and then repeats it. No orphaned
// segments may remain.
func (f *features) abortAndRetryDelete(ctx context.Context) error {
	sizes := []int{minSegmentSize, minSegmentSize, 1, 1, 1}
	t, err := f.putSLO(ctx, "faults", sizes...)
	if err != nil {
		return err
	}
	const all = "?multipart-manifest=delete"
	err = f.AbortAfter(ctx, "DELETE", t.Path+all, "", f.abortDelay(), nil)
	time.Sleep(harness.LeakTimeout)
	if _, retryErr := f.Expect(ctx, 200, "DELETE", t.Path+all, "", nil); retryErr != nil {
		return errors.Join(err, retryErr)
	}
	for i := range sizes {
		err = errors.Join(err, f.expectAbsent(ctx, fmt.Sprintf("%sseg%d", t.Path, i)))
	}
	return errors.Join(err, f.expectAbsent(ctx, t.Path))
}

// abortDelay returns a random time after which a client disconnects without waiting for the
// response.
func (f *features) abortDelay() time.Duration {
	return time.Duration(1+f.Rand.IntN(30)) * time.Millisecond
}
