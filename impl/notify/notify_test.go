package notify_test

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

	"apus/impl/journal"
	"apus/impl/journal/journaltest"
	"apus/impl/s3/iamapi"
	"apus/impl/web"
	"apus/sim/scenario/harness"
)

func inBothPolicies(t *testing.T, test func(*journaltest.World)) {
	for _, strong := range []bool{true, false} {
		t.Run(fmt.Sprint("strong=", strong), func(t *testing.T) { journaltest.Simulate(t, strong, test) })
	}
}

// beginUpload returns the path and the body that complete a new multipart upload.
func beginUpload(w *journaltest.World, key string) (path, body string) {
	_, text := w.S3(200, "POST", "/data/"+key+"?uploads", "")
	path = "/data/" + key + "?uploadId=" + journaltest.Between(text, "<UploadId>", "<")
	h, _ := w.S3(200, "PUT", path+"&partNumber=1", "a part")
	return path, "<CompleteMultipartUpload><Part><PartNumber>1</PartNumber><ETag>" + h.Get("Etag") + "</ETag></Part></CompleteMultipartUpload>"
}

func TestEachWriteGivesOneEvent(t *testing.T) {
	inBothPolicies(t, func(w *journaltest.World) {
		t := w.T
		w.Subscribe(200, journaltest.Rule(journaltest.HookARN, journaltest.AllEvents))
		h, _ := w.S3(200, "PUT", "/data/a%20b/%2B", "hello")
		put := w.Expect(journaltest.Soon, "ObjectCreated:Put a+b/%2B")[0].S3.Object
		require.Equal(t, []any{h.Get("Etag"), int64(5), ""}, []any{`"` + put.ETag + `"`, put.Size, put.VersionID})

		w.S3(200, "PUT", "/data/c", "", "X-Amz-Copy-Source", "/data/a%20b/%2B")
		w.S3(200, "PUT", "/data/c?tagging", "<Tagging><TagSet><Tag><Key>k</Key><Value>v</Value></Tag></TagSet></Tagging>")
		w.S3(204, "DELETE", "/data/c?tagging", "")
		w.S3(412, "PUT", "/data/c", "x", "If-None-Match", "*")
		w.S3(204, "DELETE", "/data/c", "")
		got := w.Expect(journaltest.Soon, "ObjectCreated:Copy c", "ObjectTagging:Put c", "ObjectTagging:Delete c", "ObjectRemoved:Delete c")
		require.Less(t, got[0].S3.Object.Sequencer, got[3].S3.Object.Sequencer)

		path, parts := beginUpload(w, "m")
		_, text := w.S3(200, "POST", path, parts)
		complete := w.Expect(journaltest.Soon, "ObjectCreated:CompleteMultipartUpload m")[0].S3.Object
		require.Contains(t, text, complete.ETag+"&")
		require.EqualValues(t, 6, complete.Size)

		for _, step := range []struct {
			status       int
			method, path string
			header       harness.Header
		}{{201, "PUT", "/data/s", nil}, {202, "POST", "/data/s", nil}, {201, "PUT", "/data/s", harness.Header{"X-Copy-From": "data/m", "X-Delete-After": "2"}}} {
			_, err := w.Swift[1].Expect(w.Ctx, step.status, step.method, step.path, "", step.header)
			require.NoError(t, err)
		}
		w.Expect(journaltest.Soon, "ObjectCreated:Put s", "ObjectCreated:Copy s")
		time.Sleep(10 * time.Minute)
		w.Expire()
		w.Expect(11*time.Second, "LifecycleExpiration:Delete s")
		w.Expect(10 * time.Minute)
		require.Zero(t, w.Report().Backlog)
	})
}

func TestSequencersOfVersionsHaveTheOrderOfTheWrites(t *testing.T) {
	journaltest.Simulate(t, true, func(w *journaltest.World) {
		w.Subscribe(200, journaltest.Rule(journaltest.HookARN, journaltest.AllEvents))
		w.S3(200, "PUT", "/data/k", "plain")
		w.SetVersioning("Enabled")
		first, _ := w.S3(200, "PUT", "/data/k", "1")
		marker, _ := w.S3(204, "DELETE", "/data/k", "")
		ids := []string{"", first.Get("X-Amz-Version-Id"), marker.Get("X-Amz-Version-Id")}
		for _, id := range []string{ids[1], ids[2], "null"} {
			w.S3(204, "DELETE", "/data/k?versionId="+id, "")
		}
		w.SetVersioning("Suspended")
		w.S3(200, "PUT", "/data/k", "2")
		w.S3(204, "DELETE", "/data/k", "")
		const put, mark, remove = "ObjectCreated:Put k", "ObjectRemoved:DeleteMarkerCreated k", "ObjectRemoved:Delete k"
		got := w.Expect(journaltest.Soon, put, put, mark, remove, remove, remove, put, mark)
		for i, id := range append(ids, ids[1], ids[2], "null", "null", "null") {
			require.Equal(t, id, got[i].S3.Object.VersionID, i)
			require.True(t, i == 0 || got[i-1].S3.Object.Sequencer < got[i].S3.Object.Sequencer, i)
		}
	})
}

