//go:build linux && !portable

package main

import (
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"strings"
	"syscall"

	"github.com/spf13/cobra"

	"apus/impl/daemon"
)

// addSystemCommands adds the commands that need Linux.
func addSystemCommands(root *cobra.Command) {
	for _, k := range daemon.Kinds() {
		root.AddCommand(daemonCommand(k))
	}
	for _, t := range operatorTools {
		root.AddCommand(toolCommand(t))
	}
	root.AddCommand(entrypointCommand(), nodeCommand())
}

// ignoreReloads keeps the signal that reloads a server from ending the process.
func ignoreReloads() { signal.Ignore(syscall.SIGUSR1) }

// runNamedCommand makes "apus swift-NAME …" and "apus /usr/bin/swift-NAME …" replace this
// process with "swift-NAME …". That is how a container whose entry point is apus receives a
// command that was written for an image of Swift.
func runNamedCommand() {
	if len(os.Args) < 2 || filepath.Base(os.Args[0]) != "apus" || !strings.HasPrefix(filepath.Base(os.Args[1]), "swift-") {
		return
	}
	self, err := os.Executable()
	if err == nil {
		err = syscall.Exec(self, os.Args[1:], os.Environ())
	}
	fmt.Fprintln(os.Stderr, "apus:", err)
	os.Exit(exitError)
}
