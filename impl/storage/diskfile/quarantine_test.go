package diskfile_test

import (
	"errors"
	"path"
	"strings"
	"testing"

	"apus/impl/host"
	"apus/sim/disk"
)

// beforeRename runs do before a directory is renamed.
type beforeRename struct {
	host.FS
	dir string
	do  func()
}

func (b *beforeRename) Rename(from, to string) error {
	if from == b.dir {
		b.do()
	}
	return b.FS.Rename(from, to)
}

// The object server overwrites an object just before the auditor moves it, and the auditor then cannot list
// the directory to find the new file.
func TestWriteSurvivesFailedListingOfDiscardedDirectory(t *testing.T) {
	for target, permanently := range map[string]bool{"quarantined": false, "tmp": true} {
		t.Run(target, func(t *testing.T) {
			w := deviceWorld(t, device{noLog: true}, 1)
			server := &world{root: w.root, noLog: true}
			server.boot(t, w.machine)
			o := server.object(t)
			must(t, put(o, stamp(1), "old"))
			w.start(t, &beforeRename{w.proc, o.Dir, func() { must(t, put(o, stamp(2), "new")) }}, true)
			seen, err := w.object(t).Audit(fullAudit())
			must(t, err)
			w.disk().SetRule("sick", disk.Rule{Ops: disk.OpReadDir, Path: "/" + target + "/**", Err: host.ErrIO})
			if err := w.object(t).Discard(seen, errors.New("dark data"), permanently); !errors.Is(err, host.ErrIO) {
				t.Errorf("error %v, want that of the listing", err)
			}
			w.boot(t, w.machine.PowerCut(disk.DropUnsynced))
			wantBody(t, w.object(t), "new")
		})
	}
}

// afterRename runs do after a directory has been renamed.
type afterRename beforeRename

func (a *afterRename) Rename(from, to string) error {
	err := a.FS.Rename(from, to)
	if from == a.dir {
		a.do()
	}
	return err
}

// A rehash removes the suffix and its hash while the object's directory is in quarantine.
func TestRestoredDirectoryIsHashedAgain(t *testing.T) {
	w := deviceWorld(t, device{noLog: true}, 1)
	replicator := &world{root: w.root, noLog: true}
	replicator.boot(t, w.machine)
	must(t, put(w.object(t), stamp(1), "body"))
	w.start(t, &afterRename{w.proc, w.object(t).Dir, func() { replicator.hashesOf(t) }}, true)
	seen, err := w.object(t).Audit(fullAudit())
	must(t, err)
	w.disk().SetRule("sick", disk.Rule{Ops: disk.OpReadDir, Path: "/quarantined/**", Err: host.ErrIO})
	_ = w.object(t).Discard(seen, errors.New("dark data"), false)
	wantBody(t, w.object(t), "body")
	if got := w.hashesOf(t); len(got) != 1 {
		t.Errorf("the hashes are %v", got)
	}
}

// A directory that could be listed once stays in quarantine if it is corrupt, even if that cannot be listed either.
func TestCorruptDirectoryIsNotMovedBack(t *testing.T) {
	for _, moved := range []string{"object", "suffix"} {
		t.Run(moved, func(t *testing.T) {
			w := deviceWorld(t, device{noLog: true}, 1)
			o := w.object(t)
			must(t, put(o, stamp(1), "body"))
			hash := "**/" + path.Base(o.Dir)
			w.disk().SetRule("first", disk.Rule{Ops: disk.OpReadDir, Path: hash, Err: host.ErrCorrupt, Count: 1})
			w.disk().SetRule("later", disk.Rule{Ops: disk.OpReadDir, Path: hash, Err: host.ErrCorrupt, Skip: 2})
			if moved == "suffix" {
				w.disk().SetRule("stuck", disk.Rule{Ops: disk.OpRename, Path: hash, Err: host.ErrIO})
				w.disk().SetRule("sick", disk.Rule{Ops: disk.OpReadDir, Path: "/quarantined/**", Err: host.ErrIO})
			}
			if _, _, err := get(o); !quarantined(err) || len(w.quar) != 1 || strings.HasSuffix(w.quar[0].Path, hash[2:]) != (moved == "object") {
				t.Errorf("error %v, events %v", err, w.quar)
			}
		})
	}
}
