package agent

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"path"
	"regexp"
	"slices"
	"time"

	"golang.org/x/sync/singleflight"

	"apus/impl/cluster"
	"apus/impl/cluster/reconcile"
	"apus/impl/host"
	"apus/impl/lib/usertext"
	"apus/impl/object/relinker"
	"apus/impl/storage/label"
)

// dataDir matches the directories in which Swift keeps data on a device.
var dataDir = regexp.MustCompile(`^(accounts|containers|(objects|async_pending)(-\d+)?)$`)

// Inspect checks that a directory can be a disk of the cluster. Unless mayBeDirectory is set, it must be a mount point.
func Inspect(fsys host.FS, dir string, mayBeDirectory bool) (v cluster.Volume, err error) {
	if err := cluster.CheckName("disk name", path.Base(dir)); err != nil {
		return v, err
	}
	report := measure(fsys, dir, mayBeDirectory)
	if report.Problem != "" {
		return v, errors.New(report.Problem)
	}
	entries, err := fsys.ReadDir(dir)
	if err != nil {
		return v, err
	}
	v = cluster.Volume{Path: dir, Size: report.Size}
	for _, e := range entries {
		if dataDir.MatchString(e.Name()) {
			inside, err := fsys.ReadDir(path.Join(dir, e.Name()))
			v.HasData = v.HasData || err != nil || len(inside) > 0
		}
	}
	return v, checkAttributes(fsys, dir)
}

// checkAttributes writes a file with an extended attribute, in which Swift keeps metadata.
func checkAttributes(fsys host.FS, dir string) error {
	name := path.Join(dir, ".apus-"+rand.Text())
	f, err := fsys.OpenFile(name, host.ReadWrite|host.Create|host.Exclusive, 0o600)
	if errors.Is(err, fs.ErrPermission) {
		return fmt.Errorf(`%s is not writable; run "chown swift: %s" on its machine`, dir, usertext.ShellWord(dir))
	} else if err != nil {
		return fmt.Errorf("%s is not writable: %w", dir, err)
	}
	if err = f.SetXattr("user.swift.metadata", make([]byte, 1024)); err != nil {
		err = fmt.Errorf("%s cannot store extended attributes (%w); format it with XFS", dir, err)
	}
	return errors.Join(err, f.Close(), fsys.Remove(name))
}

// diskTimeout is shorter than requestTimeout, so that a disk that hangs is not taken for a lost machine.
const diskTimeout = 2 * time.Second

// measureDisks returns the reports on the disks of a node that have not been marked as failed.
func (a *Agent) measureDisks(ctx context.Context, s *cluster.Spec, n *cluster.Node, orders []relinker.Order) map[string]reconcile.DiskReport {
	ctx, cancel := context.WithTimeout(ctx, diskTimeout)
	defer cancel()
	disks := slices.DeleteFunc(slices.Clone(n.Disks), func(d cluster.Disk) bool { return d.State == cluster.Failed })
	reports, results := map[string]reconcile.DiskReport{}, make([]<-chan singleflight.Result, len(disks))
	for i, d := range disks {
		dir := path.Join(n.Root, d.Name)
		reports[d.Name] = reconcile.DiskReport{Problem: dir + " does not respond"}
		results[i] = a.probes.DoChan(fmt.Sprint(dir, d.Out, d.Left, orders), func() (any, error) {
			r := measure(a.host.FS, dir, n.Directories)
			if r.Problem != "" {
				return r, nil
			}
			if err := a.faultOf(s, dir, d.Out); err != nil {
				r.Problem, r.Broken = err.Error(), true
			} else if d.Out || !d.Left.IsZero() {
				if err := checkReturn(a.host, dir, d.Left, s.MaxTimeOut()); err != nil {
					r.Problem = err.Error()
				}
			}
			if r.Problem == "" {
				r.Relinked = relinkProgress(a.host.FS, orders, d.Name, dir)
			}
			return r, nil
		})
	}
	for i, d := range disks {
		var r singleflight.Result
		if len(results[i]) > 0 { // also after the timeout
			r = <-results[i]
		} else {
			select {
			case r = <-results[i]:
			case <-ctx.Done():
				continue
			}
		}
		reports[d.Name] = r.Val.(reconcile.DiskReport)
	}
	return reports
}

// checkReturn returns an error unless a disk can return to the rings, which it has left at a time unless that is zero. Its
// servers cannot tell whether its data is too old, because they count it as in service while it is in no ring.
func checkReturn(h *host.Host, dir string, left time.Time, limit time.Duration) error {
	v, err := Inspect(h.FS, dir, true)
	if err != nil || !v.HasData || left.IsZero() {
		return err
	}
	last, err := label.LastJoined(h.FS, dir, left)
	if last = cmp.Or(last, left); err == nil && h.Clock.Now().Sub(last) > limit {
		return fmt.Errorf("%s has missed all deletions since %s, and could bring that data back", dir, last.Format(time.RFC3339))
	}
	return err
}

func measure(fsys host.FS, dir string, mayBeDirectory bool) (r reconcile.DiskReport) {
	info, err := fsys.Stat(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return reconcile.DiskReport{Problem: dir + " does not exist; mount a disk there"}
	} else if err == nil && !info.IsDir() {
		return reconcile.DiskReport{Problem: dir + " is not a directory; format the disk with XFS, and name its mount point"}
	}
	mounted, failed := fsys.IsMount(dir)
	space, unknown := fsys.StatFS(dir)
	switch err = errors.Join(err, failed, unknown); {
	case err != nil:
		r.Problem = fmt.Sprintf("%s cannot be read: %v", dir, err)
	case !mounted && !mayBeDirectory:
		r.Problem = dir + " is not mounted"
	case mounted:
		r.Size, r.Used = space.Total, space.Total-space.Free
	default:
		r.Size = space.Total
	}
	return r
}
