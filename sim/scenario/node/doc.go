// Package node holds the scenarios that test a single storage node: crash
// recovery, the backend API and concurrent database access by another process.
package node
