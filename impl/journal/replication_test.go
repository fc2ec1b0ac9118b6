package journal_test

import (
	"encoding/xml"
	"fmt"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"apus/impl/s3/iamapi"
	"apus/impl/s3/replication"
	"apus/impl/web"
	"apus/sim/cluster"
	"apus/sim/scenario/harness"
)

// In these tests, the target "site" is the cluster itself. A strong policy keeps the IDs, and an eventual one stands for any other store.

const (
	enabled       = "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>"
	withMarkers   = "<DeleteMarkerReplication><Status>Enabled</Status></DeleteMarkerReplication>"
	withExisting  = "<ExistingObjectReplication><Status>Enabled</Status></ExistingObjectReplication>"
	everything    = "<Filter/>" + withMarkers
	copyTime      = 5 * time.Second
	recoveryTime  = time.Minute
	withLock      = "X-Amz-Bucket-Object-Lock-Enabled"
	someTags      = "<Tagging><TagSet><Tag><Key>k</Key><Value>new</Value></Tag></TagSet></Tagging>"
	versionHeader = "X-Amz-Version-Id"
)

func withBothKinds(t *testing.T, test func(w *world, strong bool)) {
	for _, strong := range []bool{true, false} {
		t.Run(fmt.Sprint("strong=", strong), func(t *testing.T) { simulate(t, strong, func(w *world) { test(w, strong) }) })
	}
}

func (w *world) addSite(params ...string) error {
	address := "s3+http://" + strings.ReplaceAll(cluster.AuthUser, ":", "%3A") + "@" + w.cluster.ProxyAddrs()[1]
	return w.call(admin, nil, "PutTarget", append([]string{"Target", "site", "Url", address, "Token", cluster.AuthKey, "Accounts", "test"}, params...)...)
}

// prepareSite registers the target, and enables versioning in "data" and a new bucket "copy".
func (w *world) prepareSite(header ...string) {
	require.NoError(w.t, w.addSite())
	w.s3(200, "PUT", "/copy", "", header...)
	w.s3(200, "PUT", "/copy?versioning", enabled)
	w.setVersioning("Enabled")
}

func copyRule(to, rest string) string {
	return "<Rule><Status>Enabled</Status><Destination><Bucket>arn:aws:s3:::" + to + "</Bucket></Destination>" + rest + "</Rule>"
}

func (w *world) replicate(status int, bucket string, rules ...string) string {
	w.t.Helper()
	_, text := w.s3(status, "PUT", "/"+bucket+"?replication",
		"<ReplicationConfiguration><Role>arn:aws:iam::test:role/site</Role>"+strings.Join(rules, "")+"</ReplicationConfiguration>")
	return text
}

var listedEntry = regexp.MustCompile(`(?s)<(Version|DeleteMarker)[ >].*?</(Version|DeleteMarker)>`)

// contents describes the versions of a bucket, newest first.
func (w *world) contents(bucket string, withIDs bool) (all []string) {
	_, text := w.s3(200, "GET", "/"+bucket+"?versions", "")
	for _, e := range listedEntry.FindAllString(text, -1) {
		key, id, body := between(e, "<Key>", "<"), between(e, "<VersionId>", "<"), "deleted"
		if strings.HasPrefix(e, "<Version") {
			_, body = w.s3(200, "GET", "/"+bucket+"/"+key+"?versionId="+id, "")
		}
		if key += " " + body; withIDs {
			key += " " + id + " " + between(e, "<LastModified>", "<") + between(e, "<ETag>", "<") + between(e, "<IsLatest>", "<")
		}
		all = append(all, key)
	}
	return all
}

func (w *world) status(path string) string {
	h, _ := w.s3(200, "HEAD", path, "")
	return h.Get(replication.StatusHeader)
}

func (w *world) progress() replication.RuleProgress {
	var p replication.Progress
	_, text := w.s3(200, "GET", "/data?apus-replication", "")
	require.NoError(w.t, xml.Unmarshal([]byte(text), &p))
	return p.Rules[0]
}

func (w *world) compare() (c replication.Comparison) {
	_, text := w.s3(200, "GET", "/data?apus-comparison", "")
	require.NoError(w.t, xml.Unmarshal([]byte(text), &c), text)
	return c
}

