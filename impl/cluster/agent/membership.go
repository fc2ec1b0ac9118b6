package agent

import (
	"context"
	"errors"
	"fmt"
	"slices"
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
		err = runAll(ctx, a.consensus.Run, a.fetchBuilders, a.discover, a.watchForks, a.reconcile, a.upgrade, func(ctx context.Context) error {
			return a.keepInstalled(ctx, in)
		})
	}
	a.consensus.Stop()
	switch {
	case errors.Is(err, consensus.ErrDiverged):
		a.abstain(fmt.Errorf(`%w; to keep them, see "The quorum is lost" in the manual; to give them up, %s`, err, joinAgain))
		return a.keepCertificate(ctx)
	case errors.Is(err, consensus.ErrStateLost):
		return runAll(ctx, a.keepCertificate, func(ctx context.Context) error { return a.rejoin(ctx, err) })
	}
	return err
}

// keepCertificate renews the servers' certificate while the agent installs no documents. Serving data must not depend on the consensus.
func (a *Agent) keepCertificate(ctx context.Context) error {
	for ; ctx.Err() == nil; _ = host.Sleep(ctx, reinstallInterval) {
		doc := a.document()
		if n := a.peers.Self(doc); n != nil && !a.cfg.Dir.IsReleased(a.host.FS) {
			if err := a.cfg.Dir.renewCertificate(a.host, doc, n); err != nil {
				a.host.Log.Error("cannot renew the servers' certificate", "error", err)
			}
		}
	}
	return nil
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

// isRefused reports whether the other agents refuse this one, as they do after its removal. A machine that has been
// restored from a snapshot may still take it for a member.
func (a *Agent) isRefused() bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.mu.standing != nil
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
		if a.wasSoleVoter(ctx) {
			a.abstain(fmt.Errorf("%w; %s", cause, a.soleVoterRemedy()))
			continue
		}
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

// wasSoleVoter reports whether there is nobody who could give the agent a new ID: it knows no other member, or all name it
// as the only voter. It must not found a new group by itself, because the state that it has lost may have had more voters or later rings.
func (a *Agent) wasSoleVoter(ctx context.Context) bool {
	return !slices.ContainsFunc(a.otherMembers(), func(n cluster.Node) bool {
		s, err := a.peers.status(ctx, &n)
		return err != nil || !slices.Equal(s.Voters, []uint64{a.self.ID})
	})
}

func (a *Agent) soleVoterRemedy() string {
	remedy := `on the machine with the highest version, run "apus cluster export DIR", "apus cluster reset --force --keep-files" and ` +
		`"apus cluster adopt --replace-config DIR", as under "The quorum is lost" in the manual`
	if a.cfg.Dir.Wanted(a.host.FS) == "" && len(a.peers.newest().Builders) == 0 { // there is nothing to export
		remedy = `run "apus cluster reset --force" on every machine, and then "apus cluster init"`
	}
	return fmt.Sprintf("it was the only voter, as far as it knows; if the agents of other machines have a leader, %s; otherwise, %s", joinAgain, remedy)
}

// upgrade takes a document of format 1 through the stages of cluster.Document.Upgrade, while this node is the leader.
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

// AwaitedByUpgrade returns the names of the members that cannot read the next stage of the upgrade, or lack the present one.
func AwaitedByUpgrade(doc *cluster.Document, statuses map[string]Status) (names []string) {
	for _, n := range doc.Nodes {
		if s := statuses[n.Name]; n.ID != 0 && (s.Format < cluster.Format || s.Version != doc.Version) {
			names = append(names, n.Name)
		}
	}
	return names
}

// takeStage commits the next stage if no member is awaited.
func (a *Agent) takeStage(ctx context.Context, s state) {
	statuses, _ := a.peers.Statuses(ctx, s.doc) // one that is missing is awaited
	if len(AwaitedByUpgrade(s.doc, statuses)) > 0 {
		return
	}
	keys := map[string]string{}
	for name, status := range statuses {
		keys[name] = status.AgentKey
	}
	next := s.doc.Successor()
	record(a.host, next, byAgents, next.Upgrade(keys))
	if err := a.swap(ctx, next, s.fence); err != nil && ctx.Err() == nil {
		a.host.Log.Warn("the upgrade of the cluster's document must be repeated", "error", err)
	}
}
