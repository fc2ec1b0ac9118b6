// Command cluster is the earlier name of "go run ./ci/bench peer".
package main

import (
	"os"

	"apus/ci/bench/load"
	"apus/ci/bench/peercluster"
)

func main() { load.Main("peer", peercluster.Benchmark, os.Args[1:]) }
