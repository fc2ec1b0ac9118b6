package e2e

import (
	"context"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"apus/ci/harness"
)

// TestDeployment runs the shell blocks of docs/reference/manual-setup.md on loopback. testdata/deployment.sh
// replaces the commands that need a real machine, as the last section of the page describes.
func TestDeployment(t *testing.T) {
	if testing.Short() {
		t.Skip("waits for the replicators to empty a machine; run by make e2e")
	}
	t.Parallel()
	for _, program := range []string{"curl", "memcached", "nginx", "openssl"} {
		if _, err := exec.LookPath(program); err != nil {
			require.Empty(t, os.Getenv("CI"), "%s is not installed", program)
			t.Skipf("%s is not installed", program)
		}
	}
	w := &walkthrough{top: t.TempDir(), ports: map[string]string{}}
	for _, port := range []string{"443", "6200", "6201", "6202", "8080", "11211"} {
		w.ports[port] = fmt.Sprint(harness.Port(t))
	}
	out := w.run(t, w.script(t))

	require.Contains(t, out, "\nstore3 can be switched off\n")
	require.Contains(t, out, "\n8 objects verified\n")
	for machine, holdsData := range map[string]bool{"store3": false, "store4": true} {
		for _, policy := range []string{"objects", "objects-1"} {
			files, err := filepath.Glob(filepath.Join(w.top, machine, "srv/node/*", policy, "*/*/*/*.data"))
			require.NoError(t, err)
			require.Equal(t, holdsData, len(files) > 0, "%s has %d files in %s", machine, len(files), policy)
		}
	}
}

// walkthrough maps the machines of the page to directories and loopback addresses.
type walkthrough struct {
	top   string
	ports map[string]string // by the port on the page
}

var (
	stepHeading = regexp.MustCompile(`(?m)^## \d+\. `)
	shellBlock  = regexp.MustCompile("(?s)```sh\n(.*?)\n(.*?)```")
	// store4Steps matches the sentences that send the reader back to earlier steps.
	store4Steps = regexp.MustCompile(`in steps ([\d, and]+)\.|block of step (\d+) on store4`)
	directions  = regexp.MustCompile(shellBlock.String() + "|" + store4Steps.String())
	machineName = regexp.MustCompile(`store\d`)
	stepNumber  = regexp.MustCompile(`\d+`)
)

const everyMachine = "# On every machine"

// script returns the page as one shell script, with a subshell for each block on each machine.
func (w *walkthrough) script(t *testing.T) string {
	page, err := os.ReadFile("../../docs/reference/manual-setup.md")
	require.NoError(t, err)
	forNewMachine := map[string]string{} // by step
	var b strings.Builder
	for i, step := range stepHeading.Split(string(page), -1) {
		for _, m := range directions.FindAllStringSubmatch(step, -1) {
			where, block := m[1], m[2]
			machines := machineName.FindAllString(where, -1)
			switch {
			case where == everyMachine:
				machines, forNewMachine[fmt.Sprint(i)] = []string{"store1", "store2", "store3"}, block
			case block == "":
				machines = []string{"store4"}
				for _, n := range stepNumber.FindAllString(m[3]+m[4], -1) {
					require.Contains(t, forNewMachine, n, "step %d refers to step %s", i, n)
					block += forNewMachine[n]
				}
			}
			require.NotEmpty(t, machines, "a block of step %d does not say where it runs", i)
			for _, machine := range machines {
				fmt.Fprintf(&b, "echo \"== step %d on %s, after $SECONDS s\"\n(\nMACHINE=%[2]s\n%s)\n", i, machine, w.localize(block, machine))
			}
		}
	}
	return b.String()
}

// localize replaces the paths, addresses and ports of a block.
func (w *walkthrough) localize(block, machine string) string {
	root := filepath.Join(w.top, machine)
	pairs := []string{
		"IP=10.0.0.11", "IP=127.0.0.1" + strings.TrimPrefix(machine, "store"),
		"10.0.0.", "127.0.0.", "storage.example.com", "127.0.0.11:" + w.ports["443"], "create 12 ", "create 4 ",
		"/etc/", root + "/etc/", "/srv/", root + "/srv/", "/root/", root + "/root/",
	}
	for _, port := range []string{"6200", "6201", "6202", "8080", "11211"} {
		pairs = append(pairs, port, w.ports[port])
	}
	return strings.NewReplacer(pairs...).Replace(block)
}

// run executes the script and returns its output. No process outlives it.
func (w *walkthrough) run(t *testing.T, script string) string {
	standIns, err := os.ReadFile("testdata/deployment.sh")
	require.NoError(t, err)
	syslog, err := net.ListenUnixgram("unixgram", &net.UnixAddr{Name: filepath.Join(w.top, "log")})
	require.NoError(t, err)
	defer syslog.Close()
	log := &harness.Buffer{}
	go func() { _, _ = io.Copy(log, syslog) }() // until it is closed

	const done = "== the end of the page"
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
	defer cancel()
	cmd := exec.CommandContext(ctx, "bash", "-c", string(standIns)+script+"echo "+done)
	cmd.Dir = w.top
	cmd.Env = []string{"PATH=" + filepath.Dir(bin(t, "apus")) + ":" + os.Getenv("PATH"), "TOP=" + w.top, "HOME=" + w.top}
	for port, actual := range w.ports {
		cmd.Env = append(cmd.Env, "PORT_"+port+"="+actual)
	}
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGTERM) }
	cmd.WaitDelay = startTimeout
	out, _ := cmd.CombinedOutput() // the script always ends by killing its process group
	if !strings.Contains(string(out), done) {
		t.Fatalf("output:\n%s\nlog:\n%s", harness.Tail(string(out), 6<<10), harness.Tail(log.String(), 4<<10))
	}
	t.Log(strings.Join(regexp.MustCompile(`(?m)^== .*`).FindAllString(string(out), -1), "\n"))
	return string(out)
}
