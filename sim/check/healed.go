package check

import (
	"cmp"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"
	"time"

	"apus/impl/client/metaupdate"
	"apus/impl/swift"
	"apus/sim/model"
)

// Placement returns the primary devices for a hash in the named ring, such as "account",
// "container", "object" or "object-1".
type Placement func(ring string, hash swift.Hash) []model.Device

// Healing is the on-disk state of a cluster that has had time to repair itself.
type Healing struct {
	Seen   *Seen
	Place  Placement
	Hasher swift.Hasher
	// Now is the time at which the disks were read. ReclaimAge is the minimum age at which a
	// deletion may be reclaimed; an older deletion may be gone from one replica and still
	// present on another.
	Now        time.Time
	ReclaimAge time.Duration
	// Late is the maximum delay allowed for the expirer.
	Late time.Duration
	// Threshold is the shard_container_threshold of automatic sharding, or 0.
	Threshold int64
	// Reported, if not nil, reports whether an account server has accepted the given counts of a
	// container. The counts have no timestamp, so a replica that missed them can restore older ones.
	Reported func(container swift.Path, u Usage) bool
}

// Healed checks every replica of a cluster that has repaired itself, using only the disks. The
// properties are:
//
//   - "objects": every primary device of an object holds its newest state, intact and with
//     the same metadata ("missing", "stale", "differs", "damaged"), and no other device
//     holds any part of it ("handoff");
//   - "databases": the same for containers and accounts, except for the counts, which
//     Usages checks;
//   - "rows": each container replica lists exactly the live objects in its policy and, for a
//     shard, in its range; the replicas of an unsharded container have the same rows and tombstones;
//   - "shards": sharding and shrinking have finished ("retiring", "unfinished", "misplaced",
//     "large", "contexts", "unreported"), the ranges of each root replica have no gap or overlap ("cover"), agree with the
//     shards ("missing", "differs") and count the live objects ("usage");
//   - "totals": each account replica lists exactly the live containers, with their counts;
//   - "unreaped": a deleted account contains nothing;
//   - "queues": no object is misplaced, no overdue entry remains in the expirer's
//     queue, and no versioned key has a record or an intent.
//
// Swift keeps deletions for reclaim_age. A replica may reclaim an older one at any time.
func Healed(x *Healing) []Violation {
	j := &healedChecker{Healing: x, objects: map[ringKey][]*Record{}, live: map[swift.Path]map[string]*Record{}}
	j.checkObjects()
	j.checkDatabases()
	slices.SortFunc(j.found, func(a, b Violation) int {
		return cmp.Or(cmp.Compare(a.Property, b.Property), cmp.Compare(a.Kind, b.Kind), cmp.Compare(a.Path, b.Path), cmp.Compare(a.Text, b.Text))
	})
	return j.found
}

// ringKey identifies an item by its ring and hash.
type ringKey struct {
	ring string
	hash swift.Hash
}

type healedChecker struct {
	*Healing
	objects map[ringKey][]*Record
	live    map[swift.Path]map[string]*Record // by container and policy, see policyOf
	found   []Violation
}

func (j *healedChecker) fail(property, kind, name, format string, args ...any) {
	j.found = append(j.found, Violation{Property: "healed " + property, Kind: kind, Path: name, Text: fmt.Sprintf(format, args...)})
}

// reclaimable reports whether a deletion is old enough to have been reclaimed.
func (j *healedChecker) reclaimable(at swift.Timestamp) bool {
	return at.Time().Before(j.Now.Add(-j.ReclaimAge))
}

func (j *healedChecker) checkObjects() {
	for i := range j.Seen.Records {
		r := &j.Seen.Records[i]
		p := ringKey{r.Ring(), r.Hash}
		j.objects[p] = append(j.objects[p], r)
	}
	for p, records := range j.objects {
		newest := newestOf(records)
		name := path.Join(p.ring, records[0].Hash.String())
		if newest != nil && newest.Metadata["name"] != "" {
			name = newest.Metadata["name"]
		}
		j.checkReplicas(name, newest, records, j.Place(p.ring, p.hash))
		if newest != nil && !newest.Tombstone {
			j.addLive(p.ring, newest)
		}
	}
}

