package proxy

import (
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strconv"
	"sync"
	"time"

	"apus/impl/assert"
	"apus/impl/client/info"
	"apus/impl/db/broker"
	"apus/impl/db/merge"
	"apus/impl/lib/quorum"
	"apus/impl/perturb"
	"apus/impl/proxy/fanout"
	"apus/impl/ring"
	"apus/impl/swift"
	"apus/impl/web"
)

// This file serves the containers of strongly consistent policies; see package quorum.

// mayBeStrong reports whether the responses to a HEAD show a strong policy, or no container at all.
func (c *call) mayBeStrong(results []fanout.Result) bool {
	return c.isStrong(results) || !slices.ContainsFunc(results, func(a fanout.Result) bool { return headOf(a).Live() })
}

// isStrong reports whether any replica has the container in a strong policy.
func (c *call) isStrong(results []fanout.Result) bool {
	return c.swift.Policies.HasStrong() && slices.ContainsFunc(results, func(a fanout.Result) bool {
		return headOf(a).Live() && c.namesStrongPolicy(a.Header.Get(swift.BackendStoragePolicyIndex))
	})
}

func (c *call) namesStrongPolicy(index string) bool {
	n, err := strconv.Atoi(index)
	return err == nil && c.swift.Policies.IsStrong(n)
}

// wasStrong reports whether any replica has the container in a strong policy, deleted or not.
func (c *call) wasStrong(results []fanout.Result) bool {
	return slices.ContainsFunc(withDatabase(results), func(a fanout.Result) bool {
		return c.namesStrongPolicy(a.Header.Get(swift.BackendStoragePolicyIndex))
	})
}

// mayExistInStrongPolicy asks the primaries for a container whose account seems to be missing. Accounts are only
// eventually consistent.
func (c *call) mayExistInStrongPolicy() bool {
	if !c.swift.Policies.HasStrong() {
		return false
	}
	m, errResp := c.headPrimaries(c.path, nil)
	if errResp != nil {
		errResp.Discard()
		return true
	}
	return c.isStrong(m.responses) || !m.poll.HasMajority(m.responses)
}

// comparePolicies returns a positive number if replication will give b the storage policy of a, a negative one in
// the opposite case, and 0 if their policies are equal or neither is strong.
func (c *call) comparePolicies(a, b http.Header) int {
	i, j := a.Get(swift.BackendStoragePolicyIndex), b.Get(swift.BackendStoragePolicyIndex)
	if i == j || !c.namesStrongPolicy(i) && !c.namesStrongPolicy(j) {
		return 0
	}
	state := func(h http.Header) broker.PolicyState {
		count, _ := strconv.ParseInt(h.Get("X-Container-Object-Count"), 10, 64) // zero if absent
		return broker.PolicyState{
			PutTimestamp: h.Get(swift.BackendPutTimestamp), DeleteTimestamp: h.Get(swift.BackendDeleteTimestamp),
			StatusChangedAt: h.Get(swift.BackendStatusChangedAt), Count: count,
		}
	}
	return broker.ComparePolicy(state(b), state(a))
}

// newMergedRead prepares a read of an account or container. If the cluster has a strong policy, a HEAD of
// a container asks for votes, since only its response shows the policy.
func (c *call) newMergedRead(get fanout.GetRequest) *mergedRead {
	m := &mergedRead{call: c, get: get, poll: c.fan.Poll(get)}
	if c.swift.Policies.HasStrong() && get.Server == fanout.ServerContainer && get.Method == http.MethodHead {
		get.Header[quorum.Header], m.poll.Strong = []string{"0"}, c.mayBeStrong
		if c.req.Source == info.ContainerSource && !info.RequiresMajority(c.req) {
			get.Header.Set(quorum.SettingsHeader, "true")
		}
	}
	return m
}

// strong reports whether the read must be strongly consistent.
func (m *mergedRead) strong() bool { return m.poll.Strong != nil && m.mayBeStrong(m.responses) }

