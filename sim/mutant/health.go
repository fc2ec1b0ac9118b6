package mutant

// foundByVerdict returns a bug for the scenario that queries "apus health" in every run.
func foundByVerdict(name, bug, property string, edits ...Edit) Mutant {
	return foundBy("health-report", name, bug, property, edits...)
}

// healthBugs returns bugs in "apus health".
func healthBugs() []Mutant {
	return []Mutant{
		foundByVerdict("lost-copies-called-whole", "an object whose copies are all quarantined is not reported as missing, because all devices agree", "health/green",
			Edit{"impl/storage/health/evaluate.go", "		c.lost = j.lost[d.ID][p]\n", ""}),
		foundByVerdict("remade-database-called-whole", "an account or container that a client recreated after all copies were lost is reported as healthy, although its rows are gone", "health/green",
			Edit{"impl/storage/health/quarantine.go", "		return err == nil && !made.After(changed)\n", "		return err == nil && !made.IsZero()\n"}),
		foundWith("health-report", "operator=disk consistency=eventual", "back-and-not-noticed", "a quarantined item that has been restored is reported as missing forever", "health/red",
			Edit{"impl/storage/health/quarantine.go", "return !content.Before(lostContent) && ", "return content.Before(lostContent) && "}),
		foundByVerdict("lost-fragments-called-whole", "an object with too few fragments left to rebuild the others is not reported as missing", "health/green",
			Edit{"impl/object/reconstructor/survey.go", "	case res.Lacking() > 0:\n", "	case res.Lacking() < 0:\n"}),
		foundByBackend("objects", "parallel-audit-once", "an object-auditor with several workers reads nothing after its first pass", "healed objects/damaged",
			Edit{"impl/object/auditor/auditor.go", "\t\ta.removeStatus(slices.Concat(complete...), all)\n", "\t\ta.removeStatus(slices.Concat(complete[:0]...), all)\n"}),
	}
}
