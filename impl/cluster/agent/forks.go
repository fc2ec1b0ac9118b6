package agent

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"slices"

	"apus/impl/cluster"
	"apus/impl/cluster/consensus"
	"apus/impl/host"
	"apus/impl/lib/panics"
)

// A cluster has one history. Raft ensures that only as long as a majority remembers it, and a restored machine that once
// was the only voter is a majority in its own eyes. This file compares an agent's history with those of the other members.

// progress is what another member has committed, as far as this agent has heard.
type progress struct {
	doc *cluster.Document // nil if unknown
	log consensus.Mark    // zero if unknown
}

// contradicts reports whether the member's history and that of a document and a log cannot both be the cluster's.
func (p progress) contradicts(doc *cluster.Document, log consensus.Mark) bool {
	return p.log.Excludes(log) || p.doc != nil && p.doc.Contradicts(doc)
}

// exceeds reports whether the member has committed more than a log can hold.
func (p progress) exceeds(end consensus.Mark) bool {
	return p.log.Index > end.Index || p.doc != nil && p.doc.Version > end.Version
}

// watchForks asks the other members for their progress while this agent is the only voter, or disputes a leader. It returns
// consensus.ErrStateLost or consensus.ErrDiverged if the agent must not go on. A sole voter campaigns after the first round.
func (a *Agent) watchForks(ctx context.Context) error {
	heard := map[uint64]progress{}
	for ; ctx.Err() == nil; _ = host.Sleep(ctx, discoverInterval) {
		log, err := a.consensus.Log(ctx)
		if err == nil && (log.IsSoleVoter || log.IsDisputed) {
			heard = a.askProgress(ctx, heard)
			if err := a.compare(ctx, heard); err != nil {
				return err
			}
		}
		_ = a.consensus.AllowCampaign(ctx) // Run reports why the node has stopped
	}
	return nil
}

// askProgress asks all other members at once. It downloads only documents that are newer than those in before.
func (a *Agent) askProgress(ctx context.Context, before map[uint64]progress) map[uint64]progress {
	others := a.otherMembers()
	results := make([]progress, len(others))
	var wg panics.WaitGroup
	for i, n := range others {
		wg.Go(func() { results[i] = a.peers.progress(ctx, &n, before[n.ID].doc) })
	}
	wg.Wait()
	heard := map[uint64]progress{}
	for i, n := range others {
		heard[n.ID] = results[i]
	}
	return heard
}

func (a *Agent) otherMembers() []cluster.Node {
	return slices.DeleteFunc(slices.Clone(a.peers.newest().Nodes), func(n cluster.Node) bool { return n.ID == 0 || a.peers.ipOf(&n) == a.self.IP })
}

// progress returns what a node has committed. had is the document that it has sent before, or nil.
func (c *Client) progress(ctx context.Context, n *cluster.Node, had *cluster.Document) progress {
	p, after := progress{doc: had}, uint64(0)
	if had != nil {
		after = had.Version
	}
	doc, err := c.fetch(ctx, n, after)
	if err != nil {
		return p
	} else if doc != nil {
		p.doc = doc
	}
	if text, err := c.request(ctx, n, http.MethodGet, "/log", nil); err == nil {
		_ = json.Unmarshal(text, &p.log) // a zero mark proves nothing
	}
	return p
}

// compare returns an error if a member has what a sole voter lacks, or if a majority of the voters contradicts this agent.
func (a *Agent) compare(ctx context.Context, heard map[uint64]progress) error {
	log, err := a.consensus.Log(ctx) // after the responses, because the log has grown meanwhile
	if err != nil {
		return nil // Run reports why the node has stopped
	}
	doc, against := a.document(), 0
	for _, n := range a.otherMembers() {
		differs := heard[n.ID].contradicts(doc, log.Committed)
		if log.IsSoleVoter && (differs || heard[n.ID].exceeds(log.End)) {
			return fmt.Errorf("%w: %s has changes that it lacks", consensus.ErrStateLost, n.Name)
		} else if differs && slices.Contains(log.Voters, n.ID) {
			against++
		}
	}
	if against > len(log.Voters)/2 {
		return consensus.ErrDiverged
	}
	return nil
}

// contradicts reports whether a committed document is of another history than the agent's.
func (a *Agent) contradicts(text []byte) bool {
	doc, err := cluster.Decode(text) // commit reports the error
	return err == nil && doc.Contradicts(a.document())
}
