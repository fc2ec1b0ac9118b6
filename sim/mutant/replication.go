package mutant

// replicationBugs returns bugs in bucket replication, for each of its promises.
func replicationBugs() []Mutant {
	const dir = "impl/replicate/"
	const progress, attempt, write, order = dir + "progress.go", dir + "attempt.go", dir + "write.go", dir + "replica/order.go"
	const alone = "replication=on deployment=single-node"
	return []Mutant{
		foundWith("cases", alone, "replication-progress-ignores-rows", "the progress is complete up to the present although writes wait", "replication/early",
			Edit{progress, "if t.begun().Before(before) {", "if t.begun().Before(before) && t.Kind == scanBucket {"}),
		foundWith("cases", alone, "replication-failure-removes-row", "a task is removed from the queue although its copy has failed", "replication/early",
			Edit{attempt, "\treturn isFinal, pair.Add(ctx, wanted)\n", "\t_ = pair.Add(ctx, wanted)\n\treturn isFinal, nil\n"}),
		foundWith("cases", "replication=on cases=requests consistency=strong", "replication-without-open-row", "a write that takes effect and is not acknowledged is not replicated", "replication/differs",
			Edit{write, "for i := range w.planned {", "for i := range w.planned[:0] {"}),
		foundWith("cases", "replication=on cases=races consistency=strong features=versioning,tags", "replication-tags-not-updated", "a change of a version's tags is not replicated", "",
			Edit{attempt, "return isFinal, pair.Update(ctx, wanted[0], t.Attribute, !t.Open)", "return isFinal, nil"}),
		foundWith("cases", alone, "replication-order-ignored", "a store with its own IDs gets the waiting versions of a key newest first", "replication/differs",
			Edit{attempt, "\tfor i, t := range tasks {\n", "\tslices.Reverse(tasks)\n\tfor i, t := range tasks {\n"},
			Edit{order, "copies, outOfOrder := plan(candidates, t)", "copies, outOfOrder := wanted, t.markers < 0"}),
		foundWith("cases", alone, "replication-marker-for-deleted-version", "the deletion of a version creates a delete marker at the destination", "replication/deleted",
			Edit{write, "\tcase w.Version() == \"\":\n", "\tcase w.Version() == \"\", method == http.MethodDelete:\n"},
			Edit{write, "p.Kind == copyMarker && !journal.IsMarker(resp.Header)", "p.Kind == copyMarker && p.Version == \"\" && !journal.IsMarker(resp.Header)"},
			Edit{attempt, "\tcase err != nil || len(wanted) == 0:\n", "\tcase err == nil && len(wanted) == 0 && t.Kind == copyMarker && t.Version != \"\":\n" +
				"\t\treturn isFinal, pair.To.Delete(ctx, s3.Version{Key: t.Key}, nil)\n\tcase err != nil || len(wanted) == 0:\n"}),
		foundWith("cases", "replication=on cases=races", "replication-lease-stays-out-of-reach", "a proxy that cannot reach the second site keeps its lease, although others can",
			"replication/differs", Edit{dir + "lane.go", "l.isUnreachable = true", "l.isUnreachable = false"}),
		foundBy("default", "replication-changes-without-history", "two sites that change the tags or the legal hold of a version overwrite each other", "replication/lost",
			Edit{"impl/s3api/replication_history.go", "if !isReplica && !c.recordsChanges(object, bucket) {", "if true {"}),
	}
}
