package reconcile

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"apus/impl/ring"
	"apus/impl/storage/health"
)

// Wait is the reason why a step cannot be taken yet.
type Wait string

func (w Wait) Error() string { return string(w) }

func waitf(format string, args ...any) error { return Wait(fmt.Sprintf(format, args...)) }

// maxReplicationAge is how recently every partition must have been replicated before a step.
const maxReplicationAge = 24 * time.Hour

// Cutoff returns the time after which every partition must have been replicated, for a ring that has last changed at a time.
func Cutoff(changed, now time.Time) health.UnixTime {
	return max(health.UnixTimeOf(changed), health.UnixTimeOf(now.Add(-maxReplicationAge)))
}

// Settled returns a Wait unless every replica has been where the ring says since a time, and every primary votes.
func Settled(r health.Ring, voting health.Voting, since health.UnixTime) error {
	if report := health.Evaluate(r, health.Cutoffs{Compared: since}); !report.Healthy {
		return waitf("the %s ring is not healthy: %s", r.Name, summarize(report.Problems))
	}
	return firstFailure(r.VoterFindings(voting))
}

// summarize describes the first problem, and says so if other devices have problems too. One sick disk also
// causes problems on the disks to which it replicates, so the first device need not be the one to replace.
func summarize(problems []health.Problem) string {
	deviceOf := func(p health.Problem) string { return strings.TrimSuffix(p.Node+"/"+p.Device, "/") }
	first := problems[0]
	text := deviceOf(first) + ": " + first.Reason
	if slices.ContainsFunc(problems, func(p health.Problem) bool { return deviceOf(p) != deviceOf(first) }) {
		text += `; other devices have problems too, and "apus health" lists them`
	}
	return text
}

func firstFailure(findings []health.Finding) error {
	for _, f := range findings {
		if what := "the cluster"; !f.Warning {
			if f.Ring != "" {
				what = "the " + f.Ring + " ring"
			}
			return waitf("%s is not healthy: %s. %s", what, f.Text, strings.TrimSuffix(f.Remedy, "."))
		}
	}
	return nil
}

// Emptied returns a Wait unless devices of a ring that has settled have been found without partitions since a time.
func Emptied(r health.Ring, devices []ring.Device, since health.UnixTime) error {
	for _, d := range devices {
		if record := r.Disks[d.ID].Compared; record == nil || record.SavedAt < since {
			return waitf("%s/%s has not listed its %s partitions since the last step; check that its replicator runs", d.IP, d.Device, r.Name)
		} else if n := occupied(r.Kind, record, since); n > 0 {
			return waitf("%s still holds %d %s partitions", d.IP, n, r.Name)
		}
	}
	return nil
}

// occupied counts the partitions of a device that may hold data. The directory of a database can outlive it by
// an hour, so a partition in which the replicator has found no database since a time does not count.
func occupied(kind health.Kind, record *health.Record, since health.UnixTime) (n int) {
	for _, e := range record.Entries {
		wasRead := !e.Fresh && e.At >= since && e.Fingerprint != 0 && len(e.Unknown) == 0
		if kind == health.Objects || !wasRead || e.Items > 0 {
			n++
		}
	}
	return n
}

// survivorsSettled stands in for Settled in a ring with failed devices, which cannot become healthy. It returns a
// Wait unless every other device works, and has given all its partitions to their working primaries since a time.
func survivorsSettled(r health.Ring, failed func(*ring.Device) bool, since health.UnixTime) error {
	survives := map[int]bool{}
	for _, d := range r.Ring.Devices() {
		survives[d.ID] = !failed(d)
	}
	for _, d := range r.Ring.Devices() {
		switch disk := r.Disks[d.ID]; {
		case failed(d):
		case disk.Unusable != "":
			return waitf("%s/%s cannot be used either: %s", d.IP, d.Device, disk.Unusable)
		case !hasReplicated(disk.Compared, r.Ring, survives, since):
			return waitf("%s/%s has not replicated all its partitions of the %s ring since the last step; "+
				`if data is lost for good, "apus cluster resume --force" takes the next step`, d.IP, d.Device, r.Name)
		}
	}
	return nil
}

func hasReplicated(r *health.Record, of *ring.Ring, to map[int]bool, since health.UnixTime) bool {
	if r == nil || r.SavedAt < since {
		return false
	}
	for part, e := range r.Entries {
		if int(part) >= of.Partitions() && of.Info().NextPartPower != 0 { // it holds only the links of the next partition power
			continue
		} else if e.At < since || slices.ContainsFunc(slices.Concat(e.Lacking, e.Unknown), func(id int) bool { return to[id] }) {
			return false
		}
	}
	return true
}

// Moving counts the partitions that a device still has to hand off, or to copy to a primary that lacks them.
func Moving(r health.Ring) (n int) {
	for _, d := range r.Ring.Devices() {
		if record := r.Disks[d.ID].Compared; record != nil {
			for part, e := range record.Entries {
				if int(part) < r.Ring.Partitions() && (len(e.Lacking) > 0 || !slices.Contains(r.Ring.Primaries(part), d)) {
					n++
				}
			}
		}
	}
	return n
}
