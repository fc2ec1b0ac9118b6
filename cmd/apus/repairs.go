package main

import (
	"fmt"
	"log/slog"
	"os"
	"path/filepath"

	"apus/impl/config"
	"apus/impl/host/real"
	"apus/impl/tools/layout"
)

// aioDaemons returns the background daemons' options for a small cluster on one machine.
// Damage and deletions are handled promptly, without reading the disks constantly or logging
// every pass.
func aioDaemons() map[string][]string {
	every := func(seconds int, more ...string) []string {
		return append([]string{fmt.Sprintf("interval = %d", seconds), "log_level = NOTICE"}, more...)
	}
	return map[string][]string{
		"account-replicator": every(30), "container-replicator": every(30), "object-replicator": every(60), "object-reconstructor": every(60),
		"account-auditor": every(1800), "container-auditor": every(1800), "object-auditor": every(1800),
		"account-reaper": every(60), "container-sync": every(60), "container-sharder": every(30), "container-reconciler": every(60),
		"object-expirer": every(30, "dequeue_from_legacy = true", "s3_parts_interval = 10", "s3_parts_grace = 90", "s3_parts_sweep_interval = 3600"),
	}
}

// aioNode returns the directories of node i. The first node runs the daemons of which a
// cluster needs only one.
func aioNode(dir string, i int) layout.Node {
	name, etc := fmt.Sprintf("node%d", i+1), filepath.Join(dir, "etc")
	return layout.Node{
		Name: name, ConfDir: filepath.Join(etc, name), SwiftDir: etc, DeviceDir: filepath.Join(dir, "srv", name), Singletons: i == 0,
	}
}

// addRepairSections adds sections for the repair daemons to the nodes of a cluster created by
// an early version, which had only updaters. Sections that the user wrote are kept.
func addRepairSections(dir string, nodes int) error {
	hfs := real.New("aio", slog.New(slog.DiscardHandler)).FS
	c := layout.Cluster{Relocatable: true, Daemons: aioDaemons()}
	for i := range nodes {
		n := aioNode(dir, i)
		for _, kind := range layout.ServerKinds() {
			name := filepath.Join(n.ConfDir, kind+"-server.conf")
			file, err := config.Load(hfs, name)
			if err != nil {
				return err
			}
			text, err := os.ReadFile(name)
			if err != nil {
				return err
			}
			if err := replaceFile(name, string(text)+c.DaemonSections(n, kind, file.Sections())); err != nil {
				return err
			}
		}
		if err := c.WriteInternal(hfs, n); err != nil {
			return err
		}
	}
	return nil
}
