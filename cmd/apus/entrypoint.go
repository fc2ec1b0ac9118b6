//go:build linux && !portable

package main

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"syscall"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"apus/cmd/entrypoint"
	"apus/cmd/internal/mc"
	"apus/cmd/internal/terminal"
	"apus/cmd/version"
)

// portFile tells the health check of the container where the proxy listens, as PORT or HOST:PORT. Every user can write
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
			switch {
			case slices.Equal(args, []string{"--healthy"}):
				_, err := findServer(cmd.Context(), containerAddress())
				return err
			case len(args) > 0 && args[0] == "mc":
				return runMC(cmd.Context(), args[1:])
			}
			return runEntrypoint(cmd.Context(), args)
		},
	}
}

// containerAddress returns the host and port of this container's server.
func containerAddress() string {
	address, _ := os.ReadFile(portFile) // it exists only for another address
	if bytes.ContainsRune(address, ':') {
		return string(address)
	}
	return "127.0.0.1:" + cmp.Or(string(address), entrypoint.DefaultPort)
}

func runMC(ctx context.Context, args []string) error {
	local := func(ctx context.Context) (a mc.Alias, err error) {
		if a.URL, err = findServer(ctx, containerAddress()); err != nil {
			return a, err
		}
		a.AccessKey, a.SecretKey = entrypoint.RootUser(thisProcess(nil))
		return a, nil
	}
	err := mc.Run(ctx, mc.Environment{Getenv: os.Getenv, Local: local, In: os.Stdin, Out: terminal.Safe(os.Stdout)}, args)
	if errors.As(err, new(mc.UsageError)) {
		return usageError{err}
	}
	return err
}

func runEntrypoint(ctx context.Context, args []string) error {
	command, err := entrypoint.Translate(thisProcess(args))
	if err != nil {
		return usageError{err}
	}
	if command.Address != entrypoint.DefaultPort {
		if err := os.WriteFile(portFile, []byte(command.Address), 0o644); err != nil {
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
	o := aioOptions{Dir: command.Dir, Reconfigure: command.Dir != "", Log: os.Stderr, given: map[string]bool{}, inContainer: true}
	o.Drives, o.oneDrive, o.PublicURL = command.Drives, len(command.Drives) == 0, command.PublicURL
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
