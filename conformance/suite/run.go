package suite

import (
	"cmp"
	"context"
	"fmt"
	"path"
	"strings"
	"sync"

	"apus/conformance/target"
)

// Options configures a run.
type Options struct {
	// Match is a comma-separated list of globs over case IDs. If it is empty, all cases match.
	Match string
	// Exclude is like Match, but for cases that do not run. If it is empty, none is excluded.
	Exclude string
	// Only, if not nil, reports whether to run the matching case with the given ID.
	Only func(id string) bool
	// Jobs is the number of cases that run concurrently; 0 means 1.
	Jobs int
	// Done, if not nil, is called with each result as it arrives, from one goroutine at a
	// time.
	Done func(Result)
	// Name distinguishes this run's resources from all others on the endpoint. If it is empty, the
	// API's Run function draws one, as package scope describes.
	Name string
}

// Run runs the cases that the options select, and returns the results in the order of cases.
// If the context is canceled, it returns the results so far with the context's error.
func Run(ctx context.Context, t *target.Target, info map[string]any, cases []Case, o Options) ([]Result, error) {
	picked, err := o.Select(cases)
	if err != nil {
		return nil, err
	}
	return runAll(ctx, t, info, picked, o), ctx.Err()
}

// Select returns the cases that Match, Exclude and Only choose.
func (o Options) Select(cases []Case) ([]Case, error) {
	var picked []Case
	for _, c := range cases {
		matched, err := matches(cmp.Or(o.Match, "*"), c.ID)
		if err != nil {
			return nil, fmt.Errorf("--match %w", err)
		}
		excluded, err := matches(o.Exclude, c.ID)
		if err != nil {
			return nil, fmt.Errorf("--exclude %w", err)
		}
		if matched && !excluded && (o.Only == nil || o.Only(c.ID)) {
			picked = append(picked, c)
		}
	}
	return picked, nil
}

// matches reports whether an ID matches one of the comma-separated globs.
func matches(globs, id string) (bool, error) {
	for glob := range strings.SplitSeq(globs, ",") {
		if ok, err := path.Match(strings.TrimSpace(glob), id); err != nil {
			return false, fmt.Errorf("%q: %w", glob, err)
		} else if ok {
			return true, nil
		}
	}
	return false, nil
}

// runAll runs cases concurrently. If the run is canceled, the remaining cases are skipped.
func runAll(ctx context.Context, t *target.Target, info map[string]any, cases []Case, o Options) []Result {
	results := make([]Result, len(cases))
	next := make(chan int)
	var wait sync.WaitGroup
	var mu sync.Mutex
	for range min(max(o.Jobs, 1), len(cases)) {
		wait.Go(func() {
			for i := range next {
				if err := ctx.Err(); err != nil {
					canceled := &stop{verdict: Skipped, message: "the run was canceled: " + err.Error(), incomplete: true}
					results[i] = cases[i].result(canceled, &stop{})
				} else {
					results[i] = cases[i].Run(ctx, t, info, o.Name)
				}
				if o.Done != nil {
					mu.Lock()
					o.Done(results[i])
					mu.Unlock()
				}
			}
		})
	}
	for i := range cases {
		next <- i
	}
	close(next)
	wait.Wait()
	return results
}
