package agent

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"time"

	"apus/impl/cluster"
	"apus/impl/cluster/consensus"
	"apus/impl/host"
)

// This file has the operations on the document: the compare-and-swap, and the reads.

// Errors of a change of the document.
var (
	// ErrConflict means that another change has come first, and that this one will never take effect.
	ErrConflict = errors.New("another change has come first")
	// ErrNoQuorum means that nothing has changed.
	ErrNoQuorum = errors.New(`too few agents are running to change the cluster; "apus cluster status" shows which are missing`)
	// ErrInDoubt means that the change may yet take effect.
	ErrInDoubt = errors.New(`the agents have not confirmed the change, which may yet take effect; "apus cluster history" shows whether it has`)
)

const (
	swapTimeout = 10 * time.Second
	// readTimeout is how long a read waits for the leader's confirmation.
	readTimeout = 2 * time.Second
	// retryInterval is how soon a proposal is repeated that has met no leader, or has been lost with one.
	retryInterval = 500 * time.Millisecond
)

// record completes the successor of a document.
func record(h *host.Host, next *cluster.Document, by, what string) {
	next.Record(cluster.Change{ID: rand.Text(), At: h.Clock.Now().UTC(), By: by, What: what})
}

// swap commits a document, provided that the present one has the version before it, and that the fence has not been raised
// since the caller has read that one.
func (a *Agent) swap(ctx context.Context, next *cluster.Document, fence uint64) error {
	if a.abstains() {
		return ErrNoQuorum
	} else if err := next.Validate(); err != nil {
		return err
	} else if now := a.document(); next.Lineage != now.Lineage {
		return errOtherLineage
	}
	ctx, cancel := context.WithTimeout(ctx, swapTimeout)
	defer cancel()
	isDecided := func(s state) bool { return s.doc.Version >= next.Version || s.fence > fence }
	p := consensus.Proposal{Version: next.Version, Fence: fence, Data: next.Encode()}
	s, err := a.propose(ctx, isDecided, func(s state) (consensus.Proposal, error) {
		if s.doc.Version != next.Version-1 { // this agent lags
			return p, ErrNoQuorum
		} else if err := a.builders.putAll(next, false); err != nil {
			return p, err
		}
		return a.withVoters(ctx, p, s.doc, next)
	})
	if err != nil {
		return err
	}
	switch i := slices.IndexFunc(s.doc.History, func(c cluster.Change) bool { return c.Version == next.Version }); {
	case i >= 0 && s.doc.History[i].ID == next.History[0].ID:
		return nil
	case i < 0 && s.doc.Version >= next.Version: // the history no longer has it
		return ErrInDoubt
	}
	return ErrConflict
}

// propose submits a proposal, and returns the state that decides it. It calls prepare until that returns something
// other than ErrNoQuorum, and submits the result again only if it may have been lost.
func (a *Agent) propose(ctx context.Context, isDecided func(state) bool, prepare func(state) (consensus.Proposal, error)) (state, error) {
	var p consensus.Proposal
	var round uint64
	unprepared, failure, submitted := ErrNoQuorum, ErrNoQuorum, false
	for s := a.state(); ; s = a.await(ctx, retryInterval, isDecided) {
		if isDecided(s) {
			return s, nil
		} else if ctx.Err() != nil {
			return s, failure
		}
		if unprepared != nil {
			if p, unprepared = prepare(s); errors.Is(unprepared, ErrNoQuorum) {
				continue
			} else if unprepared != nil {
				return s, unprepared
			}
		}
		if submitted && a.consensus.Status().Round <= round {
			continue
		}
		var err error
		if round, err = a.consensus.Propose(ctx, p); !errors.Is(err, consensus.ErrNoLeader) {
			failure = ErrInDoubt
		}
		submitted = err == nil
	}
}

// withVoters adds the condition to a proposal that the voters can go on without the nodes that it shuts out. They could
// otherwise not even remove those from the voters. The consensus evaluates the condition when it applies the proposal.
// The error explains why it fails now, or is ErrNoQuorum if this agent cannot tell yet.
func (a *Agent) withVoters(ctx context.Context, p consensus.Proposal, doc, next *cluster.Document) (consensus.Proposal, error) {
	var name string
	for _, n := range doc.Nodes {
		if n.ID != 0 && next.Member(n.ID) == nil {
			p.Drops, name = append(p.Drops, n.ID), n.Name
		}
	}
	if len(p.Drops) == 0 {
		return p, nil
	}
	statuses, _ := a.peers.Statuses(ctx, doc)
	var voters []uint64 // only the leader is sure to know them
	for _, n := range doc.Nodes {
		s, responds := statuses[n.Name]
		if responds && s.ID == s.Leader {
			voters = s.Voters
		}
		if stays := next.Member(s.ID); stays != nil && stays.State != cluster.Removing && !s.Abstains { // one that is leaving soon stops voting
			p.Live = append(p.Live, s.ID)
		}
	}
	switch live, suffice := p.LiveVoters(voters); {
	case len(voters) == 0:
		return p, ErrNoQuorum
	case !suffice:
		return p, fmt.Errorf(`without %s, only %d of the %d voting agents respond, and nothing could be changed any more; `+
			`start or add other machines first, or see "Lost and removed machines" in the manual`, name, live, len(voters))
	case doc.Format == 1: // it has no fence, which a failed condition would raise
		p.Drops, p.Live = nil, nil
	}
	return p, nil
}

// Freshness says what a read guarantees.
type Freshness int

// Each freshness includes those before it.
const (
	// Stale is a committed document that may have successors.
	Stale Freshness = iota
	// Current includes every change that had taken effect when the read began.
	Current
	// Final also means that no change which had been sent by then can take effect any more.
	Final
)

// read returns the state with the freshness that is wanted, or with the best that it can get in time.
func (a *Agent) read(ctx context.Context, want Freshness) (state, Freshness) {
	timeout := readTimeout
	if want == Final {
		timeout = swapTimeout
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	err := a.consensus.Sync(ctx)
	for errors.Is(err, consensus.ErrNoLeader) && want == Final && host.Sleep(ctx, retryInterval) == nil {
		err = a.consensus.Sync(ctx)
	}
	before := a.state()
	if err != nil || before.unreadable != nil {
		return before, Stale
	} else if want < Final || before.doc.Format == 1 { // a document of format 1 has no fence
		return before, Current
	}
	after, err := a.propose(ctx, func(s state) bool { return s.fence > before.fence }, func(state) (consensus.Proposal, error) {
		return consensus.Proposal{Fence: before.fence}, nil
	})
	if err != nil {
		return after, Current
	}
	return after, Final
}
