package mutant

// foundBySharding returns a bug for the runs of the general workload that shard their containers.
func foundBySharding(name, bug, property string, edits ...Edit) Mutant {
	m := foundBy("random", name, bug, property, edits...)
	m.Options = map[string]string{"sharding": "on", "relink": "off", "rotation": "off"}
	return m
}

// sharderBugs returns bugs in sharding and shrinking.
func sharderBugs() []Mutant {
	const dir = "impl/container/sharder/"
	return []Mutant{
		foundBySharding("sharder-leaders-without-agreement", "two replicas act as the leader and split a container at different names", "shards/overlap",
			Edit{dir + "decide.go", "	for _, node := range v.peers() {\n", "	for _, node := range v.peers()[:0] {\n"},
			Edit{dir + "decide.go", "	if err := v.logs.write(ctx, log); err != nil {\n		return err\n	}\n	v.decided = true\n", ""}),
		foundBySharding("sharder-cleaved-before-replication", "a range is marked as cleaved while only a local replica of the shard has its rows", "shards/unreplicated",
			Edit{dir + "cleave_range.go", "errors.Join(incomplete, c.replicate(ctx))", "incomplete"}),
		foundBySharding("sharder-active-before-cleaving", "new shards are active, and therefore listed, before they have their rows", "shards/unreplicated",
			Edit{dir + "cleave.go", "		r.Advance(broker.ShardCreated)\n", "		r.Advance(broker.ShardActive)\n"}),
		foundBySharding("sharder-leaves-tombstones", "tombstones are neither cleaved nor moved (#1928459)", "healed shards/misplaced",
			Edit{dir + "rows.go", "[]bool{false, true}", "[]bool{false}"}),
		foundBySharding("sharder-keeps-contexts", "finished cleaving contexts accumulate in the headers of a container (#1843313)", "healed shards/contexts",
			Edit{dir + "context.go", "	if len(old) == 0 {\n", "	if len(old) >= 0 {\n"}),
		foundBySharding("sharder-reports-every-pass", "every shard sends its unchanged usage to the root in every pass (#1781291)", "healed shards/unreported",
			Edit{dir + "notify.go", "	own.Reported = 1\n", ""}),
		foundBySharding("sharder-loses-policy", "shards are created in storage policy 0, so that their rows are not counted", "healed rows/policy",
			Edit{dir + "cleave.go", "{strconv.Itoa(v.info.Policy)}", "{strconv.Itoa(0)}"}),
		foundBySharding("sharder-epoch-overwritten", "a replica that missed the decision stores an own range without an epoch, which unshards the root (#1980451)", "healed shards/unfinished",
			Edit{"impl/db/broker/shard_range.go", "	ranges, ignored := dropEpochless(ranges, own)\n",
				"	_, ignored := dropEpochless(ranges, own)\n	if name, _ := x.path(); own == nil && len(ranges) > 0 {\n		ranges = append(ranges, *x.t.defaultOwn(name))\n	}\n"}),
	}
}