// failCopies makes the writes to the objects of the destination fail.
func (w *world) failCopies() (restore func()) {
	w.intercept.Store(new(func(req *web.Request) *web.Response {
		if strings.Contains(req.Path, "copy/") && req.Method != "GET" && req.Method != "HEAD" {
			return web.NewResponse(http.StatusServiceUnavailable)
		}
		return nil
	}))
	return func() { w.intercept.Store(nil) }
}

func (w *world) uploadInParts(path, body string) {
	_, text := w.s3(200, "POST", path+"?uploads", "")
	path += "?uploadId=" + between(text, "<UploadId>", "<")
	h, _ := w.s3(200, "PUT", path+"&partNumber=1", body)
	w.s3(200, "POST", path, "<CompleteMultipartUpload><Part><PartNumber>1</PartNumber><ETag>"+h.Get("Etag")+"</ETag></Part></CompleteMultipartUpload>")
}

func TestReplicationOfEachWrite(t *testing.T) {
	withBothKinds(t, func(w *world, strong bool) {
		w.prepareSite()
		w.replicate(200, "data", copyRule("copy", everything))
		first, _ := w.s3(200, "PUT", "/data/a", "1", "X-Amz-Meta-Colour", "red", "X-Amz-Tagging", "k=old")
		w.s3(200, "PUT", "/data/a", "1")
		w.s3(204, "DELETE", "/data/a", "")
		w.s3(200, "PUT", "/data/a", "3")
		w.uploadInParts("/data/parts", "4")
		w.s3(200, "PUT", "/data/b", "", "X-Amz-Copy-Source", "/data/parts")
		w.s3(204, "DELETE", "/data/b", "")
		time.Sleep(copyTime)
		require.Equal(w.t, w.contents("data", strong), w.contents("copy", strong))
		require.Equal(w.t, []string{replication.Completed, replication.Replica}, []string{w.status("/data/a"), w.status("/copy/a")})
		w.s3(200, "PUT", "/data/a?tagging&versionId="+first.Get(versionHeader), someTags)
		time.Sleep(copyTime)
		c := w.compare()
		require.Equal(w.t, []int64{3, 7, 0}, []int64{c.Keys, c.Equal, c.Different}, c)

		want := w.contents("copy", true)
		w.s3(204, "DELETE", "/data/a?versionId="+first.Get(versionHeader), "")
		time.Sleep(recoveryTime)
		require.Equal(w.t, want, w.contents("copy", true))
		require.Equal(w.t, strong, !w.progress().Before.IsZero())

		h, _ := w.s3(200, "PUT", "/copy/parts?tagging", someTags)
		w.s3(204, "DELETE", "/copy/a?versionId="+between(want[0], "a 3 ", " "), "")
		c = w.compare()
		require.Equal(w.t, "[{a it is missing} {parts it differs in its tags}]", reasons(c), h)

		_, text := w.s3(200, "GET", "/data?versions&prefix=b", "")
		w.s3(204, "DELETE", "/data/b?versionId="+between(text, "<VersionId>", "<"), "")
		require.Contains(w.t, reasons(w.compare()), "{b it is current here, and a delete marker hides it there}")
	})
}

func reasons(c replication.Comparison) string {
	var all []struct{ key, reason string }
	for _, d := range c.Differences {
		all = append(all, struct{ key, reason string }{d.Key, d.Reason})
	}
	return fmt.Sprint(all)
}

func TestReplicationThroughAnOutage(t *testing.T) {
	withBothKinds(t, func(w *world, strong bool) {
		w.prepareSite()
		w.replicate(200, "data", copyRule("copy", everything))
		restore, begun := w.failCopies(), w.cluster.Host(0).Clock.Now()
		for i := range 30 {
			if i%4 == 3 {
				w.s3(204, "DELETE", "/data/a", "")
			} else {
				w.s3(200, "PUT", "/data/a", fmt.Sprint(i))
			}
		}
		time.Sleep(2 * recoveryTime)
		p := w.progress()
		require.Equal(w.t, []any{30, 0, replication.Pending}, []any{p.Pending, p.Failed, w.status("/data/a")})
		require.Contains(w.t, p.Error, "Unavailable")
		require.True(w.t, p.Before.Before(begun.Add(time.Second)), p.Before)
		if !strong { // otherwise reads fail too
			require.EqualValues(w.t, 23, w.compare().Pending) // the delete markers would hide nothing
		}
		require.ErrorContains(w.t, w.call(admin, nil, "DiscardEvents", "Target", "site"), "would count as copied")
		require.ErrorContains(w.t, w.call(admin, nil, "DeleteTarget", "Target", "site"), "has a backlog")
		restore()
		time.Sleep(recoveryTime)
		require.Equal(w.t, w.contents("data", strong), w.contents("copy", strong))
		require.Equal(w.t, replication.Completed, w.status("/data/a"))
		require.Empty(w.t, w.progress().Error)
	})
}

