// Package api holds the scenarios that test the Swift API through the proxy:
// conformance, aborted requests and caching.
package api
