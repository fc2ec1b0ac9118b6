package s3api

import (
	"context"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"apus/impl/config"
	"apus/impl/lib/atrest"
	"apus/impl/middleware"
	"apus/impl/middleware/encryption"
	"apus/impl/middleware/filtertest"
	"apus/impl/queue/registry"
	"apus/impl/swift"
	"apus/impl/web"
)

// setEncryption restarts the proxy with the encryption filter, which is enabled or only decrypts.
func (w *world) setEncryption(enabled bool) { w.setEncryptionWith(enabled, "") }

// setEncryptionWith is like setEncryption, with the ID of the active root secret: "" or "2".
func (w *world) setEncryptionWith(enabled bool, active string) {
	secret, err := atrest.NewSecret(make([]byte, atrest.MinSecretSize))
	require.NoError(w.t, err)
	secrets, err := atrest.NewSecrets(map[string]atrest.Secret{"": secret, "2": secret}, active, atrest.Version2)
	require.NoError(w.t, err)
	conf := fmt.Sprintf("[filter:s3api]\nmin_segment_size = 1\n[filter:encryption]\ndisable_encryption = %v\n", !enabled)
	w.start(conf, ownerAuthFilter, namedFilter{"encryption", func(env *middleware.Env, opts *config.Section) (web.Filter, error) {
		env.Host.Log = slog.New(slog.DiscardHandler)
		env.Info.RegisterAdmin(middleware.KeymasterSection, middleware.Keymaster{Active: active})
		f, err := encryption.New(env, opts)
		return func(next web.Handler) web.Handler {
			inner := f(next)
			return web.HandlerFunc(func(ctx context.Context, req *web.Request) *web.Response {
				return inner.Serve(atrest.WithSecrets(ctx, secrets), req)
			})
		}, err
	}})
}

func (w *world) reported(path string) string { return w.ok("HEAD", path, "").Header.Get(sseHeader) }

func TestEncryptionHeaders(t *testing.T) {
	w := newWorld(t, "", "bucket")
	w.fails("NotImplemented", "PUT", "/bucket/o", "x", sseHeader, sseS3)
	w.setEncryption(false)
	w.fails("NotImplemented", "PUT", "/bucket/o", "x", sseHeader, sseS3)
	w.fails("NotImplemented", "POST", "/bucket/o?uploads", "", sseHeader, sseS3)
	w.setEncryption(true)
	w.fails("NotImplemented", "PUT", "/bucket/o", "x", sseHeader, sseKMS)
	w.fails("NotImplemented", "PUT", "/bucket/o", "x", sseHeader+"-Customer-Algorithm", sseS3)
	w.fails("InvalidArgument", "PUT", "/bucket/o", "x", sseHeader, "aes256")
	w.fails("InvalidArgument", "PUT", "/bucket/o", "x", sseHeader, sseS3, sseHeader+"-Aws-Kms-Key-Id", "key")
	w.fails("InvalidArgument", "PUT", "/bucket/o", "x", sseHeader+"-Context", "e30=")
	w.fails("NoSuchKey", "GET", "/bucket/o", "")
	w.ok("PUT", "/bucket/o", "x", sseHeader, sseS3)
	w.fails("InvalidArgument", "GET", "/bucket/o", "", sseHeader, sseS3)
}

// Reads report how the data is stored, whatever happens to new data.
func TestEncryptionIsReportedByObject(t *testing.T) {
	w := newWorld(t, "min_segment_size = 1", "bucket")
	w.ok("PUT", "/bucket/old", "x")
	w.upload("/bucket/old-parts", nil, "a", "b")
	list, id := w.uploadParts("/bucket/mixed", nil, "a", "b")

	w.setEncryption(true)
	require.Equal(t, sseS3, w.ok("PUT", "/bucket/mixed?partNumber=2&uploadId="+id, "b").Header.Get(sseHeader))
	require.Empty(t, w.ok("POST", "/bucket/mixed?uploadId="+id, list).Header.Get(sseHeader))
	list, id = w.uploadParts("/bucket/new-parts", nil, "a", "")
	for range 2 {
		require.Equal(t, sseS3, w.ok("POST", "/bucket/new-parts?uploadId="+id, list).Header.Get(sseHeader))
	}
	w.ok("PUT", "/bucket/copy", "", copySource, "bucket/mixed")
	require.Equal(t, 201, filtertest.Do(w.h, filtertest.Request("PUT", "/v1/a/bucket/nested?multipart-manifest=get",
		"X-Copy-From", "bucket/old-parts", "Content-Length", "0")).Status)
	for _, enabled := range []bool{true, false} {
		w.setEncryption(enabled)
		for key, want := range map[string]string{"old": "", "old-parts": "", "mixed": "", "nested": "", "new-parts": sseS3, "copy": sseS3} {
			require.Equal(t, want, w.reported("/bucket/"+key), key)
			require.Equal(t, want, w.ok("GET", "/bucket/"+key, "").Header.Get(sseHeader), key)
		}
	}
	require.Empty(t, w.ok("PUT", "/bucket/plain", "", copySource, "bucket/new-parts").Header.Get(sseHeader))
	require.Empty(t, w.reported("/bucket/plain"))
}