func TestReplicationOfUnacknowledgedWrite(t *testing.T) {
	simulate(t, true, func(w *world) {
		w.prepareSite()
		w.replicate(200, "data", copyRule("copy", everything))
		for _, method := range []string{"PUT", "DELETE"} {
			restore := w.failDoneRows()
			w.s3(503, method, "/data/a", "")
			restore()
			if method == "PUT" {
				require.Equal(w.t, replication.Pending, w.status("/data/a"))
			}
			time.Sleep(recoveryTime)
		}
		require.Len(w.t, w.contents("copy", false), 2)
		require.Equal(w.t, w.contents("data", true), w.contents("copy", true))
	})
}

// The versions from before the rule are those of a bucket from an earlier release.
func TestReplicationOfExistingObjects(t *testing.T) {
	withBothKinds(t, func(w *world, strong bool) {
		w.s3(200, "PUT", "/data/a", "null")
		w.s3(200, "PUT", "/data/plain", "null")
		w.prepareSite()
		w.s3(200, "PUT", "/data/a", "1")
		w.replicate(200, "data", copyRule("copy", everything))
		w.s3(200, "PUT", "/data/a", "2")
		time.Sleep(copyTime)
		require.Equal(w.t, []string{"a 2"}, w.contents("copy", false))
		require.Empty(w.t, w.status("/data/plain"))
		for range 2 {
			w.replicate(200, "data", copyRule("copy", everything+withExisting))
			require.Equal(w.t, replication.Pending, w.status("/data/plain"))
			require.True(w.t, w.progress().Scanning && w.progress().Before.IsZero())
			time.Sleep(2 * recoveryTime)
			want := []string{"a 2", "a 1", "a null", "plain null"}
			if !strong {
				want = slices.Insert(want, 3, "a 2")
			}
			require.Equal(w.t, want, w.contents("copy", false))
			require.Equal(w.t, replication.Completed, w.status("/data/plain"))
			require.EqualValues(w.t, 4, w.compare().Equal)
		}
		if strong { // the way back meets the null versions
			w.replicate(200, "copy", copyRule("data", everything+withExisting))
			time.Sleep(2 * recoveryTime)
			require.Equal(w.t, []string{"a 2", "a 1", "a null", "plain null"}, w.contents("data", false))
			require.Zero(w.t, w.reportOf("site"))
		}
	})
}

func (w *world) reportOf(name string) (backlog int64) {
	var all []struct {
		Name    string
		Backlog int64
	}
	require.NoError(w.t, w.call(admin, &all, "ListTargets"))
	require.Equal(w.t, name, all[len(all)-1].Name)
	return all[len(all)-1].Backlog
}

func TestReplicationBothWays(t *testing.T) {
	withBothKinds(t, func(w *world, strong bool) {
		w.prepareSite()
		w.replicate(200, "data", copyRule("copy", everything))
		w.replicate(200, "copy", copyRule("data", everything))
		for i, bucket := range []string{"data", "copy", "data"} {
			w.s3(200, "PUT", "/"+bucket+"/a", fmt.Sprint(i))
			time.Sleep(copyTime)
		}
		w.s3(204, "DELETE", "/copy/a", "")
		time.Sleep(recoveryTime)
		require.Equal(w.t, []string{"a deleted", "a 2", "a 1", "a 0"}, w.contents("data", false))
		require.Equal(w.t, w.contents("data", strong), w.contents("copy", strong))
	})
}

