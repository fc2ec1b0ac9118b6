package mutant

// applyBugs returns bugs in "apus apply".
func applyBugs() []Mutant {
	const hints = "cases=apply"
	return []Mutant{
		foundWith("cases", hints, "apply-key-born-enabled", "a run that fails leaves a key enabled that the file disables", "apply/granted",
			Edit{"impl/tools/apply/plan_keys.go", `string(expires), "Status", status)`, `string(expires))`}),
		foundWith("cases", hints, "apply-key-before-rights", "a new key works before its user has lost the old rights", "apply/granted",
			Edit{"impl/tools/apply/plan_identities.go", "first.planKeys(last, want, have)", "first.planKeys(first, want, have)"}),
		foundWith("cases", hints, "apply-keeps-membership", "pruning leaves a user in a group", "apply/granted",
			Edit{"impl/tools/apply/plan_identities.go", "lowered(have.Groups), iam.MaxGroupsOfUser", "lowered(have.Groups)[:min(len(want.Groups), len(have.Groups))], iam.MaxGroupsOfUser"}),
	}
}
