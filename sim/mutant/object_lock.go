package mutant

// objectLockBugs returns bugs by which a locked version, or an acknowledged change of its
// metadata, is lost.
func objectLockBugs() []Mutant {
	const rules, update = "impl/swift/objectlock/objectlock.go", "impl/client/metaupdate/update.go"
	race := func(name, bug, match string, edits ...Edit) Mutant {
		options := map[string]string{"match": match, "rounds": "25"}
		return Mutant{Name: name, Bug: bug, Scenario: "races", Options: options, Property: "conformance", Edits: edits}
	}
	return []Mutant{
		inCases("mode=calm features=multipart,versioning,lock,tags", "lock-dates-as-text", "a retention until the end of the year 9999 can be shortened",
			Edit{rules, "min(seconds, lastSecond)", "seconds"},
			Edit{rules, "until = time.Unix(lastSecond, 0)", "until = time.Unix(lastSecond+1, 0)"},
			Edit{rules, "!next.Until.Before(r.Until)", "next.Date() >= r.Date()"}),
		foundWith("general", "mode=calm operator=none fuzz=on features=tags", "lock-skipped-by-expirer", "the expirer deletes a locked object that a static large object named as a segment", "model/missing",
			Edit{"impl/proxy/object_lock.go", `case !c.hasObjectLock(t, bucket) && (!deletes || t.container.VersionsContainer() == ""):`, "case c.stamped || !deletes:\n\t\tobjectlock.SetChecked(h)"}),
		foundWith("general", "mode=calm operator=none fuzz=on features=tags", "lock-dropped-by-stale-post", "a POST through a proxy whose cached settings predate Object Lock removes the lock", "model/missing",
			Edit{"impl/object/post.go", "	if !c.boolHeader(metaupdate.ExclusiveHeader) {", "	if c.boolHeader(swift.BackendReplication) {"}),
		race("lock-of-one-replica", "a locked version is deleted because one node missed the lock", "stale-lock-delete",
			Edit{"impl/client/metaupdate/view.go", "newest == nil || supersedes(r.Header, newest)", "newest == nil || !supersedes(r.Header, newest)"},
			Edit{"impl/proxy/object_lock.go", "	result, err := metaupdate.Update(r.c.ctx, r.replicas, v, r.mark)", "	result, err := &metaupdate.Result{}, error(nil)"}),
		inCases("mode=calm features=versioning,lock", "lock-deletion-unmarked", "a legal hold is acknowledged between the check of a version and its deletion",
			Edit{"impl/proxy/object_lock.go", "if !r.lockedBucket && (r.c.req.Method != http.MethodDelete || r.hasCopy) {", "if r.c.req.Method == http.MethodDelete {"},
			Edit{"impl/proxy/object_lock.go", "	if r.lockedBucket || r.marked {", "	if deletes {\n		objectlock.SetChecked(h)\n	} else if r.lockedBucket || r.marked {"}),
		race("metadata-update-unchecked", "when two proxies concurrently set a legal hold and tags, one update is lost", "race-hold-tags",
			Edit{update, "	case count(responses, accepted) < majority:\n		return false, responses", "	case count(responses, accepted) < majority:\n		return true, nil"}),
	}
}
