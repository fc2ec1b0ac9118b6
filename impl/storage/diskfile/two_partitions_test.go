package diskfile_test

import (
	"path"
	"testing"

	"apus/impl/host"
	"apus/impl/storage/diskfile"
	"apus/sim/disk"
)

// Either ring reads what the other has written, also if the device cannot make the link.
func TestReadAcrossPowers(t *testing.T) {
	for _, failing := range []bool{false, true} {
		for n, over := int64(1), false; !over; n++ {
			w := simWorld(t, disk.Config{}, 1)
			before, after := w.eighth(t, 5, 1, 2), w.eighth(t, 5, 2, 2)
			must(t, put(w.eighth(t, 5, 1, 0), stamp(1), "before the increase"))
			wantBody(t, after, "before the increase")
			must(t, put(after, stamp(2), "with the new ring"))
			at := w.disk().Ops() + n
			if failing {
				w.disk().FailAt(at, host.ErrIO)
			}
			if body, _, err := get(before); body != "with the new ring" && (err == nil || !failing) {
				t.Errorf("operation %d: the old ring reads %q, %v", n, body, err)
			}
			over = !failing || w.disk().Ops() < at
		}
	}
}

// Both links of a corrupt file go, but an intact file of the same name stays and is linked back.
func TestQuarantineAcrossPowers(t *testing.T) {
	for _, linked := range []bool{true, false} {
		w := simWorld(t, disk.Config{}, 1)
		before, after := w.eighth(t, 5, 1, 2), w.eighth(t, 5, 2, 2)
		must(t, put(before, stamp(1), "body"))
		if !linked {
			must(t, w.host.FS.Remove(path.Join(after.Dir, stamp(1).Internal()+".data")))
			must(t, put(after, stamp(1), "body"))
		}
		overwrite(t, w, before, func(f host.File) { _, err := f.WriteAt([]byte("x"), 0); must(t, err) })
		if _, err := w.eighth(t, 5, 1, 0).Audit(diskfile.AuditOptions{ReadBody: true, ChunkSize: 10}); !diskfile.Quarantined(err) {
			t.Fatal(err)
		}
		if !linked {
			wantBody(t, before, "body")
		} else if files := objectFiles(t, w, after); files != "" {
			t.Errorf("the other partition still has %s", files)
		}
	}
}
