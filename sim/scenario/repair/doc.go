// Package repair holds the scenarios that test the repair traffic of a large cluster, and ring rebalancing.
package repair
