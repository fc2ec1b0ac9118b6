package dispersion

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"apus/impl/daemon"
	"apus/impl/tools"
	"apus/impl/tools/layout"
	"apus/impl/web"
	"apus/sim/trial"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

const storage = "http://10.0.1.1:8080/v1/AUTH_d"

// cluster is four nodes, a proxy that accepts any token, and an auth server.
type cluster struct {
	*trial.Cluster
	t *testing.T
}

func run(t *testing.T, test func(c *cluster)) {
	t.Helper()
	trial.Run(t, 4, func(l *layout.Cluster) { l.PartPower = 6 }, func(t *testing.T, c *trial.Cluster) {
		h := c.Proxy.Host("auth")
		ln, err := h.Net.Listen("10.0.1.1:5000")
		require.NoError(t, err)
		ctx, cancel := context.WithCancel(context.Background())
		var wg sync.WaitGroup
		wg.Go(func() {
			_ = web.NewServer(web.HandlerFunc(serveAuth), web.ServerConfig{Clock: h.Clock, Log: slog.New(slog.DiscardHandler)}).Serve(ctx, ln)
		})
		defer func() { cancel(); wg.Wait() }()
		c.Proxy.Write("/etc/swift/dispersion.conf", conf("http://10.0.1.1:5000/auth/v1.0", "d:er", "dispersion_coverage = 50"))
		test(&cluster{c, t})
	})
}

func conf(url, user string, more ...string) string {
	return fmt.Sprintf("[dispersion]\nauth_url = %s\nauth_user = %s\nauth_key = 50%%%%\n%s\n", url, user, strings.Join(more, "\n"))
}

// serveAuth is a fake auth server for all three API versions, with a single user.
func serveAuth(_ context.Context, req *web.Request) *web.Response {
	body, _ := io.ReadAll(req.Body)
	var decoded any
	_ = json.Unmarshal(body, &decoded)
	text := fmt.Sprint(decoded)
	resp := web.NewResponse(401)
	switch {
	case req.Path == "/auth/v1.0" && req.Header.Get("X-Auth-User") == "d:er" && req.Header.Get("X-Auth-Key") == "50%":
		resp = web.NewResponse(200)
		resp.Header.Set("X-Storage-Url", storage)
		resp.Header.Set("X-Auth-Token", "t")
	case req.Path == "/v2.0/tokens" && text == "map[auth:map[passwordCredentials:map[password:50% username:er] tenantName:d]]":
		resp = web.Text(200, `{"access": {"token": {"id": "t"}, "serviceCatalog": [{"type": "image", "endpoints": [{"publicURL": "x"}]},
			{"type": "object-store", "endpoints": [{"region": "a", "publicURL": "x"}, {"region": "b", "publicURL": "`+storage+`"}]}]}}`, "application/json")
	case req.Path == "/v3/auth/tokens" && strings.Contains(text, "scope:map[project:map[domain:map[name:pd] name:p]]") &&
		strings.Contains(text, "user:map[domain:map[id:default] name:er password:50%]"):
		resp = web.Text(201, `{"token": {"catalog": [{"type": "object-store", "endpoints": [
			{"interface": "public", "url": "x"}, {"interface": "internal", "region": "b", "url": "`+storage+`/"}]}]}}`, "application/json")
		resp.Header.Set("X-Subject-Token", "t")
	}
	return resp
}

// call runs a tool on the proxy's machine.
func (c *cluster) call(tool tools.Tool, args ...string) (code int, out, err string) {
	var o, e bytes.Buffer
	code = tool(c.t.Context(), c.Proxy.Host("tool"), args, tools.Std{Dir: "/", Out: &o, Err: &e})
	return code, o.String(), e.String()
}

func (c *cluster) mustRun(tool tools.Tool, args ...string) (out string) {
	c.t.Helper()
	code, out, err := c.call(tool, args...)
	require.Equal(c.t, 0, code, err)
	return out
}

