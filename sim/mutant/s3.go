package mutant

// s3Bugs returns bugs in the S3 filter.
func s3Bugs() []Mutant {
	return []Mutant{
		{
			Name: "s3-part-of-nothing", Bug: "an S3 request for the second part of an ordinary object leaks a connection to a storage node",
			Scenario: "s3", Property: "no leak",
			Edits: []Edit{{
				"impl/s3api/object.go",
				"\tif err := h.adjustResponse(resp); err != nil {\n\t\tresp.Abandon()\n", "\tif err := h.adjustResponse(resp); err != nil {\n",
			}},
		}, {
			Name: "s3-version-not-restored", Bug: "when an S3 client deletes the newest version of an object, the previous version stays hidden",
			Scenario: "s3", Property: "conformance",
			Edits: []Edit{{versioningDir + "eventual_version_id.go", "o.deleteAndRelink(ctx, at)", "o.deleteVersion(ctx, at, id)"}},
		}, {
			Name: "s3-other-part", Bug: "an S3 upload is completed with a part that was replaced after the client had listed it",
			Scenario: "s3", Property: "conformance", Options: map[string]string{"match": "part-replaced,complete-other-etag"},
			Edits: []Edit{{"impl/s3api/complete.go", "`json:\"etag\"`", "`json:\"-\"`"}},
		}, {
			Name: "s3-overwritten", Bug: "an S3 PUT with If-None-Match replaces the existing object",
			Scenario: "s3", Property: "conformance",
			Edits: []Edit{{"impl/s3api/condition.go", "\t\t\tr.Header.Set(swift.BackendPrefix+name, expandEtags(v))\n", ""}},
		}, {
			Name:     "s3-parts-of-versions",
			Bug:      "deleting an S3 multipart object deletes the parts of the version that is kept",
			Scenario: "cases", Options: options("mode=budget features=multipart,versioning"),
			Edits: []Edit{
				{"impl/multipart/collector/garbage.go", "|| refs.Gone ||", "|| r.Stored() ||"},
				{"impl/multipart/references.go", "err := s.versions(ctx); err != nil", "err := error(nil); err != nil"},
				{"impl/multipart/references.go", "{r.Object(), own}", "{r.Object(), own}[:1]"},
			},
		}, {
			Name:     "s3-last-part-left-out",
			Bug:      "a completed S3 multipart upload lacks its last part",
			Scenario: "cases", Options: options("mode=budget features=multipart,versioning"),
			Edits: []Edit{{"impl/s3api/complete.go", "json.Marshal(pieces)", "json.Marshal(pieces[:max(1, len(pieces)-1)])"}},
		}, {
			Name: "s3-restored-if-he-stays", Bug: "an S3 client that disconnects while the newest version is being deleted hides the previous version permanently",
			Scenario: "cases", Options: options("cases=requests mode=budget features=versioning"),
			Edits: []Edit{
				unlinkFirst(),
				{versioningDir + "eventual_relink.go", "	ctx = context.WithoutCancel(ctx)\n", ""},
				{versioningDir + "eventual_relink.go", "\tif !cur.Absent() && !cur.LinksTo(id) {", "\tif !cur.LinksTo(id) {"},
			},
		}, {
			Name:     "s3-parts-taken-away",
			Bug:      "aborting an S3 multipart upload whose completion got no response deletes the parts of the resulting object",
			Scenario: "cases", Options: options("cases=requests mode=beyond features=multipart"),
			Edits: []Edit{
				{"impl/s3api/abort.go", "case refs.Committed, refs.Written && !busy:", "case refs == nil:"},
				ignoreManifestInFlight, ignoreReferences,
			},
		}, {
			Name: "s3-owner-above-policy", Bug: "the owner of an S3 bucket can do what its policy denies to all principals",
			Scenario: "s3", Property: "conformance", Options: map[string]string{"match": "policy-*"},
			Edits: []Edit{{"impl/access/decide.go", "case result == accesspolicy.Deny:", "case result == accesspolicy.Deny && !d.isOwner():"}},
		}, {
			Name: "s3-policy-for-one", Bug: "DeleteObjects also deletes objects that the bucket policy protects",
			Scenario: "s3", Property: "conformance", Options: map[string]string{"match": "policy-*"},
			Edits: []Edit{{"impl/s3api/access.go", "resourceRef{c.bucket, d.key, d.version}", "resourceRef{c.bucket, \"\", d.version}"}},
		}, {
			Name: "s3-start-after-beats-token", Bug: "an S3 client that sends start-after with every continuation token gets the first page repeatedly",
			Scenario: "s3", Property: "conformance", Options: map[string]string{"match": "page-*"},
			Edits: []Edit{{"impl/s3api/list.go", "\tp.query[\"marker\"] = after\n\ttoken :=", "\ttoken :="}, {"impl/s3api/list.go", "\t\t}\n\t\tp.query[\"marker\"] = marker\n\t}\n", "\t\t}\n\t\tp.query[\"marker\"] = marker\n\t}\n\tif given {\n\t\tp.query[\"marker\"] = after\n\t}\n"}},
		},
	}
}
