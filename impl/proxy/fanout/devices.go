package fanout

import (
	"context"
	"net/http"
	"slices"

	"apus/impl/client/backend"
	"apus/impl/lib/quorum"
	"apus/impl/ring"
	"apus/impl/swift"
)

// DevicesRequest is a request without a body to each of the given devices of an object's partition, with no
// fallback to other nodes.
type DevicesRequest struct {
	Devices []*ring.Device
	Method  string
	Entity  string        // "/a/c/o"
	Headers []http.Header // one for each device
	Nodes   *Nodes
	// Urgent makes ToDevices return as soon as a majority has succeeded, without waiting for
	// the other nodes.
	Urgent bool
	TxnID  string
}

// ToDevices returns the results in the order of the devices; a missing response has status 0.
// Once a majority has responded, it waits PostQuorumTimeout for the rest. Writes that are
// still running then finish in the background.
func (f *Fanout) ToDevices(ctx context.Context, r DevicesRequest) []Result {
	nodes, majority := make([]*Node, len(r.Devices)), swift.Majority(len(r.Devices))
	for i, d := range r.Devices {
		nodes[i] = r.Nodes.withAddr(&Node{Device: d, Index: i, load: f.loads.counter(d)})
	}
	results := make([]Result, len(nodes))
	gather(ctx, f, phase[Result]{
		nodes: nodes, first: len(nodes), method: r.Method, writes: !isRead(r.Method),
		request: func(ctx context.Context, node *Node) *Result { return new(f.requestDevice(ctx, &r, node)) },
		sparesSlow: func() bool {
			return quorum.Exists(Votes(slices.DeleteFunc(slices.Clone(results), func(a Result) bool { return a.Status/100 != 2 })))
		},
		evaluate: func(arrived []*Result) progress {
			for i, a := range arrived {
				if a != nil {
					results[i] = *a
				}
			}
			if r.Urgent && countClass(results, 2) >= majority {
				return finished
			}
			// A node that lacks the object is no help to a POST, so it does not shorten the wait for the others.
			return sufficientIf(countClass(results, 2)+countStatus(results, http.StatusConflict) >= majority || countClass(results, 4) >= majority)
		},
	})
	return results
}

func (f *Fanout) requestDevice(ctx context.Context, r *DevicesRequest, node *Node) Result {
	sw := f.startRequest(node, r.Method)
	resp, err := f.client.Do(ctx, &backend.Request{
		Method: r.Method, Addr: node.addr, Path: r.Nodes.path(node, r.Entity), Header: r.Headers[node.Index],
	})
	var body []byte
	if err == nil {
		body, err = resp.ReadAll(maxResultBody)
	}
	if err != nil {
		f.recordFailure(node, r.Method, r.Entity, r.TxnID, sw, err)
		return Result{Node: node}
	}
	f.recordResponse(node, r.Method, r.Entity, r.TxnID, sw, resp)
	if !isRead(r.Method) {
		f.paces.recordWrite(node, r.Headers[node.Index], resp.Status, sw)
	}
	return Result{Status: resp.Status, Header: resp.Header, Body: body, Node: node}
}
