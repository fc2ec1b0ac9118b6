package reconciler_test

import (
	"fmt"
	"testing"
	"time"

	"apus/impl/daemon"
	"apus/impl/db/misplaced"
	"apus/impl/host"
	"apus/impl/swift"
	"apus/sim/disk"
	"apus/sim/trial"
)

// Whenever the network fails, the object is not lost, and the next pass finishes the work.
func TestNetworkFailure(t *testing.T) {
	withCluster(t, func(r *fixture) {
		r.Must("PUT", container, "") // creates the account
		step := int64(3)
		if testing.Short() {
			step = 11
		}
		for i := int64(0); ; i += step {
			name := fmt.Sprint("o", i)
			r.misplace(swift.Path{Account: "AUTH_a", Container: "c", Object: name}, "text/x")
			r.replicate()
			uses := r.Proxy.BreakFrom(i, func() { r.reconcile(r.t.Context(), map[string]string{"log_level": "CRITICAL"}) })
			if len(r.copies(name, 0)) < 3 {
				r.expect(fmt.Sprintf("copies in the wrong policy after break %d", i), len(r.copies(name, 1)), 3)
			}
			r.reconcile(r.t.Context(), nil)
			for _, m := range r.Nodes { // replicate to the nodes that the pass did not reach
				m.Once(r.t.Context(), daemon.ObjectReplicator, "[object-replicator]\nbind_ip = "+m.IP+"\n", nil)
			}
			r.expect(fmt.Sprintf("copies after break %d and another pass", i), len(r.copies(name, 0)), 3)
			r.replicate() // one replica of the queue may have missed the row's removal
			r.expect(fmt.Sprintf("queue after break %d and another pass", i), r.queue(), []string{})
			if uses <= i || r.t.Failed() {
				r.t.Logf("%d uses", uses)
				return
			}
		}
	})
}

// If the queue cannot be written, a container-replicator does not consider the misplaced
// object queued.
func TestQueueWriteFails(t *testing.T) {
	withCluster(t, func(r *fixture) {
		r.Must("PUT", container, "") // creates the account
		r.misplace(swift.Path{Account: "AUTH_a", Container: "c", Object: "o"}, "text/x")
		queue := misplaced.Container(swift.TimestampOf(r.Proxy.Clock.Now()))
		hash := r.Swift.Hasher.Hash(swift.Path{Account: misplaced.Account, Container: queue})
		for _, m := range r.Nodes {
			m.Disk().SetRule("queue", disk.Rule{Path: "/**" + hash.String() + "**", Err: host.ErrIO})
		}
		r.replicate()
		refused := 0
		for _, m := range r.Nodes {
			refused += m.Disk().Fired()["queue"]
			m.Disk().ClearRule("queue")
		}
		r.expect("disk errors were injected", refused > 0, true)
		r.replicate()
		r.reconcile(r.t.Context(), nil)
		r.expect("copies in the correct policy", len(r.copies("o", 0)), 3)
		r.expect("copies in the wrong policy", len(r.copies("o", 1)), 0)
	})
}

// The tombstone that a pass leaves in the wrong policy is queued too. It must not delete the
// moved object, even while the only node that has it is down.
func TestOwnTombstone(t *testing.T) {
	withCluster(t, func(r *fixture) {
		r.Must("PUT", container, "") // creates the account
		object := swift.Path{Account: "AUTH_a", Container: "c", Object: "o"}
		at := swift.TimestampOf(r.Proxy.Clock.Now())
		queue := swift.Path{Account: misplaced.Account, Container: misplaced.Container(at), Object: "1:" + object.String()}
		put := func(p swift.Path, header ...string) {
			r.eachPrimary("container", p, func(m *trial.Machine) {
				r.expect("PUT", r.Direct(m, "container", "PUT", p, header...).Status/100, 2)
			})
		}
		put(queue.Parent(), "X-Timestamp", at.Normal())
		put(queue, "X-Timestamp", at.WithOffset(1).Internal(),
			"X-Size", "0", "X-Etag", at.WithOffset(1).Internal(), "X-Content-Type", "application/x-delete")
		var has *trial.Machine
		r.eachPrimary("object", object, func(m *trial.Machine) { has = m })
		moved := []string{"X-Timestamp", at.WithOffset(3).Internal(), "Content-Type", "text/x"}
		r.expect("PUT", r.Direct(has, "object", "PUT", object, moved...).Status, 201)
		has.Stop(daemon.ObjectServer)
		r.reconcile(r.t.Context(), nil)
		has.Start(daemon.ObjectServer)
		r.expect("queue", r.queue(), []string{})
		r.eachPrimary("object", object, func(m *trial.Machine) {
			deleted := r.Direct(m, "object", "HEAD", object).Header.Get("X-Backend-Timestamp")
			r.expect("tombstone on "+m.Name, m != has && deleted != "", false)
		})
	})
}

// A row that was queued again is newer than later writes of its object, whose own rows then never appear in the queue.
func TestRequeuedRowCoversLaterWrite(t *testing.T) {
	withCluster(t, func(r *fixture) {
		r.Must("PUT", container, "")
		object := swift.Path{Account: "AUTH_a", Container: "c", Object: "o"}
		first := swift.TimestampOf(r.Proxy.Clock.Now())
		time.Sleep(time.Second)
		r.misplace(object, "text/later")
		time.Sleep(time.Second)
		queue := swift.Path{Account: misplaced.Account, Container: misplaced.Container(first), Object: "1:" + object.String()}
		r.eachPrimary("container", queue, func(m *trial.Machine) {
			r.expect("PUT", r.Direct(m, "container", "PUT", queue.Parent(), "X-Timestamp", first.Normal()).Status/100, 2)
			r.expect("PUT", r.Direct(m, "container", "PUT", queue, "X-Timestamp", swift.TimestampOf(r.Proxy.Clock.Now()).Normal(),
				"X-Size", "0", "X-Etag", first.Normal(), "X-Content-Type", "application/x-put").Status/100, 2)
		})
		r.eachPrimary("object", object, func(m *trial.Machine) { // the first write has been moved already
			r.expect("PUT", r.Direct(m, "object", "PUT", object, "X-Timestamp", first.WithOffset(3).Internal(), "Content-Type", "text/first").Status, 201)
		})
		r.reconcile(r.t.Context(), nil)
		r.expect("type", r.Must("HEAD", container+"/o", "").Header.Get("Content-Type"), "text/later")
		r.expect("misplaced copies", len(r.copies("o", 1)), 0)
	})
}
