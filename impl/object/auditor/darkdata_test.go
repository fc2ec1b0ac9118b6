package auditor

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"apus/impl/host"
	"apus/impl/ring"
	"apus/impl/storage/diskfile"
	"apus/impl/swift"
	"apus/impl/swift/objectlock"
	"apus/impl/web"
	"apus/sim/disk"
	simnet "apus/sim/net"
)

// replica is the state of one fake container server.
type replica struct {
	status   int
	rows     map[string]string // JSON listing by container
	shards   map[string]string // shard returned for record type auto, by container
	acceptor string            // replaces the shard in requests for updating shard ranges
	retired  string            // a deleted shard range of every container
	policy   string
	state    string
	behind   time.Duration // how far its clock is behind
}

type containers struct {
	replicas [3]replica
	requests []string
}

func (c *containers) Serve(_ context.Context, req *web.Request) *web.Response {
	_, rest, _ := strings.Cut(strings.TrimPrefix(req.Path, "/"), "/")
	_, name, _ := strings.Cut(rest, "/")
	r := &c.replicas[req.Path[3]-'0']
	c.requests = append(c.requests, req.Path+" "+req.Header.Get("X-Backend-Record-Type"))
	if r.status != 0 {
		return web.NewResponse(r.status)
	}
	text, kind := r.rows[name], "object"
	if to := r.shards[name]; to != "" && req.Header.Get("X-Backend-Record-Type") == "auto" {
		if r.acceptor != "" && req.Query().Get("states") == "updating" {
			to = r.acceptor
		}
		row, _ := json.Marshal([]map[string]string{{"name": to, "lower": "", "upper": ""}})
		text, kind = string(row), "shard"
	}
	if req.Header.Get("X-Backend-Include-Deleted") != "" {
		if text, kind = "", "shard"; r.retired != "" {
			text = `[{"name": "` + r.retired + `"}]`
		}
	}
	if name == r.retired && text == "" {
		return web.NewResponse(http.StatusNotFound)
	}
	if text == "" {
		text = "[]"
	}
	resp := web.Text(http.StatusOK, text, "application/json")
	resp.Header.Set("X-Backend-Record-Type", kind)
	resp.Header.Set("X-Backend-Storage-Policy-Index", r.policy)
	resp.Header.Set("X-Backend-Sharding-State", r.state)
	resp.Header.Set("Date", web.FormatDate(time.Now().Add(-r.behind)))
	return resp
}

// serve starts the container servers on a separate machine.
func (c *containers) serve(t *testing.T, n *node) (stop func()) {
	for i := range c.replicas {
		c.replicas[i] = replica{rows: map[string]string{}, shards: map[string]string{}, policy: "0", state: "unsharded"}
	}
	ln, err := n.net.Process("container-server", "10.0.0.2").Listen("10.0.0.2:6201")
	require.NoError(t, err)
	ctx, cancel := context.WithCancel(t.Context())
	var wg sync.WaitGroup
	wg.Go(func() { _ = web.NewServer(c, web.ServerConfig{Clock: clock{}, Log: n.host.Log}).Serve(ctx, ln) })
	var devs []*ring.Device
	var rows [][]uint16
	for i := range c.replicas {
		devs = append(devs, &ring.Device{ID: i, IP: "10.0.0.2", Port: 6201, Device: fmt.Sprint("sd", i), Weight: 1})
		rows = append(rows, []uint16{uint16(i)})
	}
	n.rings = rings{ring.New(devs, 0, rows)}
	return func() { cancel(); wg.Wait() }
}

const week = 7 * 24 * time.Hour

