package main

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"apus/sim/engine/overlay"

	"github.com/stretchr/testify/require"
)

// buildDeterministic compiles this command with the deterministic runtime.
func buildDeterministic(t *testing.T, replace map[string]string) (binary string) {
	t.Helper()
	dir := t.TempDir()
	path, err := overlay.WriteInstalled(t.Context(), dir, replace)
	require.NoError(t, err)
	binary = filepath.Join(dir, "apus-sim")
	build := overlay.Compile(t.Context(), path, binary, ".")
	build.Stdout, build.Stderr = os.Stderr, os.Stderr
	require.NoError(t, build.Run())
	return binary
}

// The determinism check must be able to fail. In a copy of the demo, one random value comes
// from the process ID; the rest is the deterministic build.
func TestUnseededRandomnessIsDetected(t *testing.T) {
	if testing.Short() {
		t.Skip("builds the deterministic simulator; run by make test-long")
	}
	root := filepath.Join("..", "..")
	for name, replace := range map[string]map[string]string{
		"unseeded": {
			filepath.Join(root, "sim/engine/demo/draw.go"): filepath.Join(root, "sim/engine/demo/testdata/draw_unseeded.go.txt"),
		},
		"seeded": nil,
	} {
		t.Run(name, func(t *testing.T) {
			binary := buildDeterministic(t, replace)
			args := []string{"determinism", "--scenario", "demo", "--seeds", "2", "--runs", "3", "--busy", "1"}
			if replace != nil {
				args = append(args, "--planted")
			}
			out, err := exec.Command(binary, args...).Output()
			require.NoError(t, err, "%s", out)
			if replace == nil {
				require.True(t, strings.HasSuffix(string(out), "engine: exact\nexact: 6 of 6 runs identical\n"), "%s", out)
			} else {
				require.Contains(t, string(out), "a difference was noticed")
			}
		})
	}
}

// On the deterministic runtime, a goroutine that waits for a process keeps its P. A test that
// prints more than a pipe holds blocks until another goroutine reads the output.
func TestLargeOutputDoesNotHang(t *testing.T) {
	if testing.Short() {
		t.Skip("builds the deterministic simulator; run by make test-long")
	}
	binary := buildDeterministic(t, nil)
	enterExampleDir(t)
	require.NoError(t, os.WriteFile("noise_test.go", []byte(`package bank

import (
	"os"
	"strings"
	"testing"
	"testing/synctest"
)

func TestNoise(t *testing.T) {
	synctest.Test(t, func(t *testing.T) { os.Stdout.WriteString(strings.Repeat("noise\n", 1<<16)) })
}
`), 0o644))
	args := []string{"test", "-run", "Noise", "--seeds", "1", "-j", "1"}
	out, err := simulate(t, args...) // compiles, for which there is no limit
	require.NoError(t, err, out)

	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	cmd := exec.CommandContext(ctx, binary, args...)
	cmd.Env = append(os.Environ(), "GOMAXPROCS=1")
	cmd.WaitDelay = time.Second
	output, err := cmd.CombinedOutput()
	require.NoError(t, ctx.Err(), "it hangs: %s", output)
	require.NoError(t, err, "%s", output)
}
