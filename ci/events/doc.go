// Package events tests event notifications with real processes, and with the parsers of aws-lambda-go and minio-go.
// Run it with make events-test.
package events
