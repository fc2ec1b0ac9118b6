package overflow

import (
	"bytes"
	"crypto/md5"
	"fmt"
	"math/rand/v2"
	"path"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"apus/impl/host"
	"apus/impl/host/real"
	"apus/impl/middleware/filtertest"
	"apus/impl/storage/diskfile"
	"apus/impl/tools"
	"apus/sim/disk"
)

const hashDir = "/d1/objects-1/7/abc/0123456789abcdef0123456789abcabc/"

func machine(cfg disk.Config) *disk.Machine {
	m := disk.NewMachine(filtertest.NewClock(1_800_000_000))
	m.Mount("/", disk.New("root", rand.New(rand.NewPCG(1, 1)), cfg))
	return m
}

// store writes an object file with size bytes of metadata in the overflow layout, and returns
// its pickle.
func store(t *testing.T, hfs host.FS, name, body string, size int) []byte {
	raw, err := diskfile.EncodeMetadata(diskfile.Metadata{"name": "/a/c/o", "X-Object-Meta-Big": strings.Repeat("v", size)})
	require.NoError(t, err)
	require.NoError(t, hfs.MkdirAll(path.Dir(name), 0o755))
	f, err := hfs.OpenFile(name, host.ReadWrite|host.Create, 0o600)
	require.NoError(t, err)
	defer f.Close()
	_, err = f.Write(append([]byte(body), raw...))
	require.NoError(t, err)
	require.NoError(t, f.SetXattr("user.swift.metadata_at", fmt.Appendf(nil, "%d %d", len(body), len(raw))))
	require.NoError(t, f.SetXattr("user.swift.metadata_checksum", fmt.Appendf(nil, "%x", md5.Sum(raw))))
	require.NoError(t, f.SyncAll())
	return raw
}

// converted checks that the file is intact in one of the two layouts, and reports whether it is Swift's.
func converted(t *testing.T, hfs host.FS, name, body string, raw []byte) bool {
	f, err := hfs.OpenFile(name, host.ReadOnly, 0)
	require.NoError(t, err)
	defer f.Close()
	_, err = diskfile.ReadMetadata(f)
	require.NoError(t, err)
	content, err := host.ReadFile(hfs, name, 1<<20)
	require.NoError(t, err)
	attribute, err := f.GetXattr("user.swift.metadata")
	if err != nil {
		require.Equal(t, body+string(raw), string(content))
		return false
	}
	require.Equal(t, raw, attribute)
	require.Equal(t, body, string(content))
	return true
}

func run(t *testing.T, hfs host.FS, args ...string) (int, string) {
	var out bytes.Buffer
	code := Run(t.Context(), &host.Host{FS: hfs}, args, tools.Std{Dir: "/", Out: &out, Err: &out})
	return code, out.String()
}

func TestCountAndConvert(t *testing.T) {
	for name, tc := range map[string]struct {
		fs   host.FS
		root string
	}{"simulated": {machine(disk.Config{}).Process("tool"), "/srv/node"}, "real": {real.FS{}, t.TempDir()}} {
		t.Run(name, func(t *testing.T) {
			data, meta := tc.root+hashDir+"1.data", tc.root+hashDir+"2.meta"
			rawData, rawMeta := store(t, tc.fs, data, "body", 500), store(t, tc.fs, meta, "", 600)

			code, out := run(t, tc.fs, "--list", tc.root)
			require.Equal(t, 1, code)
			require.Contains(t, out, data+` "/a/c/o"`)
			require.Contains(t, out, "2 files checked, 0 converted, 2 with overflowed metadata")
			require.False(t, converted(t, tc.fs, data, "body", rawData))

			code, out = run(t, tc.fs, "--convert", tc.root)
			require.Equal(t, 0, code, out)
			require.True(t, converted(t, tc.fs, data, "body", rawData))
			require.True(t, converted(t, tc.fs, meta, "", rawMeta))
			_, out = run(t, tc.fs, tc.root)
			require.Equal(t, "2 files checked, 0 converted, 0 with overflowed metadata\n", out)

			code, out = run(t, tc.fs, tc.root+"/d1")
			require.Equal(t, 2, code)
			require.Contains(t, out, "contains no device with objects")
		})
	}
}

func TestUnmountedDevice(t *testing.T) {
	m := machine(disk.Config{})
	hfs := m.Process("tool")
	require.NoError(t, hfs.MkdirAll("/srv/node/d1/objects", 0o755))
	require.NoError(t, hfs.MkdirAll("/srv/node/ssd/containers", 0o755))
	require.NoError(t, hfs.MkdirAll("/srv/node/d2/tmp", 0o755))
	code, out := run(t, hfs)
	require.Equal(t, 0, code, "no device is a mount point: %s", out)

	m.Mount("/srv/node/d3", disk.New("d3", rand.New(rand.NewPCG(1, 2)), disk.Config{}))
	code, out = run(t, hfs)
	require.Equal(t, 2, code)
	require.Contains(t, out, "/srv/node/d2 is not mounted")
	require.Equal(t, 1, strings.Count(out, "is not mounted"), out)
}

func TestMetadataStillDoesNotFit(t *testing.T) {
	hfs, name := machine(disk.Config{XattrLimit: 4000}).Process("tool"), "/srv/node"+hashDir+"1.data"
	raw := store(t, hfs, name, "body", 5000)
	code, out := run(t, hfs, "--convert")
	require.Equal(t, 1, code)
	require.Contains(t, out, "ea_inode")
	require.False(t, converted(t, hfs, name, "body", raw))
	entries, err := hfs.ReadDir("/srv/node/d1")
	require.NoError(t, err)
	require.Len(t, entries, 1, "no temporary file is left")
}

// Whichever operation fails, and after a power cut, the file is intact; exit code 0 means converted.
func TestConvertWhenEachOperationFails(t *testing.T) {
	for i, fired := 0, true; fired; i++ {
		m, name := machine(disk.Config{}), "/srv/node"+hashDir+"1.data"
		hfs := m.Process("tool")
		raw := store(t, hfs, name, "body", 5000)
		d := m.Disk("/")
		d.SetRule("one", disk.Rule{Skip: i, Count: 1, Err: host.ErrIO})
		code, out := run(t, hfs, "--convert")
		fired = d.Fired()["one"] > 0
		d.ClearRule("one")
		done := converted(t, m.PowerCut(disk.CutMode(0)).Process("after"), name, "body", raw)
		require.True(t, done || code != 0, "operation %d: %s", i, out)
		require.True(t, done || fired)
	}
}

// A deletion on a full device renames the object's file, which keeps its body and metadata.
func TestConvertTombstoneThatWasAnObject(t *testing.T) {
	hfs, name := machine(disk.Config{}).Process("tool"), "/srv/node"+hashDir+"1800000000.00000.ts"
	store(t, hfs, name, "body", 500)
	code, out := run(t, hfs, "--convert", "/srv/node")
	require.Equal(t, 0, code, out)
	raw, err := diskfile.EncodeMetadata(diskfile.Metadata{"name": "/a/c/o", "X-Timestamp": "1800000000.00000"})
	require.NoError(t, err)
	require.True(t, converted(t, hfs, name, "", raw))
}
