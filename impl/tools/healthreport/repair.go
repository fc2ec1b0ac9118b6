package healthreport

import (
	"bytes"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"apus/impl/client/backend"
	"apus/impl/host"
	"apus/impl/lib/caspaxos"
	"apus/impl/ring"
	"apus/impl/storage/health"
	"apus/impl/swift"
)

// repair repairs the voters of one ring. Package caspaxos explains the steps.
type repair struct {
	repairOptions
	host    *host.Host
	out     io.Writer
	client  *backend.Client
	status  health.Ring
	voting  health.Voting
	pending []uint32            // partitions that are left to the replicators
	refused map[string][]uint32 // partitions, by reason
}

func (r *repair) run(ctx context.Context) {
	r.client, r.refused = backend.New(r.host.NodeNet(), backend.Config{ConnTimeout: connTimeout, NodeTimeout: nodeTimeout}), map[string][]uint32{}
	defer r.client.Close()
	queryRingUncached(ctx, r.host, &r.status)
	var chosen []uint32
	for p := range uint32(r.status.Ring.Partitions()) {
		if r.wants(p) {
			chosen = append(chosen, p)
		} else if r.status.VoterCondition(p, r.voting) == caspaxos.Repairing {
			r.pending = append(r.pending, p)
		}
	}
	r.print("already repairing", r.pending, "")
	if !r.dryRun {
		r.releaseFormerVoters(ctx, chosen)
	}
	chosen = r.whereSafe(chosen, func(uint32) error { return nil })
	effects := r.effects(chosen)
	if r.dryRun {
		r.print("would repair", chosen, effects)
	} else {
		chosen = r.begin(ctx, chosen)
		r.print("repairing", chosen, effects)
	}
	r.pending = append(r.pending, chosen...)
	for _, reason := range slices.Sorted(maps.Keys(r.refused)) {
		r.print("refusing to repair", r.refused[reason], reason)
	}
}

// effects describes what clients will notice of the repair of some partitions.
func (r *repair) effects(partitions []uint32) string {
	var sentences []string
	served, lost := 0, false
	for _, p := range partitions {
		votes := r.status.Votes(p)
		if _, seamless := votes.Resize(); votes.HasQuorum() && (r.forced() || !seamless) {
			served++
		}
		lost = lost || !votes.HasQuorum() && r.status.NewestEpoch(p) > 0
	}
	if served > 0 && r.voting == health.AllRequests {
		sentences = append(sentences, fmt.Sprintf("Strongly consistent requests work in %d of them, and get 503 during the repair.", served))
	}
	if lost {
		sentences = append(sentences, "If disks were emptied, a write that only they had is gone, and its object will read as it was before.")
	}
	return strings.Join(sentences, " ")
}

// forced reports whether the options replace voters that work.
func (r *repair) forced() bool { return r.all || len(r.partitions) > 0 }

// wants reports whether a partition is to be repaired, or may be so once all its primaries report.
func (r *repair) wants(p uint32) bool {
	switch {
	case len(r.partitions) > 0:
		return slices.Contains(r.partitions, uint(p))
	case r.all:
		return r.voting == health.AllRequests || r.status.NewestEpoch(p) > 0
	}
	c := r.status.VoterCondition(p, r.voting)
	return c == caspaxos.NeedsRepair || c == caspaxos.Unreachable
}

// whereSafe calls do for the partitions that may be repaired, and returns those for which it succeeds.
func (r *repair) whereSafe(partitions []uint32, do func(p uint32) error) (done []uint32) {
	ringErr := r.status.CheckRepairable()
	for _, p := range partitions {
		err := ringErr
		if err == nil {
			err = r.status.CheckDrained(p)
		}
		if err == nil && !r.removedAreGone {
			err = r.status.CheckVotersInRing(p)
		}
		if err == nil {
			err = do(p)
		}
		if err != nil {
			r.refused[err.Error()] = append(r.refused[err.Error()], p)
		} else {
			done = append(done, p)
		}
	}
	return done
}

