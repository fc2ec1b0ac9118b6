// Package agent is the process that makes a machine a node of a managed cluster, and the client of that process.
//
// An agent takes part in the consensus on the cluster's document, and installs the rings, configuration files and
// certificates that follow from it. The leader also runs the reconciler. The servers run in another process, which
// learns of new files through [Dir.Wanted].
//
// # Protocol
//
// Agents and commands use HTTP with JSON bodies. [Port] accepts only the agents' keys, by mutual TLS, and only requests
// that name the cluster ID and the epoch of its document in the header X-Apus-Lineage:
//
//	GET  /status          the Status of the node
//	GET  /peer            the Status of the node with the query's "name", if this one reaches it
//	GET  /read            the document and the fence, with the Freshness in the query's "want" if possible
//	GET  /document        the node's own copy, which may be stale; 304 unless its version exceeds the query's "after"
//	GET  /log             the consensus.Mark of the last entry that the node has applied
//	PUT  /document        replaces the document; 409 unless the body has the next version, and the query the present "fence"
//	GET  /builder         the builder file with the query's "hash"
//	POST /disks           inspects the disks at a list of paths
//	POST /check           fails unless the node's servers could start with a cluster.Spec
//	POST /raft            a message of package consensus, with the query's "floor", "from" a member "at" an address
//
// [JoinPort] accepts anyone:
//
//	POST /join            requires a token
//	POST /standing        tells a machine why it is refused
//	POST /console         requires a secret that only the servers of the same machine can read
//	POST /metrics         requires that secret too
package agent

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"golang.org/x/sync/singleflight"

	"apus/impl/assert"
	"apus/impl/client/nodetls"
	"apus/impl/cluster"
	"apus/impl/cluster/consensus"
	"apus/impl/host"
	"apus/impl/lib/panics"
	"apus/impl/object/relinker"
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
	// Console, if not nil, responds to the JSON of a request of Dir.AskAgent.
	Console func(ctx context.Context, request []byte) (any, error)
}

// Agent is the agent of one node, under one ID.
type Agent struct {
	cfg           Config
	host          *host.Host
	self          identity
	peers         *Client
	consensus     *consensus.Node
	builders      *builderStore
	downloads     chan download
	consoleSecret string
	// probes keeps a disk that hangs from blocking more than one goroutine.
	probes singleflight.Group
	// findings holds a finding by the directory of each disk.
	findings sync.Map
	// committed is the last value of the consensus, or nil if this release cannot read it. Only its goroutine uses it.
	committed *cluster.Document

	mu struct {
		sync.Mutex
		state
		changed chan struct{} // closed when state is replaced
		// installed is the last document whose files are in place, and ringsAge runs since its rings are.
		installed *cluster.Document
		ringsAge  host.Stopwatch
		orders    []relinker.Order // of that document
		// failure says why a newer one is not.
		failure error
		// abstains says why the agent takes no part in the consensus, and standing why the others refuse it.
		abstains, standing error
		// waiting says why the reconciler takes no step, and waitingFor runs since it began to wait.
		waiting    string
		waitingFor host.Stopwatch
		// repair says why self-repair takes none.
		repair string
		// unreachable has the members to which the last message of the consensus has failed.
		unreachable map[uint64]bool
	}
}

// state is what an agent knows to be committed.
type state struct {
	doc *cluster.Document
	// fence is consensus.Value.Fence.
	fence uint64
	// unreadable is the error for a newer document.
	unreadable error
}

// Run runs the agent of a directory until ctx ends, or until it cannot save its state.
func Run(ctx context.Context, h *host.Host, cfg Config) error {
	if _, err := cfg.Dir.readIdentity(h.FS); err != nil {
		return err
	}
	lock, err := cfg.Dir.lock(h.FS)
	if err != nil {
		return err
	}
	defer lock.Close()
	for {
		a := &Agent{cfg: cfg, host: h, downloads: make(chan download)}
		if err := a.run(ctx); !errors.Is(err, errNewID) {
			return err
		}
	}
}

func (a *Agent) run(ctx context.Context) error {
	if err := a.open(); err != nil {
		return err
	}
	defer a.peers.Close()
	in := &installer{host: a.host, dir: a.cfg.Dir, self: a.self.ID, saved: a.mu.doc.Version}
	unfit := a.checkState()
	if unfit == nil {
		a.install(in) // at once, because the servers' certificate may have expired while the machine was off
	}
	return runAll(ctx, a.serveMembers, a.servePublic, func(ctx context.Context) error { return a.participate(ctx, in, unfit) })
}

func (a *Agent) open() (err error) {
	fsys, dir := a.host.FS, a.cfg.Dir
	if a.self, a.mu.doc, err = dir.read(fsys); err != nil {
		return err
	} else if a.builders, err = openBuilders(fsys, dir); err != nil {
		return err
	}
	keys, err := dir.readKeys(fsys, a.mu.doc)
	if err == nil && keys.Agent == nil {
		keys.Agent = cluster.NewKey()
		err = dir.writeAgentKey(fsys, keys.Agent)
	}
	if err == nil && a.cfg.Console != nil {
		a.consoleSecret, err = dir.newConsoleSecret(fsys)
	}
	if err != nil {
		return err
	}
	a.mu.changed, a.mu.unreachable = make(chan struct{}), map[uint64]bool{}
	a.consensus = consensus.New(a.host, consensus.Config{
		ID: a.self.ID, File: dir.file(raftFile), Send: a.send, Admit: a.admitMessage,
		Contradicts: a.contradicts, Commit: a.commit, Members: a.members,
	})
	a.peers, err = newClient(a.host, dir, a.self, keys, a.mu.doc)
	return err
}

