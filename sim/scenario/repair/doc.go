// Package repair holds the scenarios that test how a cluster restores its data:
// replication, erasure-code reconstruction and ring rebalancing.
package repair
