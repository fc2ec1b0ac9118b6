package mutant

// singleCopyBugs returns bugs that apus had, and that other replicas hid from clients.
func singleCopyBugs() []Mutant {
	const disk = "impl/storage/diskfile/"
	return []Mutant{
		foundByBackend("updates", "overtaken-update-dropped", "the object-updater drops the queued update of a PUT that a POST has overtaken", "copies/lost",
			Edit{"impl/object/updater/updater.go", "\treturn !at(older, data).After(at(newer, data)) && ", "\treturn true || !at(older, data).After(at(newer, data)) && "}),
		foundByBackend("objects", "parent-directories-not-synced", "a large write does not sync directories that another process has created", "copies/lost",
			Edit{disk + "dirs.go", "at := dir; len(at) >= len(d.Path); ", "at := dir; len(at) >= max(len(d.Path), len(path.Dir(dir))); "}),
		foundByBackend("objects", "orphaned-metadata-stays", "a handoff neither sends nor removes a .meta file without data", "healed objects/damaged",
			Edit{"impl/object/replicator/handoff.go", "s.Orphaned, s.SendTombstones = true, ", "s.Orphaned, s.SendTombstones = false, "}),
		foundByBackend("objects", "deletion-in-place-not-invalidated", "a deletion on a full disk leaves a stale suffix hash", "suffix hashes/stale",
			Edit{disk + "delete_in_place.go", "if l.ensureOrDropHashes() != nil { //", "if false { //"},
			Edit{disk + "delete_in_place.go", "_ = l.ensureOrDropHashes()", "_ = l"},
			Edit{disk + "delete_in_place.go", "if l.ensureOrDropHashes() != nil {\n", "if false {\n"}),
		foundByBackend("objects", "tombstone-reclaimed-before-data", "an old tombstone is removed although the data that it hides is still there", "copies/lost",
			Edit{disk + "files.go", "case !obsoleteFilesGone || o.dev.fs.SyncDir(o.Dir) != nil:", "case false:"}),
		foundByBackend("containers", "reaper-deletes-unlisted-lock", "the account-reaper deletes the parts of a locked version that only a stopped node lists", "copies/removed",
			Edit{"impl/account/reaper/container.go", "c.checkLocks && c.mayHaveObjectLock(ctx, containers)", "false && c.mayHaveObjectLock(ctx, containers)"}),
	}
}
