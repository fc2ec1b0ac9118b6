package mutant

// s3LifecycleBugs returns bugs by which lifecycle rules delete too much or too little.
func s3LifecycleBugs() []Mutant {
	const dir = "impl/s3api/"
	return []Mutant{
		foundWith("lifecycle", "mode=budget consistency=eventual features=lifecycle", "s3-rules-of-one-replica", "a lifecycle rule that was removed while a node was down deletes objects", "model/listing",
			Edit{dir + "lifecycle_pass.go", "http.MethodHead, p.call.bucket, \"\")\n\tinfo.RequireMajority(r)\n", "http.MethodGet, p.call.bucket, \"\")\n\t_ = info.RequireMajority\n"}),
		foundWith("lifecycle", "consistency=eventual", "s3-rules-unregistered-early", "the rules of a request that has failed spread by replication, but no pass applies them", "model/listing",
			Edit{"impl/object/expirer/lifecycle.go", "now.Sub(written) < x.reclaimAge", "now.Before(written)"}),
		foundWith("lifecycle", "mode=calm", "s3-lone-marker-stays", "a delete marker without older versions is never removed", "model/listing",
			Edit{dir + "lifecycle_versions.go", "	if h.rows != 1 || h.newest.ContentType", "	if h.rows >= 0 || h.newest.ContentType"}),
		foundBy("lifecycle", "s3-rules-read-once", "a long pass keeps applying a lifecycle rule that was removed", "model/listing",
			Edit{dir + "lifecycle_pass.go", "p.rulesAge.Elapsed() >= maxRulesAge", "p.rulesAge.Elapsed() < 0"}),
		foundWith("lifecycle", "consistency=eventual", "s3-late-listing-believed", "a lifecycle rule deletes a version that is current again, because a node still lists a newer one", "model/listing",
			Edit{dir + "lifecycle_versions.go", "	if gone && err == nil {\n", "	if gone && err == nil && (h.retained > 1 || h.newest.StoredID == \"\") {\n"},
			Edit{dir + "lifecycle_versions.go", "\t\t\tr.Header.Set(versioning.NoncurrentHeader, \"true\")\n", ""}),
		foundBy("lifecycle", "s3-late-marker-believed", "an object stays hidden after its delete marker is deleted, because a node still lists the marker", "model/missing",
			listOneReplica(),
			Edit{versioningDir + "key.go", "		head := o.head(ctx, id)\n		head.Discard()\n		switch {\n", "		head := o.head(ctx, id)\n		head.Discard()\n		switch {\n" +
				"		case list.Peek(ctx).IsMarker():\n			return nil, nil\n"},
			Edit{versioningDir + "eventual_relink.go", "	return want == nil || want.id.Before(c.ID) ||\n", "	return want != nil &&\n"}),
	}
}

// s3ConcurrencyBugs returns bugs that need two S3 clients using the same key.
func s3ConcurrencyBugs() []Mutant {
	const dir = "impl/s3api/"
	oldMetadata := inCases("mode=calm features=tags", "s3-tags-bring-old-metadata", "setting tags gives an object the metadata of the object that it has just replaced",
		Edit{"impl/client/metaupdate/update.go", "swift.NewTimestamp(at.Ticks()+1, 0)", "swift.NewTimestamp(at.Ticks()+swift.TicksPerSecond, 0)"})
	oldMetadata.Options = map[string]string{"features": "tags"} // a version is never replaced
	return []Mutant{
		inCases("mode=calm features=multipart,versioning,lock,tags", "s3-abort-unseen", "an S3 multipart upload that is concurrently completed and aborted is acknowledged, but loses its parts",
			ignoreCompleteLease, ignoreManifestInFlight, Edit{dir + "commit.go", "if err != nil || exists {", "if err == nil || exists {"},
			Edit{dir + "commit.go", "	case !open:\n", "	case !open && record.Closed():\n"},
			ignoreManifestOnAbort),
		inCases("mode=calm features=multipart,versioning,lock,tags", "s3-twins-lose-parts", "deleting one of two versions created from the same upload deletes the parts of the other",
			ignoreCompleteLease, newTimestampOnRetry, ignoreReferences),
		inCases("mode=calm features=multipart,versioning,lock,tags", "s3-hold-lost-to-tags", "a legal hold is lost when another client sets tags concurrently",
			Edit{"impl/client/metaupdate/merge.go", "		if !fromRequest(name) {", "		if !fromRequest(name) && !strings.HasSuffix(name, \"Hold\") {"}),
		oldMetadata,
		inCases("cases=requests mode=budget features=versioning", "version-without-link", "a client that disconnects after uploading an object leaves a version that is not the current one",
			Edit{"impl/versioning/eventual_put.go", "	ctx = context.WithoutCancel(ctx)\n	resp := o.link(", "	resp := o.link("}),
	}
}
