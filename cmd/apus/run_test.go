//go:build linux && !portable

package main

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"apus/impl/group"
	"apus/impl/host/real"
	"apus/impl/telemetry/logs"
)

// --test-config also checks the user and the devices directory.
func TestCheckUserAndDevices(t *testing.T) {
	refused, warned := "user = no-such-user", ""
	if os.Geteuid() != 0 {
		refused, warned = "", refused
	}
	for _, tt := range []struct{ name, option, fails, warns string }{
		{"nothing wrong", "devices = %(here)s", "", ""},
		{"no such user", "devices = %(here)s\nuser = no-such-user", refused, warned},
		{"no such directory", "devices = %(here)s/srv", "", "/srv: no such file or directory"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			dir := t.TempDir()
			for name, text := range map[string]string{
				"swift.conf":         "[swift-hash]\nswift_hash_path_suffix = x\n",
				"object-server.conf": "[DEFAULT]\nswift_dir = %(here)s\n" + tt.option + "\n" + serverConf,
			} {
				if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
					t.Fatal(err)
				}
			}
			var out bytes.Buffer
			g := group.New((&logs.Outputs{Console: &out}).Logger("apus"), new(real.Machine))
			if _, err := g.Add(g.Host("h", ""), "object-server", filepath.Join(dir, "object-server.conf")); err != nil {
				t.Fatal(err)
			}
			err := checkUserAndDevices(g)
			if (err != nil) != (tt.fails != "") || err != nil && !strings.Contains(err.Error(), tt.fails) {
				t.Errorf("fails with %v, want %q", err, tt.fails)
			}
			if !strings.Contains(out.String(), tt.warns) || tt.warns == "" && out.Len() > 0 {
				t.Errorf("warns %q, want %q", out.String(), tt.warns)
			}
		})
	}
}
