package web

import "net/http"

// MinIOLivenessPath is the probe that only shows that the process responds. No restart would help a server that
// fails the others.
const MinIOLivenessPath = "/minio/health/live"

// IsMinIOProbe reports whether the request is one of MinIO's health checks.
func (r *Request) IsMinIOProbe() bool {
	switch r.Path {
	case MinIOLivenessPath, "/minio/health/ready", "/minio/health/cluster", "/minio/health/cluster/read":
		return r.Method == http.MethodGet || r.Method == http.MethodHead
	}
	return false
}
