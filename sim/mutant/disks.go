package mutant

// sickDiskBugs returns bugs by which a disk that is slow, or fails its reads, passes for healthy.
func sickDiskBugs() []Mutant {
	const slow, reads = "impl/proxy/fanout/slow.go", "impl/storage/label/reads.go"
	return []Mutant{
		foundWith("cases", "cases=disks", "slow-disk-read", "reads keep going to a disk that takes 0.3 s for each", "disks/awaited",
			Edit{slow, "n.mu.first = append(others, slow...)", "n.mu.first = append(slow, others...)"}),
		foundWith("cases", "cases=disks consistency=strong", "slow-disk-awaited", "each phase of a write waits for a slow disk, although it has a quorum", "disks/awaited",
			Edit{slow, "return n != nil && n.opts.Strong && !n.opts.AwaitSlow", "return false"}),
		foundWith("cases", "cases=disks", "slow-disk-shunned", "a disk that was slow gets no reads after it has recovered", "disks/shunned",
			Edit{slow, "return d.trials <= trialsPerInterval", "return false"}),
		foundWith("cases", "cases=disks", "unreadable-disk-quarantines", "a disk that fails every read quarantines each object, and gets it again from replication", "disks/quarantined",
			Edit{"impl/storage/diskfile/quarantine.go", "if label.IsReadError(reason) {", "if false {"}),
		foundWith("cases", "cases=disks", "unreadable-disk-in-service", "a disk that fails every read stays in service, and apus health does not show it", "disks/unreported",
			Edit{reads, "_ = d.mark()", "_ = d.mark"}),
	}
}
