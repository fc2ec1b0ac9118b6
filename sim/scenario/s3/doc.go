// Package s3 holds the scenarios that test the S3 API: conformance and races. TestConditionalWrites
// lets conditional writes compete under faults.
package s3
