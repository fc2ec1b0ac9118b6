package mutant

// partitionPowerBugs returns bugs in a partition power increase.
func partitionPowerBugs() []Mutant {
	return []Mutant{
		{
			Name: "cleanup-trusts-relink-state", Bug: "the relinker's cleanup skips the partitions that the relink step has recorded as done",
			Scenario: "random", Options: options("operator=relink profile=calm"), Property: "relink/leftover",
			Edits: []Edit{{"impl/object/relinker/state.go", "\t\ts.PrevPartPower = &old.PartPower\n", "\t\ts.PrevPartPower, s.Done = &old.PartPower, old.Done\n"}},
		}, {
			Name: "relinker-skips-new-directories", Bug: "the relinker links only the objects that the new partition already has, and the cleanup deletes the others",
			Scenario: "backend", Options: map[string]string{"subject": "objects", "rings": "increased"}, Property: "copies/lost",
			Edits: []Edit{{"impl/storage/diskfile/relinker.go", "\tfor _, file := range m.required() {\n", "\tfor _, file := range m.required() {\n\t\tif len(m.cur) == 0 {\n\t\t\tbreak\n\t\t}\n"}},
		}, {
			Name: "links-removed-with-handoff", Bug: "during a partition power increase, reverting a directory also removes the objects that have their other link in it, which were not sent",
			Scenario: "backend", Options: options("subject=objects rings=increased"), Property: "copies/lost",
			Edits: []Edit{{"impl/object/repair/peers.go", "\t\tfoundLinks = foundLinks || !j.owns(hash)\n",
				"\t\tif last := swift.NewTimestamp(swift.MaxTicks, 0); !j.owns(hash) && s.Proved != nil {\n" +
					"\t\t\t_ = s.Proved(ssync.Proof{Hash: hash, Data: last, Meta: last, ContentType: last})\n\t\t}\n"},
				{"impl/object/repair/increase.go", "return j.Device.OwnSuffixes(j.Policy, j.Part, j.Ring.PartPower())", "return j.Device.Suffixes(j.Policy, j.Part)"}},
		}, {
			Name: "old-ring-votes-on-old-partition", Bug: "a node reports only the old partition to a proxy with the prepared ring, which so misses the conditional writes of the increased ring",
			Package: s3Tests, Test: "TestConditionalWrites/relink", Property: "contended/order",
			Edits: []Edit{{"impl/storage/diskfile/two_partitions.go", "range []int{o.NextPartPower, o.NextPartPower - 1} {", "range []int{o.NextPartPower - 1} {"}},
		},
	}
}
