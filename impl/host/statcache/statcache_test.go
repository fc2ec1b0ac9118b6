package statcache

import (
	"io/fs"
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"apus/impl/host"
)

// oneFile is a file system in which every name has the same version.
type oneFile struct {
	host.FS
	fs.FileInfo
	version host.Version
	err     error
	stats   int
}

func (f *oneFile) Stat(string) (fs.FileInfo, error) { f.stats++; return f, f.err }
func (f *oneFile) Version() host.Version            { return f.version }

func hits(c *Cache[int], f *oneFile, name string) bool {
	value, version := c.Get(f, name)
	if value == nil {
		c.Put(f, name, version, 7)
	}
	return value != nil
}

func TestInvalidation(t *testing.T) {
	for name, c := range map[string]struct {
		change      func(*oneFile)
		cachedAgain bool
	}{
		"a new version": {func(f *oneFile) { f.version.Change++ }, true},
		"old age":       {func(*oneFile) { time.Sleep(MaxAge) }, false},
		"no version":    {func(f *oneFile) { f.version = host.Version{} }, false},
		"an error":      {func(f *oneFile) { f.err = host.ErrIO }, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			var cache Cache[int]
			f := &oneFile{version: host.Version{Change: 1}}
			require.False(t, hits(&cache, f, "a"))
			require.False(t, hits(&cache, f, "a"))
			require.False(t, hits(&cache, f, "a"))
			require.True(t, hits(&cache, f, "a"))
			c.change(f)
			require.False(t, hits(&cache, f, "a"), name)
			require.Equal(t, c.cachedAgain, hits(&cache, f, "a"), name)
		})
	}
}

func TestRareReadsCostNoStat(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var cache Cache[int]
		f := &oneFile{version: host.Version{Change: 1}}
		for range 10 {
			require.False(t, hits(&cache, f, "a"))
			time.Sleep(MaxAge / uncachedReads)
		}
		require.Zero(t, f.stats)
	})
}

func TestSizeIsBounded(t *testing.T) {
	var cache Cache[int]
	for i := range 2*maxEntries + 1 {
		hits(&cache, &oneFile{}, strconv.Itoa(i))
	}
	require.LessOrEqual(t, len(cache.entries), maxEntries)
}

func TestValueReadDuringChangeIsDropped(t *testing.T) {
	before, after := host.Version{Change: 1}, host.Version{Change: 2}
	for _, current := range []host.Version{before, after} { // a remount can restore the earlier version
		var cache Cache[int]
		f := &oneFile{version: after}
		cache.Put(f, "a", before, 7)
		f.version = current
		require.False(t, hits(&cache, f, "a"), current)
	}
}
