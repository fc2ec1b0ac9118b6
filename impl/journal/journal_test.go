package journal_test

import (
	"bufio"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"apus/impl/daemon"
	"apus/impl/journal"
	"apus/impl/s3/iamapi"
	"apus/impl/tools/healthreport"
	"apus/impl/web"
	"apus/sim/scenario/harness"
)

// soon is the time within which the event of an acknowledged write arrives.
const soon = time.Second

func inBothPolicies(t *testing.T, test func(*world)) {
	for _, strong := range []bool{true, false} {
		t.Run(fmt.Sprint("strong=", strong), func(t *testing.T) { simulate(t, strong, test) })
	}
}

// upload returns the path and the body that complete a new multipart upload.
func (w *world) upload(key string) (path, body string) {
	_, text := w.s3(200, "POST", "/data/"+key+"?uploads", "")
	path = "/data/" + key + "?uploadId=" + between(text, "<UploadId>", "<")
	h, _ := w.s3(200, "PUT", path+"&partNumber=1", "a part")
	return path, "<CompleteMultipartUpload><Part><PartNumber>1</PartNumber><ETag>" + h.Get("Etag") + "</ETag></Part></CompleteMultipartUpload>"
}

func TestEachWriteGivesOneEvent(t *testing.T) {
	inBothPolicies(t, func(w *world) {
		t := w.t
		w.subscribe(200, rule(hookARN, allEvents))
		h, _ := w.s3(200, "PUT", "/data/a%20b/%2B", "hello")
		put := w.expect(soon, "ObjectCreated:Put a+b/%2B")[0].S3.Object
		require.Equal(t, []any{h.Get("Etag"), int64(5), ""}, []any{`"` + put.ETag + `"`, put.Size, put.VersionID})

		w.s3(200, "PUT", "/data/c", "", "X-Amz-Copy-Source", "/data/a%20b/%2B")
		w.s3(200, "PUT", "/data/c?tagging", "<Tagging><TagSet><Tag><Key>k</Key><Value>v</Value></Tag></TagSet></Tagging>")
		w.s3(204, "DELETE", "/data/c?tagging", "")
		w.s3(412, "PUT", "/data/c", "x", "If-None-Match", "*")
		w.s3(204, "DELETE", "/data/c", "")
		got := w.expect(soon, "ObjectCreated:Copy c", "ObjectTagging:Put c", "ObjectTagging:Delete c", "ObjectRemoved:Delete c")
		require.Less(t, got[0].S3.Object.Sequencer, got[3].S3.Object.Sequencer)

		path, parts := w.upload("m")
		_, text := w.s3(200, "POST", path, parts)
		complete := w.expect(soon, "ObjectCreated:CompleteMultipartUpload m")[0].S3.Object
		require.Contains(t, text, complete.ETag+"&")
		require.EqualValues(t, 6, complete.Size)

		for _, step := range []struct {
			status       int
			method, path string
			header       harness.Header
		}{{201, "PUT", "/data/s", nil}, {202, "POST", "/data/s", nil}, {201, "PUT", "/data/s", harness.Header{"X-Copy-From": "data/m", "X-Delete-After": "2"}}} {
			_, err := w.swift[1].Expect(w.ctx, step.status, step.method, step.path, "", step.header)
			require.NoError(t, err)
		}
		w.expect(soon, "ObjectCreated:Put s", "ObjectCreated:Copy s")
		time.Sleep(10 * time.Minute)
		w.expire()
		w.expect(11*time.Second, "LifecycleExpiration:Delete s")
		w.expect(10 * time.Minute)
		require.Zero(t, w.report().Backlog)
	})
}

func (w *world) expire() {
	for node := range 3 {
		require.NoError(w.t, w.cluster.Once(w.ctx, node, daemon.ContainerUpdater, nil))
	}
	require.NoError(w.t, w.cluster.OnceWith(w.ctx, 0, daemon.ObjectExpirer, map[string]string{"dequeue_from_legacy": "true", "s3_lifecycle_interval": "1"}, nil))
}

