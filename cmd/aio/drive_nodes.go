package aio

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"apus/impl/host"
	"apus/impl/lib/caspaxos"
	"apus/impl/storage/health"
	"apus/impl/tools"
	"apus/impl/tools/apply"
	"apus/impl/tools/healthreport"
)

// A cluster is created with all nodes on its first drive, and each then moves to its own. Between file systems, the data is
// copied to a name with arrivingSuffix. The commit point is the renaming of the original to a name with departedSuffix.
const arrivingSuffix, departedSuffix = ".arriving", ".departed"

// nodeData returns the directory that holds the device of node i on a drive.
func nodeData(dir string, i int) string { return nodeLayout(dir, i).DeviceDir }

// lostNodes returns the names of the nodes whose data is on no drive.
func lostNodes(dirs []string, nodes int) (names []string) {
	for i := range nodes {
		origin, own := nodeData(dirs[0], i), nodeData(dirs[i%len(dirs)], i)
		hasDevice := exists(filepath.Join(own, deviceName(i))) || exists(filepath.Join(origin, deviceName(i)))
		if !hasDevice && !exists(origin+departedSuffix) {
			names = append(names, nodeName(i))
		}
	}
	return names
}

// nodeEtc returns the directory with the configuration of node i. Its paths are relative, and so lead to the node's own drive.
func (c *Cluster) nodeEtc(i int) string {
	if c.drives.nodeDirs == nil {
		return c.config.etc(nodeName(i))
	}
	return path.Join(c.drives.nodeDirs[i], "etc", nodeName(i))
}

// placeNodes gives every drive the configuration, and every node a device on its drive.
func (c *Cluster) placeNodes(ctx context.Context) error {
	if c.drives.unused != nil {
		c.log.Warn("all data is on the first drive, and is lost with it", "dir", c.config.Dir, "reason", c.drives.unused.Error())
	}
	dirs := c.drives.dirs
	if dirs == nil {
		return nil
	}
	if len(dirs) > c.config.Nodes {
		c.log.Warn("the cluster has fewer nodes than drives, so the last drives hold no objects",
			"nodes", c.config.Nodes, "drives", len(dirs))
	}
	if err := c.shareConfiguration(); err != nil {
		return err
	}
	for i := range c.config.Nodes {
		dir, err := c.placeNode(ctx, i)
		if err != nil {
			return err
		}
		c.drives.nodeDirs = append(c.drives.nodeDirs, dir)
	}
	return nil
}

// placeNode returns the drive from which node i is served.
func (c *Cluster) placeNode(ctx context.Context, i int) (string, error) {
	first, own := c.drives.dirs[0], c.drives.dirs[i%len(c.drives.dirs)]
	from, to := nodeData(first, i), nodeData(own, i)
	if err := settleMove(from, to); err != nil {
		return "", err
	}
	if exists(from) && !exists(to) {
		err := c.moveNode(ctx, from, to, deviceName(i))
		if err := cmp.Or(settleMove(from, to), ctx.Err()); err != nil {
			return "", err
		}
		if exists(from) {
			c.log.Error("a node stays on the first drive, whose loss can then lose objects; the next start tries again",
				"from", from, "to", to, "error", err)
			return first, nil
		}
	}
	device := filepath.Join(to, deviceName(i))
	if !exists(device) {
		c.log.Warn("a drive is empty, and is being filled from the others", "device", device)
	}
	return own, makeDir(device)
}

// moveNode moves a node's data up to the commit point.
func (c *Cluster) moveNode(ctx context.Context, from, to, device string) error {
	hfs := disk()
	for _, dir := range []string{from, filepath.Join(from, device)} {
		info, statErr := os.Lstat(dir)
		isMount, mountErr := hfs.IsMount(dir)
		if err := cmp.Or(statErr, mountErr); err != nil {
			return err
		}
		if isMount || !info.IsDir() {
			return fmt.Errorf("%s is a mount point or a link", dir)
		}
	}
	if err := makeDir(filepath.Dir(to)); err != nil {
		return err
	}
	err := renameDurably(from, to)
	if !errors.Is(err, syscall.EXDEV) {
		return err
	}
	if entries, _ := os.ReadDir(filepath.Join(from, device)); len(entries) > 0 { // only for the message
		c.log.Warn("copying a node's data to its own drive; requests are served after that", "from", from, "to", to)
	}
	if err := copyTree(ctx, hfs, from, to+arrivingSuffix); err != nil {
		return err
	}
	if err := hfs.SyncDir(filepath.Dir(to)); err != nil {
		return err
	}
	return renameDurably(from, from+departedSuffix)
}

// settleMove completes a move that has passed its commit point, and undoes any other.
func settleMove(from, to string) error {
	arriving, departed := to+arrivingSuffix, from+departedSuffix
	trash := from + arrivingSuffix // a name under which a half-deleted original is never taken for the whole
	var err error
	switch {
	case !exists(departed):
	case exists(arriving):
		if err = renameDurably(arriving, to); err == nil {
			err = renameDurably(departed, trash)
		}
	case exists(to):
		err = renameDurably(departed, trash)
	default: // the drive with the copy has been replaced
		err = renameDurably(departed, from)
	}
	if err != nil {
		return err
	}
	return errors.Join(os.RemoveAll(arriving), os.RemoveAll(trash))
}

