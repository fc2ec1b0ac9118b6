package e2e

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"apus/ci/harness"
)

// TestAlert monitors a cluster with a real Prometheus and removes a device. The alert in
// docs/monitoring must fire, and resolve when the device returns. The test takes a minute or
// more and needs Debian's Prometheus, so only make monitoring runs it.
func TestAlert(t *testing.T) {
	if os.Getenv("APUS_PROMETHEUS") == "" {
		t.Skip("run by make monitoring")
	}
	dir := filepath.Join(t.TempDir(), "aio")
	startAIO(t, dir).stop(t)
	targets := exportMetrics(t, dir)
	startAIO(t, dir)
	p := startPrometheus(t, "rule_files: [alerts.yml]\nscrape_configs:\n- job_name: swift\n  static_configs: [{targets: ['"+strings.Join(targets, "', '")+"']}]\n")
	p.await(t, "all daemons are scraped", func() bool { return p.query(t, `sum(up{job="swift"})`) == fmt.Sprint(len(targets)) })
	p.await(t, "all devices are usable", func() bool { return p.query(t, `sum(swift_device_usable{server="object-server"})`) == "4" })
	alert := "SwiftDeviceUnusable " + targets[1] + " d2"
	if got := p.firing(t); strings.Contains(got, "SwiftDeviceUnusable") {
		t.Fatalf("alerts fire while all devices are present:\n%s", got)
	}
	device := filepath.Join(dir, "srv", "node2", "d2")
	if err := os.Rename(device, device+".away"); err != nil {
		t.Fatal(err)
	}
	p.await(t, alert+" fires", func() bool { return strings.Contains(p.firing(t), alert) })
	if err := os.RemoveAll(device); err != nil { // it should not have been recreated, but this test does not check that
		t.Fatal(err)
	}
	if err := os.Rename(device+".away", device); err != nil {
		t.Fatal(err)
	}
	p.await(t, alert+" resolves", func() bool { return !strings.Contains(p.firing(t), alert) })
}

// TestAlertsOfManagedCluster monitors a new cluster with the configuration that it prints, and kills a machine and then an agent.
func TestAlertsOfManagedCluster(t *testing.T) {
	if os.Getenv("APUS_PROMETHEUS") == "" {
		t.Skip("run by make monitoring")
	}
	m := startManaged(t)
	p := startPrometheus(t, m.run(1, "prometheus"))
	// Requests may fail or be slow while a machine dies, and a busy host adds to that.
	incidental := regexp.MustCompile(`(?m)^Swift(Requests|NodeErrors|DeviceNearlyFull).*\n`)
	awaitAlerts := func(want ...string) {
		t.Helper()
		p.await(t, fmt.Sprintf("exactly %q fire", want), func() bool {
			got := slices.Collect(strings.Lines(incidental.ReplaceAllString(p.firing(t), "")))
			slices.Sort(got)
			return slices.EqualFunc(got, want, func(line, alert string) bool { return strings.TrimSpace(line) == alert })
		})
	}
	p.await(t, "the object has three copies", func() bool { return p.query(t, `sum(swift_copies{ring="object", state="good"})`) == "3" })
	p.await(t, "the leader reports three machines", func() bool { return p.query(t, `sum(swift_cluster_machine_up)`) == "3" })
	awaitAlerts()

	m.agents[3].Kill()
	m.servers[3].Kill()
	short := []string{"SwiftCopiesShort account", "SwiftCopiesShort container", "SwiftCopiesShort object"}
	awaitAlerts(append(short, "SwiftDaemonDown s3", "SwiftMachineDown s3")...)
	m.awaitHealthcheck(1, http.StatusOK)
	m.stop(m.agents[2])
	awaitAlerts(slices.Concat([]string{"SwiftAgentDown s2"}, short, []string{"SwiftDaemonDown s3", "SwiftNoLeader"})...)
	m.checkData(1, 2)

	m.startAgent(2)
	m.boot(3)
	awaitAlerts()
}

