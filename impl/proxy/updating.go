package proxy

import (
	"cmp"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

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
// such rows, and the sharder or the container-replicator moves them.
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
	fetch := func() (info.Namespaces, time.Duration) {
		shards, confirmed, err := c.updatingShards(root, includes)
		if err != nil {
			c.log().Warn("cannot get shard ranges; the root container takes the update", "txn", c.req.Meta.TxnID, "err", err)
			return nil, 0
		}
		n := namespacesOf(root, shards)
		if !confirmed || slices.ContainsFunc(n, func(e [2]string) bool { return e[1] == root.Account+"/"+root.Container }) {
			return n, min(c.opts.recheckNamespaces, recheckProvisional)
		}
		return n, c.opts.recheckNamespaces
	}
	if c.req.Meta.Cache == nil || c.opts.recheckNamespaces == 0 {
		n, _ := fetch()
		return n
	}
	object := includes
	includes = ""
	return info.UpdatingNamespaces(c.ctx, c.req, root, object, fetch)
}

// recheckProvisional is the time to cache namespaces that are about to change: the root's replicas disagree, or
// shards do not cover all names yet.
const recheckProvisional = 5 * time.Second

// updatingShards requests the shard ranges of p that take updates: all, or the one that includes a name. If a
// majority of the primaries respond, it returns the ranges that a majority has, since a listing from another
// majority must find the rows. confirmed reports that all of a majority agree.
func (c *call) updatingShards(p swift.Path, includes string) (shards []shard, confirmed bool, err error) {
	containers, err := c.rings.Ring(fanout.ServerContainer)
	if err != nil {
		return nil, false, err
	}
	q := url.Values{"format": {"json"}, "states": {"updating"}}
	if includes != "" {
		q.Set("includes", includes)
	}
	h := http.Header{
		swift.BackendRecordType: {"shard"}, swift.BackendRecordShardFormat: {"namespace"}, swift.BackendAllowReservedNames: {"true"},
	}
	c.identify(h)
	poll := c.fan.Poll(fanout.GetRequest{
		Method: http.MethodGet, Entity: p.String(), RawQuery: q.Encode(), Header: h, Nodes: c.nodes(containers, p),
		Server: fanout.ServerContainer, TxnID: c.req.Meta.TxnID,
	})
	var lists [][]shard
	for _, a := range poll.Primaries(c.ctx, sameShards) {
		var list []shard
		if a.Status == http.StatusOK && listsShards(a) && json.Unmarshal(a.Body, &list) == nil {
			lists = append(lists, list)
		}
	}
	if len(lists) == 0 || len(lists) < poll.Majority() && c.policy != nil && c.policy.Strong {
		return nil, false, fmt.Errorf("too few primaries of %s have responded with their shard ranges", p)
	}
	shards = commonShards(lists, min(len(lists), poll.Majority()))
	return shards, len(lists) >= poll.Majority() && !slices.ContainsFunc(lists, func(l []shard) bool { return len(l) != len(shards) }), nil
}

func sameShards(results []fanout.Result) bool {
	return !slices.ContainsFunc(results, func(a fanout.Result) bool { return a.Status != http.StatusOK }) && sameListing(results)
}

// commonShards returns the shards that are in at least n lists, ordered by upper bound and then by width.
func commonShards(lists [][]shard, n int) (common []shard) {
	count := map[shard]int{}
	for _, s := range slices.Concat(lists...) {
		if count[s]++; count[s] == n {
			common = append(common, s)
		}
	}
	const unbounded = "\xff" // sorts after all UTF-8
	slices.SortStableFunc(common, func(a, b shard) int {
		return cmp.Or(strings.Compare(cmp.Or(a.Upper, unbounded), cmp.Or(b.Upper, unbounded)), strings.Compare(b.Lower, a.Lower))
	})
	return common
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
	return append(n, [2]string{covered, rootName})
}
