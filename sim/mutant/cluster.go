package mutant

import "slices"

// clusterBugs returns bugs that need a complete cluster: replicas that must agree, account
// totals, and clients that interfere with each other.
func clusterBugs() []Mutant { return slices.Concat(usageBugs(), replicaBugs(), concurrencyBugs()) }

// withoutFaults returns a bug that must be found by the random scenario without faults.
func withoutFaults(hints, name, bug, property string, edits ...Edit) Mutant {
	return foundWith("random", "profile=calm operator=none "+hints, name, bug, property, edits...)
}

// ignoreChangedCopy lets a download resume although the failed node no longer has the file that
// it was sending. That check also stops most downloads of an object that was overwritten.
var ignoreChangedCopy = Edit{"impl/proxy/fanout/corrupt.go", "\tif !corrupt {\n", "\tif !corrupt || c.id != \"\" {\n"}

// usageBugs returns bugs that cause wrong usage totals or stale account listings.
func usageBugs() []Mutant {
	return []Mutant{
		withoutFaults("features=objects", "replaced-bytes-stay-counted", "a container keeps counting the bytes of overwritten objects", "healed rows/usage",
			Edit{"impl/db/broker/schema.go", "	SET object_count = object_count - (1 - old.deleted), bytes_used = bytes_used - old.size\n",
				"	SET object_count = object_count - (1 - old.deleted)\n"}),
		{
			Name: "accounts-not-told", Bug: "the container-updater skips containers that have changed",
			Scenario: "random", Options: options("profile=calm operator=none"), Property: "healed totals/container",
			Edits: []Edit{{"impl/container/updater/updater.go", "\treturn u.mu.upToDate[v]\n", "\treturn !u.mu.upToDate[v]\n"}},
		},
		withoutFaults("features=buckets", "removed-container-listed", "an account keeps listing a deleted container", "healed totals/container",
			Edit{"impl/db/broker/container_entry.go", "\te.deleted = timestampOrZero(value(e.del)).After(timestampOrZero(value(e.put))) && value(e.objects) == 0\n",
				"	e.deleted = value(e.objects) < 0\n"}),
	}
}

// replicaBugs returns bugs that leave replicas permanently different.
func replicaBugs() []Mutant {
	return []Mutant{
		withoutFaults("features=objects consistency=eventual", "one-container-server-told", "all object servers send a write's container update to the same container server", "copies/few",
			Edit{"impl/proxy/notify.go", "assignContainerUpdate(headers[i%replicas], containers[i/senders%len(containers)], part,",
				"assignContainerUpdate(headers[i%replicas], containers[0], part,"}),
		withoutFaults("", "offset-not-hashed", "a suffix hash does not change for a write with the same timestamp and a larger offset", "suffix hashes/stale",
			Edit{"impl/storage/diskfile/suffix_sum.go", "n.Timestamp.Internal()+n.Ext", "n.Timestamp.Normal()+n.Ext"}),
		foundBy("aborted-downloads", "leaving-client-blamed-on-node", "a proxy counts downloads aborted by clients as node errors, and error-limits the node", "nodes/blamed",
			Edit{"impl/proxy/fanout/resume.go", "\tif r.g.ctx.Err() == nil {\n\t\tr.g.f.RecordBodyError(&r.g.r, r.node, r.sw, err)\n\t}\n", "\tr.g.f.RecordBodyError(&r.g.r, r.node, r.sw, err)\n"}),
		inCases("mode=budget features=mirror,swift", "sync-signs-decoded-path", "objects whose names need percent-encoding never reach the cluster that their container is synced to",
			Edit{"impl/container/syncer/remote.go", "realms.Sign(req.Method, req.URL.RawPath,", "realms.Sign(req.Method, req.URL.Path,"}),
		foundBy("ring-rebalance", "removed-device-does-not-mark-partitions", "a partition that has just lost a replica to a device removal has another replica moved immediately", "planned/rules",
			Edit{"impl/ring/builder/gather.go", "\t\t\t\trow[part] = noDevice\n\t\t\t\tr.markMoved(part)\n", "\t\t\t\trow[part] = noDevice\n"}),
	}
}

// concurrencyBugs returns bugs that show when clients use the same name concurrently, or one
// of them is slow.
func concurrencyBugs() []Mutant {
	return []Mutant{
		foundByBackend("objects", "panic-while-resuming", "resuming a download from another node panics", "log/panic",
			Edit{"impl/proxy/fanout/resume.go", "	requested := r.rangesToRequest()\n",
				"	requested := r.rangesToRequest()\n	if r.err != nil {\n		panic(r.err)\n	}\n"}),
		foundBy("aborted-downloads", "resumed-onto-another-object", "a download resumes from an object that has since replaced the original", "features",
			ignoreChangedCopy,
			Edit{"impl/proxy/fanout/selector.go", "\tif h.resuming && !h.sameVersion(header) {\n", "\tif h.resuming && !h.sameVersion(header) && !h.object {\n"}),
		foundWith("cases", "features=large", "replaced-segment-shown",
			"part of a large object is read from an object that has replaced a segment", "model/content",
			Edit{"impl/middleware/segments/stream.go", "etag != p.Hash {\n", "etag != p.Hash && p.isEntireObject() {\n"}),
		withoutFaults("features=large", "range-leaves-out-segment", "a range that starts at a segment boundary skips that segment", "model/content",
			Edit{"impl/middleware/slo/slice.go", "		if from < to {\n", "		if from < to && (offset == 0 || offset != start) {\n"}),
	}
}
