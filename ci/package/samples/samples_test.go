package samples

import (
	"bytes"
	"io"
	"log/slog"
	"math/rand/v2"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"apus/impl/daemon"
	"apus/impl/host"
	"apus/impl/middleware/filtertest"
	"apus/impl/tools/layout"
	"apus/sim/disk"
)

// needsExternalFile lists options that have no effect, or stop the daemon, without a file that
// the test does not have.
var needsExternalFile = map[string]string{
	"cert_file": "a certificate", "key_file": "a key", "internal_client_conf_path": "a file", "tls_cafile": "a file",
	"tls_certfile": "a file", "tls_keyfile": "a file", "backend_ratelimit_conf_path": "a file",
	"keymaster_config_path": "a file",
}

// omittedOptions lists supported options that no sample contains, with the reason.
var omittedOptions = map[string]string{
	"run_pause": "an older name of interval", "slowdown": "an older way to set the rate limit",
	"shard_shrink_point": "an older way to set shrink_threshold", "shard_shrink_merge_point": "an older way to set expansion_limit",
	"delay_reaping_AUTH_test2": "an example of a per-account option", "user_test_tester2": "an example of a per-user option",
	"user_test2_tester2": "an example of a per-user option", "user_test5_tester5": "an example of a per-user option",
}

func render(t *testing.T, name string) string {
	t.Helper()
	text, err := Render(name)
	require.NoError(t, err)
	return text
}

// lines returns the sections and options of a sample.
func lines(t *testing.T, name string) (out []Line) {
	t.Helper()
	in := ""
	for text := range strings.Lines(render(t, name)) {
		if l, ok := Parse(strings.TrimSuffix(text, "\n"), in); ok {
			out = append(out, l)
			in = l.Section
		}
	}
	require.NotEmpty(t, out)
	return out
}

// uncommented returns a sample with every option uncommented and every filter in the pipeline.
func uncommented(t *testing.T, name string) string {
	t.Helper()
	var b strings.Builder
	var filters []string
	ls := lines(t, name)
	for _, l := range ls {
		filter, ok := strings.CutPrefix(l.Section, "filter:")
		switch {
		case !ok || l.Option != "":
		case filter == "domain_remap" || filter == "formpost": // optional filters that belong before auth
			filters = slices.Insert(filters, slices.Index(filters, "tempurl"), filter)
		case filter == "copy": // ratelimit applies to S3 requests only after the auth filters
			filters = append(filters, "ratelimit", filter)
		default:
			filters = append(filters, filter)
		}
	}
	for _, l := range ls {
		switch {
		case l.Option == "":
			b.WriteString("[" + l.Section + "]\n")
		case l.Option == "pipeline":
			app := l.Value[strings.LastIndexByte(l.Value, ' ')+1:]
			b.WriteString("pipeline = " + strings.Join(filters, " ") + " " + app + "\n")
		case strings.HasPrefix(l.Option, "encryption_root_secret"), l.Option == "secrets":
			b.WriteString(l.Option + " = " + strings.Repeat("A", 44) + "\n")
		case needsExternalFile[l.Option] == "":
			b.WriteString(l.Option + " = " + l.Value + "\n")
		}
	}
	return b.String()
}

// kinds returns the daemons that a file configures.
func kinds(name string) (out []daemon.Kind) {
	for _, kind := range daemon.Kinds() {
		if string(kind.Home())+".conf" == name {
			out = append(out, kind)
		}
	}
	return out
}

// Every daemon accepts its sample without warnings, both as installed and with all options
// uncommented.
func TestDaemonsAcceptSamples(t *testing.T) {
	names, err := Names()
	require.NoError(t, err)
	common := strings.Replace(uncommented(t, "swift.conf"), "suffix =", "suffix = secret", 1)
	for _, name := range names {
		for _, kind := range kinds(name) {
			t.Run(string(kind), func(t *testing.T) {
				require.Empty(t, build(t, kind, render(t, name), common), "as installed")
				require.Empty(t, build(t, kind, uncommented(t, name), common), "with every option")
			})
		}
	}
}

// Each option in a tool's sample is one that the tool reads.
func TestToolsKnowSamples(t *testing.T) {
	for name, source := range map[string]string{"dispersion.conf": "dispersion", "drive-audit.conf": "driveaudit"} {
		files, err := filepath.Glob("../../../impl/tools/" + source + "/*.go")
		require.NoError(t, err)
		require.NotEmpty(t, files)
		var code strings.Builder
		for _, file := range files {
			text, err := os.ReadFile(file)
			require.NoError(t, err)
			code.Write(text)
		}
		for _, l := range lines(t, name) {
			common := l.Option == "swift_dir" || strings.HasPrefix(l.Option, "log_")
			if l.Option != "" && !common {
				require.Contains(t, code.String(), `"`+strings.TrimSuffix(l.Option, "1"), "%s of %s", l.Option, name)
			}
		}
	}
}

