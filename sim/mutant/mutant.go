// Package mutant defines the planted bugs that the simulator must find. Each is a small change
// to source files that is compiled into the simulator with go build -overlay and is never part
// of production code. A planted bug that no seed finds is a defect of the simulator.
//
// # Adding a planted bug
//
// Add an entry to one of the files of this package; table.go lists the groups. An entry has:
//
//   - a name, and a description in the words of a bug report;
//   - the scenario or Go test, and the property that must detect it. A failed assertion also counts,
//     and in the scenario cases any violation;
//   - edits, each of which replaces text that occurs exactly once in a source file. The tests of
//     this package fail if one no longer matches.
//
// If detection takes many seeds, the workload or the faults rarely reach the bug. Improve them.
// Prefer the scenarios cases and backend.
package mutant

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
)

// Mutant is one planted bug.
type Mutant struct {
	Name string
	// Bug describes the defect as a bug report would.
	Bug string
	// Scenario is the simulation that must find the bug, when run with Options.
	Scenario string
	Options  map[string]string
	// Test, if set, is the Go test or subtest that must find the bug in place of a scenario, and
	// Package is its directory in the module. The test must call harness.RunSeeds.
	Package, Test string
	// Property is the name of the check that must find the bug. A run that fails only for
	// other reasons is not a detection, unless an assertion fails. If it is empty, any failure is one.
	Property string
	// Edits are applied to sources of the module.
	Edits []Edit
}

// Edit replaces text that must occur in the file exactly once.
type Edit struct {
	File string // relative to the module
	Old  string
	New  string
}

// Load reads bugs from a file that holds a JSON array.
func Load(file string) ([]Mutant, error) {
	text, err := os.ReadFile(file)
	if err != nil {
		return nil, err
	}
	var all []Mutant
	if err := json.Unmarshal(text, &all); err != nil {
		return nil, fmt.Errorf("%s: %w; expected an array of bugs", file, err)
	}
	names := map[string]bool{}
	for i, m := range all {
		if !filepath.IsLocal(m.Name) || names[m.Name] || len(m.Edits) == 0 {
			return nil, fmt.Errorf("%s: bug %d is named %q and has %d edits; give it an edit, and a unique name that suits a directory", file, i+1, m.Name, len(m.Edits))
		}
		names[m.Name] = true
	}
	return all, nil
}

// Write writes the modified files below dir, and returns a map from each original file to its
// replacement.
func (m Mutant) Write(module, dir string) (map[string]string, error) {
	texts, err := m.apply(module)
	if err != nil {
		return nil, err
	}
	return write(module, dir, texts)
}

// apply returns the modified content of the files that the bug changes.
func (m Mutant) apply(module string) (map[string]string, error) {
	texts := map[string]string{}
	for _, e := range m.Edits {
		text, ok := texts[e.File]
		if !ok {
			raw, err := os.ReadFile(filepath.Join(module, e.File))
			if err != nil {
				return nil, fmt.Errorf("planted bug %s: %w", m.Name, err)
			}
			text = string(raw)
		}
		if n := strings.Count(text, e.Old); n != 1 {
			return nil, fmt.Errorf("planted bug %s: %s contains %q %d times, want once; update the bug's edit to match the code",
				m.Name, e.File, e.Old, n)
		}
		texts[e.File] = strings.Replace(text, e.Old, e.New, 1)
	}
	return texts, nil
}

func write(module, dir string, texts map[string]string) (map[string]string, error) {
	out := map[string]string{}
	for file, text := range texts {
		to := filepath.Join(dir, strings.ReplaceAll(file, "/", "_"))
		if err := errors.Join(os.MkdirAll(dir, 0o755), os.WriteFile(to, []byte(text), 0o644)); err != nil {
			return nil, err
		}
		out[filepath.Join(module, file)] = to
	}
	return out, nil
}
