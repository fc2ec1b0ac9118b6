package doors

import (
	"fmt"
	"strings"

	"apus/faults/plan"
)

// Names returns the names of the built-in plans.
func Names() []string { return []string{"mild", "rough"} }

// mild is a plan in which clients notice only delays and lagging listings. No object server
// misses a write, which would make it serve stale data.
const mild = `at 0s for 1m net-latency proxy1 delay=2ms jitter=60ms
at 4s for 6s disk-slow node1/d1 delay=200ms
at 14s for 6s net-latency node2 delay=100ms jitter=100ms
at 24s for 6s disk-slow node3/d3 delay=100ms
at 34s for 6s net-latency proxy1 delay=500ms
at 44s for 4s kill node2/container
at 52s for 6s kill node1/container
`

// roughFaults are the faults that clients notice, each on all nodes or on the proxy. None
// lasts longer than 2s and there is a gap of at least a second between two, so one of three
// attempts succeeds.
var roughFaults = []string{
	"kill node*",
	"kill proxy1",
	"net-reset proxy1 after=8192",
	"disk-full node*/d*",
	"net-latency proxy1 delay=1500ms",
	"disk-eio node*/d*",
	"kill proxy1",
	"net-reset proxy1 after=0 p=0.5",
	"kill node*/object",
	"net-reset proxy1 after=65536",
	"disk-readonly node*/d*",
	"kill node*/container",
}

// Named returns a built-in plan for a cluster whose node N has the device dN.
func Named(name string, nodes int) (p plan.Plan, ok bool) {
	text := ""
	switch name {
	case "mild":
		for line := range strings.Lines(mild) {
			if nodes >= 3 || strings.Contains(line, "proxy1") || strings.Contains(line, "node1/d1") { // the others need replicas
				text += line
			}
		}
	case "rough":
		text = "at 0s for 1m net-latency proxy1 delay=2ms jitter=100ms\n"
		for i, fault := range roughFaults {
			line := fmt.Sprintf("at %ds for 2s %s\n", 2+5*i, fault)
			if !strings.Contains(line, "*") {
				text += line
				continue
			}
			for n := range nodes {
				text += strings.ReplaceAll(line, "*", fmt.Sprint(n+1))
			}
		}
	default:
		return nil, false
	}
	p, err := plan.Parse(text)
	if err != nil {
		panic(err) // a mistake in this file
	}
	return p, true
}
