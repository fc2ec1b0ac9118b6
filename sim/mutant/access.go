package mutant

// accessBugs returns ways around a policy.
func accessBugs() []Mutant {
	const (
		effects  = "impl/swift/effect/request.go"
		post     = "effects = []Effect{{Kind: Alter, On: on}}"
		expiring = `(r.Header["X-Delete-At"] != nil || r.Header["X-Delete-After"] != nil)`
	)
	postAddsIf := func(condition string) Edit {
		return Edit{effects, post, post + "\nif " + condition + " {\neffects[0].Kind = Add\n}"}
	}
	return []Mutant{
		foundBy("access", "post-expires-version", "a user who may not delete versions destroys one with a Swift POST that sets an expiry", "access/changed",
			postAddsIf(expiring)),
		foundBy("access", "post-alters-version", "a user with only PutObject changes the metadata or the bytes of a version with a Swift POST", "access/changed",
			postAddsIf("!"+expiring)),
		foundBy("access", "swift-copy-reads-tags", "a Swift copy keeps the tags of a source whose tags the user may not read", "access/not-refused",
			Edit{effects, `effects = append(effects, ForAction("GetObjectTagging", r.CopyOf[i], Incidental))`, ""}),
		foundBy("access", "s3-copy-writes-tags", "an S3 copy keeps its tags although the user may not tag objects", "access/changed",
			Edit{"impl/middleware/s3api/copy.go", `append(ofTags, effect.ForAction("PutObjectTagging", on, effect.Incidental))`, "ofTags"}),
		foundBy("access", "swift-copy-has-no-source", "a Deny on s3:x-amz-copy-source does not apply to a Swift copy", "access/changed",
			Edit{effects, "effects[0].CopyOf = &r.CopyOf[0]", ""}),
		foundBy("access", "administrator-ignores-deny", "an IAM administrator deletes through the Swift API what a bucket policy denies it", "access/changed",
			Edit{"impl/middleware/access/gate.go", "	v := facts.decide(a)\n", "	v := facts.decide(a)\nif req.Owner && v.Outcome == Denied && facts.who.Class == IAM {\nv.Outcome = ByACL\n}\n"}),
		foundBy("access", "deny-ends-with-path", "a bucket policy's Deny for a user ends when the user's path changes", "access/not-refused",
			Edit{"impl/middleware/s3api/policy/principal.go", "anyPath := restricts || ", "anyPath := !restricts && "}),
	}
}
