// Package clustercmd implements "apus cluster", which sets up and changes a managed cluster; see package cluster.
package clustercmd

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/pflag"

	"apus/impl/cluster"
	"apus/impl/cluster/agent"
	"apus/impl/host"
	"apus/impl/tools"
	"apus/impl/tools/healthreport"
)

// System is what the commands need of a machine beyond its host.
type System interface {
	// Release returns the version of this program.
	Release() string
	HostName() string
	// Grant gives a directory and some files in it to the user as which the servers run. No link leads it out of the directory.
	Grant(dir string, names ...string) error
	// Start starts the agent of a directory, and with servers also those, now and at every boot. It reports false if
	// the machine has no service manager that does.
	Start(ctx context.Context, dir string, servers bool) (bool, error)
	// Stop is the inverse of Start.
	Stop(ctx context.Context, dir string, servers bool) error
	// BecomeOwner switches a process that runs as root to the user as which the agent of a directory runs.
	BecomeOwner(dir string) error
}

// Separator is an optional interface for a System that runs the agent and the servers as different users.
type Separator interface {
	// Protect gives the directory of a node to the agent's user, and leaves the servers what agent.ServersAccess says.
	Protect(dir string) error
	// AgentFS returns the file system of a process that has called BecomeOwner. It can inspect the servers' disks and read their files.
	AgentFS(host.FS) host.FS
}

// OwnerChecker is an optional interface for a System whose servers may lack the right to use the data on a disk.
type OwnerChecker interface {
	// CheckOwner returns an error if the data on one of the disks belongs to another user than the servers'.
	CheckOwner(disks []string) error
}

// command is a subcommand.
type command struct {
	name, args, summary string
	// min and max limit the arguments. A negative max is no limit.
	min, max int
	// define adds the command's options, and returns the function that runs it.
	define func(*session, *pflag.FlagSet) action
}

type action func(ctx context.Context, args []string) error

// commands returns the subcommands in the order of the help text.
func commands() []command {
	return []command{
		{"init", "DISK...", "Create a cluster with this machine as its first node", 1, -1, (*session).initCommand},
		{"join", "TOKEN [DISK...]", "Add this machine to a cluster; without disks, as a proxy only. If TOKEN is -, read it from standard input", 1, -1, (*session).joinCommand},
		{"token", "", "Print the command with which other machines join", 0, 0, (*session).tokenCommand},
		{"status", "", "Show the machines, the capacity, the health and the change in progress", 0, 0, (*session).statusCommand},
		{"history", "", "List the last changes, and who made them", 0, 0, (*session).historyCommand},
		{"add-disk", "MACHINE:PATH...", "Add disks that are mounted on a machine", 1, -1, (*session).addDiskCommand},
		{"replace", "MACHINE:DISK [NEW]", "Rebuild a failed disk on an empty one, mounted in its place or as NEW", 1, 2, (*session).replaceCommand},
		{"drain", "MACHINE[:DISK]...", "Move all data off machines or disks, and keep them in the cluster", 1, -1, stateCommand("drain", cluster.Draining)},
		{"undrain", "MACHINE[:DISK]...", "Use drained machines or disks again", 1, -1, stateCommand("undrain", cluster.Active)},
		{"remove", "MACHINE[:DISK]...", "Drain machines or disks, and then take them out of the cluster", 1, -1, (*session).removeCommand},
		{"lock-out", "MACHINE", "Refuse a machine at once, as when it is stolen, and revoke all tokens", 1, 1, (*session).lockOutCommand},
		{"set-weight", "MACHINE[:DISK] WEIGHT", "Change the share of the data that disks get", 2, 2, (*session).weightCommand},
		{"set-zone", "MACHINE ZONE", "Move a machine to another failure domain", 2, 2, (*session).zoneCommand},
		{"set-replicas", "3", "Give a cluster that has started with fewer replicas three of them", 1, 1, (*session).replicasCommand},
		{"set-address", "[ADDRESS]", "Give this machine a new IP address; it keeps its data", 0, 1, (*session).addressCommand},
		{"add-policy", "NAME", "Add a replicated or erasure-coded storage policy", 1, 1, (*session).policyCommand},
		{"set-partition-power", "POWER", "Raise the partition power of a storage policy's ring", 1, 1, (*session).powerCommand},
		{"config", "[FILE]", "List the configuration files, or print one", 0, 1, (*session).configCommand},
		{"set", "FILE SECTION KEY=VALUE...", "Change options on every machine; an empty value removes one", 3, -1, (*session).setCommand},
		{"maintenance", "MACHINE...", "Keep self-repair from rebuilding the data of machines while they are down", 1, -1, (*session).maintenanceCommand},
		{"self-repair", "on|off", "Choose whether the cluster rebuilds the data of dead machines and disks by itself", 1, 1, (*session).selfRepairCommand},
		{"prometheus", "", "Print the Prometheus configuration for the cluster, or turn its metrics on or off", 0, 0, (*session).prometheusCommand},
		{"set-certificate", "CERT [KEY]", "Serve HTTPS with a certificate that the cluster distributes to every machine, or renew it", 1, 2, (*session).certificateCommand},
		{"pause", "", "Keep the reconciler from changing the rings", 0, 0, (*session).pauseCommand},
		{"resume", "", "Let the reconciler go on, or change its pace", 0, 0, (*session).resumeCommand},
		{"recover", "[LOST...]", "Restore the agents' quorum after most machines have failed, and replace those that are lost for good", 0, -1, (*session).recoverCommand},
		{"adopt", "[BUILDERS]", "Take over a cluster that was set up by hand, from a directory with its builder files", 0, 1, (*session).adoptCommand},
		{"export", "DIR", "Write the builders, rings and configuration files to a new directory", 1, 1, (*session).exportCommand},
		{"release", "", "Stop managing the cluster, and hand its files back", 0, 0, (*session).releaseCommand},
		{"reset", "", "Erase this machine's membership, after it has been removed or released", 0, 0, (*session).resetCommand},
		{"agent", "", "Run this machine's agent, as apus-agent.service does", 0, 0, (*session).agentCommand},
	}
}

