package general

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"math"
	"net/http"
	"slices"
	"strings"

	"apus/impl/daemon"
	"apus/impl/lib/caspaxos"
	"apus/impl/ring"
	"apus/impl/swift"
	"apus/impl/tools/healthreport"
	"apus/sim/reference"
	"apus/sim/scenario/harness"
)

// voterRepair replaces the voters of all partitions while clients are writing.
type voterRepair struct {
	idle
	outage *period // nil until the task begins
}

func (*voterRepair) favours() []string { return []string{conditions} }

func (t *voterRepair) overlap(ctx context.Context, p *phase, turn int) {
	switch {
	case turn%4 == 1 && t.part(p, "turn %d: apus repair-voters --all", turn):
		if t.outage == nil {
			t.outage = &period{health: reference.Degraded, to: math.MaxInt64}
			t.outages.add(t.outage)
		}
		t.replicas.suspend()()
		_, output := t.cluster.RunTool(ctx, "proxy1", healthreport.RepairVoters, "--all", "--wait=0") // it refuses while a node is down
		if t.note("apus repair-voters --all: %s", output); strings.Contains(output, ": repairing") {
			t.world.Mark("voters are repaired")
		}
	case turn%2 == 0 && t.part(p, "turn %d: a pass of each replicator, all at once", turn):
		for _, kind := range append(t.objectRepairers(), daemon.ContainerReplicator) {
			t.sweep(ctx, sweep{kind: kind, atOnce: true})
		}
	}
}

func (t *voterRepair) finish(ctx context.Context) error {
	if t.outage != nil {
		t.updateVoters(ctx, 2)
		t.lostVoter.Store(true) // so that the repair checks them
		t.outage.to = t.world.Now()
	}
	return nil
}

// updateVoters lets the replicators give every partition all its voters. A new one needs a pass of
// the others, and another pass records it.
func (r *run) updateVoters(ctx context.Context, passes int) {
	for range passes {
		for _, kind := range r.objectRepairers() {
			r.sweep(ctx, sweep{kind: kind})
		}
		r.sweep(ctx, sweep{kind: daemon.ContainerReplicator})
	}
	r.lostVoter.Store(false)
}

// checkVoters checks that the replicators make every primary of a strong policy a voter again. Clients notice
// a missing one only at the next fault.
func (r *run) checkVoters(ctx context.Context) {
	const maxPasses = 4
	r.report.Checks++
	missing := r.missingVoter(ctx)
	for n := 0; missing != "" && n < maxPasses; n++ {
		r.updateVoters(ctx, 1)
		missing = r.missingVoter(ctx)
	}
	if r.lostVoter.Store(false); missing != "" && !r.failed() {
		r.violate("strong/voters", "", "after the repair and %d further passes, %s", maxPasses, missing)
	}
}

// missingVoter describes a primary that does not vote with all others, or returns "" if there is none.
func (r *run) missingVoter(ctx context.Context) string {
	if missing := r.missingVoterIn(ctx, "container", 0); missing != "" {
		return missing
	}
	for index, p := range r.policies {
		if !p.Strong {
			continue
		}
		if missing := r.missingVoterIn(ctx, harness.ObjectRing(index), index); missing != "" {
			return missing
		}
	}
	return ""
}

func (r *run) missingVoterIn(ctx context.Context, name string, policy int) string {
	of := r.cluster.Ring(name)
	for partition := range uint32(of.Partitions()) {
		primaries := of.Primaries(partition)
		for _, d := range primaries {
			vote, err := r.queryVoter(ctx, of, d, partition, policy)
			if err == nil && !(vote.Joined && hasAllVoters(vote.Config, primaries)) {
				err = fmt.Errorf("joined = %t, configuration %+v", vote.Joined, vote.Config)
			}
			if err != nil {
				return fmt.Sprintf("the device %d at %s does not vote with all primaries of partition %d of the ring %s: %v", d.ID, d.IP, partition, name, err)
			}
		}
	}
	return ""
}

func hasAllVoters(c *caspaxos.Config, primaries []*ring.Device) bool {
	lacks := func(d *ring.Device) bool {
		return !slices.ContainsFunc(c.Members, func(m caspaxos.Member) bool { return m.ID == d.ID && m.Incarnation != "" })
	}
	return c != nil && len(c.Members) == len(primaries) && !slices.ContainsFunc(primaries, lacks)
}

func (r *run) queryVoter(ctx context.Context, of *ring.Ring, d *ring.Device, partition uint32, policy int) (vote caspaxos.Response, err error) {
	body, err := json.Marshal(caspaxos.Request{Op: caspaxos.OpQuery, Device: d.ID, Power: of.PartPower()})
	if err != nil {
		return vote, err
	}
	req, err := http.NewRequestWithContext(ctx, caspaxos.MethodVote, fmt.Sprintf("http://%s/%s/%d", d.ReplicationAddr(), d.Device, partition), bytes.NewReader(body))
	if err != nil {
		return vote, err
	}
	req.Header.Set(swift.BackendStoragePolicyIndex, fmt.Sprint(policy))
	resp, err := harness.BackendClient(r.cluster).Do(req)
	if err != nil {
		return vote, err
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		return vote, fmt.Errorf("status %d", resp.StatusCode)
	}
	err = json.NewDecoder(resp.Body).Decode(&vote)
	return vote, err
}