func TestHealthy(t *testing.T) {
	run(t, func(c *cluster) {
		_, _, err := c.call(Report)
		require.Equal(t, "No containers to query. Has swift-dispersion-populate been run?\nNo objects to query. Has swift-dispersion-populate been run?\n", err)
		out := c.mustRun(Populate)
		require.Equal(t, "Using storage policy: gold \n\r\x1b[KCreated 32 containers for dispersion reporting, 0s, 0 retries\n"+
			"\r\x1b[KCreated 32 objects for dispersion reporting, 0s, 0 retries\n", out)
		want := func(what string) string {
			return "\r\x1b[KQueried 32 " + what + "s for dispersion reporting, 0s, 0 retries\n%s100.00% of " + what + " copies found (96 of 96)\n" +
				"Sample represents 50.00% of the " + what + " partition space\n"
		}
		containers, objects := strings.Replace(want("container"), "%s", "", 1), strings.Replace(want("object"), "%s", "There were 32 partitions missing 0 copies.\n", 1)
		require.Equal(t, "Using storage policy: gold \n"+containers+objects, c.mustRun(Report))
		require.Equal(t, "Using storage policy: gold \n"+containers, c.mustRun(Report, "--container-only"))
		require.Equal(t, "Using storage policy: gold \n"+objects, c.mustRun(Report, "--object-only", "/etc/swift/dispersion.conf"))
		require.JSONEq(t, `{"container": {"retries": 0, "overlapping": 0, "pct_found": 100.0, "copies_found": 96, "copies_expected": 96}}`,
			c.mustRun(Report, "-j", "--container-only"))

		// A second run creates nothing new, except with --no-overlap.
		c.mustRun(Populate, "--container-only")
		require.Contains(t, c.mustRun(Report, "--container-only"), "Queried 32 containers")
		out = c.mustRun(Populate, "--no-overlap", "--object-only")
		require.Contains(t, out, "Created 32 objects for dispersion reporting")
		require.Contains(t, out, "\r\x1b[KTotal object coverage is now 100.00%.\n")
		require.Contains(t, c.mustRun(Report, "--object-only"), "Sample represents 100.00% of the object partition space")
	})
}

func TestSectionsAndMetrics(t *testing.T) {
	run(t, func(c *cluster) {
		c.Proxy.Write("/etc/swift/dispersion.conf", conf("http://10.0.1.1:5000/auth/v1.0", "d:er", "dispersion_coverage = 50",
			"[objects]", "container_report = no", "metrics_filename = /etc/swift/objects.prom", "prom_user_label_site = a", "[other]", "policy_name = tin"))
		c.mustRun(Populate)
		c.mustRun(Report, "--section", "objects")
		metrics := c.Proxy.Read("/etc/swift/objects.prom")
		require.Contains(t, metrics, `swift_dispersion_object_copies_found{user_site="a",policy="0"} 96`+"\n")
		require.NotContains(t, metrics, "container")
		for section, want := range map[string]string{"other": "Unable to find policy: tin", "absent": "no section [absent]"} {
			code, _, err := c.call(Report, "-s", section)
			require.Equal(t, 1, code)
			require.Contains(t, err, want)
		}
	})
}

// The report shows a node that is down and a device without copies. It finishes in bounded
// time, even if the node accepts connections but never responds.
func TestMissingCopies(t *testing.T) {
	run(t, func(c *cluster) {
		c.mustRun(Populate)
		c.Nodes[1].ReplaceDisk()
		code, out, err := c.call(Report, "-d", "-p")
		require.Equal(t, 0, code)
		require.Regexp(t, `There were \d+ partitions missing 1 copy.\n`, out)
		require.Contains(t, err, "ERROR: 10.0.0.2:6201/d1 returned a 404\n")
		require.Regexp(t, `(?m)^# Object partition \d+ missing 1 copy$`, err)
		require.NotContains(t, err, "Giving up")

		c.Nodes[2].Stop(daemon.ContainerServer)
		start := time.Now()
		code, out, err = c.call(Report, "--dump-json", "--container-only")
		require.Equal(t, 0, code)
		var report map[string]map[string]float64
		require.NoError(t, json.Unmarshal([]byte(out), &report))
		require.Equal(t, 32.0, report["container"]["missing_1"]+report["container"]["missing_2"])
		require.Regexp(t, `ERROR: 10.0.0.3:6201: Giving up on \d+ copies\n`, err)
		require.Less(t, time.Since(start), 40*time.Second)

		unresponsive, listenErr := c.Nodes[2].Host("mute").Net.Listen("10.0.0.3:6201")
		require.NoError(t, listenErr)
		defer unresponsive.Close()
		start = time.Now()
		_, again, err := c.call(Report, "--dump-json", "--container-only")
		require.Equal(t, out, again)
		require.Regexp(t, `ERROR: 10.0.0.3:6201: Giving up on \d+ copies\n`, err)
		require.Less(t, time.Since(start), 130*time.Second)
	})
}

