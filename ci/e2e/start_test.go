package e2e

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"apus/ci/harness"
)

var (
	consoleBlock = regexp.MustCompile("(?s)```console\n(.*?)```")
	shownFile    = regexp.MustCompile("(?s)`([a-z_.]+)`:\n\n```[a-z]*\n(.*?)```")
	prompt       = regexp.MustCompile(`(?m)^\$ `)
)

// TestStartPages runs the console blocks of the pages in docs/start, and compares their output.
func TestStartPages(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"quick-start", "first-application", "tests"} {
		t.Run(name, func(t *testing.T) {
			page, err := os.ReadFile("../../docs/start/" + name + ".md")
			require.NoError(t, err)
			all := transcripts(string(page))
			require.NotEmpty(t, all)
			for _, commands := range all {
				runTranscript(t, string(page), commands)
			}
		})
	}
}

// shown is a command of a page with its output, in which "…" stands for any text.
type shown struct{ command, output string }

func (s shown) pattern() string {
	return "(?s)^" + strings.ReplaceAll(regexp.QuoteMeta(s.output), "…", ".*") + "$"
}

// transcripts returns the commands of a page, divided before each one that starts a cluster.
func transcripts(page string) (all [][]shown) {
	for _, block := range consoleBlock.FindAllStringSubmatch(page, -1) {
		for _, text := range prompt.Split(block[1], -1)[1:] {
			command, output, _ := strings.Cut(text, "\n")
			if len(all) == 0 || strings.HasPrefix(command, "apus aio") && !strings.Contains(command, "--healthy") {
				all = append(all, nil)
			}
			all[len(all)-1] = append(all[len(all)-1], shown{command, output})
		}
	}
	return all
}

// runTranscript starts the cluster of the first command on a free port, and runs the others in one shell.
func runTranscript(t *testing.T, page string, commands []shown) {
	dir, port := t.TempDir(), fmt.Sprint(harness.Port(t))
	localize := strings.NewReplacer("8080", port, "9000", port).Replace
	for i, c := range commands {
		commands[i] = shown{localize(c.command), localize(c.output)}
	}
	for _, file := range shownFile.FindAllStringSubmatch(page, -1) {
		require.NoError(t, os.WriteFile(filepath.Join(dir, file[1]), []byte(localize(file[2])), 0o600))
	}
	shell := func(script string) *exec.Cmd {
		cmd := exec.Command("bash", "-c", script)
		cmd.Dir, cmd.Env = dir, []string{"PATH=" + filepath.Dir(bin(t, "apus")) + ":" + os.Getenv("PATH"), "HOME=" + dir}
		return cmd
	}

	const separator = "== next command\n"
	script := standIns(t, commands)
	for _, c := range commands[1:] {
		script += "printf '" + separator + "'\n" + c.command + "\n"
	}

	banner := &harness.Buffer{}
	cluster := shell("exec " + commands[0].command + " --port " + port)
	cluster.Stdout = banner
	p, err := harness.Start(cluster)
	require.NoError(t, err)
	p.KillAfter(t)
	require.EventuallyWithT(t, func(c *assert.CollectT) {
		assert.Regexp(c, commands[0].pattern(), banner.String())
	}, startTimeout, 20*time.Millisecond)

	out, err := shell(script).CombinedOutput()
	require.NoError(t, err, "%s", out)
	for i, got := range strings.Split(string(out), separator)[1:] {
		require.Regexp(t, commands[i+1].pattern(), got, commands[i+1].command)
	}
}

// standIns returns shell code that makes python3 an interpreter with boto3, if the commands need
// one. It skips the test if a program is missing.
func standIns(t *testing.T, commands []shown) string {
	missing := func(what string) {
		require.Empty(t, os.Getenv("CI"), "%s is not installed", what)
		t.Skipf("%s is not installed", what)
	}
	if _, err := exec.LookPath("curl"); err != nil {
		missing("curl")
	}
	if !strings.Contains(fmt.Sprint(commands), "python3") {
		return ""
	}
	for _, python := range []string{"/usr/bin/python3", "python3"} {
		if path, err := exec.Command(python, "-c", "import boto3, sys; print(sys.executable, end='')").Output(); err == nil {
			return fmt.Sprintf("python3() { %q \"$@\"; }\n", path)
		}
	}
	missing("python3-boto3")
	return ""
}
