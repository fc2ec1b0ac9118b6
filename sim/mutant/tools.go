package mutant

// toolBugs returns bugs that mislead or block clients which act on what they read. The default scenario must find them without hints.
func toolBugs() []Mutant {
	const packed = "impl/storage/diskfile/packed.go"
	return []Mutant{
		foundBy("default", "new-version-listed-as-noncurrent", "a listing calls a version noncurrent while it is being written, and a client deletes it", "tools/noncurrent",
			Edit{versioningDir + "listing/latest_read.go", "k.agree(finish != nil, now) {", "k.agree(finish != nil, now) || true {"}),
		foundBy("default", "commit-without-space", "a record commits a copy that does not fit, which blocks its key", "space/status",
			Edit{versioningDir + "strong_space.go", "if !e.Copies() {", "if true {"},
			Edit{versioningDir + "strong_effects.go", "s.copy(ctx, e, s.write)", "s.copy(ctx, e, s.send)"}),
		foundBy("default", "crash-loses-container-update", "after a crash of all nodes, a stored write never reaches its listing", "tools/listing",
			Edit{"impl/object/slot.go", "if len(c.rowUpdates) > 0 && c.obj.Slot == nil {", "if false {"}),
		foundBy("default", "no-room-to-pack-tombstones", "a single node that has run out of inodes or bytes cannot pack its tombstones, and so frees no inode", "space/kept",
			Edit{packed, "\t\"apus/impl/policy\"\n", "\t\"apus/impl/policy\"\n\t\"apus/impl/storage/ballast\"\n"},
			Edit{packed, "host.ReplaceFile(d.fs, file, table)", "host.ReplaceFile(ballast.Without(d.fs), file, table)"}),
		foundBy("default", "full-disk-cannot-list", "a listing gets 503 when another program has filled the disk", "space/unavailable",
			Edit{"impl/db/store/view_full.go", "if !isUnwritable(err) {", "if true {"},
			Edit{"impl/storage/ballast/fs.go", "if d == nil || !need.unmet(err, 0) {", "if true {"}),
	}
}
