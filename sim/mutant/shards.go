package mutant

// shardingBugs returns bugs in the handling of sharded containers.
func shardingBugs() []Mutant {
	return []Mutant{
		foundWith("general", "operator=sharding length=short mode=calm consistency=eventual features=listings",
			"sharded-updates-go-to-root", "the updates of a sharded container pile up in its root", "shards/routing",
			Edit{"impl/proxy/updating.go", "	if !isSharded(container.ShardingState) {\n", "	if container != nil {\n"}),
		foundByBackend("shards", "sharded-root-rows-not-listed", "writes whose rows are in the root of a sharded container do not show in listings", "model/listing",
			Edit{"impl/proxy/shards.go", "			for _, page := range pages[i] {\n", "			for _, page := range pages[i] {\n				if name == root && len(page.Runs) == 1 {\n					page.Runs = nil\n				}\n"}),
		foundByBackend("shards", "sharded-root-rows-are-dark-data", "the dark data watcher deletes objects whose rows are in the root", "copies/removed",
			Edit{"impl/object/auditor/darkdata.go", "	if _, v := query(\"object\", \"listing\"); v != unlisted {\n		return nil, v\n	}\n", ""}),
		foundByBackend("shards", "sharded-tombstones-reclaimed", "a deleted object is listed again because its tombstone is reclaimed before it meets the row", "copies/lost",
			Edit{"impl/db/broker/lifecycle.go", "keepsTombstones(); err != nil || keep {", "keepsTombstones(); err != nil && keep {"}),
		foundByBackend("shards", "sharded-container-deleted-with-objects", "a container is deleted although its shards have objects", "model/status",
			Edit{"impl/proxy/shards.go", "	case string(body) != \"[]\":\n		return web.NewResponse(http.StatusConflict)\n", "	case string(body) != \"[]\":\n"}),
		foundByBackend("shards", "sharded-container-not-reaped", "the objects in the shards of a deleted account are not reaped", "healed objects/unreaped",
			Edit{"impl/account/reaper/container.go", "		complete = c.emptyShards(ctx, containers, root) && complete\n", ""}),
		foundByBackend("shards", "sharder-root-reclaimed-first", "a deleted root is reclaimed while it still has shards, which then remain forever", "reclaim/database",
			Edit{"impl/db/broker/lifecycle.go", "err != nil || len(others) > 0 || state == DBSharding {", "err != nil || len(others) < 0 || state == DBSharding {"}),
		foundByBackend("shards", "sharder-ignores-tombstones", "a shard is shrunk although it has many tombstones", "healed shards/usage",
			Edit{"impl/container/sharder/notify.go", "v.info.BytesUsed, reclaimed.Remaining, v.now())", "v.info.BytesUsed, 0, v.now())"}),
		foundByBackend("shards", "sharder-unquoted-root", "a container with a line break in its name cannot be sharded (#1856894)", "healed rows/ghost",
			Edit{"impl/container/sharder/cleave.go", "{swift.QuotePath(v.rootName())}", "{v.rootName()}"}),
	}
}