// Ring returns the name of the ring that places the record.
func (r *Record) Ring() string {
	dir := path.Base(path.Dir(path.Dir(path.Dir(r.Dir))))
	return strings.Replace(dir, "objects", "object", 1)
}

// checkReplicas checks every copy of an object.
func (j *healedChecker) checkReplicas(name string, newest *Record, records []*Record, primaries []model.Device) {
	on := map[model.Device]*Record{}
	for _, r := range records {
		on[r.Device] = r
		switch {
		case r.Damage != "":
			j.fail("objects", "damaged", name, "%s: %s; replicas: %s", r.Device, r.Damage, describe(records))
		case !slices.Contains(primaries, r.Device):
			j.fail("objects", "handoff", name, "%s still holds the object, which belongs on %v; %s", r.Device, primaries, describe(records))
		}
	}
	for _, d := range primaries {
		r := on[d]
		switch {
		case newest == nil || r != nil && r.Damage != "":
		case r == nil && newest.Tombstone && j.reclaimable(newest.Timestamp):
		case r == nil:
			j.fail("objects", "missing", name, "%s has no replica of the object; replicas: %s", d, describe(records))
		case r.newest() != newest.newest() || r.Timestamp != newest.Timestamp:
			if !newest.Tombstone || !j.reclaimable(newest.Timestamp.DeletedAt()) && !r.Tombstone || !j.reclaimable(newest.Timestamp) {
				j.fail("objects", "stale", name, "%s does not have the newest state: %s", d, describe(records))
			}
		case r.Tombstone != newest.Tombstone || r.MD5 != newest.MD5 || !maps.Equal(r.plainMetadata(), newest.plainMetadata()):
			j.fail("objects", "differs", name, "%s has %v, %s has %v", d, r.Metadata, newest.Device, newest.Metadata)
		}
	}
}

// plainMetadata returns the metadata without its ciphertext. That differs between replicas while a
// root secret is replaced, and if two requests have archived the same object. It also omits the
// phase and nonce of a metadata update, which differ if two proxies have aborted the same one.
func (r *Record) plainMetadata() map[string]string {
	m := maps.Clone(r.Metadata)
	maps.DeleteFunc(m, func(name, value string) bool {
		return strings.Contains(name, "-Sysmeta-Crypto-") || strings.Contains(value, cryptoMetaMarker)
	})
	delete(m, metaupdate.PhaseHeader)
	return m
}

// addLive records a live object for the listing checks, and reports a violation if it should
// have expired.
func (j *healedChecker) addLive(ring string, r *Record) {
	p, err := swift.ParsePath(r.Metadata["name"])
	if err != nil || p.Object == "" {
		j.fail("objects", "damaged", r.Metadata["name"], "%s holds a record with an invalid object name: %v", r.Device, err)
		return
	}
	if p.Account == recordAccount {
		j.fail("queues", "record", p.String(), "the record of a finished write remains; %s", describe([]*Record{r}))
		return
	}
	if p.Account == eventsAccount && p.Container == "status" { // no container lists it
		return
	}
	if over, err := swift.ParseTimestamp(r.Metadata["X-Delete-At"]); err == nil && over.Time().Add(j.Late).Before(j.Now) {
		j.fail("objects", "expired", p.String(), "the object expired at %s, %v before the check, but still exists; %s",
			r.Metadata["X-Delete-At"], j.Now.Sub(over.Time()), describe([]*Record{r}))
	}
	policy := 0
	if _, after, ok := strings.Cut(ring, "-"); ok {
		_, _ = fmt.Sscan(after, &policy) // the ring name ends in the policy index
	}
	home := policyOf(p.Parent(), policy)
	if j.live[home] == nil {
		j.live[home] = map[string]*Record{}
	}
	j.live[home][p.Object] = r
}
