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
)

// Run holds the inputs of a run. The seed generates everything else, such as the cluster and
// its clients.
type Run struct {
	Seed uint64
	Vary string // the value of [VaryOption]
}

// corpus holds the saved runs, one file each, and their features. A feature is a coverage mark
// that a run hit or a basic block that it covered.
type corpus struct {
	dir      string
	scenario string
	runs     []corpusEntry
	hits     map[string]int // by feature, the number of runs that had it, whether saved or not
}

// corpusEntry is a saved run.
type corpusEntry struct {
	Run
	features []string // those for which it was saved
}

// runsPerFeature is the number of saved runs that must have a feature before further ones are
// not worth saving.
const runsPerFeature = 2

// blocksNote is part of the first line of a file whose run was saved with block coverage.
const blocksNote = " blocks of code"

// suffix is the extension of corpus files.
const suffix = ".vary"

// file returns the path of a run's file.
func (c *corpus) file(r Run) string {
	sum := sha256.Sum256([]byte(r.Vary))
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
		r, err := parse(string(text))
		if err != nil {
			return nil, fmt.Errorf("%s: %w; remove the file if it is not needed", name, err)
		}
		r.Seed, err = strconv.ParseUint(strings.Split(filepath.Base(name), "-")[1], 10, 64)
		if err != nil {
			return nil, fmt.Errorf("%s: the file name has no seed; expected a name such as %s-17-0a1b2c3d%s", name, c.scenario, suffix)
		}
		runs = append(runs, r)
	}
	return runs, nil
}

// parse parses a corpus file: comment lines, and a list of variations.
func parse(text string) (Run, error) {
	var numbers []string
	for line := range strings.Lines(text) {
		if line = strings.TrimSpace(line); line != "" && !strings.HasPrefix(line, "#") {
			numbers = append(numbers, strings.Split(line, ",")...)
		}
	}
	for _, n := range numbers {
		if _, err := strconv.ParseUint(n, 10, 64); err != nil {
			return Run{}, fmt.Errorf("%q is not an unsigned 64-bit integer", n)
		}
	}
	return Run{Vary: strings.Join(numbers, ",")}, nil
}

// escapeGlob escapes the glob metacharacters in dir.
func escapeGlob(dir string) string {
	return strings.NewReplacer(`\`, `\\`, `*`, `\*`, `?`, `\?`, `[`, `\[`).Replace(dir)
}

// learn saves a run if it has features that too few other runs have, and otherwise removes its
// file. It returns the marks and the number of blocks that no other run has.
func (c *corpus) learn(r Run, marks, blocks []string) (newMarks []string, newBlocks int, err error) {
	if slices.ContainsFunc(c.runs, func(k corpusEntry) bool { return k.Run == r }) {
		return nil, 0, nil // a mutation can reproduce a saved run, which must be neither counted twice nor removed
	}
	var rare []string
	for i, feature := range slices.Concat(marks, blocks) {
		c.hits[feature]++
		n := c.hits[feature]
		if n <= runsPerFeature {
			rare = append(rare, feature)
		}
		if n == 1 && i < len(marks) {
			newMarks = append(newMarks, feature)
		} else if n == 1 {
			newBlocks++
		}
	}
	if len(rare) > 0 {
		c.runs = append(c.runs, corpusEntry{r, rare})
	}
	old, err := os.ReadFile(c.file(r))
	switch {
	case len(blocks) == 0 && strings.Contains(string(old), blocksNote):
		// The file stays as it is: marks alone cannot show that its run is redundant.
	case len(rare) > 0:
		err = c.save(r, marks, len(blocks))
	case errors.Is(err, fs.ErrNotExist):
		err = nil
	default:
		err = os.Remove(c.file(r))
	}
	return newMarks, newBlocks, err
}

// save writes a run's file.
func (c *corpus) save(r Run, marks []string, blocks int) error {
	if blocks > 0 {
		marks = append(slices.Clip(marks), fmt.Sprint(blocks, blocksNote))
	}
	text := fmt.Sprintf("# seed %d of scenario %s, which reaches %s\n", r.Seed, c.scenario, strings.Join(marks, ", "))
	if r.Vary != "" {
		text += r.Vary + "\n"
	}
	if err := os.MkdirAll(c.dir, 0o755); err != nil {
		return err
	}
	return os.WriteFile(c.file(r), []byte(text), 0o644)
}

// pick chooses a saved run. Each feature for which a run was saved adds 1/n² to its weight,
// where n runs have had the feature. The square keeps the thousands of blocks that every run
// covers from outweighing a few rare ones.
func (c *corpus) pick(rng *rand.Rand) (r Run, found bool) {
	const one = 1 << 40 // fixed point, since floating-point results can differ between CPUs
	var total uint64
	for _, k := range c.runs {
		var weight uint64
		for _, feature := range k.features {
			n := uint64(c.hits[feature])
			weight += max(1, one/(n*n))
		}
		if total += weight; rng.Uint64N(total) < weight {
			r = k.Run
		}
	}
	return r, total > 0
}
