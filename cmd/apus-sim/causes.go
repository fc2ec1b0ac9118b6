package main

import (
	"cmp"
	"fmt"
	"io"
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
}

// example is the failure with the lowest seed in a group.
type example struct {
	Seed    uint64 `json:"seed"`
	Message string `json:"message"`
	Dir     string `json:"dir"`
	Replay  string `json:"replay"`
}

// causes groups failures by check and masked message.
type causes map[[2]string]*cause

// add records a failure of the run that m describes.
func (c causes) add(m *manifest, r *engine.Result) {
	check, message := firstFailure(r)
	key := [2]string{check, mask(message)}
	group := c[key]
	if group == nil {
		group = &cause{Check: key[0], Pattern: key[1]}
		c[key] = group
	}
	if group.Count == 0 || r.Seed < group.Example.Seed {
		s := settings{options: options{files: m.OptionFiles}}
		group.Example = example{r.Seed, message, filepath.Join(m.dir, seedDirName(r.Seed)), s.replayLine(r.Job)}
	}
	group.Count++
	group.Seeds = append(group.Seeds, r.Seed)
}

// sorted returns the groups, largest first.
func (c causes) sorted() []*cause {
	groups := slices.AppendSeq([]*cause{}, maps.Values(c))
	for _, group := range groups {
		slices.Sort(group.Seeds)
	}
	slices.SortFunc(groups, func(a, b *cause) int {
		return cmp.Or(cmp.Compare(b.Count, a.Count), cmp.Compare(a.Example.Seed, b.Example.Seed))
	})
	return groups
}

func (c *cause) print(w io.Writer) {
	seeds := make([]string, len(c.Seeds))
	for i, seed := range c.Seeds {
		seeds[i] = fmt.Sprint(seed)
	}
	fmt.Fprintf(w, "%s: %s\n  %d failed: %s\n  seed %d: %s\n  saved in %s\n  replay: %s\n",
		c.Check, c.Pattern, c.Count, abbreviate(seeds), c.Example.Seed, c.Example.Message, c.Example.Dir, c.Example.Replay)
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