// An object is dark only if no replica lists it and its listing cannot be stale.
func TestDarkData(t *testing.T) {
	update := func(n *node) {
		d, err := n.disks.Device("d2")
		require.NoError(n.t, err)
		require.NoError(n.t, d.SaveUpdate(n.swift.Policies.Default(), &diskfile.Update{
			Op: "PUT", Account: "AUTH_a", Container: "c", Object: "o", Headers: map[string]string{},
		}, swift.TimestampOf(time.Now())))
	}
	all := func(change func(*replica)) func(*node, *containers) {
		return func(_ *node, c *containers) {
			for i := range c.replicas {
				change(&c.replicas[i])
			}
		}
	}
	arrive := func(n *node, _ *containers) { // as if container sync had just written it with its old timestamp
		d, err := n.disks.Device("d1")
		require.NoError(n.t, err)
		dir := d.Object(n.swift.Policies.Default(), 1, swift.Path{Account: "AUTH_a", Container: "c", Object: "o"}).Dir
		require.NoError(n.t, errors.Join(n.host.FS.Mkdir(dir+"/x", 0o755), n.host.FS.Remove(dir+"/x")))
	}
	for name, tc := range map[string]struct {
		age   time.Duration // defaults to a little over a week
		setup func(n *node, c *containers)
		want  string // totals in the last log line
	}{
		"no replica has it":   {want: "unknown 0 ok 0 dark 1"},
		"too young":           {age: week - time.Hour, want: "unknown 0 ok 1 dark 0"},
		"it has just arrived": {setup: arrive, want: "unknown 0 ok 1 dark 0"},
		"it may have just arrived": {setup: func(n *node, c *containers) {
			arrive(n, c)
			time.Sleep(week + time.Hour)
			c.replicas[0].behind = 2 * time.Hour
		}, want: "unknown 1 ok 0 dark 0"},
		"the last has it":               {setup: func(_ *node, c *containers) { c.replicas[2].rows["AUTH_a/c"] = `[{"name": "o"}]` }, want: "unknown 0 ok 1 dark 0"},
		"another name has it as prefix": {setup: all(func(r *replica) { r.rows["AUTH_a/c"] = `[{"name": "o2"}]` }), want: "unknown 0 ok 0 dark 1"},
		"one does not respond":          {setup: func(_ *node, c *containers) { c.replicas[1].status = 503 }, want: "unknown 1 ok 0 dark 0"},
		"the container is gone":         {setup: all(func(r *replica) { r.status = 404 }), want: "unknown 1 ok 0 dark 0"},
		"invalid JSON":                  {setup: all(func(r *replica) { r.rows["AUTH_a/c"] = `{` }), want: "unknown 1 ok 0 dark 0"},
		"different policy":              {setup: all(func(r *replica) { r.policy = "1" }), want: "unknown 1 ok 0 dark 0"},
		"it is being sharded":           {setup: func(_ *node, c *containers) { c.replicas[0].state = "sharding" }, want: "unknown 1 ok 0 dark 0"},
		"local clock may be ahead":      {setup: func(_ *node, c *containers) { c.replicas[0].behind = 2 * time.Hour }, want: "unknown 1 ok 0 dark 0"},
		"an update is pending":          {setup: func(n *node, _ *containers) { update(n) }, want: "unknown 1 ok 0 dark 0"},
		"there is no ring":              {setup: func(n *node, _ *containers) { n.rings = rings{} }, want: "unknown 1 ok 0 dark 0"},
		"a shard has it":                {setup: all(func(r *replica) { r.shards["AUTH_a/c"], r.rows[".shards_a/s"] = ".shards_a/s", `[{"name": "o"}]` }), want: "unknown 0 ok 1 dark 0"},
		"the root of a shard has it": {setup: func(_ *node, c *containers) {
			all(func(r *replica) { r.shards["AUTH_a/c"] = ".shards_a/s" })(nil, c)
			c.replicas[1].rows["AUTH_a/c"] = `[{"name": "o"}]`
		}, want: "unknown 0 ok 1 dark 0"},
		"a sharded shard has it": {setup: all(func(r *replica) {
			r.shards["AUTH_a/c"], r.shards[".shards_a/s"], r.rows[".shards_a/s"] = ".shards_a/s", ".shards_a/sub", `[{"name": "o"}]`
		}), want: "unknown 0 ok 1 dark 0"},
		"the acceptor of a shrinking shard has it": {setup: all(func(r *replica) {
			r.shards["AUTH_a/c"], r.acceptor, r.rows[".shards_a/t"] = ".shards_a/s", ".shards_a/t", `[{"name": "o"}]`
		}), want: "unknown 0 ok 1 dark 0"},
		"a retired shard has it": {setup: all(func(r *replica) {
			r.shards["AUTH_a/c"], r.retired, r.rows[".shards_a/old"] = ".shards_a/s", ".shards_a/old", `[{"name": "o"}]`
		}), want: "unknown 0 ok 1 dark 0"},
		"the retired shard of a collapsed root has it": {setup: all(func(r *replica) {
			r.state, r.retired, r.rows[".shards_a/old"] = "collapsed", ".shards_a/old", `[{"name": "o"}]`
		}), want: "unknown 0 ok 1 dark 0"},
		"a retired shard is gone":                       {setup: all(func(r *replica) { r.shards["AUTH_a/c"], r.retired = ".shards_a/s", ".shards_a/old" }), want: "unknown 0 ok 0 dark 1"},
		"a shard does not have it":                      {setup: all(func(r *replica) { r.shards["AUTH_a/c"] = ".shards_a/s" }), want: "unknown 0 ok 0 dark 1"},
		"a shard points back to the root, which has it": {setup: all(func(r *replica) { r.shards["AUTH_a/c"], r.rows["AUTH_a/c"] = "AUTH_a/c", `[{"name": "o"}]` }), want: "unknown 0 ok 1 dark 0"},
		"a donor points back to the root":               {setup: all(func(r *replica) { r.shards["AUTH_a/c"], r.shards["x/y"] = "x/y", "AUTH_a/c" }), want: "unknown 1 ok 0 dark 0"},
	} {
		for _, action := range []string{"log", "quarantine", "delete"} {
			t.Run(name+" "+action, func(t *testing.T) {
				bubble(t, func(t *testing.T, n *node) {
					c := &containers{}
					defer c.serve(t, n)()
					o := n.put("d1", 1, "o", "body")
					if tc.age == 0 {
						tc.age = week + time.Hour
					}
					time.Sleep(tc.age)
					if tc.setup != nil {
						tc.setup(n, c)
					}
					a := n.auditor("watchers = swift#dark_data\n[object-auditor:watcher:swift#dark_data]\naction = " + action + "\n")
					require.NoError(t, a.Once(t.Context()))
					require.Contains(t, n.log.String(), "total "+tc.want)
					_, err := n.host.FS.Stat(o.Dir)
					dark := strings.HasSuffix(tc.want, "dark 1")
					require.Equal(t, dark && action != "log", err != nil)
					require.Equal(t, dark && action == "quarantine", len(n.quarantined) == 1)
				})
			})
		}
	}
}

