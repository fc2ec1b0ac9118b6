package backend

import (
	"encoding/json"
	"fmt"
	"net/http"
	"slices"

	"apus/impl/db/broker"
	"apus/impl/swift"
	"apus/sim/check"
	"apus/sim/scenario/harness"
)

// version describes the state of an item, so that the model's can be compared with those on the disks.
type version struct {
	at   swift.Timestamp // of the PUT or DELETE
	text string
}

const deleted = "deleted"

// compare reports the items whose newest acknowledged write no disk has. check.Healed compares the replicas with each other.
func (r *run) compare(seen *check.Seen) {
	for _, it := range r.items {
		s := it.state()
		if s.data == nil || r.failed() {
			continue
		}
		r.report.Checks++
		if it.isObject() {
			r.expect(it, "a disk", s, objectVersion(s), r.objectVersions(it, seen))
		}
		switch it.kind {
		case listedItem, rowItem:
			r.expect(it, "a container", s, rowVersion(s), rowVersions(it, seen))
		case metadataItem:
			r.expect(it, "a database", s, version{s.data.at, s.data.value}, metadataVersions(it, seen))
		case containerItem:
			_, certain := it.policy()
			r.expect(it, "a node", s, containerVersion(s.data.at, s.exists(), s.data.policy, certain), containerVersions(it, seen, certain))
			r.checkClearedMetadata(it, seen)
		}
	}
}

// expect reports a violation unless one of the versions that were found is the expected one. A deletion may have been reclaimed.
func (r *run) expect(it *item, where string, s state, want version, found []version) {
	reclaimed := !s.exists() && len(found) == 0 && r.isReclaimable(s.data)
	if slices.Contains(found, want) || reclaimed || r.failed() {
		return
	}
	property := "copies/lost"
	if slices.ContainsFunc(found, func(v version) bool { return v.at.After(want.at) }) {
		property = "copies/invented"
	}
	r.violate(property, it, "%s must have %v, but the versions are %v", where, want, slices.Compact(found))
}

func (v version) String() string { return fmt.Sprintf("{%s %s}", v.at.Internal(), v.text) }

func objectVersion(s state) version {
	if !s.exists() {
		return version{s.data.at, deleted}
	}
	return version{s.data.at, fmt.Sprint(harness.ETagOf(s.data.body), " ", s.contentType.contentType, " ", s.metadata.value)}
}

func (r *run) objectVersions(it *item, seen *check.Seen) (found []version) {
	hash := r.cluster.Hasher().Hash(it.path)
	for _, rec := range seen.Records {
		switch {
		case rec.Hash != hash:
		case rec.Tombstone:
			found = append(found, version{rec.Timestamp, deleted})
		default:
			found = append(found, version{rec.Timestamp, fmt.Sprint(rec.MD5, " ", rec.Metadata["Content-Type"], " ", rec.Metadata[objectMetadata], rec.Damage)})
		}
	}
	return found
}

func rowVersion(s state) version {
	if !s.exists() {
		return version{s.data.at, deleted}
	}
	return version{s.data.at, fmt.Sprint(harness.ETagOf(s.data.body), " ", s.contentType.contentType, " ", s.metadata.at.Internal())}
}

func rowVersions(it *item, seen *check.Seen) (found []version) {
	for _, row := range seen.Rows {
		switch {
		case row.Name != it.path.Object: // names are unique in the account
		case row.Deleted:
			found = append(found, version{row.Timestamp, deleted})
		default:
			_, _, changed, _ := (&broker.Object{CreatedAt: row.CreatedAt}).Times() // a zero timestamp is reported
			found = append(found, version{row.Timestamp, fmt.Sprint(row.ETag, " ", row.Type, " ", changed.Internal())})
		}
	}
	return found
}

func databasesOf(it *item, seen *check.Seen) []check.Database {
	return slices.DeleteFunc(slices.Clone(seen.Databases), func(d check.Database) bool {
		return d.Account != it.path.Account || d.Container != it.path.Container
	})
}

func metadataVersions(it *item, seen *check.Seen) (found []version) {
	for _, d := range databasesOf(it, seen) {
		var metadata map[string][2]string
		_ = json.Unmarshal([]byte(d.Metadata), &metadata) // it is empty until the first item is set
		if at, err := swift.ParseTimestamp(metadata[it.key][1]); err == nil {
			found = append(found, version{at, metadata[it.key][0]})
		}
	}
	return found
}

func containerVersion(at swift.Timestamp, exists bool, policy int, withPolicy bool) version {
	switch {
	case !exists:
		return version{at, deleted}
	case withPolicy:
		return version{at, fmt.Sprint(http.MethodPut, " in policy ", policy)}
	}
	return version{at, http.MethodPut}
}

func containerVersions(it *item, seen *check.Seen, withPolicy bool) (found []version) {
	for _, d := range databasesOf(it, seen) {
		if d.Delete.After(d.Put) {
			found = append(found, containerVersion(d.Delete, false, d.Policy, withPolicy))
		} else {
			found = append(found, containerVersion(d.Put, true, d.Policy, withPolicy))
		}
	}
	return found
}
