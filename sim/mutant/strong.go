package mutant

import "maps"

// strongBugs returns bugs in strongly consistent policies.
func strongBugs() []Mutant {
	one := func(name, bug, property string, options map[string]string, edits ...Edit) Mutant {
		all := map[string]string{"consistency": "strong", "features": "listings", "mode": "beyond", "operator": "none", "encryption": "off"}
		maps.Copy(all, options)
		return Mutant{Name: name, Bug: bug, Scenario: "general", Options: all, Property: property, Edits: edits}
	}
	coded := func(features, mode string) map[string]string {
		return map[string]string{"policy": "coded", "features": features, "mode": mode}
	}
	return []Mutant{
		one("strong-handoffs-count", "a handoff counts towards the quorum of a write", "model/missing", nil,
			Edit{"impl/proxy/strong_object.go", "		if c.stamped && c.req.Header[", "		if len(fanout.Votes(results)) >= 2 {\n			return true\n		}\n		if c.stamped && c.req.Header["}),
		short(one("strong-no-write-back", "a read returns a write that only a minority has, without writing it back", "strong/linearizable", nil,
			Edit{"impl/proxy/fanout/strong.go", "	return s.inAnyRound(current, state, quorum.Stable)\n", "	return true\n"})),
		one("strong-emptied-disk-votes", "an emptied disk votes as if nothing had been written", "model/listing", map[string]string{"operator": "disk"},
			Edit{"impl/lib/quorum/quorum.go", "if v.Config == first.Config && matches(v) {", "if (v.Config == first.Config || v.Config == \"\") && matches(v) {"},
			Edit{"impl/lib/quorum/quorum.go", "range votes[i:] {", "range votes[i-i:] {"}),
		one("strong-listing-ignores-tombstones", "a listing shows a deleted object that one replica still has", "model/listing", nil,
			Edit{"impl/db/merge/union.go", "deletedAt.After(row.Data) {", "deletedAt.IsZero() {"}),
		short(one("strong-no-restamping", "a write through a proxy whose clock is behind is acknowledged and dropped", "model/content", map[string]string{"consistency": "skewed", "mode": "calm"},
			Edit{"impl/lib/quorum/quorum.go", "max(now.Ticks(), newest.Ticks()+Margin)", "now.Ticks()"})),
		short(one("strong-row-unconfirmed", "a write is acknowledged although only one container replica has its row", "model/listing", nil,
			Edit{"impl/proxy/strong_object.go", "!written || quorum.RowIsStable(rows) {", "!written || len(rows) >= 0 {"})),
		short(one("strong-rows-not-written-back", "a listing shows a row that only a minority has, and a later one does not", "strong/linearizable", nil,
			Edit{"impl/proxy/strong_container.go", "l.voted, l.differ = nil, false; !differ {", "l.voted, l.differ = nil, false; !differ || len(voted) > 0 {"})),
		one("coded-commit-skips-promise", "a node checks its promise when it stores a fragment, but not when it makes it durable", "model/accepted", coded("conditions", "calm"),
			Edit{"impl/storage/diskfile/commit.go", "	if w.Promise != nil {", "	if w.Promise != nil && !name.Durable {"}),
		one("coded-read-decodes-later-write", "a read returns the bytes of a later write under the ETag that the voters chose", "model/attribute",
			map[string]string{"policy": "coded", "features": "objects", "mode": "calm", "length": "short"},
			Edit{"impl/proxy/fragments/strong.go", "	found.only = found.writeAt(fanout.TimestampOf(fragment, swift.BackendDataTimestamp))\n	found.only.durable, found.only.etag = true, fragment.Get(metaETag)\n",
				"	found.deleted = fanout.TimestampOf(fragment, swift.BackendDataTimestamp)\n	found.writeAt(found.deleted).durable = true\n"}),
		one("coded-read-serves-fragment-metadata", "a read returns a POST that only one node has, and a later one does not", "strong/linearizable", coded("listings", "beyond"),
			Edit{"impl/proxy/fragments/strong.go", "w.header = state.Header //", "w.header = w.header.Clone() //"}),
		short(one("strong-settings-cached", "a proxy uses the old settings of a bucket after a change was acknowledged", "model/accepted", map[string]string{"features": "users,versioning", "mode": "calm"},
			Edit{"impl/client/info/lease.go", "e.age.Elapsed()-arrival.Elapsed(), e.renewal", "(e.age.Elapsed()-arrival.Elapsed())/100, e.renewal"})),
	}
}
