package load

import (
	"fmt"
	"math"
	"strings"
	"time"
	"unicode/utf8"
)

// Verdict returns the table cell that says whether a target is met.
func Verdict(met bool) string {
	if met {
		return "met"
	}
	return "**missed**"
}

// Number formats a table cell with three significant digits, or more before the decimal point.
// A quotient without a value is a dash.
func Number(v float64) string {
	switch size := math.Abs(v); {
	case math.IsNaN(v) || math.IsInf(v, 0):
		return "-"
	case size >= 100 || v == 0:
		return fmt.Sprintf("%.0f", v)
	case size >= 10:
		return fmt.Sprintf("%.1f", v)
	}
	return fmt.Sprintf("%.2f", v)
}

// Table is a Markdown table.
type Table struct {
	header string
	lines  [][]string
}

// NewTable returns an empty table. header separates its cells with " | ".
func NewTable(header string) *Table { return &Table{header: header} }

// Add adds a line. A float64 is formatted by Number, and a time.Duration likewise in milliseconds.
func (t *Table) Add(cells ...any) {
	var line []string
	for _, cell := range cells {
		switch v := cell.(type) {
		case float64:
			cell = Number(v)
		case time.Duration:
			cell = Number(v.Seconds() * 1e3)
		}
		line = append(line, fmt.Sprint(cell))
	}
	t.lines = append(t.lines, line)
}

// String returns the table with aligned columns and an empty line after it, or "" if it has no lines.
// The first column is aligned left, and the others right.
func (t *Table) String() string {
	if len(t.lines) == 0 {
		return ""
	}
	header := strings.Split(t.header, " | ")
	lines, out := append([][]string{header}, t.lines...), make([]string, len(t.lines)+1)
	rule := "|"
	for column := range header {
		cells, width := make([]string, len(lines)), 1
		for i, line := range lines {
			if column < len(line) {
				cells[i], width = line[column], max(width, utf8.RuneCountInString(line[column]))
			}
		}
		format, end := "| %*s ", ":|"
		if column == 0 {
			format, end = "| %-*s ", "-|"
		}
		for i, cell := range cells {
			out[i] += fmt.Sprintf(format, width, cell)
		}
		rule += strings.Repeat("-", width+1) + end
	}
	return out[0] + "|\n" + rule + "\n" + strings.Join(out[1:], "|\n") + "|\n\n"
}