// sameState reports whether the replicas have the same timestamps and metadata, including removed items.
func sameState(results []fanout.Result) bool {
	votes := fanout.Votes(results)
	return !slices.ContainsFunc(votes, func(v quorum.Vote) bool { return v.State != votes[0].State })
}

// sameCounts reports whether two replicas have the same numbers of objects and bytes.
func sameCounts(a, b fanout.Result) bool {
	same := func(name string) bool { return a.Header.Get(name) == b.Header.Get(name) }
	return same("X-Container-Object-Count") && same("X-Container-Bytes-Used")
}

// countsOfQuorum sets the counts in h to those that a quorum has. Counts cannot be merged.
func (m *mergedRead) countsOfQuorum(h http.Header) {
	for _, a := range m.responses {
		if headOf(a).Live() && m.poll.HasMajority(slices.DeleteFunc(slices.Clone(m.responses), func(b fanout.Result) bool { return !sameCounts(a, b) })) {
			h["X-Container-Object-Count"], h["X-Container-Bytes-Used"] = a.Header["X-Container-Object-Count"], a.Header["X-Container-Bytes-Used"]
		}
	}
}

// preferQuorum drops the responses that differ from those of a quorum, if one agrees. Its state is both
// fresh and stable.
func (m *mergedRead) preferQuorum() {
	for _, a := range m.responses {
		same := slices.DeleteFunc(slices.Clone(m.responses), func(b fanout.Result) bool { return b.Status >= 500 || !sameState([]fanout.Result{a, b}) })
		if a.Status < 500 && m.poll.HasMajority(same) {
			m.responses = same
			return
		}
	}
}

// stabilize reports whether a quorum has the existence and settings that any responding replica had. It
// writes them back if necessary, which must come after the reads on which the response depends.
func (m *mergedRead) stabilize() bool {
	if !m.poll.HasMajority(m.responses) {
		return false
	}
	primaries, sources := workingPrimaries(m.responses), withDatabase(m.responses)
	if sameState(slices.Concat(primaries, sources)) {
		return true
	}
	defer time.Sleep(info.LeaseExpiry) // the settings may be those of a change that was never acknowledged
	return !slices.ContainsFunc(sources, func(from fanout.Result) bool {
		if m.poll.HasMajority(append(m.poll.WriteBack(m.ctx, from.Node, otherNodes(primaries, from), nil), from)) {
			return false
		}
		m.failedSource = from.Node
		return true
	})
}

func workingPrimaries(responses []fanout.Result) []fanout.Result {
	return slices.DeleteFunc(slices.Clone(responses), func(a fanout.Result) bool { return a.Node.Handoff || a.Status >= 500 })
}

// otherNodes returns the nodes of the responses, except that of one.
func otherNodes(responses []fanout.Result, except fanout.Result) (nodes []*fanout.Node) {
	for _, a := range responses {
		if a.Node != except.Node {
			nodes = append(nodes, a.Node)
		}
	}
	return nodes
}

// retryWithoutOne follows a write-back that has failed at its source or at its target. It forgets the response of
// each in turn, as if that node had failed earlier, and asks the remaining primaries if necessary. It reports
// whether try has succeeded with such a quorum.
func (m *mergedRead) retryWithoutOne(try func() bool) bool {
	if m.failedSource == nil {
		return false
	}
	before, suspects := m.responses, []*fanout.Node{m.failedSource}
	if targets := otherNodes(workingPrimaries(before), fanout.Result{Node: m.failedSource}); len(targets) == 1 { // several are unlikely to fail together
		suspects = append(suspects, targets[0])
	}
	others := sync.OnceValue(func() []fanout.Result { return m.poll.OtherPrimaries(m.ctx, before) })
	return slices.ContainsFunc(suspects, func(suspect *fanout.Node) bool {
		m.responses = slices.DeleteFunc(slices.Clone(before), func(a fanout.Result) bool { return a.Node == suspect })
		if !m.poll.HasMajority(m.responses) {
			m.responses = append(m.responses, others()...)
		}
		return m.poll.HasMajority(m.responses) && try()
	})
}

