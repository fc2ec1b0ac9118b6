package backend

import (
	"fmt"
	"net/http"
	"path"
	"strings"
	"sync"
	"time"

	"apus/impl/host"
	"apus/impl/swift"
	"apus/sim/scenario/harness"
)

// lockDevices takes the replication locks of all other nodes' devices, as a transfer by another process does.
func (rd *round) lockDevices() (end func()) {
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
	for _, node := range rd.allNodes()[:2] { // their requests wait for each other too
		if node != rd.node {
			rd.background.Go(func() { rd.runPass(node, rd.daemon, nil) })
		}
	}
	return func() {
		for _, f := range locks {
			_ = f.Close() // a crash has closed it
		}
	}
}

// checkSsyncSlots reports an idle object server that accepts fewer SSYNC requests than replication_concurrency. The next restart would hide that.
func (rd *round) checkSsyncSlots() {
	const exchange = ":MISSING_CHECK: START\r\n:MISSING_CHECK: END\r\n:UPDATES: START\r\n:UPDATES: END\r\n"
	time.Sleep(harness.DeviceRecoveryTimeout) // servers give up on the senders that were killed
	var wg sync.WaitGroup
	for node, n := range rd.cluster.Nodes() {
		for partition := range rd.ssyncSlots {
			wg.Go(func() {
				url := fmt.Sprintf("http://%s:6200/d1/%d", n.IP, partition)
				resp := rd.exchange(rd.ctx, "SSYNC", url, harness.Header{swift.BackendStoragePolicyIndex: "0"}, exchange)
				if resp.status == http.StatusOK && strings.Contains(resp.body, ":ERROR: 503") && !rd.failed() {
					rd.violate("no leak", nil, "%s refuses one of %d SSYNC requests, although it has no other: %q", rd.name(node), rd.ssyncSlots, resp.body)
				}
			})
		}
	}
	wg.Wait()
}
