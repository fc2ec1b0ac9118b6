package consensus

import (
	"cmp"
	"maps"
	"slices"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
	"go.etcd.io/raft/v3/tracker"
)

// Member is a node that should be in the group.
type Member struct {
	ID uint64
	// Zone names its failure domain. Voters are spread over as many as possible.
	Zone string
	// Leaving keeps it from voting.
	Leaving bool
}

// maxVoters lets the group survive two failures.
const maxVoters = 5

// group is the leader's view of the nodes.
type group struct {
	leader           uint64
	voters, learners []uint64
	// current holds the nodes that respond and have all committed entries.
	current map[uint64]bool
}

type action int

const (
	wait action = iota
	addLearner
	promote
	promoteTwo // the first two nodes that should vote, in one joint change
	demote
	remove
	handOver // the leadership
)

// adjustMembers takes one step towards the members that the value names.
func (n *Node) adjustMembers() {
	n.dropPeers()
	status := n.raft.BasicStatus()
	last, _ := n.storage.LastIndex() // it never fails
	if status.RaftState != raft.StateLeader || status.Applied != last || len(n.members) == 0 || len(n.conf.GetVotersOutgoing()) > 0 {
		return
	}
	g := group{n.cfg.ID, n.conf.GetVoters(), n.conf.GetLearners(), map[uint64]bool{n.cfg.ID: true}}
	n.raft.WithProgress(func(id uint64, _ raft.ProgressType, p tracker.Progress) {
		g.current[id] = g.current[id] || p.RecentActive && p.Match == last
	})
	change := raftpb.ConfChangeAddLearnerNode
	do, id := g.next(n.members)
	switch do {
	case wait:
		return
	case handOver:
		n.raft.TransferLeader(id)
		return
	case promoteTwo:
		var joint raftpb.ConfChangeV2 // raft leaves the joint configuration by itself
		for _, id := range g.newVoters(n.members)[:2] {
			joint.Changes = append(joint.Changes, &raftpb.ConfChangeSingle{Type: new(raftpb.ConfChangeAddNode), NodeId: &id})
		}
		_ = n.raft.ProposeConfChange(&joint) // as below
		return
	case promote:
		change = raftpb.ConfChangeAddNode
	case remove:
		change = raftpb.ConfChangeRemoveNode
	}
	_ = n.raft.ProposeConfChange(&raftpb.ConfChange{Type: &change, NodeId: &id}) // the next tick repeats one that is dropped
}

// next returns the next change of the group. No change leaves it without a majority of current voters.
func (g group) next(members []Member) (action, uint64) {
	isMember := func(id uint64) bool { return slices.ContainsFunc(members, func(m Member) bool { return m.ID == id }) }
	maps.DeleteFunc(g.current, func(id uint64, _ bool) bool { return !isMember(id) }) // the others are about to refuse it
	for _, id := range slices.Concat(g.learners, g.voters) {
		if !isMember(id) && id != g.leader && g.survivesWithout(id) {
			return remove, id
		}
	}
	for _, m := range members {
		if !slices.Contains(g.voters, m.ID) && !slices.Contains(g.learners, m.ID) {
			return addLearner, m.ID
		}
	}
	switch added := g.newVoters(members); {
	case len(g.voters) == 1 && len(added) > 1:
		return promoteTwo, 0 // after one promotion, the loss of that node would end the quorum
	case len(added) > 0:
		return promote, added[0]
	}
	want := g.chooseVoters(members)
	for _, id := range g.voters {
		if !slices.Contains(want, id) && id != g.leader && g.survivesWithout(id) {
			return demote, id
		}
	}
	if i := slices.IndexFunc(want, func(id uint64) bool { return g.current[id] }); i >= 0 && !slices.Contains(want, g.leader) {
		return handOver, want[i]
	}
	return wait, 0
}

// newVoters returns the learners that should vote.
func (g group) newVoters(members []Member) []uint64 {
	return slices.DeleteFunc(g.chooseVoters(members), func(id uint64) bool { return slices.Contains(g.voters, id) })
}

func (g group) survivesWithout(id uint64) bool {
	rest := slices.DeleteFunc(slices.Clone(g.voters), func(v uint64) bool { return v == id })
	return len(slices.DeleteFunc(slices.Clone(rest), func(v uint64) bool { return !g.current[v] })) > len(rest)/2
}

// chooseVoters returns the nodes that should vote: the present voters as far as the zones allow, and current learners.
func (g group) chooseVoters(members []Member) (want []uint64) {
	candidates := slices.DeleteFunc(slices.Clone(members), func(m Member) bool {
		return m.Leaving || !g.current[m.ID] && !slices.Contains(g.voters, m.ID)
	})
	inZone := map[string]int{}
	rank := func(m Member) int {
		switch {
		case m.ID == g.leader:
			return 3 * inZone[m.Zone]
		case slices.Contains(g.voters, m.ID):
			return 3*inZone[m.Zone] + 1
		}
		return 3*inZone[m.Zone] + 2
	}
	limit := maxVoters
	if len(candidates) == 2 {
		limit = 1 // two voters would both be needed
	}
	for len(want) < limit && len(candidates) > 0 {
		best := slices.MinFunc(candidates, func(a, b Member) int { return cmp.Compare(rank(a), rank(b)) })
		want, candidates = append(want, best.ID), slices.DeleteFunc(candidates, func(m Member) bool { return m == best })
		inZone[best.Zone]++
	}
	return want
}
