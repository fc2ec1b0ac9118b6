package main

import (
	"slices"
	"strings"

	"apus/sim/engine"
	"apus/sim/shrink"
)

// guesses returns much smaller cases that may fail like the given run. Each keeps only the requests that concern the
// path of a violation.
func guesses(c shrink.Case, result *engine.Result) (cases []shrink.Case) {
	const maxPaths = 3
	var paths []string
	for _, v := range failures(result) {
		if v.Path != "" && !slices.Contains(paths, v.Path) && len(paths) < maxPaths {
			paths = append(paths, v.Path)
			cases = append(cases, partGuesses(c, v.Path)...)
		}
	}
	return cases
}

// partGuesses returns two cases: one with only the parts whose names end with the object's
// name, and one that also has the parts that are not requests.
func partGuesses(c shrink.Case, name string) []shrink.Case {
	var alone, disturbed []string
	for _, part := range c.Parts {
		if strings.HasSuffix(part, " "+name) {
			alone = append(alone, part)
		} else if strings.Contains(part, ", request ") {
			continue
		}
		disturbed = append(disturbed, part)
	}
	if alone == nil {
		return nil
	}
	return []shrink.Case{{Seed: c.Seed, Parts: alone}, {Seed: c.Seed, Parts: disturbed}}
}
