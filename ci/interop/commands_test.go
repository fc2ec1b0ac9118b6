package interop

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"apus/ci/interop/peer"
	"apus/impl/tools/layout"
)

// commandCase is a command line that is run with both implementations. DIR stands for the
// cluster's directory, and a word with * for the first matching file.
type commandCase struct {
	line string
	// normalize extracts the part of the output that must match; nil compares all of it. why
	// explains what is omitted.
	normalize func(string) string
	why       string
	// outputFile names a file that the command writes, which is compared like the output.
	outputFile string
}

// commandCases covers each command of impl/tools that Debian's Swift has, except those tested
// in
//   - TestRings: ring-builder,
//   - TestReconcilerEnqueue, TestContainerDeleter and TestRingComposer.
//
// Debian lacks swift-drive-audit, so upstream's master is the reference for it. It needs
// /dev/block and real disks, so its tests are in its own package.
var commandCases = []commandCase{
	{line: "account-audit -r DIR/etc AUTH_test", normalize: sorted, why: "replicas are queried concurrently"},
	{line: "account-audit -r DIR/etc AUTH_test/c AUTH_test/c/o0 AUTH_test/none", normalize: sorted, why: "replicas are queried concurrently"},
	{line: "account-info -d DIR/etc DIR/srv/node1/d1/accounts/*/*/*/*.db"},
	{line: "config DIR/etc/node1/object-server.conf"},
	{line: "config -s object-replicator DIR/etc/node1/object-server.conf"},
	{line: "container-info -d DIR/etc DIR/srv/node1/d1/containers/*/*/*/*.db"},
	{line: "dispersion-populate DIR/dispersion.conf", normalize: without(`\d+[smh]\b`), why: "it prints the elapsed time"},
	{line: "dispersion-populate --container-only --no-overlap DIR/dispersion.conf", normalize: without(`\d+[smh]\b|[\d.]+%`), why: "it prints the elapsed time, and coverage grows with each run"},
	{line: "dispersion-report DIR/dispersion.conf", normalize: without(`\d+[smh]\b`), why: "it prints the elapsed time"},
	{line: "dispersion-report -j DIR/dispersion.conf", normalize: normalizeJSON, why: "the order of JSON object members is insignificant"},
	{line: "dispersion-report -P nope DIR/dispersion.conf", normalize: ignoreOutput, why: "error messages differ by design"},
	{line: "form-signature /v1/AUTH_test/c http://x/ 5000 2 3600 key", normalize: signatureLines, why: "the signature covers the current time; formsignature tests fixed times"},
	{line: "form-signature /v1/AUTH_test http://x/ 5000 2 3600 key", normalize: ignoreOutput, why: "error messages differ by design"},
	{line: "get-nodes DIR/etc/object.ring.gz AUTH_test c o0"},
	{line: "get-nodes -a DIR/etc/container.ring.gz AUTH_test c"},
	{line: "get-nodes -p 5 DIR/etc/account.ring.gz"},
	{line: "manage-shard-ranges DIR/srv/node1/d1/containers/*/*/*/*.db --force-commits find 1", normalize: without(`in \S+s `), why: "it prints the elapsed time"},
	{line: "manage-shard-ranges DIR/srv/node1/d1/containers/*/*/*/*.db compact"},
	{line: "manage-shard-ranges DIR/srv/node1/d1/containers/*/*/*/*.db enable"},
	{line: "manage-shard-ranges DIR/srv/node1/d1/containers/*/*/*/*.db repair"},
	{line: "object-info -d DIR/etc DIR/srv/node1/d1/objects/*/*/*/*.data"},
	{line: "oldies -a 0", normalize: processLines, why: "other daemons on the machine start and stop"},
	{line: "oldies -a 100000"},
	{line: "orphans -a 0 -r DIR/run", normalize: processLines, why: "other daemons on the machine start and stop"},
	{line: "orphans -a 100000 -r DIR/run"},
	{line: "recon-cron DIR/etc/node1/object-server.conf", outputFile: "etc/node1/recon/object.recon"},
	{line: "recon-cron DIR/none.conf", normalize: ignoreOutput, why: "error messages differ by design"},
	{line: "recon --swiftdir DIR/etc --md5 --quarantined --unmounted --async --replication --updater --auditor --expirer --driveaudit --validate-servers", normalize: normalizeRecon, why: "each check begins with the time, and nodes respond in any order"},
	{line: "recon container --swiftdir DIR/etc --replication --auditor --updater --sharding", normalize: normalizeRecon, why: "as above"},
	{line: "recon account --swiftdir DIR/etc --replication --auditor", normalize: normalizeRecon, why: "as above"},
	{line: "ring-builder-analyzer DIR/scenario.json"},
	{line: "ring-builder-analyzer -c DIR/scenario.json"},
	{line: "ring-builder-analyzer DIR/dispersion.conf", normalize: ignoreOutput, why: "error messages differ by design"},
}

