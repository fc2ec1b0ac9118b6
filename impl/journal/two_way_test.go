package journal_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

const withModifications = "<SourceSelectionCriteria><ReplicaModifications><Status>Enabled</Status></ReplicaModifications></SourceSelectionCriteria>"

// prepareLocks gives both buckets Object Lock, replicates "data" to "copy", and stores the key "a" with a legal hold.
func (w *world) prepareLocks() {
	w.prepareSite(withLock, "true")
	w.s3(200, "PUT", "/data?object-lock", "<ObjectLockConfiguration><ObjectLockEnabled>Enabled</ObjectLockEnabled></ObjectLockConfiguration>")
	w.replicate(200, "data", copyRule("copy", everything+withModifications))
	restore := w.failCopies()
	w.s3(200, "PUT", "/data/a", "1")
	w.setHold("data", "ON")
	time.Sleep(copyTime) // so that the copy has another time, if it gets another ID
	restore()
	time.Sleep(recoveryTime)
}

func (w *world) setHold(bucket, status string) {
	w.s3(200, "PUT", "/"+bucket+"/a?legal-hold", "<LegalHold><Status>"+status+"</Status></LegalHold>")
}

func (w *world) setTag(bucket, value string) {
	w.s3(200, "PUT", "/"+bucket+"/a?tagging", "<Tagging><TagSet><Tag><Key>k</Key><Value>"+value+"</Value></Tag></TagSet></Tagging>")
}

// expectAtBoth waits, and requires that the key "a" has a tag and a legal hold in both buckets.
func (w *world) expectAtBoth(tag, hold string) {
	w.t.Helper()
	time.Sleep(recoveryTime)
	for _, bucket := range []string{"data", "copy"} {
		h, _ := w.s3(200, "HEAD", "/"+bucket+"/a", "")
		_, tags := w.s3(200, "GET", "/"+bucket+"/a?tagging", "")
		require.Equal(w.t, []string{tag, hold}, []string{between(tags, "<Value>", "<"), h.Get("X-Amz-Object-Lock-Legal-Hold")}, bucket)
	}
}

// apart makes changes while neither bucket is replicated, and then lets both go on at once.
func (w *world) apart(change func()) {
	require.NoError(w.t, w.call(admin, nil, "PutTarget", "Target", "site", "Url", "s3+http://nobody@"+w.cluster.ProxyAddrs()[1], "Token", "wrong", "Accounts", "test"))
	time.Sleep(recoveryTime)
	change()
	require.NoError(w.t, w.addSite())
}

func TestChangesAtBothSitesEndEqual(t *testing.T) {
	withBothKinds(t, func(w *world, _ bool) {
		w.prepareLocks()
		w.replicate(200, "copy", copyRule("data", everything+withModifications))
		w.setHold("copy", "OFF")
		w.expectAtBoth("", "OFF")
		for _, sites := range [][2]string{{"data", "copy"}, {"copy", "data"}} {
			w.apart(func() {
				w.setTag(sites[0], "earlier")
				w.setTag(sites[1], "later")
				w.setHold(sites[0], "ON")
				w.setHold(sites[1], "ON")
				w.setHold(sites[1], "OFF")
			})
			w.expectAtBoth("later", "ON")
			w.setHold(sites[1], "OFF")
			w.expectAtBoth("later", "OFF")
		}
	})
}

func TestOriginalReplacesChangesThatDoNotReturn(t *testing.T) {
	simulate(t, true, func(w *world) {
		w.prepareLocks()
		w.apart(func() {
			w.setTag("data", "original")
			w.setHold("data", "OFF")
			w.setTag("copy", "replica")
			w.setHold("copy", "ON")
		})
		w.expectAtBoth("original", "OFF")
	})
}

func TestCopyOfAnObjectDoesNotInheritItsHold(t *testing.T) {
	simulate(t, true, func(w *world) {
		w.prepareLocks()
		w.replicate(200, "copy", copyRule("data", everything+withModifications))
		w.s3(200, "PUT", "/data/b", "", "X-Amz-Copy-Source", "/data/a")
		w.s3(200, "PUT", "/data/a", "", "X-Amz-Copy-Source", "/data/b")
		time.Sleep(copyTime)
		w.setTag("copy", "new")
		w.expectAtBoth("new", "")
	})
}
