package redolog

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"path"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"

	"apus/impl/assert"
	"apus/impl/host"
	"apus/impl/rare"
)

// segment is a file that this process writes records to.
type segment struct {
	fs          host.FS
	base        string  // common prefix of its names
	links       []*link // its names, by device index
	file        host.File
	salt        []byte
	size        int64
	unapplied   sync.WaitGroup // records whose writes have not been applied yet
	entries     atomic.Int64   // their number
	needsReplay atomic.Bool    // one of them was left for replay
}

// link is a name of a segment, in the directory of a log.
type link struct {
	log  *Log
	name string
	file host.File // the segment
}

// createSegment creates a segment in log l. The file gets its final name only once it is
// locked, so that another process's recovery does not mistake it for abandoned.
func createSegment(fsys host.FS, base string, l *Log) (*segment, error) {
	head := binary.LittleEndian.AppendUint64([]byte(magic), rand.Uint64())
	s := &segment{fs: fsys, base: base, salt: head[len(magic):], size: headerSize}
	if err := l.device.MakeLogDir(); err != nil {
		return nil, err
	}
	temporary := s.name(l) + tempSuffix
	f, err := fsys.OpenFile(temporary, host.ReadWrite|host.Create|host.Exclusive, filePerm)
	if err != nil {
		return nil, err
	}
	s.file = f
	if err = f.TryLock(host.Exclusively); err == nil {
		_, err = f.WriteAt(head, 0)
	}
	if err == nil {
		err = s.add(l, func(name string) error { return fsys.Rename(temporary, name) })
	}
	if err != nil {
		_ = fsys.Remove(temporary)
		_ = f.Close() // there is nothing in it
		return nil, err
	}
	return s, nil
}

// errRemounted means that the segment is not on the currently mounted device.
var errRemounted = errors.New("the device has been remounted")

// ensureLinked links the segment into log l, if it is not there yet.
func (s *segment) ensureLinked(l *Log) error {
	if i := s.device(l); i >= 0 {
		// On a file system that was shut down, even this check fails.
		if same, err := s.file.Is(s.links[i].name); err != nil || !same {
			rare.LogElsewhere.Hit()
			return errRemounted
		}
		return nil
	}
	if len(s.links) > math.MaxUint16 {
		return fmt.Errorf("too many devices share a write-ahead log (%d)", len(s.links))
	}
	if err := l.device.MakeLogDir(); err != nil {
		return err
	}
	return s.add(l, func(name string) error { return s.fs.Link(s.links[0].name, name) })
}

// name returns the segment's future name in log l, which is not in links yet.
func (s *segment) name(l *Log) string {
	return path.Join(l.dir, fmt.Sprintf("%s-%d%s", s.base, len(s.links), suffix))
}

// add calls create to give the segment its name in log l, and makes the name durable. It
// forces Log.Ready to rescan, because the new segment would hide a remount since the previous
// one.
func (s *segment) add(l *Log, create func(name string) error) error {
	name := s.name(l)
	if err := create(name); err != nil {
		return err
	}
	if err := s.fs.SyncDir(l.dir); err != nil {
		_ = s.fs.Remove(name)
		return err
	}
	k := &link{l, name, s.file}
	s.links = append(s.links, k)
	l.recovery.invalidate()
	l.names.Store(name, nil)
	l.open.Store(k)
	return nil
}

// close releases a checkpointed segment.
func (s *segment) close() {
	s.detach()
	_ = s.file.Close() // all acknowledged records are synced
}

// detach removes the segment from its logs.
func (s *segment) detach() {
	for _, k := range s.links {
		k.log.open.CompareAndSwap(k, nil)
		k.log.names.Delete(k.name)
	}
}

func (s *segment) device(l *Log) int {
	return slices.IndexFunc(s.links, func(k *link) bool { return k.log == l })
}

// parseName returns the device index in a segment's name.
func parseName(name string) (device uint16, ok bool) {
	name, ok = strings.CutSuffix(strings.TrimSuffix(name, tempSuffix), suffix)
	_, number, cut := strings.Cut(name, "-")
	n, err := strconv.ParseUint(number, 10, 16)
	return uint16(n), ok && cut && err == nil
}

// append writes frames and syncs them. owners holds the log of each record.
func (s *segment) append(frames []byte, owners []*Log) error {
	unlinked := slices.ContainsFunc(owners, func(l *Log) bool { return s.device(l) < 0 })
	if err := assert.Check(!unlinked, "a segment is in the log of every device whose records it has"); err != nil {
		return err
	}
	finishFrames(frames, s.salt, s.size, func(i int) uint16 {
		if i < len(owners) {
			return uint16(s.device(owners[i]))
		}
		return 0
	})
	_, err := s.file.WriteAt(frames, s.size)
	if err == nil {
		err = s.file.Sync()
	}
	if err == nil {
		s.size += int64(len(frames))
	}
	return err
}
