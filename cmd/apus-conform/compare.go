package main

import (
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"apus/cmd/internal/terminal"
	"apus/conformance/report"
	"apus/conformance/suite"
)

func compareCommand(code *int) *cobra.Command {
	return &cobra.Command{
		Use:   "compare OLD.json NEW.json",
		Short: "List the cases whose verdicts differ between two JSON reports",
		Long: "List the cases whose verdicts differ between two reports that --json has written.\n" +
			"A regression is a case that has begun to fail, fails with a worse severity,\n" +
			"or passed and is now unsupported, blocked, skipped or missing.\n\n" +
			"Exit codes: 0 there is no regression, 1 there is one,\n" +
			"2 a report is invalid or incomplete, or the reports have no case in common.",
		Example:      "  apus-conform s3 --endpoint … --json >new.json\n  apus-conform compare old.json new.json",
		SilenceUsage: true, SilenceErrors: true,
		RunE: func(cmd *cobra.Command, names []string) error {
			if len(names) != 2 {
				return fmt.Errorf("the arguments are %q; give the files of two reports, the older one first", names)
			}
			before, err := readReport(names[0])
			if err != nil {
				return err
			}
			after, err := readReport(names[1])
			if err != nil {
				return err
			}
			if !report.ShareCase(before, after) {
				return fmt.Errorf("%s and %s have no case in common; give two reports of the same API", names[0], names[1])
			}
			changes := report.Compare(before, after)
			if slices.ContainsFunc(changes, report.Change.IsRegression) {
				*code = exitFailed
			}
			return report.Changes(terminal.Safe(os.Stdout), changes)
		},
	}
}

func readReport(name string) ([]suite.Result, error) {
	text, err := readText(name)
	if err != nil {
		return nil, err
	}
	results, err := report.ReadJSON(strings.NewReader(text))
	if err != nil {
		return nil, fmt.Errorf("%s: %w; give a file with the output of --json from a complete run", name, err)
	}
	return results, nil
}
