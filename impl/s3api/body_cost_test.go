package s3api

import (
	"context"
	"crypto/md5"
	"encoding/base64"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"runtime"
	"strings"
	"syscall"
	"testing"
	"time"

	"apus/impl/config"
	"apus/impl/middleware"
	"apus/impl/middleware/filtertest"
	"apus/impl/middleware/tempauth"
	"apus/impl/s3/accesspolicy"
	"apus/impl/web"
)

// bodyOperation is an operation that reads a body, with the largest one that it accepts.
type bodyOperation struct {
	method, path string
	root, item   string // XML elements; no root for other formats
	size         int
}

func bodyOperations(uploadID string) []bodyOperation {
	return []bodyOperation{
		{"PUT", "/new", "CreateBucketConfiguration", "Tag", maxTagging},
		{"PUT", "/bucket?acl", "AccessControlPolicy", "Grant", maxACL},
		{"PUT", "/bucket/o?acl", "AccessControlPolicy", "Grant", maxACL},
		{"POST", "/bucket?delete", "Delete", "Object", 2 * 1000 * 1024},
		{"POST", "/bucket/up?uploadId=" + url.QueryEscape(uploadID), "CompleteMultipartUpload", "Part", maxComplete},
		{"PUT", "/bucket?versioning", "VersioningConfiguration", "Rule", maxSettings},
		{"PUT", "/bucket?tagging", "Tagging", "Tag", maxTagging},
		{"PUT", "/bucket/o?tagging", "Tagging", "Tag", maxTagging},
		{"PUT", "/bucket?encryption", "ServerSideEncryptionConfiguration", "Rule", maxSettings},
		{"PUT", "/bucket?notification", "NotificationConfiguration", "QueueConfiguration", maxNotification},
		{"PUT", "/bucket?replication", "ReplicationConfiguration", "Rule", maxNotification},
		{"PUT", "/bucket?ownershipControls", "OwnershipControls", "Rule", maxSettings},
		{"PUT", "/bucket?publicAccessBlock", "PublicAccessBlockConfiguration", "Rule", maxSettings},
		{"PUT", "/bucket?cors", "CORSConfiguration", "CORSRule", maxCORS},
		{"PUT", "/bucket?lifecycle", "LifecycleConfiguration", "Rule", maxLifecycle},
		{"PUT", "/bucket/o?retention", "Retention", "Rule", maxSettings},
		{"PUT", "/bucket/o?legal-hold", "LegalHold", "Rule", maxSettings},
		{"PUT", "/bucket?object-lock", "ObjectLockConfiguration", "Rule", maxSettings},
		{"PUT", "/bucket?logging", "BucketLoggingStatus", "Grant", maxSettings},
		{"PUT", "/bucket?policy", "", "", accesspolicy.MaxSize},
		{"PUT", "/bucket/o", "", "", 1 << 20},
		{"PUT", "/bucket/up?partNumber=1&uploadId=" + url.QueryEscape(uploadID), "", "", 1 << 20},
		{"POST", "/bucket/o?uploads", "", "", 1 << 20},
	}
}

// cost is the status of a request and the resources that it used.
type cost struct {
	status, bytesRead int
	allocated         uint64
	took              time.Duration
}

func (c cost) String() string {
	return fmt.Sprintf("status %d, %d bytes read, %d bytes allocated, %v", c.status, c.bytesRead, c.allocated, c.took)
}

// measure sends a request with the given credentials; no key means no signature.
func (w *world) measure(key, secret, method, path, body string, header ...string) cost {
	sum := md5.Sum([]byte(body))
	req := filtertest.Request(method, path, append(header, "Content-Length", fmt.Sprint(len(body)), "Content-Md5", base64.StdEncoding.EncodeToString(sum[:]))...)
	in := &io.LimitedReader{R: strings.NewReader(body), N: int64(len(body))}
	req.Host, req.Body, req.ContentLength = "localhost", in, in.N
	if signer := w.signer; key != "" {
		signer.Key, signer.Secret, signer.Now = key, secret, w.clock.Now()
		req.Header.Set("User-Agent", secret)
		signer.Sign(req)
	}
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	begun := cpuTime()
	status := filtertest.Do(w.h, req).Status
	took := cpuTime() - begun
	runtime.ReadMemStats(&after)
	return cost{status, len(body) - int(in.N), after.TotalAlloc - before.TotalAlloc, took}
}

// cpuTime returns the CPU time of this process, which does not depend on the machine's load.
func cpuTime() time.Duration {
	var u syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &u); err != nil {
		panic(err)
	}
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}

// checkingAuth is tempauth that accepts every signature unless the client's User-Agent is
// "wrong". The test signer does not sign queries.
func checkingAuth(env *middleware.Env, opts *config.Section) (web.Filter, error) {
	f, err := tempauth.New(env, opts)
	return func(next web.Handler) web.Handler {
		inner := f(next)
		return web.HandlerFunc(func(ctx context.Context, req *web.Request) *web.Response {
			if req.Proof != nil && req.Header.Get("User-Agent") != "wrong" {
				req.Proof.Check = func(string) bool { return true }
			}
			return inner.Serve(ctx, req)
		})
	}, err
}

