package e2e

import (
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"apus/sim/child"
)

// startMemory runs apus aio --memory in an empty directory.
func startMemory(t *testing.T, args ...string) *aio {
	t.Helper()
	cmd := exec.Command(bin(t, "apus"), append([]string{"aio", "--memory", "--port", "0", "--json"}, args...)...)
	cmd.Dir = t.TempDir()
	return launch(t, cmd, cmd.Dir)
}

// maxStartupTime is about ten times what an idle machine needs from process start to the first
// response.
const maxStartupTime = 3 * time.Second

func TestMemory(t *testing.T) {
	bin(t, "apus") // exclude the build time
	start := time.Now()
	a := startMemory(t, "--user", "AKIA_x:se/cr+et", "--user", "other:me:secret", "--bucket", "one", "--bucket", "two", "--memory-limit", "64MiB")
	s := login(t, a)
	took := child.ActiveTime(time.Since(start), a.PID)
	t.Logf("the first response came after %v", took)
	if took > maxStartupTime {
		t.Errorf("the first response came after %v", took)
	}
	if got := s.want(t, 200, "GET", "", ""); got != "one\ntwo\n" {
		t.Errorf("the buckets are %q", got)
	}
	if a.User != "test:AKIA_x" || a.Key != "se/cr+et" {
		t.Errorf("the user is %s, %s", a.User, a.Key)
	}
	resp, err := http.Get(a.base(t) + "/minio/health/live")
	if err != nil || resp.StatusCode != 200 {
		t.Errorf("health check returned %v, %v", resp, err)
	} else {
		resp.Body.Close()
	}
	if status, _, text := a.s3Request(t, "GET", "/", "", ""); status != 200 || !strings.Contains(text, "<Name>one</Name>") {
		t.Errorf("signed request returned %d: %s", status, text)
	}
	checkMemoryLimit(t, s)
	a.stop(t)
	if left, err := filepath.Glob(filepath.Join(a.workDir, "*")); err != nil || len(left) > 0 {
		t.Errorf("files left behind: %q, %v", left, err)
	}
}

// The S3 features are enabled by default in memory mode, which has no configuration file.
func TestMemoryEnablesS3Features(t *testing.T) {
	a := startMemory(t, "--user", "mine:me:secret", "--bucket", "one", "--region", "eu-west-1")
	defer a.stop(t)
	if got := a.Environment["AWS_REGION"]; got != "eu-west-1" {
		t.Errorf("AWS_REGION is %s", got)
	}
	for _, r := range [][3]string{
		{"/one/key", "X-Amz-Meta-Long: " + strings.Repeat("x", 2000), "data"},
		{"/one?acl", "X-Amz-Acl: public-read", ""},
		{"/one?cors", "", "<CORSConfiguration><CORSRule><AllowedOrigin>*</AllowedOrigin><AllowedMethod>GET</AllowedMethod></CORSRule></CORSConfiguration>"},
		{"/one?lifecycle", "", "<LifecycleConfiguration><Rule><Status>Enabled</Status><Filter/><Expiration><Days>1</Days></Expiration></Rule></LifecycleConfiguration>"},
	} {
		if status, _, text := a.s3Request(t, "PUT", r[0], r[1], r[2]); status != 200 {
			t.Errorf("PUT %s returned %d: %s", r[0], status, text)
		}
	}
	resp, err := http.Get(a.base(t) + "/one/key")
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	if resp.StatusCode != 200 {
		t.Errorf("anonymous request returned %s", resp.Status)
	}
}

// checkMemoryLimit uploads until the cluster is full, then checks that deleting objects makes
// uploads possible again.
func checkMemoryLimit(t *testing.T, s *session) {
	t.Helper()
	text := strings.Repeat("x", 1<<20)
	for i := 0; ; i++ {
		status, _, body := s.do(t, "PUT", fmt.Sprint("/one/", i), "", text)
		if status == 507 && strings.Contains(body, "--memory-limit") && i > 10 {
			break
		}
		if status != 201 || i > 64 {
			t.Fatalf("upload %d returned %d: %s", i, status, body)
		}
	}
	for i := range 5 {
		s.want(t, 204, "DELETE", fmt.Sprint("/one/", i), "")
	}
	s.want(t, 201, "PUT", "/one/again", text)
	if got := s.want(t, 200, "GET", "/one/again", ""); got != text {
		t.Errorf("read back %d bytes", len(got))
	}
}

// Invalid flags make the command fail before anything starts.
func TestInvalidFlags(t *testing.T) {
	plan := filepath.Join(t.TempDir(), "plan.txt")
	if err := os.WriteFile(plan, []byte("at 1s for 2s kill node1\nat 3s power-cut node2\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, tt := range []struct{ args, want string }{
		{"--memory dir", "--memory stores nothing in dir"},
		{"--memory --memory-limit 1", "--memory-limit"},
		{"--memory-limit 1GiB", "--memory-limit requires --memory"},
		{"--memory --seed 1", "without --faults"},
		{"--memory --user me", "is not KEY:SECRET"},
		{"--memory --bucket A", "cannot be a bucket"},
		{"--memory --faults " + plan, "power-cut node2: a cluster in one process cannot inject power-cut"},
	} {
		out, err := exec.Command(bin(t, "apus"), append([]string{"aio", "--port", "0"}, strings.Fields(tt.args)...)...).CombinedOutput()
		if err == nil || !strings.Contains(string(out), tt.want) {
			t.Errorf("%s: %s, %v", tt.args, out, err)
		}
	}
}

// The same seed injects the same faults for the same client, another seed injects different
// faults, and a request succeeds within three attempts.
func TestFaultsDependOnSeed(t *testing.T) {
	first, second, other := faultTrace(t, 7), faultTrace(t, 7), faultTrace(t, 8)
	if first != second {
		t.Errorf("seed 7 first produced\n%s\nand then\n%s", first, second)
	}
	if first == other {
		t.Errorf("seed 8 produced the same faults: %s", first)
	}
	if !strings.Contains(first, "503") || !strings.Contains(first, "cut") {
		t.Errorf("seed 7 injected too few faults: %s", first)
	}
}

func faultTrace(t *testing.T, seed int) string {
	t.Helper()
	a := startMemory(t, "--bucket", "bucket", "--faults", "rough", "--seed", fmt.Sprint(seed))
	defer a.stop(t)
	// Go's client retries automatically on a reused connection.
	client := &http.Transport{DisableKeepAlives: true}
	var out strings.Builder
	do := func(method, url string, h http.Header) *http.Response {
		fmt.Fprintf(&out, "\n%s %s", method, strings.TrimPrefix(url, a.base(t)))
		for range 3 {
			req, err := http.NewRequest(method, url, nil)
			if err != nil {
				t.Fatal(err)
			}
			req.Header = h
			resp, err := client.RoundTrip(req)
			if err != nil {
				out.WriteString(" cut")
				continue
			}
			resp.Body.Close()
			fmt.Fprint(&out, " ", resp.StatusCode)
			if resp.StatusCode/100 == 2 {
				return resp
			}
		}
		t.Fatalf("all attempts failed: %s", out.String())
		return nil
	}
	resp := do("GET", a.Auth, http.Header{"X-Auth-User": {a.User}, "X-Auth-Key": {a.Key}})
	token := http.Header{"X-Auth-Token": {resp.Header.Get("X-Auth-Token")}}
	for i := range 12 {
		url := fmt.Sprint(resp.Header.Get("X-Storage-Url"), "/bucket/", i)
		do("PUT", url, token)
		do("GET", url, token)
	}
	return out.String()
}
