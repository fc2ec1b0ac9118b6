package main

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"apus/sim/scenario"
)

// marksMissed is printed when a required coverage mark was not hit.
const marksMissed = "apus-sim: some coverage marks were never hit; run more seeds, or extend the workload or the faults"

func marksCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "marks [DIR...]",
		Short: "List the coverage marks, or check that runs have hit them",
		Long: `List the coverage marks: named, rarely executed branches that the simulation should
reach. A run says nothing about bugs in a branch that it did not execute.

With the --out directories of runs, which may be of different scenarios, print the
marks that none of them hit, and exit with 1 if there are any.

No seed is known to hit the marks labelled "open", so neither this check nor
run --reach-all requires them.`,
		Example: "  apus-sim marks\n  apus-sim marks out/sim out/general",
		Args:    cobra.ArbitraryArgs,
		RunE: func(cmd *cobra.Command, dirs []string) error {
			if len(dirs) > 0 {
				return checkMarks(cmd, dirs)
			}
			for _, p := range scenario.Places() {
				state := ""
				if p.Open {
					state = "open"
				}
				fmt.Fprintf(cmd.OutOrStdout(), "%-26s %-5s %s\n", p.Name, state, p.Doc)
			}
			return nil
		},
	}
}

// checkMarks fails unless the runs in the directories have together hit all expected marks.
func checkMarks(cmd *cobra.Command, dirs []string) error {
	total := newCoverage()
	for _, dir := range dirs {
		run, err := loadManifest(dir)
		if err != nil {
			return err
		}
		m := newMerger() // one for each run, because different scenarios use the same seeds
		m.sum.begin()
		m.sum.coverage = total
		if err := m.readResults(cmd.Context(), run); err != nil {
			return err
		}
		if len(m.problems) > 0 {
			return errors.New(m.problems[0])
		}
	}
	if total.print(cmd.OutOrStdout()); len(total.missed()) > 0 {
		fmt.Fprintln(cmd.ErrOrStderr(), marksMissed)
		return errFound
	}
	return nil
}

// coverage records which coverage marks the runs have hit.
type coverage struct {
	runs     map[string]int // number of runs that hit each mark
	expected []string       // marks that are known to be reachable, in order
}

func newCoverage() coverage {
	c := coverage{runs: map[string]int{}}
	for _, p := range scenario.Places() {
		c.runs[p.Name] = 0
		if !p.Open {
			c.expected = append(c.expected, p.Name)
		}
	}
	return c
}

// add counts a run that hit the mark. It returns false if mark is not a coverage mark.
func (c *coverage) add(mark string) bool {
	n, known := c.runs[mark]
	if known {
		c.runs[mark] = n + 1
	}
	return known
}

// missed returns the expected marks that were not hit.
func (c *coverage) missed() []string {
	return slices.DeleteFunc(slices.Clone(c.expected), func(name string) bool { return c.runs[name] > 0 })
}

// check returns a missedMarks error unless all expected marks were hit.
func (c *coverage) check() error {
	if missed := c.missed(); len(missed) > 0 {
		return missedMarks(missed)
	}
	return nil
}

// missedMarks is the failure of --reach-all.
type missedMarks []string

func (m missedMarks) Error() string { return "coverage marks never hit: " + abbreviate(m) }

func (missedMarks) Unwrap() error { return errFound }

func (c *coverage) print(w io.Writer) {
	reached := 0
	for _, n := range c.runs {
		if n > 0 {
			reached++
		}
	}
	fmt.Fprintf(w, "coverage marks: %d of %d hit", reached, len(c.runs))
	if never := c.missed(); len(never) > 0 {
		fmt.Fprintf(w, "; missed: %s", strings.Join(never, ", "))
	}
	fmt.Fprintln(w)
}