func TestSequencersOfRemovalsHaveTheOrderOfTheirCommits(t *testing.T) {
	inBothPolicies(t, func(w *journaltest.World) {
		w.SetVersioning("Enabled")
		w.Subscribe(200, journaltest.Rule(journaltest.HookARN, "<Event>s3:ObjectRemoved:*</Event>"))
		var ids []string
		for range 3 {
			h, _ := w.S3(200, "PUT", "/data/k", "")
			ids = append(ids, h.Get("X-Amz-Version-Id"))
		}
		w.S3(204, "DELETE", "/data/k?versionId="+ids[1], "")
		w.S3(204, "DELETE", "/data/k?versionId="+ids[0], "")
		got := w.Expect(journaltest.Soon, "ObjectRemoved:Delete k", "ObjectRemoved:Delete k")
		require.Less(w.T, got[0].S3.Object.Sequencer, got[1].S3.Object.Sequencer)
	})
}

func TestWriteThatFailsAfterItsCommitIsReported(t *testing.T) {
	for _, versioned := range []bool{false, true} {
		journaltest.Simulate(t, true, func(w *journaltest.World) {
			deletion := "ObjectRemoved:Delete k"
			if versioned {
				w.SetVersioning("Enabled")
				deletion = "ObjectRemoved:DeleteMarkerCreated k"
			}
			w.Subscribe(200, journaltest.Rule(journaltest.HookARN, journaltest.AllEvents))
			fail := func(method, path, body, want string) journaltest.Received {
				restore := w.FailClosedRows()
				_, text := w.S3(503, method, path, body)
				require.Contains(t, text, "event notification")
				restore()
				return w.Expect(10*time.Minute, want)[0]
			}
			put := fail("PUT", "/data/k", "hello", "ObjectCreated:Put k").S3.Object
			h, _ := w.S3(200, "HEAD", "/data/k", "")
			require.Equal(t, []any{h.Get("Etag"), int64(5), h.Get("X-Amz-Version-Id")}, []any{`"` + put.ETag + `"`, put.Size, put.VersionID})
			deleted := fail("DELETE", "/data/k", "", deletion).S3.Object
			require.Less(t, put.Sequencer, deleted.Sequencer)
			if versioned {
				removed := fail("DELETE", "/data/k?versionId="+put.VersionID, "", "ObjectRemoved:Delete k").S3.Object
				require.Equal(t, put.VersionID, removed.VersionID)
				require.Less(t, deleted.Sequencer, removed.Sequencer)
			}
			require.Zero(t, w.Report().Backlog)
		})
	}
}

func TestWriteThatStoresNothingIsNotReported(t *testing.T) {
	inBothPolicies(t, func(w *journaltest.World) {
		w.S3(200, "PUT", "/data/k", "old")
		w.Subscribe(200, journaltest.Rule(journaltest.HookARN, journaltest.AllEvents))
		w.Intercept.Store(new(func(req *web.Request) *web.Response {
			if strings.HasSuffix(req.Path, "/data/k") && req.Method != "HEAD" {
				return web.NewResponse(http.StatusServiceUnavailable)
			}
			return nil
		}))
		w.S3(503, "PUT", "/data/k", "")
		w.S3(503, "DELETE", "/data/k", "")
		require.EqualValues(w.T, 2, w.Report().Backlog)
		w.Expect(10 * time.Minute)
		require.Zero(w.T, w.Report().Backlog)
	})
}

func TestRepeatedCompletionGivesTheEventOfAReplacedObject(t *testing.T) {
	journaltest.Simulate(t, true, func(w *journaltest.World) {
		w.Subscribe(200, journaltest.Rule(journaltest.HookARN, journaltest.AllEvents))
		path, parts := beginUpload(w, "k")
		restore := w.FailClosedRows()
		w.S3(503, "POST", path, parts)
		restore()
		w.S3(200, "POST", path, parts)
		w.S3(200, "PUT", "/data/k", "later")
		w.S3(200, "POST", path, parts)
		const complete = "ObjectCreated:CompleteMultipartUpload k"
		got := w.Expect(10*time.Minute, complete, "ObjectCreated:Put k", complete)
		require.Less(t, got[2].S3.Object.Sequencer, got[1].S3.Object.Sequencer)
	})
}

