package mutant

const versioningDir = "impl/versioning/"

// listOneReplica makes the versioning filter choose versions from the listing of one replica.
func listOneReplica() Edit {
	return Edit{versioningDir + "key.go", "\tinfo.RequireMajority(req)\n\treturn o.lister.Rows(", "\treturn o.lister.Rows("}
}

// unlinkFirst removes the link before the current version is deleted, instead of moving it.
func unlinkFirst() Edit {
	return Edit{versioningDir + "eventual_relink.go", "	return true, o.relink(ctx, cur, next)\n", "	next = nil\n	return true, o.relink(ctx, cur, next)\n"}
}

// s3VersioningBugs returns bugs in S3 versioning that lose, hide or resurrect a version.
func s3VersioningBugs() []Mutant {
	const relink, null = versioningDir + "eventual_relink.go", versioningDir + "null.go"
	in := func(scenario, match, name, bug string, edits ...Edit) Mutant {
		return Mutant{Name: name, Bug: bug, Scenario: scenario, Property: "conformance", Options: map[string]string{"match": match}, Edits: edits}
	}
	const writes, pages = "versions-random-writes", "versions-random-pages"
	return []Mutant{
		in("races", "race-delete-current-create", "s3-link-removed-first", "a key has no object for a moment while its current version is deleted",
			unlinkFirst()),
		in("races", "race-delete-two-versions", "s3-link-not-verified", "concurrent deletions of two versions leave a link to one of them",
			Edit{relink, "	if moved { // if the version", "	if moved && !resp.OK() { // if the version"},
			Edit{versioningDir + "read.go", "!followed || resp.Status != http.StatusNotFound", "!followed || resp.Status != http.StatusGone"}),
		in("races", "stale-delete-current", "s3-next-version-of-one-replica", "an older version becomes current because one replica's listing lacks the next",
			listOneReplica(), Edit{relink, "	return want == nil || want.id.Before(c.ID) ||\n", "	return want == nil ||\n"}),
		in("s3", writes, "s3-marker-hides-for-good", "an object stays hidden when its last delete marker is deleted",
			Edit{relink, "\tif !cur.Absent() && !cur.LinksTo(id) {", "\tif !cur.LinksTo(id) {"}),
		in("s3", writes, "s3-suspended-put-drops-versions", "a PUT with versioning suspended deletes versions that are not the null version",
			Edit{null, "	swift.ListingFilter{Parameter: versioned.NullParameter}.SetHeader(list.Request.Header)\n", ""},
			Edit{null, "ok && row.TakeNull(id.Internal())", "ok"}),
		in("s3", writes, "s3-replaced-null-returns", "a null version that was replaced with versioning suspended comes back",
			Edit{versioningDir + "eventual_null.go", "	for _, id := range ids {\n", "	for _, id := range ids[:0] {\n"}),
		in("s3", pages, "s3-common-prefix-repeats", "ListObjectVersions repeats the common prefix that ended the previous page",
			Edit{versioningDir + "listing/s3.go", "	case key > l.marker:", "	case key >= l.marker:"}),
		foundWith("lifecycle", "features=lifecycle,suspension", "s3-suspended-delete-without-marker", "a DELETE with versioning suspended writes no marker, and a lifecycle rule brings the object back", "model/listing",
			Edit{versioningDir + "eventual.go", "(enabled || o.s3())", "enabled"}),
		inCases("features=versioning", "link-tombstone-reclaimed", "the tombstone of an old link is reclaimed at once, and a node that was down brings the link back",
			Edit{versioningDir + "eventual_relink.go", "swift.TombstoneAfter(link.Modified, o.mover.Clock.Now())", "swift.NewTimestamp(link.Modified.Ticks()+1, 0)"}),
	}
}
