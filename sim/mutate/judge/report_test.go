package judge

import (
	"math"
	"strings"
	"testing"

	"apus/sim/mutate"
)

func TestCount(t *testing.T) {
	found := Finding{By: "seed 1", Reached: []string{"seed 1"}}
	missed := Finding{Reached: []string{"seed 1"}}
	verdict := func(path string, simulator, tests Finding, equal string) Verdict {
		return Verdict{Mutant: &mutate.Mutant{Package: path}, Simulator: simulator, Tests: &tests, Equal: equal}
	}
	shares := Count([]Verdict{
		verdict("b", found, found, ""),
		verdict("b", found, missed, ""),
		verdict("a", missed, found, ""),
		verdict("a", missed, Finding{}, ""),
		verdict("a", Finding{}, Finding{}, ""),
		verdict("a", missed, missed, "the same"),
	}, []*mutate.Mutant{{ID: "1", Package: "a"}, {ID: "2", Package: "a"}, {ID: "1", Package: "c"}})
	want := []Shares{
		{Package: "a", Mutants: 3, Tested: 3, Equal: 1, Tests: 1, Either: 1, Unreached: 1, Possible: 2, Reached: 2},
		{Package: "b", Mutants: 2, Tested: 2, Simulator: 2, Tests: 1, Either: 2, Reached: 2},
		{Package: "c", Possible: 1},
		{Package: "all", Mutants: 5, Tested: 5, Equal: 1, Simulator: 2, Tests: 2, Either: 3, Unreached: 1, Possible: 3, Reached: 4},
	}
	if len(shares) != len(want) {
		t.Fatalf("%+v", shares)
	}
	for i, s := range shares {
		if want[i].Low, want[i].High = wilson(want[i].Simulator, want[i].Mutants); s != want[i] {
			t.Errorf("got %+v, want %+v", s, want[i])
		}
	}
	var table strings.Builder
	if err := PrintTable(&table, shares); err != nil {
		t.Fatal(err)
	}
	if !strings.Contains(table.String(), "2 (40%)") || !strings.Contains(table.String(), "12-77%") {
		t.Errorf("no share of 2 in 5 with its interval:\n%s", table.String())
	}
}

func TestWilson(t *testing.T) {
	for _, c := range []struct {
		n, of     int
		low, high float64
	}{{81, 263, 0.2553, 0.3662}, {15, 148, 0.0624, 0.1605}, {0, 20, 0, 0.1611}, {1, 29, 0.0061, 0.1718}} {
		if low, high := wilson(c.n, c.of); math.Abs(low-c.low) > 1e-4 || math.Abs(high-c.high) > 1e-4 {
			t.Errorf("%d of %d: %.4f to %.4f, want %v to %v", c.n, c.of, low, high, c.low, c.high)
		}
	}
}

func TestDescribeFailure(t *testing.T) {
	for _, c := range []struct{ name, output, want string }{
		{"a test", "=== RUN\n--- FAIL: TestA (0.1s)\n    --- FAIL: TestA/b (0s)\nFAIL\n", "--- FAIL: TestA"},
		{"a panic", "x\npanic: no such thing\n\ngoroutine 1\n", "panic: no such thing"},
		{"something else", "first\nlast\n", "exit status 2: last"},
		{"nothing", "", "exit status 2: "},
	} {
		t.Run(c.name, func(t *testing.T) {
			if got := describeFailure(c.output, "exit status 2"); got != c.want {
				t.Errorf("%q, want %q", got, c.want)
			}
		})
	}
}
