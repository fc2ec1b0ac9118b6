// Package daemons holds the scenarios that measure what daemons and requests cost. Its tests run single passes
// of the daemons in simulated clusters, and check their options and statistics.
//
// TestStatistics fails on a reported value that has no row in statistics_table_test.go.
package daemons
