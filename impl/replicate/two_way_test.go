package replicate_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"apus/impl/journal/journaltest"
)

const withModifications = "<SourceSelectionCriteria><ReplicaModifications><Status>Enabled</Status></ReplicaModifications></SourceSelectionCriteria>"

// prepareLocks gives both buckets Object Lock, replicates "data" to "copy", and stores the key "a" with a legal hold.
func prepareLocks(w *journaltest.World) {
	prepareSite(w, withLock, "true")
	w.S3(200, "PUT", "/data?object-lock", "<ObjectLockConfiguration><ObjectLockEnabled>Enabled</ObjectLockEnabled></ObjectLockConfiguration>")
	putRules(w, 200, "data", copyRule("copy", everything+withModifications))
	restore := failCopies(w)
	w.S3(200, "PUT", "/data/a", "1")
	setHold(w, "data", "ON")
	time.Sleep(copyTime) // so that the copy has another time, if it gets another ID
	restore()
	time.Sleep(recoveryTime)
}

func setHold(w *journaltest.World, bucket, status string) {
	w.S3(200, "PUT", "/"+bucket+"/a?legal-hold", "<LegalHold><Status>"+status+"</Status></LegalHold>")
}

func setTag(w *journaltest.World, bucket, value string) {
	w.S3(200, "PUT", "/"+bucket+"/a?tagging", "<Tagging><TagSet><Tag><Key>k</Key><Value>"+value+"</Value></Tag></TagSet></Tagging>")
}

// expectAtBoth waits, and requires that the key "a" has a tag and a legal hold in both buckets.
func expectAtBoth(w *journaltest.World, tag, hold string) {
	w.T.Helper()
	time.Sleep(recoveryTime)
	for _, bucket := range []string{"data", "copy"} {
		h, _ := w.S3(200, "HEAD", "/"+bucket+"/a", "")
		_, tags := w.S3(200, "GET", "/"+bucket+"/a?tagging", "")
		require.Equal(w.T, []string{tag, hold}, []string{journaltest.Between(tags, "<Value>", "<"), h.Get("X-Amz-Object-Lock-Legal-Hold")}, bucket)
	}
}

// apart makes changes while neither bucket is replicated, and then lets both go on at once.
func apart(w *journaltest.World, change func()) {
	require.NoError(w.T, w.Call(journaltest.Admin, nil, "PutTarget", "Target", "site", "Url", "s3+http://nobody@"+w.Cluster.ProxyAddrs()[1], "Token", "wrong", "Accounts", "test"))
	time.Sleep(recoveryTime)
	change()
	require.NoError(w.T, addSite(w))
}

func TestChangesAtBothSitesEndEqual(t *testing.T) {
	journaltest.InBothPolicies(t, func(w *journaltest.World, _ bool) {
		prepareLocks(w)
		putRules(w, 200, "copy", copyRule("data", everything+withModifications))
		setHold(w, "copy", "OFF")
		expectAtBoth(w, "", "OFF")
		for _, sites := range [][2]string{{"data", "copy"}, {"copy", "data"}} {
			apart(w, func() {
				setTag(w, sites[0], "earlier")
				setTag(w, sites[1], "later")
				setHold(w, sites[0], "ON")
				setHold(w, sites[1], "ON")
				setHold(w, sites[1], "OFF")
			})
			expectAtBoth(w, "later", "ON")
			setHold(w, sites[1], "OFF")
			expectAtBoth(w, "later", "OFF")
		}
	})
}

func TestOriginalReplacesChangesThatDoNotReturn(t *testing.T) {
	journaltest.Simulate(t, true, func(w *journaltest.World) {
		prepareLocks(w)
		apart(w, func() {
			setTag(w, "data", "original")
			setHold(w, "data", "OFF")
			setTag(w, "copy", "replica")
			setHold(w, "copy", "ON")
		})
		expectAtBoth(w, "original", "OFF")
	})
}

func TestCopyOfAnObjectDoesNotInheritItsHold(t *testing.T) {
	journaltest.Simulate(t, true, func(w *journaltest.World) {
		prepareLocks(w)
		putRules(w, 200, "copy", copyRule("data", everything+withModifications))
		w.S3(200, "PUT", "/data/b", "", "X-Amz-Copy-Source", "/data/a")
		w.S3(200, "PUT", "/data/a", "", "X-Amz-Copy-Source", "/data/b")
		time.Sleep(copyTime)
		setTag(w, "copy", "new")
		expectAtBoth(w, "new", "")
	})
}
