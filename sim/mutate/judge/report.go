package judge

import (
	"cmp"
	"fmt"
	"io"
	"math"
	"slices"
	"strings"
	"text/tabwriter"

	"apus/sim/mutate"
)

// Shares counts how many mutants of a package were detected, and by which kind of detector.
type Shares struct {
	Package   string `json:"package"` // or "all"
	Mutants   int    `json:"mutants"` // excluding equivalent mutants
	Equal     int    `json:"equal"`
	Simulator int    `json:"simulator"`
	Tests     int    `json:"tests"`
	Tested    int    `json:"asked"` // mutants on which unit tests were run
	Either    int    `json:"either"`
	Unreached int    `json:"unreached"` // mutants that neither kind of detector reached
	// Possible is the number of possible mutants, tested or not. Reached is the number of
	// Mutants that the simulator's seeds reach.
	Possible int `json:"possible"`
	Reached  int `json:"reached"`
	// Low and High bound the share of all mutants that the simulator detects, with 95 % confidence.
	Low  float64 `json:"low"`
	High float64 `json:"high"`
}

// wilson returns the Wilson score interval of a share of n in of, with 95 % confidence.
func wilson(n, of int) (low, high float64) {
	if of == 0 {
		return 0, 1
	}
	const z = 1.959964
	hits, size := float64(n), float64(of)
	centre, margin := hits+z*z/2, z*math.Sqrt(hits*(size-hits)/size+z*z/4)
	return max(0, (centre-margin)/(size+z*z)), min(1, (centre+margin)/(size+z*z))
}

func (s *Shares) add(v Verdict) {
	if v.Equal != "" {
		s.Equal++
		return
	}
	s.Mutants++
	for _, c := range []struct {
		n    *int
		true bool
	}{
		{&s.Simulator, v.Simulator.Found()},
		{&s.Reached, v.Simulator.Reached != nil},
		{&s.Tests, v.Tests.Found()},
		{&s.Tested, v.Tests != nil},
		{&s.Either, v.Found()},
		{&s.Unreached, v.Unreached()},
	} {
		if c.true {
			*c.n++
		}
	}
}

// Found reports whether any detector detected the mutant.
func (v Verdict) Found() bool { return v.Simulator.Found() || v.Tests.Found() }

// Unreached reports whether no detector executed the mutated code.
func (v Verdict) Unreached() bool {
	return v.Simulator.Reached == nil && (v.Tests == nil || v.Tests.Reached == nil)
}

// Count returns the counts for each package, sorted by name, followed by the total.
func Count(verdicts []Verdict, possible []*mutate.Mutant) []Shares {
	all := Shares{Package: "all"}
	var out []Shares
	of := func(path string) *Shares {
		i := slices.IndexFunc(out, func(s Shares) bool { return s.Package == path })
		if i < 0 {
			i, out = len(out), append(out, Shares{Package: path})
		}
		return &out[i]
	}
	for _, v := range verdicts {
		of(v.Package).add(v)
		all.add(v)
	}
	for _, m := range possible {
		of(m.Package).Possible++
		all.Possible++
	}
	slices.SortFunc(out, func(a, b Shares) int { return cmp.Compare(a.Package, b.Package) })
	out = append(out, all)
	for i, s := range out {
		out[i].Low, out[i].High = wilson(s.Simulator, s.Mutants)
	}
	return out
}

// PrintTable prints the counts as a table. It omits packages of which no mutant was tested.
func PrintTable(out io.Writer, shares []Shares) error {
	w := tabwriter.NewWriter(out, 0, 0, 2, ' ', tabwriter.AlignRight)
	fmt.Fprintln(w, "package\tmutants\tsimulator\t95% interval\tunit tests\teither\tnever reached\tequivalent\tsimulator reaches\t")
	for _, s := range shares {
		if s.Mutants+s.Equal == 0 {
			continue
		}
		fmt.Fprintf(w, "%s\t%d\t%s\t%.0f-%.0f%%\t%s\t%s\t%d\t%d\t%s\t\n", s.Package, s.Mutants,
			formatShare(s.Simulator, s.Mutants), 100*s.Low, 100*s.High,
			formatShare(s.Tests, s.Tested), formatShare(s.Either, s.Mutants), s.Unreached, s.Equal,
			formatShare(s.Reached, s.Mutants))
	}
	return w.Flush()
}

func formatShare(n, of int) string {
	if of == 0 {
		return "-"
	}
	return fmt.Sprintf("%d (%d%%)", n, (100*n+of/2)/of)
}

// Print prints a mutant and the results of its detectors.
func (v Verdict) Print(out io.Writer) {
	fmt.Fprintf(out, "%s %s:%d %s: %s\n", v.ID, v.File, v.Line, v.Function, v.Slip)
	for line := range strings.Lines(v.Diff) {
		fmt.Fprint(out, "    "+line)
	}
	v.Simulator.print(out, "simulator")
	if v.Tests != nil {
		v.Tests.print(out, "unit tests")
	}
	if v.Equal != "" {
		fmt.Fprintf(out, "  equivalent: %s\n", v.Equal)
	}
}

func (f Finding) print(out io.Writer, label string) {
	switch {
	case f.Found():
		fmt.Fprintf(out, "  %s: found by %s: %s\n", label, f.By, f.Why)
	case f.Reached == nil:
		fmt.Fprintf(out, "  %s: never reached\n", label)
	case f.Changed == 0:
		fmt.Fprintf(out, "  %s: not found by %s\n", label, f.runs())
	default:
		fmt.Fprintf(out, "  %s: not found by %s, of which %d changed behaviour\n", label, f.runs(), f.Changed)
	}
}

// runs names the first runs that reached the mutant, and counts the others.
func (f Finding) runs() string {
	const most = 8
	if len(f.Reached) <= most {
		return strings.Join(f.Reached, ", ")
	}
	return fmt.Sprintf("%s and %d more", strings.Join(f.Reached[:most], ", "), len(f.Reached)-most)
}