func TestSequencersOfVersionsHaveTheOrderOfTheWrites(t *testing.T) {
	simulate(t, true, func(w *world) {
		w.subscribe(200, rule(hookARN, allEvents))
		w.s3(200, "PUT", "/data/k", "plain")
		w.setVersioning("Enabled")
		first, _ := w.s3(200, "PUT", "/data/k", "1")
		marker, _ := w.s3(204, "DELETE", "/data/k", "")
		ids := []string{"", first.Get("X-Amz-Version-Id"), marker.Get("X-Amz-Version-Id")}
		for _, id := range []string{ids[1], ids[2], "null"} {
			w.s3(204, "DELETE", "/data/k?versionId="+id, "")
		}
		w.setVersioning("Suspended")
		w.s3(200, "PUT", "/data/k", "2")
		w.s3(204, "DELETE", "/data/k", "")
		const put, mark, remove = "ObjectCreated:Put k", "ObjectRemoved:DeleteMarkerCreated k", "ObjectRemoved:Delete k"
		got := w.expect(soon, put, put, mark, remove, remove, remove, put, mark)
		for i, id := range append(ids, ids[1], ids[2], "null", "null", "null") {
			require.Equal(t, id, got[i].S3.Object.VersionID, i)
			require.True(t, i == 0 || got[i-1].S3.Object.Sequencer < got[i].S3.Object.Sequencer, i)
		}
	})
}

func TestSequencersOfRemovalsHaveTheOrderOfTheirCommits(t *testing.T) {
	inBothPolicies(t, func(w *world) {
		w.setVersioning("Enabled")
		w.subscribe(200, rule(hookARN, "<Event>s3:ObjectRemoved:*</Event>"))
		var ids []string
		for range 3 {
			h, _ := w.s3(200, "PUT", "/data/k", "")
			ids = append(ids, h.Get("X-Amz-Version-Id"))
		}
		w.s3(204, "DELETE", "/data/k?versionId="+ids[1], "")
		w.s3(204, "DELETE", "/data/k?versionId="+ids[0], "")
		got := w.expect(soon, "ObjectRemoved:Delete k", "ObjectRemoved:Delete k")
		require.Less(w.t, got[0].S3.Object.Sequencer, got[1].S3.Object.Sequencer)
	})
}

func TestWriteThatFailsAfterItsCommitIsReported(t *testing.T) {
	for _, versioned := range []bool{false, true} {
		simulate(t, true, func(w *world) {
			deletion := "ObjectRemoved:Delete k"
			if versioned {
				w.setVersioning("Enabled")
				deletion = "ObjectRemoved:DeleteMarkerCreated k"
			}
			w.subscribe(200, rule(hookARN, allEvents))
			fail := func(method, path, body, want string) received {
				restore := w.failDoneRows()
				_, text := w.s3(503, method, path, body)
				require.Contains(t, text, "event notification")
				restore()
				return w.expect(10*time.Minute, want)[0]
			}
			put := fail("PUT", "/data/k", "hello", "ObjectCreated:Put k").S3.Object
			h, _ := w.s3(200, "HEAD", "/data/k", "")
			require.Equal(t, []any{h.Get("Etag"), int64(5), h.Get("X-Amz-Version-Id")}, []any{`"` + put.ETag + `"`, put.Size, put.VersionID})
			deleted := fail("DELETE", "/data/k", "", deletion).S3.Object
			require.Less(t, put.Sequencer, deleted.Sequencer)
			if versioned {
				removed := fail("DELETE", "/data/k?versionId="+put.VersionID, "", "ObjectRemoved:Delete k").S3.Object
				require.Equal(t, put.VersionID, removed.VersionID)
				require.Less(t, deleted.Sequencer, removed.Sequencer)
			}
			require.Zero(t, w.report().Backlog)
		})
	}
}

func TestWriteThatStoresNothingIsNotReported(t *testing.T) {
	inBothPolicies(t, func(w *world) {
		w.s3(200, "PUT", "/data/k", "old")
		w.subscribe(200, rule(hookARN, allEvents))
		w.intercept.Store(new(func(req *web.Request) *web.Response {
			if strings.HasSuffix(req.Path, "/data/k") && req.Method != "HEAD" {
				return web.NewResponse(http.StatusServiceUnavailable)
			}
			return nil
		}))
		w.s3(503, "PUT", "/data/k", "")
		w.s3(503, "DELETE", "/data/k", "")
		require.EqualValues(w.t, 2, w.report().Backlog)
		w.expect(10 * time.Minute)
		require.Zero(w.t, w.report().Backlog)
	})
}

