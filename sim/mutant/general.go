package mutant

import "maps"

// short has short runs of general search for a bug. They take a tenth of the time.
func short(m Mutant) Mutant {
	options := map[string]string{"length": "short"}
	maps.Copy(options, m.Options)
	m.Options = options
	return m
}

// generalBugs returns bugs that the scenario general has found in apus, or must find.
func generalBugs() []Mutant {
	one := func(name, bug, property, features string, edits ...Edit) Mutant {
		options := map[string]string{"mode": "calm", "features": features}
		return Mutant{Name: name, Bug: bug, Scenario: "general", Options: options, Property: property, Edits: edits}
	}
	return []Mutant{
		inCases("mode=calm consistency=eventual features=objects", "s3-superseded-put-fails", "an S3 PUT that loses to a newer write while it sends its body gets 503",
			Edit{"impl/proxy/fanout/quorum.go", "cmp.Or(superseded, e)", "cmp.Or(superseded)"}),
		one("lifecycle-hides-upload", "an expiration hides a version that is being uploaded", "model/missing", "lifecycle,versioning",
			Edit{"impl/s3api/lifecycle_pass.go", "timestampBeforeWrites(backendTimestamp(h), begun)", "begun"}),
		one("lifecycle-deletes-archived-copy", "a lifecycle pass deletes the copy that a Swift overwrite in progress has made", "model/listing", "lifecycle,versioning",
			Edit{"impl/s3api/lifecycle_versions.go", "at.Ticks() >= h.plain.Ticks()-1", "at.Ticks() < 0"}),
		one("expirer-discards-upload", "the expirer's tombstone supersedes an overwrite that is in progress", "model/missing", "expiry",
			Edit{"impl/object/expirer/remove.go", "stamp := p.tombstone(t, modified)", "stamp := p.tombstone(t, t.at)"}),
		inCases("mode=calm features=archive", "archive-ignores-condition", "with legacy versioning, a deletion whose condition is false restores an old version",
			Edit{"impl/middleware/versionedwrites/legacy/write.go", "conditional && values != nil {", "!conditional && values != nil {"}),
		inCases("mode=calm features=multipart,symlinks", "s3-symlink-keeps-parts", "the parts of an object that a symlink has replaced are not collected",
			Edit{"impl/multipart/references.go", `target != "" && !refers &&`, `target == "" && refers &&`}),
		inCases("mode=calm features=suspension", "s3-null-version-has-one-id", "a Deny of a null version does not apply to requests that use its other ID",
			Edit{"impl/access/conditions.go", `return []string{"null", stored}, nil`, "return []string{id}, nil"}),
		inCases("mode=calm features=users", "s3-stray-version-ignored", "uploads and listings run although they name a version",
			Edit{"impl/s3api/inputs.go", `if name == "" || slices`, `if name == "versionId" || slices`}),
		{
			Name:     "s3-failed-deletion-hides-versions",
			Bug:      "a DeleteBucket that got 503 takes effect when the bucket has only noncurrent versions",
			Scenario: "cases", Options: options("cases=requests mode=beyond consistency=eventual features=buckets,versioning"),
			Edits: []Edit{
				{"impl/proxy/container.go", "strict && !resp.OK() && resp.Status != http.StatusNotFound {", "strict && resp.Status < 0 {"},
				{"impl/bucket/versioning.go", "!req.Meta.StrictContainers && !(containerInfo.OK()", "req.Method != \"\" || !(containerInfo.OK()"},
			},
		},
		{
			Name:     "strong-versioned-creation-twice",
			Bug:      "in a versioned container, two Swift PUTs with If-None-Match both succeed",
			Scenario: "cases", Options: options("consistency=skewed features=conditions,versioning,swift,copies"),
			Edits: []Edit{{versioningDir + "strong.go", `op.If.NoneMatch = "*"`, `op.If.NoneMatch = ""`}},
		},
		foundWith("general", "mode=calm operator=none features=listings length=short read_only=on", "read-only-disk-resurrects", "a disk that has been read-only for longer than reclaim_age sends deleted objects", "deletions/resurrected",
			Edit{"impl/storage/devices/read_only.go", ">= c.ReclaimAge/2", ">= c.ReclaimAge*100"}),
		foundWith("general", "mode=calm operator=none features=listings consistency=strong length=short read_only=on", "read-only-disk-votes", "a strong read copies a deleted object from a disk that has been read-only for longer than reclaim_age", "deletions/resurrected",
			Edit{"impl/object/server.go", "s.readOnly.Check(c.dev.Path) != nil", "s.readOnly.Check(c.dev.Path) != nil && device == \"\""}),
		foundWith("general", "mode=calm operator=none features=listings length=short mistakes=on", "stale-device-rejoins", "a node that was down for longer than reclaim_age sends deleted objects", "deletions/resurrected",
			Edit{"impl/storage/label/guard.go", "l.Missed = s.missed(l.History, now);", "l.Missed = s.missed(History{}, now);"}),
		foundWith("general", "mode=calm operator=none features=lifecycle", "lifecycle-trusts-fast-clock", "an expirer whose clock is days ahead deletes objects that are not due", "model/listing",
			Edit{"impl/object/expirer/clock.go", "if len(agree) < swift.Majority(len(machines)) {", "if len(agree)+9 < swift.Majority(len(machines)) {"}),
	}
}
