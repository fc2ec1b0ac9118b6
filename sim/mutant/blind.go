package mutant

// blindBugs returns bugs that were written without knowledge of the simulator, and that it did
// not find at first.
func blindBugs() []Mutant {
	return []Mutant{
		foundByBackend("objects", "damage-found-by-client-unmarked", "a copy that a client read finds corrupt is quarantined, but replicators do not notice that it is missing", "suffix hashes/stale",
			Edit{"impl/storage/diskfile/quarantine.go", "\tif err := errors.Join(o.invalidate(), o.recordLoss(corrupt)); err != nil {\n",
				"\tif err := o.recordLoss(corrupt); err != nil { // putBack marks the suffix\n"}),
		foundByBackend("rows", "container-loses-rows-while-handed-over", "rows that arrive while a handoff reverts a container are deleted with its database", "copies/lost",
			Edit{"impl/db/replicator/peer.go", "return a != nil && (a.Hash == now.Hash || a.Point >= now.LastRow)",
				"return a != nil && (a.Hash == now.Hash || a.Point >= x.info.LastRow)"}),
		short(foundBy("expirer-and-reaper", "reaper-deletes-as-of-closing", "objects written after an account's deletion are newer than the reaper's tombstones, and are never reaped", "healed objects/unreaped",
			Edit{"impl/account/reaper/account.go", "a := &accountJob{pass: p, name: info.Account, at: at, slices: assignSlices(states, at.own)}",
				"a := &accountJob{pass: p, name: info.Account, deleted: info.DeleteTimestamp, at: at, slices: assignSlices(states, at.own)}"},
			Edit{"impl/account/reaper/account.go", "\tname   string\n\tat     placement\n" +
				"\tslices []bool // for each primary, whether this node reaps its containers\n\ttally  tally\n",
				"\tname    string\n\tdeleted swift.Timestamp\n\tat      placement\n" +
					"\tslices  []bool // by primary node: whether its containers are removed here\n\ttally   tally\n"},
			Edit{"impl/account/reaper/container.go", "stamp: swift.TimestampOf(a.host.Clock.Now())}",
				"stamp: a.deleted}"})),
		inCases("mode=budget consistency=eventual policy=coded code=2+2 features=swift", "first-fragment-has-the-metadata", "a GET returns the metadata of the node that responds first, which has missed a POST",
			Edit{"impl/proxy/fragments/responses.go", "if stamp := metaTimestamp(resp.Header); w.header == nil || stamp.After(metaTimestamp(w.header)) {",
				"if w.header == nil {"}),
		short(foundBy("full-disks", "account-deletion-needs-room", "accounts cannot be deleted when disks are full", "model/unavailable",
			Edit{"impl/account/account.go", "\tif errResp := s.CheckDevice(t.Device); errResp != nil {\n",
				"\tif errResp := s.CheckSpace(t.Device, ballast.Upload); errResp != nil {\n"})),
		foundByBackend("objects", "waiting-keeps-place", "an SSYNC request that times out waiting for a busy device keeps its slot, until the server accepts no more of them", "no leak",
			Edit{"impl/object/ssync.go", "\treleaseSlot, err := c.s.ssyncSlots.acquire(ctx, c.dev, int(cfg.perDevice), cfg.wait-watch.Elapsed())\n" +
				"\tif err != nil {\n\t\tunlock()\n\t\tfree()\n\t\treturn nil, err\n",
				"\treleaseSlot, err := c.s.ssyncSlots.acquire(ctx, c.dev, int(cfg.perDevice), cfg.wait-watch.Elapsed())\n" +
					"\tif err != nil {\n\t\tunlock()\n\t\treturn nil, err\n"}),
		foundByTest(s3Tests, "TestConditionalWrites/random", "vouched-seat-forgotten", "a new disk that has caught up loses its membership when the next disk is replaced, and all conditional writes fail", "contended/stuck",
			Edit{"impl/lib/caspaxos/votes.go", "\t\tif a, ok := v.Responses[id]; ok && a.Joined && a.Config.Equal(r) {\n" +
				"\t\t\tincarnation = a.Incarnation // it may have been caught up\n\t\t}\n",
				""}),
	}
}
