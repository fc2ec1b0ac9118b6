package diskfile_test

import (
	"log/slog"
	"strings"
	"testing"
	"time"

	"apus/impl/host"
	"apus/impl/lib/caspaxos"
	"apus/sim/disk"
)

// An unreadable ballots file keeps only the tombstones that it may cover, and the error is logged.
func TestReclaimWithUnreadableBallots(t *testing.T) {
	w := simWorld(t, disk.Config{}, 1)
	var log strings.Builder
	for _, n := range []int{1, 2, 3} {
		o := w.eighth(t, n, 3, 0)
		if n != 3 {
			voteAt(t, o, 3, caspaxos.Request{Op: caspaxos.OpInit, By: "m"})
		}
		must(t, o.Delete(stamp(1)))
	}
	must(t, w.mgr.Close())
	w.boot(t, w.machine)
	w.host.Log = slog.New(slog.NewTextHandler(&log, nil))
	w.clock.now = w.clock.now.Add(30 * 24 * time.Hour)
	w.disk().SetRule("unreadable", disk.Rule{Path: "**ballots/objects/1", Err: host.ErrIO})
	for n, kept := range map[int]bool{1: true, 2: false, 3: true} {
		o := w.eighth(t, n, 3, 0)
		_, err := w.device(t).Hashes(t.Context(), pol, uint32(n), nil)
		must(t, err)
		if files := objectFiles(t, w, o); (files != "") != kept {
			t.Errorf("partition %d has %q", n, files)
		}
	}
	if n := strings.Count(log.String(), "cannot reclaim"); n != 1 {
		t.Errorf("the error is logged %d times: %s", n, &log)
	}
}
