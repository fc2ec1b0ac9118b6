package consensus

import (
	"context"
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
	// ErrDiverged means that a majority of the voters lacks entries that this node knows to be committed. One leader
	// that lacks them does not prove it; see Log.IsDisputed.
	ErrDiverged = errors.New("a majority of the agents has lost changes that this one has")
	errDisputed = errors.New("the sender lacks entries that the receiver knows to be committed")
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

// Mark identifies an entry of the log, and has the version of the value after it.
type Mark struct {
	Index   uint64 `json:"index"`
	Term    uint64 `json:"term"`
	Version uint64 `json:"version"`
}

// Excludes reports whether no log can have both marks. The zero mark excludes none.
func (m Mark) Excludes(o Mark) bool {
	if m.Index > o.Index {
		m, o = o, m
	}
	if m.Index == o.Index && m.Index > 0 {
		return m != o
	}
	return m.Version > o.Version || position{m.Index, m.Term}.excludes(position{o.Index, o.Term})
}

// Log describes the log of a node, for a comparison with those of the others.
type Log struct {
	// Committed is the last entry that has been applied. No entry of the log has a higher index or version than End.
	Committed, End Mark
	Voters         []uint64
	// IsSoleVoter means that the node commits alone, so that raft cannot notice if its state has gone backwards.
	IsSoleVoter bool
	// IsDisputed means that the node drops the messages of a leader whose log contradicts its own.
	IsDisputed bool
}

// Log returns the present state of the node's log.
func (n *Node) Log(ctx context.Context) (l Log, err error) {
	err = n.do(ctx, func() error {
		l = Log{Committed: n.committed(), Voters: n.conf.GetVoters(), IsSoleVoter: n.isSoleVoter(), IsDisputed: n.dispute.ticksLeft > 0}
		l.End.Index, _ = n.storage.LastIndex() // it never fails
		l.End.Version = l.Committed.Version + l.End.Index - l.Committed.Index
		return nil
	})
	return l, err
}

func (n *Node) committed() Mark {
	index := n.raft.BasicStatus().Applied
	term, _ := n.storage.Term(index) // that of the snapshot
	return Mark{index, term, n.value.Version}
}

// AllowCampaign lets a node that has started as the only voter elect itself. The caller must first ask the other members
// whether they have more than its Log. Further calls have no effect.
func (n *Node) AllowCampaign(ctx context.Context) error {
	return n.do(ctx, func() error {
		if n.awaitsCampaign && n.isSoleVoter() {
			_ = n.raft.Campaign() // otherwise the election timeout does
		}
		n.awaitsCampaign = false
		return nil
	})
}

// dispute names a leader whose messages the node drops. Even its heartbeats would keep the node from electing another.
type dispute struct {
	leader, term uint64
	ticksLeft    int
}

// disputeTicks leaves time for an election. If the leader still contradicts the node after that, a new dispute begins.
const disputeTicks = 5 * electionTicks

func (d dispute) covers(m *raftpb.Message) bool {
	return d.ticksLeft > 0 && m.GetFrom() == d.leader && m.GetTerm() == d.term
}

// hasForkedSnapshot reports whether a message has a snapshot that contradicts what the node has committed.
func (n *Node) hasForkedSnapshot(m *raftpb.Message) bool {
	p, ok := decode(m.GetSnapshot().GetData())
	if !ok {
		return false
	}
	at := m.GetSnapshot().GetMetadata()
	return Mark{at.GetIndex(), at.GetTerm(), p.Version}.Excludes(n.committed()) || n.cfg.Contradicts(p.Data)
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
			return errDisputed
		}
	}
	return nil
}

// step passes a message to raft, unless it shows that the node must stop, or that its sender must.
func (n *Node) step(m *raftpb.Message, floor uint64) error {
	status, committed := n.raft.BasicStatus(), n.committed()
	l := logState{term: status.GetTerm(), committed: position{committed.Index, committed.Term}}
	l.last, _ = n.storage.LastIndex() // it never fails
	err := l.check(m, floor)
	if errors.Is(err, ErrStateLost) {
		n.failure = err
		return err
	} else if n.dispute.covers(m) {
		return errDisputed
	} else if err != nil || n.hasForkedSnapshot(m) {
		n.dispute = dispute{m.GetFrom(), m.GetTerm(), disputeTicks}
		return errDisputed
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
