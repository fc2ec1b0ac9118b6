package mutant

import "strings"

// foundBy returns a bug that the given scenario must find.
func foundBy(scenario, name, bug, property string, edits ...Edit) Mutant {
	return Mutant{Name: name, Bug: bug, Scenario: scenario, Property: property, Edits: edits}
}

// foundWith is like foundBy with options, given as name=value pairs, that make the bug likely to show.
func foundWith(scenario, hints, name, bug, property string, edits ...Edit) Mutant {
	m := foundBy(scenario, name, bug, property, edits...)
	m.Options = options(hints)
	return m
}

// options parses name=value pairs.
func options(pairs string) map[string]string {
	all := map[string]string{}
	for pair := range strings.FieldsSeq(pairs) {
		name, value, _ := strings.Cut(pair, "=")
		all[name] = value
	}
	return all
}

// inCases returns a bug that small cases with some options must find. It names no property, because
// the schedule decides which of their checks notices a bug first.
func inCases(hints, name, bug string, edits ...Edit) Mutant {
	return foundWith("cases", hints, name, bug, "", edits...)
}

// foundByAbsence returns a bug for the scenario in which nodes are down for days.
func foundByAbsence(name, bug, property string, edits ...Edit) Mutant {
	return foundBy("node-outages", name, bug, property, edits...)
}

// foundByMissed returns a bug for the scenario in which a node misses all changes of a phase.
func foundByMissed(name, bug, property string, edits ...Edit) Mutant {
	return foundBy("missed-writes", name, bug, property, edits...)
}