func TestAuthVersions(t *testing.T) {
	run(t, func(c *cluster) {
		for _, text := range []string{
			conf("http://10.0.1.1:5000/v2.0/", "d:er", "auth_version = 2.0", "region_name = b"),
			conf("http://10.0.1.1:5000/v3", "er", "auth_version = 3", "project_name = p", "project_domain_name = pd", "endpoint_type = internalURL"),
		} {
			c.Proxy.Write("/d.conf", text+"dispersion_coverage = 10\n")
			require.Contains(t, c.mustRun(Populate, "d.conf"), "Created 6 objects")
		}
		c.Must("HEAD", "/v1/AUTH_d/dispersion_objects_0", "")
	})
}

func TestMisuse(t *testing.T) {
	run(t, func(c *cluster) {
		c.Proxy.Write("/wrong.conf", conf("http://10.0.1.1:5000/auth/v1.0", "some:body"))
		c.Proxy.Write("/none.conf", "[dispersion]\n")
		c.Proxy.Write("/old.conf", conf("http://10.0.1.1:5000/auth/v1.0", "d:er", "auth_version = 7"))
		for _, tool := range []tools.Tool{Populate, Report} {
			for _, test := range []struct {
				args []string
				code int
				err  string
			}{
				{[]string{"--nonsense"}, 2, "error: unknown flag"},
				{[]string{"/nowhere.conf"}, 1, "Unable to read config file: /nowhere.conf"},
				{[]string{"-P", "lead"}, 1, "Unable to find policy: lead"},
				{[]string{"--container-only", "--object-only"}, 1, "Neither container or object "},
				{[]string{"/wrong.conf"}, 1, "unexpected status 401"},
				{[]string{"/none.conf"}, 1, "must set auth_url, auth_user and auth_key"},
				{[]string{"/old.conf"}, 1, `unsupported auth_version "7"`},
			} {
				code, _, err := c.call(tool, test.args...)
				require.Equal(t, test.code, code, test.args)
				require.Contains(t, err, test.err)
			}
			require.Contains(t, c.mustRun(tool, "--help"), "Usage: swift-dispersion-")
		}
		for _, m := range c.Nodes {
			m.Stop(daemon.ContainerServer)
		}
		code, _, err := c.call(Populate)
		require.Equal(t, 1, code)
		require.Contains(t, err, "Gave up due to error(s).")
	})
}

// Samples in the same partition are counted once.
func TestTally(t *testing.T) {
	some := tally{
		kind: "object", listed: 40, distinct: 32, partitions: 64, replicas: 3, retries: 2,
		found: 90, expected: 96, missing: map[int]int{0: 27, 1: 4, 2: 1},
	}
	var out bytes.Buffer
	some.print(&out, "3s")
	require.Equal(t, clearLine+`Queried 40 objects for dispersion reporting, 3s, 2 retries
There were 8 overlapping partitions
There were 27 partitions missing 0 copies.
There were 4 partitions missing 1 copy.
! There was 1 partition missing 2 copies.
93.75% of object copies found (90 of 96)
Sample represents 50.00% of the object partition space
`, out.String())
	require.Equal(t, map[string]any{
		"retries": 2, "overlapping": 8, "pct_found": 93.75, "copies_found": 90, "copies_expected": 96,
		"missing_0": 27, "missing_1": 4, "missing_2": 1,
	}, some.json())
}

func TestMissingLine(t *testing.T) {
	for _, c := range []struct {
		partitions, missing, replicas int
		want                          string
	}{
		{1, 1, 3, "There was 1 partition missing 1 copy."},
		{5, 1, 3, "There were 5 partitions missing 1 copy."},
		{3, 2, 3, "! There were 3 partitions missing 2 copies."},
		{2, 3, 3, "!!! There were 2 partitions missing all copies."},
		{1, 1, 1, "!!! There was 1 partition missing all copy."},
	} {
		require.Equal(t, c.want, missingLine(c.partitions, c.missing, c.replicas))
	}
	for d, want := range map[time.Duration]string{
		0: "0s", time.Minute: "60s", 90 * time.Second: "2m", 150 * time.Second: "2m", time.Hour: "60m", 3 * time.Hour: "3h",
	} {
		require.Equal(t, want, formatDuration(d), d.String())
	}
}
