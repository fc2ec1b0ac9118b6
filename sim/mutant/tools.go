package mutant

// toolBugs returns bugs that mislead or block clients which act on what they read. The default scenario must find them without hints.
func toolBugs() []Mutant {
	const ballast = "impl/storage/ballast/"
	return []Mutant{
		foundBy("default", "new-version-listed-as-noncurrent", "a listing calls a version noncurrent while it is being written, and a client deletes it", "tools/noncurrent",
			Edit{versioningDir + "latest_read.go", "k.agree(strong != nil, now) {", "k.agree(strong != nil, now) || true {"}),
		foundBy("default", "commit-without-space", "a record commits a copy that does not fit, which blocks its key", "space/status",
			Edit{versioningDir + "strong_space.go", "if !e.Copies() {", "if true {"}),
		foundBy("default", "crash-loses-container-update", "after a crash of all nodes, a stored write never reaches its listing", "tools/listing",
			Edit{"impl/object/slot.go", "if len(c.rowUpdates) > 0 && c.obj.Slot == nil {", "if false {"}),
		foundBy("default", "no-inodes-for-deletions", "a node that has run out of inodes frees none when its objects are deleted", "space/kept",
			Edit{ballast + "decide.go", "min(limit/bytesPerInode, clamp(st.Files)/maxShare)}", "0}"}),
		foundBy("default", "full-disk-cannot-list", "a listing gets 503 when another program has filled the disk", "space/unavailable",
			Edit{"impl/db/store/view_full.go", "if !isUnwritable(err) {", "if true {"},
			Edit{ballast + "fs.go", "if d == nil || !need.unmet(err, 0) {", "if true {"}),
	}
}