func TestReplicationFilters(t *testing.T) {
	simulate(t, true, func(w *world) {
		w.prepareSite()
		rules := copyRule("copy", "<ID>p</ID><Filter><Prefix>p/</Prefix></Filter>") +
			copyRule("copy", "<ID>t</ID><Priority>2</Priority><Filter><And><Prefix>t/</Prefix><Tag><Key>k</Key><Value>a b</Value></Tag></And></Filter>")
		w.replicate(200, "data", rules)
		for _, key := range []string{"p/1", "t/1", "x"} {
			w.s3(200, "PUT", "/data/"+key, "plain")
			w.s3(200, "PUT", "/data/"+key, "tagged", "X-Amz-Tagging", "k=a%20b")
			w.s3(204, "DELETE", "/data/"+key, "")
		}
		time.Sleep(copyTime)
		require.Equal(w.t, []string{"p/1 tagged", "p/1 plain", "t/1 tagged"}, w.contents("copy", false))
		_, text := w.s3(200, "GET", "/data?replication", "")
		w.s3(200, "PUT", "/data?replication", text)
		_, again := w.s3(200, "GET", "/data?replication", "")
		require.Equal(w.t, text, again)
		require.Contains(w.t, text, "<Filter><And><Prefix>t/</Prefix><Tag><Key>k</Key><Value>a b</Value></Tag></And></Filter>")
	})
}

func TestReplicationOfLocks(t *testing.T) {
	simulate(t, true, func(w *world) {
		w.prepareSite()
		const lock = "<ObjectLockConfiguration><ObjectLockEnabled>Enabled</ObjectLockEnabled></ObjectLockConfiguration>"
		w.s3(200, "PUT", "/data?object-lock", lock)
		w.replicate(200, "data", copyRule("copy", everything))
		retain := func(mode string, days time.Duration) (until string) {
			until = w.cluster.Host(0).Clock.Now().Add(days * 24 * time.Hour).UTC().Format(time.RFC3339)
			w.s3(200, "PUT", "/data/a?retention", "<Retention><Mode>"+mode+"</Mode><RetainUntilDate>"+until+"</RetainUntilDate></Retention>",
				"X-Amz-Bypass-Governance-Retention", "true")
			time.Sleep(copyTime)
			return until[:19]
		}
		w.s3(200, "PUT", "/data/a", "", "X-Amz-Object-Lock-Legal-Hold", "ON", "Content-Md5", "1B2M2Y8AsgTpgAmY7PhCfg==")
		w.s3(200, "PUT", "/data/a", "1")
		time.Sleep(recoveryTime)
		p := w.progress()
		require.Equal(w.t, []any{1, 1, []string{"a 1"}}, []any{p.Pending, p.Failed, w.contents("copy", false)})
		w.s3(200, "PUT", "/copy?object-lock", lock)
		time.Sleep(5 * time.Minute)
		require.Equal(w.t, w.contents("data", true), w.contents("copy", true))
		longest := retain("GOVERNANCE", 2)
		retain("GOVERNANCE", 1)
		h, _ := w.s3(200, "HEAD", "/copy/a", "")
		require.Contains(w.t, h.Get("X-Amz-Object-Lock-Retain-Until-Date"), longest)
		final := retain("COMPLIANCE", 1)
		h, _ = w.s3(200, "HEAD", "/copy/a", "")
		require.Contains(w.t, h.Get("X-Amz-Object-Lock-Mode")+" "+h.Get("X-Amz-Object-Lock-Retain-Until-Date"), "COMPLIANCE "+final)
		require.Zero(w.t, w.compare().Different)
	})
}

func TestReplicationThroughSwift(t *testing.T) {
	withBothKinds(t, func(w *world, _ bool) {
		w.prepareSite()
		w.s3(200, "PUT", "/secret", "")
		w.s3(200, "PUT", "/secret/s", "secret")
		w.replicate(200, "data", copyRule("copy", everything))
		send := func(path, body string, header harness.Header) {
			status, _, err := w.swift[0].Do(w.ctx, "PUT", path, body, header)
			require.NoError(w.t, err)
			require.Equal(w.t, 201, status, path)
		}
		first, _ := w.s3(200, "PUT", "/data/a", "1")
		send("/data/a", "2", nil)
		send("/data/a?version-id="+first.Get(versionHeader), "", nil)
		send("/data/link", "", harness.Header{"X-Symlink-Target": "secret/s"})
		send("/data/dynamic", "", harness.Header{"X-Object-Manifest": "secret/s"})
		send("/data/own?multipart-manifest=put", `[{"path": "/data/a"}]`, nil)
		send("/data/other?multipart-manifest=put", `[{"path": "/secret/s"}]`, nil)
		time.Sleep(recoveryTime)
		require.Equal(w.t, []string{"a 1", "a 2", "a 1", "own 1"}, w.contents("copy", false))
		require.Equal(w.t, []string{"", "", replication.Failed}, []string{w.status("/data/link"), w.status("/data/dynamic"), w.status("/data/other")})
	})
}

