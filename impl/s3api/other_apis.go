package s3api

import (
	"encoding/json"
	"net/http"
	"regexp"
	"strings"

	"apus/impl/s3/s3err"
	"apus/impl/web"
)

const (
	noAdminAPI = "apus does not implement MinIO's admin API. Manage users with apus user or aws iam. To check the cluster, run apus health."
	noKMSAPI   = "apus does not implement MinIO's KMS API. Configure root secrets in the keymaster filter (with apus aio: --encrypt)."
	noMetrics  = "apus does not serve MinIO's metrics. Set prometheus_port, and scrape /metrics on that port."
	noSTS      = "This cluster does not serve STS or IAM. Add the iam filter to the pipeline in proxy-server.conf. For temporary access, presigned URLs work without it."
	noReplicas = "apus does not implement MinIO's extensions to bucket replication. Run apus replication status or apus replication compare instead."
)

var (
	adminPath   = regexp.MustCompile(`^/minio/admin/v\d+/`)
	kmsPath     = regexp.MustCompile(`^/minio/kms/v\d+/`)
	metricsPath = regexp.MustCompile(`^/minio/(v2/metrics/|metrics/v3(/|$)|prometheus/metrics$)`)
)

// refuseOtherAPIs returns 501 for the APIs that MinIO serves beside S3 on the same port, in the format
// that their clients parse. It returns nil for all other requests. The response is the same for
// everyone, so the signature is not verified.
func (f *filter) refuseOtherAPIs(req *web.Request) *web.Response {
	if !strings.HasPrefix(req.Path, "/minio/") || f.hostBucket(req.Host) != "" {
		return nil
	}
	switch {
	case adminPath.MatchString(req.Path):
		return adminError(noAdminAPI, req.Meta.TxnID)
	case kmsPath.MatchString(req.Path):
		return adminError(noKMSAPI, req.Meta.TxnID)
	case metricsPath.MatchString(req.Path) && !req.SignedForS3():
		return web.Plain(http.StatusNotImplemented, "%s\n", noMetrics)
	}
	return nil
}

// usesQueryProtocol reports whether a request names an action in its query or in a form, as those of
// STS and IAM do.
func usesQueryProtocol(req *web.Request) bool {
	isForm := req.Method == http.MethodPost && strings.HasPrefix(req.Header.Get("Content-Type"), "application/x-www-form-urlencoded")
	return isForm || req.Query().Has("Action")
}

// adminError returns a 501 in the JSON format of MinIO's admin API. id is the request ID.
func adminError(message, id string) *web.Response {
	text, _ := json.Marshal(map[string]string{"Code": string(s3err.NotImplemented), "Message": message, "RequestId": id}) // strings cannot fail
	return web.Text(http.StatusNotImplemented, string(text), "application/json")
}

// minioExtensions are the parameters and headers with which MinIO's clients turn an S3 operation into
// another one. Ignoring them would run the wrong operation.
var minioExtensions = []struct {
	param, header string // the header's value must be "true"
	onKey         bool   // the request addresses a key
	message       string
}{
	{param: "replication-check", message: noReplicas},
	{param: "replication-metrics", message: noReplicas},
	{param: "replication-reset", message: noReplicas},
	{param: "replication-reset-status", message: noReplicas},
	{param: "lambdaArn", onKey: true, message: "apus does not implement object lambdas. Download the object and transform it in the client."},
	{header: "X-Minio-Extract", onKey: true, message: "apus does not read files inside ZIP archives. Download the archive instead."},
	{header: "X-Minio-Extract", message: "apus does not list files inside ZIP archives. Download the archive instead."},
	{header: "X-Minio-Force-Delete", onKey: true, message: "apus does not delete by prefix. List the objects or versions, and use DeleteObjects."},
	{header: "X-Amz-Meta-Snowball-Auto-Extract", onKey: true, message: "apus does not extract archives in the S3 API. Upload the files, or use extract-archive in the Swift API."},
}

// checkExtensions returns an error if the request uses one of minioExtensions.
func (c *call) checkExtensions() error {
	for _, e := range minioExtensions {
		used := e.param != "" && c.query.Has(e.param) || e.header != "" && c.header.Get(e.header) == "true"
		if used && e.onKey == (c.key != "") {
			return s3err.NotImplemented.WithMessage("%s", e.message)
		}
	}
	return nil
}