// repairBugs returns bugs in the repair daemons.
func repairBugs() []Mutant {
	return []Mutant{
		inCases("mode=budget consistency=eventual", "deletion-not-replicated", "a tombstone is not replicated to a replica that missed the deletion, which keeps the object",
			Edit{"impl/object/ssync/send.go", "		w.sendTombstone(c, it, o, m)\n", "\t\tw.logUnsent(it, m)\n"}),
		inCases("mode=budget consistency=eventual", "data-get-time-of-post", "a replica that missed an object gets its data with the timestamp of a later POST (#1501528)",
			Edit{"impl/object/ssync/fragment.go", "return &Content{f.DataMetadata, f.Size, b}, nil", "return &Content{f.Metadata, f.Size, b}, nil"}),
		inCases("mode=budget consistency=eventual", "differing-suffix-left", "a replicator syncs suffixes that the other device lacks, but not those that are out of date there",
			Edit{"impl/object/replicator/decide.go", "\t\tif hash == \"\" || remote[suffix] != hash {\n", "\t\tif hash == \"\" || remote[suffix] == \"\" {\n"}),
		short(foundByMissed("handoff-released-early", "a handoff's copy for a node that is down is deleted as soon as one other device has the object", "copies/removed",
			Edit{"impl/object/repair/tally.go", "n > 0 && c.devices >= n", "n > 0 && c.devices > 0"})),
		foundWith("backend", "subject=rows rings=same", "database-released-early", "a handoff's database for a node that is down is deleted as soon as one other device has the container", "copies/removed",
			Edit{"impl/db/replicator/database.go", "	need := len(results)\n", "	need := min(1, len(results))\n"}),
		foundByBackend("rows", "database-lock-removed-first", "the removal of a handoff's database deletes the pending rows of one that is created meanwhile", "copies/lost",
			Edit{"impl/db/store/lifecycle.go", "		if e.Name() != lockName {\n", "		if e.Name() != \"\" {\n"}),
		foundByBackend("rows", "refused-rows-counted-as-sent", "container rows that a replica rejected because its disk was full are not sent again", "copies/lost",
			Edit{"impl/db/replicator/peer.go", "		if !x.send(ctx, 0, \"merge_items\", items, x.info.ID) {\n			return false\n		}\n",
				"		_ = x.send(ctx, 0, \"merge_items\", items, x.info.ID)\n"}),
		// Each side sends its metadata to the other, so both directions must be broken.
		inCases("mode=budget consistency=eventual features=swift", "database-metadata-not-merged", "container metadata that a replica missed is never replicated to it (#1570118)",
			Edit{"impl/db/replicatorrpc/sync.go", "	if len(call.Metadata) > 0 {\n", "	if len(call.Metadata) > 1<<20 {\n"},
			Edit{"impl/db/replicator/peer.go", "	if len(a.metadata) == 0 || ", "	if len(a.metadata) < 1<<20 || "}),
		inCases("mode=budget consistency=eventual", "remade-container-stays-deleted", "a replica that missed the deletion and recreation of a container merges only the deletion (#1292784)",
			Edit{"impl/db/broker/identity.go", "put_timestamp = MAX(?, put_timestamp)", "put_timestamp = MAX(MIN(?, ''), put_timestamp)"}),
		foundWith("missed-writes", "features=objects operator=none mode=budget", "deleted-container-listed-again", "an account replica that missed the emptying and deletion of a container causes it to be listed again permanently", "healed totals/container",
			Edit{"impl/db/broker/container_merge.go", "\treturn mergeContainers(t, items, containerEntry.applyReplicaTo)\n", "\treturn mergeContainers(t, items, containerEntry.applyTo)\n"}),
		foundWith("backend", "subject=shards rings=same", "reaper-waits-for-all", "a deleted account is not reaped while one of its nodes is down or has missed the deletion (#1304755)", "healed objects/unreaped",
			Edit{"impl/account/reaper/account.go", "own == first && v != deleted", "own < 0 && v != deleted"}),
		short(foundWith("missed-writes", "operator=policy", "queue-row-outlives-removal", "the reconciler deletes a queue row with the row's own timestamp, and finds it again in every pass (#2028175)", "healed queues/misplaced",
			Edit{"impl/db/misplaced/misplaced.go", "\tpoppedOffset    = 2\n", "\tpoppedOffset    = 0\n"})),
		inCases("mode=budget consistency=eventual features=expiry", "end-taken-back-not-replicated", "a replica that missed an object and a POST that removed its expiry gets only the object, once the original expiry has passed (#1683689)",
			Edit{"impl/object/server.go", "c.boolHeader(swift.BackendOpenExpired) || c.boolHeader(swift.BackendReplication)}", "c.boolHeader(swift.BackendOpenExpired)}"}),
		foundByBackend("objects", "orphan-metadata-hashed", "a .meta file orphaned by a deletion is included in the suffix hash, which then never matches the other replicas (#1534276)", "suffix hashes/stale",
			Edit{"impl/storage/diskfile/ondisk.go", "			o.Tombstone = &ts[0]\n		}\n",
				"\t\t\to.Tombstone = &ts[0]\n\t\t}\n\t\tif selectMetas := byExt[ExtMeta]; len(selectMetas) > 0 {\n" +
					"\t\t\to.Meta = &selectMetas[0]\n\t\t}\n"}),
		inCases("mode=budget consistency=eventual", "content-type-not-in-hash", "a replica that missed a POST that changed the content type, but got the next POST, has the same suffix hash as the others",
			Edit{"impl/storage/diskfile/suffix_sum.go", "	if o.ContentType != nil {\n", "	if o.ContentType != nil && o.ContentType != o.Meta {\n"}),
		foundByBackend("objects", "rot-not-found", "the auditor checks only metadata, so corrupt content stays", "healed objects/damaged",
			Edit{"impl/object/auditor/scan.go", "\t\tReadBody: s.kind == all, ChunkSize", "\t\tReadBody: false, ChunkSize"}),
		foundWith("missed-writes", "operator=disk", "database-rot-not-found", "the auditor reads only the header of a database, and reports a corrupt one as healthy", "healed databases/damaged",
			Edit{"impl/db/broker/check.go", "\tif complete = size <= MaxFullCheck; complete {\n", "\tif complete = true; size < 0 {\n"}),
		inCases("mode=budget consistency=eventual", "expirer-deletes-anew", "the expirer deletes an object that has been overwritten without an expiry (#1546067)",
			Edit{"impl/object/expirer/prober.go", "	case newest.found && newest.expires*swift.TicksPerSecond == t.at.Ticks():\n", "	case newest.found:\n"},
			Edit{"impl/object/expirer/remove.go", "				\"X-If-Delete-At\": {t.at.Normal()}, ", "				"}),
		foundByMissed("strangers-vouch-for-expiry", "the expirer counts nodes that never had an object towards its majority, and deletes the object based on one stale replica", "copies/removed",
			Edit{"impl/object/expirer/prober.go", "\tif len(states) < swift.Majority(len(primaries)) {\n\t\trare.ExpiredAway.Hit()\n" +
				"\t\treturn nil, errNoMajority\n\t}\n", ""},
			Edit{"impl/object/expirer/prober.go", "\treturn states, ctx.Err()\n", "\tif len(states) < swift.Majority(len(primaries)) {\n\t\trare.ExpiredAway.Hit()\n" +
				"\t\treturn nil, errNoMajority\n\t}\n\treturn states, ctx.Err()\n"}),
		foundWith("missed-writes", "length=short features=expiry operator=none", "unmounted-counts-as-answer", "the expirer treats a node with an unmounted disk as one that does not have the object", "copies/removed",
			Edit{"impl/object/expirer/prober.go", "	if !resp.OK() && resp.Status != http.StatusNotFound {\n", "	if !resp.OK() && resp.Status != http.StatusNotFound && resp.Status != http.StatusInsufficientStorage {\n"}),
		short(foundWith("missed-writes", "features=mirror,swift operator=none", "sync-misses-posts", "container-sync does not send metadata that was later POSTed to an object (#1540884)", "model/attribute",
			Edit{"impl/container/syncer/row.go", "err = j.put(ctx, o, changed)", "_, err = changed, j.put(ctx, o, data)"})),
		short(foundByAbsence("tombstone-forgotten-early", "tombstones are reclaimed after half of reclaim_age, and a node that was down brings the objects back", "copies/removed",
			Edit{"impl/storage/diskfile/reclaim.go", "t.Time(), d.m.cfg.ReclaimAge)", "t.Time(), d.m.cfg.ReclaimAge/2)"})),
		foundByBackend("objects rings=conflicting", "handed-over-crosswise", "two nodes with different rings revert a partition to each other, and then both delete it (#1897177)", "copies/lost",
			Edit{"impl/object/replicator/handoff.go", "\tunlock, err := h.Device.LockPartition(ctx, h.Policy, h.Part, revertLockTimeout)\n", "	unlock, err := func() {}, error(nil)\n"}),
		foundByBackend("objects", "time-of-post-misread", "for an object that the reconciler has moved, the receiver misreads a POST's timestamp as newer and rejects it every time (#2007643)", "healed objects/handoff",
			Edit{"impl/object/ssync/line.go", "	return swift.NewTimestamp(ticks, n), ", "	return swift.NewTimestamp(ticks, n+base.Offset()), "},
			Edit{"impl/object/ssync/offsets.go", "	if o.Meta == o.Data || !orphaned", "	if o.Meta.Offset() == 0 || o.Meta == o.Data || !orphaned"},
			Edit{"impl/object/repair/peers.go", "	if s.Proved == nil {\n", "	if s.Proved == nil || !s.CheckOnly {\n"},
			Edit{"impl/object/ssync/updates.go", "	case http.StatusConflict:\n		return true\n", ""}),
		foundByBackend("objects", "rest-taken-for-requests", "the rest of a body that timed out is parsed as the next request (#2115991)", "copies/invented",
			Edit{"impl/object/ssync/input.go", "	in.err = err\n	return n, err\n", "	return n, err\n"},
			Edit{"impl/object/ssync/updates.go", "		return content.skip()\n", "		return nil\n"}),
		foundByBackend("objects", "old-metadata-misread", "metadata written by a Python 2 server is decoded as if Python 3 had written it (#2012531)", "copies/lost",
			Edit{"impl/storage/diskfile/metadata.go", "	py3 := strings.Contains(string(b[:min(len(b), 32)]), \"_codecs\\nencode\")\n", "	const py3 = true\n"}),
		short(foundBy("majority-down", "handoffs-deny-containers", "responses from handoffs that never had a container are counted, and it is reported as missing while two of its nodes are down", "model/missing",
			Edit{"impl/proxy/fanout/each.go", "a.result != nil && conclusive(a.result.Node.Handoff, a.result.Status, a.result.Header) {", "a.result != nil {"})),
		foundBy("majority-down", "failed-report-forgotten", "the container-updater does not retry a failed account update until the container changes", "healed totals/container",
			Edit{"impl/container/updater/updater.go", "	if !info.Unreported() {\n", "\tif known {\n\t\ts.markUpToDate(version)\n\t}\n\tif !info.Unreported() {\n"}),
		foundBy("aborted-downloads", "search-begun-anew", "a download whose node fails resumes from an object that has replaced the original", "features",
			ignoreChangedCopy,
			Edit{"impl/proxy/fanout/resume.go", "	requested := r.rangesToRequest()\n", "\trequested := r.rangesToRequest()\n\tr.g.selector = newSelector(r.g.r.Server, false, 1, 0)\n"}),
		inCases("mode=beyond consistency=eventual features=swift,expiry", "empty-container-unreported", "a container that was created while the account servers were down is not reported as long as it is empty",
			Edit{"impl/db/broker/container.go", "	return i.PutTimestamp.After(i.ReportedPutTimestamp) || ", "	return i.DeleteTimestamp.After(i.PutTimestamp) != i.ReportedDelTimestamp.After(i.ReportedPutTimestamp) || "}),
		inCases("mode=beyond consistency=eventual features=swift", "newest-by-metadata", "a replica that missed an overwrite but received a later POST is treated as the newest",
			Edit{"impl/proxy/fanout/selector.go", "return TimestampOf(h, swift.BackendDataTimestamp, swift.BackendTimestamp, \"X-Put-Timestamp\", \"X-Timestamp\")", "return TimestampOf(h, swift.BackendTimestamp, swift.BackendDataTimestamp, \"X-Put-Timestamp\", \"X-Timestamp\")"}),
		foundWith("backend", "subject=containers rings=same", "metadata-of-the-dead", "a replica that missed a container's deletion passes its old metadata to the recreated container", "model/resurrected",
			Edit{"impl/db/broker/metadata.go", "\tcleared := maps.Clone(m)\n\tmaps.DeleteFunc(cleared, func(k string, _ MetaValue) bool { return keep[strings.ToLower(k)] })\n\tfor k := range cleared {\n\t\tcleared.Set(k, \"\", at)\n\t}\n\tif m.merge(cleared) {\n",
				"\tbefore := len(m)\n\tmaps.DeleteFunc(m, func(k string, v MetaValue) bool { return !keep[strings.ToLower(k)] && v.Timestamp < at.Internal() })\n\tif len(m) < before {\n"},
		),
	}
}
