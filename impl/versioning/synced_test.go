package versioning_test

import (
	"testing"

	"apus/impl/middleware/filtertest"
)

// A static symlink from container-sync is stored without a request to its target, which may not
// have been synced yet and which the sync signature does not cover.
func TestSyncedSymlinkIsNotVerified(t *testing.T) {
	w := newFixture(t)
	w.do(201, "PUT", "other/private", "secret")
	for _, target := range []string{"other/private", "other/missing"} {
		req := request("PUT", "c/link", "", "X-Symlink-Target", target, "X-Symlink-Target-Etag", "e", "X-Symlink-Target-Bytes", "1")
		req.AuthorizeOverride, req.Verbatim = true, true
		if got := filtertest.Do(w.h, req); got.Status != 201 {
			t.Errorf("link to %s: %d %q", target, got.Status, got.Body)
		}
	}
}

// Nor is the target requested when container-sync replaces a symlink, which is then archived.
func TestSyncArchivesSymlinkUnverified(t *testing.T) {
	w := newFixture(t)
	for _, enabled := range []string{"false", "true"} {
		w.do(201, "POST", "c", "", "X-Versions-Enabled", enabled)
		req := request("PUT", "c/link", "", "X-Symlink-Target", "other/missing", "X-Symlink-Target-Etag", "e", "X-Symlink-Target-Bytes", "1")
		req.AuthorizeOverride, req.Verbatim = true, true
		if got := filtertest.Do(w.h, req); got.Status != 201 {
			t.Errorf("versioning %s: %d %q", enabled, got.Status, got.Body)
		}
	}
	w.want(hidden, "", "")
}
