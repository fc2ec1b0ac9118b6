package healthcheck_test

import (
	"io/fs"
	"testing"

	"apus/impl/host"
	"apus/impl/middleware/filtertest"
	"apus/impl/middleware/healthcheck"
)

// fakeFS is a host.FS that only reports which files exist.
type fakeFS struct {
	host.FS
	exist map[string]bool
}

func (f fakeFS) Stat(name string) (fs.FileInfo, error) {
	if f.exist[name] {
		return nil, nil
	}
	return nil, fs.ErrNotExist
}

func TestHealthcheck(t *testing.T) {
	for _, tt := range []struct {
		name, options, path string
		status              int
		body                string
	}{
		{"ok", "", "/healthcheck", 200, "OK"},
		{"not disabled", "disable_path = /etc/absent", "/healthcheck", 200, "OK"},
		{"disabled", "disable_path = /etc/present", "/healthcheck", 503, "DISABLED BY FILE"},
		{"other paths are passed on", "disable_path = /etc/present", "/healthcheck/x", 299, "next"},
		{"MinIO's readiness", "", "/minio/health/ready", 200, "OK"},
		{"MinIO's readiness, disabled", "disable_path = /etc/present", "/minio/health/ready", 503, "DISABLED BY FILE"},
		{"MinIO's liveness, disabled", "disable_path = /etc/present", "/minio/health/live", 200, "OK"},
		{"a key of a bucket named minio", "", "/minio/health/report", 299, "next"},
		{"root is passed on", "", "/", 299, "next"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			filtertest.TrackBodies(t)
			h := &host.Host{FS: fakeFS{exist: map[string]bool{"/etc/present": true}}}
			f, _ := filtertest.Filter(t, healthcheck.New, h, tt.options, nil)
			got := filtertest.Do(f(filtertest.NewNext(filtertest.Respond(299, "next"))), filtertest.Request("GET", tt.path))
			if got.Status != tt.status || got.Body != tt.body {
				t.Errorf("%d %q", got.Status, got.Body)
			}
			if ct := got.Header.Get("Content-Type"); got.Body != "next" && ct != "text/plain" {
				t.Errorf("Content-Type %q", ct)
			}
		})
	}
}
