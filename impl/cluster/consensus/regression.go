package consensus

import (
	"errors"
	"fmt"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
	"go.etcd.io/raft/v3/tracker"
)

// Raft assumes that no node forgets what it has acknowledged. A restored backup breaks that, and raft then panics or
// diverges. This file recognizes the messages that prove it, before raft sees them.

var (
	// ErrStateLost means that the node has lost entries or votes. It must never take part under its ID again.
	ErrStateLost = errors.New("the agent's state has gone backwards")
	// ErrDiverged means that the leader lacks entries that this node knows to be committed.
	ErrDiverged = errors.New("a majority of the agents has lost changes that this one has")
)

// position identifies an entry of the log.
type position struct{ index, term uint64 }

// excludes reports whether no log can have both positions.
func (p position) excludes(o position) bool {
	if p.index > o.index {
		p, o = o, p
	}
	return p.term > o.term || p.index == o.index && p.term != o.term
}

// logState is what a node has stored.
type logState struct {
	term, last uint64
	committed  position
}

// check returns an error if a message proves that the log has lost entries, or that its sender's has.
func (l logState) check(m *raftpb.Message, floor uint64) error {
	if m.GetType() == raftpb.MsgHeartbeat { // it commits only what the receiver has acknowledged
		floor = max(floor, m.GetCommit())
	}
	if floor > l.last {
		return fmt.Errorf("%w: its log ends at entry %d, and once had %d", ErrStateLost, l.last, floor)
	} else if m.GetType() != raftpb.MsgApp || m.GetTerm() < l.term {
		return nil
	}
	theirs := []position{{m.GetIndex(), m.GetLogTerm()}}
	for _, e := range m.GetEntries() {
		theirs = append(theirs, position{e.GetIndex(), e.GetTerm()})
	}
	for _, p := range theirs {
		if p.excludes(l.committed) {
			return ErrDiverged
		}
	}
	return nil
}

// step passes a message to raft, unless it shows that the node must stop.
func (n *Node) step(m *raftpb.Message, floor uint64) error {
	status := n.raft.BasicStatus()
	l := logState{term: status.GetTerm(), committed: position{index: status.Applied}}
	l.last, _ = n.storage.LastIndex()                    // it never fails
	l.committed.term, _ = n.storage.Term(status.Applied) // that of the snapshot
	if n.failure = l.check(m, floor); n.failure != nil {
		return n.failure
	}
	switch m.GetType() {
	case raftpb.MsgApp, raftpb.MsgHeartbeat:
		n.floors[m.GetFrom()] = max(n.floors[m.GetFrom()], m.GetCommit())
	case raftpb.MsgAppResp:
		if m.GetIndex() > l.last && !m.GetReject() && m.GetTerm() == l.term {
			return errors.New("the sender has committed entries that the leader lacks")
		}
	}
	return n.raft.Step(m)
}

// raiseFloors notes the committed entries that the followers have acknowledged. Their logs never get shorter than that.
func (n *Node) raiseFloors() {
	if status := n.raft.BasicStatus(); status.RaftState == raft.StateLeader {
		n.raft.WithProgress(func(id uint64, _ raft.ProgressType, p tracker.Progress) {
			n.floors[id] = max(n.floors[id], min(p.Match, status.GetCommit()))
		})
	}
}