func TestUploadThatAskedForEncryptionGetsNoPlaintextPart(t *testing.T) {
	w := newWorld(t, "", "bucket")
	w.setEncryption(true)
	w.ok("PUT", "/bucket/source", "x")
	_, asked := w.uploadParts("/bucket/o", []string{sseHeader, sseS3}, "a")
	_, other := w.uploadParts("/bucket/o", nil, "a")
	w.setEncryption(false)
	w.fails("NotImplemented", "PUT", "/bucket/o?partNumber=2&uploadId="+asked, "b")
	w.fails("NotImplemented", "PUT", "/bucket/o?partNumber=2&uploadId="+asked, "", copySource, "bucket/source")
	w.ok("PUT", "/bucket/o?partNumber=2&uploadId="+other, "b")
}

func TestNoPlaintextReachesTheProxy(t *testing.T) {
	const secret = "confidential"
	w := newWorld(t, "", "bucket")
	w.setEncryption(true)
	var paths sync.Map
	w.before = func(req *web.Request) {
		require.NotContains(t, fmt.Sprint(req.Header), secret, "%s %q", req.Method, req.Path)
		if _, p, _ := req.Swift(); p.IsObject() && p.Account == "a" {
			paths.Store(p, true)
		}
	}
	meta := []string{"X-Amz-Meta-A", secret}
	for range 2 {
		w.ok("PUT", "/bucket/o", secret, meta...)
		w.ok("PUT", "/bucket/o?tagging", "<Tagging><TagSet><Tag><Key>k</Key><Value>v</Value></Tag></TagSet></Tagging>")
		w.ok("PUT", "/bucket/copy", "", copySource, "bucket/o")
		w.upload("/bucket/parts", meta, secret, secret)
		w.uploadParts("/bucket/open", meta, secret)
		for _, key := range []string{"o", "copy", "parts"} {
			got := w.ok("GET", "/bucket/"+key, "")
			require.True(t, strings.HasPrefix(got.Body, secret), key)
			require.Equal(t, secret, got.Header.Get(meta[0]), key)
		}
		w.ok("PUT", "/bucket?versioning", "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>")
	}
	stored := 0
	for key := range paths.Range {
		p := key.(swift.Path)
		if o, ok := w.Object(p.Container + "/" + p.Object); ok {
			stored++
			require.NotContains(t, fmt.Sprint(o), secret, "%q", p)
		}
	}
	require.Greater(t, stored, 10)
}

func TestBucketEncryption(t *testing.T) {
	rule := func(settings, more string) string {
		return "<ServerSideEncryptionConfiguration><Rule><ApplyServerSideEncryptionByDefault>" + settings +
			"</ApplyServerSideEncryptionByDefault>" + more + "</Rule></ServerSideEncryptionConfiguration>"
	}
	const path, aes = "/bucket?encryption", "<SSEAlgorithm>AES256</SSEAlgorithm>"
	w := newWorld(t, "", "bucket")
	w.setEncryption(true)
	for text, code := range map[string]string{
		"":                                     "MalformedXML",
		"<ServerSideEncryptionConfiguration/>": "MalformedXML",
		rule("", ""):                           "MalformedXML",
		rule(aes, "<Other/>"):                  "MalformedXML",
		rule(aes+"<KMSMasterKeyID>k</KMSMasterKeyID>", ""):                                                  "InvalidArgument",
		rule("<SSEAlgorithm>aws:kms</SSEAlgorithm>", ""):                                                    "NotImplemented",
		rule(aes, "<BlockedEncryptionTypes><EncryptionType>NONE</EncryptionType></BlockedEncryptionTypes>"): "NotImplemented",
	} {
		w.fails(code, "PUT", path, text)
	}
	w.ok("PUT", path, rule(aes, "<BucketKeyEnabled>true</BucketKeyEnabled>"))
	w.ok("DELETE", path, "")
	require.Contains(t, w.ok("GET", path, "").Body, aes)
	w.ok("PUT", path, rule(aes, ""))
	for _, method := range []string{"GET", "PUT", "DELETE"} {
		w.fails("NoSuchBucket", method, "/missing?encryption", rule(aes, ""))
	}
	w.setEncryption(false)
	w.fails("ServerSideEncryptionConfigurationNotFoundError", "GET", path, "")
	w.fails("NotImplemented", "PUT", path, rule(aes, ""))
	w.ok("DELETE", path, "")
}

