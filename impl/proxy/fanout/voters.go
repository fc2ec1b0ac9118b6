package fanout

import (
	"context"
	"net/http"
	"slices"

	"apus/impl/assert"
	"apus/impl/client/backend"
	"apus/impl/host"
	"apus/impl/lib/quorum"
	"apus/impl/swift"
	"apus/impl/web"
)

// Votes returns the votes in some results.
func Votes(results []Result) (votes []quorum.Vote) {
	for _, a := range results {
		if v, ok := quorum.Parse(a.Header); ok && a.Status < http.StatusInternalServerError {
			votes = append(votes, v)
		}
	}
	return votes
}

// EstablishVoters creates or advances the voter configuration of a partition, which replicators otherwise
// do in their next pass. h is the header of a request to the nodes. It reports whether there is a quorum.
func (f *Fanout) EstablishVoters(ctx context.Context, nodes *Nodes, h http.Header, txn string) bool {
	votes, _ := f.votersOf(ctx, nodes, "", h, txn).establishConfig() // a quorum may be left although the voters cannot follow the ring
	return votes != nil && votes.HasQuorum()
}

// widen follows a read that has found no quorum among tried, of which responded primaries have voted. It returns the nodes with
// which it may find one, or nil. If other devices turn out to vote, it replaces r.Nodes.
func (f *Fanout) widen(ctx context.Context, r *GetRequest, tried []*Node, responded int) []*Node {
	all := r.Nodes.withPrimaries(slices.Clip(tried))
	mayHelp := responded >= swift.Majority(r.Nodes.Replicas()) || r.Nodes.substituted() // substitutes may have retired
	switch {
	case r.Nodes.outdated():
	case len(all) > len(tried):
		return all
	case !mayHelp || !f.EstablishVoters(ctx, r.Nodes, r.Header, r.TxnID):
		return nil
	case !r.Nodes.outdated():
		return all
	}
	r.Nodes = r.Nodes.Restart()
	r.Nodes.Method = r.Method
	return r.Nodes.withPrimaries(r.votingNodes())
}

// maxWidenings is how often widen can help: with substitutes, with primaries beyond Config.RequestNodes, with a
// new configuration, and with the heir of a substitute.
const maxWidenings = 4

// transfer passes the export of one replica to another, and returns the latter's result. A failure of the
// source counts against no node, because a receiver cannot tell it from its own.
func (f *Fanout) transfer(ctx context.Context, r *GetRequest, from, to *Node, export backend.Request) (Result, bool) {
	assert.That(from.ID != to.ID, "a write-back copies a state to another device", from.key)
	export.Method, export.Addr, export.Path = quorum.MethodExport, from.addr, r.Nodes.path(from, r.Entity)
	sw := host.StartStopwatch()
	state, err := f.client.Do(ctx, &export)
	if err != nil {
		f.recordFailure(from, export.Method, r.Entity, r.TxnID, sw, err)
		return Result{}, false
	}
	if f.emitResponse(from, export.Method, r.Entity, r.TxnID, sw, state); state.Header[quorum.OffsetHeader] != nil {
		if has := state.Header[swift.BackendDataTimestamp]; f.confirm(ctx, r, to, export.Header, state.Header) {
			state.Discard()
			export.Header = export.Header.Clone()
			export.Header[quorum.HasDataHeader] = has
			return f.transfer(ctx, r, from, to, export) // for the metadata
		}
		if state, err = r.Rebuilder.Rebuild(ctx, state, r.Rebuilder.Index(to)); err != nil {
			return Result{}, false
		}
	}
	defer state.Abandon()
	if !state.OK() {
		return Result{}, false
	}
	var resp *web.Response
	if resp, err = f.client.Do(ctx, &backend.Request{
		Method: quorum.MethodImport, Addr: to.addr, Path: r.Nodes.path(to, r.Entity), Header: export.Header, Body: state.Body, ContentLength: state.ContentLength,
	}); err != nil {
		return Result{}, false
	}
	f.emitResponse(to, quorum.MethodImport, r.Entity, r.TxnID, sw, resp)
	resp.Discard()
	f.events.Tick("", r.Server+".write_backs")
	return Result{Status: resp.Status, Header: resp.Header, Node: to}, resp.OK()
}

// confirm asks a node to make its own fragment of an exported write durable, and reports whether it has.
func (f *Fanout) confirm(ctx context.Context, r *GetRequest, to *Node, request, export http.Header) bool {
	h := request.Clone()
	for _, name := range []string{swift.BackendDataTimestamp, "X-Object-Sysmeta-Ec-Etag"} {
		h[name] = export[name]
	}
	sw := host.StartStopwatch()
	resp, err := f.client.Do(ctx, &backend.Request{Method: quorum.MethodConfirm, Addr: to.addr, Path: r.Nodes.path(to, r.Entity), Header: h})
	if err != nil {
		f.recordFailure(to, quorum.MethodConfirm, r.Entity, r.TxnID, sw, err)
		return false
	}
	f.emitResponse(to, quorum.MethodConfirm, r.Entity, r.TxnID, sw, resp)
	resp.Discard()
	return resp.OK()
}

// transferHeader returns the header of an export and an import for a read.
func transferHeader(read http.Header) http.Header {
	h := http.Header{}
	for _, name := range []string{
		quorum.Header, swift.BackendStoragePolicyIndex, swift.BackendNextPartPower, swift.BackendAllowReservedNames, "X-Trans-Id", "User-Agent", "Referer",
	} {
		if v, ok := read[name]; ok {
			h[name] = v
		}
	}
	return h
}
