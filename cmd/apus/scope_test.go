//go:build linux && !portable

package main

import (
	"maps"
	"testing"

	"github.com/spf13/pflag"

	"apus/impl/daemon"
)

func TestScopeFlags(t *testing.T) {
	for _, tt := range []struct {
		kind daemon.Kind
		args []string
		once bool
		want map[string]string // nil if the flags are rejected
	}{
		{"object-replicator", []string{"x.conf", "-d", "sda,sdb", "--partitions=7", "-i", "0"}, true,
			map[string]string{"override_devices": "sda,sdb", "override_partitions": "7", "override_policies": "0"}},
		{"object-replicator", []string{"-d", "sda"}, false, map[string]string{}},
		{"container-replicator", []string{"-p", "1"}, true, map[string]string{"override_partitions": "1"}},
		{"container-replicator", []string{"-i", "1"}, true, nil},
		{"object-auditor", []string{"-z", "50", "--devices", "sda"}, false, map[string]string{"zero_byte_fps": "50", "override_devices": "sda"}},
		{"object-auditor", []string{"-d", "sda"}, true, map[string]string{"override_devices": "sda"}},
		{"object-expirer", []string{"--processes", "3", "--process=0"}, false, map[string]string{"processes": "3", "process": "0"}},
		{"object-server", []string{"-d", "sda"}, false, nil},
		{"object-updater", nil, true, map[string]string{}},
	} {
		flags := pflag.NewFlagSet("test", pflag.ContinueOnError)
		n := addScopeFlags(flags, tt.kind)
		if err := flags.Parse(tt.args); (err != nil) != (tt.want == nil) {
			t.Errorf("%s %q: %v", tt.kind, tt.args, err)
		}
		if got := n.options(tt.once); tt.want != nil && !maps.Equal(got, tt.want) {
			t.Errorf("%s %q: %v, want %v", tt.kind, tt.args, got, tt.want)
		}
		if given, got := len(tt.args) > 0, n.ignored(tt.once); tt.want != nil && (len(got) > 0) != (given && len(tt.want) == 0) {
			t.Errorf("%s %q: %v are reported as requiring --once", tt.kind, tt.args, got)
		}
	}
}
