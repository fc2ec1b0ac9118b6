package main

import (
	"errors"
	"fmt"
	"io"
	"strings"
	"time"
	"unicode/utf8"
)

// Limits of the printed summary. Only the message of a failure is cut to the width.
const (
	maxSummaryLines = 5
	maxLineWidth    = 119
)

// print prints the verdict and the few lines that follow it. outcome is the error with which the
// command ends, and details is the file that has everything else. The first lines for which the
// summary has no room go to overflow, because they may say what to do next.
func (s *summary) print(w, overflow io.Writer, outcome error, details string) {
	lines := []string{s.verdict(outcome) + "; details: " + details}
	if line := s.workloadLine(); line != "" {
		lines = append(lines, line)
	}
	first := s.causes.first()
	if first != nil {
		lines = append(lines, first.headline())
	}
	if s.traceHash != "" {
		lines = append(lines, "trace hash: "+s.traceHash)
	}
	if first != nil {
		lines = append(lines, "replay: "+first.Example.Replay)
	}
	for _, remark := range s.remarks(outcome) {
		lines = append(lines, oneLine(remark))
	}
	if first != nil {
		lines = append(lines, first.nextSteps())
	}
	fit := min(len(lines), maxSummaryLines-1)
	for _, line := range lines[fit:min(len(lines), fit+maxListed)] {
		fmt.Fprintln(overflow, line)
	}
	for _, line := range lines[:fit] {
		fmt.Fprintln(w, line)
	}
	// Scripts read the last line.
	fmt.Fprintf(w, "sim: %d seeds, %s requests, %d violations\n", s.seeds, thousands(s.requests), s.violations)
}

// verdict begins with PASS if the command exits with 0, with INTERRUPTED if it was stopped before
// any seed failed, and otherwise with FAIL.
func (s *summary) verdict(outcome error) string {
	word, seeds := "PASS", counted(s.seeds, "seed")
	if errors.Is(outcome, errInterrupted) && s.failed == 0 {
		word = "INTERRUPTED"
	} else if outcome != nil {
		word = "FAIL"
	}
	if s.failed > 0 {
		seeds = fmt.Sprintf("%d of %s, %s", s.failed, seeds, counted(len(s.causes), "cause"))
	}
	return fmt.Sprintf("%s: %s, %v, %d MiB peak memory per seed", word, seeds, s.wallTime().Round(100*time.Millisecond), s.maxRSS>>20)
}

// remarks returns the reason for a FAIL that no seed explains, followed by the notes.
func (s *summary) remarks(outcome error) []string {
	if outcome == nil || errors.Is(outcome, errInterrupted) || s.failed > 0 && errors.Is(outcome, errFound) {
		return s.notes
	}
	return append([]string{outcome.Error()}, s.notes...)
}

// workloadLine says what the clients did and what was left out. It omits what the scenario does not measure.
func (s *summary) workloadLine() string {
	w := s.workload
	var parts []string
	add := func(n int64, text string) {
		if n > 0 {
			parts = append(parts, text)
		}
	}
	add(w.Cases, thousands(w.Cases)+plural(w.Cases, " case"))
	add(w.FaultCases, thousands(w.FaultCases)+" with faults and repair")
	add(w.Races, thousands(w.Races)+plural(w.Races, " race"))
	add(w.Writes, share(w.Withheld, w.Writes)+" of writes withheld")
	add(w.Responses, share(w.Unchecked, w.Responses)+" of responses not checked")
	return strings.Join(parts, ", ")
}

// share formats a part of a whole as a percentage.
func share(part, whole int64) string {
	if part > 0 && part*1000 < whole {
		return "<0.1%"
	}
	return fmt.Sprintf("%.1f%%", 100*float64(part)/float64(whole))
}

// counted formats a number with its noun.
func counted(n int, noun string) string { return fmt.Sprint(n, " ", plural(int64(n), noun)) }

func plural(n int64, noun string) string {
	if n != 1 {
		noun += "s"
	}
	return noun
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
