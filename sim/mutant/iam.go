package mutant

// iamBugs returns bugs in the iam filter.
func iamBugs() []Mutant {
	return []Mutant{
		foundBy("iam", "iam-cache-never-refreshes", "a revoked key keeps working at a proxy that has cached its user", "iam/revoked",
			Edit{"impl/iam/cache.go", "case age < refreshAge:", "case age >= 0:"}),
		foundBy("iam", "iam-token-revived", "a session or Swift token works again when its user or key is enabled again", "iam/revoked",
			Edit{"impl/iam/caller.go", "key.Revocations != t.KeyRevocations:", "key.Revocations < t.KeyRevocations:"}),
		foundBy("iam", "iam-group-not-left", "a user keeps the rights of a group from which it has been removed", "iam/revoked",
			Edit{"impl/iam/groups.go", `c.action == "RemoveUserFromGroup" {`, `c.action == "" {`}),
		foundBy("iam", "iam-id-not-compared", "the sessions of a deleted role get the rights of a new role with its name", "iam/revoked",
			Edit{"impl/iam/caller.go", "return r.ID == ref.ID && (", "return ("}),
	}
}
