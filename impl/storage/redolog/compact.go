package redolog

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math/rand/v2"
	"path"
	"slices"

	"apus/impl/host"
)

// Keyer is implemented by a Device whose records are independent unless they have the same key.
// A record that cannot be replayed then keeps only the records with its key in the log.
type Keyer interface {
	Key(record []byte) string
}

func (l *Log) key(record []byte) string {
	if k, ok := l.device.(Keyer); ok {
		return k.Key(record)
	}
	return ""
}

// compact removes the records whose keys are not in failed, oldest segment first. keys holds the
// key of every record, by segment. The caller holds the recovery lock and has made the replayed
// writes durable.
func (l *Log) compact(left []host.File, keys [][]string, failed map[string]bool) error {
	for i, f := range left {
		var err error
		switch {
		case !slices.ContainsFunc(keys[i], func(k string) bool { return failed[k] }):
			err = l.remove(left[i : i+1])
		case slices.ContainsFunc(keys[i], func(k string) bool { return !failed[k] }):
			err = l.rewrite(f, len(keys[i]), failed)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// rewrite atomically replaces a segment of count records by one that has only those with a key in
// keep. Other devices that share the segment keep the original. The copy is built outside the log's
// directory, so that a failure does not change the directory and trigger another replay.
func (l *Log) rewrite(from host.File, count int, keep map[string]bool) error {
	temporary := l.dir + copySuffix
	to, err := l.fs.OpenFile(temporary, host.ReadWrite|host.Create|host.Exclusive, filePerm)
	if err != nil {
		return err
	}
	defer to.Close()             // it is synced
	defer l.fs.Remove(temporary) //nolint:errcheck // the next replay removes it too
	if owned, ok := to.(host.Owned); ok {
		if err := owned.CopyOwner(from); err != nil {
			return err
		}
	}
	if err := l.copyRecords(to, from, count, keep); err != nil {
		return err
	}
	if err := to.Sync(); err != nil {
		return err
	}
	if same, err := from.Is(from.Name()); err != nil || !same {
		return errors.Join(errVanished, err)
	}
	if err := l.fs.Rename(temporary, from.Name()); err != nil {
		return err
	}
	return l.fs.SyncDir(l.dir)
}

// copyRecords writes a segment with a new salt, which tells an Index that the offsets have changed.
func (l *Log) copyRecords(to, from host.File, count int, keep map[string]bool) error {
	head := binary.LittleEndian.AppendUint64([]byte(magic), rand.Uint64())
	if _, err := to.WriteAt(head, 0); err != nil {
		return err
	}
	device, _ := parseName(path.Base(from.Name()))
	size, seen := int64(headerSize), 0
	err := eachFrame(from, device, func(r frame) error {
		if seen++; !keep[l.key(r.payload)] {
			return nil
		}
		frame := appendFrame(nil, r.kind, r.payload)
		finishFrames(frame, head[len(magic):], size, func(int) uint16 { return device })
		n, err := to.WriteAt(frame, size)
		size += int64(n)
		return err
	})
	if err == nil && seen != count { // a corrupt read looks like the end of the segment
		err = fmt.Errorf("read %d records from %s, but replayed %d", seen, from.Name(), count)
	}
	return err
}
