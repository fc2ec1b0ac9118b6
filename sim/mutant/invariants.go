package mutant

// invariantBugs returns bugs that violate a general invariant in one place that no check
// targets specifically.
func invariantBugs() []Mutant {
	return []Mutant{
		foundWith("majority-down", "features=swift,conditions operator=none consistency=eventual length=short outages=absence", "small-put-if-none-match-overwrites", "a small PUT with If-None-Match is rejected, but is stored on a node that had missed the existing object", "copies/order",
			Edit{"impl/proxy/fanout/put.go", "small && !r.IfNoneMatch", "small"}),
		inCases("mode=budget consistency=eventual features=copies,swift", "copy-reads-any-replica", "a copy reads a stale source if a node has missed the last write",
			Edit{"impl/middleware/copy/task.go", "	get.Header.Set(\"X-Newest\", \"true\")\n", ""}),
		short(foundBy("majority-down", "expirer-judges-by-a-minority", "the expirer deletes an object whose expiry was removed, because the nodes that know this are down", "copies/removed",
			Edit{"impl/object/expirer/prober.go", "if len(states) < swift.Majority(len(primaries)) {", "if len(states) == 0 {"})),
		short(foundBy("majority-down", "dark-data-without-answers", "the auditor deletes a listed object as dark data, because the container servers that list it are down", "copies/removed",
			Edit{"impl/object/auditor/darkdata.go", "		if !a.ok || a.policy != strconv", "		if !a.ok {\n			continue // the others know as much\n		}\n		if a.policy != strconv"})),
		short(foundBy("majority-down", "reconciler-judges-by-a-minority", "the reconciler moves an object out of its policy based on one container server that has a stale policy", "copies/removed",
			Edit{"impl/db/misplaced/policy.go", "	if len(all) < swift.Majority(replicas) {\n", "	if len(all) == 0 {\n"})),
		foundByTest(nodeTests, "TestSharedDatabases", "partition-lock-kept-after-timeout", "a partition stays locked after a timeout waiting for another process's lock", "beside/stuck",
			Edit{
				"impl/storage/diskfile/invalid.go",
				"	if err != nil {\n		release()\n		return nil, err\n",
				"	if err != nil {\n		if !errors.Is(err, host.ErrWouldBlock) {\n			release()\n		}\n		return nil, err\n",
			}),
		foundBy("crash-points", "redo-log-removes-segments-not-done", "of several write-ahead log segments that cannot be replayed, only the last one is kept", "object-node/order",
			Edit{"impl/storage/redolog/recover.go", "failed.err, complete = err, min(complete, i)", "failed.err, complete = err, i"}),
		short(foundBy("divergent-replicas", "adopted-policy-forgets-misplaced-rows", "objects stay in their container's previous policy after the container adopts another replica's policy", "healed rows/ghost",
			Edit{"impl/db/replicatorrpc/sync.go", "\t\tif err := x.AdoptPolicy(policy, since); err != nil {\n\t\t\treturn err\n\t\t}\n" +
				"\t\treturn x.RequeueMisplaced()\n", "		return x.AdoptPolicy(policy, since)\n"})),
		foundBy("backend-api", "large-object-size-lost-at-second-type-change", "a large object is listed with the size of its manifest after its content type was changed twice", "servers/answer",
			Edit{"impl/object/post.go", "swift.SplitSwiftBytes(f.DataMetadata[diskfile.KeyContentType])", "swift.SplitSwiftBytes(f.Metadata[diskfile.KeyContentType])"}),
		foundByBackend("shards", "reverse-listing-skips-a-shard", "a reverse listing omits the shard in which its marker lies", "model/listing",
			Edit{"impl/db/broker/page.go", "nearest, follows = \"max(upper)\", \"upper < ? AND upper <> ''\"", "includes = \"upper < ?1 AND upper <> ''\""}),
		short(foundBy("full-disks", "no-room-for-deletions", "on disks that are full up to the reserve, nothing can be deleted to free space", "model/unavailable",
			Edit{"impl/storage/diskfile/writer.go", "		defer w.Close()\n		err = w.Commit(ts, Metadata{})\n", "\t\tdefer w.Close()\n\t\tif err := o.Admit(0); err != nil {\n" +
				"\t\t\treturn wrapError(\"diskfile.Delete\", o.Dir, err)\n\t\t}\n\t\terr = w.Commit(ts, Metadata{})\n"})),
		inCases("cases=requests mode=beyond consistency=eventual features=objects", "oldest-async-update-wins", "of several pending updates for one listing entry, the oldest is sent",
			Edit{"impl/storage/diskfile/async.go", "	for _, e := range slices.Backward(entries) {\n", "	for _, e := range entries {\n"}),
		inCases("mode=budget consistency=eventual", "removed-database-headers-come-back", "removed container metadata is restored from a replica that missed the removal",
			Edit{"impl/db/broker/metadata.go", "			m[k], changed = v, true\n", "			m[k], changed = v, true\n			if v.Value == \"\" {\n				delete(m, k) // nothing to store\n			}\n"}),
	}
}
