// Package daemons holds the scenarios that test individual daemon passes: their
// effects, options, statistics and resource costs, and their behavior when
// clients write concurrently.
package daemons
