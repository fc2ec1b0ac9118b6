package mutant

// strongBugs returns bugs in strongly consistent policies.
func strongBugs() []Mutant {
	return []Mutant{
		foundBy("continuous", "strong-handoffs-count", "a handoff counts towards the quorum of a write", "strong/linearizable",
			Edit{"impl/proxy/strong_object.go", "		if !c.isOrdered() {", "		if len(fanout.Votes(results)) >= 2 {\n			return true\n		}\n		if !c.isOrdered() {"}),
		inCases("mode=beyond consistency=strong features=listings", "strong-no-write-back", "a read returns a write that only a minority has, without writing it back",
			Edit{"impl/proxy/fanout/strong.go", "	return s.inAnyRound(current, state, quorum.Stable)\n", "	return true\n"}),
		foundWith("general", "length=short operator=disk mode=beyond consistency=strong features=listings", "strong-emptied-disk-votes", "an emptied disk votes as if nothing had been written", "strong/linearizable",
			Edit{"impl/lib/quorum/quorum.go", "if v.Config == first.Config && matches(v) {", "if (v.Config == first.Config || v.Config == \"\") && matches(v) {"},
			Edit{"impl/lib/quorum/quorum.go", "range votes[i:] {", "range votes[i-i:] {"}),
		foundBy("continuous", "strong-listing-ignores-tombstones", "a listing shows a deleted object that one replica still has", "strong/linearizable",
			Edit{"impl/db/merge/union.go", "deletedAt.After(row.Data) {", "deletedAt.IsZero() {"}),
		inCases("mode=calm consistency=skewed features=listings", "strong-no-restamping", "a write through a proxy whose clock is behind is acknowledged and dropped",
			Edit{"impl/lib/quorum/quorum.go", "max(now.Ticks(), newest.Ticks()+Margin)", "now.Ticks()"}),
		inCases("mode=beyond consistency=strong features=listings", "strong-row-unconfirmed", "a write is acknowledged although only one container replica has its row",
			Edit{"impl/proxy/strong_object.go", "c.unlisted() || quorum.RowIsStable(rows) {", "c.unlisted() || len(rows) >= 0 {"}),
		foundBy("continuous", "strong-rows-not-written-back", "a listing shows a row that only a minority has, and a later one does not", "strong/linearizable",
			Edit{"impl/proxy/strong_container.go", "l.voted, l.differ = nil, false; !differ {", "l.voted, l.differ = nil, false; !differ || len(voted) > 0 {"}),
		inCases("mode=calm consistency=strong policy=coded features=conditions", "coded-commit-skips-promise", "a node checks its promise when it stores a fragment, but not when it makes it durable",
			Edit{"impl/storage/diskfile/commit.go", "	if w.Promise != nil {", "	if w.Promise != nil && !name.Durable {"}),
		inCases("mode=calm consistency=strong policy=coded features=objects", "coded-read-decodes-later-write", "a read returns the bytes of a later write under the ETag that the voters chose",
			Edit{"impl/proxy/fragments/strong.go", "	found.only = found.writeAt(fanout.TimestampOf(fragment, swift.BackendDataTimestamp))\n	found.only.durable, found.only.etag = true, fragment.Get(metaETag)\n",
				"	found.deleted = fanout.TimestampOf(fragment, swift.BackendDataTimestamp)\n	found.writeAt(found.deleted).durable = true\n"}),
		inCases("cases=requests mode=beyond consistency=strong policy=coded features=swift", "coded-read-serves-fragment-metadata", "a read returns a POST that only one node has, and a later one does not",
			Edit{"impl/proxy/fragments/strong.go", "w.header = state.Header //", "w.header = w.header.Clone() //"}),
		inCases("cases=requests mode=beyond consistency=strong features=buckets,versioning", "strong-deletion-unfenced", "a write is acknowledged after the deletion of its bucket has committed, and is then deleted with it",
			Edit{"impl/bucket/fence.go", `case b.Sysmeta[fenceKey] != "":`, `case b.Sysmeta[fenceKey] == "never":`}),
		inCases("mode=calm consistency=strong features=users,versioning", "strong-settings-cached", "a proxy uses the old settings of a bucket after a change was acknowledged",
			Edit{"impl/client/info/lease.go", "e.age.Elapsed()-arrival.Elapsed(), e.renewal", "(e.age.Elapsed()-arrival.Elapsed())/100, e.renewal"}),
		inCases("mode=calm consistency=strong features=versioning,conditions", "record-replaced-blindly", "a write to a versioned key commits although another has committed since it read the key",
			Edit{"impl/versioning/record/record.go", "		req.Header.Set(swift.BackendIfWritten, base.at.Internal())\n", ""}),
		foundBy("continuous", "record-left-unfinished", "a write to a versioned key does not first finish the one before it", "strong/linearizable",
			Edit{"impl/versioning/record/transaction.go", "applied || err != nil {", "applied || err == nil {"}),
		inCases("mode=calm consistency=strong features=versioning,suspension", "overtaken-upload-keeps-id", "an upload that another write has overtaken is acknowledged, but is not current",
			Edit{"impl/versioning/decision/rules.go", " && p.Staged.ID.After(p.cur.Modified) {", " {"}),
	}
}
