package mutant

import "slices"

// filterBugs returns bugs that the proxy's filters had, or could have had: leaked sub-request
// responses and wrong responses. The numbers refer to OpenStack Swift's bug tracker on
// Launchpad.
func filterBugs() []Mutant { return slices.Concat(filterLeakBugs(), filterResponseBugs()) }

// filterLeakBugs returns bugs that fail to close the response to a sub-request.
func filterLeakBugs() []Mutant {
	leak := func(name, feature, bug string, edits ...Edit) Mutant {
		return Mutant{Name: name, Bug: bug, Package: apiTests, Test: "TestAbortedRequests/" + feature, Property: "no leak", Edits: edits}
	}
	return []Mutant{
		leak("refused-part-left-open", "slo", "a large object is left open if the requested part number does not exist",
			Edit{"impl/middleware/slo/get.go", "\tif errResp != nil {\n\t\tresp.Abandon()\n", "\tif errResp != nil {\n"}),
		leak("slo-delete-left-open", "slo faults", "deleting an ordinary object with multipart-manifest=delete leaves it open (#1980954)",
			Edit{"impl/middleware/slo/delete.go", "\t\tresp.Abandon() // the body may be large\n", ""}),
		leak("wrong-segment-left-open", "slo faults", "a segment that does not match the manifest is left open",
			Edit{"impl/middleware/segments/stream.go", "	if err != nil {\n		resp.Abandon()\n		return nil, true, err\n	}\n", "	if err != nil {\n		return nil, true, err\n	}\n"}),
		leak("static-link-left-open", "symlink", "a 409 for a static link whose target has changed leaves the target open",
			Edit{"impl/middleware/symlink/get.go", "\t\tresp.Abandon() // the body may be large\n", ""}),
		leak("directory-index-left-open", "staticweb", "a redirect to a directory leaves the directory's index open",
			Edit{"impl/middleware/staticweb/site.go", "\t\t\tresp.Abandon() // the body may be large\n", ""}),
		leak("copied-version-left-open", "versioning", "an object that is copied to create a version is left open (0b60b0bd7)",
			Edit{"impl/versioning/archive/archive.go", "	defer from.Abandon()\n", ""}),
		leak("null-version-left-open", "versioning", "a request for the null version leaves the current object open (d14381488)",
			Edit{"impl/versioning/version_id.go", "		resp.Abandon() // the current object is a version\n", ""}),
		leak("refused-version-left-open", "versioning", "a PUT that fails If-None-Match leaves the current object open",
			Edit{"impl/versioning/eventual_archive.go", "		current.Abandon()\n		return cur, false, web.NewResponse(http.StatusPreconditionFailed)\n", "		return cur, false, web.NewResponse(http.StatusPreconditionFailed)\n"}),
		leak("copy-413-left-open", "copy", "a copy that is rejected because the source is too large leaves the source open (#1698207)",
			Edit{"impl/middleware/copy/task.go", "		// The length is unknown only for a large object with very many segments.\n		src.Abandon()\n", ""}),
		leak("copy-source-left-open", "copy", "a copy that cannot be written leaves its source open",
			Edit{"impl/middleware/copy/task.go", "		} else {\n			src.Abandon()\n		}\n", "		}\n"}),
		foundWith("cases", "mode=calm features=archive", "archived-left-open", "an old version that is restored is left open (0b60b0bd7)", "no leak",
			Edit{"impl/versioning/archive/archive.go", "	defer from.Abandon()\n", "	if strings.HasSuffix(p.Container, \"archive\") {\n		defer from.Abandon()\n	}\n"}),
	}
}

// filterResponseBugs returns bugs by which filters send a wrong response.
func filterResponseBugs() []Mutant {
	return []Mutant{
		{
			Name: "removed-metadata-counts", Bug: "removed metadata counts towards a container's metadata limit",
			Scenario: "conformance", Property: "conformance", Options: map[string]string{"match": "container-post-*"},
			Edits: []Edit{{"impl/db/broker/metadata.go", "strings.ToLower(k), prefix); ok && v.Value != \"\" {\n", "strings.ToLower(k), prefix); ok {\n"}},
		}, {
			Name:     "refused-deletion-hides",
			Bug:      "an unauthorized DELETE of the current version is rejected, but the object disappears anyway",
			Scenario: "cases", Options: options("mode=calm features=users,versioning,swift,copies"),
			Edits: []Edit{{versioningDir + "eventual_version_id.go", "\t\tif errResp := o.prepareDelete(ctx, del); errResp != nil {\n\t\t\treturn errResp\n\t\t}\n", ""}},
		}, {
			Name: "empty-put-wrong-etag", Bug: "an empty PUT with the wrong ETag gets 503, not 422 (#1516579)",
			Package: apiTests, Test: "TestAbortedRequests/plain", Property: "features",
			Edits: []Edit{{"impl/proxy/fanout/put.go", "	return p.gather(nil)\n",
				"	a, err := p.gather(nil)\n	if r.Length == 0 && a.Status == http.StatusUnprocessableEntity {\n		a.Status = http.StatusServiceUnavailable\n	}\n	return a, err\n"}},
		}, {
			Name: "missing-first-segment", Bug: "a GET of a large object whose first segment is missing gets 200, not 409 (#1386568)",
			Package: apiTests, Test: "TestAbortedRequests/slo faults", Property: "features",
			Edits: []Edit{{"impl/middleware/segments/serve.go", "		if err := b.Open(); err != nil {\n", "		if err := b.Open(); err != nil && req.Method == \"\" {\n"}},
		}, {
			Name: "copy-judged-as-manifest", Bug: "conditional requests for a copy of a large object are evaluated against the ETag of the manifest's segments",
			Package: apiTests, Test: "TestAbortedRequests/copy", Property: "features",
			Edits: []Edit{{"impl/web/objectcopy/objectcopy.go", "		dropManifest(p.Header)\n", "		_ = dropManifest\n"}},
		}, {
			Name: "link-opens-doors", Bug: "a symlink reveals an object that the client is not authorized to read",
			Package: apiTests, Test: "TestAbortedRequests/symlink", Property: "features",
			Edits: []Edit{{"impl/middleware/symlink/get.go", "		sub = w.origin.Sub(w.origin.Method, path, source)\n", "		sub = w.origin.PreAuthorized(w.origin.Method, path, source)\n"}},
		}, {
			Name: "taken-not-counted", Bug: "a download that the proxy splices without reading resumes on another node from the start",
			Package: apiTests, Test: "TestAbortedRequests/plain", Property: "features",
			Edits: []Edit{{"impl/proxy/fanout/resume.go", "\treturn r.advance(n, r.cur.(web.ConnSource).Took(n, err))\n",
				"\terr = r.cur.(web.ConnSource).Took(n, err)\n\tif err != nil && n == 0 && r.ranges[0].Len() > 0 {\n" +
					"\t\tr.ranges[0].Start = 0\n\t}\n\treturn r.advance(n, err)\n"}},
		}, {
			Name: "double-resume-skips", Bug: "a download that is resumed for the second time skips a byte (#1717401)",
			Package: apiTests, Test: "TestAbortedRequests/plain", Property: "features",
			Edits: []Edit{
				{"impl/proxy/fanout/resume.go", "	err        error    // the latest failure\n", "	err        error    // the latest failure\n	again      bool\n"},
				{"impl/proxy/fanout/resume.go", "	requested := r.rangesToRequest()\n", "	if r.again {\n		r.ranges[0].Start++\n	}\n	r.again = true\n	requested := r.rangesToRequest()\n"},
			},
		},
	}
}
