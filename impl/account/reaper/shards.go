package reaper

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"slices"

	"apus/impl/ring"
	"apus/impl/swift"
)

// database is a container that has rows for the objects being reaped: the root or one of its shards.
type database struct {
	path    swift.Path
	part    uint32
	nodes   []*ring.Device
	sharded bool // a replica reported that it has shards
	listed  bool // a replica responded to a listing with 2xx
}

func (a *accountJob) locate(containers *ring.Ring, p swift.Path) *database {
	part := containers.Partition(a.swift.Hasher.Hash(p))
	return &database{path: p, part: part, nodes: containers.Primaries(part)}
}

// emptyShards deletes the objects that the shards of root list, and those of their sub-shards. It
// reports whether all were listed and deleted. The root cannot check that before it is deleted: its
// object count is only what the shards last reported.
func (c *containerJob) emptyShards(ctx context.Context, containers *ring.Ring, root *database) bool {
	complete := true
	seen := map[swift.Path]bool{root.path: true}
	for todo := []*database{root}; len(todo) > 0; todo = todo[1:] {
		db := todo[0]
		for _, dev := range slices.Backward(db.nodes) {
			shards, err := c.shards(ctx, db, dev)
			if err != nil {
				complete = false
				c.logListingError(ctx, err)
			}
			for _, p := range shards {
				if seen[p] {
					continue
				}
				seen[p] = true
				shard := c.locate(containers, p)
				complete = c.empty(ctx, shard) && complete
				if shard.sharded {
					todo = append(todo, shard)
				}
			}
		}
	}
	return complete
}

// shards returns the shards, in any state, that one replica of db knows.
func (c *containerJob) shards(ctx context.Context, db *database, dev *ring.Device) (shards []swift.Path, err error) {
	resp, err := c.request(ctx, http.MethodGet, dev, db.part, db.path, "format=json", http.Header{swift.BackendRecordType: {"shard"}})
	if err != nil {
		return nil, err
	}
	c.count(returnCodes(resp.Status / 100))
	text, err := resp.ReadAll(maxPage)
	if err != nil || resp.Status == http.StatusNotFound {
		return nil, err
	}
	var ranges []struct{ Name string }
	if resp.Status != http.StatusOK || json.Unmarshal(text, &ranges) != nil {
		return nil, fmt.Errorf("%s did not list the shard ranges of %s: status %d", dev.ReplicationAddr(), db.path, resp.Status)
	}
	for _, r := range ranges {
		p, err := swift.ParsePath("/" + r.Name)
		if err != nil || !p.IsContainer() {
			return shards, fmt.Errorf("shard %q of %s is not a container", r.Name, db.path)
		}
		shards = append(shards, p)
	}
	return shards, nil
}
