// Package daemons holds the scenarios that test individual daemon passes: their
// options, statistics and resource costs.
package daemons
