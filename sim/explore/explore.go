// Package explore implements a coverage-guided search for runs that cover new basic blocks
// (package cover measures them) or hit new coverage marks (package scenario lists them). Such
// runs are saved as files and mutated, since one rare branch is often close to another.
//
// The runs to try depend only on the round number, the corpus and the coverage of earlier
// runs, so a search takes the same path on any number of CPUs.
package explore

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"

	"apus/sim/scenario"
)

// VaryOption is the scenario option whose value is a comma-separated list of numbers, each of
// which regenerates one part of the seed's run. A search mutates a run by appending a number.
const VaryOption = "vary"

// Search is the state of a search in one scenario.
type Search struct {
	// Next is the first unused seed.
	Next uint64

	corpus corpus
	old    []Run // saved by an earlier search and not yet rerun
	round  uint64
}

// New starts a search whose corpus is in dir. Runs that are already there are run first, and
// stay only if they are still useful. New seeds start at first or, if that is 0, after the
// highest seed in the corpus.
func New(dir, name string, entry *scenario.Entry, first uint64) (*Search, error) {
	if !slices.Contains(entry.Options, VaryOption) {
		return nil, fmt.Errorf("the runs of scenario %s cannot be mutated, because it has no option %s; use general or one of its presets", name, VaryOption)
	}
	s := &Search{Next: first, corpus: corpus{dir: dir, scenario: name, hits: map[string]int{}}}
	var err error
	if s.old, err = s.corpus.load(); err != nil {
		return nil, err
	}
	if first == 0 {
		s.Next = 1
		for _, r := range s.old {
			s.Next = max(s.Next, r.Seed+1)
		}
	}
	return s, nil
}

// CorpusSize returns the number of runs in the corpus.
func (s *Search) CorpusSize() int { return len(s.corpus.runs) }

// File returns the path that a run has if it is in the corpus.
func (s *Search) File(r Run) string { return s.corpus.file(r) }

// Round returns the next n distinct runs to try.
func (s *Search) Round(n int) (runs []Run) {
	s.round++
	rng := rand.New(rand.NewPCG(s.Next, s.round))
	for len(runs) < n {
		if r := s.nextRun(rng); !slices.Contains(runs, r) {
			runs = append(runs, r)
		}
	}
	return runs
}

// nextRun returns the runs saved by an earlier search until there are none left. After that it
// returns either a new seed or a mutation of a saved run.
func (s *Search) nextRun(rng *rand.Rand) Run {
	if len(s.old) > 0 {
		r := s.old[0]
		s.old = s.old[1:]
		return r
	}
	const fresh = 2 // one run in this many uses an unmutated seed
	from, found := s.corpus.pick(rng)
	if !found || rng.IntN(fresh) == 0 {
		return Run{Seed: s.nextSeed()}
	}
	from.Vary = strings.TrimPrefix(fmt.Sprint(from.Vary, ",", rng.Uint64()), ",")
	return from
}

func (s *Search) nextSeed() uint64 {
	s.Next++
	return s.Next - 1
}

// Learn records the coverage marks that a run hit, and returns those that no run in the corpus
// had hit before. The runs of a round must be passed in order.
func (s *Search) Learn(r Run, marks []string) ([]string, error) {
	first, _, err := s.LearnBlocks(r, marks, nil)
	return first, err
}

// LearnBlocks is like [Search.Learn], and also records the basic blocks that the run covered.
// newBlocks is the number of them that no earlier run covered.
func (s *Search) LearnBlocks(r Run, marks, blocks []string) (newMarks []string, newBlocks int, err error) {
	return s.corpus.learn(r, marks, blocks)
}
