package aio

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// A cluster on several drives has a directory on each. Every directory has aio.json and a copy of etc, so that no drive is special.
// Node i has its device in the directory whose index is i modulo their number, and reads its configuration there.

// membership is the part of a directory's state that makes it a drive of a cluster.
type membership struct {
	Cluster string `json:"cluster"` // a random ID
	Count   int    `json:"count"`
	Index   int    `json:"index"`
	// Starts counts the cluster's starts. The drive with the most has the current configuration.
	Starts uint64 `json:"starts"`
	// Replaced is set from when a node begins again with an empty device until the others have filled it.
	Replaced bool `json:"replaced,omitempty"`
}

// drive is a directory that a Config names.
type drive struct {
	dir   string
	lock  io.Closer
	state *state // nil if it holds no cluster
	err   error  // why it cannot be used
}

func (d *drive) member() *membership {
	if d.state == nil {
		return nil
	}
	return d.state.Drives
}

// open locks the directory, and reads its state.
func (d *drive) open() (err error) {
	if d.lock, err = lockDir(d.dir); err != nil {
		return err
	}
	s, err := readState(d.dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	d.state = &s
	return err
}

// Close releases the directory.
func (d *drive) Close() error {
	lock := d.lock
	if d.lock = nil; lock == nil {
		return nil
	}
	return lock.Close()
}

// checkEmpty returns an error unless the drive can join a cluster. An interrupted attempt may have left its configuration.
func (d *drive) checkEmpty() error {
	if d.err != nil {
		return d.err
	}
	if d.state != nil {
		return fmt.Errorf("%s holds another cluster", d.dir)
	}
	entries, err := os.ReadDir(d.dir)
	for _, e := range entries {
		if !slices.Contains([]string{"lost+found", "etc", stateFile + tempSuffix}, e.Name()) {
			return fmt.Errorf("%s is neither empty nor a drive of the cluster (it contains %s)", d.dir, e.Name())
		}
	}
	return err
}

// lockDrives opens Dir and Drives. A directory that is named twice counts once.
func (c *Cluster) lockDrives() (all []*drive) {
	var seen []fs.FileInfo
	for _, name := range append([]string{c.config.Dir}, c.config.Drives...) {
		d := new(drive)
		var info fs.FileInfo
		if d.dir, d.err = filepath.Abs(name); d.err == nil {
			d.err = os.MkdirAll(d.dir, 0o755)
		}
		if d.err == nil {
			info, d.err = os.Stat(d.dir)
		}
		if d.err == nil {
			if slices.ContainsFunc(seen, func(other fs.FileInfo) bool { return os.SameFile(info, other) }) {
				continue
			}
			seen, d.err = append(seen, info), d.open()
		}
		all, c.files = append(all, d), append(c.files, d)
	}
	return all
}

// driveSet is the drives of a running cluster. It is zero if the cluster has one directory, or none.
type driveSet struct {
	dirs []string // by index
	// state is that of Config.Dir, which is the drive with the current configuration.
	state state
	// nodeDirs has the directory of each node.
	nodeDirs []string
	// unused says why the cluster does not use the further drives that were named.
	unused error
	// postponed is the provisioning that has failed at the start, or nil.
	postponed func(context.Context) error
}

func (s *driveSet) wasReplaced() bool { return s.state.Drives != nil && s.state.Drives.Replaced }

// openDrives creates or opens the cluster in Dir and Drives, and completes c.config.
func (c *Cluster) openDrives() error {
	all, cfg := c.lockDrives(), &c.config
	first := all[0]
	if first.err != nil {
		return first.err
	}
	cfg.Dir, cfg.Drives = first.dir, nil
	hasMembers := slices.ContainsFunc(all, func(d *drive) bool { return d.member() != nil })
	if first.member() != nil || first.state == nil && hasMembers {
		return c.rejoinDrives(all)
	}
	if len(all) == 1 {
		return cfg.openDir()
	}
	var obstacle error
	for _, d := range all[1:] {
		obstacle = cmp.Or(obstacle, d.checkEmpty())
	}
	if first.state == nil {
		cfg.Nodes = cmp.Or(cfg.Nodes, max(len(all), 3))
		if err := cmp.Or(obstacle, cfg.checkReplicated()); err != nil {
			return &ConfigError{"Drives", err}
		}
	}
	if err := cfg.openDir(); err != nil {
		return err
	}
	return c.adoptDrives(all, cmp.Or(obstacle, cfg.checkReplicated()))
}

func (c *Config) checkReplicated() error {
	if c.Nodes == 1 || c.ErasureCoding != "" {
		return fmt.Errorf("the cluster in %s does not have three replicas to put on different drives; use one directory, or copy the objects to a new cluster", c.Dir)
	}
	return nil
}

// adoptDrives makes empty drives part of the cluster in the first, unless there is an obstacle.
func (c *Cluster) adoptDrives(all []*drive, obstacle error) error {
	s, err := readState(c.config.Dir)
	if err != nil {
		return err
	}
	if obstacle != nil && s.Format >= drivesFormat {
		return &ConfigError{"Drives", obstacle}
	}
	if obstacle != nil { // the release that created it has served it with these drives
		c.drives.unused = obstacle
		for _, d := range all[1:] {
			err = errors.Join(err, d.Close())
		}
		return err
	}
	s.Drives = &membership{Cluster: rand.Text(), Count: len(all)}
	var dirs []string
	for _, d := range all {
		dirs = append(dirs, d.dir)
	}
	return c.useDrives(dirs, s)
}

// rejoinDrives opens a cluster that has several drives. Empty ones replace those that are missing, and the order does not matter.
func (c *Cluster) rejoinDrives(all []*drive) error {
	var members, empty []*drive
	for _, d := range all {
		if d.member() != nil {
			members = append(members, d)
			continue
		}
		if err := d.checkEmpty(); err != nil {
			return invalid("Drives", "%w; replace it with an empty directory", err)
		}
		empty = append(empty, d)
	}
	current := slices.MaxFunc(members, func(a, b *drive) int { return cmp.Compare(a.member().Starts, b.member().Starts) })
	want := current.member()
	if want.Count != len(all) {
		return invalid("Drives", "the cluster in %s has %d drives, not %d; name them all, with an empty directory for one that is lost", current.dir, want.Count, len(all))
	}
	dirs := make([]string, want.Count)
	for _, d := range members {
		m := d.member()
		if m.Cluster != want.Cluster || uint(m.Index) >= uint(want.Count) {
			return invalid("Drives", "%s and %s belong to different clusters; replace one of them", d.dir, current.dir)
		}
		if dirs[m.Index] != "" {
			return invalid("Drives", "%s and %s are copies of the same drive; replace one with an empty directory", dirs[m.Index], d.dir)
		}
		dirs[m.Index] = d.dir
	}
	for _, d := range empty {
		dirs[slices.Index(dirs, "")] = d.dir
	}
	c.config.Dir = current.dir
	if err := c.config.openDir(); err != nil {
		return err
	}
	if lost := lostNodes(dirs, c.config.Nodes); len(lost) >= c.config.replicas() {
		return invalid("Drives", "the data of %s is on none of the drives, so some objects would have no copy; mount the drives that have it", strings.Join(lost, ", "))
	}
	return c.useDrives(dirs, *current.state)
}

// useDrives records in c.config.Dir, whose state is s, that it has the current configuration.
func (c *Cluster) useDrives(dirs []string, s state) error {
	s.Drives.Starts++
	s.Drives.Replaced = s.Drives.Replaced || len(lostNodes(dirs, s.Nodes)) > 0
	c.drives = driveSet{dirs: dirs, state: s}
	c.config.Drives = slices.DeleteFunc(slices.Clone(dirs), func(dir string) bool { return dir == c.config.Dir })
	return s.write(filepath.Join(c.config.Dir, stateFile))
}

// shareConfiguration copies the configuration and the state to the other drives.
func (c *Cluster) shareConfiguration() error {
	for index, dir := range c.drives.dirs {
		if dir == c.config.Dir {
			continue
		}
		if err := copyChanged(c.config.etc(""), filepath.Join(dir, "etc")); err != nil {
			return err
		}
		s, m := c.drives.state, *c.drives.state.Drives
		m.Index, s.Drives = index, &m
		if err := s.write(filepath.Join(dir, stateFile)); err != nil {
			return err
		}
		if err := copyChanged(filepath.Join(c.config.Dir, appliedFile), filepath.Join(dir, appliedFile)); err != nil {
			return err
		}
	}
	return nil
}

// endReplacement records on every drive that no device is being filled any more.
func (s *driveSet) endReplacement() error {
	for index, dir := range s.dirs {
		next, m := s.state, *s.state.Drives
		m.Index, m.Replaced, next.Drives = index, false, &m
		if err := next.write(filepath.Join(dir, stateFile)); err != nil {
			return err
		}
	}
	return nil
}

// copyChanged copies the files at or below from that differ in to, except the nodes' caches. from may be absent.
func copyChanged(from, to string) error {
	return filepath.WalkDir(from, func(name string, e fs.DirEntry, err error) error {
		if errors.Is(err, fs.ErrNotExist) {
			return nil
		}
		if err != nil {
			return err
		}
		target := to + strings.TrimPrefix(name, from)
		if e.IsDir() {
			if err := makeDir(target); err != nil || e.Name() != "recon" {
				return err
			}
			return fs.SkipDir
		}
		content, err := os.ReadFile(name)
		if old, oldErr := os.ReadFile(target); err != nil || oldErr == nil && string(old) == string(content) {
			return err
		}
		return replaceFile(target, string(content))
	})
}

// makeDir durably creates a directory and its parents, unless it exists.
func makeDir(name string) error {
	if exists(name) {
		return nil
	}
	if err := makeDir(filepath.Dir(name)); err != nil {
		return err
	}
	if err := os.Mkdir(name, 0o755); err != nil {
		return err
	}
	return disk().SyncDir(filepath.Dir(name))
}

// exists reports false only if a file is known to be absent.
func exists(name string) bool {
	_, err := os.Lstat(name)
	return !errors.Is(err, fs.ErrNotExist)
}