// signedWorld returns a world with checkingAuth, and the id of an upload to the key "up".
func signedWorld(t *testing.T, options string) (*world, string) {
	w := newWorldWithAuth(t, users+"lifecycle = yes\n"+options, checkingAuth)
	w.ok("PUT", "/bucket", "")
	w.ok("PUT", "/bucket/o", "data")
	_, id, _ := strings.Cut(w.ok("POST", "/bucket/up?uploads", "").Body, "<UploadId>")
	id, _, _ = strings.Cut(id, "<")
	return w, id
}

func TestEveryOperationWithABodyIsMeasured(t *testing.T) {
	for _, r := range subresources {
		for _, method := range []string{http.MethodPut, http.MethodPost} {
			_, exists := r.methods[method]
			for _, op := range bodyOperations("") {
				exists = exists && !(op.method == method && filtertest.Request(method, op.path).Query().Has(r.param))
			}
			if exists {
				t.Errorf("%s ?%s is missing from bodyOperations", method, r.param)
			}
		}
	}
}

func TestRefusedRequestsAreNotRead(t *testing.T) {
	filtertest.TrackBodies(t)
	for _, options := range []string{"s3_acl = no", "s3_acl = yes"} {
		w, id := signedWorld(t, options)
		for _, setUp := range []func(){
			func() {},
			func() { w.ok("PUT", "/bucket?acl", "", "X-Amz-Acl", "public-read") },
			func() { w.putPolicy(rule("Allow", "Get*")) },
		} {
			setUp()
			for _, op := range bodyOperations(id) {
				body := strings.Repeat("a", op.size)
				for _, credentials := range [][2]string{{"", ""}, {"test:tester", "wrong"}, {"test:nobody", "testing"}, {"test:guest", "testing"}} {
					if got := w.measure(credentials[0], credentials[1], op.method, op.path, body); got.status != 403 || got.bytesRead > 0 || got.allocated > 256<<10 {
						t.Errorf("%s: %s %s as %q: %v", options, op.method, op.path, credentials, got)
					}
				}
			}
		}
	}
}

func TestPolicyEvaluationIsBoundedForEachRequest(t *testing.T) {
	filtertest.TrackBodies(t)
	w, _ := signedWorld(t, "")
	list := "<Delete>" + strings.Repeat("<Object><Key>"+strings.Repeat("a", 1000)+"</Key></Object>", 1000) + "</Delete>"
	deleteAll := func(statement string) string {
		w.putPolicy(rule("Allow", "DeleteObject"), statement)
		sum := md5.Sum([]byte(list))
		return w.as("guest", "POST", "/bucket?delete", list, "Content-Md5", base64.StdEncoding.EncodeToString(sum[:])).Body
	}
	deny := func(pattern string, n int) string {
		return strings.Replace(rule("Deny", "DeleteObject"), `"Resource":[`, `"Resource":[`+strings.Repeat(`"arn:aws:s3:::bucket/`+pattern+`",`, n), 1)
	}
	if got := deleteAll(deny("*"+strings.Repeat("a", 500)+"b", 30)); !strings.Contains(got, "too long to evaluate") {
		t.Errorf("patterns that backtrack: %.300s", got)
	}
	if got := deleteAll(deny("some/prefix/*", 400)); strings.Contains(got, "too long to evaluate") {
		t.Errorf("a large ordinary policy: %.300s", got)
	}
}

func TestRefusedKeysOfDeleteObjectsAreNotRead(t *testing.T) {
	w := newSwiftACLWorld(t)
	w.putPolicy(`{"Effect":"Allow","Principal":"*","Action":"s3:DeleteObject","Resource":"arn:aws:s3:::bucket/tmp/*"}`)
	w.before = func(r *web.Request) {
		if swiftPath(r).IsObject() {
			t.Errorf("%s %s", r.Method, r.Path)
		}
	}
	const body = "<Delete><Object><Key>o</Key></Object></Delete>"
	sum := md5.Sum([]byte(body))
	got := w.as("guest", "POST", "/bucket?delete", body, "Content-Md5", base64.StdEncoding.EncodeToString(sum[:]))
	if got.Status != 200 || !strings.Contains(got.Body, "AccessDenied") {
		t.Errorf("%d %s", got.Status, got.Body)
	}
}

func TestLargeDeleteResultIsComplete(t *testing.T) {
	w := newSwiftACLWorld(t)
	w.putPolicy(`{"Effect":"Allow","Principal":"*","Action":"s3:DeleteObject","Resource":"arn:aws:s3:::bucket/tmp/*"}`)
	body := "<Delete>" + strings.Repeat("<Object><Key>"+strings.Repeat(`"`, 1000)+"</Key></Object>", 300) + "</Delete>"
	sum := md5.Sum([]byte(body))
	got := w.as("guest", "POST", "/bucket?delete", body, "Content-Md5", base64.StdEncoding.EncodeToString(sum[:]))
	if strings.Count(got.Body, "AccessDenied") != 300 || !strings.HasPrefix(got.Body, "<?xml") || !strings.HasSuffix(got.Body, "</DeleteResult>") {
		t.Errorf("%d %.200s", got.Status, got.Body)
	}
}
