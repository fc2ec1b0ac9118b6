package load

import (
	"fmt"
	"io"
	"strings"
)

// PrintTable prints a Markdown table whose first textColumns columns are aligned left. The
// header and the lines separate their cells with " | ". Without lines it prints nothing.
func PrintTable(w io.Writer, header string, textColumns int, lines []string) {
	if len(lines) > 0 {
		rule := strings.Repeat("---|", textColumns) + strings.Repeat("--:|", strings.Count(header, "|")+1-textColumns)
		fmt.Fprintf(w, "| %s |\n|%s\n| %s |\n\n", header, rule, strings.Join(lines, " |\n| "))
	}
}

// Verdict returns the table cell that says whether a target is met.
func Verdict(met bool) string {
	if met {
		return "met"
	}
	return "**missed**"
}
