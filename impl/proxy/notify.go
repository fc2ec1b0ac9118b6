package proxy

import (
	"maps"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"apus/impl/assert"
	"apus/impl/client/info"
	"apus/impl/proxy/fanout"
	"apus/impl/queue/expiry"
	"apus/impl/ring"
	"apus/impl/swift"
	"apus/impl/swift/objectlock"
	"apus/impl/web"
)

// queueEntry locates an object's entry in the expirer queue. It is zero if the object does not
// expire.
type queueEntry struct {
	container string
	part      uint32
	nodes     []*ring.Device
}

// checkExpiry applies the rules of X-Delete-At and X-Delete-After.
func (c *call) checkExpiry() *web.Response {
	if err := expiry.NormalizeHeaders(c.req.Header, c.stamp, isTrue(c.req.Header.Get(swift.BackendReplication))); err != nil {
		return web.Plain(http.StatusBadRequest, "%v", err)
	}
	return nil
}

// expiry validates the expiry headers and returns the object's location in the expirer queue,
// if any.
func (c *call) expiry() (queueEntry, *web.Response) {
	if errResp := c.checkExpiry(); errResp != nil {
		return queueEntry{}, errResp
	}
	if at := c.req.Header.Get("X-Delete-At"); at != "" {
		seconds, _ := expiry.ParseSeconds(at) // checked above
		c.req.Meta.AddLogInfo("x-delete-at:" + strconv.FormatInt(seconds, 10))
	}
	return c.queueEntry()
}

// queueEntry returns the place in the expirer's queue for the request's X-Delete-At.
func (c *call) queueEntry() (queueEntry, *web.Response) {
	at, ok := expiry.ParseSeconds(c.req.Header.Get("X-Delete-At"))
	if !ok {
		return queueEntry{}, nil
	}
	containers, errResp := c.ring(fanout.ServerContainer)
	if errResp != nil {
		return queueEntry{}, errResp
	}
	queue := c.opts.queue
	x := queueEntry{container: queue.Container(at, c.swift.Hasher.Hash(c.path))}
	x.part = containers.Partition(c.swift.Hasher.Hash(swift.Path{Account: queue.Account, Container: x.container}))
	x.nodes = c.fan.Primaries(containers, x.part)
	return x, nil
}

// updatesNeeded returns the total number of container updates to assign to the object servers,
// such that every container replica is updated if all writes succeed, and a quorum of them if
// only a quorum of writes succeeds.
func updatesNeeded(containers, containerQuorum, objects, objectQuorum int) int {
	return max(containers, containerQuorum+objects-objectQuorum)
}

// queueCleaners is the number of object servers that remove the expirer queue entry on a
// delete.
const queueCleaners = 2

