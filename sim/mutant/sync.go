package mutant

// foundBySync returns a bug for the preset in which every bucket is synced to another container.
func foundBySync(name, bug, property string, edits ...Edit) Mutant {
	return Mutant{Name: name, Bug: bug, Scenario: "container-sync", Property: property, Edits: edits}
}

// containerSyncBugs returns bugs in container-sync.
func containerSyncBugs() []Mutant {
	return []Mutant{
		foundByBackend("synced-shards", "shards-keep-old-sync-target", "shards never learn a new sync target of their root, so their objects are not sent there", "copies/unsynced",
			Edit{"impl/container/syncer/shards.go", "h.Get(syncstore.ToHeader) != j.destination ||", `h.Get(syncstore.ToHeader) == "" ||`}),
		inCases("mode=budget features=mirror,swift", "deletion-synced-late", "a deletion is sent with the time of the sync, and deletes a newer object in the other cluster",
			Edit{"impl/container/syncer/row.go", "http.Header{\"X-Timestamp\": {at.Internal()}}, nil, 0)\n		return err\n",
				"http.Header{\"X-Timestamp\": {swift.TimestampOf(j.host.Clock.Now()).Internal()}}, nil, 0)\n		return err\n"}),
		short(foundBySync("unsent-row-skipped", "a row that container-sync failed to send twice is never sent again", "model/missing",
			Edit{"impl/container/syncer/container.go", "good = j.syncRow(ctx, item.Object()) && good\n", "good = j.syncRow(ctx, item.Object()) || good\n"})),
		inCases("cases=requests features=mirror,swift", "any-signature-taken", "another cluster can write without the realm and container keys",
			Edit{"impl/middleware/containersync/containersync.go", "[]byte(want)) == 1 {\n", "[]byte(want)) >= 0 {\n"}),
	}
}
