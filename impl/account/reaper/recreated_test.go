package reaper_test

import (
	"testing"
	"time"

	"apus/impl/daemon"
	"apus/impl/swift"
	"apus/sim/trial"
)

// primaries returns the nodes of an account, in ring order.
func (r *fixture) primaries(account swift.Path) (nodes []*trial.Machine) {
	ring := r.Rings["account"]
	for _, dev := range ring.Primaries(ring.Partition(r.Swift.Hasher.Hash(account))) {
		nodes = append(nodes, r.Nodes[dev.Zone-1])
	}
	return nodes
}

// Replicas keep the status DELETED when replication brings them the put timestamp of the
// recreated account. They do not reap it, even if they are a majority.
func TestDeletedReplicasOfRecreatedAccount(t *testing.T) {
	withCluster(t, func(r *fixture) {
		r.update()
		account := swift.Path{Account: "AUTH_gone"}
		nodes := r.primaries(account)
		live, now := nodes[2], r.Proxy.Clock.Now()
		for _, m := range nodes[:2] {
			r.Direct(m, "account", "DELETE", account, "X-Timestamp", swift.TimestampOf(now).Normal())
		}
		r.Direct(live, "account", "PUT", account, "X-Timestamp", swift.TimestampOf(now.Add(time.Second)).Normal())
		time.Sleep(time.Hour)
		replicate := func() {
			live.Once(r.t.Context(), daemon.AccountReplicator, "[account-replicator]\nbind_ip = "+live.IP+"\n", nil)
		}
		r.reap("")
		r.expect("before replication", "AUTH_gone", allObjects, allContainers)
		replicate()
		r.reap("")
		r.expect("the live replica responds", "AUTH_gone", allObjects, allContainers)
		live.Stop(daemon.AccountServer)
		r.reap("")
		live.Start(daemon.AccountServer)
		r.expect("the live replica is down", "AUTH_gone", allObjects, allContainers)

		time.Sleep(time.Hour)
		r.Do("DELETE", "/v1/AUTH_gone", "")
		r.reap("")
		r.update()
		r.expect("deleted again", "AUTH_gone", 0, 0)
	})
}

func TestReapsWhileOneNodeIsDown(t *testing.T) {
	withCluster(t, func(r *fixture) {
		r.update()
		r.Must("DELETE", "/v1/AUTH_gone", "")
		nodes := r.primaries(swift.Path{Account: "AUTH_gone"})
		nodes[0].Stop(daemon.AccountServer)
		for _, m := range nodes[1:] {
			r.reapOn(r.t.Context(), m, "")
		}
		nodes[0].Start(daemon.AccountServer)
		r.update()
		for _, m := range nodes[1:] {
			r.reapOn(r.t.Context(), m, "")
		}
		r.expect("after", "AUTH_gone", 0, 0)
	})
}
