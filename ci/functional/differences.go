package main

import "strings"

// knownDifference is a test that expects a feature that apus implements to be rejected, a bug of Swift that apus
// does not have, or a request that the installed boto3 does not send.
type knownDifference struct {
	test    string // function name, in any class
	failure string // the beginning of the assertion that fails against apus
	why     string
}

func knownDifferences() []knownDifference {
	return []knownDifference{
		{"test_bucket_put_object_lock_configuration", "400 != 501", "object lock is implemented, and an empty rule is malformed"},
		{"test_complete_multi_upload_conditional", "404 != 501", "If-Match is evaluated, and the object does not exist"},
		{"test_put_object_conditional_requests", "200 != 501", "If-None-Match is evaluated, and the condition holds"},
		{"test_list_marker_and_version_marker_is_null", "Lists differ: [{'bytes': 8,", "the current version has is_latest, which Swift's bug 2147042 omits"},
		{
			"test_different_checksum_requested", "'Expe[17 chars]amz-checksum- header. Multiple checksum Types",
			"without TLS, a boto3 before 1.36 sends a second header instead of a trailer, and Swift has this message for that too",
		},
	}
}

// differs is the outcome of a test that fails because of a known difference.
const differs = "differs"

// unknownParameter begins the error of a boto3 that is older than a test, and has sent nothing.
const unknownParameter = "botocore.exceptions.ParamValidationError: Parameter validation failed: Unknown parameter in input: "

// classify changes the outcome of an expected failure to differs, and that of a test which boto3 cannot run to skipped.
// A test that fails in any other way remains failed.
func classify(r result) result {
	if r.outcome == "failed" && strings.HasPrefix(r.reason, unknownParameter) {
		return result{"skipped", r.id, r.reason}
	}
	for _, p := range knownDifferences() {
		if r.outcome == "failed" && strings.HasSuffix(r.id, "::"+p.test) && strings.HasPrefix(r.reason, "AssertionError: "+p.failure) {
			return result{differs, r.id, p.why}
		}
	}
	return r
}