func TestReplicationRefusals(t *testing.T) {
	simulate(t, true, func(w *world) {
		require.NoError(w.t, w.addSite())
		require.Contains(w.t, w.replicate(400, "data", copyRule("copy", everything)), "Versioning must be")
		w.setVersioning("Enabled")
		require.Contains(w.t, w.replicate(400, "data", copyRule("copy", everything)), "NoSuchBucket")
		w.s3(200, "PUT", "/copy", "")
		require.Contains(w.t, w.replicate(400, "data", copyRule("copy", everything)), "does not have versioning")
		w.s3(200, "PUT", "/copy?versioning", enabled)
		for rule, want := range map[string]string{
			"":                           "MalformedXML",
			copyRule("data", everything): "source bucket itself",
			copyRule("copy", "<Filter>logs/</Filter>"):                                               "MalformedXML",
			copyRule("copy/key", everything):                                                         "destination is invalid",
			copyRule("copy", "<Priority>-1</Priority>"):                                              "MalformedXML",
			copyRule("copy", "<ID>a</ID>") + copyRule("copy", "<ID>a</ID>"):                          "an ID of its own",
			copyRule("copy", "<Filter><Tag><Key>k</Key><Value>v</Value></Tag></Filter>"+withMarkers): "cannot replicate delete markers",
			strings.Replace(copyRule("copy", everything), "aws:s3::", "minio:replication::hook", 1):  "no S3 target",
		} {
			require.Contains(w.t, w.replicate(400, "data", rule), want)
		}
		w.subscribe(400, rule("arn:aws:sqs:us-east-1:test:site", allEvents))
		w.s3(404, "GET", "/data?replication", "")
		w.replicate(200, "data", copyRule("copy", everything))
		w.s3(409, "PUT", "/data?versioning", strings.Replace(enabled, "Enabled", "Suspended", 1))
		require.ErrorContains(w.t, w.addSite("Rate", "1"), "rate")
		require.ErrorContains(w.t, w.call(admin, nil, "PutTarget", "Target", "site", "Url", w.hook.url, "Accounts", "test"), "use another")

		stranger := iamapi.Credentials{AccessKeyID: "test:tester3", SecretAccessKey: "testing3"}
		for _, request := range []string{"GET /data?replication", "DELETE /data?replication", "GET /data?apus-replication", "GET /data?apus-comparison", "PUT /copy/a"} {
			method, path, _ := strings.Cut(request, " ")
			resp := w.send(stranger, 0, method, path, "", replication.ReplicaHeader, "true")
			require.NoError(w.t, resp.Body.Close())
			require.Equal(w.t, 403, resp.StatusCode, request)
		}
	})
}

func TestRemovedTargetKeepsVersionsPending(t *testing.T) {
	simulate(t, true, func(w *world) {
		w.prepareSite()
		w.replicate(200, "data", copyRule("copy", everything))
		require.NoError(w.t, w.call(admin, nil, "DeleteTarget", "Target", "site"))
		time.Sleep(recoveryTime)
		w.s3(200, "PUT", "/data/a", "1")
		time.Sleep(10 * time.Minute)
		require.Equal(w.t, replication.Pending, w.status("/data/a"))
		require.Contains(w.t, w.progress().Error, "has been removed")
		require.EqualValues(w.t, 1, w.reportOf("site"))
		w.s3(204, "DELETE", "/data?replication", "")
		time.Sleep(3 * time.Minute)
		require.NoError(w.t, w.addSite())
		require.Zero(w.t, w.reportOf("site"))
	})
}