// checkState completes the document from the disk. It returns consensus.ErrStateLost if the files show that they have gone backwards.
func (a *Agent) checkState() error {
	if a.self.Retired {
		return consensus.ErrStateLost
	} else if err := a.cfg.Dir.checkVersion(a.host.FS, a.mu.doc); err != nil {
		return err
	}
	return a.fill(a.mu.doc, nil)
}

// fill gives a document that this agent has stored its builder files.
func (a *Agent) fill(doc, known *cluster.Document) error {
	err := fill(doc, known, a.builders.read)
	if errors.Is(err, errNoBuilder) {
		return fmt.Errorf("%w: %w", consensus.ErrStateLost, err)
	}
	return err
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

func (a *Agent) state() state {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.mu.state
}

func (a *Agent) document() *cluster.Document { return a.state().doc }

// await returns the state once that passes a test, or after a timeout.
func (a *Agent) await(ctx context.Context, timeout time.Duration, passes func(state) bool) state {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	for {
		a.mu.Lock()
		s, changed := a.mu.state, a.mu.changed
		a.mu.Unlock()
		if passes(s) || ctx.Err() != nil {
			return s
		}
		select {
		case <-changed:
		case <-ctx.Done():
		}
	}
}

func newerThan(doc *cluster.Document) func(state) bool {
	return func(s state) bool { return s.doc.Version > doc.Version }
}

// commit takes note of a committed value. Nothing else replaces the agent's state.
func (a *Agent) commit(v consensus.Value) error {
	s := a.state()
	doc, err := cluster.Decode(v.Data)
	if a.committed, s.unreadable = nil, err; err != nil {
		a.host.Log.Error("cannot use the cluster's document", "version", v.Version, "error", err)
	} else if err := a.accept(v, doc, s.doc); err != nil {
		return err
	} else if a.committed, s.fence = doc, v.Fence; doc.Version > s.doc.Version { // a node joins with a document that its log lacks
		s.doc = doc
		a.peers.learn(doc)
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	close(a.mu.changed)
	a.mu.state, a.mu.changed = s, make(chan struct{})
	return nil
}

// accept completes the document of a committed value, and returns an error if it cannot follow the one that the agent has.
func (a *Agent) accept(v consensus.Value, doc, have *cluster.Document) error {
	if doc.Lineage != have.Lineage { // the log has been copied from elsewhere
		return fmt.Errorf("%w: its log is of another cluster or epoch", consensus.ErrStateLost)
	}
	if doc.Contradicts(have) {
		return consensus.ErrDiverged
	}
	err := errors.Join(
		assert.Check(doc.Version == v.Version, "a document has the version of its value", doc.Version, v.Version),
		assert.Check(doc.Format > 1 || v.Fence == 0, "a document of format 1 has no fence", v.Fence),
		assert.Check(doc.Version < have.Version || doc.Format >= have.Format, "the format of the document never decreases", have.Format, doc.Format),
		a.fill(doc, have))
	if err == nil && a.cfg.Accepted != nil {
		a.cfg.Accepted(doc)
	}
	return err
}

func (a *Agent) members(consensus.Value) (all []consensus.Member) {
	if a.committed == nil {
		return nil
	}
	for _, n := range a.committed.Nodes {
		if n.ID != 0 {
			all = append(all, consensus.Member{
				ID: n.ID, Zone: fmt.Sprint(n.Region, "-", n.Zone), Leaving: n.State == cluster.Removing || n.Out,
			})
		}
	}
	return all
}

func (a *Agent) send(ctx context.Context, to uint64, message consensus.Message) error {
	n := a.peers.newest().Member(to)
	if n == nil {
		return nodetls.ErrNotMember
	}
	err := a.peers.sendRaft(ctx, n, message)
	a.noteDelivery(to, err)
	return err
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
	a.mu.installed, a.mu.orders = doc, in.orders
	return doc
}

// keepInstalled installs each new document, restores files that someone has changed, and deletes the builders that are no longer needed.
func (a *Agent) keepInstalled(ctx context.Context, in *installer) error {
	for ctx.Err() == nil {
		doc := a.install(in)
		if err := a.builders.repair(doc); err != nil {
			a.host.Log.Warn("cannot repair a builder", "error", err)
		}
		if stored, err := a.consensus.Stored(ctx); err == nil && in.saved == doc.Version && doc.Format > 1 {
			if err := a.builders.sweep(append(stored, doc.Encode())); err != nil {
				a.host.Log.Warn("cannot delete an old builder", "error", err)
			}
		}
		a.await(ctx, reinstallInterval, newerThan(doc))
	}
	return nil
}
