package main

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// repairTimeout allows for the default grace period and step interval on a loaded host.
const repairTimeout = 25 * time.Minute

// TestGrowthAndSelfRepair starts a cluster on one disk, grows it to four machines under load, and destroys two of them.
// It changes no default, and a Prometheus evaluates the unchanged alerts.
func TestGrowthAndSelfRepair(t *testing.T) {
	dir := os.Getenv("CLUSTER_PACKAGES")
	if dir == "" {
		t.Skip("run by make growth-test")
	}
	c := &managed{site: newSite(t, dir, 4)}
	defer c.hold()
	first, last := c.stores[0], c.stores[3]
	growing := c.growFromOneDisk()

	c.startPrometheus(last)
	repairing := c.startLoad(c.stores[2], last)
	repairing.awaitWrites(100)
	require.Empty(t, c.alerts())
	first.powerOff()
	destroyed := time.Now()
	c.awaitAlerts("SwiftDaemonDown store1", "SwiftMachineDown store1")
	within(t, repairTimeout, "all objects have three copies again", func() error { return c.checkCopies(c.stores[1:], growing.acknowledged) })
	t.Logf("three copies again %v after the loss", time.Since(destroyed).Round(time.Second))
	require.Contains(t, last.settleSlowly(), "store1 is out")
	repairing.verify()
	eventually(t, "the new objects have three copies", func() error { return c.checkCopies(c.stores[1:], repairing.acknowledged) })

	c.stores[1].powerOff()
	growing.through = repairing.through
	growing.readBack()
	repairing.readBack()
	repairing.requireService(0)
	c.awaitAlerts("SwiftDaemonDown store1", "SwiftDaemonDown store2", "SwiftMachineDown store1", "SwiftMachineDown store2")
	last.sh("apus cluster status")
}

// growFromOneDisk returns the load that has run meanwhile.
func (c *managed) growFromOneDisk() *load {
	first := c.stores[0]
	first.sh("dpkg -i /apus.deb")
	out := first.sh("apus cluster init --machines 1 /srv/node/d1")
	printed := c.find(`endpoint (\S+) +access key (\S+) +secret key (\S+)`, out)
	c.join, c.user, c.key = c.find(`apus cluster join \S+`, out)[0], printed[2], printed[3]
	c.curl("-X", "PUT", printed[1]+"/"+bucket)
	require.Contains(c.t, first.settle(), "only one copy")
	l := c.startLoad(first)
	l.awaitWrites(50)
	for _, m := range c.stores[1:] {
		m.sh("dpkg -i /apus.deb")
		m.sh(c.join + " /srv/node/d1 --yes")
	}
	begun := time.Now()
	first.sh("apus cluster set-replicas 3 --yes")
	require.NotContains(c.t, first.settleSlowly(), "Warning")
	c.t.Logf("the cluster has grown in %v", time.Since(begun).Round(time.Second))
	l.verify()
	require.Zero(c.t, l.failed.Load(), "requests have failed")
	eventually(c.t, "all objects have three copies", func() error { return c.checkCopies(c.stores, l.acknowledged) })
	return l
}

// settleSlowly is like settle for a cluster with the default intervals.
func (m *store) settleSlowly() string {
	m.t.Helper()
	within(m.t, repairTimeout, "the cluster settles", func() error {
		time.Sleep(30 * time.Second) // the command is costly
		out, err := m.try("apus", "cluster", "status", "--wait", "1ms")
		m.t.Logf("%s %s# apus cluster status\n%s", time.Now().Format(time.TimeOnly), m.name, out)
		return err
	})
	return m.sh("apus cluster status")
}

// checkCopies returns an error unless three of some machines have each of the writer's objects on their disks.
func (c *managed) checkCopies(machines []*store, names []string) error {
	copies := map[string]int{}
	for _, m := range machines {
		files, err := filepath.Glob(m.path("srv/node/d1/objects/*/*/*/*.data"))
		require.NoError(c.t, err)
		for _, file := range files {
			text, _ := os.ReadFile(file) // it may have been handed off
			copies[string(text)]++
		}
	}
	if short := slices.DeleteFunc(slices.Clone(names), func(name string) bool { return copies[content(name)] >= 3 }); len(short) > 0 {
		time.Sleep(10 * time.Second)
		return fmt.Errorf("%d of %d objects have fewer, such as %s", len(short), len(names), short[0])
	}
	return nil
}

// startPrometheus runs one on the site's network, with the configuration that a machine prints.
func (c *managed) startPrometheus(m *store) {
	dir := c.t.TempDir()
	command(c.t, "cp", "../../docs/monitoring/alerts.yml", dir)
	require.NoError(c.t, os.WriteFile(filepath.Join(dir, "prometheus.yml"), []byte(m.run("apus", "cluster", "prometheus")), 0o600))
	cmd := c.client("prometheus", "--config.file="+dir+"/prometheus.yml", "--storage.tsdb.path="+dir+"/data", "--web.listen-address=127.0.0.1:9090")
	require.NoError(c.t, cmd.Start())
	c.t.Cleanup(func() { _ = cmd.Wait() }) // the end of the test's context has killed it
	eventually(c.t, "Prometheus is ready", func() error { return c.client("curl", "-sf", "http://127.0.0.1:9090/-/ready").Run() })
}

// alerts returns the alerts that fire, sorted. It leaves out slow requests, which a loaded host causes.
func (c *managed) alerts() (firing []string) {
	var result struct {
		Data struct {
			Alerts []struct {
				State  string
				Labels struct{ Alertname, Instance, Machine string }
			}
		}
	}
	require.NoError(c.t, json.Unmarshal([]byte(c.curl("http://127.0.0.1:9090/api/v1/alerts")), &result))
	for _, a := range result.Data.Alerts {
		if a.State == "firing" && a.Labels.Alertname != "SwiftRequestsSlow" {
			firing = append(firing, strings.TrimSpace(a.Labels.Alertname+" "+a.Labels.Instance+a.Labels.Machine))
		}
	}
	return slices.Sorted(slices.Values(firing))
}

func (c *managed) awaitAlerts(want ...string) {
	c.t.Helper()
	within(c.t, 8*time.Minute, fmt.Sprintf("exactly %q fire", want), func() error {
		if got := c.alerts(); !slices.Equal(got, want) {
			return fmt.Errorf("%q do", got)
		}
		return nil
	})
	c.t.Logf("%q fire", want)
}
