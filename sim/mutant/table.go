package mutant

// Packages whose tests must find planted bugs.
const apiTests, nodeTests, s3Tests = "sim/scenario/api", "sim/scenario/node", "sim/scenario/s3"

// Table returns all planted bugs.
func Table() []Mutant {
	var all []Mutant
	for _, group := range [][]Mutant{
		resurrectionBugs(),
		advisories(),
		keystoneBugs(),
		tokenAndKeyBugs(),
		bucketDecisionBugs(),
		exposureBugs(),
		encryptionBugs(),
		multipartBugs(),
		objectLockBugs(),
		availabilityBugs(), toolBugs(), sickDiskBugs(),
		leakBugs(), filterBugs(), quorumBugs(), durabilityBugs(), bodyBugs(), lostWriteBugs(), lifetimeBugs(), storageBugs(), clusterBugs(), repairBugs(), repairCostBugs(),
		containerSyncBugs(), daemonPassBugs(), votingBugs(), invariantBugs(), healthBugs(), s3Bugs(), s3LifecycleBugs(), s3ConcurrencyBugs(), ecBugs(), blindBugs(), singleCopyBugs(), shardingBugs(),
		s3VersioningBugs(), degradedClusterBugs(), partitionPowerBugs(), sharderBugs(), generalBugs(), strongBugs(),
		blockChecksumBugs(), managedBugs(), iamBugs(), eventBugs(), replicationBugs(),
		importBugs(), applyBugs(), accessBugs(), omittedChecks(),
	} {
		all = append(all, group...)
	}
	return all
}

// leakBugs returns bugs that fail to close resources.
func leakBugs() []Mutant {
	return []Mutant{
		{
			Name:     "slo-segment-left-open",
			Bug:      "a client that disconnects in the middle of a large object leaks the open segment",
			Scenario: "aborted-downloads", Property: "no leak",
			Edits: []Edit{{"impl/middleware/segments/body.go", "\treturn b.full.Close()\n", "	return nil\n"}},
		}, {
			Name:     "body-left-open-on-304",
			Bug:      "the body of an object that was not modified is not closed",
			Scenario: "aborted-downloads", Property: "no leak",
			Edits: []Edit{abandonUnless("StatusNotModified")},
		}, {
			Name:     "body-left-open-on-412",
			Bug:      "the body of an object that fails a precondition is not closed",
			Scenario: "aborted-downloads", Property: "no leak",
			Edits: []Edit{abandonUnless("StatusPreconditionFailed")},
		}, {
			Name:     "losers-left-open",
			Bug:      "the responses of the replicas that X-Newest did not choose are not closed",
			Scenario: "random", Options: options("profile=calm operator=none consistency=eventual features=swift"), Property: "no leak",
			Edits: []Edit{{
				"impl/proxy/fanout/get.go",
				"\t\tif resp != nil && i != chosen {\n\t\t\tdiscardUnused(resp)\n\t\t}\n",
				"		_, _ = i, resp\n",
			}},
		},
	}
}

// abandonUnless returns an edit that leaves the body open when a conditional request fails
// with the given status.
func abandonUnless(status string) Edit {
	const after = "		resp.Status, resp.Body = status, http.NoBody\n"
	return Edit{
		"impl/web/conditional.go",
		"		resp.Abandon()\n" + after,
		"		if status != http." + status + " {\n			resp.Abandon()\n		}\n" + after,
	}
}

// quorumBugs returns bugs by which a response is backed by too few nodes.
func quorumBugs() []Mutant {
	return append(responseSelectionBugs(), Mutant{
		Name:     "put-short-of-quorum",
		Bug:      "a PUT succeeds with one node fewer than a quorum",
		Scenario: "random", Property: "copies/few",
		Options: map[string]string{"plan": failingFsync},
		Edits: []Edit{{
			"impl/proxy/fanout/quorum.go",
			"\tout := Best(results, swift.WriteQuorum(len(results)), ",
			"\tout := Best(results, swift.WriteQuorum(len(results))-1, ",
		}, { // the assertion would end the run before a client gets the response
			"impl/proxy/fanout/invariants.go", "2*countClass(p.results, 2) >= p.n,", "p.n > 0,",
		}},
	})
}

