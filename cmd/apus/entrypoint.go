package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"syscall"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"apus/cmd/aio"
	"apus/cmd/entrypoint"
	"apus/cmd/internal/terminal"
	"apus/cmd/version"
)

// portFile tells the health check of the container which port the proxy has. Every user can write
// to its directory, even if the root file system is read-only.
const portFile = "/dev/shm/apus-port"

// imageUser is the user and group ID of a container that needs no access to volumes.
const imageUser = 100

func entrypointCommand() *cobra.Command {
	return &cobra.Command{
		Use:    "entrypoint [[minio] server DIR | AIO_FLAGS]",
		Short:  "Run apus aio with the command line and the environment of a MinIO container",
		Hidden: true, DisableFlagParsing: true,
		RunE: func(cmd *cobra.Command, args []string) error {
			if !slices.Equal(args, []string{"--healthy"}) {
				return runEntrypoint(cmd.Context(), args)
			}
			port, err := os.ReadFile(portFile)
			if err != nil {
				port = []byte(entrypoint.DefaultPort)
			}
			return runTranslated(cmd.Context(), entrypoint.Command{Args: []string{"--healthy", "--port", string(port)}})
		},
	}
}

// thisProcess returns the environment and the files of this process.
func thisProcess(args []string) entrypoint.Container {
	dir, err := os.Getwd()
	if err != nil {
		dir = "/proc/self/cwd"
	}
	c := entrypoint.Container{Args: args, Env: map[string]string{}, WorkDir: dir, Root: os.DirFS("/")}
	for _, setting := range os.Environ() {
		name, value, _ := strings.Cut(setting, "=")
		c.Env[name] = value
	}
	return c
}

func warn(warnings []string) {
	for _, warning := range warnings {
		fmt.Fprintln(terminal.Safe(os.Stderr), "apus: warning:", warning)
	}
}

func runEntrypoint(ctx context.Context, args []string) error {
	command, err := entrypoint.Translate(thisProcess(args))
	if err != nil {
		return usageError{err}
	}
	if command.Port != entrypoint.DefaultPort {
		if err := os.WriteFile(portFile, []byte(command.Port), 0o644); err != nil {
			command.Warnings = append(command.Warnings, "the image's health check will use the default port: "+err.Error())
		}
	}
	if !command.UsesFiles && os.Getuid() == 0 {
		if errors.Join(syscall.Setgroups(nil), syscall.Setgid(imageUser), syscall.Setuid(imageUser)) != nil {
			command.Warnings = append(command.Warnings, "the container may not change its user, so apus runs as root; start it as user 100:100")
		}
	}
	warn(command.Warnings)
	return runTranslated(ctx, command)
}

// runTranslated is like apus aio, but the container's settings replace those that a directory has
// from earlier runs, and the log goes to standard error.
func runTranslated(ctx context.Context, command entrypoint.Command) error {
	o := aioOptions{Config: aio.Config{Dir: command.Dir, Reconfigure: command.Dir != "", Log: os.Stderr}, given: map[string]bool{}}
	cmd := &cobra.Command{
		Use: "aio [server DIR]", Version: version.String(), Args: cobra.NoArgs, SilenceUsage: true, SilenceErrors: true,
		RunE: func(cmd *cobra.Command, _ []string) error {
			cmd.Flags().Visit(func(f *pflag.Flag) { o.given[f.Name] = true })
			if o.healthy {
				return o.checkHealth(ctx)
			}
			return runAIO(ctx, o, command)
		},
	}
	o.addFlags(cmd.Flags())
	cmd.SetFlagErrorFunc(func(_ *cobra.Command, err error) error { return usageError{err} })
	cmd.SetArgs(command.Args)
	err := cmd.Execute()
	if command.Dir != "" && errors.Is(err, os.ErrPermission) {
		return fmt.Errorf("%w; give user %d access, or run the container as the owner of the volume", err, os.Getuid())
	}
	return err
}
