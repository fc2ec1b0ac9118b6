package proxy

import (
	"encoding/json"
	"io"
	"net/http"

	"apus/impl/client/info"
	"apus/impl/lib/quorum"
	"apus/impl/proxy/fanout"
	"apus/impl/swift"
	"apus/impl/web"
)

const (
	updateVerb = "UPDATE"
	// maxUpdate bounds the rows of one UPDATE, which are held in memory.
	maxUpdate = 64 << 20
)

// mayUpdate reports whether req is a container UPDATE from a filter. Clients cannot send the
// header that permits it.
func mayUpdate(req *web.Request, p swift.Path) bool {
	return req.Method == updateVerb && p.IsContainer() && isTrue(req.Header.Get(swift.BackendAllowPrivateMethods))
}

// updateContainer merges a JSON list of rows into a container, in the storage policy named by
// the request.
func updateContainer(c *call) *web.Response {
	body, err := io.ReadAll(io.LimitReader(c.req.Body, maxUpdate+1))
	switch {
	case err != nil:
		return web.FromError(err)
	case len(body) > maxUpdate:
		return web.NewResponse(http.StatusRequestEntityTooLarge)
	}
	// The sharder would move rows out of a root anyway.
	if swift.HoldsQueues(c.path.Account) || !isSharded(info.Container(c.ctx, c.Server, c.req, c.path.Account, c.path.Container).ShardingState) {
		return c.sendRows(c.path, body)
	}
	return c.updateShards(body)
}

// row is an element of a JSON list of rows.
type row struct {
	json.RawMessage
	name string
}

func (r *row) UnmarshalJSON(text []byte) error {
	var e struct{ Name string }
	err := json.Unmarshal(text, &e)
	*r = row{RawMessage: append(json.RawMessage(nil), text...), name: e.Name}
	return err
}

// updateShards sends each row to the shard that includes its name. It stops at the first shard that
// fails; merging rows is idempotent, so the caller may repeat the entire request.
func (c *call) updateShards(body []byte) *web.Response {
	var rows []row
	if json.Unmarshal(body, &rows) != nil || len(rows) == 0 {
		return c.sendRows(c.path, body) // the container server determines the response
	}
	namespaces := c.updatingNamespaces(c.path, "")
	var targets []swift.Path
	batches := map[swift.Path][]row{}
	for _, r := range rows {
		target, ok := namespaces.Find(r.name)
		if !ok {
			target = c.path
		}
		if batches[target] == nil {
			targets = append(targets, target)
		}
		batches[target] = append(batches[target], r)
	}
	for _, target := range targets {
		batch, err := json.Marshal(batches[target])
		if err != nil {
			return web.FromError(err)
		}
		resp := c.sendRows(target, batch)
		if resp.Status == http.StatusNotFound && target != c.path && info.RequiresMajority(c.req) { // majority listings include the root's rows
			resp.Discard()
			resp = c.sendRows(c.path, batch)
		}
		if !resp.OK() {
			return resp
		}
		resp.Discard()
	}
	return web.NewResponse(http.StatusAccepted)
}

// sendRows sends an UPDATE to all replicas of a container. If majority reads must see the rows, handoff
// nodes get none.
func (c *call) sendRows(container swift.Path, body []byte) *web.Response {
	containers, errResp := c.ring(fanout.ServerContainer)
	if errResp != nil {
		return errResp
	}
	nodes := c.nodes(containers, container)
	if info.RequiresMajority(c.req) {
		nodes = nodes.Primaries()
	}
	header := c.backendHeader()
	header.Set("Content-Type", c.req.Header.Get("Content-Type"))
	toSoleVoter := nodes.Replicas() == 1 && containers.Replicas() > 1
	if toSoleVoter {
		askForVote(header, containers)
	}
	responses := c.fan.Each(c.ctx, fanout.EachRequest{
		Method: updateVerb, Entity: container.String(), Headers: repeat(header, nodes.Replicas()), Body: body,
		Nodes: nodes, TxnID: c.req.Meta.TxnID,
	})
	if toSoleVoter && responses[0].Status/100 == 2 && !quorum.Exists(fanout.Votes(responses)) {
		if c.nodes(containers, container).Replicas() > 1 { // its vote has named the others, which have been caught up without these rows
			return c.sendRows(container, body)
		}
		return c.noQuorum("container")
	}
	return clientResponse(fanout.Best(responses, swift.WriteQuorum(len(responses)), nil))
}
