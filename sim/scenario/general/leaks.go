package general

import (
	"path"
	"strings"
	"testing/synctest"
	"time"

	"apus/sim/reference"
	"apus/sim/scenario/harness"
)

// checkIdleConnections reports a pooled connection with an unread response, which its next
// request would receive. It applies while all machines work.
func (r *run) checkIdleConnections() {
	synctest.Wait()
	r.report.Checks++
	for _, c := range r.cluster.Conns() {
		if c.DialerOpen && c.Unread > 0 && r.outages.health(r.world.Now()-abandonedTime) == reference.Healthy && !r.failed() {
			r.violate("no leak/unread", c.DialerProc, "the idle connection %s → %s has %d unread bytes%s", c.DialerProc, c.Addr, c.Unread, harness.OpenedBy(c.Stack))
		}
	}
}

func (r *run) checkLeaks() {
	time.Sleep(abandonedTime)
	synctest.Wait()
	r.report.Checks++
	r.report.Violations = append(r.report.Violations, harness.FindLeaks(r.cluster, r.bodies, r.baseline)...)
	if r.outages.hasHad("kill", "restart", "power-cut", "disk-", "database-") || r.report.Faults["daemon-disk-error"] > 0 { // these may keep a server from removing them
		return
	}
	for i, n := range r.cluster.Nodes() {
		root := path.Join("/srv/node", n.Devices[0])
		_ = harness.WalkFiles(r.cluster.Inspect(i), root, func(name string) error { // no disk has failed
			// A database that was sent but never adopted is named after its device, and stays for reclaim_age.
			if strings.HasPrefix(name, root+"/tmp") && !strings.HasSuffix(name, "-"+n.Devices[0]) && !r.failed() {
				r.violate("no leak", n.Name, "%s has kept the temporary file %s", n.Name, name)
			}
			return nil
		})
	}
}