// session is one run of a command.
type session struct {
	host *host.Host
	sys  System
	std  tools.Std
	dir  agent.Dir
	// remote is set, and sys is nil, if the command runs for a client of the proxy.
	remote *Remote
	// recovers is set if the command is a step of recover.
	recovers bool
}

func (s *session) printf(format string, args ...any) { fmt.Fprintf(s.std.Out, format, args...) }

// usageError marks an error in the command line.
type usageError struct{ error }

func usagef(format string, args ...any) error { return usageError{fmt.Errorf(format, args...)} }

// errSilent ends a command that has printed why it fails.
var errSilent = errors.New("")

// Command returns "apus cluster".
func Command(sys System) tools.Tool {
	return func(ctx context.Context, h *host.Host, args []string, std tools.Std) int {
		s := &session{host: h, sys: sys, std: std}
		if len(args) == 0 || args[0] == "-h" || args[0] == "--help" || args[0] == "help" {
			s.printOverview()
			return tools.ExitOK
		}
		err := s.run(ctx, args[0], args[1:])
		if err != nil && !errors.Is(err, errSilent) {
			fmt.Fprintf(std.Err, "apus cluster %s: %v\n", args[0], err)
		}
		switch {
		case errors.As(err, new(usageError)):
			return tools.ExitUsage
		case err != nil:
			return tools.ExitError
		}
		return tools.ExitOK
	}
}

func (s *session) printOverview() {
	s.printf("Usage: apus cluster COMMAND [options] [arguments]\n\n" +
		"Sets up and changes a cluster that manages its own rings, configuration and certificates. Run the\n" +
		"commands as root on any of its machines. \"apus cluster COMMAND --help\" lists the options.\n\nCommands:\n")
	for _, c := range commands() {
		s.printf("  %-19s %s\n", c.name, c.summary)
	}
}

func (s *session) run(ctx context.Context, name string, args []string) error {
	i := slices.IndexFunc(commands(), func(c command) bool { return c.name == name })
	if i < 0 {
		return usagef(`there is no such command; "apus cluster --help" lists them`)
	}
	c, f := commands()[i], pflag.NewFlagSet(name, pflag.ContinueOnError)
	f.SortFlags = false
	do := c.define(s, f)
	dir := f.String("dir", cluster.DefaultDir, "directory of this machine's configuration files")
	usage := strings.TrimSpace(fmt.Sprintf("apus cluster %s [options] %s", c.name, c.args))
	switch err := tools.ParseOptions(f, args); {
	case errors.Is(err, pflag.ErrHelp):
		s.printf("Usage: %s\n\n%s.\n\nOptions:\n%s", usage, c.summary, f.FlagUsages())
		return nil
	case err != nil:
		return usageError{err}
	case f.NArg() < c.min || c.max >= 0 && f.NArg() > c.max:
		return usagef("wrong number of arguments; use %s", usage)
	}
	s.dir = agent.Dir(s.std.Abs(*dir))
	if err := cluster.CheckDir(string(s.dir)); err != nil {
		return usageError{err}
	}
	return do(ctx, f.Args())
}

// withClient adapts a command that sends requests to the agents.
func (s *session) withClient(do func(ctx context.Context, c *agent.Client, args []string) error) action {
	return func(ctx context.Context, args []string) error {
		c, err := agent.NewClient(s.host, s.dir)
		if err != nil {
			return err
		}
		defer c.Close()
		return do(ctx, c, args)
	}
}

func (s *session) agentCommand(*pflag.FlagSet) action {
	return func(ctx context.Context, _ []string) error {
		if !s.dir.IsMember(s.host.FS) {
			return fmt.Errorf("%s: %w", s.dir, agent.ErrNotMember)
		} else if err := s.sys.BecomeOwner(string(s.dir)); err != nil {
			return err
		}
		h := *s.host
		if sys, ok := s.sys.(Separator); ok {
			h.FS = sys.AgentFS(h.FS)
		}
		return agent.Run(ctx, &h, agent.Config{Dir: s.dir, Release: s.sys.Release(), Query: healthreport.QueryRing, Console: Console(&h, s.dir)})
	}
}
