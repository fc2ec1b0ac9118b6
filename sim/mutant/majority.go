package mutant

// oneReplicaIsAMajority makes the proxy accept the first account or container replica that responds.
func oneReplicaIsAMajority() Edit {
	return Edit{"impl/proxy/fanout/poll.go", "return swift.Majority(p.r.Nodes.Replicas()) }", "return swift.Majority(1) }"}
}

// bucketDecisionBugs returns bugs in the creation and deletion of buckets, and in reading
// their settings.
func bucketDecisionBugs() []Mutant {
	race := func(name, bug, match string, edits ...Edit) Mutant {
		return Mutant{
			Name: name, Bug: bug, Scenario: "races", Property: "conformance", Options: map[string]string{"match": match}, Edits: edits,
		}
	}
	return []Mutant{
		race("bucket-settings-of-one-replica", "a PUT overwrites an object because one replica has missed that versioning was enabled",
			"stale-versioning-enabled", oneReplicaIsAMajority()),
		inCases("cases=requests consistency=eventual features=buckets", "bucket-delete-unchecked", "a rejected DeleteBucket removes the bucket's settings through a replica on which the bucket is empty",
			Edit{"impl/proxy/container.go", "status := r.deleteErrorStatus(); status != 0 {", "status := r.deleteErrorStatus(); status < 0 {"},
			Edit{"impl/db/broker/saved_metadata.go", "|| !save || len(saved) == 0 {", "|| !save || len(saved) >= 0 {"}),
		race("bucket-put-unchecked", "DeleteBucket and a concurrent PUT both succeed", "race-delete-bucket-put",
			Edit{"impl/proxy/row_check.go", `refused: resp.Header.Get(merge.ContainerDeleted) != ""`, `refused: resp.Status < 0`}),
		race("s3-superseded-put-unchecked", "DeleteBucket and a PUT both succeed if a second PUT supersedes the first and is refused", "race-recreate-bucket-put",
			Edit{"impl/proxy/row_check.go", " || resp.Status == http.StatusAccepted\n", "\n"}),
		race("s3-superseded-put-unlisted", "a superseded PUT succeeds before it or the newer one is listed, and DeleteBucket then undoes both", "race-recreate-bucket-put",
			Edit{"impl/proxy/superseded.go", "role == objectlock.Current", "role == objectlock.Parts"}),
		race("bucket-created-twice", "two concurrent creations of a bucket both succeed, and their settings mix", "race-create-bucket",
			Edit{"impl/container/reserve.go", "; v != nil || r.released", "; v != nil && toDelete || r.released"}),
		race("bucket-revived-by-post", "a rejected update of a deleted bucket brings it back without settings, through a replica that missed the deletion",
			"stale-put-to-deleted-bucket",
			Edit{"impl/proxy/container.go", `h.Set(swift.BackendNoTimestampUpdate, "true")`, `h.Set(swift.BackendNoTimestampUpdate, "false")`},
			Edit{"impl/proxy/container.go", "	if errResp := c.refuseIfDeleted(); errResp != nil {\n		return errResp\n	}\n	resp := c.writeContainer(", "	resp := c.writeContainer("}),
	}
}