// confirm is like stabilize for a decision that has used all responses. A replica that cannot take part in
// the write-back does not matter if a quorum agrees with the decision.
func (m *mergedRead) confirm() bool {
	exists := merge.Exists(heads(m.responses), m.poll.Majority())
	agreeing := *m
	agreeing.preferQuorum()
	return merge.Exists(heads(agreeing.responses), m.poll.Majority()) == exists && agreeing.stabilize() || m.stabilize()
}

// containerOrder is the result of the first phase of a container write.
type containerOrder struct {
	strong bool          // the container is or will be in a strong policy
	lease  time.Duration // how long other proxies may use its old settings
	// leaseIfExists takes the place of lease if the second phase finds a container that the first did not.
	leaseIfExists time.Duration
}

// orderContainer is the first phase of a container write with the given header, which it may amend.
func (c *call) orderContainer(write http.Header) (o containerOrder, errResp *web.Response) {
	m, errResp := c.headPrimaries(c.path, nil)
	if errResp != nil {
		return o, errResp
	}
	if c.req.Method == http.MethodPost && m.strong() { // otherwise the POST could supersede a concurrent DELETE
		write.Set(swift.BackendNoTimestampUpdate, "true")
	}
	changes := c.req.Method != http.MethodPut || slices.ContainsFunc(slices.Collect(maps.Keys(write)), merge.IsMetadata)
	if changes && m.strong() {
		o.leaseIfExists = info.LeaseExpiry
	}
	creates := c.req.Method == http.MethodPut &&
		(c.namesStrongPolicy(write.Get(swift.BackendStoragePolicyIndex)) || c.namesStrongPolicy(write.Get(swift.BackendStoragePolicyDefault)))
	if c.req.Method == http.MethodPut && (creates || c.wasStrong(m.responses)) {
		m.markStaleMetadata(write)
	}
	// Whatever a minority shows, the container may exist in a strong policy.
	if !c.isStrong(m.responses) && !(m.strong() && creates) && m.poll.HasMajority(m.responses) {
		return o, nil
	}
	if c.req.Header[merge.UnlessStrong] != nil && c.isStrong(m.responses) {
		return o, web.NewResponse(http.StatusServiceUnavailable)
	}
	newest := quorum.Newest(fanout.Votes(m.responses))
	c.voters = nil
	for _, a := range m.responses {
		c.voters = append(c.voters, a.Node.ID)
	}
	if m.preferQuorum(); !m.stabilize() && !m.retryWithoutOne(m.stabilize) {
		return o, c.noQuorum("container")
	}
	repeated := c.req.Method == http.MethodPut && merge.Exists(heads(m.responses), m.poll.Majority()) == merge.Present
	if repeated && c.req.Header.Get(merge.CreateOnly) == "" && !m.keepPolicy(write) {
		return o, web.NewResponse(http.StatusConflict)
	}
	if (changes || !repeated) && len(withDatabase(m.responses)) > 0 {
		o.lease, o.leaseIfExists = info.LeaseExpiry, 0
	}
	o.strong = true
	return o, c.stampAfter(newest)
}

// markStaleMetadata makes the PUT of a deleted container remove the metadata that has outlived the DELETE,
// such as that of an overlapping POST.
func (m *mergedRead) markStaleMetadata(write http.Header) {
	all := heads(m.responses)
	if _, deleted := merge.Timestamps(all); !deleted.IsZero() && m.poll.HasMajority(m.responses) && merge.Exists(all, m.poll.Majority()) == merge.Absent {
		write.Set(merge.DeletedAt, deleted.Internal())
		write.Set(merge.StaleUntil, quorum.Newest(fanout.Votes(m.responses)).Internal())
	}
}

// keepPolicy makes the PUT of an existing container name its strong policy, since a replica that lacks the
// container would create it in another. It reports false if the client has requested another policy.
func (m *mergedRead) keepPolicy(write http.Header) bool {
	index, requested := m.base().Header.Get(swift.BackendStoragePolicyIndex), write.Get(swift.BackendStoragePolicyIndex)
	if !m.namesStrongPolicy(index) {
		return true
	}
	write.Set(swift.BackendStoragePolicyIndex, index)
	return requested == "" || requested == index
}

