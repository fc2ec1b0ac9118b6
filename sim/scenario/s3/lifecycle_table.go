package s3

import (
	"fmt"
	"net/http"
	"strings"
	"time"

	"apus/sim/scenario/harness"
)

const (
	allKeys     = "<Filter/>"
	afterOneDay = "<Expiration><Days>1</Days></Expiration>"
	oldVersions = allKeys + "<NoncurrentVersionExpiration><NoncurrentDays>1</NoncurrentDays>%s</NoncurrentVersionExpiration>"
	oldUploads  = allKeys + "<AbortIncompleteMultipartUpload><DaysAfterInitiation>1</DaysAfterInitiation></AbortIncompleteMultipartUpload>"
	loneMarkers = allKeys + "<Expiration><ExpiredObjectDeleteMarker>true</ExpiredObjectDeleteMarker></Expiration>"
	withLock    = "<ObjectLockConfiguration><ObjectLockEnabled>Enabled</ObjectLockEnabled></ObjectLockConfiguration>"
	holdOn      = "<LegalHold><Status>ON</Status></LegalHold>"
)

func (b *lifecycleBucket) rules(rules ...string) {
	const between = "</Rule><Rule><Status>Enabled</Status>"
	text := "<LifecycleConfiguration><Rule><Status>Enabled</Status>" + strings.Join(rules, between) + "</Rule></LifecycleConfiguration>"
	b.Request(http.StatusOK, http.MethodPut, "?lifecycle", text, nil)
}

// expectParts checks the number of parts and uploads. If requests fail, more may remain.
func (b *lifecycleBucket) expectParts(want int) {
	k, err := harness.Dial(b.Ctx, b.run.c, 0)
	var text []byte
	if err == nil {
		_, text, err = k.Do(b.Ctx, http.MethodGet, b.Bucket+"+segments", "", nil)
	}
	if got := strings.Count(string(text), "\n"); err != nil || got < want || got > want && b.run.faultFree {
		b.Failf("there are %d parts and uploads, want %d (%v): %s", got, want, err, text)
	}
}

// lifecycleCases returns the cases by name. Each fills a bucket and sets its hooks.
func lifecycleCases() map[string]func(*lifecycleBucket) {
	return map[string]func(*lifecycleBucket){
		"objects that are due, and others":     caseExpiration,
		"a rule that is removed":               caseRuleRemoved,
		"a rule that is changed":               caseRuleChanged,
		"a rule that is removed in a pass":     caseRuleRemovedDuringPass,
		"an object that is replaced":           caseOverwritten,
		"an object that is replaced in a pass": caseOverwrittenDuringPass,
		"a tag that is removed":                caseTagRemoved,
		"versions that are switched on":        caseVersioningEnabled,
		"old versions":                         caseNoncurrentVersions,
		"a deletion that is undone":            caseDeleteMarkerRemoved,
		"newer versions that are deleted":      caseNewerVersionDeleted,
		"a deletion while suspended":           caseVersioningSuspended,
		"a version with a hold":                caseLegalHold,
		"uploads that nobody finishes":         caseIncompleteUploads,
		"an upload that is finished in a pass": caseCompletedDuringPass,

		"versions written after a removed marker": caseStaleDeleteMarker,
	}
}

func caseExpiration(b *lifecycleBucket) {
	b.rules("<Filter><Prefix>log/</Prefix></Filter>"+afterOneDay, allKeys+"<Expiration><Days>4</Days></Expiration>")
	b.Put("log/plain", "plain", nil)
	b.CompleteUpload(b.StartUpload("log/large", "one", "two"))
	b.CompleteUpload(b.StartUpload("other", "three"))
	b.Put("log/copy", "", harness.Header{"X-Amz-Copy-Source": b.Bucket + "/other"})
	b.duringOutage = func() { b.Put("log/young", "young", nil) }
	b.verify = func() {
		for _, key := range []string{"log/plain", "log/large", "log/copy"} {
			b.ExpectContent(key, "")
		}
		b.ExpectContent("log/young", "young")
		b.ExpectContent("other", "three")
		b.expectParts(1)
	}
}