func TestRepeatedCompletionGivesTheEventOfAReplacedObject(t *testing.T) {
	simulate(t, true, func(w *world) {
		w.subscribe(200, rule(hookARN, allEvents))
		path, parts := w.upload("k")
		restore := w.failDoneRows()
		w.s3(503, "POST", path, parts)
		restore()
		w.s3(200, "POST", path, parts)
		w.s3(200, "PUT", "/data/k", "later")
		w.s3(200, "POST", path, parts)
		const complete = "ObjectCreated:CompleteMultipartUpload k"
		got := w.expect(10*time.Minute, complete, "ObjectCreated:Put k", complete)
		require.Less(t, got[2].S3.Object.Sequencer, got[1].S3.Object.Sequencer)
	})
}

func TestDeadTargetKeepsItsBacklogUpToTheLimit(t *testing.T) {
	simulate(t, true, func(w *world) {
		require.NoError(t, w.call(admin, nil, "PutTarget", "Target", "hook", "Url", w.hook.url, "Accounts", "*", "Limit", "2"))
		w.subscribe(200, rule(hookARN, "<Event>s3:ObjectCreated:*</Event>"))
		fill := func() {
			w.hook.respond(func(received) int { return 503 })
			w.s3(200, "PUT", "/data/k", "1")
			w.s3(200, "PUT", "/data/k", "2")
			time.Sleep(time.Minute)
			_, text := w.s3(503, "PUT", "/data/k", "3")
			require.Contains(t, text, "backlog of event notifications is full")
			w.s3(204, "DELETE", "/data/k", "") // no rule selects it
			r := w.report()
			require.True(t, r.Full && r.Failing && r.Backlog == 2 && !r.Oldest.IsZero() && strings.Contains(r.LastError, "503"), "%+v", r)
		}
		fill()
		w.hook.respond(nil)
		w.expect(time.Minute, "ObjectCreated:Put k", "ObjectCreated:Put k")

		fill()
		require.True(t, iamapi.HasCode(w.call(admin, nil, "DeleteTarget", "Target", "hook"), "DeleteConflict"))
		var discarded journal.Discarded
		require.NoError(t, w.call(admin, &discarded, "DiscardEvents", "Target", "hook"))
		require.Equal(t, 2, discarded.Events)
		time.Sleep(10 * time.Second)
		w.s3(200, "PUT", "/data/later", "4")
		w.hook.respond(nil)
		w.expect(time.Minute, "ObjectCreated:Put later")

		require.NoError(t, w.call(admin, nil, "DeleteTarget", "Target", "hook"))
		time.Sleep(time.Minute)
		w.s3(200, "PUT", "/data/k", "5")
		w.expect(time.Minute)
	})
}

func TestRulesAreValidated(t *testing.T) {
	simulate(t, true, func(w *world) {
		filter := func(name, value string) string {
			return "<Event>s3:ObjectCreated:*</Event><Filter><S3Key><FilterRule><Name>" + name + "</Name><Value>" + value + "</Value></FilterRule></S3Key></Filter>"
		}
		require.NoError(t, w.call(admin, nil, "PutTarget", "Target", "foreign", "Url", w.hook.url, "Accounts", "other"))
		require.True(t, iamapi.HasCode(w.call(owner, nil, "PutTarget", "Target", "own", "Url", w.hook.url, "Accounts", "test"), "AccessDenied"))
		for _, c := range []struct {
			want  string
			rules []string
		}{
			{"no target", []string{rule("arn:aws:sqs:::missing", allEvents)}},
			{"no target", []string{rule("arn:aws:sqs:::foreign", allEvents)}},
			{"ARN is invalid", []string{rule(w.hook.url, allEvents)}},
			{"not supported", []string{rule(hookARN, "<Event>s3:ObjectRestore:*</Event>")}},
			{"overlap", []string{rule(hookARN, filter("prefix", "a")), rule(hookARN, filter("suffix", "b"))}},
			{"overlap", []string{rule("arn:minio:sqs:a:hook:webhook", allEvents), rule("arn:minio:sqs:b:hook:webhook", allEvents)}},
			{"MalformedXML", []string{rule(hookARN, strings.ReplaceAll(filter("prefix", "a"), "Value", "value"))}},
			{"one rule named prefix", []string{rule(hookARN, filter("infix", "a"))}},
			{"MalformedXML", []string{rule(hookARN, "")}},
		} {
			require.Contains(t, w.subscribe(400, c.rules...), c.want)
		}
		w.subscribe(200, rule(hookARN, "<Id>one</Id>"+filter("Prefix", "a&lt;")), rule("arn:minio:sqs::HOOK:webhook", "<Id>two</Id>"+filter("prefix", "b/")))
		_, text := w.s3(200, "GET", "/data?notification", "")
		require.Contains(t, text, "<QueueConfiguration><Id>one</Id><Queue>"+hookARN+"</Queue>"+filter("Prefix", "a&lt;")+"</QueueConfiguration>")
		w.s3(200, "PUT", "/data/c", "")
		w.s3(200, "PUT", "/data/b/1", "", "X-Amz-Meta-A_b", `"x"`)
		got := w.expect(soon, "s3:ObjectCreated:Put b%2F1")[0].S3
		require.Equal(t, []string{"two", `"x"`}, []string{got.ConfigurationID, got.Object.UserMetadata["X-Amz-Meta-A_b"]})
		w.subscribe(200)
		w.s3(200, "PUT", "/data/b/1", "")
		w.expect(time.Minute)
	})
}

