// Package s3 holds the scenarios that test the S3 API: conformance,
// lifecycle rules, races and conditional writes.
package s3
