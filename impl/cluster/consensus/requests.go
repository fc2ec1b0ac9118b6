package consensus

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"time"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"
)

// This file has the methods that pass work to Run.

// ErrNoLeader means that a request has certainly been dropped.
var ErrNoLeader = raft.ErrProposalDropped

// errStopped is the error of a node that has stopped, which may have been in the middle of the request.
var errStopped = errors.New("the agent takes no part in the consensus")

// do runs a function in Run, and returns its error.
func (n *Node) do(ctx context.Context, f func() error) error {
	done := make(chan error, 1)
	select {
	case n.work <- func() { done <- f() }:
	case <-n.stopped:
		return errors.Join(errStopped, ErrNoLeader)
	case <-ctx.Done():
		return errors.Join(ctx.Err(), ErrNoLeader)
	}
	select {
	case err := <-done:
		return err
	case <-n.stopped: // f has panicked
		return errStopped
	}
}

// Propose submits a proposal, which takes effect at most once. Config.Commit shows the outcome. The proposal needs
// to be repeated only if Status.Round comes to differ from the result.
func (n *Node) Propose(ctx context.Context, p Proposal) (round uint64, err error) {
	raw := p.encode()
	err = n.do(ctx, func() error {
		round = n.round
		return n.raft.Propose(raw)
	})
	return round, err
}

// read is a call of Sync.
type read struct {
	id string
	// index is the leader's commit index, or 0 until a majority has confirmed the leader.
	index uint64
	done  chan struct{}
}

// readRetry is the time after which Sync assumes that a message has been lost.
const readRetry = electionTicks * tick / 4

// Sync returns nil once Config.Commit has seen everything that any node had committed before the call.
func (n *Node) Sync(ctx context.Context) error {
	r := &read{id: rand.Text(), done: make(chan struct{})}
	for {
		err := n.do(ctx, func() error {
			if n.raft.BasicStatus().Lead == raft.None {
				return ErrNoLeader
			}
			if !slices.ContainsFunc(n.reads, func(w waitingRead) bool { return w.read == r }) && r.index == 0 {
				n.reads = append(n.reads, waitingRead{r, ctx.Done()})
			}
			n.raft.ReadIndex([]byte(r.id))
			return nil
		})
		if err != nil {
			return err
		}
		select {
		case <-r.done:
			return nil
		case <-time.After(readRetry):
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

type waitingRead struct {
	*read
	abandoned <-chan struct{}
}

// finishReads ends the calls of Sync whose index has been applied, and forgets those that have given up.
func (n *Node) finishReads(confirmed []raft.ReadState) {
	applied := n.raft.BasicStatus().Applied
	n.reads = slices.DeleteFunc(n.reads, func(r waitingRead) bool {
		if i := slices.IndexFunc(confirmed, func(s raft.ReadState) bool { return string(s.RequestCtx) == r.id }); i >= 0 && r.index == 0 {
			r.index = confirmed[i].Index
		}
		if r.index != 0 && r.index <= applied {
			close(r.done)
			return true
		}
		select {
		case <-r.abandoned:
			return true
		default:
			return false
		}
	})
}

// Stored returns the data of the values that the node's file holds, whether or not they are committed.
func (n *Node) Stored(ctx context.Context) (all [][]byte, err error) {
	err = n.do(ctx, func() error {
		m, err := contents(n.storage)
		all = dataIn(m)
		return err
	})
	return all, err
}

// dataIn returns the data of the values in a message.
func dataIn(m *raftpb.Message) (all [][]byte) {
	add := func(raw []byte) {
		if p, ok := decode(raw); ok && p.Version > 0 {
			all = append(all, p.Data)
		}
	}
	add(m.GetSnapshot().GetData())
	if m.GetType() == raftpb.MsgReadIndex || m.GetType() == raftpb.MsgReadIndexResp { // its entry is the ID of a read
		return nil
	}
	for _, e := range m.GetEntries() {
		if e.GetType() == raftpb.EntryNormal {
			add(e.GetData())
		}
	}
	return all
}

// Receive takes a message from another node.
func (n *Node) Receive(ctx context.Context, message Message) error {
	var m raftpb.Message
	if err := proto.Unmarshal(message.Raft, &m); err != nil {
		return err
	}
	if m.GetTo() != n.cfg.ID { // it is for an earlier agent at this address
		return fmt.Errorf("the message is for node %x, and this is %x", m.GetTo(), n.cfg.ID)
	}
	if err := n.cfg.Admit(ctx, m.GetFrom(), dataIn(&m)); err != nil {
		return err
	}
	return n.do(ctx, func() error {
		err := n.step(&m, message.Floor)
		if m.GetFrom() == n.raft.BasicStatus().Lead {
			n.silence = 0
		}
		return err
	})
}
