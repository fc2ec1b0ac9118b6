package consensus

import (
	"context"
	"slices"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"
)

// queueLength is the number of messages that wait for a slow peer. Raft repeats those that are dropped.
const queueLength = 8

// peer sends the messages for one other node, in order.
type peer struct {
	queue chan outgoing
	stop  context.CancelFunc
}

// Message is what one node sends to another.
type Message struct {
	Raft []byte
	// Floor is an index that the receiver's log has had, as far as the sender knows.
	Floor uint64
}

type outgoing struct {
	message Message
	kind    raftpb.MessageType
}

func (n *Node) send(ctx context.Context, m *raftpb.Message) {
	to := m.GetTo()
	p := n.peers[to]
	if p == nil {
		p = &peer{queue: make(chan outgoing, queueLength)}
		ctx, p.stop = context.WithCancel(ctx)
		n.peers[to] = p
		n.senders.Go(func() { n.deliver(ctx, to, p) })
	}
	raw, err := proto.Marshal(m)
	out := outgoing{Message{raw, n.floors[to]}, m.GetType()}
	if err == nil && len(p.queue) < queueLength {
		p.queue <- out
	} else {
		n.report(to, out, false)
	}
}

func (n *Node) deliver(ctx context.Context, to uint64, p *peer) {
	for {
		select {
		case out := <-p.queue:
			if err := n.cfg.Send(ctx, to, out.message); err != nil || out.kind == raftpb.MsgSnap {
				_ = n.do(ctx, func() error { n.report(to, out, err == nil); return nil }) // it fails only when ctx ends
			}
		case <-ctx.Done():
			return
		}
	}
}

// report tells raft what has become of a message.
func (n *Node) report(to uint64, out outgoing, delivered bool) {
	status := raft.SnapshotFinish
	if !delivered {
		status = raft.SnapshotFailure
		n.raft.ReportUnreachable(to)
	}
	if out.kind == raftpb.MsgProp {
		n.round++
	} else if out.kind == raftpb.MsgSnap {
		n.raft.ReportSnapshot(to, status)
	}
}

// dropPeers ends the senders for the nodes that have left the group.
func (n *Node) dropPeers() {
	for id, p := range n.peers {
		inGroup := slices.Contains(n.conf.GetVoters(), id) || slices.Contains(n.conf.GetLearners(), id)
		if !inGroup && id != n.raft.BasicStatus().Lead {
			p.stop()
			delete(n.peers, id)
		}
	}
}
