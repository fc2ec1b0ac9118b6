package general

import (
	"context"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"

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
	stored map[string]storedObject // by name; no entry if a write has failed
	writes int
}

// storedObject is what a GET must return that follows no symlink and no manifest.
type storedObject struct {
	deleted bool
	content string
	header  harness.Header // without those that a POST may or may not have changed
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
	t.stored = map[string]storedObject{}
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
	method, object := http.MethodPut, t.drawObject(rng)
	if old, known := t.stored[name]; known && !old.deleted && rng.IntN(2) == 0 {
		method, object = http.MethodDelete, storedObject{deleted: true}
	}
	status, _, err := t.client.Do(ctx, method, name, object.content, object.header)
	if t.stored[name] = object; err != nil || status/100 != 2 && (status != http.StatusNotFound || !object.deleted) {
		delete(t.stored, name)
	}
	if rng.IntN(2) > 0 || object.deleted {
		return
	}
	changes := t.attributes("posted")
	status, _, _ = t.client.Do(ctx, http.MethodPost, name, "", changes) // the replicas must agree either way
	delete(object.header, "X-Delete-At")
	delete(object.header, "X-Object-Manifest")
	for header, value := range changes {
		if object.header[header] = value; status != http.StatusAccepted {
			delete(object.header, header)
		}
	}
}

func (t *policyConflict) attributes(how string) harness.Header {
	return harness.Header{"Content-Type": fmt.Sprint("text/", how, t.writes), "X-Object-Meta-Write": fmt.Sprint(how, t.writes)}
}

// drawObject draws an object that the reconciler must move as it is, and neither follow nor change.
func (t *policyConflict) drawObject(rng *rand.Rand) storedObject {
	o := storedObject{content: strings.Repeat(fmt.Sprint("content ", t.writes), pick(rng, 1, 1, ecSegmentSize/4)), header: t.attributes("put")}
	switch rng.IntN(6) {
	case 0:
		o.content, o.header["X-Symlink-Target"] = "", conflictContainer+"/object1"
	case 1:
		o.header["X-Object-Manifest"] = conflictContainer + "/object"
	case 2:
		o.header["X-Delete-At"] = fmt.Sprint(t.endpoint.Now().Add(365 * day).Unix())
	}
	return o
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
		defer t.scheduler.SetNoise(message.Noise{OneIn: pick(rng, 2, 3, 1000), Effect: message.Fail, Seed: rng.Uint64()})()
		t.noteNoise()
		t.sweep(ctx, sweep{kind: daemon.ContainerReconciler})
	}
}

// finish fills the reconciler's queue, and lets it work while some of the container's replicas do not respond.
func (t *policyConflict) finish(ctx context.Context) error {
	rng := t.world.Stream("unavailable policy")
	noise := message.Noise{Server: daemon.ContainerServer, Method: http.MethodHead, Path: "/" + conflictContainer, OneIn: 2, Effect: message.Fail, Seed: rng.Uint64()}
	if t.client == nil || t.mode == calm || rng.IntN(3) == 0 || !t.world.Part(fmt.Sprint("the reconciler runs while ", noise)) {
		return nil
	}
	for _, kind := range []daemon.Kind{daemon.ContainerReplicator, daemon.ContainerReplicator, daemon.ContainerUpdater} {
		t.sweep(ctx, sweep{kind: kind})
	}
	defer t.scheduler.SetNoise(noise)()
	t.noteNoise()
	t.sweep(ctx, sweep{kind: daemon.ContainerReconciler})
	return nil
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
		if err := t.verifyObject(ctx, name, t.stored[name]); err != nil {
			return err
		}
	}
	return nil
}

func (t *policyConflict) verifyObject(ctx context.Context, name string, want storedObject) error {
	resp, err := t.client.Send(ctx, http.MethodGet, t.client.Account+name+"?symlink=get&multipart-manifest=get", "", nil)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	differs := func(header string) bool { return resp.Header.Get(header) != want.header[header] }
	switch t.report.Checks++; {
	case want.deleted && resp.StatusCode != http.StatusNotFound:
		t.violate("model/resurrected", name, "%s was deleted, but after the reconciler's passes a GET returns %s %.40q (%v)", name, resp.Status, body, err)
	case !want.deleted && (resp.StatusCode != http.StatusOK || string(body) != want.content):
		t.violate("model/missing", name, "%s has got %.40q, but after the reconciler's passes a GET returns %s %.40q (%v)", name, want.content, resp.Status, body, err)
	case slices.ContainsFunc(slices.Collect(maps.Keys(want.header)), differs):
		t.violate("model/attribute", name, "%s has got %v, but after the reconciler's passes a GET returns %v", name, want.header, resp.Header)
	}
	return nil
}
