// Package agent is the process that makes a machine a node of a managed cluster, and the client of that process.
//
// An agent takes part in the consensus on the cluster's document, and installs the rings, configuration files and
// certificates that follow from it. The leader also runs the reconciler. The servers run in another process, which
// learns of new files through [Dir.Wanted].
//
// # Protocol
//
// Agents and commands use HTTP with JSON bodies. [Port] accepts only members, by mutual TLS:
//
//	GET  /status          the Status of the node
//	GET  /document        the newest document that the node has; 304 unless its version exceeds the query's "after"
//	PUT  /document        replaces the document; 409 unless the body has the next version
//	POST /disks           inspects the disks at a list of paths
//	POST /raft            a message of package consensus
//
// [JoinPort] accepts anyone, and its only route, POST /join, requires a token.
package agent

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/singleflight"

	"apus/impl/client/nodetls"
	"apus/impl/cluster"
	"apus/impl/cluster/consensus"
	"apus/impl/host"
	"apus/impl/lib/panics"
	"apus/impl/storage/health"
)

// The ports of an agent.
const (
	Port     = cluster.AgentPort
	JoinPort = cluster.JoinPort
)

// QueryFunc fills in the status that the nodes of a ring report.
type QueryFunc func(context.Context, *host.Host, *health.Ring)

// Config configures an agent.
type Config struct {
	Dir Dir
	// Release is the version of the program. A machine with another one cannot join.
	Release string
	Query   QueryFunc
	// Accepted, if not nil, is called with each document that the agent learns to be committed. It must not block.
	Accepted func(*cluster.Document)
}

// Agent is the agent of one node.
type Agent struct {
	cfg       Config
	host      *host.Host
	self      identity
	tls       *nodetls.Identity
	peers     *Client
	consensus *consensus.Node
	// probes keeps a disk that hangs from blocking more than one goroutine.
	probes singleflight.Group
	// committed is the last value of the consensus, or nil if this release cannot read it. Only its goroutine uses it.
	committed *cluster.Document

	mu struct {
		sync.Mutex
		doc     *cluster.Document
		changed chan struct{} // closed when doc is replaced
		// installed is the last document whose files are in place, and ringsAge runs since its rings are.
		installed *cluster.Document
		ringsAge  host.Stopwatch
		// unreadable and failure say why a newer one is not.
		unreadable, failure error
		waiting             string
	}
}

// Run runs the agent of a directory until ctx ends, or until it cannot save its state.
func Run(ctx context.Context, h *host.Host, cfg Config) error {
	a := &Agent{cfg: cfg, host: h}
	var err error
	if a.self, a.mu.doc, err = cfg.Dir.read(h.FS); err != nil {
		return err
	}
	lock, err := cfg.Dir.lock(h.FS)
	if err != nil {
		return err
	}
	defer lock.Close()
	a.mu.changed = make(chan struct{})
	in := &installer{host: h, dir: cfg.Dir, self: a.self.ID, saved: a.mu.doc.Version}
	a.install(in) // first, because the certificate may have expired while the machine was off
	if a.tls, err = nodetls.Load(h, cfg.Dir.tls()); err != nil {
		return err
	}
	a.peers = newClient(h, a.tls, a.self, a.mu.doc)
	defer a.peers.Close()
	a.consensus, err = consensus.Open(h, consensus.Config{ID: a.self.ID, File: cfg.Dir.file(raftFile), Send: a.send, Commit: a.commit, Members: a.members})
	if err != nil {
		return fmt.Errorf(`%w; run "apus cluster reset --force", and join this machine again with its disks`, err)
	}
	return runAll(ctx, a.consensus.Run, a.serveMembers, a.serveJoins, a.catchUp, a.reconcile, func(ctx context.Context) error {
		for doc := a.install(in); ctx.Err() == nil; doc = a.install(in) {
			a.await(ctx, doc.Version+1, reinstallInterval)
		}
		return nil
	})
}

// runAll runs some functions until one of them returns.
func runAll(ctx context.Context, all ...func(context.Context) error) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var g panics.Group
	for _, run := range all {
		g.Go(func() error {
			defer cancel()
			return run(ctx)
		})
	}
	return g.Wait()
}

func (a *Agent) document() *cluster.Document {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.mu.doc
}

