package replicate_test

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

	"apus/impl/journal/journaltest"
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

func addSite(w *journaltest.World, params ...string) error {
	address := "s3+http://" + strings.ReplaceAll(cluster.AuthUser, ":", "%3A") + "@" + w.Cluster.ProxyAddrs()[1]
	return w.Call(journaltest.Admin, nil, "PutTarget", append([]string{"Target", "site", "Url", address, "Token", cluster.AuthKey, "Accounts", "test"}, params...)...)
}

// prepareSite registers the target, and enables versioning in "data" and a new bucket "copy".
func prepareSite(w *journaltest.World, header ...string) {
	require.NoError(w.T, addSite(w))
	w.S3(200, "PUT", "/copy", "", header...)
	w.S3(200, "PUT", "/copy?versioning", enabled)
	w.SetVersioning("Enabled")
}

func copyRule(to, rest string) string {
	return "<Rule><Status>Enabled</Status><Destination><Bucket>arn:aws:s3:::" + to + "</Bucket></Destination>" + rest + "</Rule>"
}

func putRules(w *journaltest.World, status int, bucket string, rules ...string) string {
	w.T.Helper()
	_, text := w.S3(status, "PUT", "/"+bucket+"?replication",
		"<ReplicationConfiguration><Role>arn:aws:iam::test:role/site</Role>"+strings.Join(rules, "")+"</ReplicationConfiguration>")
	return text
}

var listedEntry = regexp.MustCompile(`(?s)<(Version|DeleteMarker)[ >].*?</(Version|DeleteMarker)>`)

// contentsOf describes the versions of a bucket, newest first.
func contentsOf(w *journaltest.World, bucket string, withIDs bool) (all []string) {
	_, text := w.S3(200, "GET", "/"+bucket+"?versions", "")
	for _, e := range listedEntry.FindAllString(text, -1) {
		key, id, body := journaltest.Between(e, "<Key>", "<"), journaltest.Between(e, "<VersionId>", "<"), "deleted"
		if strings.HasPrefix(e, "<Version") {
			_, body = w.S3(200, "GET", "/"+bucket+"/"+key+"?versionId="+id, "")
		}
		if key += " " + body; withIDs {
			key += " " + id + " " + journaltest.Between(e, "<LastModified>", "<") + journaltest.Between(e, "<ETag>", "<") + journaltest.Between(e, "<IsLatest>", "<")
		}
		all = append(all, key)
	}
	return all
}

func statusOf(w *journaltest.World, path string) string {
	h, _ := w.S3(200, "HEAD", path, "")
	return h.Get(replication.StatusHeader)
}

func progressOf(w *journaltest.World) replication.RuleProgress {
	var p replication.Progress
	_, text := w.S3(200, "GET", "/data?apus-replication", "")
	require.NoError(w.T, xml.Unmarshal([]byte(text), &p))
	return p.Rules[0]
}

func compareSites(w *journaltest.World) (c replication.Comparison) {
	_, text := w.S3(200, "GET", "/data?apus-comparison", "")
	require.NoError(w.T, xml.Unmarshal([]byte(text), &c), text)
	return c
}

// failCopies makes the writes to the objects of the destination fail.
func failCopies(w *journaltest.World) (restore func()) {
	w.Intercept.Store(new(func(req *web.Request) *web.Response {
		if strings.Contains(req.Path, "copy/") && req.Method != "GET" && req.Method != "HEAD" {
			return web.NewResponse(http.StatusServiceUnavailable)
		}
		return nil
	}))
	return func() { w.Intercept.Store(nil) }
}

func uploadInParts(w *journaltest.World, path, body string) {
	_, text := w.S3(200, "POST", path+"?uploads", "")
	path += "?uploadId=" + journaltest.Between(text, "<UploadId>", "<")
	h, _ := w.S3(200, "PUT", path+"&partNumber=1", body)
	w.S3(200, "POST", path, "<CompleteMultipartUpload><Part><PartNumber>1</PartNumber><ETag>"+h.Get("Etag")+"</ETag></Part></CompleteMultipartUpload>")
}

