package mutant

// exposureBugs returns bugs by which the S3 filter reveals data to an unauthorized client.
func exposureBugs() []Mutant {
	const dir = "impl/s3api/"
	one := func(name, match, bug string, edit Edit, options ...string) Mutant {
		m := Mutant{Name: name, Bug: bug, Scenario: "s3", Property: "conformance", Options: map[string]string{"match": match}, Edits: []Edit{edit}}
		for _, option := range options {
			m.Options[option] = "yes"
		}
		return m
	}
	return []Mutant{
		one("s3-block-before-normalising", "exposure-block-*", "the ACL .referrer:* makes a bucket public despite its public access block",
			Edit{"impl/swift/acl/acl.go", "parsed := Parse(clean)", "parsed := Parse(element[:min(len(element), len(clean))])"}),
		one("s3-principal-is-access-key", "exposure-short-key", "a user escapes a Deny statement by signing with the short access key",
			Edit{dir + "identity.go", "cmp.Or(u.proof.User, u.proof.AccessKey)", "cmp.Or(u.proof.AccessKey)"}),
		one("s3-parts-keep-copied-acl", "exposure-parts-revoked", "parts stay public after the ACL of their bucket is revoked",
			Edit{dir + "part_access.go", "effectiveACL(have, aclForParts(have, req.Method, path, use))", "joinACLs(own, aclForParts(have, req.Method, path, use))"}),
		one("s3-parts-of-old-versions-public", "exposure-parts-old", "readers of a bucket can read the parts of old versions",
			Edit{dir + "part_access.go", "resp.Header.Get(uploadIDSysmeta) == id", `id != ""`}),
		{
			Name: "s3-copy-from-parts", Bug: "copying from the parts container bypasses a Deny statement",
			Scenario: "s3", Property: "conformance", Options: map[string]string{"match": "exposure-parts-copied"},
			Edits: []Edit{
				{dir + "access.go", `return s3err.AccessDenied.WithReason("parts")`, "a.copySource, a.sourceAllowed = o, true\n\t\treturn nil"},
				{dir + "scope.go", "if isPart(path) && !addressesParts(req) {",
					"if path.Container == a.copySource.bucket {\n\t\treturn true\n\t}\n\tif isPart(path) && !addressesParts(req) {"},
			},
		},
		{
			Name: "copied-link-reads-anything", Bug: "a copy of the link to a version is followed without authorization, whatever its target",
			Scenario: "s3", Property: "conformance", Options: map[string]string{"match": "exposure-link-copied"},
			Edits: []Edit{
				{"impl/web/objectcopy/metadata.go", `case sysmetaPrefix + "Allow-Reserved-Names", `, "case "},
				{"impl/middleware/symlink/get.go", " && mayLeadTo(req.Path, swift.Unquote(link.path(req)))", ""},
			},
		},
		one("s3-private-acl-ignored", "exposure-private-object", "an object uploaded as private to a public bucket is public",
			Edit{dir + "acl.go", "isPrivateACL(canned) && swiftPath(r).IsObject()", "isPrivateACL(canned) && r == nil"}),
		one("s3-form-type-list", "exposure-form-types", "a form that is limited to images stores a page that browsers run",
			Edit{"impl/s3/form/policy.go", `if c.field != "content-type" {`, `if c.field != "" {`}),
		one("s3-anonymous-overrides", "exposure-overrides", "an anonymous client can have a public object served as HTML",
			Edit{dir + "params.go", "case h.call.unsignedAccount != \"\":", "case h.call.unsignedAccount != \"\" && !given:"}, "anonymous"),
		one("s3-missing-key-revealed", "exposure-missing-key", "an unauthorized user learns which keys exist",
			Edit{dir + "permissions.go", "return a.maskMissingKey(err, bucket, key)", "return err"}, "s3_acl"),
		one("s3-parsed-before-authorization", "exposure-before-parsing", "the request bodies of unauthorized users are read and parsed",
			Edit{dir + "access.go", "	if c.trusted || c.swiftOwner || isRead(c.client.Method) {\n", "	if c.trusted || c.swiftOwner || c.bucket != \"\" {\n"}),
	}
}
