//go:build linux && !portable

package main

import (
	"slices"

	"github.com/spf13/pflag"

	"apus/impl/daemon"
)

// scopeFlag is a flag that restricts a daemon to part of its work. It overrides an option in
// the daemon's section.
type scopeFlag struct {
	name, short, option, help string
	daemons                   []daemon.Kind
	always                    bool // also applies without --once
}

// scopeFlags returns the scope flags that Swift's daemons have.
func scopeFlags() []scopeFlag {
	replicators := []daemon.Kind{
		daemon.AccountReplicator, daemon.ContainerReplicator, daemon.ContainerSharder, daemon.ObjectReplicator, daemon.ObjectReconstructor,
	}
	return []scopeFlag{
		{"devices", "d", "override_devices", "with --once: process only these devices (comma-separated)", replicators, false},
		{"partitions", "p", "override_partitions", "with --once: process only these partitions (comma-separated)", replicators, false},
		{"policies", "i", "override_policies", "with --once: process only these storage policy indexes (comma-separated)", replicators[3:], false},
		{"devices", "d", "override_devices", "audit only these devices (comma-separated)", []daemon.Kind{daemon.ObjectAuditor}, true},
		{"zero_byte_fps", "z", "zero_byte_fps", "run only the zero-byte file scan, at this many files per second", []daemon.Kind{daemon.ObjectAuditor}, true},
		{"processes", "", "processes", "number of processes that share the work", []daemon.Kind{daemon.ObjectExpirer}, true},
		{"process", "", "process", "index of this process among them, from 0", []daemon.Kind{daemon.ObjectExpirer}, true},
	}
}

// scopeOptions holds the scope flags of one daemon's command line.
type scopeOptions struct {
	flags       *pflag.FlagSet
	supported   []scopeFlag
	noAutoShard bool
}

func addScopeFlags(flags *pflag.FlagSet, kind daemon.Kind) *scopeOptions {
	n := &scopeOptions{flags: flags}
	for _, f := range scopeFlags() {
		if slices.Contains(f.daemons, kind) {
			flags.StringP(f.name, f.short, "", f.help)
			n.supported = append(n.supported, f)
		}
	}
	if kind == daemon.ContainerSharder {
		flags.BoolVar(&n.noAutoShard, "no-auto-shard", false, "disable automatic sharding, whatever the configuration says")
	}
	return n
}

// ignored returns the flags that were given but have no effect without --once.
func (n *scopeOptions) ignored(once bool) (names []string) {
	for _, f := range n.supported {
		if n.flags.Changed(f.name) && !once && !f.always {
			names = append(names, "--"+f.name)
		}
	}
	return names
}

// options returns the configuration options that the flags override.
func (n *scopeOptions) options(once bool) map[string]string {
	options := map[string]string{}
	if n.noAutoShard {
		options["auto_shard"] = "false"
	}
	for _, f := range n.supported {
		if given := n.flags.Lookup(f.name); given.Changed && (once || f.always) {
			options[f.option] = given.Value.String()
		}
	}
	return options
}
