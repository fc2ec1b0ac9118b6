package general

import (
	"context"
	"fmt"
	"maps"
	"net/http"
	"slices"

	"apus/impl/daemon"
	"apus/impl/swift"
	"apus/sim/cluster"
	"apus/sim/message"
	"apus/sim/scenario/harness"
)

// policyConflict writes to a container of which a node has an older replica in another storage
// policy. That policy wins, and the reconciler must move every object to it.
type policyConflict struct {
	idle
	client *harness.Client
	stored map[string]string // by name, the content or "" after a deletion; no entry if a write has failed
	writes int
}

const conflictContainer = "conflict"

func (t *policyConflict) begin(ctx context.Context, p *phase) (err error) {
	if !t.part(p, "the operator's task: a container has replicas in two storage policies") {
		return nil
	}
	if t.client, err = harness.Dial(ctx, t.cluster, 0); err != nil {
		return err
	}
	rng, container := t.world.Stream("policy conflict"), swift.Path{Account: cluster.Account, Container: conflictContainer}
	winner, earlier := rng.IntN(2), swift.TimestampOf(t.endpoint.Now())
	if _, err := t.client.Expect(ctx, http.StatusCreated, http.MethodPut, "/"+conflictContainer, "", harness.Header{"X-Storage-Policy": t.policies[1-winner].Name}); err != nil {
		return err
	}
	t.stored = map[string]string{}
	for range 3 {
		t.write(ctx)
	}
	if rng.IntN(2) == 0 { // the replicators then take the rows for well placed
		t.sweep(ctx, sweep{kind: daemon.ContainerReplicator})
	}
	ring := t.cluster.Ring("container")
	partition := ring.Partition(t.cluster.Hasher().Hash(container))
	for d := range ring.Handoffs(partition) {
		url := fmt.Sprintf("http://%s:%d/%s/%d%s", d.IP, d.Port, d.Device, partition, container)
		return harness.BackendRequest(ctx, t.cluster, http.MethodPut, url, harness.PolicyHeader(winner, earlier))
	}
	return nil
}

// write uploads, overwrites or deletes one of a few objects, and may change its metadata.
func (t *policyConflict) write(ctx context.Context) {
	t.writes++
	rng := t.world.Stream(fmt.Sprint("policy conflict, write ", t.writes))
	name := fmt.Sprintf("/%s/object%d", conflictContainer, pick(rng, t.writes, 1+rng.IntN(t.writes)))
	method, content := http.MethodPut, fmt.Sprint("content ", t.writes)
	if t.stored[name] != "" && rng.IntN(2) == 0 {
		method, content = http.MethodDelete, ""
	}
	status, _, err := t.client.Do(ctx, method, name, content, nil)
	if t.stored[name] = content; err != nil || status/100 != 2 && (status != http.StatusNotFound || content != "") {
		delete(t.stored, name)
	}
	if rng.IntN(2) == 0 {
		_, _, _ = t.client.Do(ctx, http.MethodPost, name, "", harness.Header{"X-Object-Meta-Changed": "yes"}) // the replicas must agree either way
	}
}

func (t *policyConflict) overlap(ctx context.Context, p *phase, turn int) {
	if t.client == nil || !t.part(p, "turn %d: writes to the container with two storage policies", turn) {
		return
	}
	t.write(ctx)
	t.write(ctx)
	if rng := t.world.Stream(fmt.Sprint("policy conflict ", turn)); turn%2 == 1 && t.mode != calm {
		t.sweep(ctx, sweep{kind: daemon.ContainerReplicator, first: turn})
		t.sweep(ctx, sweep{kind: daemon.ContainerUpdater})
		defer t.injector.SetNoise(message.Noise{OneIn: pick(rng, 2, 3, 1000), Effect: message.Fail, Seed: rng.Uint64()})()
		t.noteNoise()
		t.sweep(ctx, sweep{kind: daemon.ContainerReconciler})
	}
}

// verify reads the objects back. Tokens may have expired meanwhile.
func (t *policyConflict) verify(ctx context.Context) (err error) {
	if t.client == nil {
		return nil
	}
	if t.client, err = harness.Dial(ctx, t.cluster, 0); err != nil {
		return err
	}
	for _, name := range slices.Sorted(maps.Keys(t.stored)) {
		status, body, err := t.client.Do(ctx, http.MethodGet, name, "", nil)
		switch t.report.Checks++; {
		case t.stored[name] == "" && status != http.StatusNotFound:
			t.violate("model/resurrected", name, "%s was deleted, but after the reconciler's passes a GET returns %d %.40q (%v)", name, status, body, err)
		case t.stored[name] != "" && string(body) != t.stored[name]:
			t.violate("model/missing", name, "%s has got %q, but after the reconciler's passes a GET returns %d %.40q (%v)", name, t.stored[name], status, body, err)
		}
	}
	return nil
}
