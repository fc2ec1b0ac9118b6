package s3api

import (
	"context"
	"net/http"

	"apus/impl/iam"
	"apus/impl/notify"
	"apus/impl/replicate"
	"apus/impl/swift"
	"apus/impl/web"
)

// Services holds what s3api needs from the other parts of its pipeline.
type Services struct {
	// IAM is nil in a pipeline without the iam filter.
	IAM *iam.Service
	// The others are nil in a pipeline without versioned_writes.
	Notifier    *notify.Service
	Replicator  *replicate.Service
	Completions CompletionRecorder
}

// CompletionRecorder is the journaling filter.
type CompletionRecorder interface {
	// Completed records a CompleteMultipartUpload whose object an earlier attempt has stored. It returns nil, or an error
	// response that the client gets instead of the acknowledgement.
	Completed(ctx context.Context, req *web.Request, key swift.Path, version, etag string) *web.Response
}

// hasTargets reports whether the pipeline has the filters that notifications, listeners and replication need. A target is
// a receiver of events or replicas that an administrator has registered.
func (s *Services) hasTargets() bool { return s.IAM != nil && s.Notifier != nil }

// Filter is the handler that New builds.
type Filter interface {
	web.Handler
	// Connect gives the filter its services. The daemon calls it before the first request.
	Connect(Services)
	// LocalS3 is a replicate.LocalS3.
	LocalS3(base *web.Request, account string) http.RoundTripper
}

// Connect implements Filter.
func (f *filter) Connect(s Services) { f.services = s }

// LocalS3 implements Filter.
func (f *filter) LocalS3(base *web.Request, account string) http.RoundTripper {
	return localReader{f, base, account}
}