// Swift's object-expirer needs no keys, so existing configurations give it none.
func TestCollectorWithoutKeys(t *testing.T) {
	w := newWorld(t, "", "bucket")
	w.setEncryption(true)
	w.upload("/bucket/overwritten", nil, "a", "b")
	w.upload("/bucket/archived", nil, "c", "d")
	w.upload("/bucket/current", nil, "e", "f")
	w.ok("PUT", "/bucket/overwritten", "x")
	w.ok("PUT", "/bucket?versioning", "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>")
	w.ok("PUT", "/bucket/archived", "x")
	w.clock.Advance(8 * day)
	w.collect()
	require.Len(t, w.Names("bucket+segments"), 4)
	w.wantObject("/bucket/archived?versionId=null", "cd")
	w.wantObject("/bucket/current", "ef")
	w.ok("DELETE", "/bucket/archived?versionId=null", "")
	w.collect()
	require.Len(t, w.Names("bucket+segments"), 2)
}

// refuseCiphertext responds to reads of encrypted objects as a proxy without the encryption filter does.
func refuseCiphertext(*middleware.Env, *config.Section) (web.Filter, error) {
	return func(next web.Handler) web.Handler {
		return web.HandlerFunc(func(ctx context.Context, req *web.Request) *web.Response {
			resp := next.Serve(ctx, req)
			read := req.Method == "GET" || req.Method == "HEAD"
			if read && resp.OK() && atrest.Encrypted(resp.Header) && req.Header.Get(atrest.AcceptHeader) == "" {
				resp.Abandon()
				return filtertest.Response(500, "")
			}
			return resp
		})
	}, nil
}

// A pass without keys keeps encrypted objects and reports that. A pass with keys then deletes them.
func TestLifecyclePassWithoutKeys(t *testing.T) {
	for _, versioned := range []bool{false, true} {
		t.Run(fmt.Sprint(versioned), func(t *testing.T) {
			w := newWorld(t, "lifecycle = yes", "bucket")
			w.start("[filter:s3api]\nlifecycle = yes", ownerAuthFilter, namedFilter{"keyless", refuseCiphertext})
			keyless := w.h
			w.ok("PUT", "/bucket?lifecycle", lifecycleDocument("<Filter/>"+afterADay))
			w.setEncryption(true)
			if versioned {
				w.ok("PUT", "/bucket?versioning", "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>")
			}
			w.ok("PUT", "/bucket/o", "x")
			w.clock.Advance(3 * day)
			req := filtertest.Request("POST", "/v1/a/bucket", registry.Header, "yes")
			req.AuthorizeOverride, req.Owner = true, true
			req.Meta.Log = slog.New(slog.DiscardHandler)
			got := filtertest.Do(keyless, req)
			if versioned {
				require.Equal(t, 500, got.Status)
			} else {
				require.Equal(t, 200, got.Status)
				require.JSONEq(t, `{"objects": 0, "versions": 0, "uploads": 0, "errors": 1}`, got.Body)
			}
			w.wantObject("/bucket/o", "x")
			require.Equal(t, registry.PassResult{Objects: 1}, w.lifecyclePass())
			w.fails("NoSuchKey", "GET", "/bucket/o", "")
		})
	}
}

// Fragments of two ciphertexts with one timestamp could leave too few of either.
func TestRetriedCompleteSharesTimestampOnlyWithSameCiphertext(t *testing.T) {
	type proxy struct {
		encrypts bool
		active   string
	}
	for _, attempts := range [][2]proxy{
		{{true, ""}, {true, ""}}, {{true, ""}, {true, "2"}}, {{true, ""}, {false, ""}}, {{false, ""}, {true, ""}}, {{false, ""}, {false, "2"}},
	} {
		t.Run(fmt.Sprint(attempts), func(t *testing.T) {
			w := newWorld(t, "", "bucket")
			list, id := w.uploadParts("/bucket/key", nil, "new")
			var stamps []string
			w.Fail = func(req *web.Request) int {
				if req.Method != "PUT" || req.Header.Get("X-Static-Large-Object") == "" {
					return 0
				}
				if stamps = append(stamps, req.Header.Get("X-Timestamp")); len(stamps) == 1 {
					return 503
				}
				return 0
			}
			for _, p := range attempts {
				w.setEncryptionWith(p.encrypts, p.active)
				w.s3("POST", "/bucket/key?uploadId="+id, list)
				w.clock.Advance(time.Second)
			}
			w.wantObject("/bucket/key", "new")
			require.Len(t, stamps, 2)
			same := attempts[0] == attempts[1] || !attempts[0].encrypts && !attempts[1].encrypts
			require.Equal(t, same, stamps[0] == stamps[1])
		})
	}
}

func TestUploadThatAskedForEncryptionGetsNoPlaintextManifest(t *testing.T) {
	w := newWorld(t, "", "bucket")
	w.setEncryption(true)
	list, id := w.uploadParts("/bucket/o", []string{sseHeader, sseS3, "X-Amz-Meta-Color", "secret"}, "a")
	w.setEncryption(false)
	w.fails("NotImplemented", "POST", "/bucket/o?uploadId="+id, list)
	require.Empty(t, w.Names("bucket"))
	w.setEncryption(true)
	w.ok("POST", "/bucket/o?uploadId="+id, list)
	w.setEncryption(false)
	w.ok("POST", "/bucket/o?uploadId="+id, list) // a repetition writes nothing
}
