package mutant

// repairCostBugs returns bugs that keep repair correct but make it too expensive.
func repairCostBugs() []Mutant {
	return []Mutant{{
		Name: "objects-sent-again", Bug: "in every pass, replicators send objects that the other device already has",
		Scenario: "repair-traffic", Property: "large/moved", Options: map[string]string{"nodes": "3", "disks": "6", "objects": "300"},
		Edits: []Edit{
			{"impl/object/replicator/update.go", "\tif to.inSync {\n\t\treturn nil, nil\n\t}\n", ""},
			{"impl/object/ssync/line.go", "	if remote.Data.After(local.Data) {\n		w |= WantData\n", "	if !remote.Data.Before(local.Data) {\n		w |= WantData\n"},
		},
	}}
}