func caseRuleRemoved(b *lifecycleBucket) {
	b.rules(allKeys + afterOneDay)
	b.Put("key", "stays", nil)
	b.duringOutage = func() { b.Delete("?lifecycle") }
	b.verify = func() { b.ExpectContent("key", "stays") }
}

func caseRuleChanged(b *lifecycleBucket) {
	b.Put("key", "goes", nil)
	b.duringOutage = func() { b.rules(allKeys + afterOneDay) }
	b.verify = func() { b.ExpectContent("key", "") }
}

// A slow pass must notice the removal of the rule before it reaches the last object.
func caseRuleRemovedDuringPass(b *lifecycleBucket) {
	const objects = 12
	b.rules(allKeys + afterOneDay)
	for i := range objects {
		b.Put(fmt.Sprintf("key%02d", i), "data", nil)
	}
	b.duringPass = func() {
		b.Delete("?lifecycle")
		time.Sleep(15 * time.Second)
	}
	b.verify = func() { b.ExpectContent(fmt.Sprintf("key%02d", objects-1), "data") }
}

func caseOverwritten(b *lifecycleBucket) {
	b.rules(allKeys + afterOneDay)
	b.Put("key", "old", nil)
	b.duringOutage = func() { b.Put("key", "new", nil) }
	b.verify = func() { b.ExpectContent("key", "new") }
}

func caseOverwrittenDuringPass(b *lifecycleBucket) {
	b.rules(allKeys + afterOneDay)
	b.CompleteUpload(b.StartUpload("key", "old"))
	b.requestsLeft /= 2
	b.duringPass = func() { b.CompleteUpload(b.StartUpload("key", "ne", "w")) }
	b.verify = func() { b.ExpectContent("key", "new") }
}

func caseTagRemoved(b *lifecycleBucket) {
	b.rules("<Filter><Tag><Key>brief</Key><Value>yes</Value></Tag></Filter>" + afterOneDay)
	for _, key := range []string{"goes", "stays"} {
		b.Put(key, key, harness.Header{"X-Amz-Tagging": "brief=yes"})
	}
	b.duringOutage = func() { b.Delete("/stays?tagging") }
	b.verify = func() {
		b.ExpectContent("goes", "")
		b.ExpectContent("stays", "stays")
	}
}

func caseVersioningEnabled(b *lifecycleBucket) {
	b.rules(allKeys + afterOneDay)
	b.CompleteUpload(b.StartUpload("key", "da", "ta"))
	b.duringOutage = b.EnableVersioning
	b.verify = func() {
		b.ExpectContent("key", "")
		if all := b.Versions("key"); len(all) < 2 { // a pass that gets no response may add a second delete marker
			b.Failf("want a delete marker and the old version, got %+v", all)
		} else if got := b.Read("/key?versionId=" + all[len(all)-1].ID); got != "data" {
			b.Failf("the oldest version contains %q", got)
		}
	}
}

func caseNoncurrentVersions(b *lifecycleBucket) {
	b.EnableVersioning()
	b.rules(fmt.Sprintf(oldVersions, ""), loneMarkers)
	b.CompleteUpload(b.StartUpload("key", "first"))
	b.Put("key", "second", nil)
	b.Put("deleted", "data", nil)
	b.Delete("/deleted")
	b.duringOutage = func() { b.Put("key", "third", nil) }
	b.verify = func() {
		b.ExpectVersions("key", "third", "second")
		b.ExpectVersions("deleted")
	}
}

func caseDeleteMarkerRemoved(b *lifecycleBucket) {
	b.EnableVersioning()
	b.rules(fmt.Sprintf(oldVersions, ""))
	b.CompleteUpload(b.StartUpload("key", "da", "ta"))
	marker := b.Delete("/key")
	b.duringOutage = func() { b.Delete("/key?versionId=" + marker) }
	b.verify = func() {
		b.ExpectContent("key", "data")
		b.ExpectVersions("key", "data")
	}
}