// responseSelectionBugs returns bugs that choose the wrong response among those of the nodes.
func responseSelectionBugs() []Mutant {
	return []Mutant{
		{
			Name:     "older-than-tombstone",
			Bug:      "a read with X-Newest returns an object although a node has a newer tombstone (#1560574)",
			Scenario: "backend", Options: options("subject=objects"), Property: "copies/order",
			Edits: []Edit{
				{"impl/proxy/fanout/selector.go", "!t.Before(h.tombstone) && (at < 0", "(at < 0"},
				{"impl/proxy/fanout/selector.go", "	if sourceTimestamp(header).Before(h.tombstone) {\n		rare.SourceDeleted.Hit()\n		return ignore\n	}\n", ""},
			},
		}, {
			Name:     "tombstone-not-believed",
			Bug:      "a read treats the first tombstone as a copy that is still missing after a rebalance, and returns the deleted object",
			Scenario: "backend", Options: options("subject=objects"), Property: "copies/order",
			Edits: []Edit{{"impl/proxy/fanout/selector.go", "\tif h.suppress > 0 && isMiss(status) && stamp.IsZero() {\n", "\tif h.suppress > 0 && isMiss(status) {\n"}},
		}, {
			Name:     "handoff-404-counts",
			Bug:      "handoffs that never had the object outvote primaries that do not respond (#1833612)",
			Scenario: "random", Options: withPlan(silentPrimaries, "consistency=eventual features=swift code=2+4"), Property: "copies/order",
			Edits: []Edit{{
				"impl/proxy/fanout/selector.go",
				"\tif node.Handoff && (status >= 500 || isMiss(status)) && stamp.IsZero() {\n",
				"	if node.Handoff && status >= 500 && stamp.IsZero() {\n",
			}},
		}, {
			Name:     "post-asks-no-handoffs",
			Bug:      "a POST gets 404 when two primaries missed the object, although a third and a handoff have it (#2119675)",
			Scenario: "cases", Options: options("mode=beyond consistency=eventual features=swift,expiry"),
			Edits: []Edit{
				{"impl/proxy/fanout/post.go", "	if found > 0 && found < quorum {\n", "	if found < 0 {\n"},
				{"impl/proxy/fanout/post.go", "(found > 0 || r.stored.Load())", "r.stored.Load()"},
			},
		}, {
			Name:     "full-disks-not-read",
			Bug:      "a read asks the handoffs before a primary whose disk is full",
			Scenario: "random", Options: withPlan(fullDisks, "consistency=eventual features=swift"), Property: "disks/shunned",
			Edits: []Edit{
				{"impl/proxy/fanout/limiter.go", "	if method == http.MethodGet || method == http.MethodHead {\n", "	if method != http.MethodHead {\n"},
				{"impl/proxy/fanout/nodes.go", "needed && i >= 0 && len(n.mu.first) == 0 {", "needed && i >= 0 && len(n.mu.first) == 0 && !isRead(n.Method) {"},
			},
		},
	}
}

// withPlan returns the options of a run with a fault plan, in which the operator has no task.
func withPlan(plan, hints string) map[string]string {
	all := options("operator=none " + hints)
	all["plan"] = plan
	return all
}

// fullDisks is a fault plan beyond the fault budget: most nodes cannot write.
const fullDisks = `at 8s for 30s disk-full node1/d1
at 8s for 30s disk-full node2/d1
at 8s for 30s disk-full node3/d1
`

// silentPrimaries is a fault plan beyond the fault budget. Of seven nodes, it leaves two. For some objects no primary
// responds, but handoffs do.
const silentPrimaries = `at 8s for 30s kill node1/object
at 8s for 30s kill node2/object
at 8s for 30s kill node3/object
at 8s for 30s kill node4/object
at 8s for 30s kill node5/object
`

