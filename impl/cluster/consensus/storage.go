package consensus

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"
	"log/slog"
	"math"
	"path"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"apus/impl/host"
)

// The file of a node is a raftpb.Message with its hard state, snapshot and entries, followed by a CRC-32. It is replaced atomically.

// maxFile limits the size of that file.
const maxFile = 2 << 30

// Bootstrap writes the file of a new node. If first has a version, the node founds a group with that value. Otherwise it
// waits for the leader of one.
func Bootstrap(fsys host.FS, file string, id uint64, first Value) error {
	s := raft.NewMemoryStorage()
	if first.Version > 0 {
		one := new(uint64(1))
		snapshot := &raftpb.Snapshot{Data: first.encode(), Metadata: &raftpb.SnapshotMetadata{Index: one, Term: one, ConfState: &raftpb.ConfState{Voters: []uint64{id}}}}
		if err := errors.Join(s.ApplySnapshot(snapshot), s.SetHardState(&raftpb.HardState{Term: one, Commit: one})); err != nil {
			return err
		}
	}
	return save(fsys, file, s)
}

// contents returns all that a storage holds.
func contents(s *raft.MemoryStorage) (*raftpb.Message, error) {
	hard, _, _ := s.InitialState() // these methods never fail
	snapshot, _ := s.Snapshot()
	first, _ := s.FirstIndex()
	last, _ := s.LastIndex()
	m := &raftpb.Message{Term: new(hard.GetTerm()), Vote: new(hard.GetVote()), Commit: new(hard.GetCommit()), Snapshot: snapshot}
	var err error
	if first <= last {
		m.Entries, err = s.Entries(first, last+1, math.MaxUint64)
	}
	return m, err
}

func save(fsys host.FS, file string, s *raft.MemoryStorage) error {
	m, err := contents(s)
	if err != nil {
		return err
	}
	raw, err := proto.Marshal(m)
	if err != nil {
		return err
	}
	return host.ReplacePrivate(fsys, file, binary.BigEndian.AppendUint32(raw, crc32.ChecksumIEEE(raw)))
}

func load(fsys host.FS, file string) (*raft.MemoryStorage, error) {
	raw, err := host.ReadFile(fsys, file, maxFile)
	if err == nil { // the last process may have ended between its rename and its sync
		err = fsys.SyncDir(path.Dir(file))
	}
	if errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("%w: %w", ErrStateLost, err)
	} else if err != nil {
		return nil, err
	}
	var m raftpb.Message
	end := len(raw) - crc32.Size
	if end < 0 || crc32.ChecksumIEEE(raw[:end]) != binary.BigEndian.Uint32(raw[end:]) || proto.Unmarshal(raw[:end], &m) != nil {
		return nil, fmt.Errorf("%w: %s is damaged", ErrStateLost, file)
	}
	s := raft.NewMemoryStorage()
	if !raft.IsEmptySnap(m.Snapshot) {
		err = s.ApplySnapshot(m.Snapshot)
	}
	return s, errors.Join(err, s.Append(m.Entries), s.SetHardState(&raftpb.HardState{Term: m.Term, Vote: m.Vote, Commit: m.Commit}))
}

// logger passes raft's messages on. All but its errors are routine.
type logger struct{ log *slog.Logger }

func (logger) Debug(...any)                       {}
func (logger) Debugf(string, ...any)              {}
func (l logger) Info(v ...any)                    { l.log.Debug("raft: " + fmt.Sprint(v...)) }
func (l logger) Infof(format string, v ...any)    { l.Info(fmt.Sprintf(format, v...)) }
func (l logger) Warning(v ...any)                 { l.Info(v...) }
func (l logger) Warningf(format string, v ...any) { l.Infof(format, v...) }
func (l logger) Error(v ...any)                   { l.log.Warn("raft: " + fmt.Sprint(v...)) }
func (l logger) Errorf(format string, v ...any)   { l.Error(fmt.Sprintf(format, v...)) }
func (logger) Fatal(v ...any)                     { panic(fmt.Sprint(v...)) }
func (logger) Fatalf(format string, v ...any)     { panic(fmt.Sprintf(format, v...)) }
func (logger) Panic(v ...any)                     { panic(fmt.Sprint(v...)) }
func (logger) Panicf(format string, v ...any)     { panic(fmt.Sprintf(format, v...)) }