func normalizeRecon(out string) string {
	return sorted(without(`\[\d{4}-\d\d-\d\d \d\d:\d\d:\d\d\]`)(out))
}

func sorted(out string) string {
	lines := strings.Split(out, "\n")
	slices.Sort(lines)
	return strings.Join(lines, "\n")
}

// normalizeJSON formats JSON with object members sorted by name.
func normalizeJSON(out string) string {
	var v any
	if err := json.Unmarshal([]byte(out), &v); err != nil {
		return err.Error() + ": " + out
	}
	return fmt.Sprint(v)
}

func ignoreOutput(string) string { return "" }

func without(pattern string) func(string) string {
	return func(out string) string {
		return regexp.MustCompile(pattern).ReplaceAllString(progressLine.ReplaceAllString(out, ""), "#")
	}
}

// progressLine is what the dispersion commands print if a phase is slow.
var progressLine = regexp.MustCompile(`\r\x1b\[K(Creating|Querying) [^\r\n]* left, \d+ retries`)

// patientProxy is peer.WaitForAllReplicas for an internal client.
const patientProxy = "conn_timeout = 30\nnode_timeout = 30\npost_quorum_timeout = 30\n"

// signatureLines returns the lines before the sample form, which is meant for human readers,
// with times and signatures masked.
func signatureLines(out string) string {
	head, _, _ := strings.Cut(out, "\n\n")
	return regexp.MustCompile(`[0-9a-f]{40}|\d{10}`).ReplaceAllString(head, "#")
}

// processLines returns the heading and the line of the process that the test started, which
// contains <PID>.
func processLines(out string) string {
	var lines []string
	for line := range strings.Lines(out) {
		if w := strings.Fields(line); len(w) > 1 && (w[1] == "PID" || strings.Contains(line, " <PID> ")) {
			lines = append(lines, strings.Join(w, " "))
		}
	}
	return strings.Join(lines, "\n")
}

// TestCommands runs the same command lines with the tools of both implementations on one
// cluster. Exit codes and output must match.
func TestCommands(t *testing.T) {
	skipIfShort(t)
	b, dir := requireInterop(t)
	commandCluster(t, b, dir)
	pid := startFakeDaemon(t)
	for _, tt := range commandCases {
		t.Run(tt.line, func(t *testing.T) {
			args := strings.Fields(strings.ReplaceAll(tt.line, "DIR", dir))
			for i, arg := range args {
				if strings.Contains(arg, "*") {
					found, err := filepath.Glob(arg)
					if err != nil || len(found) == 0 {
						t.Fatalf("no file %s: %v", arg, err)
					}
					args[i] = found[0]
				}
			}
			var results [2]string
			for i, m := range implementations {
				code, out, errOut := runTool(t, b, m, dir, args...)
				out = strings.ReplaceAll(out, " "+pid+" ", " <PID> ")
				if tt.normalize != nil {
					out = tt.normalize(out)
				}
				if tt.outputFile != "" {
					out += takeJSON(t, filepath.Join(dir, tt.outputFile), "async_pending")
				}
				results[i] = fmt.Sprintf("exit code %d\n%s", code, out)
				t.Logf("standard error of %s: %s", m, clip(errOut))
			}
			if results[0] != results[1] {
				t.Errorf("%s: %s\n\n%s: %s", implementations[0], results[0], implementations[1], results[1])
			}
		})
	}
}

// takeJSON returns a member of the JSON object in a file. It removes the file, so that the next tool must write it.
func takeJSON(t *testing.T, file, member string) string {
	text, err := os.ReadFile(file)
	require.NoError(t, err)
	require.NoError(t, os.Remove(file))
	var members map[string]json.RawMessage
	require.NoError(t, json.Unmarshal(text, &members))
	require.Contains(t, members, member)
	return string(members[member])
}

// runTool runs a tool of either implementation, without input, on the cluster in dir.
func runTool(t *testing.T, b *peer.Binaries, m peer.Implementation, dir string, args ...string) (code int, out, errOut string) {
	t.Helper()
	etc := filepath.Join(dir, "etc")
	if args = append(b.Command(m, etc, args[0]), args[1:]...); m == peer.PythonSwift {
		script, err := filepath.Abs("tool.py")
		if err != nil {
			t.Fatal(err)
		}
		args = slices.Insert(args, len(b.Python(etc)), script)
	}
	cmd := exec.CommandContext(t.Context(), args[0], args[1:]...)
	var o, e bytes.Buffer
	cmd.Dir, cmd.Stdout, cmd.Stderr = dir, &o, &e
	err := cmd.Run()
	var exit *exec.ExitError
	if err != nil && !errors.As(err, &exit) {
		t.Fatal(err)
	}
	return cmd.ProcessState.ExitCode(), o.String(), e.String()
}

