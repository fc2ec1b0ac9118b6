package health

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"path"
	"slices"
	"strconv"

	"apus/impl/host"
	"apus/impl/lib/caspaxos"
	"apus/impl/ring"
	"apus/impl/storage/voterindex"
	"apus/impl/swift"
)

// readVoters sets the memberships from a directory of ballots files. A corrupt file holds none.
func (d *DeviceStatus) readVoters(fsys host.FS, dir string, cache *voterindex.Cache) (err error) {
	var partitions []uint32
	var packed []voterindex.Group
	if cache != nil {
		packed, partitions, err = cache.Groups(fsys, dir)
	} else {
		partitions, err = voterindex.List(fsys, dir)
	}
	if err != nil {
		return err
	}
	voters, splitting, parser := map[uint32]caspaxos.Membership{}, map[uint32]caspaxos.Membership{}, &caspaxos.Parser{}
	for _, p := range partitions {
		into := voters
		for _, suffix := range []string{"", voterindex.SplitSuffix} {
			text, err := host.ReadFile(fsys, path.Join(dir, strconv.FormatUint(uint64(p), 10)+suffix), maxRecordSize)
			if errors.Is(err, fs.ErrNotExist) {
				continue
			} else if err != nil {
				return err
			}
			if m, err := parser.Parse(text, "-"); err == nil && m.Membership.Incarnation != "" { // the name matches no promise
				into[p], into = m.Membership, splitting
			}
		}
	}
	if d.Voters, d.PackedVoters = voters, packed; len(splitting) > 0 {
		d.SplittingVoters = splitting
	}
	return nil
}

// Unpack moves the packed memberships of each device to its Voters.
func (a *NodeStatus) Unpack() error {
	for name, d := range a.Devices {
		if len(d.PackedVoters) == 0 {
			continue
		}
		size := len(d.Voters)
		for _, g := range d.PackedVoters {
			size += g.Len()
		}
		all := make(map[uint32]caspaxos.Membership, size)
		for _, g := range d.PackedVoters {
			if err := g.Unpack(all); err != nil {
				return err
			}
		}
		maps.Copy(all, d.Voters)
		d.Voters, d.PackedVoters = all, nil
		a.Devices[name] = d
	}
	return nil
}

// Membership returns a device's membership in a partition. It may still be that of a lower partition power.
func (r *Ring) Membership(d *ring.Device, p uint32) caspaxos.Membership {
	voters, power := r.Disks[d.ID].Voters, r.Ring.PartPower()
	for up := 0; up <= power && len(voters) > 0; up++ {
		if m, ok := voters[p>>up]; ok && m.Power == power-up {
			return m
		}
		if m, ok := r.Disks[d.ID].SplittingVoters[p>>up]; ok && m.Power == power-up {
			return m
		}
	}
	return caspaxos.Membership{}
}

// Votes returns the memberships of a partition's primaries.
func (r *Ring) Votes(p uint32) *caspaxos.Votes {
	v := &caspaxos.Votes{Ring: r.Ring.Info().Version, Responses: map[int]caspaxos.Response{}}
	for _, d := range r.Ring.Primaries(p) {
		v.IDs = append(v.IDs, d.ID)
		if disk, responded := r.Disks[d.ID]; responded && disk.Unusable == "" {
			v.Responses[d.ID] = r.Membership(d, p).Response(caspaxos.Promise{}, caspaxos.State{}, swift.Timestamp{})
		}
	}
	slices.Sort(v.IDs)
	return v
}

// actingVotes is like Votes, but has the incumbents that still vote in the places of some primaries.
func (r *Ring) actingVotes(p uint32, voting Voting) *caspaxos.Votes {
	v := r.Votes(p)
	if voting != AllRequests {
		return v
	}
	m := caspaxos.Maintainer{IDs: v.IDs, Ring: v.Ring, Self: v.IDs[0], Address: r.Ring.Location}
	m.Send = func(id int, _ *caspaxos.Request) (caspaxos.Response, bool) {
		disk, responded := r.Disks[id]
		return r.Membership(r.Ring.Slots()[id], p).Response(caspaxos.Promise{}, caspaxos.State{}, swift.Timestamp{}), responded && disk.Unusable == ""
	}
	return m.Poll()
}

