// Package s3 holds the scenarios that test the S3 API: conformance, races and conditional writes.
package s3
