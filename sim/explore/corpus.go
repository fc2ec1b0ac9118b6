package explore

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"apus/faults/catalog"
	"apus/faults/plan"
)

// Run holds the inputs of a run. The seed generates the cluster and its clients.
type Run struct {
	Seed uint64
	Plan string // the fault plan
}

// corpus holds the saved runs, one file each, and the marks that they hit.
type corpus struct {
	dir      string
	scenario string
	runs     []corpusEntry
}

// corpusEntry is a run that hit marks which too few other runs hit.
type corpusEntry struct {
	Run
	marks []string
}

// runsPerMark is the number of saved runs that must hit a mark before further ones are not
// worth saving.
const runsPerMark = 2

// suffix is the extension of corpus files.
const suffix = ".plan"

// file returns the path of a run's file, which can be passed to apus-sim as a plan.
func (c *corpus) file(r Run) string {
	sum := sha256.Sum256([]byte(r.Plan))
	return filepath.Join(c.dir, fmt.Sprintf("%s-%d-%x%s", c.scenario, r.Seed, sum[:4], suffix))
}

// load reads the saved runs in the order of their file names. It ignores other files.
func (c *corpus) load() ([]Run, error) {
	names, err := filepath.Glob(filepath.Join(escapeGlob(c.dir), c.scenario+"-*-*"+suffix))
	if err != nil {
		return nil, err
	}
	var runs []Run
	for _, name := range names {
		text, err := os.ReadFile(name)
		if err != nil {
			return nil, err
		}
		p, err := plan.Parse(string(text))
		if err == nil {
			err = p.Validate(catalog.Vocabulary{})
		}
		if err != nil {
			return nil, fmt.Errorf("%s: %w; remove the file if it is not needed", name, err)
		}
		seed, err := strconv.ParseUint(strings.Split(filepath.Base(name), "-")[1], 10, 64)
		if err != nil {
			return nil, fmt.Errorf("%s: the file name has no seed; expected a name such as %s-17-0a1b2c3d%s", name, c.scenario, suffix)
		}
		runs = append(runs, Run{Seed: seed, Plan: p.String()})
	}
	return runs, nil
}

// escapeGlob escapes the glob metacharacters in dir.
func escapeGlob(dir string) string {
	return strings.NewReplacer(`\`, `\\`, `*`, `\*`, `?`, `\?`, `[`, `\[`).Replace(dir)
}

// learn saves a run if it hit marks that too few other runs hit, and otherwise removes its
// file. It returns the marks that no other run hit.
func (c *corpus) learn(r Run, marks []string) (first []string, err error) {
	if slices.ContainsFunc(c.runs, func(k corpusEntry) bool { return k.Run == r }) {
		return nil, nil // a mutation can reproduce a saved run, which must be neither counted twice nor removed
	}
	useful := false
	for _, p := range marks {
		n := c.hitCount(p)
		useful = useful || n < runsPerMark
		if n == 0 {
			first = append(first, p)
		}
	}
	if !useful {
		if err := os.Remove(c.file(r)); !errors.Is(err, fs.ErrNotExist) {
			return nil, err
		}
		return nil, nil
	}
	c.runs = append(c.runs, corpusEntry{r, marks})
	text := fmt.Sprintf("# seed %d of scenario %s, which reaches %s\n%s", r.Seed, c.scenario, strings.Join(marks, ", "), r.Plan)
	if err := os.MkdirAll(c.dir, 0o755); err != nil {
		return nil, err
	}
	return first, os.WriteFile(c.file(r), []byte(text), 0o644)
}

// hitCount returns the number of saved runs that hit a mark.
func (c *corpus) hitCount(mark string) (n int) {
	for _, k := range c.runs {
		if slices.Contains(k.marks, mark) {
			n++
		}
	}
	return n
}

// pick chooses a mark uniformly from those that saved runs hit, and then one of the runs that
// hit it. Runs with rare marks are therefore mutated as often as runs with common ones.
func (c *corpus) pick(rng *rand.Rand) (Run, bool) {
	var marks []string
	for _, k := range c.runs {
		marks = append(marks, k.marks...)
	}
	slices.Sort(marks)
	if marks = slices.Compact(marks); len(marks) == 0 {
		return Run{}, false
	}
	mark := marks[rng.IntN(len(marks))]
	var candidates []Run
	for _, k := range c.runs {
		if slices.Contains(k.marks, mark) {
			candidates = append(candidates, k.Run)
		}
	}
	return candidates[rng.IntN(len(candidates))], true
}