// exportMetrics sets a prometheus_port for each node and the proxy of a cluster, as an
// operator would. It returns their addresses, with the proxy's last.
func exportMetrics(t *testing.T, dir string) (targets []string) {
	t.Helper()
	for _, files := range []string{"node1/*-server.conf", "node2/*-server.conf", "node3/*-server.conf", "node4/*-server.conf", "proxy-server.conf"} {
		port := harness.Port(t)
		targets = append(targets, fmt.Sprintf("127.0.0.1:%d", port))
		names, err := filepath.Glob(filepath.Join(dir, "etc", files))
		if err != nil || len(names) == 0 {
			t.Fatalf("%s: %q, %v", files, names, err)
		}
		for _, name := range names {
			text, err := os.ReadFile(name)
			if err != nil {
				t.Fatal(err)
			}
			set := strings.Replace(string(text), "[DEFAULT]\n", fmt.Sprintf("[DEFAULT]\nprometheus_port = %d\n", port), 1)
			if err := os.WriteFile(name, []byte(set), 0o600); err != nil {
				t.Fatal(err)
			}
		}
	}
	return targets
}

// prometheus is the base URL of a running Prometheus.
type prometheus string

// startPrometheus starts a Prometheus that scrapes every few seconds, with the alerts' "for"
// durations shortened from minutes and hours to seconds.
func startPrometheus(t *testing.T, config string) prometheus {
	t.Helper()
	dir := t.TempDir()
	rules, err := os.ReadFile("../../docs/monitoring/alerts.yml")
	if err != nil {
		t.Fatal(err)
	}
	for name, text := range map[string]string{
		"alerts.yml":     regexp.MustCompile(`for: (\d+)[mh]`).ReplaceAllString(string(rules), "for: ${1}s"),
		"prometheus.yml": "global: {scrape_interval: 1s, evaluation_interval: 1s}\n" + strings.ReplaceAll(config, "scrape_interval: 15s", "scrape_interval: 4s"),
	} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	addr := fmt.Sprintf("127.0.0.1:%d", harness.Port(t))
	cmd := exec.Command("prometheus", "--config.file="+filepath.Join(dir, "prometheus.yml"),
		"--storage.tsdb.path="+filepath.Join(dir, "data"), "--web.listen-address="+addr)
	p, err := harness.Start(cmd)
	if err != nil {
		t.Fatalf("%v; run ci/monitoring/install to install Prometheus", err)
	}
	p.KillAfter(t)
	awaitListener(t, p, addr)
	return prometheus("http://" + addr)
}

func (p prometheus) get(t *testing.T, path string, into any) {
	t.Helper()
	resp, err := http.Get(string(p) + path)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	if resp.StatusCode == http.StatusServiceUnavailable {
		return // still loading its data
	}
	if err := json.NewDecoder(resp.Body).Decode(into); err != nil {
		t.Fatalf("%s: %v", path, err)
	}
}

// query returns the single value of an expression, or "" if there is not exactly one.
func (p prometheus) query(t *testing.T, expr string) string {
	t.Helper()
	var result struct {
		Data struct{ Result []struct{ Value [2]any } }
	}
	p.get(t, "/api/v1/query?query="+url.QueryEscape(expr), &result)
	if len(result.Data.Result) != 1 {
		return ""
	}
	return fmt.Sprint(result.Data.Result[0].Value[1])
}

// firing lists the firing alerts, one per line: name, then instance, machine or ring, then device.
func (p prometheus) firing(t *testing.T) string {
	t.Helper()
	var result struct {
		Data struct {
			Alerts []struct {
				State  string
				Labels struct{ Alertname, Instance, Device, Machine, Ring string }
			}
		}
	}
	p.get(t, "/api/v1/alerts", &result)
	var b strings.Builder
	for _, a := range result.Data.Alerts {
		if a.State == "firing" {
			fmt.Fprintln(&b, a.Labels.Alertname, a.Labels.Instance+a.Labels.Machine+a.Labels.Ring, a.Labels.Device)
		}
	}
	return b.String()
}

// await waits for cond for up to two minutes, which allows for a busy machine.
func (p prometheus) await(t *testing.T, what string, cond func() bool) {
	t.Helper()
	begun := time.Now()
	for !cond() {
		if time.Since(begun) > 2*time.Minute {
			t.Fatalf("timed out after two minutes waiting until %s\nfiring: %s", what, p.firing(t))
		}
		time.Sleep(time.Second)
	}
	t.Logf("%s after %v", what, time.Since(begun).Round(time.Second))
}
