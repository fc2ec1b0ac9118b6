// Package node holds the scenarios that test a single storage node: crash recovery and the
// backend API. TestSharedDatabases lets another process write to the node's databases.
package node
