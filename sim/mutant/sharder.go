package mutant

// foundBySharding returns a bug for the runs that shard their containers during a fault plan.
func foundBySharding(name, bug, property string, edits ...Edit) Mutant {
	return foundWith("random", "sharding=on", name, bug, property, edits...)
}

// foundWithPlan is like foundBySharding, with a fixed fault plan.
func foundWithPlan(plan, name, bug, property string, edits ...Edit) Mutant {
	m := foundBySharding(name, bug, property, edits...)
	m.Options["plan"], m.Options["consistency"] = plan, "eventual"
	return m
}

// missedShards is a fault plan in which one node misses the creation of the first shards.
const missedShards = "at 0s for 12s kill node1\n"

// sharderBugs returns bugs in sharding and shrinking.
func sharderBugs() []Mutant {
	const dir = "impl/container/sharder/"
	return []Mutant{
		foundBySharding("sharder-leaders-without-agreement", "two replicas act as the leader and split a container at different names", "shards/overlap",
			Edit{dir + "decide.go", "	for _, node := range v.peers() {\n", "	for _, node := range v.peers()[:0] {\n"},
			Edit{dir + "decide.go", "	if err := v.logs.write(ctx, log); err != nil {\n		return err\n	}\n	v.decided = true\n", ""}),
		foundWithPlan(missedShards, "sharder-cleaved-before-replication", "a range is marked as cleaved while only a local replica of the shard has its rows", "shards/unreplicated",
			Edit{dir + "cleave_range.go", "errors.Join(incomplete, c.replicate(ctx))", "incomplete"}),
		foundWithPlan(missedShards, "sharder-active-before-cleaving", "new shards are active, and therefore listed, before they have their rows", "shards/unreplicated",
			Edit{dir + "cleave.go", "		r.Advance(broker.ShardCreated)\n", "		r.Advance(broker.ShardActive)\n"}),
		foundWithPlan(missedShards, "sharder-leaves-tombstones", "tombstones are neither cleaved nor moved (#1928459)", "copies/removed",
			Edit{dir + "rows.go", "[]bool{false, true}", "[]bool{false}"}),
		short(foundWith("general", "operator=sharding mode=beyond", "sharder-drops-unmoved-rows", "misplaced rows are removed although their shard has not stored them", "copies/removed",
			Edit{dir + "misplaced.go", "			m.unplaced += int64(len(batches[name]))\n			continue\n", "			m.unplaced += int64(len(batches[name]))\n"})),
		foundBySharding("sharder-keeps-contexts", "finished cleaving contexts accumulate in the headers of a container (#1843313)", "healed shards/contexts",
			Edit{dir + "context.go", "	if len(old) == 0 {\n", "	if len(old) >= 0 {\n"}),
		foundBySharding("sharder-reports-every-pass", "every shard sends its unchanged usage to the root in every pass (#1781291)", "healed shards/unreported",
			Edit{dir + "notify.go", "	own.Reported = 1\n", ""}),
		foundWith("random", "sharding=on profile=calm policy=coded", "sharder-loses-policy", "shards are created in storage policy 0, so that their rows are not counted", "shards/policy",
			Edit{dir + "cleave.go", "{strconv.Itoa(v.info.Policy)}", "{strconv.Itoa(0)}"}),
		foundWith("general", "operator=sharding length=short mode=calm consistency=eventual features=listings policy=coded",
			"sharder-listing-loses-policy", "the requests for the pages of shards lack the storage policy of the root (#2143220)", "model/listing",
			Edit{"impl/proxy/shards.go", "	l.header.Set(swift.BackendRecordType, \"object\")\n", "	l.header.Set(swift.BackendRecordType, \"object\")\n	l.header.Del(swift.BackendStoragePolicyIndex)\n"}),
		foundWithPlan(missedShards, "sharder-epoch-overwritten", "a new replica stores a default own range, without epoch or bounds, which replaces the real one (#1980451)", "shards/unreplicated",
			Edit{"impl/db/broker/shard_range.go", "	ranges, ignored := dropEpochless(ranges, own)\n",
				"	_, ignored := dropEpochless(ranges, own)\n	if name, _ := x.path(); own == nil && len(ranges) > 0 {\n		ranges = append(ranges, *x.t.defaultOwn(name))\n	}\n"}),
		foundWithPlan(missedShards, "sharder-update-creates-shard", "an object update creates an empty replica of a shard, which listings then use (#1881210)", "shards/auto-created",
			Edit{"impl/container/container.go", ` && !strings.HasPrefix(account, ".shards_")`, ""}),
		foundWith("general", "operator=sharding length=short mode=budget consistency=eventual features=listings",
			"sharder-ignores-peer-rows", "a range is marked as cleaved without the rows that only the other replicas have", "shards/unreplicated",
			Edit{dir + "cleave_range.go", "(c.fromMajority || c.isStrong()) && c.switchesListings()", "false"}),
	}
}
