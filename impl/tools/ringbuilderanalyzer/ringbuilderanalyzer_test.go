package ringbuilderanalyzer

import (
	"bytes"
	"log/slog"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"apus/impl/host/real"
	"apus/impl/lib/textfile/textfiletest"
	"apus/impl/ring/builder"
	"apus/impl/tools"
)

// head is the part of a scenario before its rounds.
const head = `{"part_power": 6, "replicas": 3, "overload": "0.1", "random_seed": 203488, "rounds": `

const rounds = `[
  [["add", "r1z1-10.0.0.1:6200/sda", 8000], ["add", "r1z2-10.0.0.2:6200/sda", 8000],
   ["add", "z3-10.0.0.3:6200R10.1.0.3:6300/sda_note", "8000"], ["add", "r2z1-10.0.0.4:6200/sda", 4000]],
  [["set_weight", 0, 2000], ["save", "after.builder"]],
  [["remove", 1], ["add", "r2z2-10.0.0.5:6200/sda", 8000]],
  [["set_weight", 2, 0], ["set_weight", 0, 8000]]]}`

// want is what swift-ring-builder-analyzer of OpenStack Swift 2.30.1 prints.
const want = `Round 1
	Rebalance 1: moved 192 parts, balance is 23.437500, 0 removed devs
	Rebalance 2: moved 10 parts, balance is 13.020833, 0 removed devs
	Rebalance 3: moved 0 parts, balance is 13.020833, 0 removed devs
Round 2
	Rebalance 1: moved 33 parts, balance is 34.635417, 0 removed devs
	Rebalance 2: moved 0 parts, balance is 34.635417, 0 removed devs
Round 3
	Rebalance 1: moved 64 parts, balance is 28.906250, 1 removed devs
	Rebalance 2: moved 6 parts, balance is 37.500000, 0 removed devs
	Rebalance 3: moved 3 parts, balance is 31.770833, 0 removed devs
	Rebalance 4: moved 4 parts, balance is 31.770833, 0 removed devs
Round 4
	Rebalance 1: moved 63 parts, balance is 66.666667, 0 removed devs
	Rebalance 2: moved 0 parts, balance is 66.666667, 0 removed devs
`

func call(t *testing.T, dir, scenario string, args ...string) (code int, out, errOut string) {
	t.Helper()
	require.NoError(t, os.WriteFile(filepath.Join(dir, "s.json"), []byte(scenario), 0o600))
	var o, e bytes.Buffer
	code = Run(t.Context(), real.New("here", slog.New(slog.DiscardHandler)), append(args, "s.json"), tools.Std{Dir: dir, Out: &o, Err: &e})
	return code, o.String(), e.String()
}

func TestRuns(t *testing.T) {
	dir := t.TempDir()
	code, out, errOut := call(t, dir, head+rounds, "--check")
	require.Zero(t, code, errOut)
	require.Empty(t, out)
	require.NoFileExists(t, filepath.Join(dir, "after.builder"))

	code, out, errOut = call(t, dir, head+rounds)
	require.Zero(t, code, errOut)
	require.Equal(t, want, out)
	h := real.New("here", slog.New(slog.DiscardHandler))
	b, err := builder.Load(h.FS, h.Clock.Now, filepath.Join(dir, "after.builder"))
	require.NoError(t, err)
	require.Len(t, b.Devices(), 4)
}

// Weights are parsed without loss of precision.
func TestWeights(t *testing.T) {
	for text, want := range map[string]float64{`0`: 0, `8000.1`: 8000.1, `"8000.1"`: 8000.1, `123456789`: 123456789, `1e300`: 1e300} {
		got, err := weight([]byte(text))
		require.NoError(t, err)
		require.Equal(t, want, got)
	}
}

func TestInvalidScenario(t *testing.T) {
	for scenario, wantErr := range map[string]string{
		`[]`:                                "must be a JSON object",
		`{"part_power": 6}`:                 "replicas is missing",
		`{"part_power": 33, "replicas": 3}`: "part_power is 33; it must be a number from 1 to 32",
		`{"part_power": 6.5, "replicas": 3, "overload": 0}`:                   "part_power is 6.5; it must be an integer",
		`{"part_power": 6, "replicas": 0.5}`:                                  "replicas is 0.5",
		`{"part_power": 6, "replicas": 3, "overload": 0, "random_seed": "x"}`: "random_seed is",
		head + `3}`:                                      "rounds must be an array",
		head + `[[["grow"]]]}`:                           `round 1, command 1, ["grow"]: "grow" is not a command`,
		head + `[[],[["remove"]]]}`:                      `round 2, command 1, ["remove"]: expected ["remove", DEVICE_ID]`,
		head + `[[["set_weight", 0, -1]]]}`:              "the weight -1 must be a non-negative number",
		head + `[[["add", "r1-10.0.0.1:6200/sda", 1]]]}`: "Invalid add value",
		head + `[[["remove", "sda"]]]}`:                  `"sda" is not a device ID`,
		head + `[[["save", 3]]]}`:                        "3 is not a file name",
	} {
		code, out, errOut := call(t, t.TempDir(), scenario, "-c")
		require.Equal(t, tools.ExitError, code, scenario)
		require.Empty(t, out)
		require.Contains(t, errOut, "Invalid scenario s.json: ")
		require.Contains(t, errOut, wantErr)
	}
	code, _, errOut := call(t, t.TempDir(), head+`[[["remove", 7]]]}`)
	require.Equal(t, tools.ExitError, code)
	require.Contains(t, errOut, "round 1, command 1")
}

func TestSavedScenario(t *testing.T) {
	for name, text := range textfiletest.Variants(head + rounds) {
		code, _, errOut := call(t, t.TempDir(), text, "--check")
		require.Zero(t, code, "%s: %s", name, errOut)
	}
}
