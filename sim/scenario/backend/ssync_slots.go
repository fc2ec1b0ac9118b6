package backend

import (
	"fmt"
	"path"
	"strings"
	"sync"
	"time"

	"apus/impl/host"
	"apus/sim/scenario/harness"
)

// lockDevices takes the replication locks of all other nodes' devices, as a transfer by another process does.
func (rd *round) lockDevices() (end func()) {
	rd.locksDevices = true
	var locks []host.File
	for _, node := range rd.allNodes() {
		f, err := rd.cluster.ExternalProcess(node, "rsync").OpenFile(path.Join(harness.FirstDevicePath, ".lock"), host.ReadWrite|host.Create, 0o644)
		if err != nil { // its device has not recovered yet
			continue
		}
		if locks = append(locks, f); node != rd.node && f.TryLock(host.Exclusively) == nil {
			rd.note(nil, "another process locks the device of %s for replication", rd.name(node))
			rd.countFault("device-locked")
		}
	}
	rd.background.Go(func() { rd.sendEmptySsyncs(func(int, response) {}) }) // they also wait for each other
	return func() {
		for _, f := range locks {
			_ = f.Close() // a crash has closed it
		}
	}
}

// checkSsyncSlots reports an idle object server that accepts fewer SSYNC requests than replication_concurrency. The next restart would hide that.
func (rd *round) checkSsyncSlots() {
	time.Sleep(harness.DeviceRecoveryTimeout) // servers give up on the senders that were killed
	rd.sendEmptySsyncs(func(node int, resp response) {
		if strings.Contains(resp.body, ":ERROR: 503") && !rd.failed() {
			rd.violate("no leak", nil, "%s refuses one of %d SSYNC requests, although it has no others: %q", rd.name(node), rd.ssyncSlots, resp.body)
		}
	})
}

// sendEmptySsyncs sends each object server as many SSYNC requests at once as it must accept. They offer nothing.
func (rd *round) sendEmptySsyncs(done func(node int, resp response)) {
	const body = ":MISSING_CHECK: START\r\n:MISSING_CHECK: END\r\n:UPDATES: START\r\n:UPDATES: END\r\n"
	var wg sync.WaitGroup
	for node, n := range rd.cluster.Nodes() {
		for partition := range rd.ssyncSlots {
			url := fmt.Sprintf("http://%s:6200/d1/%d", n.IP, partition)
			wg.Go(func() { done(node, rd.exchange(rd.ctx, "SSYNC", url, rd.policyHeader(), body)) })
		}
	}
	wg.Wait()
}