// failingFsync is a fault plan beyond the fault budget. Within the budget a quorum of nodes
// always works, so the bug would not show.
const failingFsync = `at 2s for 37s disk-eio node1/d1 op=fsync
at 2s for 37s disk-eio node2/d1 op=fsync
at 2s for 37s disk-eio node3/d1 op=fsync
`

// durabilityBugs returns bugs that acknowledge writes before they are durable.
func durabilityBugs() []Mutant {
	return []Mutant{
		{
			Name:     "file-not-synced",
			Bug:      "an object's file is renamed into place without an fsync",
			Scenario: "backend", Options: map[string]string{"subject": "objects"}, Property: "copies/quarantined",
			Edits: []Edit{{"impl/storage/diskfile/commit.go", "concurrently(w.invalidation.sync, w.file.Sync)", "w.invalidation.sync()"}},
		}, {
			Name:     "directory-not-synced",
			Bug:      "the directory of a new object is not fsynced",
			Scenario: "backend", Options: map[string]string{"subject": "objects"}, Property: "copies/lost",
			Edits: []Edit{{
				"impl/storage/diskfile/dirs.go",
				"for at := dir; len(at) >= len(d.Path);",
				"for at := path.Dir(dir); len(at) >= len(d.Path);",
			}},
		}, {
			Name:     "named-before-written",
			Bug:      "an object's file is renamed into place before its fsync",
			Scenario: "backend", Options: map[string]string{"subject": "objects"}, Property: "copies/quarantined",
			Edits: []Edit{
				{"impl/storage/diskfile/commit.go", "w.useLog(); !w.logged {\n", "w.useLog(); false {\n"},
				{"impl/storage/diskfile/commit.go", "		w.done = true\n		err = w.file.Close()\n", "		_ = w.syncContent()\n		w.done = true\n		err = w.file.Close()\n"},
			},
		}, {
			Name:     "log-not-synced",
			Bug:      "the write-ahead log is written but not fsynced",
			Scenario: "backend", Options: map[string]string{"subject": "rows"}, Property: "copies/lost",
			Edits: []Edit{{"impl/storage/redolog/segment.go", "		err = s.file.Sync()\n", "		err = nil\n"}},
		}, {
			Name:     "log-dropped-unsettled",
			Bug:      "the write-ahead log is truncated before the writes that it records are on disk",
			Scenario: "crash-points", Property: "object-node/order",
			Edits: []Edit{{"impl/storage/redolog/checkpoint.go", "{ return s.file.SyncAll() }", "{ return nil }"}},
		}, {
			Name:     "log-not-done-again",
			Bug:      "the write-ahead log is not replayed after a power cut",
			Scenario: "backend", Options: map[string]string{"subject": "objects"}, Property: "copies/quarantined",
			Edits: []Edit{{"impl/storage/diskfile/redo.go", "\tr, err := parseRecord(record)\n", "\tif len(record) > 0 {\n\t\treturn \"\", nil\n\t}\n\tr, err := parseRecord(record)\n"}},
		},
	}
}

// bodyBugs returns bugs that deliver a wrong body as if it were correct.
func bodyBugs() []Mutant {
	return []Mutant{
		{
			Name:     "short-body-complete",
			Bug:      "a body that is truncated at a storage node appears complete to the client",
			Scenario: "backend", Property: "model/content",
			Options: map[string]string{"subject": "objects"},
			Edits: []Edit{
				{
					"impl/proxy/fanout/get.go",
					"		resp.Body = g.resuming(resp, node)\n",
					"		resp.Body = g.resuming(resp, node)\n		resp.ContentLength = -1\n",
				},
				{"impl/proxy/fanout/resume.go", "	if err != nil {\n		r.fail(err)\n	}\n", "	if err != nil {\n		r.ranges, r.separators = nil, nil\n		return io.EOF\n	}\n"},
			},
		}, {
			Name:     "resumed-at-wrong-offset",
			Bug:      "a download that resumes on another replica skips a byte",
			Scenario: "cases", Property: "model/content", Options: options("mode=budget features=objects cases=requests"),
			Edits: []Edit{
				{"impl/proxy/fanout/resume.go", "	requested := r.rangesToRequest()\n", "	r.ranges[0].Start++\n	requested := r.rangesToRequest()\n"},
			},
		},
	}
}