// accept takes note of a committed document.
func (a *Agent) accept(doc *cluster.Document) {
	if a.cfg.Accepted != nil {
		a.cfg.Accepted(doc)
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	if doc.Version > a.mu.doc.Version {
		close(a.mu.changed)
		a.mu.doc, a.mu.changed = doc, make(chan struct{})
	}
}

// await returns the newest document once that has at least a version, or after a timeout.
func (a *Agent) await(ctx context.Context, version uint64, timeout time.Duration) *cluster.Document {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	for {
		a.mu.Lock()
		doc, changed := a.mu.doc, a.mu.changed
		a.mu.Unlock()
		if doc.Version >= version || ctx.Err() != nil {
			return doc
		}
		select {
		case <-changed:
		case <-ctx.Done():
		}
	}
}

func (a *Agent) commit(v consensus.Value) {
	doc, err := cluster.Decode(v.Data)
	if a.committed = doc; err == nil {
		a.accept(doc)
	} else {
		a.committed = nil
		a.host.Log.Error("cannot use the cluster's document", "version", v.Version, "error", err)
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	a.mu.unreadable = err
}

func (a *Agent) members(consensus.Value) (all []consensus.Member) {
	if a.committed == nil {
		return nil
	}
	for _, n := range a.committed.Nodes {
		if n.ID != 0 {
			all = append(all, consensus.Member{ID: n.ID, Zone: fmt.Sprint(n.Region, "-", n.Zone), Leaving: n.State == cluster.Removing})
		}
	}
	return all
}

func (a *Agent) send(ctx context.Context, to uint64, message []byte) error {
	n := a.document().Member(to)
	if n == nil {
		return nodetls.ErrNotMember
	}
	return a.peers.sendRaft(ctx, n, message)
}

// install installs the newest document, and returns it.
func (a *Agent) install(in *installer) *cluster.Document {
	doc := a.document()
	err := in.install(doc)
	a.mu.Lock()
	defer a.mu.Unlock()
	if err != nil && (a.mu.failure == nil || a.mu.failure.Error() != err.Error()) {
		a.host.Log.Error("cannot install the cluster's files", "version", doc.Version, "error", err)
	}
	if a.mu.failure = err; err != nil {
		return doc
	}
	if before := a.mu.installed; before == nil || before.RingsVersion != doc.RingsVersion {
		a.mu.ringsAge = host.StartStopwatch()
	}
	if before := a.mu.installed; before == nil || before.Version != doc.Version {
		a.host.Log.Info("installed the cluster's files", "version", doc.Version, "by", doc.History[0].By, "change", doc.History[0].What)
	}
	a.mu.installed = doc
	return doc
}

// catchUpInterval is how often a node without a leader asks another for its document.
const catchUpInterval = 3 * time.Second

// catchUp fetches the document while there is no leader. The leader may be a node that has joined while this one was down,
// and that it therefore neither accepts nor knows how to reach.
func (a *Agent) catchUp(ctx context.Context) error {
	for turn := 0; host.Sleep(ctx, catchUpInterval) == nil; turn++ {
		doc := a.document()
		if n := &doc.Nodes[turn%len(doc.Nodes)]; a.consensus.Status().Leader == 0 && n.ID != a.self.ID && n.ID != 0 {
			if newer, _ := a.peers.fetch(ctx, n, doc.Version); newer != nil { // another node may respond
				a.accept(newer)
			}
		}
	}
	return nil
}

// Errors of a change of the document.
var (
	// ErrConflict means that another change has come first.
	ErrConflict = errors.New("another change has come first")
	// ErrNoQuorum means that nothing has changed.
	ErrNoQuorum = errors.New(`too few agents are running to change the cluster; "apus cluster status" shows which are missing`)
	// ErrInDoubt means that the change may yet take effect.
	ErrInDoubt = errors.New(`the agents have not confirmed the change, which may yet take effect; "apus cluster history" shows whether it has`)
)

const (
	swapTimeout     = 10 * time.Second
	proposeInterval = time.Second
)

// record completes the successor of a document.
func record(h *host.Host, next *cluster.Document, by, what string) {
	next.Record(cluster.Change{ID: rand.Text(), At: h.Clock.Now().UTC(), By: by, What: what})
}

// checkVoters returns an error if a document shuts out a voter without which the others are no majority. They could then
// not even remove it from the voters. The error is ErrNoQuorum if this agent cannot tell yet.
func (a *Agent) checkVoters(ctx context.Context, doc, next *cluster.Document) error {
	i := slices.IndexFunc(doc.Nodes, func(n cluster.Node) bool { return n.ID != 0 && next.Member(n.ID) == nil })
	if doc.Version != next.Version-1 {
		return ErrNoQuorum
	} else if i < 0 {
		return nil
	}
	statuses, _ := a.peers.Statuses(ctx, doc)
	var voters []uint64 // only the leader is sure to know them
	for _, s := range statuses {
		if s.ID == s.Leader {
			voters = s.Voters
		}
	}
	maps.DeleteFunc(statuses, func(_ string, s Status) bool {
		n := next.Member(s.ID)
		return n == nil || n.State == cluster.Removing || !slices.Contains(voters, s.ID) // one that is leaving soon stops voting
	})
	switch {
	case len(voters) == 0:
		return ErrNoQuorum
	case len(statuses) > len(voters)/2, !slices.ContainsFunc(voters, func(id uint64) bool { return doc.Member(id) != nil && next.Member(id) == nil }):
		return nil
	}
	return fmt.Errorf(`without %s, only %d of the %d voting agents respond, and nothing could be changed any more; `+
		`start or add other machines first, or see "Lost and removed machines" in the manual`, doc.Nodes[i].Name, len(statuses), len(voters))
}

// swap commits a document, provided that the present one has the version before it.
func (a *Agent) swap(ctx context.Context, next *cluster.Document) error {
	if err := next.Validate(); err != nil {
		return err
	}
	value, failure := consensus.Value{Version: next.Version, Data: next.Encode()}, ErrNoQuorum
	for doc, begun := a.document(), host.StartStopwatch(); ; doc = a.await(ctx, next.Version, proposeInterval) {
		switch i := slices.IndexFunc(doc.History, func(c cluster.Change) bool { return c.Version == next.Version }); {
		case i >= 0 && doc.History[i].ID == next.History[0].ID:
			return nil
		case i >= 0:
			return ErrConflict
		case doc.Version >= next.Version: // the history no longer has it
			return ErrInDoubt
		case ctx.Err() != nil, begun.Elapsed() > swapTimeout:
			return failure
		}
		if failure == ErrNoQuorum { // nothing has been proposed yet
			if err := a.checkVoters(ctx, doc, next); errors.Is(err, ErrNoQuorum) {
				continue
			} else if err != nil {
				return err
			}
		}
		if err := a.consensus.Propose(ctx, value); !errors.Is(err, consensus.ErrNoLeader) {
			failure = ErrInDoubt
		}
	}
}
