package cluster

import (
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"
	"time"

	"apus/impl/daemon"
	"apus/impl/host"
	"apus/impl/tools/layout"
)

// Repair configures the background daemons that repair a cluster. With the zero value, only
// the updaters run.
type Repair struct {
	// Interval is the pause between passes of each daemon; 0 disables them.
	Interval time.Duration
	// ReclaimAge is how long tombstones and deleted databases are kept; default one week.
	ReclaimAge time.Duration
	// OnDemand configures the daemons, including the updaters and an internal client that can
	// decrypt, but starts none. [Cluster.Once] runs them.
	OnDemand bool
	// Only are the kinds that run; default all, except a container-sharder that has no Options.
	Only []daemon.Kind
	// Options are extra lines for the configuration section of each kind.
	Options map[daemon.Kind][]string
	// FromLayout runs every daemon with the options that Config.Tune gives it. The other fields must then be zero.
	FromLayout bool
}

// singletons returns the daemons that run only once per cluster, on its first node.
func singletons() []daemon.Kind {
	return []daemon.Kind{daemon.ContainerReconciler, daemon.ObjectExpirer}
}

// servers lists the servers that run on a node.
func (c Config) servers() []daemon.Kind {
	if c.Objects {
		return []daemon.Kind{daemon.ObjectServer}
	}
	return []daemon.Kind{daemon.AccountServer, daemon.ContainerServer, daemon.ObjectServer}
}

// background lists the daemons besides servers that run on the i-th node.
func (c Config) background(i int) (kinds []daemon.Kind) {
	for _, k := range daemon.Kinds() {
		if c.Objects && k.Home() != daemon.ObjectServer {
			continue
		}
		updates := k == daemon.ContainerUpdater || k == daemon.ObjectUpdater
		if !k.IsServer() && (updates || c.Repair.runs(k) && (i == 0 || !slices.Contains(singletons(), k))) {
			kinds = append(kinds, k)
		}
	}
	return kinds
}

func (r Repair) runs(k daemon.Kind) bool {
	if r.FromLayout {
		return true
	}
	return r.Interval > 0 && (r.Only == nil && (k != daemon.ContainerSharder || r.Options[k] != nil) || slices.Contains(r.Only, k))
}

// confOf returns the name of a daemon's configuration file.
func confOf(k daemon.Kind) string { return string(k.Home()) + ".conf" }

// section returns the configuration section of a repair daemon.
func (r Repair) section(k daemon.Kind) string {
	reclaim := r.ReclaimAge
	if reclaim == 0 {
		reclaim = 7 * 24 * time.Hour
	}
	lines := []string{
		fmt.Sprintf("[%s]", k), fmt.Sprintf("interval = %g", r.Interval.Seconds()), fmt.Sprintf("reclaim_age = %d", int(reclaim.Seconds())),
		"conn_timeout = 0.5", "node_timeout = 5",
	}
	switch k {
	case daemon.ObjectReplicator:
		lines = append(lines, "sync_method = ssync", "http_timeout = 10", fmt.Sprintf("ring_check_interval = %g", r.Interval.Seconds()))
	case daemon.ObjectExpirer:
		lines = append(lines, "dequeue_from_legacy = true", "concurrency = 4")
	case daemon.ObjectAuditor:
		lines = append(lines, "files_per_second = 0", "bytes_per_second = 0", "zero_byte_files_per_second = 0")
	case daemon.AccountAuditor:
		lines = append(lines, "accounts_per_second = 0")
	case daemon.ContainerAuditor:
		lines = append(lines, "containers_per_second = 0")
	}
	return strings.Join(append(lines, r.Options[k]...), "\n") + "\n"
}

// writeRepair adds a section for each repair daemon to the configuration of a node, in the
// file of its server or in the daemon's own file.
func (c *Cluster) writeRepair(fs host.FS, i int, n layout.Node) error {
	if c.cfg.Repair.FromLayout {
		return nil
	}
	if l := c.layout; c.cfg.Repair.OnDemand {
		l.Daemons, i = map[string][]string{}, 0 // any node can run the singletons
		if err := l.WriteInternal(fs, n); err != nil {
			return err
		}
	}
	for _, k := range c.cfg.background(i) {
		if k == daemon.ContainerUpdater || k == daemon.ObjectUpdater {
			continue // the layout has them
		}
		name, text := path.Join(n.ConfDir, confOf(k)), "\n"+c.cfg.Repair.section(k)
		f, err := fs.OpenFile(name, host.ReadWrite|host.Append|host.Create, 0o600)
		if err != nil {
			return err
		}
		if k.Home() == k { // a file of its own
			text = fmt.Sprintf("[DEFAULT]\nswift_dir = %s\ndevices = %s\n%s", n.SwiftDir, n.DeviceDir, text)
		}
		_, err = f.Write([]byte(text))
		if closed := f.Close(); err == nil {
			err = closed
		}
		if err != nil {
			return fmt.Errorf("configuring %s: %w", k, err)
		}
	}
	return nil
}

// StopRepair shuts down all daemons other than servers, as SIGTERM does.
func (c *Cluster) StopRepair() error {
	var errs []error
	for _, m := range c.nodes {
		for _, p := range m.processes {
			if Unit(p.kind) == NodeUnit {
				m.finishBackground()
			} else if !p.kind.IsServer() {
				errs = append(errs, p.stop())
			}
		}
	}
	return errors.Join(errs...)
}
