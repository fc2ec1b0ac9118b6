package reaper

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"sync/atomic"

	"apus/impl/client/backend"
	"apus/impl/db/broker"
	"apus/impl/lib/panics"
	"apus/impl/ring"
	"apus/impl/swift"
	"apus/impl/web"
)

const agent = "account-reaper"

// request sends a request to a storage node's replication address.
func (p *pass) request(ctx context.Context, method string, dev *ring.Device, part uint32, target swift.Path, query string, h http.Header) (*web.Response, error) {
	h.Set("User-Agent", agent+" "+p.host.Name)
	h.Set(swift.BackendAllowReservedNames, "true")
	return p.client.Do(ctx, &backend.Request{
		Method: method, Addr: dev.ReplicationAddr(), RawQuery: query, Header: h,
		Path: "/" + dev.Device + "/" + strconv.FormatUint(uint64(part), 10) + target.String(),
	})
}

// container deletes a container and all its objects.
func (a *accountJob) container(ctx context.Context, name string) {
	containers, err := a.rings.Ring("container")
	if err != nil {
		a.host.Log.Error("no container ring", "error", err)
		a.count("containers_remaining")
		return
	}
	c := &containerJob{accountJob: a, path: swift.Path{Account: a.name, Container: name}, stamp: swift.TimestampOf(a.host.Clock.Now())}
	if c.awaitsLocks(ctx, containers) {
		a.count("containers_remaining")
		return
	}
	root := a.locate(containers, c.path)
	complete := c.empty(ctx, root)
	if root.sharded {
		complete = c.emptyShards(ctx, containers, root) && complete
	}
	if ctx.Err() != nil {
		return
	}
	// Without a listing, it may have shards. A replica that was not emptied may list a locked version, whose parts wait for it.
	if !complete && (root.sharded || !root.listed || c.checkLocks && c.mayHaveObjectLock(ctx, containers)) {
		a.count("containers_remaining")
		return
	}
	headers := make([]http.Header, len(root.nodes))
	for i := range headers {
		headers[i] = http.Header{"X-Timestamp": {c.stamp.Internal()}, "X-Account-Override-Deleted": {"yes"}}
	}
	addUpdateTargets(headers, "Account", a.at.nodes, a.at.part)
	c.deleteOnAll(ctx, "containers", root.nodes, root.part, c.path, headers)
}

// empty deletes the objects that db lists, and reports whether all were listed and deleted.
func (c *containerJob) empty(ctx context.Context, db *database) bool {
	before := c.failures.Load()
	for _, policy := range c.policies() {
		// Each replica may list objects that the others lack.
		for _, dev := range slices.Backward(db.nodes) {
			if err := c.objects(ctx, db, dev, policy); err != nil {
				c.failures.Add(1)
				c.logListingError(ctx, err)
			}
		}
	}
	return c.failures.Load() == before
}

func (c *containerJob) logListingError(ctx context.Context, err error) {
	if ctx.Err() == nil {
		c.host.Log.Error(fmt.Sprintf("Exception with objects for container %s for account %s", c.path.Container, c.name), "error", err)
	}
}

// containerJob is the state of one container while it is reaped.
type containerJob struct {
	*accountJob
	path  swift.Path
	stamp swift.Timestamp // timestamp of all deletions
	// checkLocks is set if the objects can have a lock.
	checkLocks bool
	failures   atomic.Int64 // listings and object deletions that failed
}

// ownPolicy stands for the container's own policy.
const ownPolicy = -1

// policies returns the policies in which a container may have objects. Misplaced objects must
// be reaped too, because the reconciler cannot move them within a deleted account.
func (a *accountJob) policies() []int {
	all := []int{ownPolicy}
	if known := a.swift.Policies.All(); len(known) > 1 {
		for _, p := range known {
			all = append(all, p.Index)
		}
	}
	return all
}

// maxPage is far larger than a listing of ten thousand names.
const maxPage = 256 << 20

