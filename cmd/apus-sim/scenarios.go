package main

import (
	"apus/sim/engine"
	"apus/sim/engine/demo"
	"apus/sim/scenario"
)

// defaultScenario is the default of --scenario.
const defaultScenario = scenario.Default

// scenarios returns all scenarios that can be run.
func scenarios() registry {
	all := registry(scenario.Registry())
	all["demo"] = &scenario.Entry{
		Doc: "Tests the simulation engine itself with plain HTTP servers. Takes about a second.", Run: demo.Run, Options: []string{engine.PartsOption},
	}
	return all
}