// An object that one replica lists is never treated as dark, whichever connection breaks.
func TestDarkDataEachConnectionBreaks(t *testing.T) {
	for i, over := int64(0), false; !over; i++ {
		bubble(t, func(t *testing.T, n *node) {
			c := &containers{}
			defer c.serve(t, n)()
			c.replicas[2].rows["AUTH_a/c"] = `[{"name": "o"}]`
			o := n.put("d1", 1, "o", "body")
			time.Sleep(week + time.Hour)
			breaking := &simnet.Breaking{Net: n.host.Net, At: i}
			n.host.Net = breaking
			require.NoError(t, n.auditor("watchers = swift#dark_data\n[object-auditor:watcher:swift#dark_data]\naction = delete\n").Once(t.Context()))
			_, err := n.host.FS.Stat(o.Dir)
			require.NoError(t, err, "break %d", i)
			over = breaking.Uses() <= i
			require.True(t, i > 0 || !over, "no request was sent")
		})
	}
}

// Whichever disk operation fails, the log reports dark data as deleted only if it was.
func TestDarkDataEachOperationFails(t *testing.T) {
	for i, over := 0, false; !over; i++ {
		bubble(t, func(t *testing.T, n *node) {
			c := &containers{}
			defer c.serve(t, n)()
			o := n.put("d1", 1, "o", "body")
			time.Sleep(week + time.Hour)
			d := n.machine.Disk("/srv/node/d1")
			d.SetRule("one", disk.Rule{Skip: i, Count: 1, Err: host.ErrIO})
			_ = n.auditor("watchers = swift#dark_data\n[object-auditor:watcher:swift#dark_data]\naction = delete\n").Once(t.Context())
			over = d.Fired()["one"] == 0
			d.ClearRule("one")
			_, err := n.host.FS.Stat(o.Dir)
			if logged := strings.Contains(n.log.String(), "deleting dark data"); logged && err == nil {
				t.Errorf("operation %d failed: the log reports a deletion, but the object exists", i)
			}
			require.True(t, !over || err != nil, "without a failure the object must be deleted")
		})
	}
}

func TestDarkDataKeepsDecisionLogs(t *testing.T) {
	bubble(t, func(t *testing.T, n *node) {
		defer (&containers{}).serve(t, n)()
		o := n.putPath("d1", 1, swift.Path{Account: swift.SharderAccount, Container: "c", Object: "o"}, "{}")
		time.Sleep(week + time.Hour)
		require.NoError(t, n.auditor("watchers = swift#dark_data\n[object-auditor:watcher:swift#dark_data]\naction = delete\n").Once(t.Context()))
		require.Contains(t, n.log.String(), "reporting dark data")
		_, err := n.host.FS.Stat(o.Dir)
		require.NoError(t, err)
	})
}

func TestDarkDataKeepsLockedObjects(t *testing.T) {
	bubble(t, func(t *testing.T, n *node) {
		c := &containers{}
		defer c.serve(t, n)()
		o := n.put("d1", 1, "o", "body")
		time.Sleep(time.Second)
		at := swift.TimestampOf(time.Now())
		require.NoError(t, o.WriteMetadata(at, diskfile.Metadata{"X-Timestamp": at.Internal(), objectlock.HoldHeader: "ON"}))
		time.Sleep(week + time.Hour)
		a := n.auditor("watchers = swift#dark_data\n[object-auditor:watcher:swift#dark_data]\naction = delete\n")
		require.NoError(t, a.Once(t.Context()))
		require.Contains(t, n.log.String(), "reporting dark data")
		_, err := n.host.FS.Stat(o.Dir)
		require.NoError(t, err)
	})
}
