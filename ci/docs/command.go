package docs

import (
	"errors"
	"fmt"
	"io/fs"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// CheckCommands verifies that every invocation of program in the documentation uses existing
// commands and flags. It calls newRoot to create a fresh root command for each invocation.
func CheckCommands(t *testing.T, root, program string, newRoot func() *cobra.Command) {
	t.Helper()
	all, err := Read(root)
	if err != nil {
		t.Fatal(err)
	}
	calls := 0
	for _, c := range all {
		for _, args := range c.Calls(program) {
			calls++
			if err := check(newRoot(), args); err != nil {
				t.Errorf("%s: %v", c.At(), err)
			}
		}
	}
	if calls == 0 {
		t.Errorf("no page shows how to run %s", program)
	}
}

func check(cmd *cobra.Command, args []string) error {
	found, rest, err := cmd.Find(args)
	if err != nil || found.DisableFlagParsing {
		return err
	}
	found.InitDefaultVersionFlag()
	err = found.ParseFlags(rest)
	if err == nil || errors.Is(err, pflag.ErrHelp) || errors.Is(err, fs.ErrNotExist) { // example files need not exist
		return nil
	}
	return fmt.Errorf("%s: %w", found.CommandPath(), err)
}