// objects deletes the objects that one replica lists in a policy.
func (c *containerJob) objects(ctx context.Context, db *database, dev *ring.Device, policy int) error {
	for marker := ""; ctx.Err() == nil; {
		h := http.Header{}
		if policy != ownPolicy {
			h.Set(swift.BackendStoragePolicyIndex, strconv.Itoa(policy))
		}
		resp, err := c.request(ctx, http.MethodGet, dev, db.part, db.path, url.Values{"format": {"json"}, "marker": {marker}}.Encode(), h)
		if err != nil {
			return err
		}
		c.count(returnCodes(resp.Status / 100))
		db.sharded = db.sharded || broker.DBState(resp.Header.Get(swift.BackendShardingState)).HasShards()
		db.listed = db.listed || resp.OK()
		if !resp.OK() && resp.Status != http.StatusNotFound {
			c.failures.Add(1)
		}
		text, err := resp.ReadAll(maxPage)
		if err != nil || resp.Status != http.StatusOK {
			return err
		}
		var rows []struct{ Name string }
		if err := json.Unmarshal(text, &rows); err != nil {
			return err
		}
		if len(rows) == 0 {
			return nil
		}
		last := rows[len(rows)-1].Name
		if last <= marker {
			return fmt.Errorf("%s lists %.100q after %.100q", dev.ReplicationAddr(), last, marker)
		}
		// Older servers list the container's own policy, whichever one is requested.
		listedPolicy, err := strconv.Atoi(cmp.Or(resp.Header.Get(swift.BackendRecordStoragePolicyIndex), resp.Header.Get(swift.BackendStoragePolicyIndex)))
		if err != nil {
			listedPolicy = 0
		}
		var g panics.Group
		g.SetLimit(c.concurrent)
		for _, row := range rows {
			if ctx.Err() != nil {
				break
			}
			g.Go(func() error {
				if !c.object(ctx, db, row.Name, listedPolicy) {
					c.failures.Add(1)
				}
				return nil
			})
		}
		_ = g.Wait() // the functions return no errors
		marker = last
	}
	return nil
}

// object deletes an object and reports whether a majority of its servers did. They update db.
func (c *containerJob) object(ctx context.Context, db *database, name string, policy int) bool {
	target := c.path
	target.Object = name
	pol := c.swift.Policies.ByIndex(policy)
	if pol == nil {
		c.host.Log.Error(fmt.Sprintf("ERROR: invalid storage policy index: %d", policy))
		c.count("objects_remaining")
		return false
	}
	r, err := c.rings.Ring(pol.RingName())
	if err != nil {
		c.host.Log.Error("no object ring", "error", err)
		c.count("objects_remaining")
		return false
	}
	part := r.Partition(c.swift.Hasher.Hash(target))
	nodes := r.Primaries(part)
	common := swift.WithNextPartPower(http.Header{swift.BackendStoragePolicyIndex: {strconv.Itoa(policy)}}, r.Info().NextPartPower)
	if c.checkLocks && c.locked(ctx, pol.Strong, r, part, target, common.Clone()) {
		c.count("objects_remaining")
		return false
	}
	headers := make([]http.Header, len(nodes))
	for i := range headers {
		headers[i] = common.Clone()
		headers[i].Set("X-Timestamp", c.stamp.Internal())
		if db.path != c.path {
			headers[i].Set(swift.BackendQuotedContainerPath, swift.QuotePath(db.path.Account+"/"+db.path.Container))
		}
	}
	addUpdateTargets(headers, "Container", db.nodes, db.part)
	return c.deleteOnAll(ctx, "objects", nodes, part, target, headers)
}

// addUpdateTargets distributes the servers to be updated among the requests, as host,
// partition and device headers.
func addUpdateTargets(headers []http.Header, kind string, nodes []*ring.Device, part uint32) {
	for i, dev := range nodes {
		h := headers[i%len(headers)]
		h.Set("X-"+kind+"-Partition", strconv.FormatUint(uint64(part), 10))
		for name, value := range map[string]string{"Host": dev.Addr(), "Device": dev.Device} {
			name = "X-" + kind + "-" + name
			if before := h.Get(name); before != "" {
				value = before + "," + value
			}
			h.Set(name, value)
		}
	}
}

// deleteOnAll sends a DELETE to all nodes and counts the results; 404 counts as success. It
// reports whether a majority succeeded.
func (c *containerJob) deleteOnAll(ctx context.Context, kind string, nodes []*ring.Device, part uint32, target swift.Path, headers []http.Header) bool {
	gone := make([]bool, len(nodes))
	var wg panics.WaitGroup
	for i, dev := range nodes {
		wg.Go(func() {
			resp, err := c.request(ctx, http.MethodDelete, dev, part, target, "", headers[i])
			if err != nil {
				if ctx.Err() == nil {
					c.host.Log.Error("Timeout Exception with "+dev.ReplicationAddr()+"/"+dev.Device, "error", err)
				}
				return
			}
			resp.Discard()
			c.count(returnCodes(resp.Status / 100))
			gone[i] = resp.OK() || resp.Status == http.StatusNotFound
		})
	}
	wg.Wait()
	if ctx.Err() != nil {
		return false
	}
	good := 0
	for _, ok := range gone {
		if ok {
			good++
		} else {
			c.count(kind + "_failures")
		}
	}
	switch {
	case good >= swift.Majority(len(nodes)):
		c.count(kind + "_deleted")
	case good == 0:
		c.count(kind + "_remaining")
	default:
		c.count(kind + "_possibly_remaining")
	}
	return good >= swift.Majority(len(nodes))
}
