package api

import (
	"context"
	"errors"
	"fmt"
	"strings"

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
		with("the client leaves a part that is a copy", func(ctx context.Context, u *harness.MultipartUpload) error {
			source := harness.Header{"X-Amz-Copy-Source": completed.Path, "X-Amz-Copy-Source-Range": fmt.Sprintf("bytes=10-%d", 2*minSegmentSize)}
			return errors.Join(f.AbortAfter(ctx, "PUT", u.PartPath(4), "", f.abortDelay(), source), u.Complete(ctx), f.expectContent(ctx, u.Path, u.Content))
		}),
	)
	return append(cases, f.s3Completions(swift, with)...), nil
}

type withUpload func(name string, do func(ctx context.Context, u *harness.MultipartUpload) error) featureCase

// s3Completions returns the cases for completing uploads and for objects with missing parts.
// It deletes parts through the Swift API with the client swift.
func (f *features) s3Completions(swift *features, with withUpload) []featureCase {
	lose := func(ctx context.Context, u *harness.MultipartUpload, part int) error {
		_, err := swift.Expect(ctx, 204, "DELETE", fmt.Sprintf("/s3-uploads+segments%s/%s/%d", strings.TrimPrefix(u.Path, "/s3-uploads"), u.ID, part), "", nil)
		return err
	}
	return []featureCase{
		with("a list of parts that is cut", func(ctx context.Context, u *harness.MultipartUpload) error {
			return errors.Join(f.AbortUpload(ctx, "POST", u.UploadPath(), u.CompletionXML(), len(u.CompletionXML())/2, nil), f.expectAbsent(ctx, u.Path), u.Complete(ctx))
		}),
		with("a part is gone when the object is to be made", func(ctx context.Context, u *harness.MultipartUpload) error {
			err := lose(ctx, u, 2)
			_, completed := f.Expect(ctx, 400, "POST", u.UploadPath(), u.CompletionXML(), nil)
			return errors.Join(err, completed, f.expectAbsent(ctx, u.Path))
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
	}
}