// startFakeDaemon starts an idle process whose command line looks like that of a Swift daemon.
func startFakeDaemon(t *testing.T) (pid string) {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), "/usr/bin/tail")
	cmd.Args = []string{"/usr/bin/python3", "/usr/bin/swift-object-server", "-f"}
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = cmd.Wait() }) // killed when the test's context is canceled
	return fmt.Sprint(cmd.Process.Pid)
}

const scenario = `{"part_power": 8, "replicas": 3, "overload": 0.1, "random_seed": 7, "rounds": [
 [["add", "r1z1-10.0.0.1:6200/a", 100], ["add", "r1z2-10.0.0.2:6200/a", 100], ["add", "r1z3-10.0.0.3:6200/a", 150], ["add", "z4-10.0.0.4:6200/a", 50]],
 [["set_weight", 3, 100]], [["remove", 0]], [["add", "r2z1-10.0.1.1:6200/a", 200], ["set_weight", 1, 0]]]}`

// commandCluster starts an apus cluster with a few objects.
func commandCluster(t *testing.T, b *peer.Binaries, dir string) *peer.Cluster {
	t.Helper()
	c, err := peer.Up(t.Context(), b, peer.Plan{
		Dir: dir, Storage: []peer.Implementation{peer.Apus, peer.Apus}, Proxies: []peer.Implementation{peer.Apus}, Replicas: 2, OneProcess: true,
		Tune: func(l *layout.Cluster) {
			l.Updater = []string{"interval = 100000000"} // a pass between two commands would change their output
			peer.WaitForAllReplicas(l)
		},
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		c.Down()
		if t.Failed() {
			t.Log(c.Logs())
		}
	})
	etc := filepath.Join(dir, "etc")
	for name, text := range map[string]string{
		"dispersion.conf": fmt.Sprintf("[dispersion]\nauth_url = %s\nauth_user = test:tester\nauth_key = testing\nswift_dir = %s\ndispersion_coverage = 10\n", c.Auth[0], etc),
		"scenario.json":   scenario,
		"inner.conf": "[DEFAULT]\nswift_dir = " + etc + "\n[pipeline:main]\npipeline = catch_errors proxy-server\n" +
			"[app:proxy-server]\nuse = egg:swift#proxy\naccount_autocreate = true\n" + patientProxy + "[filter:catch_errors]\nuse = egg:swift#catch_errors\n",
	} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	if err := os.Mkdir(filepath.Join(dir, "run"), 0o755); err != nil {
		t.Fatal(err)
	}
	u := login(t, c.Auth[0])
	u.must(t, "PUT", "c", "")
	for i := range 4 {
		u.must(t, "PUT", fmt.Sprint("c/o", i), "content")
	}
	return c
}

// TestContainerDeleter checks that the expirer of each implementation deletes the objects that
// the other's container-deleter queued.
func TestContainerDeleter(t *testing.T) {
	skipIfShort(t)
	b, dir := requireInterop(t)
	c := commandCluster(t, b, dir)
	u := login(t, c.Auth[0])
	etc := filepath.Join(dir, "etc")
	inner, expirer := filepath.Join(dir, "inner.conf"), filepath.Join(dir, "expirer.conf")
	text, err := os.ReadFile(inner)
	if err != nil {
		t.Fatal(err)
	}
	text = append(text, "[object-expirer]\nrecon_cache_path = "+dir+"\n"...)
	if err := os.WriteFile(expirer, text, 0o600); err != nil {
		t.Fatal(err)
	}
	time.Sleep(time.Second) // the deletions must be newer than the objects
	for i, m := range implementations {
		other := implementations[1-i]
		t.Run(fmt.Sprintf("%s for %s", m, other), func(t *testing.T) {
			code, out, errOut := runTool(t, b, m, dir, "container-deleter", "--config", inner,
				"--prefix", fmt.Sprint("o", i), "--marker", "a", "--end-marker", "o9", "AUTH_test", "c")
			if code != 0 || out != "Finished. Marked 1 objects for deletion.\n" {
				t.Fatalf("exit code %d, %q\n%s", code, out, errOut)
			}
			for _, n := range c.Layout.Nodes { // report the queue container to its account
				command(t, append(b.Command(peer.Apus, etc, "container-updater"), filepath.Join(n.ConfDir, "container-server.conf"), "--once")...)
			}
			pass := append(b.Command(peer.Apus, etc, "object-expirer"), expirer, "--once")
			if other == peer.PythonSwift {
				pass = append(b.Python(etc), "expirer.py", expirer)
			}
			output := command(t, pass...)
			if list := u.list(t, "c"); strings.Contains(list, fmt.Sprint("o", i)) || strings.Count(list, "\n") != 3-i {
				t.Errorf("remaining objects:\n%s\noutput of the %s expirer:\n%s", list, other, clip(output))
			}
		})
	}
}