func renameDurably(from, to string) error {
	if err := os.Rename(from, to); err != nil {
		return err
	}
	return errors.Join(disk().SyncDir(filepath.Dir(to)), disk().SyncDir(filepath.Dir(from)))
}

// copyTree durably copies a directory, with the extended attributes and the times of its files.
func copyTree(ctx context.Context, hfs host.FS, from, to string) error {
	info, err := os.Lstat(from)
	if err := cmp.Or(err, ctx.Err()); err != nil {
		return err
	}
	if !info.IsDir() {
		return copyFile(hfs, from, to, info)
	}
	entries, err := os.ReadDir(from)
	if err := cmp.Or(err, os.Mkdir(to, info.Mode().Perm())); err != nil {
		return err
	}
	for _, e := range entries {
		if err := copyTree(ctx, hfs, filepath.Join(from, e.Name()), filepath.Join(to, e.Name())); err != nil {
			return err
		}
	}
	return errors.Join(os.Chtimes(to, time.Time{}, info.ModTime()), hfs.SyncDir(to))
}

func copyFile(hfs host.FS, from, to string, info fs.FileInfo) (err error) {
	if !info.Mode().IsRegular() {
		return fmt.Errorf("%s is not a regular file", from)
	}
	source, err := hfs.OpenFile(from, host.ReadOnly, 0)
	if err != nil {
		return err
	}
	defer source.Close() // only read from
	target, err := hfs.OpenFile(to, host.ReadWrite|host.Create|host.Exclusive, info.Mode().Perm())
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, target.Close()) }()
	if _, err := io.Copy(target, source); err != nil {
		return err
	}
	names, err := source.ListXattr()
	if err != nil {
		return err
	}
	for _, name := range names {
		if !strings.HasPrefix(name, "user.") {
			continue
		}
		value, err := source.GetXattr(name)
		if err != nil {
			return err
		}
		if err := target.SetXattr(name, value); err != nil {
			return err
		}
	}
	return errors.Join(os.Chtimes(to, time.Time{}, info.ModTime()), target.Sync())
}

// provisionOrPostpone is like provision. But after a drive was replaced, a bucket can be unavailable
// until the background daemons have run, and those wait for the start to succeed.
func (c *Cluster) provisionOrPostpone(ctx context.Context, file *apply.File) error {
	err := c.provision(ctx, file)
	if _, isInvalid := errors.AsType[*ConfigError](err); err == nil || isInvalid || !c.drives.wasReplaced() {
		return err
	}
	c.log.Error("the configured buckets, targets or file cannot be applied yet; retrying while the drives are repaired",
		"error", err)
	c.drives.postponed = func(ctx context.Context) error { return c.provision(ctx, file) }
	return ctx.Err()
}

// recoverDrives runs "apus repair-voters" until the drives are repaired, which no operator can do for nodes that have no ports.
// The replicators fill one empty device by themselves. But a partition that has lost two replicas, as it can with one of
// two drives, has no quorum to admit new ones.
func (c *Cluster) recoverDrives(ctx context.Context) {
	h, postponed := c.newGroup().Host("repair", "repair"), c.drives.postponed
	for pause := time.Second; host.Sleep(ctx, pause) == nil; pause = min(pause+time.Second, 10*time.Minute) {
		var report strings.Builder
		std := tools.Std{Dir: "/", Out: &report, Err: &report}
		healthreport.RepairVoters(ctx, h, []string{"--wait", "0", c.config.etc("")}, std)
		if strings.Contains(report.String(), ": repairing") {
			c.log.Warn("some partitions have lost two replicas, and get 503 until the third has been copied",
				"report", report.String())
		}
		if postponed != nil && postponed(ctx) == nil {
			postponed = nil
		}
		if postponed != nil || !allDevicesVote(ctx, h, c.config.etc("")) {
			continue
		}
		if err := c.drives.endReplacement(); err != nil {
			c.log.Error("cannot record that the drives are repaired; the next start tries again", "error", err)
		}
		return
	}
}

// allDevicesVote reports whether every partition that has voters has all of them. A device votes only once it has caught up.
func allDevicesVote(ctx context.Context, h *host.Host, etc string) bool {
	summary, err := healthreport.Check(ctx, *h, etc)
	if err != nil {
		return false
	}
	for i := range summary.Cluster.Rings {
		r := &summary.Cluster.Rings[i]
		voting := summary.Cluster.Voting(r)
		if voting == health.NoVoting {
			continue
		}
		for p := range uint32(r.Ring.Partitions()) {
			if c := r.VoterCondition(p, voting); c != caspaxos.Complete && c != caspaxos.Unused {
				return false
			}
		}
	}
	return true
}
