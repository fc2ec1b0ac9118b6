package daemons

import (
	"context"
	"io/fs"
	"path"
	"slices"
	"strings"

	"apus/impl/daemon"
	"apus/impl/host"
	"apus/sim/check"
)

// unlistableDir is a database partition that one daemon cannot list.
type unlistableDir struct {
	process, dir string
	err          error
}

// unlistableFS fails ReadDir for one directory.
type unlistableFS struct {
	host.FS
	unlistableDir
}

// ReadDir implements host.FS.
func (b *unlistableFS) ReadDir(name string) ([]fs.DirEntry, error) {
	if name == b.dir {
		return nil, &fs.PathError{Op: "readdir", Path: name, Err: b.err}
	}
	return b.FS.ReadDir(name)
}

func (f *statsRun) wrapUnlistable(process string, disks host.FS) host.FS {
	if f.unlistable.dir == "" || !strings.HasPrefix(process, f.unlistable.process) {
		return disks
	}
	return &unlistableFS{disks, f.unlistable}
}

// auditUnreadableDir runs the database auditors with a directory that is unreadable or that
// the file system reports as corrupt.
func (f *statsRun) auditUnreadableDir(ctx context.Context) error {
	node := f.rng.IntN(len(f.c.Nodes()))
	name := f.c.Nodes()[node].Name
	for _, kind := range []daemon.Kind{daemon.AccountAuditor, daemon.ContainerAuditor} {
		ring, _, _ := strings.Cut(string(kind), "-")
		root := path.Join("/srv/node/d1", ring+"s")
		parts, err := f.c.Inspect(node).ReadDir(root)
		if err != nil || len(parts) == 0 {
			continue
		}
		f.unlistable = unlistableDir{name + "/" + string(kind), path.Join(root, parts[f.rng.IntN(len(parts))].Name()), host.ErrIO}
		f.report.Faults["unlisted"]++
		if err := f.pass(ctx, node, kind); err != nil {
			return err
		}
	}
	f.unlistable = unlistableDir{}
	return nil
}

// inUnlistableDir reports whether a database is in the directory that the daemon cannot list.
func (w *passRecord) inUnlistableDir(d *check.Database) bool {
	return w.f.unlistable.dir != "" && slices.Contains(strings.Split(w.f.unlistable.dir, "/"), w.f.partitionOf(d))
}

// unlistableDirs counts the directories that the daemon could not list.
func unlistableDirs(w *passRecord) int {
	if w.f.unlistable.dir == "" {
		return 0
	}
	return 1
}