func TestListenerGetsTheWritesOfAllProxiesUntilItsKeyIsRevoked(t *testing.T) {
	simulate(t, true, func(w *world) {
		var r iamapi.Result
		require.NoError(t, w.call(owner, nil, "CreateUser", "UserName", "ann"))
		require.NoError(t, w.call(owner, &r, "CreateAccessKey", "UserName", "ann"))
		ann := iamapi.Credentials{AccessKeyID: r.AccessKey.AccessKeyID, SecretAccessKey: r.AccessKey.SecretAccessKey}
		const path = "/data?events=s3%3AObjectCreated%3A%2A&events=s3%3AObjectAccessed%3A%2A&ping=1&prefix=a"
		_, err := w.swift[0].Expect(w.ctx, 204, "POST", "/data", "", harness.Header{"X-Container-Read": ".r:*,.rlistings"})
		require.NoError(t, err)
		require.NoError(t, w.call(owner, nil, "PutUserPolicy", "UserName", "ann", "PolicyName", "p", "PolicyDocument",
			`{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Action":"s3:List*","Resource":"*"}]}`))
		resp := w.send(ann, 1, "GET", path, "")
		resp.Body.Close()
		require.Equal(t, 403, resp.StatusCode, "the right to list gives none to listen")
		resp = w.send(iamapi.Credentials{AccessKeyID: "test:tester3", SecretAccessKey: "testing3"}, 1, "GET", "/data?notification", "")
		text, _ := io.ReadAll(resp.Body)
		resp.Body.Close()
		require.Contains(t, string(text), "AccessDenied", "nor to read the rules")

		require.NoError(t, w.call(owner, nil, "PutUserPolicy", "UserName", "ann", "PolicyName", "p", "PolicyDocument",
			`{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Action":"s3:ListenBucketNotification","Resource":"arn:aws:s3:::data"}]}`))
		time.Sleep(time.Minute)
		resp = w.send(ann, 1, "GET", path, "")
		defer resp.Body.Close()
		require.Equal(t, 200, resp.StatusCode)
		w.s3(200, "PUT", "/data/b", "")
		w.s3(200, "PUT", "/data/a1", "")
		time.Sleep(20 * time.Second)
		w.s3(200, "PUT", "/data/a2", "")
		time.Sleep(soon)
		require.NoError(t, w.call(owner, nil, "DeleteAccessKey", "UserName", "ann", "AccessKeyId", ann.AccessKeyID))
		time.Sleep(20 * time.Second)
		w.s3(200, "PUT", "/data/a3", "")
		var got []received
		lines := bufio.NewScanner(resp.Body)
		for lines.Scan() {
			var m struct{ Records []received }
			require.NoError(t, json.Unmarshal(lines.Bytes(), &m))
			got = slices.Concat(got, m.Records)
		}
		require.NoError(t, lines.Err())
		require.Equal(t, "[s3:ObjectCreated:Put a1 s3:ObjectCreated:Put a2]", fmt.Sprint(got))
	})
}

func TestHealthShowsTheBacklog(t *testing.T) {
	simulate(t, true, func(w *world) {
		w.subscribe(200, rule(hookARN, allEvents))
		w.hook.respond(func(received) int { return 503 })
		w.s3(200, "PUT", "/data/k", "")
		time.Sleep(time.Minute)
		_, out := w.cluster.RunTool(w.ctx, "proxy1", healthreport.Run, "/etc/swift")
		require.Regexp(t, `hook +1 +1,000,000 +1m\ds +the webhook has responded with 503`, out)
		require.Contains(t, out, "warning: the target hook does not accept its events, of which 1 are waiting")
	})
}
