package s3api

import (
	"log/slog"
	"strings"
	"testing"
	"time"

	"apus/impl/middleware/filtertest"
	"apus/impl/multipart"
	"apus/impl/s3/s3err"
	"apus/impl/swift"
	"apus/impl/web"
)

func TestOversizedChunkedDocumentIsRefused(t *testing.T) {
	const text = "<Delete></Delete>"
	for body, refused := range map[string]bool{text: false, text + " ": true} {
		req := filtertest.Request("POST", "/bucket?delete")
		req.Body, req.ContentLength = strings.NewReader(body), -1
		if _, err := (&call{client: req}).readDocument(int64(len(text))); hasErrorCode(err, s3err.MalformedXML) != refused {
			t.Errorf("%q: %v", body, err)
		}
	}
}

// The sub-requests of a bulk delete run concurrently, so the hook that they share must not read
// any of them.
func TestManifestReplacedDoesNotReadLiveRequests(t *testing.T) {
	w := newWorld(t, "", "bucket")
	client := filtertest.Request("POST", "/v1/a?bulk-delete", "User-Agent", "client")
	for range 2 {
		sub := client.Sub("DELETE", "/v1/a/bucket/o", "BD")
		filtertest.Do(w.h, sub)
		sub.Header.Set("User-Agent", "modified")
	}
	var agents []string
	w.before = func(req *web.Request) { agents = append(agents, req.Header.Get("User-Agent")) }
	client.Meta.ManifestReplaced(t.Context(), swift.Path{Account: "a", Container: "bucket", Object: "o"}, "id")
	if len(agents) == 0 || agents[0] != "client" {
		t.Errorf("the hint was queued with User-Agent %q", agents)
	}
}

func TestBackendPathNamesOnlyVerifiedAccounts(t *testing.T) {
	filtertest.TrackBodies(t)
	w := newWorldWithAuth(t, users, anySignature, "bucket")
	backendPath := func(key string, at time.Time) string {
		req := filtertest.Request("GET", "/bucket/o")
		req.Host, w.signer.Key, w.signer.Now = "localhost", key, at
		w.signer.Sign(req)
		filtertest.Do(w.h, req)
		return req.Meta.BackendPath
	}
	if got := backendPath("test:tester", w.clock.Now()); got != "/v1/a/bucket/o" {
		t.Errorf("authenticated: %q", got)
	}
	if got := backendPath("AUTH_other", w.clock.Now()); got != "/v1" {
		t.Errorf("unknown access key: %q", got)
	}
	if got := backendPath("test:tester", w.clock.Now().Add(-time.Hour)); got != "/v1" {
		t.Errorf("expired signature: %q", got)
	}
}

func TestUnidentifiedKeystoneUserIsLogged(t *testing.T) {
	var log strings.Builder
	req := filtertest.Request("GET", "/bucket")
	req.Proof, req.Meta.Log = &web.Proof{AccessKey: "key"}, slog.New(slog.NewTextHandler(&log, nil))
	next := filtertest.NewNext(func(r *web.Request) *web.Response {
		r.Proof.Account, r.Proof.Project = "AUTH_p", "p"
		return filtertest.Response(501, "")
	})
	err := (&call{filter: &filter{settings: &settings{}, next: next}, ctx: t.Context(), client: req}).identify()
	if !hasErrorCode(err, s3err.ServiceUnavailable) || !strings.Contains(log.String(), "status=501") {
		t.Errorf("%v; log %q", err, log.String())
	}
}

// The authtoken filter may refuse a sub-request that has neither a token nor a signature.
func TestCollectorHintCarriesTheSignature(t *testing.T) {
	w := newWorld(t, "", "bucket")
	w.uploadOnePart("tester", "/bucket/large")
	hints := 0
	w.before = func(req *web.Request) {
		if swiftPath(req).Account == multipart.Account {
			if hints++; req.Proof == nil {
				t.Errorf("%s %s has no signature", req.Method, req.Path)
			}
		}
	}
	if w.ok("PUT", "/bucket/large", "plain"); hints == 0 {
		t.Error("no hint was queued")
	}
}