// writeStrongContainer is the second phase.
func (c *call) writeStrongContainer(nodes *fanout.Nodes, headers []http.Header, containers *ring.Ring, lease time.Duration) *web.Response {
	for _, h := range headers {
		askForVote(h, containers)
	}
	inClass := func(results []fanout.Result, class int) bool {
		return quorum.Exists(fanout.Votes(slices.DeleteFunc(slices.Clone(results), func(a fanout.Result) bool { return a.Status/100 != class })))
	}
	results := c.fan.Each(c.ctx, fanout.EachRequest{
		Method: c.req.Method, Entity: c.path.String(), Headers: headers, Nodes: nodes, TxnID: c.req.Meta.TxnID,
		Stable: func(results []fanout.Result) bool {
			return inClass(applied(results), 2) || inClass(applied(results), 4)
		},
	})
	time.Sleep(lease) // whatever the outcome, since a failed write may have taken effect
	results = applied(results)
	best := fanout.Best(results, swift.WriteQuorum(len(results)), nil)
	if !inClass(results, best.Status/100) {
		return c.noQuorum("container")
	}
	delete(best.Header, quorum.Header)
	return clientResponse(best)
}

// applied restores the statuses of servers that have applied a write but have not found the account, if another has.
func applied(results []fanout.Result) []fanout.Result {
	if !slices.ContainsFunc(results, func(a fanout.Result) bool { return a.Status/100 == 2 }) {
		return results
	}
	results = slices.Clone(results)
	for i, a := range results {
		if status, err := strconv.Atoi(a.Header.Get(merge.AppliedStatus)); err == nil {
			results[i].Status, results[i].Body = status, nil
		}
	}
	return results
}

// beginStrongListing returns the status and header for a listing of a strong container, or of one that turns
// out to be missing, and the HEAD that they come from. It returns nil for other containers.
func (c *call) beginStrongListing() (*web.Response, *mergedRead) {
	known := info.Container(c.ctx, c.Server, c.req, c.path.Account, c.path.Container)
	if known.OK() && !c.swift.Policies.IsStrong(known.PolicyIndex) {
		return nil, nil
	}
	r, errResp := c.ring(fanout.ServerContainer)
	if errResp != nil {
		return errResp, nil
	}
	h := c.backendHeader()
	delete(h, swift.BackendRecordType)
	delete(h, info.MajorityHeader) // it would wait for a deletion, which may be waiting for this listing
	// A digest waits for locks, which other policies must not. The rows of another policy index are merged.
	if known.OK() && c.req.Header[swift.BackendStoragePolicyIndex] == nil {
		h.Set(quorum.DigestHeader, quorum.AskDigest)
	}
	head := c.newMergedRead(fanout.GetRequest{
		Method: http.MethodHead, Entity: c.path.String(), RawQuery: "format=json", Header: h, Nodes: c.nodes(r, c.path),
		Server: fanout.ServerContainer, TxnID: c.req.Meta.TxnID,
	})
	resp := head.read()
	if resp.OK() && !c.namesStrongPolicy(resp.Header.Get(swift.BackendStoragePolicyIndex)) {
		resp.Discard()
		return nil, nil
	}
	return c.finishDatabaseRead(resp), head
}

// listAgreed adds the listing of one replica to resp, the result of the HEAD. It reports false unless a quorum
// had the same rows in the HEAD, and that replica still has them. Those rows are both fresh and stable.
func (m *mergedRead) listAgreed(resp *web.Response) bool {
	digestOf := func(a fanout.Result) string { return a.Header.Get(quorum.DigestHeader) }
	i := slices.IndexFunc(m.responses, func(a fanout.Result) bool {
		same := slices.DeleteFunc(slices.Clone(m.responses), func(b fanout.Result) bool { return digestOf(b) != digestOf(a) })
		return digestOf(a) != "" && quorum.Exists(fanout.Votes(same))
	})
	if i < 0 || inShards(resp.Header) || perturb.StrongListingMerged.Taken() {
		return false
	}
	source, h, q := m.responses[i], m.forwardedHeader(), m.req.Query()
	dropListingConditions(h)
	delete(h, info.MajorityHeader)
	h.Set(quorum.DigestHeader, digestOf(source))
	h.Set(swift.BackendStoragePolicyIndex, resp.Header.Get(swift.BackendStoragePolicyIndex))
	q.Set("format", "json")
	listed := m.poll.Requery(m.ctx, []fanout.Result{source}, http.MethodGet, q.Encode(), h)
	if len(listed) == 0 || listed[0].Status != http.StatusOK || digestOf(listed[0]) != digestOf(source) {
		return false
	}
	resp.Discard()
	setListing(resp, listed[0].Body)
	return true
}

