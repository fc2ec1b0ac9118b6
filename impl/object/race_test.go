package object_test

import (
	"net/http"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"apus/impl/middleware/filtertest"
	"apus/impl/swift"
	"apus/impl/swift/objectlock"
)

// TestDeletesRace lets a newer DELETE overtake an older one at every step of its write. In
// either order, each finds the object or a tombstone and never newer data, so 409 would be
// incorrect.
func TestDeletesRace(t *testing.T) {
	// Repeat the simultaneous start, because its outcome depends on the scheduler.
	delays := make([]time.Duration, 50)
	for behind := time.Duration(0); behind < 6*time.Millisecond; behind += 50 * time.Microsecond {
		delays = append(delays, behind)
	}
	for _, behind := range delays {
		bubble(t, "", func(t *testing.T, n *node) {
			checkStatus(t, n.put(1, "content"), http.StatusCreated)
			var older, newer filtertest.Result
			var both sync.WaitGroup
			both.Go(func() { older = n.do("DELETE", target, "", "X-Timestamp", stamp(2)) })
			both.Go(func() {
				time.Sleep(behind)
				newer = n.do("DELETE", target, "", "X-Timestamp", stamp(3))
			})
			both.Wait()
			for name, got := range map[string]int{"older": older.Status, "newer": newer.Status} {
				if got != http.StatusNoContent && got != http.StatusNotFound {
					t.Errorf("newer DELETE delayed by %v: the %s one returned %d, want 204 or 404", behind, name, got)
				}
			}
			gone := n.do("GET", target, "")
			checkStatus(t, gone, http.StatusNotFound)
			checkHeaders(t, gone, map[string]string{"X-Backend-Timestamp": stamp(3)})
		})
	}
}

// Atomic metadata updates require that a node accepts a POST only if it is newer than every
// POST accepted before, including those still being written.
func TestPostsRace(t *testing.T) {
	for behind := time.Duration(0); behind < 3*time.Millisecond; behind += 50 * time.Microsecond {
		bubble(t, "", func(t *testing.T, n *node) {
			checkStatus(t, n.put(1, "content"), http.StatusCreated)
			got := make([]filtertest.Result, 3)
			var all sync.WaitGroup
			for i, at := range []string{stamp(2), stamp(3), stamp(2)} {
				all.Go(func() {
					time.Sleep(time.Duration(i) * behind)
					got[i] = n.do("POST", target, "", "X-Timestamp", at, "X-Object-Meta-By", strconv.Itoa(i))
				})
			}
			all.Wait()
			if got[0].Status == http.StatusAccepted && got[2].Status == http.StatusAccepted {
				t.Errorf("%v apart: two POSTs with one timestamp are accepted", behind)
			}
		})
	}
}

// A proxy sends a small body, or the link of a version, only after the client's upload. The guard may have ended by then.
func TestGuardRefusesWriteThatBeganBeforeItsEnd(t *testing.T) {
	bubble(t, "", func(t *testing.T, n *node) {
		checkStatus(t, n.put(1, "locked"), http.StatusCreated)
		end, _, _ := strings.Cut(stamp(3), ".")
		checkStatus(t, n.do("POST", target, "", "X-Timestamp", stamp(2), objectlock.GuardHeader, end), http.StatusAccepted)
		at, _ := swift.ParseTimestamp(stamp(100))
		time.Sleep(at.Time().Sub(n.host.Clock.Now()))
		checkStatus(t, n.put(3, "slow"), http.StatusForbidden)
		checkStatus(t, n.put(4, "from a proxy that knows of the lock"), http.StatusCreated)
	})
}

// A write whose proxy has not checked the lock either precedes the POST that places it, which then fails, or is refused.
func TestLockRacesUncheckedWrite(t *testing.T) {
	for behind := time.Duration(0); behind < 3*time.Millisecond; behind += 50 * time.Microsecond {
		for _, method := range []string{"PUT", "POST", "DELETE"} {
			bubble(t, "", func(t *testing.T, n *node) {
				checkStatus(t, n.put(1, "content"), http.StatusCreated)
				end := strconv.FormatInt(n.host.Clock.Now().Unix()+60, 10)
				var lock, write filtertest.Result
				var both sync.WaitGroup
				both.Go(func() { lock = n.do("POST", target, "", "X-Timestamp", stamp(2), objectlock.GuardHeader, end) })
				time.Sleep(behind)
				write = n.do(method, target, "", "X-Timestamp", stamp(3), "Content-Type", "text/plain")
				both.Wait()
				if locked := lock.Status == http.StatusAccepted; locked != (write.Status == http.StatusForbidden) {
					t.Errorf("%s delayed by %v: it returned %d, and the POST of the lock %d", method, behind, write.Status, lock.Status)
				}
			})
		}
	}
}
