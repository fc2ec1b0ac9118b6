package main

import (
	"cmp"
	"fmt"
	"maps"
	"path/filepath"
	"regexp"
	"slices"

	"apus/sim/engine"
)

// cause is a group of failures with the same check and the same masked message.
type cause struct {
	Check   string   `json:"check"`
	Pattern string   `json:"pattern"` // the masked message
	Count   int      `json:"count"`
	Seeds   []uint64 `json:"seeds"`
	Example example  `json:"example"`

	failures   []example
	unreported bool // the runs ended without a report, and so have no list of violations
}

// example is one failure. The Example of a group is that with the lowest seed.
type example struct {
	Seed    uint64 `json:"seed"`
	Message string `json:"message"`
	Dir     string `json:"dir"`
	Replay  string `json:"replay"`
}

// causes groups failures by check and masked message.
type causes map[[2]string]*cause

// add records a failure that is saved in dir, and returns its group.
func (c causes) add(r *engine.Result, dir, replay string) *cause {
	check, message := firstFailure(r)
	key := [2]string{check, mask(message)}
	group := c[key]
	if group == nil {
		group = &cause{Check: key[0], Pattern: key[1], unreported: r.Report == nil}
		c[key] = group
	}
	failure := example{r.Seed, message, dir, replay}
	if group.Count == 0 || r.Seed < group.Example.Seed {
		group.Example = failure
	}
	group.Count++
	group.Seeds = append(group.Seeds, r.Seed)
	group.failures = append(group.failures, failure)
	return group
}

// first returns the group with the lowest seed, or nil if nothing has failed.
func (c causes) first() *cause {
	if len(c) == 0 {
		return nil
	}
	return slices.MinFunc(c.sorted(), func(a, b *cause) int { return bySeed(a.Example, b.Example) })
}

func bySeed(a, b example) int { return cmp.Or(cmp.Compare(a.Seed, b.Seed), cmp.Compare(a.Dir, b.Dir)) }

// sorted returns the groups, largest first.
func (c causes) sorted() []*cause {
	groups := slices.AppendSeq([]*cause{}, maps.Values(c))
	for _, group := range groups {
		slices.Sort(group.Seeds)
	}
	slices.SortFunc(groups, func(a, b *cause) int {
		return cmp.Or(cmp.Compare(b.Count, a.Count), bySeed(a.Example, b.Example))
	})
	return groups
}

// headline describes the group's example in one short line.
func (c *cause) headline() string {
	return clip(fmt.Sprintf("seed %d: %s: %s", c.Example.Seed, c.Check, c.Example.Message))
}

// nextSteps says how to examine the group's example.
func (c *cause) nextSteps() string {
	name := violationsName
	if c.unreported {
		name = resultName
	}
	return "next: read " + filepath.Join(c.Example.Dir, name) + ", or run explain or shrink with the arguments of replay"
}

// details returns the command that replays the group's example, and a line for each failure.
func (c *cause) details() []string {
	lines := []string{"replay: " + c.Example.Replay, c.nextSteps()}
	for _, f := range slices.SortedFunc(slices.Values(c.failures), bySeed) {
		lines = append(lines, fmt.Sprintf("seed %d, saved in %s: %s", f.Seed, f.Dir, f.Message))
	}
	return lines
}

// firstFailure returns the check and the message of a failed run's first violation, or their
// equivalents for a run that has no report.
func firstFailure(r *engine.Result) (check, message string) {
	switch {
	case r.Error != "":
		return "could not run", r.Error
	case r.Crash != nil:
		return r.Crash.Kind, cmp.Or(headline(r.Crash.Output), r.Crash.Status)
	case r.Report == nil:
		return "could not run", "no report"
	}
	return r.Report.Violations[0].Check, r.Report.Violations[0].Message
}

// masks are applied in order. The last one covers every word that contains a digit: numbers,
// durations, timestamps, addresses and names such as node3.
var masks = []struct {
	pattern     *regexp.Regexp
	replacement string
}{
	{regexp.MustCompile(`"(?:[^"\\]|\\.)*"|\B'[^']*'\B|` + "`[^`]*`"), `"*"`},
	{regexp.MustCompile(`(^|[\s(\[=])/\S*[^\s:,;)\]]`), "$1/*"},
	{regexp.MustCompile(`\b[[:xdigit:]]{8,}(?:-[[:xdigit:]]{4,})*\b`), "0"},
	{regexp.MustCompile(`(?:\B-)?[\pL\w]*\d[\pL\w]*(?:[-.:,][\pL\w]*\d[\pL\w]*)*`), "#"},
}

// mask replaces the parts of a message that vary between failures with the same cause: quoted
// names, paths, IDs and numbers.
func mask(message string) string {
	for _, m := range masks {
		message = m.pattern.ReplaceAllString(message, m.replacement)
	}
	return message
}
