package memory_test

import (
	"fmt"
	"runtime"
	"testing"

	"github.com/stretchr/testify/require"

	"apus/impl/host"
	"apus/impl/host/memory"
	"apus/impl/host/real"
)

func liveHeap() int64 {
	runtime.GC()
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return int64(m.HeapAlloc)
}

// The heap exceeds the limit by at most a quarter, even with the smallest objects, whose directories
// and attributes outweigh their content.
func TestLimitCoversOverhead(t *testing.T) {
	const limit = 16 << 20
	before, fs := liveHeap(), memory.New(limit, real.Clock{})
	for i := 0; fs.Free() > 1<<16; i++ {
		dir := fmt.Sprintf("/apus/srv/node1/d1/objects/%d/%03x/%032x", i%256, i%4096, i)
		require.NoError(t, fs.MkdirAll(dir, 0o755))
		f, err := fs.OpenFile(dir+"/1700000000.00000.data", host.ReadWrite|host.Create, 0o644)
		require.NoError(t, err)
		_, err = f.Write([]byte("x"))
		require.NoError(t, err)
		require.NoError(t, f.SetXattr("user.swift.metadata", make([]byte, 300)))
		require.NoError(t, f.SetXattr("user.swift.metadata_checksum", make([]byte, 32)))
		require.NoError(t, f.Close())
	}
	require.Less(t, liveHeap()-before, int64(limit+limit/4))
	runtime.KeepAlive(fs)
}
