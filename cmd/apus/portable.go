//go:build !linux || portable

package main

import (
	"fmt"

	"github.com/spf13/cobra"

	"apus/cmd/internal/usercmd"
	"apus/impl/host/real"
)

// addSystemCommands makes root explain that every further command needs Linux.
func addSystemCommands(root *cobra.Command) {
	root.Example = "  apus aio --memory               run a complete cluster on loopback"
	root.Args, root.FParseErrWhitelist.UnknownFlags = cobra.ArbitraryArgs, true
	root.RunE = func(cmd *cobra.Command, args []string) error {
		if len(args) == 0 {
			return cmd.Help()
		}
		return usageError{fmt.Errorf(`%q is no command here: everything but "apus aio --memory", "apus user" and "apus key" %w`, args[0], real.ErrNeedsLinux)}
	}
}

func ignoreReloads()   {}
func runNamedCommand() {}

func hideTokens() {}

func localProxy() (usercmd.Proxy, error) { return usercmd.Proxy{}, nil }
