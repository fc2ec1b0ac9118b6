package disk_test

import (
	"testing"

	"apus/impl/host"
	"apus/sim/disk"
)

func TestOccupy(t *testing.T) {
	w, capacity := newWorld(1, disk.Config{}), disk.Space{Bytes: 1 << 20, Inodes: 100}
	ok(w.put("/x", "one page").Close())
	w.d.Occupy(capacity, disk.Space{})
	st, err := w.StatFS("/")
	ok(err)
	equal(t, "a full disk", st, host.StatFS{Total: 1 << 20, Files: 100})
	wantErr(t, w.Mkdir("/d", 0o755), host.ErrNoSpace)
	equal(t, "free after a power cut", w.d.Snapshot(disk.KeepAll).Free(), disk.Space{})
	ok(w.Remove("/x"))
	equal(t, "free after a removal", w.d.Free(), disk.Space{Bytes: 4096, Inodes: 1})
	w.d.Occupy(capacity, capacity)
	equal(t, "free without other files", w.d.Free(), disk.Space{Bytes: 1 << 20, Inodes: 99})
}

func TestBlocksSurviveWithTheSize(t *testing.T) {
	w := newWorld(1, disk.Config{})
	f := w.put("/x", "")
	ok(f.Preallocate(8192))
	_, err := f.WriteAt([]byte("third page"), 8192)
	ok(err)
	equal(t, "bytes in use", w.d.PowerCut(disk.KeepMetadata).Stats().Used, 3*4096)
}
