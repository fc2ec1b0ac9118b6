package mutant

// advisories returns bugs that reintroduce vulnerabilities listed in ci/advisories.md, and
// others through which a client receives data that it did not request.
func advisories() []Mutant {
	return []Mutant{
		{
			Name: "tempurl-put-copies", Bug: "a TempURL PUT with X-Copy-From copies a private object (CVE-2026-97149)",
			Scenario: "conformance", Property: "conformance", Options: map[string]string{"match": "tempurl-no-copy"},
			Edits: []Edit{
				{"impl/middleware/tempurl/tempurl.go", `, "X-Copy-From"}`, "}"},
				{"impl/middleware/tempurl/sign/scope.go", "Reads(method) && Reads(req.Method) && k.covers(target, p)", "k.covers(target, p)"},
			},
		}, {
			Name: "s3-copy-rereads-source", Bug: "an S3 copy checks its conditions on one object and copies the one that has replaced it",
			Scenario: "races", Property: "conformance", Options: map[string]string{"match": "race-copy-overwrite", "rounds": "20"},
			Edits: []Edit{{"impl/s3api/copy.go", "	put := objectcopy.Put(r, o.resp)\n",
				"\tput := objectcopy.Put(r, o.resp)\n\tput.Header.Del(\"Etag\")\n\tput.Body, put.ContentLength = http.NoBody, 0\n" +
					"\tput.Header.Set(\"X-Copy-From\", swift.QuotePath(cp.call.source.bucket+\"/\"+cp.call.source.key))\n" +
					"\tput.Header.Set(\"Content-Length\", \"0\")\n\tput.SetQuery(cp.call.source.versionQuery())\n"}},
		},
	}
}
