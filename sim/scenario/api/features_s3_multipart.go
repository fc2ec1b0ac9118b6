package api

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"apus/sim/scenario/harness"
)

// startUpload creates a multipart upload and uploads its parts.
func (f *features) startUpload(ctx context.Context, sizes ...int) (*harness.MultipartUpload, error) {
	path := f.uniquePath("s3-uploads")
	text, err := f.Expect(ctx, 200, "POST", path+"?uploads", "", nil)
	if err != nil {
		return nil, err
	}
	u, err := f.ParseUpload(path, text)
	for _, size := range sizes {
		part := f.RandomText(size)
		u.AddPart(part)
		_, putErr := f.Expect(ctx, 200, "PUT", u.PartPath(u.Parts), part, nil)
		err = errors.Join(err, putErr)
	}
	return u, err
}

// s3Uploads returns the cases for S3 multipart uploads.
func (f *features) s3Uploads(ctx context.Context) ([]featureCase, error) {
	swift := f
	f = f.signed()
	if _, err := f.Expect(ctx, 200, "PUT", "/s3-uploads", "", nil); err != nil {
		return nil, err
	}
	completed, err := f.startUpload(ctx, f.segmentSize(), f.segmentSize(), f.segmentSize(), f.segmentSize())
	if err != nil {
		return nil, err
	}
	if err := completed.Complete(ctx); err != nil {
		return nil, err
	}
	// with returns a case that has its own upload.
	with := func(name string, do func(ctx context.Context, u *harness.MultipartUpload) error) featureCase {
		return featureCase{name: name, run: func(ctx context.Context) error {
			u, err := f.startUpload(ctx, minSegmentSize, minSegmentSize, 1)
			if err == nil {
				err = do(ctx, u)
			}
			return err
		}}
	}
	cases := append(f.readCases(completed.Resource),
		f.statusCase("a part of it", 206, "GET", completed.Path+"?partNumber=2", "", nil),
		f.statusCase("a part that it has not", 416, "GET", completed.Path+"?partNumber=99", "", nil),
		featureCase{name: "the client leaves in a part of it", run: func(ctx context.Context) error { return f.AbortDownload(ctx, completed.Path+"?partNumber=3", 1, nil) }},
		f.disconnectCase("a copy of it", "PUT", "/s3-uploads/copy", "", harness.Header{"X-Amz-Copy-Source": completed.Path}, nil),
		f.disconnectCase("the list of uploads", "GET", "/s3-uploads?uploads", "", nil, nil),
	)
	return append(append(cases, f.s3Parts(completed, with)...), f.s3Completions(swift, with)...), nil
}

type withUpload func(name string, do func(ctx context.Context, u *harness.MultipartUpload) error) featureCase

// s3Parts returns the cases for uploading parts and for aborting uploads.
func (f *features) s3Parts(completed *harness.MultipartUpload, with withUpload) []featureCase {
	source := harness.Header{"X-Amz-Copy-Source": completed.Path, "X-Amz-Copy-Source-Range": fmt.Sprintf("bytes=10-%d", 2*minSegmentSize)}
	return []featureCase{
		with("a part that is cut", func(ctx context.Context, u *harness.MultipartUpload) error {
			text := f.RandomText(minSegmentSize)
			err := f.AbortUpload(ctx, "PUT", u.PartPath(2), text, f.Rand.IntN(len(text)), nil)
			return errors.Join(err, u.Complete(ctx), f.expectContent(ctx, u.Path, u.Content)) // the earlier part 2 must remain
		}),
		with("a part that is a copy", func(ctx context.Context, u *harness.MultipartUpload) error {
			_, err := f.Expect(ctx, 200, "PUT", u.PartPath(4), "", source)
			return err
		}),
		with("the client leaves a part that is a copy", func(ctx context.Context, u *harness.MultipartUpload) error {
			return errors.Join(f.AbortAfter(ctx, "PUT", u.PartPath(4), "", f.abortDelay(), source), u.Complete(ctx), f.expectContent(ctx, u.Path, u.Content))
		}),
		with("the client leaves the list of parts", func(ctx context.Context, u *harness.MultipartUpload) error {
			return f.AbortAfter(ctx, "GET", u.UploadPath(), "", f.abortDelay(), nil)
		}),
		with("an upload that is given up", func(ctx context.Context, u *harness.MultipartUpload) error {
			_, err := f.Expect(ctx, 204, "DELETE", u.UploadPath(), "", nil)
			_, after := f.Expect(ctx, 404, "PUT", u.PartPath(1), f.RandomText(minSegmentSize), nil)
			return errors.Join(err, after, f.expectAbsent(ctx, u.Path))
		}),
		with("the client leaves giving an upload up", func(ctx context.Context, u *harness.MultipartUpload) error {
			return errors.Join(f.AbortAfter(ctx, "DELETE", u.UploadPath(), "", f.abortDelay(), nil), f.expectAbsent(ctx, u.Path))
		}),
	}
}

