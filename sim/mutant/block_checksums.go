package mutant

// blockChecksumBugs returns bugs that let a corrupt byte reach a client.
func blockChecksumBugs() []Mutant {
	one := func(name, bug, property string, edits ...Edit) Mutant {
		options := map[string]string{"mode": "calm", "features": "objects", "operator": "disk"}
		return Mutant{Name: name, Bug: bug, Scenario: "general", Options: options, Property: property, Edits: edits}
	}
	return []Mutant{
		one("block-last-unverified", "the last block of a file is sent without verifying it", "model/content",
			Edit{"impl/storage/diskfile/verify_blocks.go", "crc); err != nil {", "crc); err != nil && end < v.sums.size {"}),
		one("block-checksums-not-stored", "uploads store no block checksums, so their ranges are not verified", "model/content",
			Edit{"impl/storage/diskfile/commit.go", "w.size > maxUnsummed {", "w.size <= maxUnsummed {"}),
	}
}
