package mutant

// resurrectionBugs returns bugs by which a deleted object reappears, or a corrupt one is
// served.
func resurrectionBugs() []Mutant {
	const backdated = "settled/a backdated deletion that one node misses"
	return []Mutant{
		foundBy("settled", "backdated-tombstone-reclaimed", "a backdated tombstone is reclaimed at once, and a node that was down brings the object back", backdated,
			Edit{"impl/storage/diskfile/reclaim.go", "tombstone.DeletedAt().Before(", "tombstone.Before("}),
		foundBy("settled", "backdated-row-reclaimed", "a backdated deleted row is reclaimed at once, and a replica that was down lists the object again", backdated,
			Edit{"impl/db/broker/lifecycle.go", "swift.DeletionOffsets(t)", "swift.DeletionOffsets(swift.NewTimestamp(swift.MaxTicks, 0))"}),
		foundBy("settled", "tombstone-gone-before-log", "a tombstone is reclaimed while another worker's write-ahead log holds the object, and replay restores it",
			"settled/an old object in the log of a killed worker",
			Edit{"impl/storage/diskfile/files.go", " && !o.guardsLog(have.Tombstone)", " && !d.log.ReplayPending()"}),
		foundBy("settled", "repaired-copy-hides-corruption", "a download with corrupt bytes completes because the quarantined copy has been replaced meanwhile",
			"settled/a corrupt copy that is repaired during a download",
			Edit{"impl/proxy/fanout/corrupt.go", "corrupt = resp.Header.Get(swift.CopyIDHeader) != c.id", "corrupt = resp.Status == http.StatusNotFound"}),
		foundBy("settled", "whole-range-unverified", "a range that covers the entire file is sent without checking it against the ETag",
			"settled/a range over all of a corrupt copy",
			Edit{"impl/storage/diskfile/body_range.go", "\t\treturn fullRange{b}, nil\n", "		return &bodyRange{b: b, pos: start, end: end}, nil\n"}),
	}
}