// s3Completions returns the cases for completing uploads and for objects with missing parts.
// It deletes parts through the Swift API with the client swift.
func (f *features) s3Completions(swift *features, with withUpload) []featureCase {
	lose := func(ctx context.Context, u *harness.MultipartUpload, part int) error {
		_, err := swift.Expect(ctx, 204, "DELETE", fmt.Sprintf("/s3-uploads+segments%s/%s/%d", strings.TrimPrefix(u.Path, "/s3-uploads"), u.ID, part), "", nil)
		return err
	}
	refuse := func(ctx context.Context, u *harness.MultipartUpload, status int, list string) error {
		_, err := f.Expect(ctx, status, "POST", u.UploadPath(), list, nil)
		return errors.Join(err, f.expectAbsent(ctx, u.Path))
	}
	return []featureCase{
		with("the client leaves when the object is to be made", func(ctx context.Context, u *harness.MultipartUpload) error {
			err := f.AbortAfter(ctx, "POST", u.UploadPath(), u.CompletionXML(), f.abortDelay(), nil)
			return errors.Join(err, u.Complete(ctx), f.expectContent(ctx, u.Path, u.Content))
		}),
		with("the client leaves when the object is to be made, and gives the upload up", func(ctx context.Context, u *harness.MultipartUpload) error {
			err := f.AbortAfter(ctx, "POST", u.UploadPath(), u.CompletionXML(), f.abortDelay(), nil)
			time.Sleep(harness.LeakTimeout)
			status, _, deleteErr := f.Do(ctx, "DELETE", u.UploadPath(), "", nil)
			if err = errors.Join(err, deleteErr); err != nil {
				return err
			} else if status != 204 && status != 404 && status != 409 { // 409: the completion's lease has not expired
				return fmt.Errorf("DELETE %s returned %d", u.UploadPath(), status)
			}
			return f.allOrNothing(ctx, u.Path, u.Content)
		}),
		with("a list of parts that is cut", func(ctx context.Context, u *harness.MultipartUpload) error {
			return errors.Join(f.AbortUpload(ctx, "POST", u.UploadPath(), u.CompletionXML(), len(u.CompletionXML())/2, nil), f.expectAbsent(ctx, u.Path), u.Complete(ctx))
		}),
		with("a list of parts that is none", func(ctx context.Context, u *harness.MultipartUpload) error {
			return refuse(ctx, u, 400, "<CompleteMultipartUpload>")
		}),
		with("a part is gone when the object is to be made", func(ctx context.Context, u *harness.MultipartUpload) error {
			return errors.Join(lose(ctx, u, 2), refuse(ctx, u, 400, u.CompletionXML()))
		}),
		with("a part is gone when the object is read", func(ctx context.Context, u *harness.MultipartUpload) error {
			return errors.Join(u.Complete(ctx), lose(ctx, u, 2), f.expectTruncated(ctx, u.Path, minSegmentSize))
		}),
		with("the first part is gone", func(ctx context.Context, u *harness.MultipartUpload) error {
			err := errors.Join(u.Complete(ctx), lose(ctx, u, 1))
			_, read := f.Expect(ctx, 409, "GET", u.Path, "", nil)
			_, copied := f.Expect(ctx, 503, "PUT", u.Path+"-copy", "", harness.Header{"X-Amz-Copy-Source": u.Path})
			return errors.Join(err, read, copied)
		}),
		with("the object is deleted", func(ctx context.Context, u *harness.MultipartUpload) error {
			err := u.Complete(ctx)
			_, deleteErr := f.Expect(ctx, 204, "DELETE", u.Path, "", nil)
			return errors.Join(err, deleteErr, f.expectAbsent(ctx, u.Path))
		}),
		with("the client leaves when the object is to be deleted", func(ctx context.Context, u *harness.MultipartUpload) error {
			err := errors.Join(u.Complete(ctx), f.AbortAfter(ctx, "DELETE", u.Path, "", f.abortDelay(), nil))
			_, retryErr := f.Expect(ctx, 204, "DELETE", u.Path, "", nil)
			return errors.Join(err, retryErr, f.expectAbsent(ctx, u.Path))
		}),
	}
}

// s3Versions returns the cases for versioned S3 buckets.
func (f *features) s3Versions(ctx context.Context) ([]featureCase, error) {
	f = f.signed()
	_, err := f.Expect(ctx, 200, "PUT", "/s3-versions", "", nil)
	_, enableErr := f.Expect(ctx, 200, "PUT", "/s3-versions?versioning", "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>", nil)
	// with returns a case that uploads two versions. It passes do the content of the first and
	// the path and query of the second.
	with := func(name string, do func(ctx context.Context, path, old, query string) error) featureCase {
		return featureCase{name: name, run: func(ctx context.Context) error {
			path, old := f.uniquePath("s3-versions"), f.RandomText(minSegmentSize)
			_, err := f.ExpectHeader(ctx, 200, "PUT", path, old, nil)
			h, putErr := f.ExpectHeader(ctx, 200, "PUT", path, f.RandomText(minSegmentSize), nil)
			if err := errors.Join(err, putErr); err != nil {
				return err
			}
			return do(ctx, path, old, path+"?versionId="+h.Get("X-Amz-Version-Id"))
		}}
	}
	return []featureCase{
		with("the newest version is deleted", func(ctx context.Context, path, old, query string) error {
			_, err := f.Expect(ctx, 204, "DELETE", query, "", nil)
			return errors.Join(err, f.expectContent(ctx, path, old))
		}),
		with("the client leaves when the newest version is to be deleted", func(ctx context.Context, path, old, query string) error {
			err := f.AbortAfter(ctx, "DELETE", query, "", f.abortDelay(), nil)
			time.Sleep(harness.LeakTimeout) // the proxy completes the deletion without the client
			_, retryErr := f.Expect(ctx, 204, "DELETE", query, "", nil)
			return errors.Join(err, retryErr, f.expectContent(ctx, path, old))
		}),
		with("the client leaves a version", func(ctx context.Context, _, _, query string) error { return f.AbortDownload(ctx, query, 1, nil) }),
		with("a version that is not there", func(ctx context.Context, path, _, _ string) error {
			_, err := f.Expect(ctx, 404, "GET", path+"?versionId=0000000001.00000", "", nil)
			return err
		}),
		f.disconnectCase("the list of versions", "GET", "/s3-versions?versions", "", nil, nil),
	}, errors.Join(err, enableErr)
}