// A daemon does not start with a swift.conf in which the hash secret has not been set.
func TestSecretMustBeChosen(t *testing.T) {
	_, err := tryBuild(t, daemon.ObjectServer, render(t, "object-server.conf"), render(t, "swift.conf"))
	require.ErrorContains(t, err, "swift_hash_path_suffix")
}

// No option appears twice in a section, and every description belongs to an option in some
// sample.
func TestExplainedOnce(t *testing.T) {
	names, err := Names()
	require.NoError(t, err)
	used := map[string]bool{}
	for _, name := range names {
		seen := map[string]bool{}
		for _, l := range lines(t, name) {
			at := l.Section + "/" + l.Option
			require.False(t, seen[at], "%s has %s twice", name, at)
			seen[at], used[at], used[l.Option] = true, true, true
		}
	}
	explained, err := explanations()
	require.NoError(t, err)
	for option := range explained {
		require.True(t, used[option], "explain.txt explains %s, which is in no sample", option)
	}
}

// Every supported option is in the sample of its file, or omitted with a reason.
func TestSamplesAreComplete(t *testing.T) {
	table, err := os.ReadFile("../../../impl/config/testdata/options.tsv")
	require.NoError(t, err)
	have := map[string][]Line{}
	known := 0
	for row := range strings.Lines(string(table)) {
		f := strings.Split(strings.TrimSuffix(row, "\n"), "\t")
		file, section, name, read := f[0], f[1], f[2], f[3]
		if file == "file" || read == "no" {
			continue
		}
		known++
		if !strings.HasSuffix(file, ".conf") {
			file += ".conf"
		}
		if have[file] == nil {
			have[file] = lines(t, file)
		}
		in := slices.ContainsFunc(have[file], func(l Line) bool {
			return l.Option == name && (l.Section == section || l.Section == "DEFAULT")
		})
		if in == (omittedOptions[name] != "") {
			t.Errorf("%s [%s] %s: in the sample: %v; left out: %q", file, section, name, in, omittedOptions[name])
		}
	}
	require.Greater(t, known, 300)
}

func build(t *testing.T, kind daemon.Kind, text, common string) string {
	t.Helper()
	log, err := tryBuild(t, kind, text, common)
	require.NoError(t, err)
	return log
}

// tryBuild creates a daemon on a simulated disk and returns the warnings that it logs.
func tryBuild(t *testing.T, kind daemon.Kind, text, common string) (string, error) {
	t.Helper()
	clock := filtertest.NewClock(1_800_000_000)
	m := disk.NewMachine(clock)
	m.Mount("/", disk.New("d", rand.New(rand.NewPCG(1, 1)), disk.Config{}))
	p := m.Process("server")
	single := layout.Cluster{Replicas: 1, PartPower: 1, Nodes: []layout.Node{{IP: "127.0.0.1", Devices: []string{"d1"}, Ports: layout.DefaultPorts()}}}
	rings, err := single.Rings()
	require.NoError(t, err)
	require.NoError(t, single.WriteSwiftDir(p, "/etc/swift", rings))
	for name, text := range map[string]string{
		"/etc/swift/swift.conf": common, "/etc/swift/test.conf": text,
		"/etc/swift/memcache.conf": uncommented(t, "memcache.conf"), "/etc/swift/backend-ratelimit.conf": uncommented(t, "backend-ratelimit.conf"),
		"/etc/swift/internal-client.conf": uncommented(t, "internal-client.conf"), "/etc/swift/container-sync-realms.conf": uncommented(t, "container-sync-realms.conf"),
	} {
		require.NoError(t, p.MkdirAll(path.Dir(name), 0o755))
		f, err := p.OpenFile(name, host.ReadWrite|host.Create|host.Truncate, 0o600)
		require.NoError(t, err)
		_, err = io.WriteString(f, text)
		require.NoError(t, err)
		require.NoError(t, f.Close())
	}
	log := &bytes.Buffer{}
	handler := slog.NewTextHandler(log, &slog.HandlerOptions{Level: slog.LevelWarn})
	h := &host.Host{Name: "n", FS: p, Clock: clock, Log: slog.New(handler)}
	_, err = daemon.New(h, kind, "/etc/swift/test.conf", nil)
	return log.String(), err
}
