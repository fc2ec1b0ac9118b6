package mutant

var (
	ignoreCompleteLease    = Edit{"impl/multipart/record.go", "return (r.State == Replacing || r.State == Completing) &&", "return r.State == Replacing &&"}
	newTimestampOnRetry    = Edit{"impl/s3api/commit.go", "	if !claimed.InDoubt {\n", "	if claimed.Stored() {\n"}
	ignoreManifestInFlight = Edit{"impl/multipart/collector/garbage.go", "hint != nil && hint.Completing &&", "hint != nil && hint.Name == \"\" &&"}
	ignoreReferences       = Edit{"impl/multipart/collector/garbage.go", "{ return f.refs.Has(p.Name) }", "{ return p.Name == \"\" }"}
)

// ignoreManifestOnAbort lets an abort delete parts that a manifest refers to.
var ignoreManifestOnAbort = Edit{"impl/multipart/collector/garbage.go", "	if err == nil && refs.Archived {\n",
	"	if r.State == multipart.Aborted {\n		refs = &multipart.References{}\n	}\n	if err == nil && refs.Archived {\n"}

// multipartBugs returns bugs in S3 multipart uploads and in the part collector.
func multipartBugs() []Mutant {
	return []Mutant{
		{
			Name: "s3-late-part", Bug: "a part whose body ends after CompleteMultipartUpload replaces a part of the object",
			Scenario: "races", Property: "conformance", Options: map[string]string{"match": "race-part-complete"},
			Edits: []Edit{{"impl/s3api/part_guard.go", "if !b.checked && (", "if b.checked && ("}},
		}, {
			Name: "s3-abort-and-complete-win", Bug: "AbortMultipartUpload deletes the parts of an upload that is being completed",
			Scenario: "races", Property: "conformance", Options: map[string]string{"match": "race-abort-complete", "rounds": "25"},
			Edits: []Edit{
				ignoreCompleteLease,
				ignoreManifestOnAbort,
				ignoreManifestInFlight,
			},
		}, {
			Name: "s3-completed-twice", Bug: "two concurrent CompleteMultipartUpload requests create two versions",
			Scenario: "races", Property: "conformance", Options: map[string]string{"match": "race-complete-twice"},
			Edits: []Edit{
				ignoreCompleteLease,
				newTimestampOnRetry,
			},
		}, {
			Name: "s3-parts-from-one-replica", Bug: "ListParts omits an acknowledged part that one container replica has missed",
			Scenario: "races", Property: "conformance", Options: map[string]string{"match": "stale-list-parts"},
			Edits: []Edit{{"impl/multipart/store.go", "if reads {", "if reads && p.IsObject() {"}},
		}, {
			Name:     "s3-live-parts-collected",
			Bug:      "the collector deletes parts that an object refers to",
			Scenario: "cases", Options: options("mode=budget features=multipart,versioning"),
			Edits: []Edit{ignoreReferences},
		},
	}
}
