package mutant

// degradedClusterBugs returns bugs that show only while replicas are unavailable or out of
// date.
func degradedClusterBugs() []Mutant {
	return []Mutant{
		{
			Name:     "unreadable-versions-have-no-parts",
			Bug:      "the collector ignores a failed read of an object's versions, and deletes the parts of a noncurrent version",
			Scenario: "races", Property: "conformance", Options: map[string]string{"match": "race-complete-versioning"},
			Edits: []Edit{{"impl/multipart/references.go", "	if err == nil {\n		err = s.current(ctx)\n	}\n", "	err = s.current(ctx)\n"}},
		}, {
			Name:     "tentative-version-committed",
			Bug:      "a retried conditional completion succeeds because its version exists, although its condition was never evaluated",
			Scenario: "races", Property: "conformance", Options: map[string]string{"match": "impaired-complete-create", "rounds": "25"},
			Edits: []Edit{
				{"impl/multipart/references.go", "!current && h.Get(conditionalMark) != \"\"", "!current && h.Get(conditionalMark) == \"never\""},
				{"impl/s3api/commit.go", "refs.Committed && !claimed.Conditional:", "refs.Committed:"},
				{"impl/multipart/record.go", "r.State == Completed && !r.Unconfirmed &&", "r.State == Completed &&"},
			},
		}, {
			Name:     "abort-supersedes-commit",
			Bug:      "an acknowledged metadata update is lost if another proxy's abort of it reached one replica first",
			Scenario: "races", Property: "conformance", Options: map[string]string{"match": "impaired-hold-tags", "rounds": "12"},
			Edits: []Edit{{"impl/client/metaupdate/view.go", "	if phaseOf(writeOf(a)) == commit && phaseOf(writeOf(b)) == abort {\n		return true\n	}\n", ""}},
		}, {
			Name:     "lock-read-beside-data",
			Bug:      "a DELETE takes the lock from the first replica that has the data, which may have missed the legal hold",
			Scenario: "races", Property: "conformance", Options: map[string]string{"match": "stale-lock-delete"},
			Edits: []Edit{
				{"impl/proxy/object_lock.go", "r.allowed(v.Object, v.Metadata); err != nil {\n		return err\n", "r.allowed(v.Object, v.Object); err != nil {\n		return err\n"},
				{"impl/proxy/object_lock.go", "r.allowed(v.Object, v.Metadata); err != nil {\n		return nil, err\n", "r.allowed(v.Object, v.Object); err != nil {\n		return nil, err\n"},
				{"impl/proxy/object_lock.go", "objectlock.SetCheckedAgainst(h, r.guards)", "objectlock.SetChecked(h)"}, // or a new lock's guard refuses it
			},
		}, {
			Name:     "removed-metadata-not-merged",
			Bug:      "a deleted bucket policy or ACL applies again while one replica still has it",
			Scenario: "races", Property: "conformance", Options: map[string]string{"match": "stale-removed-policy"},
			Edits: []Edit{{"impl/db/merge/head.go", "!known || v.Timestamp > have.Timestamp {", "v.Text != \"\" && (!known || v.Timestamp > have.Timestamp) {"}},
		}, {
			Name:     "unreadable-version-skipped",
			Bug:      "when the current version is deleted and the next one cannot be read, an older one becomes current",
			Scenario: "races", Property: "conformance", Options: map[string]string{"match": "impaired-delete-two-versions", "rounds": "25"},
			Edits: []Edit{{
				"impl/versioning/key.go",
				"		case head.Status == http.StatusNotFound: // the listing lags behind\n		case !head.OK():\n			return nil, web.NewResponse(http.StatusServiceUnavailable)\n",
				"		case !head.OK(): // the listing lags behind\n",
			}},
		},
	}
}
