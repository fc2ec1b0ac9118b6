// Package consensus keeps one value on a set of nodes, and changes it by compare-and-swap. It uses etcd's raft.
//
// Each entry of the log holds a whole value with its version, and takes effect only if that is the next version. A
// snapshot follows every entry, so the log stays empty and the state of a node is one file. Up to five nodes vote;
// the others are learners.
package consensus

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"apus/impl/assert"
	"apus/impl/host"
	"apus/impl/lib/panics"
)

const (
	tick           = 200 * time.Millisecond
	heartbeatTicks = 2
	electionTicks  = 10
)

// Value is a version of the replicated value. Version 0 has no data.
type Value struct {
	Version uint64
	Data    []byte
}

func (v Value) encode() []byte {
	return append(binary.BigEndian.AppendUint64(nil, v.Version), v.Data...)
}

func decodeValue(raw []byte) Value {
	if len(raw) < 8 {
		return Value{}
	}
	return Value{binary.BigEndian.Uint64(raw), raw[8:]}
}

// Config connects a node to its environment.
type Config struct {
	ID uint64
	// File holds the node's state; see Bootstrap.
	File string
	// Send delivers a message to the Receive of another node.
	Send func(ctx context.Context, to uint64, message []byte) error
	// Commit is called with each new value, once it is durable. It must not block.
	Commit func(Value)
	// Members returns the nodes that a value names. It must not block.
	Members func(Value) []Member
}

// Status is a node's view of the group.
type Status struct {
	Leader uint64 // 0 if there is none
	Voters []uint64
}

// Node is one member of the group. Run owns its state, and the other methods pass work to it.
type Node struct {
	cfg    Config
	host   *host.Host
	work   chan func()
	status atomic.Pointer[Status]

	raft    *raft.RawNode
	storage *raft.MemoryStorage
	conf    *raftpb.ConfState
	value   Value
	members []Member
	peers   map[uint64]*peer
	senders panics.WaitGroup
}

// Open reads the state of a node.
func Open(h *host.Host, cfg Config) (*Node, error) {
	storage, err := load(h.FS, cfg.File)
	if err != nil {
		return nil, err
	}
	n := &Node{cfg: cfg, host: h, work: make(chan func()), storage: storage, peers: map[uint64]*peer{}}
	snapshot, err := storage.Snapshot()
	if err != nil {
		return nil, err
	}
	n.restore(snapshot)
	n.status.Store(&Status{Voters: n.conf.GetVoters()})
	n.raft, err = raft.NewRawNode(&raft.Config{
		ID: cfg.ID, ElectionTick: electionTicks, HeartbeatTick: heartbeatTicks, Storage: storage, Applied: snapshot.GetMetadata().GetIndex(),
		MaxSizePerMsg: 1 << 20, MaxInflightMsgs: 4, MaxUncommittedEntriesSize: 64 << 20,
		CheckQuorum: true, PreVote: true, StepDownOnRemoval: true, Logger: logger{h.Log},
	})
	return n, err
}

func (n *Node) restore(s *raftpb.Snapshot) {
	n.conf, n.value = s.GetMetadata().GetConfState(), decodeValue(s.GetData())
}

// Status returns the node's current view.
func (n *Node) Status() Status { return *n.status.Load() }

// Run takes part in the group until ctx ends. It returns an error if it cannot save its state.
func (n *Node) Run(ctx context.Context) error {
	ctx, cancel := context.WithCancel(ctx)
	defer n.senders.Wait()
	defer cancel()
	n.publish()
	if slices.Equal(n.conf.GetVoters(), []uint64{n.cfg.ID}) {
		_ = n.raft.Campaign() // otherwise the election timeout does
	}
	ticker := time.NewTicker(tick)
	defer ticker.Stop()
	for {
		for n.raft.HasReady() {
			if err := n.advance(ctx, n.raft.Ready()); err != nil {
				return fmt.Errorf("cannot save %s: %w", n.cfg.File, err)
			}
		}
		n.status.Store(&Status{Leader: n.raft.BasicStatus().Lead, Voters: n.conf.GetVoters()})
		select {
		case <-ticker.C:
			n.raft.Tick()
			n.adjustMembers()
		case do := <-n.work:
			do()
		case <-ctx.Done():
			return nil
		}
	}
}

// advance applies and saves what raft has decided, and only then lets anyone know.
func (n *Node) advance(ctx context.Context, rd raft.Ready) error {
	before, hasSnapshot := n.value.Version, !raft.IsEmptySnap(rd.Snapshot)
	if hasSnapshot {
		if err := n.storage.ApplySnapshot(rd.Snapshot); err != nil {
			return err
		}
		n.restore(rd.Snapshot)
	}
	err := n.storage.Append(rd.Entries)
	if !raft.IsEmptyHardState(rd.HardState) {
		err = errors.Join(err, n.storage.SetHardState(rd.HardState))
	}
	if err = errors.Join(err, n.apply(rd.CommittedEntries)); err == nil && (rd.MustSync || hasSnapshot || len(rd.CommittedEntries) > 0) {
		err = save(n.host.FS, n.cfg.File, n.storage)
	}
	if err != nil {
		return err
	}
	if assert.That(n.value.Version >= before, "the version of the replicated value never decreases", before, n.value.Version); n.value.Version > before {
		n.publish()
	}
	n.raft.Advance(rd)
	for _, m := range rd.Messages {
		n.send(ctx, m)
	}
	return nil
}

func (n *Node) publish() {
	if n.value.Version > 0 {
		n.cfg.Commit(n.value)
		n.members = n.cfg.Members(n.value)
	}
}

func (n *Node) apply(entries []*raftpb.Entry) error {
	if len(entries) == 0 {
		return nil
	}
	for _, e := range entries {
		if e.GetType() == raftpb.EntryConfChange {
			var change raftpb.ConfChange
			if err := proto.Unmarshal(e.GetData(), &change); err != nil {
				return err
			}
			n.conf = n.raft.ApplyConfChange(&change)
		} else if v := decodeValue(e.GetData()); v.Version == n.value.Version+1 {
			n.value = v
		}
	}
	last := entries[len(entries)-1].GetIndex()
	if _, err := n.storage.CreateSnapshot(last, n.conf, n.value.encode()); err != nil {
		return err
	}
	return n.storage.Compact(last)
}

// do runs a function in Run, and returns its error.
func (n *Node) do(ctx context.Context, f func() error) error {
	done := make(chan error, 1)
	select {
	case n.work <- func() { done <- f() }:
		return <-done
	case <-ctx.Done():
		return ctx.Err()
	}
}

// ErrNoLeader is returned by Propose if the proposal has certainly been dropped.
var ErrNoLeader = raft.ErrProposalDropped

// Propose asks for v to become the value. That happens at most once, and only while the version is the one before.
// A proposal can be lost, so the caller repeats it until Config.Commit reports that version.
func (n *Node) Propose(ctx context.Context, v Value) error {
	return n.do(ctx, func() error { return n.raft.Propose(v.encode()) })
}

// Receive takes a message from another node.
func (n *Node) Receive(ctx context.Context, message []byte) error {
	var m raftpb.Message
	if err := proto.Unmarshal(message, &m); err != nil {
		return err
	}
	if m.GetTo() != n.cfg.ID { // it is for an earlier agent at this address
		return fmt.Errorf("the message is for node %x, and this is %x", m.GetTo(), n.cfg.ID)
	}
	return n.do(ctx, func() error { return n.raft.Step(&m) })
}
