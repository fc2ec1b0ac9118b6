package scenario

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"apus/impl/rare"
	"apus/sim/engine"
)

// Place is a coverage mark: a rarely executed line of code.
type Place struct {
	Name, Doc string
	// Open reports that no seed is known to reach the mark, which is a gap in the workload or
	// the faults.
	Open bool
}

// Places returns all coverage marks, sorted by name. The report of a run lists the ones that
// it reached in its Marks.
func Places() []Place {
	var list []Place
	for _, p := range rare.All() {
		list = append(list, Place{Name: p.Name, Doc: p.Doc})
	}
	open := unreached()
	for i := range list {
		list[i].Open = slices.Contains(open, list[i].Name)
	}
	slices.SortFunc(list, func(a, b Place) int { return cmp.Compare(a.Name, b.Name) })
	return list
}

// unreached lists the coverage marks that few or no seeds of [Targeted] and [General] reach. Remove a mark
// once a workload or fault reaches it. From then on, a nightly run that misses it fails.
func unreached() []string {
	return []string{
		"account-alone", // TestOptions in package daemons hits it
		"fragment-broken",
		"fragment-solitary",
		"linked-on-demand", // TestConditionalWrites in package s3 hits it
		"made-while-leaving",
		"mounted-under-write",
		"reclaim-put-off",
		"replaced-by-unsure",
		"ring-changed", // TestOptions in package daemons hits it
		"sent-twice",
	}
}

// withCoverageMarks wraps a scenario so that its report includes the coverage marks hit during
// the run.
func withCoverageMarks(run engine.Scenario) engine.Scenario {
	return func(ctx context.Context, w *engine.World) (*engine.Report, error) {
		before := map[string]int64{}
		for _, p := range rare.All() {
			before[p.Name] = p.Hits()
		}
		report, err := run(ctx, w)
		if err != nil {
			return nil, err
		}
		marks := map[string]int{}
		for _, p := range rare.All() {
			if n := p.Hits() - before[p.Name]; n > 0 {
				marks[p.Name] = int(n)
			}
		}
		if report.Marks == nil {
			report.Marks = map[string]int{}
		}
		maps.Copy(report.Marks, marks) // overwrite, so that a nested scenario is not counted twice
		return report, nil
	}
}