// votedPages are the pages of one database in a strong listing.
type votedPages struct {
	poll    *fanout.Poll
	results []fanout.Result
	pages   []merge.Page // one for each result; empty where the replica has no database
}

// agreeing returns the results of a quorum that has responded with the same body, or nil.
func agreeing(poll *fanout.Poll, results []fanout.Result) []fanout.Result {
	for _, a := range results {
		same := slices.DeleteFunc(slices.Clone(results), func(b fanout.Result) bool {
			return a.Status != http.StatusOK || b.Status != http.StatusOK || !slices.Equal(a.Body, b.Body)
		})
		if poll.HasMajority(same) {
			return same
		}
	}
	return nil
}

// readVotedPages returns the pages of a quorum. If its replicas have the same rows, no other counts.
func (l *shardedListing) readVotedPages(poll *fanout.Poll, p swift.Path, required bool) ([]merge.Page, error) {
	poll.Strong = func([]fanout.Result) bool { return true }
	results := poll.Primaries(l.ctx, func(results []fanout.Result) bool { return agreeing(poll, results) != nil })
	if !poll.HasMajority(results) {
		return nil, fmt.Errorf("%s: %w", p, errNoMajority)
	}
	v, same := votedPages{poll: poll}, agreeing(poll, results)
	if same != nil {
		results = same
	}
	found := false
	for i, a := range results {
		var page merge.Page
		var err error
		switch {
		case same != nil && i > 0:
			page = v.pages[0]
		case a.Status == http.StatusOK:
			page, err = merge.ParsePage(a.Body, true)
			found = true
		case a.Status != http.StatusNotFound:
			continue
		}
		if err != nil {
			return nil, fmt.Errorf("%s: %w", p, err)
		}
		v.results, v.pages = append(v.results, a), append(v.pages, page)
	}
	if required && !found {
		return nil, fmt.Errorf("no node has responded with a replica of %s", p)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.voted, l.differ = append(l.voted, v), l.differ || same == nil; same != nil {
		return v.pages[:1], nil
	}
	return slices.Clone(v.pages), nil
}

var errWriteBack = errors.New("rows that only a minority of the replicas has cannot be written back")

// stabilizeRows writes back the newest rows of a round that no database has on a quorum.
func (l *shardedListing) stabilizeRows(span merge.Span) error {
	voted, differ := l.voted, l.differ
	if l.voted, l.differ = nil, false; !differ {
		return nil
	}
	databases := make([]merge.Replicas, len(voted))
	for i, v := range voted {
		assert.That(len(v.pages) == len(v.results), "each page of a voted listing belongs to one replica")
		databases[i] = merge.Replicas{Pages: v.pages, IsQuorum: func(replicas []int) bool {
			var results []fanout.Result
			for _, n := range replicas {
				results = append(results, v.results[n])
			}
			return v.poll.HasMajority(results)
		}}
	}
	for _, rows := range merge.Unstable(databases, span) {
		v := voted[rows.Database]
		from := v.results[rows.Replica]
		var to []*fanout.Node
		for _, a := range v.results {
			if a.Node != from.Node {
				to = append(to, a.Node)
			}
		}
		if !v.poll.HasMajority(append(v.poll.WriteBack(l.ctx, from.Node, to, rows.Names), from)) {
			return errWriteBack
		}
	}
	return nil
}
