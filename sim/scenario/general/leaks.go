package general

import (
	"path"
	"slices"
	"strings"
	"testing/synctest"
	"time"

	"apus/faults/catalog"
	"apus/impl/swift"
	"apus/sim/engine"
	"apus/sim/reference"
	"apus/sim/scenario/harness"
)

// checkIdleConnections reports a pooled connection with an unread response, which its next
// request would receive. It applies while all machines work.
func (r *run) checkIdleConnections() {
	synctest.Wait()
	r.report.Checks++
	r.checkAbandonedConnections()
	for _, c := range r.cluster.Conns() {
		if c.DialerOpen && c.Unread > 0 && r.outages.health(r.world.Now()-abandonedTime) == reference.Healthy && !r.failed() {
			r.violate("no leak/unread", c.DialerProc, "the idle connection %s → %s has %d unread bytes%s", c.DialerProc, c.Addr, c.Unread, harness.OpenedBy(c.Stack))
		}
	}
}

// checkAbandonedConnections reports a connection that a proxy has neither used nor closed for longer than any of its
// timeouts. The check at the end of the run misses it if the proxy is killed before.
func (r *run) checkAbandonedConnections() {
	const limit = 30 * time.Second
	for _, c := range r.cluster.Conns() {
		if !c.DialerOpen || c.ListenerOpen && c.Sent > 0 || !strings.HasPrefix(c.DialerProc, "proxy") || !strings.HasPrefix(c.ListenerProc, "node") {
			continue
		}
		since, _ := r.uselessSince.LoadOrStore(c.ID, time.Now())
		if c.Sent == 0 {
			since = c.OpenedAt
		}
		if idle := time.Since(since.(time.Time)); idle > limit && !r.failed() {
			r.violate("no leak", c.DialerProc, "the connection %s → %s is open, but has been useless for %v%s", c.DialerProc, c.Addr, idle, harness.OpenedBy(c.Stack))
		}
	}
}

func (r *run) checkLeaks() {
	if err := r.cluster.StopRepair(); err != nil { // a pass in progress has files and connections open
		r.violate("drain", "", "%v", err)
	}
	synctest.Sleep(abandonedTime)
	r.report.Checks++
	r.report.Violations = append(r.report.Violations, r.findLeaks(r.baseline)...)
	for i, n := range r.cluster.Nodes() {
		if r.outages.mayKeepTempFiles(n.Name) || r.report.Faults["daemon-disk-error"] > 0 {
			continue
		}
		for _, name := range r.tempFiles(i) {
			// A database that was sent but never adopted is named after its device, and stays for reclaim_age.
			if !strings.HasSuffix(name, "-"+n.Devices[0]) && !slices.Contains(r.tempFilesAtKills, name) && !r.failed() {
				r.violate("no leak", n.Name, "%s has kept the temporary file %s", n.Name, name)
			}
		}
	}
}

// hasIAM reports whether the proxies have the iam filter.
func (r *run) hasIAM() bool { return r.deployment != manual || r.targets != nil || r.cases.applies }

// findLeaks returns what the cluster has not released. Proxies with the iam filter poll the targets and their queues.
func (r *run) findLeaks(baseline harness.GoroutineSnapshot) []engine.Violation {
	if !r.hasIAM() {
		return harness.FindLeaks(r.cluster, r.bodies, baseline)
	}
	return harness.FindLeaksBesidePolls(r.cluster, r.bodies, baseline, []swift.Path{
		{Account: swift.IdentitiesAccount, Container: "records"},
		{Account: swift.EventsAccount, Container: "target-" + reliable}, {Account: swift.EventsAccount, Container: "target-" + unreliable},
		{Account: swift.EventsAccount, Container: "target-" + siteTarget},
	})
}

// tempFiles lists the temporary directories of a node. It returns nothing if the disk has failed.
func (r *run) tempFiles(node int) (names []string) {
	disks, root := r.cluster.Inspect(node), path.Join("/srv/node", r.cluster.Nodes()[node].Devices[0])
	dirs, _ := disks.ReadDir(root)
	for _, dir := range dirs {
		if strings.HasPrefix(dir.Name(), "tmp") {
			_ = harness.WalkFiles(disks, path.Join(root, dir.Name()), func(name string) error { names = append(names, name); return nil })
		}
	}
	return names
}

// mayKeepTempFiles reports whether a node has had a fault that can keep a server from removing a temporary file.
func (o *outages) mayKeepTempFiles(node string) bool {
	return slices.ContainsFunc(o.since(0), func(p *period) bool {
		machine, _ := catalog.Split(p.Target)
		return p.hasPrefix("kill", "restart", "power-cut", "disk-", "database-") && (machine == node || machine == "" && p.Kind != "disk-rot")
	})
}
