// Package api holds the scenarios that test the Swift API through the proxy:
// conformance, aborted downloads and caching. TestAbortedRequests aborts requests for all other features.
package api
