package proxy

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"strings"

	"apus/impl/client/info"
	"apus/impl/proxy/fanout"
	"apus/impl/swift"
)

// isSharded reports whether a container database in this state has shards that take its updates.
func isSharded(dbState string) bool {
	return strings.EqualFold(dbState, "sharded") || strings.EqualFold(dbState, "sharding")
}

// shard is the namespace of one shard: the names in (Lower, Upper].
type shard struct {
	Name         string `json:"name"` // "account/container"
	Lower, Upper string // empty means unbounded
}

// updateTarget returns the container that takes the update for the object of the request: its shard,
// or the root. The root also takes the update if the shard cannot be determined; listings include
// such rows, and the container-replicator moves them.
func (c *call) updateTarget(container *info.ContainerInfo) swift.Path {
	root := c.path.Parent()
	if !isSharded(container.ShardingState) {
		return root
	}
	if shard, ok := c.updatingNamespaces(root, c.path.Object).Find(c.path.Object); ok {
		return shard
	}
	return root
}

// updatingNamespaces returns the namespaces of root, or none if they are unavailable. If includes is
// not empty, the result need only be correct for that object name.
func (c *call) updatingNamespaces(root swift.Path, includes string) info.Namespaces {
	fetch := func() info.Namespaces {
		shards, err := c.updatingShards(root, includes)
		if err != nil {
			c.log().Warn("cannot get shard ranges; the root container takes the update", "txn", c.req.Meta.TxnID, "err", err)
		}
		return namespacesOf(root, shards)
	}
	if c.req.Meta.Cache == nil || c.opts.recheckNamespaces == 0 {
		return fetch()
	}
	includes = ""
	return info.UpdatingNamespaces(c.ctx, c.req, root, c.opts.recheckNamespaces, fetch)
}

// updatingShards requests the shard ranges of p that take updates: all, or the one that includes a name.
func (c *call) updatingShards(p swift.Path, includes string) (shards []shard, err error) {
	containers, err := c.rings.Ring(fanout.ServerContainer)
	if err != nil {
		return nil, err
	}
	q := url.Values{"format": {"json"}, "states": {"updating"}}
	if includes != "" {
		q.Set("includes", includes)
	}
	h := http.Header{
		swift.BackendRecordType: {"shard"}, swift.BackendRecordShardFormat: {"namespace"}, swift.BackendAllowReservedNames: {"true"},
	}
	c.identify(h)
	resp := c.list(fanout.GetRequest{
		Method: http.MethodGet, Entity: p.String(), RawQuery: q.Encode(), Header: h, Nodes: c.nodes(containers, p),
		Server: fanout.ServerContainer, TxnID: c.req.Meta.TxnID,
	})
	body, err := resp.ReadAll(maxShardResponse)
	if err == nil && (!resp.OK() || !strings.EqualFold(resp.Header.Get(swift.BackendRecordType), "shard")) {
		err = fmt.Errorf("status %d, record type %q", resp.Status, resp.Header.Get(swift.BackendRecordType))
	}
	if err == nil {
		err = json.Unmarshal(body, &shards)
	}
	if err != nil {
		return nil, fmt.Errorf("%s: %w", p, err)
	}
	return shards, nil
}

// namespacesOf converts shard ranges in the container server's order, in which sub-shards precede the
// shard that they split. Of overlapping ranges the first wins; gaps are assigned to the root.
func namespacesOf(root swift.Path, shards []shard) (n info.Namespaces) {
	rootName, covered := root.Account+"/"+root.Container, ""
	for _, s := range shards {
		switch {
		case s.Upper != "" && s.Upper <= covered:
			continue
		case s.Lower > covered:
			n = append(n, [2]string{covered, rootName})
		}
		n = append(n, [2]string{max(s.Lower, covered), s.Name})
		if covered = s.Upper; covered == "" {
			return n
		}
	}
	if len(n) > 0 {
		n = append(n, [2]string{covered, rootName})
	}
	return n
}
