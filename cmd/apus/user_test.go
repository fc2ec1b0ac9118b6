//go:build linux && !portable

package main

import (
	"bytes"
	"compress/gzip"
	"errors"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"apus/impl/group"
	"apus/impl/host/real"
	"apus/impl/telemetry/logs"
)

func TestReasonToStayRoot(t *testing.T) {
	const swift = 105
	device := func(uid int) ownedDir { return ownedDir{"/srv/node/sda", uid, false} }
	data := func(uid int) ownedDir { return ownedDir{"/srv/node/sda/objects", uid, true} }
	for _, tt := range []struct {
		name   string
		chosen bool
		uid    int
		found  []ownedDir
		stays  bool
	}{
		{"a proxy with a user", true, swift, nil, false},
		{"a proxy without", false, swift, nil, true},
		{"new devices", true, swift, []ownedDir{device(swift)}, false},
		{"new devices of root", true, swift, []ownedDir{device(0)}, false},
		{"data of the user", true, swift, []ownedDir{device(swift), data(swift)}, false},
		{"data of root", true, swift, []ownedDir{device(swift), data(swift), data(0)}, true},
		{"root and data of root", true, 0, []ownedDir{device(0), data(0)}, false},
		{"no user configured, swift owns everything", false, swift, []ownedDir{device(swift), data(swift)}, false},
		{"no user configured, root owns a device", false, swift, []ownedDir{device(swift), device(0)}, true},
		{"no user configured, root owns data", false, swift, []ownedDir{device(swift), data(0)}, true},
	} {
		if why := reasonToStayRoot(tt.chosen, tt.uid, tt.found); (why != "") != tt.stays {
			t.Errorf("%s: %q", tt.name, why)
		}
	}
}

// The daemons' directories are found for all storage policies.
func TestDeviceDirs(t *testing.T) {
	dir := t.TempDir()
	want := []string{"accounts", "async_pending-1", "containers", "objects", "objects-1", "redo_log", "tmp-1"}
	for _, name := range append([]string{"lost+found"}, want...) {
		if err := os.MkdirAll(filepath.Join(dir, "srv", "[a]", name), 0o755); err != nil {
			t.Fatal(err)
		}
	}
	conf := swiftDir + "devices = %(here)s/srv\nmount_check = no\n" + serverConf
	for name, text := range map[string]string{"object-server.conf": conf, "swift.conf": "[swift-hash]\nswift_hash_path_suffix = x\n"} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	g := group.New((&logs.Outputs{Console: &bytes.Buffer{}}).Logger("apus"), new(real.Machine))
	if err := addNodes(g, []string{dir}); err != nil {
		t.Fatal(err)
	}
	var got []string
	for _, o := range deviceDirs(g) {
		if o.data {
			got = append(got, filepath.Base(o.path))
		}
	}
	if slices.Sort(got); !slices.Equal(got, want) {
		t.Errorf("%q, want %q", got, want)
	}
}

func TestDataOwner(t *testing.T) {
	for name, c := range map[string]struct {
		found []ownedDir
		want  int // -1 for an error
	}{
		"no devices":           {nil, 0},
		"one user":             {[]ownedDir{{"d1", 0, false}, {"d1/objects", 7, true}, {"d2", 7, false}}, 7},
		"data written by root": {[]ownedDir{{"d1", 7, false}, {"d1/objects", 0, true}}, 0},
		"two users":            {[]ownedDir{{"d1", 7, false}, {"d2", 8, false}}, -1},
	} {
		uid, err := dataOwner(c.found)
		if err != nil {
			uid = -1
		}
		if uid != c.want {
			t.Errorf("%s: got %d, %v; want %d", name, uid, err, c.want)
		}
	}
}

// A database tool that root starts leaves no file that the database's owner cannot use, and can
// read root's own files.
func TestDatabaseToolsBecomeOwner(t *testing.T) {
	if args := os.Getenv("APUS_TEST_TOOL"); args != "" {
		root := rootCommand()
		root.SetArgs(strings.Fields(args))
		if root.Execute() != nil {
			os.Exit(exitError)
		}
		return
	}
	if os.Geteuid() != 0 {
		t.Skip("requires root")
	}
	const owner = 54321
	for _, tt := range []struct {
		args, fixture string
		parent        os.FileMode
		group         int   // of the parent
		log           []int // the owners of the log directory and its lock file
		want          uint32
	}{
		{"account-info -d . DB", "account", 0o755, 0, nil, owner},
		{"account-info -d . DB", "account", 0o755, 0, []int{0, 0}, owner},
		{"container-info -d . DB", "container", 0o755, 0, []int{owner, owner}, owner},
		{"container-info -d . DB", "container", 0o755, 0, []int{0, 0}, 0}, // the servers run as root
		{"container-info -d . DB", "container", 0o755, 0, []int{owner, 0}, 0},
		{"container-info -d . DB", "container", 0o700, 0, nil, 0}, // a private copy
		{"container-info -d . DB", "container", 0o750, 0, nil, 0},
		{"container-info -d . DB", "container", 0o750, owner, nil, owner},
		{"manage-shard-ranges DB replace --force ranges.json", "container", 0o755, 0, nil, owner},
	} {
		top, home := t.TempDir(), t.TempDir()
		dir := filepath.Join(top, "sda", tt.fixture+"s", "0/abc/hash")
		db := filepath.Join(dir, "hash.db")
		packed, err := os.ReadFile("../../impl/tools/dbinfo/testdata/" + tt.fixture + ".db.gz")
		require.NoError(t, err)
		rd, err := gzip.NewReader(bytes.NewReader(packed))
		require.NoError(t, err)
		content, err := io.ReadAll(rd)
		require.NoError(t, errors.Join(err, os.MkdirAll(dir, 0o755), os.Chmod(filepath.Dir(top), 0o755), os.Chmod(top, tt.parent),
			os.WriteFile(db, content, 0o644), os.WriteFile(db+".pending", []byte(":"), 0o644),
			os.Chown(dir, owner, owner), os.Chown(db, owner, owner), os.Chown(db+".pending", owner, owner),
			os.WriteFile(filepath.Join(home, "swift.conf"), []byte("[swift-hash]\nswift_hash_path_suffix = x\n"), 0o600),
			os.WriteFile(filepath.Join(home, "ranges.json"), []byte(`[{"index": 0, "lower": "", "upper": "", "object_count": 1}]`), 0o600)))
		require.NoError(t, os.Chown(top, 0, tt.group))
		if log := filepath.Join(top, "sda/redo_log_containers"); tt.log != nil {
			require.NoError(t, errors.Join(os.Mkdir(log, 0o755), os.WriteFile(log+"/.lock", nil, 0o600),
				os.Chown(log, tt.log[0], 0), os.Chown(log+"/.lock", tt.log[1], 0)))
		}
		self, err := os.Executable()
		require.NoError(t, err)
		cmd := exec.Command(self, "-test.run=^TestDatabaseToolsBecomeOwner$")
		cmd.Dir, cmd.Env = home, append(os.Environ(), "APUS_TEST_TOOL="+strings.Replace(tt.args, "DB", db, 1))
		out, err := cmd.CombinedOutput()
		require.NoError(t, err, "%s: %s", tt.args, out)
		var lock syscall.Stat_t
		require.NoError(t, syscall.Stat(filepath.Join(dir, ".lock"), &lock))
		require.Equal(t, tt.want, lock.Uid, tt.args)
	}
}
