// Package api holds the scenarios that test the Swift API through the proxy:
// conformance, aborted requests, caching and sharded containers.
package api