func TestDeadTargetKeepsItsBacklogUpToTheLimit(t *testing.T) {
	journaltest.Simulate(t, true, func(w *journaltest.World) {
		require.NoError(t, w.Call(journaltest.Admin, nil, "PutTarget", "Target", "hook", "Url", w.Hook.URL, "Accounts", "*", "Limit", "2"))
		w.Subscribe(200, journaltest.Rule(journaltest.HookARN, "<Event>s3:ObjectCreated:*</Event>"))
		fill := func() {
			w.Hook.Respond(func(journaltest.Received) int { return 503 })
			w.S3(200, "PUT", "/data/k", "1")
			w.S3(200, "PUT", "/data/k", "2")
			time.Sleep(time.Minute)
			_, text := w.S3(503, "PUT", "/data/k", "3")
			require.Contains(t, text, "backlog of event notifications is full")
			w.S3(204, "DELETE", "/data/k", "") // no rule selects it
			r := w.Report()
			require.True(t, r.Full && r.Failing && r.Backlog == 2 && !r.Oldest.IsZero() && strings.Contains(r.LastError, "503"), "%+v", r)
		}
		fill()
		w.Hook.Respond(nil)
		w.Expect(time.Minute, "ObjectCreated:Put k", "ObjectCreated:Put k")

		fill()
		require.True(t, iamapi.HasCode(w.Call(journaltest.Admin, nil, "DeleteTarget", "Target", "hook"), "DeleteConflict"))
		var discarded journal.Discarded
		require.NoError(t, w.Call(journaltest.Admin, &discarded, "DiscardEvents", "Target", "hook"))
		require.Equal(t, 2, discarded.Events)
		time.Sleep(10 * time.Second)
		w.S3(200, "PUT", "/data/later", "4")
		w.Hook.Respond(nil)
		w.Expect(time.Minute, "ObjectCreated:Put later")

		require.NoError(t, w.Call(journaltest.Admin, nil, "DeleteTarget", "Target", "hook"))
		time.Sleep(time.Minute)
		w.S3(200, "PUT", "/data/k", "5")
		w.Expect(time.Minute)
	})
}

func TestRulesAreValidated(t *testing.T) {
	journaltest.Simulate(t, true, func(w *journaltest.World) {
		filter := func(name, value string) string {
			return "<Event>s3:ObjectCreated:*</Event><Filter><S3Key><FilterRule><Name>" + name + "</Name><Value>" + value + "</Value></FilterRule></S3Key></Filter>"
		}
		require.NoError(t, w.Call(journaltest.Admin, nil, "PutTarget", "Target", "foreign", "Url", w.Hook.URL, "Accounts", "other"))
		require.True(t, iamapi.HasCode(w.Call(journaltest.Owner, nil, "PutTarget", "Target", "own", "Url", w.Hook.URL, "Accounts", "test"), "AccessDenied"))
		for _, c := range []struct {
			want  string
			rules []string
		}{
			{"no target", []string{journaltest.Rule("arn:aws:sqs:::missing", journaltest.AllEvents)}},
			{"no target", []string{journaltest.Rule("arn:aws:sqs:::foreign", journaltest.AllEvents)}},
			{"ARN is invalid", []string{journaltest.Rule(w.Hook.URL, journaltest.AllEvents)}},
			{"not supported", []string{journaltest.Rule(journaltest.HookARN, "<Event>s3:ObjectRestore:*</Event>")}},
			{"overlap", []string{journaltest.Rule(journaltest.HookARN, filter("prefix", "a")), journaltest.Rule(journaltest.HookARN, filter("suffix", "b"))}},
			{"overlap", []string{journaltest.Rule("arn:minio:sqs:a:hook:webhook", journaltest.AllEvents), journaltest.Rule("arn:minio:sqs:b:hook:webhook", journaltest.AllEvents)}},
			{"MalformedXML", []string{journaltest.Rule(journaltest.HookARN, strings.ReplaceAll(filter("prefix", "a"), "Value", "value"))}},
			{"one rule named prefix", []string{journaltest.Rule(journaltest.HookARN, filter("infix", "a"))}},
			{"MalformedXML", []string{journaltest.Rule(journaltest.HookARN, "")}},
		} {
			require.Contains(t, w.Subscribe(400, c.rules...), c.want)
		}
		w.Subscribe(200, journaltest.Rule(journaltest.HookARN, "<Id>one</Id>"+filter("Prefix", "a&lt;")), journaltest.Rule("arn:minio:sqs::HOOK:webhook", "<Id>two</Id>"+filter("prefix", "b/")))
		_, text := w.S3(200, "GET", "/data?notification", "")
		require.Contains(t, text, "<QueueConfiguration><Id>one</Id><Queue>"+journaltest.HookARN+"</Queue>"+filter("Prefix", "a&lt;")+"</QueueConfiguration>")
		w.S3(200, "PUT", "/data/c", "")
		w.S3(200, "PUT", "/data/b/1", "", "X-Amz-Meta-A_b", `"x"`)
		got := w.Expect(journaltest.Soon, "s3:ObjectCreated:Put b%2F1")[0].S3
		require.Equal(t, []string{"two", `"x"`}, []string{got.ConfigurationID, got.Object.UserMetadata["X-Amz-Meta-A_b"]})
		w.Subscribe(200)
		w.S3(200, "PUT", "/data/b/1", "")
		w.Expect(time.Minute)
	})
}

