package mutant

// importBugs returns bugs in "apus import" and in the buckets that it fills.
func importBugs() []Mutant {
	const hints = "cases=tools deployment=single-node"
	return []Mutant{
		foundWith("cases", hints, "import-bucket-open", "a client writes to a bucket that is being imported", "import/open",
			Edit{"impl/client/info/imports.go", "closed == req.Meta.Import {", `closed == req.Meta.Import || req.Meta.Import == "" {`}),
		foundWith("cases", hints, "import-keeps-deleted", "an import keeps a key that the source has deleted", "import/differs",
			Edit{"impl/tools/importer/pass.go", "if !yield(key{name: have[0].Key, destination: have}, nil) {", "if false {"}),
		foundWith("cases", hints, "import-marker-hides-nothing", "an imported delete marker leaves the earlier version current", "import/differs",
			Edit{"impl/versioning/decision/rules.go", "p.add(Effect{Action: Erase, At: tombstone})", "_ = tombstone"}),
	}
}
