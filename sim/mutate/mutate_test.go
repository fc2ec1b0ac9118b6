package mutate

import (
	"go/parser"
	"go/token"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// TestCompile type-checks every rewritten package. One mutant that does not compile would
// break all the others.
func TestCompile(t *testing.T) {
	if testing.Short() {
		t.Skip("type-checks all of impl twice; run by make test-long")
	}
	packages, err := Linked(t.Context(), "../..")
	if err != nil || !slices.Contains(packages, "impl/s3api") || slices.Contains(packages, "impl/host/real") {
		t.Fatalf("the simulator links %v: %v", packages, err)
	}
	s, err := Load(t.Context(), "../..", packages)
	if err != nil {
		t.Fatal(err)
	}
	mutants, files := s.Mutants()
	ids := map[string]*Mutant{}
	for _, m := range mutants {
		if other := ids[m.ID]; other != nil {
			t.Errorf("%v and %v have the same ID", m, other)
		}
		ids[m.ID] = m
		if strings.HasPrefix(m.Was, "assert.That(") {
			t.Errorf("%v changes an assertion", m)
		}
	}
	for _, e := range Equivalents() {
		if ids[e.ID] == nil {
			t.Errorf("mutant %s no longer exists; remove it from the list of equivalent mutants: %s", e.ID, e.What)
		}
	}
	const sampled = 2000
	some := s.Rewrite(Sample(mutants, sampled, 1))
	for _, files := range [][]Rewritten{files, some} {
		changed := map[string]string{}
		for _, f := range files {
			changed[f.Name] = f.Text
		}
		for _, p := range s.packages {
			s.checkRewritten(t, p, changed)
		}
	}
	numbers := map[string]bool{}
	call := regexp.MustCompile(toggleName + `\.[\w\[\]]+\((\d+)`)
	for _, f := range some {
		for _, match := range call.FindAllStringSubmatch(f.Text, -1) {
			numbers[match[1]] = true
		}
	}
	if len(numbers) != sampled {
		t.Errorf("the files for %d mutants contain %d", sampled, len(numbers))
	}
}

// checkRewritten type-checks a package with some files changed, and checks that no line has
// moved.
func (s *Source) checkRewritten(t *testing.T, p *source, changed map[string]string) {
	t.Helper()
	fset := token.NewFileSet()
	again := source{path: p.path}
	for _, f := range p.files {
		text, ok := changed[f.name]
		if !ok {
			text = f.text
		}
		if strings.Count(text, "\n") != strings.Count(f.text, "\n") {
			t.Errorf("%s has a different number of lines than its original", f.name)
		}
		tree, err := parser.ParseFile(fset, f.name, text, parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}
		again.files = append(again.files, file{f.name, text, tree})
	}
	if err := again.check(fset, s.compiled); err != nil {
		t.Error(err)
	}
}

// A larger sample starts with the smaller one, and the selection does not depend on the order or position of the mutants.
func TestSample(t *testing.T) {
	var all []*Mutant
	for i := range 60 {
		m := &Mutant{Line: i / 2}
		m.identify(i)
		all = append(all, m)
	}
	few, many := Sample(all, 9, 1), Sample(all, 30, 1)
	if !slices.Equal(few, many[:9]) {
		t.Error("the sample of 30 does not start with the sample of 9")
	}
	lines := map[int]bool{}
	for _, m := range many {
		lines[m.Line] = true
	}
	if len(lines) != 30 {
		t.Errorf("30 mutants are on %d of the 30 lines", len(lines))
	}
	backwards := slices.Clone(all)
	slices.Reverse(backwards)
	for _, m := range backwards {
		m.Line += 7
	}
	if !slices.Equal(few, Sample(backwards, 9, 1)) {
		t.Error("the order or position of the source matters")
	}
	if slices.Equal(few, Sample(all, 9, 2)) {
		t.Error("the seed does not matter")
	}
	if got := Sample(all, 1000, 1); len(got) != len(all) {
		t.Errorf("%d of %d", len(got), len(all))
	}
}

// Neither a small package nor a line with many mutants is favoured.
func TestSampleIsUniformByLine(t *testing.T) {
	var all []*Mutant
	for i, line := range []int{0, 1, 2, 3, 3, 3, 3, 3, 3, 3} {
		m := &Mutant{Package: []string{"small", "large"}[min(line, 1)], Line: line}
		m.identify(i)
		all = append(all, m)
	}
	var lines [4]int
	mutants := map[*Mutant]bool{}
	for seed := range uint64(2000) {
		m := Sample(all, 1, seed)[0]
		lines[m.Line]++
		mutants[m] = true
	}
	if slices.Min(lines[:]) < 430 || slices.Max(lines[:]) > 570 || len(mutants) != len(all) {
		t.Errorf("the lines were selected %v times, and %d of %d mutants", lines, len(mutants), len(all))
	}
}
