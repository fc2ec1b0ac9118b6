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
		foundBy("access", "administrator-ignores-deny", "an IAM administrator deletes through the Swift API what a bucket policy denies it", "access/changed",
			Edit{"impl/access/gate.go", "	v := facts.decide(a)\n", "	v := facts.decide(a)\nif req.Owner && v.Outcome == Denied && facts.who.Class == IAM {\nv.Outcome = ByACL\n}\n"}),
		foundBy("access", "owner-ignores-deny-in-swift", "without policies_in_swift_api, a Deny does not bind the account's owner in the Swift API", "access/not-refused",
			Edit{"impl/access/decide.go", "v := d.byPolicies(effects); !v.Allowed() {", "v := d.byPolicies(effects); !v.Allowed() && !owner {"}),
		foundBy("access", "bucket-acl-opens-private-object", "the read ACL of a bucket opens an object that was uploaded as private", "access/disclosed",
			Edit{"impl/access/private.go", "|| allowedWithoutACL() {", "|| allowedWithoutACL != nil {"}),
		foundBy("access", "unread-policy-allows", "a bucket whose settings cannot be read counts as one without a policy", "access/disclosed",
			Edit{"impl/access/decide.go", "	bucket, err := d.facts.Bucket(e.On)\n	switch {", "	bucket, err := d.facts.Bucket(e.On)\nerr = nil\n	switch {"}),
		foundBy("access", "token-outlives-key", "a Swift token works after its tempauth user has got another key", "access/not-revoked",
			Edit{"impl/middleware/tempauth/users.go", `u.secret + " " + u.allGroups`, "u.allGroups"}),
		foundBy("access", "post-expires-version", "a user who may not delete versions destroys one with a Swift POST that sets an expiry", "access/changed",
			postAddsIf(expiring)),
		foundBy("access", "post-alters-version", "a user with only PutObject changes the metadata or the bytes of a version with a Swift POST", "access/changed",
			postAddsIf("!"+expiring)),
		foundBy("access", "swift-copy-reads-tags", "a Swift copy keeps the tags of a source whose tags the user may not read", "access/not-refused",
			Edit{effects, `effects = append(effects, ForAction("GetObjectTagging", r.CopyOf[i], Incidental))`, ""}),
		foundBy("access", "s3-copy-writes-tags", "an S3 copy keeps its tags although the user may not tag objects", "access/changed",
			Edit{"impl/s3api/copy.go", `append(ofTags, effect.ForAction("PutObjectTagging", on, effect.Incidental))`, "ofTags"}),
		foundBy("access", "swift-copy-has-no-source", "a Deny on s3:x-amz-copy-source does not apply to a Swift copy", "access/changed",
			Edit{effects, "effects[0].CopyOf = &r.CopyOf[0]", ""}),
		foundBy("access", "deny-ends-with-path", "a bucket policy's Deny for a user ends when the user's path changes", "access/not-refused",
			Edit{"impl/s3/accesspolicy/principal.go", "anyPath := restricts || ", "anyPath := !restricts && "}),
	}
}

// omittedChecks returns filters that omit a check, or act with their own rights instead of the client's.
func omittedChecks() []Mutant {
	const dir = "impl/middleware/"
	changes := func(name, bug string, edit Edit) Mutant { return foundBy("access", name, bug, "access/changed", edit) }
	discloses := func(name, bug string, edit Edit) Mutant {
		return foundBy("access", name, bug, "access/disclosed", edit)
	}
	return []Mutant{
		changes("bulk-preauthorized", "a bulk request deletes and writes objects that its client may not",
			Edit{dir + "bulk/bulk.go", "s := req.Sub(method, path, source)", "s := req.PreAuthorized(method, path, source)"}),
		discloses("segments-preauthorized", "a large object gives its readers the segments that they may not read",
			Edit{dir + "segments/segments.go", `req := Sub(f.req, http.MethodGet, "/"+version+"/"+path.Account+name, f.source, "MultipartGET")`,
				`req := f.req.PreAuthorized(http.MethodGet, "/"+version+"/"+path.Account+name, f.source)`}),
		discloses("copy-source-preauthorized", "a Swift copy reads a source that its client may not",
			Edit{dir + "copy/task.go", `get := t.client.Sub(http.MethodGet, "", source)`, `get := t.client.PreAuthorized(http.MethodGet, "", source)`}),
		changes("manifest-segments-unchecked", "a client stores a manifest with segments that it may not read",
			Edit{dir + "slo/slo.go", "	return segments.Sub(req, method, path, source, agent)\n",
				"if method == http.MethodHead {\nreturn req.PreAuthorized(method, path, source)\n}\nreturn segments.Sub(req, method, path, source, agent)\n"}),
		changes("stack-popped-unchecked", "a DELETE restores an archived version without the right to write",
			Edit{dir + "versionedwrites/legacy/write.go", "denial := versions.authorizeOnce(ctx); denial != nil", "denial := (*web.Response)(nil); denial != nil"}),
		changes("form-upload-unchecked", "an S3 browser upload is not authorized",
			Edit{"impl/s3api/post_form.go", `action: "PutObject"}); err != nil {`, "action: \"PutObject\"}); hasErrorCode(err, s3err.AccessDenied) {\nc.trusted = true\n} else if err != nil {"}),
		changes("key-of-bulk-deletion-unchecked", "DeleteObjects deletes the keys that its client may not",
			Edit{"impl/s3api/delete_objects.go", "auth, err := h.auth.authorizeDelete(&d)\n",
				"auth, err := h.auth.authorizeDelete(&d)\nif err != nil {\nauth, err = h.auth.narrowed(), nil\nauth.call.key, auth.call.trusted = d.key, true\n}\n"}),
		discloses("source-grants-unchecked", "with s3_acl, an S3 copy ignores the grants of its source",
			Edit{"impl/s3api/copy.go", "err := reader.checkSourceGrants(source); err != nil", "err := error(nil); err != nil"}),
		discloses("sysmeta-disclosed", "responses of the Swift API have the tags of objects",
			Edit{dir + "gatekeeper/gatekeeper.go", "	Strip(resp.Header)\n", ""}),
		discloses("owner-headers-shown", "whoever may list a container learns its TempURL keys",
			Edit{"impl/proxy/container.go", "	c.dropOwnerHeaders(resp.Header)\n", ""}),
	}
}