// isSound reports whether a majority of a partition's primaries respond, and all those vote in one configuration
// of the primaries. That is the usual case, in which there is nothing to report. It is much faster than actingVotes.
func (r *Ring) isSound(p uint32) bool {
	var config *caspaxos.Config
	primaries, voters := r.Ring.Primaries(p), 0
	for _, d := range primaries {
		if disk, responded := r.Disks[d.ID]; !responded || disk.Unusable != "" {
			continue
		}
		m := r.Membership(d, p)
		if config = cmp.Or(config, m.Config); !m.Joined || !m.Config.Equal(config) {
			return false
		}
		voters++
	}
	if voters < swift.Majority(len(primaries)) || len(config.Members) != len(primaries) {
		return false
	}
	return !slices.ContainsFunc(primaries, func(d *ring.Device) bool { return !config.Has(d.ID) })
}

// unsound yields the partitions whose voters need a closer look.
func (r *Ring) unsound(yield func(uint32) bool) {
	for p := range uint32(r.Ring.Partitions()) {
		if !r.isSound(p) && !yield(p) {
			return
		}
	}
}

// Survey calls query, which sets r.Disks, and removes false alarms from the result. Devices respond at different times, so voters
// that join meanwhile can look like the survivors of a lost quorum. A partition therefore needs a repair only if a second query agrees.
func (r *Ring) Survey(query func()) {
	query()
	first := r.stuckPartitions()
	if r.unconfirmed = nil; len(first) > 0 {
		query()
		r.unconfirmed = r.stuckPartitions()
		maps.DeleteFunc(r.unconfirmed, func(p uint32, _ bool) bool { return first[p] })
	}
	r.ignoreNewLinks()
}

func (r *Ring) stuckPartitions() map[uint32]bool {
	stuck := map[uint32]bool{}
	if !slices.ContainsFunc(r.Ring.Devices(), func(d *ring.Device) bool { return len(r.Disks[d.ID].Voters) > 0 }) {
		return stuck
	}
	for p := range r.unsound {
		for _, voting := range []Voting{ConditionalWrites, AllRequests} {
			if r.actingVotes(p, voting).Condition() == caspaxos.NeedsRepair {
				stuck[p] = true
			}
		}
	}
	return stuck
}

// Voting says which requests depend on the voters of a ring.
type Voting int

// Values of Voting.
const (
	NoVoting          Voting = iota
	ConditionalWrites        // only partitions that have had one have voters
	AllRequests              // those of strongly consistent policies
)

// Voting returns the requests that depend on the voters of a ring.
func (c *Cluster) Voting(r *Ring) Voting {
	switch {
	case r.Kind == Containers && c.Policies.HasStrong(), r.Kind == Objects && c.Policies.IsStrong(r.Policy):
		return AllRequests
	case r.Kind == Objects && (r.Ring.ReplicaCount() >= 3 || len(r.Ring.Devices()) == 1):
		return ConditionalWrites
	}
	return NoVoting
}

// WithoutQuorum counts the partitions that need voters or have some, and in which no quorum responds.
func (r *Ring) WithoutQuorum(voting Voting) (n int) {
	for p := range r.unsound {
		v := r.actingVotes(p, voting)
		if !v.HasQuorum() && (voting == AllRequests || v.Latest() != nil) {
			n++
		}
	}
	return n
}

// DependingOn counts the partitions whose voters still depend on a device that is no longer their primary. It leaves out
// those that only a repair can help.
func (r *Ring) DependingOn(id int, voting Voting) (n int) {
	if voting != AllRequests { // there are no incumbents
		return 0
	}
	for p := range r.unsound {
		if v := r.actingVotes(p, voting); v.DependsOn(id) && r.condition(p, v, voting) != caspaxos.NeedsRepair {
			n++
		}
	}
	return n
}

// VoterCondition returns the condition of a partition's voters.
func (r *Ring) VoterCondition(p uint32, voting Voting) caspaxos.Condition {
	return r.condition(p, r.actingVotes(p, voting), voting)
}

