package mutant

// shardingBugs returns bugs in the handling of containers that Swift has sharded.
func shardingBugs() []Mutant {
	return []Mutant{
		foundBy("sharded", "sharded-updates-go-to-root", "the updates of a sharded container pile up in its root", "sharded/routing",
			Edit{"impl/proxy/updating.go", "	if !isSharded(container.ShardingState) {\n", "	if container != nil {\n"}),
		foundBy("sharded", "sharded-root-rows-not-listed", "writes whose rows are in the root of a sharded container do not show in listings", "sharded/listing",
			Edit{"impl/proxy/shards.go", "			for _, page := range pages[i] {\n", "			for _, page := range pages[i] {\n				if name == root && len(page.Runs) == 1 {\n					page.Runs = nil\n				}\n"}),
		foundBy("sharded", "sharded-root-rows-are-dark-data", "the dark data watcher deletes objects whose rows are in the root", "sharded/dark-data",
			Edit{"impl/object/auditor/darkdata.go", "	if _, v := query(\"object\", \"listing\"); v != unlisted {\n		return nil, v\n	}\n", ""}),
		foundBy("sharded", "sharded-tombstones-reclaimed", "a deleted object is listed again because its tombstone is reclaimed before it meets the row", "sharded/listing",
			Edit{"impl/db/broker/lifecycle.go", "keepsTombstones(); err != nil || keep {", "keepsTombstones(); err != nil && keep {"}),
		foundBy("sharded", "sharded-container-deleted-with-objects", "a container is deleted although its shards have objects", "sharded/refused",
			Edit{"impl/proxy/shards.go", "	case string(body) != \"[]\":\n		return web.NewResponse(http.StatusConflict)\n", "	case string(body) != \"[]\":\n"}),
		foundBy("sharded", "sharded-container-not-reaped", "the objects in the shards of a deleted account are not reaped", "sharded/reaped",
			Edit{"impl/account/reaper/container.go", "		complete = c.emptyShards(ctx, containers, root) && complete\n", ""}),
	}
}
