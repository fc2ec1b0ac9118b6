package diskfile

import (
	"context"
	"errors"
	"io/fs"
	"log/slog"
	"path"
	"slices"

	"apus/impl/event"
	"apus/impl/policy"
)

// A stray is a file or directory that has no place where it is in the object tree: one left by an operator
// or by a repair of the file system. Replication never transfers it, so it would keep a handoff partition
// forever, or keep objects from being written. Strays are quarantined, never deleted.

// QuarantineStrays quarantines the strays at every level of a partition and returns their number. It
// continues after an error.
func (d *Device) QuarantineStrays(p *policy.Policy, partition uint32) (moved int, err error) {
	s := &straySweep{dev: d, policy: p}
	part := d.partitionDir(p, partition)
	for _, suffix := range s.partition(part, s.list(part)) {
		s.suffix(path.Join(part, suffix))
	}
	return s.moved, s.err
}

// StrayError is the cause of an error for a stray that could not be quarantined.
type StrayError struct {
	Path string
	Err  error
}

func (e *StrayError) Error() string { return "cannot quarantine a stray: " + e.Err.Error() }

// Unwrap returns the error of the file system.
func (e *StrayError) Unwrap() error { return e.Err }

// straySweep is one search for strays.
type straySweep struct {
	dev    *Device
	policy *policy.Policy
	moved  int
	err    error // the first
}

func (s *straySweep) fail(name string, err error) {
	if s.err == nil && !notExist(err) {
		s.err = wrapError("diskfile.QuarantineStrays", name, err)
	}
}

func (s *straySweep) list(dir string) []fs.DirEntry {
	entries, err := s.dev.fs.ReadDir(dir)
	s.fail(dir, err)
	return entries
}

// record records the result of quarantining a stray.
func (s *straySweep) record(name string, err error) {
	if err == nil {
		s.moved++
	} else {
		s.fail(name, &StrayError{name, err})
	}
}

// partition sweeps the entries of a partition directory and returns its suffixes.
func (s *straySweep) partition(dir string, entries []fs.DirEntry) (suffixes []string) {
	for _, e := range entries {
		switch name := path.Join(dir, e.Name()); {
		case validSuffix(e.Name()) && e.IsDir():
			suffixes = append(suffixes, e.Name())
		case validSuffix(e.Name()):
			s.record(name, s.dev.quarantineSuffixFile(s.policy, name))
		case e.IsDir() || !isPartitionFile(e.Name()):
			s.record(name, s.dev.quarantineStray(s.policy, name))
		}
	}
	return suffixes
}

func (s *straySweep) suffix(dir string) {
	for _, e := range s.list(dir) {
		name := path.Join(dir, e.Name())
		o := s.dev.objectAt(s.policy, name)
		if o != nil && e.IsDir() && o.isCanonical() {
			s.object(o)
			continue
		}
		err := s.dev.invalidateSuffix(path.Dir(dir), path.Base(dir)) // its files may have been hashed
		if err == nil {
			err = s.dev.quarantineStray(s.policy, name)
		}
		s.record(name, err)
	}
}

// isCanonical reports whether the object's directory has the suffix and the spelling of its hash.
func (o *Object) isCanonical() bool {
	return path.Base(o.Dir) == o.hash.String() && path.Base(path.Dir(o.Dir)) == o.hash.Suffix()
}

func (s *straySweep) object(o *Object) {
	defer o.lock()()
	for _, e := range s.list(o.Dir) {
		n, ok := ParseName(e.Name())
		known := slices.Contains([]string{ExtMeta, ExtTombstone}, n.Ext) || n.Ext == ExtData && n.EC == o.isEC || n.Ext == extDurable && o.isEC
		if ok && known && !e.IsDir() || s.beingCopied(e) {
			continue
		}
		name, err := path.Join(o.Dir, e.Name()), o.invalidate()
		if err == nil {
			err = s.dev.quarantineStray(s.policy, name)
		}
		s.record(name, err)
	}
}

// beingCopied reports whether rsync may still be writing a file.
func (s *straySweep) beingCopied(e fs.DirEntry) bool {
	if !rsyncTempName.MatchString(e.Name()) {
		return false
	}
	info, err := e.Info()
	return err != nil || info.ModTime().After(s.dev.m.host.Clock.Now().Add(-recentWriteWindow))
}

// quarantineSuffixFile quarantines a file that stands in the place of a suffix directory, and invalidates
// the suffix, so that replication restores its objects. It returns fs.ErrNotExist if there is no such file.
func (d *Device) quarantineSuffixFile(p *policy.Policy, name string) error {
	if !d.isFile(name) {
		return fs.ErrNotExist
	}
	o := &Object{Dir: path.Join(name, "unknown"), Policy: p, dev: d}
	if err := errors.Join(o.invalidate(), d.recordUnknownLoss(p, o.partition())); err != nil {
		return err
	}
	unlock, err := d.lockPartition(path.Dir(name))
	if err != nil {
		return err
	}
	defer unlock()
	if !d.isFile(name) { // another process has quarantined it, and a writer may have created the directory
		return fs.ErrNotExist
	}
	return d.quarantineStray(p, name)
}

// isFile reports whether name exists and is not a directory.
func (d *Device) isFile(name string) bool {
	info, err := d.fs.Stat(name)
	return err == nil && !info.IsDir()
}

// quarantineStray moves a stray to quarantined/objects[-N].
func (d *Device) quarantineStray(p *policy.Policy, name string) error {
	if err := d.moveTo(name, path.Join(d.Path, quarantineDir, p.DataDir())); err != nil {
		return err
	}
	d.m.host.Log.LogAttrs(context.Background(), slog.LevelWarn, "quarantined a stray file or directory", slog.String("path", name))
	d.m.events.EmitQuarantine(event.Quarantine{Path: name, Reason: "it does not belong in the object tree"})
	return nil
}