func TestReplicationOfEachWrite(t *testing.T) {
	journaltest.InBothPolicies(t, func(w *journaltest.World, strong bool) {
		prepareSite(w)
		putRules(w, 200, "data", copyRule("copy", everything))
		first, _ := w.S3(200, "PUT", "/data/a", "1", "X-Amz-Meta-Colour", "red", "X-Amz-Tagging", "k=old")
		w.S3(200, "PUT", "/data/a", "1")
		w.S3(204, "DELETE", "/data/a", "")
		w.S3(200, "PUT", "/data/a", "3")
		uploadInParts(w, "/data/parts", "4")
		w.S3(200, "PUT", "/data/b", "", "X-Amz-Copy-Source", "/data/parts")
		w.S3(204, "DELETE", "/data/b", "")
		time.Sleep(copyTime)
		require.Equal(w.T, contentsOf(w, "data", strong), contentsOf(w, "copy", strong))
		require.Equal(w.T, []string{replication.Completed, replication.Replica}, []string{statusOf(w, "/data/a"), statusOf(w, "/copy/a")})
		w.S3(200, "PUT", "/data/a?tagging&versionId="+first.Get(versionHeader), someTags)
		time.Sleep(copyTime)
		c := compareSites(w)
		require.Equal(w.T, []int64{3, 7, 0}, []int64{c.Keys, c.Equal, c.Different}, c)

		want := contentsOf(w, "copy", true)
		w.S3(204, "DELETE", "/data/a?versionId="+first.Get(versionHeader), "")
		time.Sleep(recoveryTime)
		require.Equal(w.T, want, contentsOf(w, "copy", true))
		require.Equal(w.T, strong, !progressOf(w).Before.IsZero())

		h, _ := w.S3(200, "PUT", "/copy/parts?tagging", someTags)
		w.S3(204, "DELETE", "/copy/a?versionId="+journaltest.Between(want[0], "a 3 ", " "), "")
		c = compareSites(w)
		require.Equal(w.T, "[{a it is missing} {parts it differs in its tags}]", reasons(c), h)

		_, text := w.S3(200, "GET", "/data?versions&prefix=b", "")
		w.S3(204, "DELETE", "/data/b?versionId="+journaltest.Between(text, "<VersionId>", "<"), "")
		require.Contains(w.T, reasons(compareSites(w)), "{b it is current here, and a delete marker hides it there}")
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
	journaltest.InBothPolicies(t, func(w *journaltest.World, strong bool) {
		prepareSite(w)
		putRules(w, 200, "data", copyRule("copy", everything))
		restore, begun := failCopies(w), w.Cluster.Host(0).Clock.Now()
		for i := range 30 {
			if i%4 == 3 {
				w.S3(204, "DELETE", "/data/a", "")
			} else {
				w.S3(200, "PUT", "/data/a", fmt.Sprint(i))
			}
		}
		time.Sleep(2 * recoveryTime)
		p := progressOf(w)
		require.Equal(w.T, []any{30, 0, replication.Pending}, []any{p.Pending, p.Failed, statusOf(w, "/data/a")})
		require.Contains(w.T, p.Error, "Unavailable")
		require.True(w.T, p.Before.Before(begun.Add(time.Second)), p.Before)
		if !strong { // otherwise reads fail too
			require.EqualValues(w.T, 23, compareSites(w).Pending) // the delete markers would hide nothing
		}
		require.ErrorContains(w.T, w.Call(journaltest.Admin, nil, "DiscardEvents", "Target", "site"), "would count as copied")
		require.ErrorContains(w.T, w.Call(journaltest.Admin, nil, "DeleteTarget", "Target", "site"), "has a backlog")
		restore()
		time.Sleep(recoveryTime)
		require.Equal(w.T, contentsOf(w, "data", strong), contentsOf(w, "copy", strong))
		require.Equal(w.T, replication.Completed, statusOf(w, "/data/a"))
		require.Empty(w.T, progressOf(w).Error)
	})
}

func TestReplicationOfUnacknowledgedWrite(t *testing.T) {
	journaltest.Simulate(t, true, func(w *journaltest.World) {
		prepareSite(w)
		putRules(w, 200, "data", copyRule("copy", everything))
		for _, method := range []string{"PUT", "DELETE"} {
			restore := w.FailClosedRows()
			w.S3(503, method, "/data/a", "")
			restore()
			if method == "PUT" {
				require.Equal(w.T, replication.Pending, statusOf(w, "/data/a"))
			}
			time.Sleep(recoveryTime)
		}
		require.Len(w.T, contentsOf(w, "copy", false), 2)
		require.Equal(w.T, contentsOf(w, "data", true), contentsOf(w, "copy", true))
	})
}

// The versions from before the rule are those of a bucket from an earlier release.
func TestReplicationOfExistingObjects(t *testing.T) {
	journaltest.InBothPolicies(t, func(w *journaltest.World, strong bool) {
		w.S3(200, "PUT", "/data/a", "null")
		w.S3(200, "PUT", "/data/plain", "null")
		prepareSite(w)
		w.S3(200, "PUT", "/data/a", "1")
		putRules(w, 200, "data", copyRule("copy", everything))
		w.S3(200, "PUT", "/data/a", "2")
		time.Sleep(copyTime)
		require.Equal(w.T, []string{"a 2"}, contentsOf(w, "copy", false))
		require.Empty(w.T, statusOf(w, "/data/plain"))
		for range 2 {
			putRules(w, 200, "data", copyRule("copy", everything+withExisting))
			require.Equal(w.T, replication.Pending, statusOf(w, "/data/plain"))
			require.True(w.T, progressOf(w).Scanning && progressOf(w).Before.IsZero())
			time.Sleep(2 * recoveryTime)
			want := []string{"a 2", "a 1", "a null", "plain null"}
			if !strong {
				want = slices.Insert(want, 3, "a 2")
			}
			require.Equal(w.T, want, contentsOf(w, "copy", false))
			require.Equal(w.T, replication.Completed, statusOf(w, "/data/plain"))
			require.EqualValues(w.T, 4, compareSites(w).Equal)
		}
		if strong { // the way back meets the null versions
			putRules(w, 200, "copy", copyRule("data", everything+withExisting))
			time.Sleep(2 * recoveryTime)
			require.Equal(w.T, []string{"a 2", "a 1", "a null", "plain null"}, contentsOf(w, "data", false))
			require.Zero(w.T, reportOf(w, "site"))
		}
	})
}

func reportOf(w *journaltest.World, name string) (backlog int64) {
	var all []struct {
		Name    string
		Backlog int64
	}
	require.NoError(w.T, w.Call(journaltest.Admin, &all, "ListTargets"))
	require.Equal(w.T, name, all[len(all)-1].Name)
	return all[len(all)-1].Backlog
}

func TestReplicationBothWays(t *testing.T) {
	journaltest.InBothPolicies(t, func(w *journaltest.World, strong bool) {
		prepareSite(w)
		putRules(w, 200, "data", copyRule("copy", everything))
		putRules(w, 200, "copy", copyRule("data", everything))
		for i, bucket := range []string{"data", "copy", "data"} {
			w.S3(200, "PUT", "/"+bucket+"/a", fmt.Sprint(i))
			time.Sleep(copyTime)
		}
		w.S3(204, "DELETE", "/copy/a", "")
		time.Sleep(recoveryTime)
		require.Equal(w.T, []string{"a deleted", "a 2", "a 1", "a 0"}, contentsOf(w, "data", false))
		require.Equal(w.T, contentsOf(w, "data", strong), contentsOf(w, "copy", strong))
	})
}

func TestReplicationFilters(t *testing.T) {
	journaltest.Simulate(t, true, func(w *journaltest.World) {
		prepareSite(w)
		rules := copyRule("copy", "<ID>p</ID><Filter><Prefix>p/</Prefix></Filter>") +
			copyRule("copy", "<ID>t</ID><Priority>2</Priority><Filter><And><Prefix>t/</Prefix><Tag><Key>k</Key><Value>a b</Value></Tag></And></Filter>")
		putRules(w, 200, "data", rules)
		for _, key := range []string{"p/1", "t/1", "x"} {
			w.S3(200, "PUT", "/data/"+key, "plain")
			w.S3(200, "PUT", "/data/"+key, "tagged", "X-Amz-Tagging", "k=a%20b")
			w.S3(204, "DELETE", "/data/"+key, "")
		}
		time.Sleep(copyTime)
		require.Equal(w.T, []string{"p/1 tagged", "p/1 plain", "t/1 tagged"}, contentsOf(w, "copy", false))
		_, text := w.S3(200, "GET", "/data?replication", "")
		w.S3(200, "PUT", "/data?replication", text)
		_, again := w.S3(200, "GET", "/data?replication", "")
		require.Equal(w.T, text, again)
		require.Contains(w.T, text, "<Filter><And><Prefix>t/</Prefix><Tag><Key>k</Key><Value>a b</Value></Tag></And></Filter>")
	})
}

func TestReplicationOfLocks(t *testing.T) {
	journaltest.Simulate(t, true, func(w *journaltest.World) {
		prepareSite(w)
		const lock = "<ObjectLockConfiguration><ObjectLockEnabled>Enabled</ObjectLockEnabled></ObjectLockConfiguration>"
		w.S3(200, "PUT", "/data?object-lock", lock)
		putRules(w, 200, "data", copyRule("copy", everything))
		retain := func(mode string, days time.Duration) (until string) {
			until = w.Cluster.Host(0).Clock.Now().Add(days * 24 * time.Hour).UTC().Format(time.RFC3339)
			w.S3(200, "PUT", "/data/a?retention", "<Retention><Mode>"+mode+"</Mode><RetainUntilDate>"+until+"</RetainUntilDate></Retention>",
				"X-Amz-Bypass-Governance-Retention", "true")
			time.Sleep(copyTime)
			return until[:19]
		}
		w.S3(200, "PUT", "/data/a", "", "X-Amz-Object-Lock-Legal-Hold", "ON", "Content-Md5", "1B2M2Y8AsgTpgAmY7PhCfg==")
		w.S3(200, "PUT", "/data/a", "1")
		time.Sleep(recoveryTime)
		p := progressOf(w)
		require.Equal(w.T, []any{1, 1, []string{"a 1"}}, []any{p.Pending, p.Failed, contentsOf(w, "copy", false)})
		w.S3(200, "PUT", "/copy?object-lock", lock)
		time.Sleep(5 * time.Minute)
		require.Equal(w.T, contentsOf(w, "data", true), contentsOf(w, "copy", true))
		longest := retain("GOVERNANCE", 2)
		retain("GOVERNANCE", 1)
		h, _ := w.S3(200, "HEAD", "/copy/a", "")
		require.Contains(w.T, h.Get("X-Amz-Object-Lock-Retain-Until-Date"), longest)
		final := retain("COMPLIANCE", 1)
		h, _ = w.S3(200, "HEAD", "/copy/a", "")
		require.Contains(w.T, h.Get("X-Amz-Object-Lock-Mode")+" "+h.Get("X-Amz-Object-Lock-Retain-Until-Date"), "COMPLIANCE "+final)
		require.Zero(w.T, compareSites(w).Different)
	})
}

func TestReplicationThroughSwift(t *testing.T) {
	journaltest.InBothPolicies(t, func(w *journaltest.World, _ bool) {
		prepareSite(w)
		w.S3(200, "PUT", "/secret", "")
		w.S3(200, "PUT", "/secret/s", "secret")
		putRules(w, 200, "data", copyRule("copy", everything))
		send := func(path, body string, header harness.Header) {
			status, _, err := w.Swift[0].Do(w.Ctx, "PUT", path, body, header)
			require.NoError(w.T, err)
			require.Equal(w.T, 201, status, path)
		}
		first, _ := w.S3(200, "PUT", "/data/a", "1")
		send("/data/a", "2", nil)
		send("/data/a?version-id="+first.Get(versionHeader), "", nil)
		send("/data/link", "", harness.Header{"X-Symlink-Target": "secret/s"})
		send("/data/dynamic", "", harness.Header{"X-Object-Manifest": "secret/s"})
		send("/data/own?multipart-manifest=put", `[{"path": "/data/a"}]`, nil)
		send("/data/other?multipart-manifest=put", `[{"path": "/secret/s"}]`, nil)
		time.Sleep(recoveryTime)
		require.Equal(w.T, []string{"a 1", "a 2", "a 1", "own 1"}, contentsOf(w, "copy", false))
		require.Equal(w.T, []string{"", "", replication.Failed}, []string{statusOf(w, "/data/link"), statusOf(w, "/data/dynamic"), statusOf(w, "/data/other")})
	})
}

func TestReplicationRefusals(t *testing.T) {
	journaltest.Simulate(t, true, func(w *journaltest.World) {
		require.NoError(w.T, addSite(w))
		require.Contains(w.T, putRules(w, 400, "data", copyRule("copy", everything)), "Versioning must be")
		w.SetVersioning("Enabled")
		require.Contains(w.T, putRules(w, 400, "data", copyRule("copy", everything)), "NoSuchBucket")
		w.S3(200, "PUT", "/copy", "")
		require.Contains(w.T, putRules(w, 400, "data", copyRule("copy", everything)), "does not have versioning")
		w.S3(200, "PUT", "/copy?versioning", enabled)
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
			require.Contains(w.T, putRules(w, 400, "data", rule), want)
		}
		w.Subscribe(400, journaltest.Rule("arn:aws:sqs:us-east-1:test:site", journaltest.AllEvents))
		w.S3(404, "GET", "/data?replication", "")
		putRules(w, 200, "data", copyRule("copy", everything))
		w.S3(409, "PUT", "/data?versioning", strings.Replace(enabled, "Enabled", "Suspended", 1))
		require.ErrorContains(w.T, addSite(w, "Rate", "1"), "rate")
		require.ErrorContains(w.T, w.Call(journaltest.Admin, nil, "PutTarget", "Target", "site", "Url", w.Hook.URL, "Accounts", "test"), "use another")

		stranger := iamapi.Credentials{AccessKeyID: "test:tester3", SecretAccessKey: "testing3"}
		for _, request := range []string{"GET /data?replication", "DELETE /data?replication", "GET /data?apus-replication", "GET /data?apus-comparison", "PUT /copy/a"} {
			method, path, _ := strings.Cut(request, " ")
			resp := w.Send(stranger, 0, method, path, "", replication.ReplicaHeader, "true")
			require.NoError(w.T, resp.Body.Close())
			require.Equal(w.T, 403, resp.StatusCode, request)
		}
	})
}

func TestRemovedTargetKeepsVersionsPending(t *testing.T) {
	journaltest.Simulate(t, true, func(w *journaltest.World) {
		prepareSite(w)
		putRules(w, 200, "data", copyRule("copy", everything))
		require.NoError(w.T, w.Call(journaltest.Admin, nil, "DeleteTarget", "Target", "site"))
		time.Sleep(recoveryTime)
		w.S3(200, "PUT", "/data/a", "1")
		time.Sleep(10 * time.Minute)
		require.Equal(w.T, replication.Pending, statusOf(w, "/data/a"))
		require.Contains(w.T, progressOf(w).Error, "has been removed")
		require.EqualValues(w.T, 1, reportOf(w, "site"))
		w.S3(204, "DELETE", "/data?replication", "")
		time.Sleep(3 * time.Minute)
		require.NoError(w.T, addSite(w))
		require.Zero(w.T, reportOf(w, "site"))
	})
}

func TestReplicationRate(t *testing.T) {
	journaltest.Simulate(t, true, func(w *journaltest.World) {
		prepareSite(w)
		require.NoError(w.T, addSite(w, "Rate", fmt.Sprint(128<<10)))
		putRules(w, 200, "data", copyRule("copy", everything))
		time.Sleep(recoveryTime)
		for _, key := range []string{"a", "b"} {
			w.S3(200, "PUT", "/data/"+key, strings.Repeat("x", 640<<10))
		}
		time.Sleep(9 * time.Second)
		require.NotZero(w.T, progressOf(w).Pending)
		time.Sleep(3 * time.Second)
		require.Zero(w.T, progressOf(w).Pending)
	})
}

func TestLifecycleSparesWhatIsPending(t *testing.T) {
	journaltest.Simulate(t, true, func(w *journaltest.World) {
		prepareSite(w)
		putRules(w, 200, "data", copyRule("copy", everything))
		w.S3(200, "PUT", "/data?lifecycle", "<LifecycleConfiguration><Rule><Status>Enabled</Status><Filter/><Expiration><ExpiredObjectDeleteMarker>true"+
			"</ExpiredObjectDeleteMarker></Expiration><NoncurrentVersionExpiration><NoncurrentDays>1</NoncurrentDays></NoncurrentVersionExpiration></Rule></LifecycleConfiguration>")
		w.S3(200, "PUT", "/data/a", "copied")
		time.Sleep(copyTime)
		restore := failCopies(w)
		w.S3(204, "DELETE", "/data/a", "")
		w.S3(200, "PUT", "/data/b", "1")
		w.S3(200, "PUT", "/data/b", "2")
		expire := func() []string {
			for range 2 {
				w.Cluster.AdvanceClocks(3 * 24 * time.Hour)
				w.Expire()
			}
			return contentsOf(w, "data", false)
		}
		require.Equal(t, []string{"a deleted", "b 2", "b 1"}, expire())
		restore()
		time.Sleep(recoveryTime)
		require.Equal(t, []string{"b 2"}, expire())
		require.Equal(t, []string{"a deleted", "a copied", "b 2", "b 1"}, contentsOf(w, "copy", false))
	})
}

func TestScanOfReplicasKeepsTheOriginals(t *testing.T) {
	journaltest.Simulate(t, true, func(w *journaltest.World) {
		prepareSite(w)
		putRules(w, 200, "data", copyRule("copy", everything))
		w.S3(200, "PUT", "/data/a", "1")
		time.Sleep(copyTime)
		w.S3(204, "DELETE", "/data?replication", "")
		w.S3(200, "PUT", "/data/a?tagging", someTags)
		putRules(w, 200, "copy", copyRule("data", everything+withExisting))
		time.Sleep(recoveryTime)
		_, text := w.S3(200, "GET", "/data/a?tagging", "")
		require.Contains(w.T, text, "new")
	})
}

func TestScanRefillsAnEmptiedDestination(t *testing.T) {
	journaltest.Simulate(t, true, func(w *journaltest.World) {
		prepareSite(w)
		putRules(w, 200, "data", copyRule("copy", everything))
		h, _ := w.S3(200, "PUT", "/data/a", "1")
		time.Sleep(copyTime)
		w.S3(204, "DELETE", "/copy/a?versionId="+h.Get(versionHeader), "")
		putRules(w, 200, "data", copyRule("copy", everything+withExisting))
		require.Equal(w.T, replication.Pending, statusOf(w, "/data/a"))
		time.Sleep(recoveryTime)
		require.Equal(w.T, replication.Completed, statusOf(w, "/data/a"))
		require.Equal(w.T, contentsOf(w, "data", true), contentsOf(w, "copy", true))
	})
}

func TestNullVersionIsNoCopy(t *testing.T) {
	journaltest.Simulate(t, false, func(w *journaltest.World) {
		prepareSite(w)
		putRules(w, 200, "data", copyRule("copy", everything))
		w.S3(200, "PUT", "/data/a", "1")
		time.Sleep(copyTime)
		w.S3(200, "PUT", "/copy?versioning", strings.Replace(enabled, "Enabled", "Suspended", 1))
		w.S3(200, "PUT", "/data/a", "2")
		w.S3(200, "PUT", "/data/a", "3")
		time.Sleep(recoveryTime)
		require.NotEqual(w.T, replication.Completed, statusOf(w, "/data/a"))
		w.S3(200, "PUT", "/copy?versioning", enabled)
		time.Sleep(5 * time.Minute)
		require.EqualValues(w.T, 3, compareSites(w).Equal)
	})
}

func TestMovedTarget(t *testing.T) {
	journaltest.Simulate(t, true, func(w *journaltest.World) {
		prepareSite(w)
		require.Equal(w.T, 200, statusAs(w, journaltest.Admin, 0, "PUT", "/copy", ""))
		require.Equal(w.T, 200, statusAs(w, journaltest.Admin, 0, "PUT", "/copy?versioning", enabled))
		putRules(w, 200, "data", copyRule("copy", everything+withExisting))
		require.NoError(w.T, addSite(w))
		require.Zero(w.T, progressOf(w).Since, "the same settings are no move")
		time.Sleep(62 * time.Second)
		const keys = 12
		for i := range keys { // through the proxy that does not hear of the move, and which so gets the lease
			require.Equal(w.T, 200, statusAs(w, journaltest.Owner, 1, "PUT", fmt.Sprint("/data/", i), "x"))
			if time.Sleep(2 * time.Second); i != 2 {
				continue
			}
			require.NoError(w.T, addSite(w, "Url", "s3+http://admin%3Aadmin@"+w.Cluster.ProxyAddrs()[1], "Token", "admin"))
			require.NotZero(w.T, progressOf(w).Since, "another account has another bucket")
			time.Sleep(time.Second)
			putRules(w, 200, "data", copyRule("copy", everything+withExisting))
		}
		time.Sleep(recoveryTime)
		require.Zero(w.T, progressOf(w).Since)
		require.EqualValues(w.T, keys, compareSites(w).Equal)
	})
}

func TestReplicaMarkerIsNotSentBack(t *testing.T) {
	journaltest.InBothPolicies(t, func(w *journaltest.World, _ bool) {
		prepareSite(w)
		putRules(w, 200, "data", copyRule("copy", everything))
		putRules(w, 200, "copy", copyRule("data", everything))
		restore := failCopies(w)
		w.S3(200, "PUT", "/data/a", "0")
		time.Sleep(25 * time.Second)
		restore()
		time.Sleep(40 * time.Second) // the second looks begin
		w.S3(204, "DELETE", "/copy/a", "")
		w.S3(200, "PUT", "/copy/a", "new")
		time.Sleep(3 * time.Minute)
		for _, bucket := range []string{"data", "copy"} {
			require.Equal(w.T, []string{"a new", "a deleted", "a 0"}, contentsOf(w, bucket, false), bucket)
		}
	})
}

// statusAs returns the status of a request that is signed with any key.
func statusAs(w *journaltest.World, keys iamapi.Credentials, proxy int, method, path, body string) int {
	resp := w.Send(keys, proxy, method, path, body)
	require.NoError(w.T, resp.Body.Close())
	return resp.StatusCode
}

func TestRuleNeedsTheRightToRead(t *testing.T) {
	journaltest.Simulate(t, true, func(w *journaltest.World) {
		prepareSite(w)
		var created iamapi.Result
		require.NoError(w.T, w.Call(journaltest.Owner, nil, "CreateUser", "UserName", "u"))
		require.NoError(w.T, w.Call(journaltest.Owner, &created, "CreateAccessKey", "UserName", "u"))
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
			require.NoError(w.T, w.Call(journaltest.Owner, nil, "PutUserPolicy", "UserName", "u", "PolicyName", "p", "PolicyDocument", `{"Version": "2012-10-17", "Statement": [
				{"Effect": "Allow", "Action": "s3:PutReplicationConfiguration", "Resource": "*"},
				{"Effect": "Allow", "Action": "s3:`+test.action+`", "Resource": "arn:aws:s3:::`+test.allowed+`"},
				{"Effect": "Deny", "Action": "s3:GetObject", "Resource": "arn:aws:s3:::`+test.denied+`"}]}`))
			require.Equal(w.T, test.status, statusAs(w, user, 0, "PUT", "/data?replication",
				"<ReplicationConfiguration><Role>arn:aws:iam::test:role/site</Role>"+copyRule("copy", everything)+"</ReplicationConfiguration>"), "%+v", test)
		}
	})
}