// A stale node still lists a delete marker when the version above it is deleted. There are
// several keys because the proxy queries the nodes in random order.
func caseStaleDeleteMarker(b *lifecycleBucket) {
	b.EnableVersioning()
	keys := []string{"a", "b", "c", "d"}
	var markers []string
	for _, key := range keys {
		b.Put(key, "data", nil)
		markers = append(markers, b.Delete("/"+key))
	}
	b.duringOutage = func() {
		for i, key := range keys {
			b.Delete("/" + key + "?versionId=" + markers[i])
		}
	}
	b.duringPass = func() {
		for _, key := range keys {
			b.Delete("/" + key + "?versionId=" + b.Put(key, "newer", nil))
		}
	}
	b.verify = func() {
		for _, key := range keys {
			b.ExpectContent(key, "data")
		}
	}
}

// With versioning suspended, a DELETE and an expiration both leave a null delete marker.
func caseVersioningSuspended(b *lifecycleBucket) {
	b.EnableVersioning()
	b.rules("<Filter><Prefix>expires</Prefix></Filter>"+afterOneDay, strings.Replace(fmt.Sprintf(oldVersions, ""), allKeys, "<Filter><Prefix>deleted</Prefix></Filter>", 1))
	b.Put("deleted", "first", nil)
	b.Put("deleted", "second", nil)
	b.Put("expires", "kept", nil)
	b.Request(http.StatusOK, http.MethodPut, "?versioning", strings.Replace(harness.Versioned, "Enabled", "Suspended", 1), nil)
	b.Put("expires", "null version", nil)
	b.Delete("/deleted")
	b.verify = func() {
		b.ExpectContent("deleted", "")
		b.ExpectVersions("deleted", harness.DeleteMarkerContent)
		b.ExpectContent("expires", "")
		b.ExpectVersions("expires", harness.DeleteMarkerContent, "kept")
	}
}

func caseNewerVersionDeleted(b *lifecycleBucket) {
	b.EnableVersioning()
	b.rules(fmt.Sprintf(oldVersions, "<NewerNoncurrentVersions>2</NewerNoncurrentVersions>"))
	var ids []string
	for i := range 5 {
		ids = append(ids, b.Put("key", fmt.Sprint(i), nil))
	}
	b.duringOutage = func() { b.Delete("/key?versionId=" + ids[3]) }
	b.verify = func() { b.ExpectVersions("key", "4", "2", "1") }
}

func caseLegalHold(b *lifecycleBucket) {
	b.EnableVersioning()
	b.Request(http.StatusOK, http.MethodPut, "?object-lock", withLock, nil)
	b.rules(fmt.Sprintf(oldVersions, ""))
	b.Put("key", "goes", nil)
	held := b.CompleteUpload(b.StartUpload("key", "he", "ld"))
	b.Put("key", "current", nil)
	b.duringOutage = func() { b.Request(http.StatusOK, http.MethodPut, "/key?legal-hold&versionId="+held, holdOn, nil) }
	b.verify = func() { b.ExpectVersions("key", "current", "held") }
}

func caseIncompleteUploads(b *lifecycleBucket) {
	b.rules(oldUploads)
	b.StartUpload("left", "one", "two")
	b.CompleteUpload(b.StartUpload("done", "three"))
	var young *harness.MultipartUpload
	b.duringOutage = func() { young = b.StartUpload("young", "four") }
	b.verify = func() {
		b.CompleteUpload(young)
		b.ExpectContent("young", "four")
		b.ExpectContent("done", "three")
		if got := b.Read("?uploads"); strings.Contains(got, "<Upload>") {
			b.Failf("incomplete uploads remain: %s", got)
		}
		b.expectParts(2)
	}
}

func caseCompletedDuringPass(b *lifecycleBucket) {
	b.rules(oldUploads)
	up, done := b.StartUpload("key", "da", "ta"), false
	b.duringPass = func() { done = b.Attempt(http.MethodPost, up.UploadPath(), up.CompletionXML(), nil) }
	b.verify = func() {
		if done {
			b.ExpectContent("key", "data")
		}
	}
}