// condition is v.Condition, except that a partition is Unused only if it can get its first voters. That takes
// the consent of all primaries and, in a strongly consistent policy, a caspaxos.Survey of the other devices.
func (r *Ring) condition(p uint32, v *caspaxos.Votes, voting Voting) caspaxos.Condition {
	c := v.Condition()
	if r.unconfirmed[p] {
		return caspaxos.Incomplete
	} else if c != caspaxos.Unused {
		return c
	}
	asked, version := r.Ring.Primaries(p), r.Ring.Info().Version
	if voting == AllRequests {
		asked = r.Ring.Devices()
	}
	for _, d := range asked {
		switch disk := r.Disks[d.ID]; {
		case disk.Unusable != "":
			return caspaxos.Unreachable
		case disk.NewestRing > version:
			c = caspaxos.NeedsRepair
		case !slices.Contains(v.IDs, d.ID) && !r.Membership(d, p).CanResign(version):
			c = caspaxos.NeedsRepair
		}
	}
	return c
}

// VoterFindings reports the partitions in which some primary does not vote.
func (r *Ring) VoterFindings(voting Voting) (out []Finding) {
	if voting == NoVoting {
		return nil
	}
	partitions := map[FindingKind][]uint32{}
	for p := range r.unsound {
		if kind := r.voterFinding(p, voting); kind != "" {
			partitions[kind] = append(partitions[kind], p)
		}
	}
	requests := "conditional writes"
	if voting == AllRequests {
		requests = "strongly consistent requests"
	}
	const (
		repair = "Run apus repair-voters."
		wait   = "Check that the replicators or reconstructors run on all nodes, without handoffs_only, and wait for their next pass."
	)
	for _, f := range [...]Finding{
		{Kind: VotersLost, Text: "the quorum of voters is lost in %s, where " + requests + " get 503", Remedy: repair},
		{Kind: VotersUnreachable, Text: "a quorum of voters needs devices that do not respond in %s, where " + requests + " get 503", Remedy: "Restore the devices that are listed with problems."},
		{Kind: VotersRepairing, Text: "the voters of %s are being repaired, and " + requests + " get 503 until then", Remedy: wait},
		{Kind: VotersMissing, Text: "no quorum votes yet in %s, where " + requests + " can get 503", Remedy: wait},
		{Kind: VotersOutdated, Text: "the voters of %s cannot follow the ring, as after a change of the replica count, and conditional writes get 503", Remedy: repair},
		{Kind: VotersIncomplete, Text: "some primaries do not vote yet in %s, where one more failure gives " + requests + " 503",
			Remedy: wait + " Until then, replace no disk and change no ring."},
		{Kind: VotersGrowing, Text: "one primary is still the only voter in %s, and copies its data to the others", Remedy: wait},
		{Kind: VotersMoving, Text: "replicas of %s are moving, and their former primaries vote until they have arrived",
			Remedy: wait + " Until then, remove no working device from the ring."},
	} {
		if f.Partitions = partitions[f.Kind]; len(f.Partitions) > 0 {
			f.Ring, f.Text = r.Name, fmt.Sprintf(f.Text, fmt.Sprintf("%d of %d partitions", len(f.Partitions), r.Ring.Partitions()))
			out = append(out, f)
		}
	}
	return out
}

// isReconfiguring reports whether voters without a quorum are only between two configurations. A request completes
// that step by itself, and usually the devices have merely responded at different times.
func (r *Ring) isReconfiguring(p uint32, v *caspaxos.Votes) bool {
	latest := v.Latest()
	return latest != nil && latest.Epoch > 1 && (r.unconfirmed[p] || v.NextStep().Op == caspaxos.OpJoin)
}

// voterFinding returns the kind of finding for a partition, or "". A device that is down is reported by itself,
// so it counts only if no quorum is left.
func (r *Ring) voterFinding(p uint32, voting Voting) FindingKind {
	v := r.actingVotes(p, voting)
	switch c := r.condition(p, v, voting); {
	case c == caspaxos.Repairing:
		return VotersRepairing
	case c == caspaxos.NeedsRepair && v.HasQuorum():
		return VotersOutdated
	case c == caspaxos.NeedsRepair:
		return VotersLost
	case c == caspaxos.Moving:
		return VotersMoving
	case c == caspaxos.Growing && len(v.IDs) >= caspaxos.MinGroup:
		return VotersGrowing
	case c == caspaxos.Complete, c == caspaxos.Growing, voting != AllRequests && v.Condition() == caspaxos.Unused:
		return ""
	case c == caspaxos.Unreachable:
		return VotersUnreachable
	case len(v.Responses) < len(v.IDs):
		return ""
	case !v.HasQuorum() && !r.isReconfiguring(p, v):
		return VotersMissing
	}
	return VotersIncomplete
}