// objectWriteHeaders returns one header per replica. Each names the container and expirer
// queue servers that the object server must update.
func (c *call) objectWriteHeaders(t target, replicas int, x queueEntry) ([]http.Header, *web.Response) {
	// A staged version can have a row on some replicas, if its container was deleted while it was being listed.
	if mayHaveRow := c.req.Method == http.MethodDelete && c.path.Account != swift.RecordsAccount; c.unlisted() && !mayHaveRow {
		headers := make([]http.Header, replicas)
		for i := range headers {
			headers[i] = c.objectHeader(t)
		}
		return headers, nil
	}
	r, errResp := c.ring(fanout.ServerContainer)
	if errResp != nil {
		return nil, errResp
	}
	if c.unlisted() && c.path.Account != swift.IdentitiesAccount {
		// The request needs no container, so target has read none. If this read fails, the root takes the update.
		t.container = info.Container(c.ctx, c.Server, c.req, c.path.Account, c.path.Container)
	}
	updated := c.updateTarget(t.container)
	part := r.Partition(c.swift.Hasher.Hash(updated))
	containers := c.fan.Primaries(r, part)
	if len(containers) == 0 || replicas == 0 {
		return nil, web.NewResponse(http.StatusServiceUnavailable)
	}
	headers := make([]http.Header, replicas)
	common := c.objectHeader(t)
	if updated != c.path.Parent() {
		common.Set(swift.BackendQuotedContainerPath, swift.QuotePath(updated.Account+"/"+updated.Container))
	}
	_, cleaning := common[swift.BackendCleanExpiringObjectQueue]
	for i := range headers {
		h := common
		if i < replicas-1 {
			h = maps.Clone(common)
		}
		if !cleaning {
			h[swift.BackendCleanExpiringObjectQueue] = []string{"f"}
			if i < queueCleaners {
				h[swift.BackendCleanExpiringObjectQueue] = []string{"t"}
			}
		}
		headers[i] = h
	}
	// There are more requests than replicas when handoffs are included, but the policy's
	// quorum is unchanged.
	n := updatesNeeded(len(containers), swift.WriteQuorum(len(containers)), replicas, t.quorum(replicas))
	if c.req.Method == http.MethodPost {
		// Replication spreads a POST that a single server has stored, but updates no container.
		n = max(n, replicas)
	}
	for i := 0; i < n && len(x.nodes) > 0; i++ {
		// Assign in reverse order to spread the work.
		assignExpirerUpdate(headers[replicas-1-i%replicas], x.nodes[i%len(x.nodes)], x)
	}
	if c.req.Method == http.MethodDelete || t.policy.EC == nil {
		// The same holds for a tombstone or a replica, so any server that stores one must send the row.
		n = max(n, replicas)
	}
	senders := c.sendersPerContainer(t, replicas)
	for i := range max(n, senders*len(containers)) {
		assignContainerUpdate(headers[i%replicas], containers[i/senders%len(containers)], part, t.container)
	}
	if assert.Thorough() {
		checkContainerUpdates(headers, containers)
	}
	return headers, nil
}

func checkContainerUpdates(headers []http.Header, containers []*ring.Device) {
	for _, d := range containers {
		updates := func(h http.Header) bool {
			return strings.Contains(h.Get("X-Container-Host"), d.Addr()) && strings.Contains(h.Get("X-Container-Device"), d.Device)
		}
		assert.That(slices.ContainsFunc(headers, updates), "some object server updates each container replica", d.ID)
	}
}

// sendersPerContainer returns how many object servers send the update to each container replica.
// With one sender each, a row written while a node is down can reach a single replica, which a
// majority read may miss. Any quorum of object servers therefore updates all replicas if the row is
// a version, because the listing decides which version becomes current. The same holds for a bucket,
// whose listing decides whether it can be deleted, if no handoff node can send the update instead.
func (c *call) sendersPerContainer(t target, replicas int) int {
	_, role := objectlock.BucketOf(c.path.Container)
	newVersion := role == objectlock.Versions && c.req.Method == http.MethodPut
	if t.policy.Strong && !c.unlisted() && !c.undoes { // ensureRow sends the row again unless a quorum has it
		return 1
	} else if newVersion || c.req.Meta.StrictContainers && !t.ring.HasHandoffs() {
		return max(replicas-t.quorum(replicas), 0) + 1
	}
	return 1
}

func assignContainerUpdate(h http.Header, d *ring.Device, part uint32, c *info.ContainerInfo) {
	h.Set("X-Container-Partition", strconv.FormatUint(uint64(part), 10))
	appendCSV(h, "X-Container-Host", d.Addr())
	appendCSV(h, "X-Container-Device", d.Device)
	h.Set("X-Container-Root-Db-State", c.ShardingState)
}

func assignExpirerUpdate(h http.Header, d *ring.Device, x queueEntry) {
	h.Set("X-Delete-At-Container", x.container)
	h.Set("X-Delete-At-Partition", strconv.FormatUint(uint64(x.part), 10))
	appendCSV(h, "X-Delete-At-Host", d.Addr())
	appendCSV(h, "X-Delete-At-Device", d.Device)
}
