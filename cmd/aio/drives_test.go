//go:build linux && !portable

package aio_test

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"apus/cmd/aio"
	"apus/cmd/aio/aiotest"
)

const storedObjects = 12

func newDrives(t *testing.T, n int) (dirs []string) {
	for range n {
		dirs = append(dirs, t.TempDir())
	}
	return dirs
}

func onDrives(dirs ...string) aio.Config {
	return aio.Config{Dir: dirs[0], Drives: dirs[1:], Reconfigure: true, Consistency: aio.Strong}
}

// fill stores objects, and closes the cluster once its partitions have voters.
func fill(t *testing.T, cfg aio.Config) {
	cfg.Buckets = oneBucket()
	c := aiotest.Start(t, cfg)
	for i := range storedObjects {
		owner(t, c).want(200, fmt.Sprint("PUT /bucket/", i), fmt.Sprint("body ", i))
	}
	require.NoError(t, c.StopNode(1))
	require.NoError(t, c.Close())
}

func wantObjects(t assert.TestingT, s3 client) {
	for i := range storedObjects {
		assert.Equal(t, fmt.Sprint("body ", i), s3.do(fmt.Sprint("GET /bucket/", i), "").body)
	}
	assert.Equal(t, storedObjects, strings.Count(s3.do("GET /bucket", "").body, "<Key>"))
}

// drivesByObject returns how many drives have each object.
func drivesByObject(dirs []string) map[string]int {
	counts := map[string]int{}
	for _, dir := range dirs {
		files, _ := filepath.Glob(dir + "/srv/*/*/objects/*/*/*/*.data")
		for i, name := range files {
			files[i] = filepath.Base(filepath.Dir(name))
		}
		for _, hash := range slices.Compact(slices.Sorted(slices.Values(files))) {
			counts[hash]++
		}
	}
	return counts
}

func wantSpread(t assert.TestingT, dirs []string) {
	counts := drivesByObject(dirs)
	assert.GreaterOrEqual(t, len(counts), storedObjects)
	for hash, n := range counts {
		assert.Equal(t, min(len(dirs), 3), n, hash)
	}
}

func TestFirstDriveIsReplaced(t *testing.T) {
	dirs := newDrives(t, 4)
	fill(t, onDrives(dirs...))
	wantSpread(t, dirs)
	require.NoError(t, os.RemoveAll(dirs[0]))
	for _, order := range [][]string{dirs, {dirs[2], dirs[0], dirs[3], dirs[1]}} {
		c := aiotest.Start(t, onDrives(order...))
		wantObjects(t, owner(t, c))
		owner(t, c).want(200, "PUT /bucket/0", "body 0")
		require.NoError(t, c.Close())
	}

	other := newDrives(t, 4)
	require.NoError(t, aiotest.Start(t, onDrives(other...)).Close())
	for want, named := range map[string][]string{
		"has 4 drives, not 1":  dirs[:1],
		"has 4 drives, not 5":  append(newDrives(t, 1), dirs...),
		"different clusters":   {dirs[0], dirs[1], dirs[2], other[3]},
		"would have no copy":   append(newDrives(t, 3), dirs[3]),
		"is neither empty nor": {dirs[0], dirs[1], dirs[2], filepath.Dir(dirs[3])},
	} {
		_, err := aio.Start(t.Context(), onDrives(named...))
		require.ErrorContains(t, err, want)
	}
}

func TestReplacementEndsWithItsRepair(t *testing.T) {
	if testing.Short() {
		t.Skip("waits for passes of the replicators")
	}
	t.Parallel()
	dirs := newDrives(t, 3)
	fill(t, onDrives(dirs...))
	require.NoError(t, os.RemoveAll(dirs[0]))
	aiotest.Start(t, onDrives(dirs...))
	require.EventuallyWithT(t, func(t *assert.CollectT) {
		for _, dir := range dirs {
			state, err := os.ReadFile(dir + "/aio.json")
			assert.NoError(t, err)
			assert.NotContains(t, string(state), "replaced")
		}
	}, 5*time.Minute, time.Second)
	wantSpread(t, dirs)
}

// The first of two drives has two of the three replicas.
func TestFirstOfTwoDrivesIsReplaced(t *testing.T) {
	if testing.Short() {
		t.Skip("waits for passes of the replicators")
	}
	t.Parallel()
	dirs := newDrives(t, 2)
	fill(t, onDrives(dirs...))
	require.NoError(t, os.RemoveAll(dirs[0]))
	cfg := onDrives(dirs...)
	cfg.Buckets = []aio.Bucket{{Name: "bucket", Anonymous: aio.AccessDownload}}
	s3 := owner(t, aiotest.Start(t, cfg))
	require.EventuallyWithT(t, func(t *assert.CollectT) {
		wantSpread(t, dirs)
		wantObjects(t, s3)
		assert.Contains(t, s3.do("GET /bucket?policy", "").body, "s3:GetObject")
	}, 5*time.Minute, 2*time.Second)
}

func TestNodesMoveToTheirDrives(t *testing.T) {
	dirs := newDrives(t, 4)
	elsewhere, err := os.MkdirTemp("/dev/shm", "apus-drive") // another file system
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, os.RemoveAll(elsewhere)) })
	dirs[3] = elsewhere
	fill(t, onDrives(dirs[0]))

	c := aiotest.Start(t, onDrives(dirs...))
	wantObjects(t, owner(t, c))
	require.NoError(t, c.Close())
	wantSpread(t, dirs)
	left, _ := filepath.Glob(dirs[0] + "/srv/*")
	require.Equal(t, []string{dirs[0] + "/srv/node1"}, left)

	require.NoError(t, os.RemoveAll(dirs[0]))
	wantObjects(t, owner(t, aiotest.Start(t, onDrives(dirs...))))
}

func TestOneNodeCannotUseDrives(t *testing.T) {
	dirs := newDrives(t, 3)
	require.NoError(t, aiotest.Start(t, aio.Config{Dir: dirs[0], Reconfigure: true, Nodes: 1, Consistency: aio.Strong}).Close())
	_, err := aio.Start(t.Context(), onDrives(dirs...))
	require.ErrorContains(t, err, "does not have three replicas")

	// An earlier release has served such a directory.
	require.NoError(t, os.WriteFile(dirs[0]+"/aio.json", []byte(`{"nodes":1,"repairs":true}`), 0o600))
	require.Empty(t, aiotest.Start(t, onDrives(dirs...)).Config().Drives)
}