func TestReplicationRate(t *testing.T) {
	simulate(t, true, func(w *world) {
		w.prepareSite()
		require.NoError(w.t, w.addSite("Rate", fmt.Sprint(128<<10)))
		w.replicate(200, "data", copyRule("copy", everything))
		time.Sleep(recoveryTime)
		for _, key := range []string{"a", "b"} {
			w.s3(200, "PUT", "/data/"+key, strings.Repeat("x", 640<<10))
		}
		time.Sleep(9 * time.Second)
		require.NotZero(w.t, w.progress().Pending)
		time.Sleep(3 * time.Second)
		require.Zero(w.t, w.progress().Pending)
	})
}

func TestLifecycleSparesWhatIsPending(t *testing.T) {
	simulate(t, true, func(w *world) {
		w.prepareSite()
		w.replicate(200, "data", copyRule("copy", everything))
		w.s3(200, "PUT", "/data?lifecycle", "<LifecycleConfiguration><Rule><Status>Enabled</Status><Filter/><Expiration><ExpiredObjectDeleteMarker>true"+
			"</ExpiredObjectDeleteMarker></Expiration><NoncurrentVersionExpiration><NoncurrentDays>1</NoncurrentDays></NoncurrentVersionExpiration></Rule></LifecycleConfiguration>")
		w.s3(200, "PUT", "/data/a", "copied")
		time.Sleep(copyTime)
		restore := w.failCopies()
		w.s3(204, "DELETE", "/data/a", "")
		w.s3(200, "PUT", "/data/b", "1")
		w.s3(200, "PUT", "/data/b", "2")
		expire := func() []string {
			for range 2 {
				w.cluster.AdvanceClocks(3 * 24 * time.Hour)
				w.expire()
			}
			return w.contents("data", false)
		}
		require.Equal(t, []string{"a deleted", "b 2", "b 1"}, expire())
		restore()
		time.Sleep(recoveryTime)
		require.Equal(t, []string{"b 2"}, expire())
		require.Equal(t, []string{"a deleted", "a copied", "b 2", "b 1"}, w.contents("copy", false))
	})
}

func TestScanOfReplicasKeepsTheOriginals(t *testing.T) {
	simulate(t, true, func(w *world) {
		w.prepareSite()
		w.replicate(200, "data", copyRule("copy", everything))
		w.s3(200, "PUT", "/data/a", "1")
		time.Sleep(copyTime)
		w.s3(204, "DELETE", "/data?replication", "")
		w.s3(200, "PUT", "/data/a?tagging", someTags)
		w.replicate(200, "copy", copyRule("data", everything+withExisting))
		time.Sleep(recoveryTime)
		_, text := w.s3(200, "GET", "/data/a?tagging", "")
		require.Contains(w.t, text, "new")
	})
}

func TestScanRefillsAnEmptiedDestination(t *testing.T) {
	simulate(t, true, func(w *world) {
		w.prepareSite()
		w.replicate(200, "data", copyRule("copy", everything))
		h, _ := w.s3(200, "PUT", "/data/a", "1")
		time.Sleep(copyTime)
		w.s3(204, "DELETE", "/copy/a?versionId="+h.Get(versionHeader), "")
		w.replicate(200, "data", copyRule("copy", everything+withExisting))
		require.Equal(w.t, replication.Pending, w.status("/data/a"))
		time.Sleep(recoveryTime)
		require.Equal(w.t, replication.Completed, w.status("/data/a"))
		require.Equal(w.t, w.contents("data", true), w.contents("copy", true))
	})
}

func TestNullVersionIsNoCopy(t *testing.T) {
	simulate(t, false, func(w *world) {
		w.prepareSite()
		w.replicate(200, "data", copyRule("copy", everything))
		w.s3(200, "PUT", "/data/a", "1")
		time.Sleep(copyTime)
		w.s3(200, "PUT", "/copy?versioning", strings.Replace(enabled, "Enabled", "Suspended", 1))
		w.s3(200, "PUT", "/data/a", "2")
		w.s3(200, "PUT", "/data/a", "3")
		time.Sleep(recoveryTime)
		require.NotEqual(w.t, replication.Completed, w.status("/data/a"))
		w.s3(200, "PUT", "/copy?versioning", enabled)
		time.Sleep(5 * time.Minute)
		require.EqualValues(w.t, 3, w.compare().Equal)
	})
}