func TestListenerGetsTheWritesOfAllProxiesUntilItsKeyIsRevoked(t *testing.T) {
	journaltest.Simulate(t, true, func(w *journaltest.World) {
		var r iamapi.Result
		require.NoError(t, w.Call(journaltest.Owner, nil, "CreateUser", "UserName", "ann"))
		require.NoError(t, w.Call(journaltest.Owner, &r, "CreateAccessKey", "UserName", "ann"))
		ann := iamapi.Credentials{AccessKeyID: r.AccessKey.AccessKeyID, SecretAccessKey: r.AccessKey.SecretAccessKey}
		const path = "/data?events=s3%3AObjectCreated%3A%2A&events=s3%3AObjectAccessed%3A%2A&ping=1&prefix=a"
		_, err := w.Swift[0].Expect(w.Ctx, 204, "POST", "/data", "", harness.Header{"X-Container-Read": ".r:*,.rlistings"})
		require.NoError(t, err)
		require.NoError(t, w.Call(journaltest.Owner, nil, "PutUserPolicy", "UserName", "ann", "PolicyName", "p", "PolicyDocument",
			`{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Action":"s3:List*","Resource":"*"}]}`))
		resp := w.Send(ann, 1, "GET", path, "")
		resp.Body.Close()
		require.Equal(t, 403, resp.StatusCode, "the right to list gives none to listen")
		resp = w.Send(iamapi.Credentials{AccessKeyID: "test:tester3", SecretAccessKey: "testing3"}, 1, "GET", "/data?notification", "")
		text, _ := io.ReadAll(resp.Body)
		resp.Body.Close()
		require.Contains(t, string(text), "AccessDenied", "nor to read the rules")

		require.NoError(t, w.Call(journaltest.Owner, nil, "PutUserPolicy", "UserName", "ann", "PolicyName", "p", "PolicyDocument",
			`{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Action":"s3:ListenBucketNotification","Resource":"arn:aws:s3:::data"}]}`))
		time.Sleep(time.Minute)
		resp = w.Send(ann, 1, "GET", path, "")
		defer resp.Body.Close()
		require.Equal(t, 200, resp.StatusCode)
		w.S3(200, "PUT", "/data/b", "")
		w.S3(200, "PUT", "/data/a1", "")
		time.Sleep(20 * time.Second)
		w.S3(200, "PUT", "/data/a2", "")
		time.Sleep(journaltest.Soon)
		require.NoError(t, w.Call(journaltest.Owner, nil, "DeleteAccessKey", "UserName", "ann", "AccessKeyId", ann.AccessKeyID))
		time.Sleep(20 * time.Second)
		w.S3(200, "PUT", "/data/a3", "")
		var got []journaltest.Received
		lines := bufio.NewScanner(resp.Body)
		for lines.Scan() {
			var m struct{ Records []journaltest.Received }
			require.NoError(t, json.Unmarshal(lines.Bytes(), &m))
			got = slices.Concat(got, m.Records)
		}
		require.NoError(t, lines.Err())
		require.Equal(t, "[s3:ObjectCreated:Put a1 s3:ObjectCreated:Put a2]", fmt.Sprint(got))
	})
}