// lostWriteBugs returns bugs that lose a write to an older one, or because a server is down.
func lostWriteBugs() []Mutant {
	return []Mutant{
		{
			Name:     "older-overwrites-newer",
			Bug:      "a PUT replaces an object that has a newer timestamp",
			Scenario: "backend", Options: map[string]string{"subject": "objects"}, Property: "model/status",
			Edits: []Edit{
				{"impl/object/put.go", "c.promised == nil && !old.time.Before(c.time):", "false:"},
				{
					"impl/storage/diskfile/commit.go",
					"	if n := have.newest(); n != nil && ",
					"	if n := have.newest(); n != nil && w.ext != ExtData && ",
				},
				{
					"impl/storage/diskfile/commit.go",
					"	w.obj.cleanup(files)\n",
					"		for _, f := range files[:len(files)-1] {\n			if w.ext != ExtData {\n				break\n			}\n" +
						"			_ = w.obj.dev.fs.Remove(path.Join(w.obj.Dir, f))\n		}\n		w.obj.cleanup(files[len(files)-1:])\n",
				},
			},
		}, {
			Name:     "listing-row-dropped",
			Bug:      "an object server drops an update that a container server did not accept",
			Scenario: "random", Options: withPlan(isolatedNodes, "consistency=eventual features=objects"), Property: "healed queues/dropped",
			Edits: []Edit{{
				"impl/object/update.go",
				"\tif u.hasServer() && u.trySend(ctx) {\n",
				"\tif u.hasServer() {\n\t\tu.trySend(ctx)\n",
			}},
		},
	}
}

// lifetimeBugs returns bugs that keep objects too long, or lose old versions.
func lifetimeBugs() []Mutant {
	return []Mutant{
		{
			Name:     "expired-shown",
			Bug:      "an object is served for three seconds after it has expired",
			Scenario: "cases", Options: options("mode=calm features=expiry"),
			Edits: []Edit{{
				"impl/storage/diskfile/open_cached.go", "m.DeleteAt() <= opt.Now", "m.DeleteAt()+3 <= opt.Now",
			}},
		}, {
			Name:     "archived-under-one-name",
			Bug:      "an archived version overwrites the previously archived version of the object",
			Scenario: "random", Options: options("profile=calm operator=none features=archive"), Property: "model/listing",
			Edits: []Edit{{
				"impl/middleware/versionedwrites/legacy/write.go",
				"w.archivePath(archive.Prefix(w.path.Object)+at.Internal()), current,",
				"w.archivePath(archive.Prefix(w.path.Object)+at.Internal()[:4]), current,",
			}},
		},
	}
}

// isolatedNodes is a fault plan that partitions the storage nodes from each other, which
// blocks only container updates. The fault budget counts that as an impairment of several
// zones; within the budget some replica of a container gets every row immediately.
const isolatedNodes = `at 5s for 34s partition node1 <-> node2
at 5s for 34s partition node1 <-> node3
at 5s for 34s partition node1 <-> node4
at 5s for 34s partition node2 <-> node3
at 5s for 34s partition node2 <-> node4
at 5s for 34s partition node3 <-> node4
`

// foundByTest returns a bug that a Go test must find.
func foundByTest(pkg, test, name, bug, property string, edits ...Edit) Mutant {
	return Mutant{Name: name, Bug: bug, Package: pkg, Test: test, Property: property, Edits: edits}
}
