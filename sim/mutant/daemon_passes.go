package mutant

// daemonPassBugs returns bugs that show in a single pass of a daemon, or with one server that
// proxies depend on.
func daemonPassBugs() []Mutant {
	return []Mutant{
		{
			Name: "old-versions-stay", Bug: "the account-reaper permanently leaves the old object versions of a deleted account on disk",
			Scenario: "expirer-and-reaper", Property: "healed objects/unreaped",
			Edits: []Edit{{"impl/account/reaper/account.go", "Marker: marker, AllowReserved: true}", "Marker: marker}"}},
		}, {
			Name: "sync-stuck-behind-one", Bug: "container-sync stops sending after one object that it cannot send",
			Scenario: "backend", Options: map[string]string{"subject": "sync"}, Property: "copies/unsynced",
			Edits: []Edit{{"impl/container/syncer/container.go", "good = j.syncRow(ctx, item.Object()) && good\n", "good = good && j.syncRow(ctx, item.Object())\n"}},
		}, {
			Name: "old-settings-remembered", Bug: "a request for a container during a change of its ACL makes proxies cache the old ACL",
			Scenario: "memcached", Property: "cached/shared",
			Edits: []Edit{{"impl/proxy/container.go", "\tdefer info.Changed(c.ctx, c.req, c.path)\n\t// Reads", "\t// Reads"}},
		}, {
			Name: "memcached-turn-lost", Bug: "a proxy permanently loses one of its read slots when a memcached request fails",
			Scenario: "memcached", Property: "cached/forgotten",
			Edits: []Edit{{
				"impl/client/memcache/get.go",
				"\t\tdefer func() { n.reading <- struct{}{} }()\n" +
					"\t\truntime.Gosched() // give other callers a chance to join\n" +
					"\t\treturn c.exchange(ctx, n, true, func(cn *conn) error { return get(cn, n.seal(b)) })\n",
				"		runtime.Gosched() // give other callers a chance to join\n		err := c.exchange(ctx, n, true, func(cn *conn) error { return get(cn, n.seal(b)) })\n		if err == nil {\n			n.reading <- struct{}{}\n		}\n		return err\n",
			}},
		}, {
			Name: "segments-orphaned", Bug: "a large object's manifest is deleted before its segments, which are orphaned if the client disconnects",
			Package: apiTests, Test: "TestAbortedRequests/slo faults", Property: "features",
			Edits: []Edit{
				{"impl/middleware/slo/delete.go", "	for i := range list {\n		if list[i].data == nil {\n", "\td.queue = append(d.queue, manifest)\n\tfor i := range list {\n\t\tif list[i].data == nil {\n"},
				{"impl/middleware/slo/delete.go", "\t}\n\td.queue = append(d.queue, manifest)\n}", "	}\n}"},
			},
		}, {
			Name: "size-before-unknown", Bug: "a database appears to have no pages while another process writes to it",
			Package: nodeTests, Test: "TestSharedDatabases", Property: "beside/status",
			Edits: []Edit{{"impl/db/sqlitevfs/journal.go", "	j.size = number(sizeFrom) * j.pageSize\n", ""}},
		},
	}
}
