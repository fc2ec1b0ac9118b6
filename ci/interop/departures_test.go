package interop

import (
	"cmp"
	"maps"
	"net/http"
	"slices"
	"strings"

	ref "apus/sim/reference"
)

// departure is a feature that Swift 2.30.1 lacks, or a way in which it differs from Amazon's documentation.
type departure struct {
	// reason names the behavior, and the file under swift/common/middleware that causes it.
	reason string
	// affects reports whether an operation would show the difference, or lead to a state that does.
	affects func(op ref.Op, b *ref.Bucket) bool
}

var departures = []departure{
	{"no bucket policies, bucket tags or public access block (s3api/s3request.py: controller)", func(op ref.Op, _ *ref.Bucket) bool {
		return slices.Contains([]ref.Setting{ref.PolicySetting, ref.TagsSetting, ref.BlockSetting}, op.Setting)
	}},
	{"no reads by part number (s3api/s3request.py: controller; slo.py)", func(op ref.Op, _ *ref.Bucket) bool {
		return op.Kind.Reads() && op.Part > 0
	}},
	{"the container of parts is an ordinary bucket, and so a source of copies (s3api/s3request.py: check_copy_source)", func(op ref.Op, _ *ref.Bucket) bool {
		return op.Kind == ref.GetPart && !op.Swift
	}},
	{"no conditional writes in the S3 API (s3api/s3request.py: _validate_headers)", func(op ref.Op, _ *ref.Bucket) bool {
		return !op.Swift && !op.Kind.Reads() && op.IfMatch+op.IfNoneMatch != ""
	}},
	{"an unsigned request is not an S3 request (s3api/s3request.py: _parse_auth_info)", func(op ref.Op, _ *ref.Bucket) bool {
		return !op.Swift && op.User == ref.Anonymous
	}},
	{"an access key must include the account (tempauth.py: get_groups)", func(op ref.Op, _ *ref.Bucket) bool {
		return !op.Swift && op.User == ref.Guest && op.Alternate
	}},
	{"DeleteObjects reports no version IDs (s3api/controllers/multi_delete.py)", func(op ref.Op, _ *ref.Bucket) bool {
		return !op.Swift && op.Kind == ref.DeleteMany
	}},
	{"CompleteMultipartUpload reports no version ID (s3api/controllers/multi_upload.py)", func(op ref.Op, b *ref.Bucket) bool {
		return op.Kind == ref.Complete && b.Versioning == ref.Enabled
	}},
	{"a page with one upload has no next marker (s3api/controllers/multi_upload.py)", func(op ref.Op, _ *ref.Bucket) bool {
		return op.Kind == ref.ListUploads && op.Query.Page == 1
	}},
	{"NextVersionIdMarker is always null, so pages skip versions (s3api/controllers/bucket.py)", func(op ref.Op, _ *ref.Bucket) bool {
		return op.Kind == ref.ListVersions && op.Query.Page > 0
	}},
	{"reading a delete marker by its ID returns 404, not 405 (object_versioning.py: handle_versioned_request)", func(op ref.Op, b *ref.Bucket) bool {
		return op.VersionID != "" && op.Kind != ref.Delete && selected(op, b).Marker
	}},
	{"the null version gets another ID when it is archived (object_versioning.py: _copy_current)", func(op ref.Op, b *ref.Bucket) bool {
		writes := op.Kind == ref.Put || op.Kind == ref.Copy || op.Kind == ref.Delete && op.VersionID == ""
		return !op.Swift && writes && b.Versioning == ref.Enabled && current(op, b).ID == ref.Null
	}},
	{"restoring a version overwrites the null version (object_versioning.py: handle_put_version)", func(op ref.Op, b *ref.Bucket) bool {
		return op.Kind == ref.Restore && current(op, b).ID == ref.Null
	}},
	{"no delete marker while versioning is suspended (object_versioning.py: handle_delete)", func(op ref.Op, b *ref.Bucket) bool {
		return op.Kind == ref.Delete && op.VersionID == "" && b.Versioning == ref.Suspended
	}},
	{"deleting the null version deletes whatever is current, and restores nothing (object_versioning.py: handle_delete_version)", func(op ref.Op, b *ref.Bucket) bool {
		return op.Kind == ref.Delete && op.VersionID == ref.Null &&
			slices.ContainsFunc(b.Keys[op.Key].Versions, func(v ref.Version) bool { return v.ID != ref.Null })
	}},
	{"deleting the current version leaves its link if the key has a percent escape (object_versioning.py: handle_delete_version)", func(op ref.Op, b *ref.Bucket) bool {
		return op.Kind == ref.Delete && op.Version != 0 && op.Version == current(op, b).Step && strings.Contains(op.Key, "%")
	}},
	{"the S3 API deletes an SLO together with its segments (s3api/controllers/obj.py: DELETE)", func(op ref.Op, b *ref.Bucket) bool {
		return op.Kind == ref.Delete && !op.Swift && len(selected(op, b).Segments) > 0
	}},
	{"UploadPartCopy accepts a range that ends beyond its source (s3api/controllers/multi_upload.py)", func(op ref.Op, b *ref.Bucket) bool {
		return op.Kind == ref.UploadPart && op.Range != nil && op.Range.Last >= len(selected(op, b).Data.Text)
	}},
	{"a part that is copied without a range is listed without its ETag (s3api/controllers/multi_upload.py: PartController)", func(op ref.Op, _ *ref.Bucket) bool {
		return op.Kind == ref.UploadPart && op.Source != "" && op.Range == nil
	}},
	{"a completed upload accepts parts (s3api/controllers/multi_upload.py: _get_upload_info)", func(op ref.Op, b *ref.Bucket) bool {
		return op.Kind == ref.UploadPart && b.Uploads[op.Upload].State == ref.Completed
	}},
	{"the copy of a multipart object inherits its ETag (copy.py: handle_PUT)", func(op ref.Op, b *ref.Bucket) bool {
		return op.Kind == ref.Copy && selected(op, b).Layout == ref.Multipart
	}},
	{"deleting an old version returns 500 if the null version is current (s3api/controllers/obj.py: _restore_on_delete)", func(op ref.Op, b *ref.Bucket) bool {
		return op.Kind == ref.Delete && op.Version != 0 && current(op, b).ID == ref.Null
	}},
	{"deleting a key without a current object reports no version ID (s3api/controllers/obj.py: DELETE)", func(op ref.Op, b *ref.Bucket) bool {
		_, exists := b.Keys[op.Key].Object()
		return op.Kind == ref.Delete && !op.Swift && op.VersionID == "" && b.Versioning == ref.Enabled && !exists
	}},
	{"DeleteBucket aborts all uploads before it finds old versions (s3api/controllers/bucket.py: _delete_segments_bucket)", func(op ref.Op, b *ref.Bucket) bool {
		return op.Kind == ref.DeleteBucket && b.Versioning != "" && len(b.Keys) > 0 && len(b.Uploads) > 0
	}},
	{"a refused PUT leaves a second copy of the null version (object_versioning.py: handle_put)", func(op ref.Op, b *ref.Bucket) bool {
		return op.Kind == ref.Put && (op.Corrupt || op.IfNoneMatch != "") && b.Versioning == ref.Enabled && current(op, b).ID == ref.Null
	}},
	{"deleting a key's last version returns 404 if the key is a prefix of another (s3api/controllers/obj.py: _restore_on_delete)", func(op ref.Op, b *ref.Bucket) bool {
		longer := func(key string) bool { return key != op.Key && strings.HasPrefix(key, op.Key) }
		return op.Kind == ref.Delete && op.Version != 0 && len(b.Keys[op.Key].Versions) <= 1 && b.Versioning != "" &&
			slices.ContainsFunc(slices.Collect(maps.Keys(b.Keys)), longer)
	}},
}

// selected returns the version that an operation reads or deletes, or the zero value.
func selected(op ref.Op, b *ref.Bucket) ref.Version {
	v, _ := b.Keys[cmp.Or(op.Source, op.Key)].Select(op.VersionID)
	return v
}

// current returns the current version of an operation's key, or the zero value.
func current(op ref.Op, b *ref.Bucket) ref.Version {
	v, _ := b.Keys[op.Key].Latest()
	return v
}

// pythonTransport sends "Content-Length: 0" with each DELETE. Without it, Swift waits for a body
// when it restores the previous version (object_versioning.py: handle_put_version). It also uses a
// connection only once, because an idle one has been seen to receive an unsolicited response.
type pythonTransport struct{}

func (pythonTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	r = r.Clone(r.Context())
	if r.Close = true; r.Method == http.MethodDelete {
		r.Body, r.TransferEncoding = http.NoBody, []string{"identity"}
	}
	return http.DefaultTransport.RoundTrip(r)
}