// begin begins the repair of some partitions, and returns those for which it has done so.
func (r *repair) begin(ctx context.Context, partitions []uint32) []uint32 {
	if len(partitions) == 0 {
		return nil
	}
	inherited, epochs := map[uint32]caspaxos.Request{}, map[uint32]int64{}
	partitions = r.whereSafe(partitions, func(p uint32) (err error) {
		epochs[p] = r.status.NewestEpoch(p)
		inherited[p], err = r.resetFormerVoters(ctx, p)
		return err
	})
	// A former voter may have acknowledged a write until it was reset. And devices respond at different times, so
	// a configuration that was created meanwhile can appear to have no quorum.
	queryRingUncached(ctx, r.host, &r.status)
	return r.whereSafe(partitions, func(p uint32) error {
		if !r.wants(p) {
			return nil
		}
		votes := r.status.Votes(p)
		if step, ok := votes.Resize(); ok && !r.forced() {
			return r.sendAll(ctx, p, step.To, caspaxos.Request{Op: step.Op, Config: &step.Config})
		}
		req, config := inherited[p], caspaxos.RepairConfig(votes.IDs, votes.Ring, max(epochs[p], r.status.NewestEpoch(p)))
		req.Op, req.Config, req.ForgetLosses = caspaxos.OpReset, &config, r.forgetLosses
		return r.sendAll(ctx, p, votes.IDs, req)
	})
}

// releaseFormerVoters lets former primaries hand off data that they keep for a vote which they can never hand over.
func (r *repair) releaseFormerVoters(ctx context.Context, partitions []uint32) {
	if r.voting != health.AllRequests || r.status.CheckRepairable() != nil {
		return
	}
	for _, p := range partitions {
		if r.status.VoterCondition(p, r.voting) == caspaxos.NeedsRepair && r.status.CheckDrained(p) != nil {
			_, _ = r.resetFormerVoters(ctx, p) // the partition is refused in any case, and the next run tries again
		}
	}
}

// resetFormerVoters ends the memberships of the devices that are not primaries. It returns a request with their promises.
func (r *repair) resetFormerVoters(ctx context.Context, p uint32) (inherited caspaxos.Request, err error) {
	for _, d := range r.status.FormerVoters(p) {
		a, err := r.send(ctx, p, d, caspaxos.Request{Op: caspaxos.OpReset})
		if err != nil {
			return inherited, err
		}
		if inherited.Promises = append(inherited.Promises, a.Promises...); a.Floor.After(inherited.Floor) {
			inherited.Floor = a.Floor
		}
	}
	return inherited, nil
}

// sendAll sends a request to one device after another, and to none after a failure.
func (r *repair) sendAll(ctx context.Context, p uint32, ids []int, req caspaxos.Request) error {
	for _, id := range ids {
		if _, err := r.send(ctx, p, r.status.Ring.Slots()[id], req); err != nil {
			return err
		}
	}
	return nil
}

// send returns an error unless the device has carried out the request.
func (r *repair) send(ctx context.Context, p uint32, d *ring.Device, req caspaxos.Request) (a caspaxos.Response, err error) {
	defer func() {
		if err != nil {
			err = fmt.Errorf("%s/%s has failed (%w); run the command again", d.Addr(), d.Device, rootCause(err))
		}
	}()
	req.Device, req.Power, req.By = d.ID, r.status.Ring.PartPower(), rand.Text()
	body, err := json.Marshal(req)
	if err != nil {
		return a, err
	}
	resp, err := r.client.Do(ctx, &backend.Request{
		Method: caspaxos.MethodVote, Addr: d.Addr(), Path: fmt.Sprintf("/%s/%d", d.Device, p), Body: bytes.NewReader(body), ContentLength: int64(len(body)),
		Header: http.Header{"User-Agent": {"apus repair-voters"}, swift.BackendStoragePolicyIndex: {strconv.Itoa(r.status.Policy)}},
	})
	if err != nil {
		return a, err
	}
	text, err := resp.ReadAll(maxResponseSize)
	switch {
	case err != nil:
	case resp.Status != http.StatusOK:
		err = fmt.Errorf("status %d", resp.Status)
	case json.Unmarshal(text, &a) != nil || !a.Done:
		err = errors.New("its voters have changed meanwhile")
	}
	return a, err
}

// poll reports whether all primaries of the pending partitions vote.
func (r *repair) poll(ctx context.Context) bool {
	if len(r.pending) > 0 {
		QueryRing(ctx, r.host, &r.status)
		r.pending = slices.DeleteFunc(r.pending, func(p uint32) bool { return r.status.VoterCondition(p, r.voting) == caspaxos.Complete })
	}
	return len(r.pending) == 0
}

func (r *repair) print(what string, partitions []uint32, note string) {
	if len(partitions) == 0 {
		return
	}
	fmt.Fprintf(r.out, "%s: %s %s: %s\n", r.status.Name, what, plural(int64(len(partitions)), "partition", "partitions"), formatList(partitions))
	if note != "" {
		fmt.Fprintf(r.out, "  %s\n", note)
	}
}
