// Package harness holds the fixtures that scenarios share: clients, cluster
// options, request fault injection, disk scans and leak checks.
package harness
