// Package mutate generates mutants for mutation testing. It searches the packages of impl that
// the simulator links for places where a common mistake fits: a negated condition, an
// omitted statement or error check, an off-by-one bound, two swapped arguments, or && confused
// with ||.
//
// The mutants are compiled into one binary and enabled by its arguments
// ([apus/sim/mutate/toggle]). The source is rewritten into a separate directory, for go build
// -overlay. Insertions stay within their line, so that the line numbers in a panic match the
// original.
package mutate

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"strings"
)

// Mutant is one mutation of the source.
type Mutant struct {
	// ID is derived from the function and the changed text, so that it is stable when other
	// code changes.
	ID string `json:"id"`
	// Number enables the mutant in binaries built from this source.
	Number   uint32 `json:"-"`
	Package  string `json:"package"` // relative to the module
	File     string `json:"file"`    // relative to the module
	Line     int    `json:"line"`
	Function string `json:"function"`
	Slip     string `json:"slip"` // the kind of mutation
	Was      string `json:"was"`
	Now      string `json:"now"`
	// Diff shows the changed lines before and after.
	Diff string `json:"diff"`

	from, to int // file offsets of the original text
}

// identify computes the ID. nth distinguishes identical mutations within a function.
func (m *Mutant) identify(nth int) {
	sum := sha256.Sum256(fmt.Append(nil, m.Package, "\x00", m.Function, "\x00", m.Slip, "\x00", m.Was, "\x00", m.Now, "\x00", nth))
	m.ID = hex.EncodeToString(sum[:5])
}

// String returns the mutant's ID, location and kind.
func (m *Mutant) String() string { return fmt.Sprintf("%s %s:%d %s", m.ID, m.File, m.Line, m.Slip) }

// diff formats the lines of text that change when text[from:to] is replaced.
func diff(text string, from, to int, by string) string {
	begin := strings.LastIndexByte(text[:from], '\n') + 1
	end := len(text)
	if n := strings.IndexByte(text[to:], '\n'); n >= 0 {
		end = to + n
	}
	var out strings.Builder
	show := func(sign, lines string) {
		for line := range strings.SplitSeq(lines, "\n") {
			if strings.TrimSpace(line) != "" {
				out.WriteString(sign + line + "\n")
			}
		}
	}
	show("-", text[begin:end])
	show("+", text[begin:from]+by+text[to:end])
	return out.String()
}
