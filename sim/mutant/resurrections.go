package mutant

// clockFarAhead is a fault plan in which one storage node starts with the wrong year.
const clockFarAhead = "at 3s for 20s boot-clock node2 by=87600h\n"

// resurrectionBugs returns bugs by which a deleted object reappears, or a corrupt one is
// served.
func resurrectionBugs() []Mutant {
	return []Mutant{
		foundByBackend("objects", "backdated-tombstone-reclaimed", "a backdated tombstone is reclaimed at once, and a node that was down brings the object back", "copies/order",
			Edit{"impl/storage/diskfile/reclaim.go", "(tombstone.DeletedAt())", "(tombstone)"}),
		foundWithPlan(clockFarAhead, "reclaimed-by-own-clock", "a storage node whose clock is ahead by reclaim_age forgets its deletions at once", "copies/order",
			Edit{"impl/storage/clustertime/clustertime.go", "	return s.clusterTime()\n", "	return local\n"}),
		foundByBackend("rows", "backdated-row-reclaimed", "a backdated deleted row is reclaimed at once, and a replica that was down lists the object again", "copies/lost",
			Edit{"impl/db/broker/lifecycle.go", "swift.DeletionOffsets(t)", "swift.DeletionOffsets(swift.NewTimestamp(swift.MaxTicks, 0))"}),
		foundByBackend("objects", "tombstone-gone-before-log", "a tombstone is reclaimed while another worker's write-ahead log holds the object, and replay restores it", "copies/order",
			Edit{"impl/storage/diskfile/files.go", "case o.guardsLog(tombstone):", "case o.dev.log.ReplayPending():"}),
		foundByBackend("objects", "repaired-copy-hides-corruption", "a download with corrupt bytes completes because the quarantined copy has been replaced meanwhile", "model/content",
			Edit{"impl/proxy/fanout/corrupt.go", "corrupt = resp.Header.Get(swift.CopyIDHeader) != c.id", "corrupt = resp.Status == http.StatusNotFound"}),
		foundByBackend("objects", "whole-range-unverified", "a range that covers the entire file is sent without checking it against the ETag", "model/content",
			Edit{"impl/storage/diskfile/body_range.go", "\t\treturn fullRange{b}, nil\n", "		return &bodyRange{b: b, pos: start, end: end}, nil\n"}),
	}
}