func TestMovedTarget(t *testing.T) {
	simulate(t, true, func(w *world) {
		w.prepareSite()
		require.Equal(w.t, 200, w.statusAs(admin, 0, "PUT", "/copy", ""))
		require.Equal(w.t, 200, w.statusAs(admin, 0, "PUT", "/copy?versioning", enabled))
		w.replicate(200, "data", copyRule("copy", everything+withExisting))
		require.NoError(w.t, w.addSite())
		require.Zero(w.t, w.progress().Since, "the same settings are no move")
		time.Sleep(62 * time.Second)
		const keys = 12
		for i := range keys { // through the proxy that does not hear of the move, and which so gets the lease
			require.Equal(w.t, 200, w.statusAs(owner, 1, "PUT", fmt.Sprint("/data/", i), "x"))
			if time.Sleep(2 * time.Second); i != 2 {
				continue
			}
			require.NoError(w.t, w.addSite("Url", "s3+http://admin%3Aadmin@"+w.cluster.ProxyAddrs()[1], "Token", "admin"))
			require.NotZero(w.t, w.progress().Since, "another account has another bucket")
			time.Sleep(time.Second)
			w.replicate(200, "data", copyRule("copy", everything+withExisting))
		}
		time.Sleep(recoveryTime)
		require.Zero(w.t, w.progress().Since)
		require.EqualValues(w.t, keys, w.compare().Equal)
	})
}

func TestReplicaMarkerIsNotSentBack(t *testing.T) {
	withBothKinds(t, func(w *world, _ bool) {
		w.prepareSite()
		w.replicate(200, "data", copyRule("copy", everything))
		w.replicate(200, "copy", copyRule("data", everything))
		restore := w.failCopies()
		w.s3(200, "PUT", "/data/a", "0")
		time.Sleep(25 * time.Second)
		restore()
		time.Sleep(40 * time.Second) // the second looks begin
		w.s3(204, "DELETE", "/copy/a", "")
		w.s3(200, "PUT", "/copy/a", "new")
		time.Sleep(3 * time.Minute)
		for _, bucket := range []string{"data", "copy"} {
			require.Equal(w.t, []string{"a new", "a deleted", "a 0"}, w.contents(bucket, false), bucket)
		}
	})
}

// statusAs returns the status of a request that is signed with any key.
func (w *world) statusAs(keys iamapi.Credentials, proxy int, method, path, body string) int {
	resp := w.send(keys, proxy, method, path, body)
	require.NoError(w.t, resp.Body.Close())
	return resp.StatusCode
}

func TestRuleNeedsTheRightToRead(t *testing.T) {
	simulate(t, true, func(w *world) {
		w.prepareSite()
		var created iamapi.Result
		require.NoError(w.t, w.call(owner, nil, "CreateUser", "UserName", "u"))
		require.NoError(w.t, w.call(owner, &created, "CreateAccessKey", "UserName", "u"))
		user := iamapi.Credentials{AccessKeyID: created.AccessKey.AccessKeyID, SecretAccessKey: created.AccessKey.SecretAccessKey}
		for _, test := range []struct {
			action, allowed, denied string
			status                  int
		}{
			{"GetObject*", "data/public/*", "other/*", 403},
			{"GetObject*", "data/*", "data/secret/*", 403},
			{"GetObject", "data/*", "other/*", 403},
			{"GetObject*", "data/*", "other/*", 200},
		} {
			require.NoError(w.t, w.call(owner, nil, "PutUserPolicy", "UserName", "u", "PolicyName", "p", "PolicyDocument", `{"Version": "2012-10-17", "Statement": [
				{"Effect": "Allow", "Action": "s3:PutReplicationConfiguration", "Resource": "*"},
				{"Effect": "Allow", "Action": "s3:`+test.action+`", "Resource": "arn:aws:s3:::`+test.allowed+`"},
				{"Effect": "Deny", "Action": "s3:GetObject", "Resource": "arn:aws:s3:::`+test.denied+`"}]}`))
			require.Equal(w.t, test.status, w.statusAs(user, 0, "PUT", "/data?replication",
				"<ReplicationConfiguration><Role>arn:aws:iam::test:role/site</Role>"+copyRule("copy", everything)+"</ReplicationConfiguration>"), "%+v", test)
		}
	})
}
