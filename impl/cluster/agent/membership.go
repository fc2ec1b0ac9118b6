package agent

import (
	"context"
	"errors"
	"fmt"
	"time"

	"apus/impl/cluster"
	"apus/impl/cluster/consensus"
	"apus/impl/host"
)

// This file has what an agent does when its idea of its own membership is out of date.

// discoverInterval is how often a node without a leader asks another who the members are.
const discoverInterval = 3 * time.Second

// participate takes part in the consensus and installs its documents, for as long as the agent's state allows that.
// It returns errNewID if the agent must start again.
func (a *Agent) participate(ctx context.Context, in *installer, err error) error {
	if err == nil {
		err = runAll(ctx, a.consensus.Run, a.fetchBuilders, a.discover, a.reconcile, a.upgrade, func(ctx context.Context) error {
			return a.keepInstalled(ctx, in)
		})
	}
	a.consensus.Stop()
	switch {
	case errors.Is(err, consensus.ErrDiverged):
		a.abstain(fmt.Errorf(`%w; to keep them, see "The quorum is lost" in the manual; to give them up, %s`, err, joinAgain))
		<-ctx.Done()
		return nil
	case errors.Is(err, consensus.ErrStateLost):
		return a.rejoin(ctx, err)
	}
	return err
}

// abstain reports why the agent takes no part in the consensus.
func (a *Agent) abstain(why error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.mu.abstains == nil || a.mu.abstains.Error() != why.Error() {
		a.host.Log.Error("the agent takes no part in the cluster", "reason", why)
	}
	a.mu.abstains = why
}

func (a *Agent) abstains() bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.mu.abstains != nil
}

// discover learns the members from other agents while there is no leader. That may be a node which has joined while this
// one was down, and which it therefore neither accepts nor knows how to reach. The document itself then comes from the leader.
func (a *Agent) discover(ctx context.Context) error {
	for turn := 0; host.Sleep(ctx, discoverInterval) == nil; turn++ {
		if a.consensus.Status().Leader != 0 {
			a.setStanding(nil)
			continue
		}
		known := a.peers.newest()
		n := &known.Nodes[turn%len(known.Nodes)]
		if n.ID == 0 || n.ID == a.self.ID {
			continue
		}
		if _, err := a.peers.fetch(ctx, n, known.Version); isRejection(err) {
			a.setStanding(a.peers.Standing(ctx))
		}
		if self := a.peers.Self(a.peers.newest()); self != nil && self.ID != a.self.ID {
			return fmt.Errorf("%w: the cluster knows this machine by a later ID", consensus.ErrStateLost)
		}
	}
	return nil
}

func (a *Agent) setStanding(problem error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if problem != nil && (a.mu.standing == nil || a.mu.standing.Error() != problem.Error()) {
		a.host.Log.Error("the other agents refuse this one", "reason", problem)
	}
	a.mu.standing = problem
}

var errNewID = errors.New("the agent has a new ID")

// rejoin gives up the agent's ID and its log, because it may have forgotten votes and entries. Like a machine that joins, it
// then begins as a learner, with the document that names it. The keys, the servers and their data are not affected.
func (a *Agent) rejoin(ctx context.Context, cause error) error {
	a.abstain(fmt.Errorf("%w; it is joining again under a new ID, and the data stays", cause))
	marked := a.self
	marked.Retired = true // whoever has noticed it may not do so again
	if err := a.cfg.Dir.writeIdentity(a.host.FS, marked); err != nil {
		return err
	}
	for ; ctx.Err() == nil; _ = host.Sleep(ctx, discoverInterval) {
		id := newID()
		doc, err := a.peers.update(ctx, func(next *cluster.Document) (by, what string, err error) {
			self := a.peers.Self(next)
			self.ID = id
			return byAgents, "give the agent of " + self.Name + " a new ID, because its state has gone backwards", nil
		})
		if err == nil {
			if err := a.cfg.Dir.begin(a.host.FS, doc, id, consensus.Value{}); err != nil {
				return err
			}
			return errNewID
		}
		if standing := a.peers.Standing(ctx); standing != nil {
			a.abstain(standing)
		} else if ctx.Err() == nil {
			a.abstain(fmt.Errorf(`%w; it joins again once a majority of the other agents runs, or else see "The quorum is lost" in the manual (%w)`, cause, err))
		}
	}
	return nil
}

// upgrade takes a cluster of release 0.4 through the stages of cluster.Document.Upgrade, while this node is the leader.
func (a *Agent) upgrade(ctx context.Context) error {
	for s := a.state(); ctx.Err() == nil; s = a.await(ctx, reconcileInterval, newerThan(s.doc)) {
		if !s.doc.Upgrading() || s.doc.Released {
			<-ctx.Done()
		} else if a.consensus.Status().Leader == a.self.ID {
			a.takeStage(ctx, s)
		}
	}
	return nil
}

// takeStage commits the next stage if every member can read it, and has the present one.
func (a *Agent) takeStage(ctx context.Context, s state) {
	statuses, failures := a.peers.Statuses(ctx, s.doc)
	keys, ready := map[string]string{}, len(failures) == 0
	for name, status := range statuses {
		keys[name] = status.AgentKey
		ready = ready && status.Format >= cluster.Format && status.Version == s.doc.Version
	}
	if !ready {
		return
	}
	next := s.doc.Successor()
	record(a.host, next, byAgents, next.Upgrade(keys))
	if err := a.swap(ctx, next, s.fence); err != nil && ctx.Err() == nil {
		a.host.Log.Warn("the upgrade of the cluster's document must be repeated", "error", err)
	}
}
