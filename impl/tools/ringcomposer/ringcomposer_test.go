package ringcomposer

import (
	"bytes"
	"compress/gzip"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"apus/impl/host/real"
	"apus/impl/ring"
	"apus/impl/ring/builder"
	"apus/impl/tools"
)

// workDir is a real directory in which the tool runs.
type workDir struct {
	t   *testing.T
	dir string
}

// build makes a builder file with three devices in a region.
func (d workDir) build(name string, power int, replicas float64, region int) {
	d.t.Helper()
	h := real.New("here", slog.New(slog.DiscardHandler))
	b, err := builder.New(h.Clock.Now, power, replicas, 1)
	require.NoError(d.t, err)
	for i := range 3 {
		_, err := b.AddDevice(ring.Device{Region: region, Zone: i, IP: fmt.Sprintf("10.0.%d.%d", region, i), Port: 6200, Device: "sda", Weight: 1})
		require.NoError(d.t, err)
	}
	d.rebalance(name, b)
}

// rebalance rebalances a builder, loading it first if b is nil, and saves it.
func (d workDir) rebalance(name string, b *builder.Builder) {
	d.t.Helper()
	h := real.New("here", slog.New(slog.DiscardHandler))
	if b == nil {
		var err error
		b, err = builder.Load(h.FS, h.Clock.Now, filepath.Join(d.dir, name))
		require.NoError(d.t, err)
	}
	_, err := b.Rebalance(builder.SeedNumber(1))
	require.NoError(d.t, err)
	require.NoError(d.t, b.Save(h.FS, filepath.Join(d.dir, name)))
}

func (d workDir) call(line string) (code int, out, errOut string) {
	d.t.Helper()
	var o, e bytes.Buffer
	code = Run(d.t.Context(), real.New("here", slog.New(slog.DiscardHandler)), strings.Fields(line), tools.Std{Dir: d.dir, Out: &o, Err: &e})
	return code, o.String(), e.String()
}

func (d workDir) must(line string) string {
	d.t.Helper()
	code, out, errOut := d.call(line)
	require.Zero(d.t, code, errOut)
	require.Empty(d.t, errOut)
	return out
}

func (d workDir) mustFail(line, wantErr string) {
	d.t.Helper()
	code, out, errOut := d.call(line)
	require.Equal(d.t, 2, code, line)
	require.Empty(d.t, out)
	require.Contains(d.t, errOut, wantErr)
}

func TestFormatVersion(t *testing.T) {
	d := workDir{t, t.TempDir()}
	d.build("one", 4, 2, 1)
	d.build("two", 4, 1, 2)
	d.mustFail("all compose one two --output all.ring.gz --format-version 3", "use 1 or 2")
	for option, magic := range map[string]string{"": "R1NG\x00\x01", "--format-version 2": "R1NG\x00\x02"} {
		d.must("all compose one two --force --output all.ring.gz " + option)
		file, err := os.ReadFile(filepath.Join(d.dir, "all.ring.gz"))
		require.NoError(t, err)
		content, err := gzip.NewReader(bytes.NewReader(file))
		require.NoError(t, err)
		got := make([]byte, len(magic))
		_, err = io.ReadFull(content, got)
		require.NoError(t, err)
		require.Equal(t, magic, string(got))
	}
}

func TestComposes(t *testing.T) {
	d := workDir{t, t.TempDir()}
	d.build("one", 4, 2, 1)
	d.build("two", 4, 1, 2)
	require.Empty(t, d.must("all compose one two --output all.ring.gz"))
	r, err := ring.Load(real.New("here", slog.New(slog.DiscardHandler)).FS, filepath.Join(d.dir, "all.ring.gz"))
	require.NoError(t, err)
	require.Equal(t, 3, r.Replicas())
	require.Len(t, r.Devices(), 6)
	require.EqualValues(t, 1, r.Info().Version)
	for part := range r.Partitions() {
		for replica, region := range []int{1, 1, 2} {
			require.Equal(t, region, r.Assigned(replica, uint32(part)).Region)
		}
	}
	shown := d.must("all show")
	require.Contains(t, shown, "\n            \"replicas\": 2.0,\n")
	require.True(t, strings.HasSuffix(shown, "    \"version\": 1\n}\n"), shown)

	d.mustFail("all compose --output all.ring.gz", "no builder has changed")
	d.rebalance("two", nil)
	d.must("all compose --output all.ring.gz")
	require.Contains(t, d.must("all show"), "\n    \"version\": 2\n")
	d.mustFail("all compose two one --output all.ring.gz", "use --force to compose the ring anyway")
	d.must("all compose two one --output all.ring.gz --force")
}

func TestErrors(t *testing.T) {
	d := workDir{t, t.TempDir()}
	d.build("one", 4, 2, 1)
	d.build("same-region", 4, 2, 1)
	d.build("power", 5, 2, 2)
	d.build("fraction", 4, 1.5, 3)
	d.build("two", 4, 1, 2)
	text, err := os.ReadFile(filepath.Join(d.dir, "one"))
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(filepath.Join(d.dir, "copy"), text, 0o600))
	require.NoError(t, os.WriteFile(filepath.Join(d.dir, "text"), []byte("{}"), 0o600))
	for line, wantErr := range map[string]string{
		"":                                       "COMPOSITE_FILE and a command are required",
		"all":                                    "COMPOSITE_FILE and a command are required",
		"all grow":                               `"grow" is not a command`,
		"all show":                               "no such file",
		"text show":                              "not a composite builder file",
		"all compose one two":                    "--output",
		"all compose one --output x":             "two or more builder files",
		"all compose one none --output x":        "does not exist",
		"all compose one text --output x":        "invalid",
		"all compose one copy --output x":        "are the same builder",
		"all compose one same-region --output x": "region 1 is in both builders 1 and 2",
		"all compose one power --output x":       "part power 5, but the first has 4",
		"all compose one fraction --output x":    "1.5 replicas; the count must be an integer",
		"all compose one two --output none/x":    "none",
	} {
		d.mustFail(line, wantErr)
	}
	require.NoFileExists(t, filepath.Join(d.dir, "x"))
	require.NoFileExists(t, filepath.Join(d.dir, "all"))
}

// The composite ring carries a partition power increase, once all components have taken the step.
func TestPartPowerIncrease(t *testing.T) {
	d, h := workDir{t, t.TempDir()}, real.New("here", slog.New(slog.DiscardHandler))
	d.build("a.builder", 3, 1, 1)
	d.build("b.builder", 3, 1, 2)
	const compose = "all.composite compose a.builder b.builder --output object.ring.gz"
	for _, step := range []struct {
		do          func(*builder.Builder) bool
		power, next int
	}{{(*builder.Builder).PrepareIncrease, 3, 4}, {(*builder.Builder).Increase, 4, 4}, {(*builder.Builder).FinishIncrease, 4, 0}} {
		for i, name := range []string{"a.builder", "b.builder"} {
			b, err := builder.Load(h.FS, h.Clock.Now, filepath.Join(d.dir, name))
			require.NoError(t, err)
			require.True(t, step.do(b))
			require.NoError(t, b.Save(h.FS, filepath.Join(d.dir, name)))
			if i == 0 {
				d.mustFail(compose, "power")
			}
		}
		d.must(compose)
		r, err := ring.Load(h.FS, filepath.Join(d.dir, "object.ring.gz"))
		require.NoError(t, err)
		require.Equal(t, []int{step.power, step.next}, []int{r.PartPower(), r.Info().NextPartPower})
	}
}
