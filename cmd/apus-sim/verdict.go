package main

import (
	"errors"
	"fmt"
	"io"
	"strings"
	"time"
	"unicode/utf8"
)

// Limits of the printed summary. Paths and commands are never cut, so a long one exceeds the width.
const (
	maxSummaryLines = 5
	maxLineWidth    = 119
)

// print prints the verdict and the few lines that follow it. outcome is the error with which the
// command ends, and details is the file that has everything else.
func (s *summary) print(w io.Writer, outcome error, details string) {
	lines := []string{s.verdict(outcome) + "; details: " + details}
	if line := s.workloadLine(); line != "" {
		lines = append(lines, clip(line))
	}
	if first := s.causes.first(); first != nil {
		lines = append(lines, first.headline(), "replay: "+first.Example.Replay)
	}
	for _, remark := range s.remarks(outcome) {
		lines = append(lines, clip(remark))
	}
	for _, line := range lines[:min(len(lines), maxSummaryLines-1)] {
		fmt.Fprintln(w, line)
	}
	// Scripts read the last line.
	fmt.Fprintf(w, "sim: %d seeds, %s requests, %d violations\n", s.seeds, thousands(s.requests), s.violations)
}

// verdict begins with PASS if the command exits with 0, and otherwise with FAIL.
func (s *summary) verdict(outcome error) string {
	word, seeds := "PASS", counted(s.seeds, "seed")
	if outcome != nil {
		word = "FAIL"
	}
	if s.failed > 0 {
		seeds = fmt.Sprintf("%d of %s, %s", s.failed, seeds, counted(len(s.causes), "cause"))
	}
	return fmt.Sprintf("%s: %s, %v, %d MiB peak memory per seed", word, seeds, s.wallTime().Round(100*time.Millisecond), s.maxRSS>>20)
}

// remarks returns the reason for a FAIL that no seed explains, followed by the notes.
func (s *summary) remarks(outcome error) []string {
	if outcome == nil || s.failed > 0 && errors.Is(outcome, errFound) {
		return s.notes
	}
	return append([]string{outcome.Error()}, s.notes...)
}

// workloadLine says what the clients did and what was left out. It omits counts of zero.
func (s *summary) workloadLine() string {
	w := s.workload
	var parts []string
	add := func(n int64, text string) {
		if n > 0 {
			parts = append(parts, text)
		}
	}
	add(w.Cases, thousands(w.Cases)+" cases")
	add(w.FaultCases, thousands(w.FaultCases)+" with faults and repair")
	add(w.Races, thousands(w.Races)+" races")
	add(w.Withheld, share(w.Withheld, w.Writes)+" of writes withheld")
	add(w.Unchecked, share(w.Unchecked, w.Responses)+" of responses not checked")
	return strings.Join(parts, ", ")
}

// share formats a positive part of a whole as a percentage.
func share(part, whole int64) string {
	if part*1000 < whole {
		return "<0.1%"
	}
	return fmt.Sprintf("%.1f%%", 100*float64(part)/float64(whole))
}

// counted formats a number with its noun.
func counted(n int, noun string) string {
	if n != 1 {
		noun += "s"
	}
	return fmt.Sprint(n, " ", noun)
}

// oneLine replaces the line breaks of a text with spaces.
func oneLine(text string) string { return strings.ReplaceAll(text, "\n", " ") }

// clip shortens a text to one line of the summary.
func clip(text string) string {
	if text = oneLine(text); utf8.RuneCountInString(text) <= maxLineWidth {
		return text
	}
	return string([]rune(text)[:maxLineWidth-1]) + "…"
}
