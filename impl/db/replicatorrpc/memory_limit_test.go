package replicatorrpc

import (
	"runtime"
	"strings"
	"testing"

	"apus/impl/swift"
)

// A small request cannot make the server allocate much memory. A hundred times the maximum
// call size would kill it.
func TestParseBoundsAllocation(t *testing.T) {
	const size = 8 << 20
	for name, c := range map[string][3]string{
		"arguments":    {`["sync"`, `,0`, `]`},
		"lists":        {`["sync"`, `,[]`, `]`},
		"sync points":  {`["merge_syncs",[{}`, `,{}`, `]]`},
		"rows":         {`["merge_items",[{}`, `,{}`, `],"x"]`},
		"shard ranges": {`["merge_shard_ranges",[{}`, `,{}`, `]]`},
		"hashes":       {`["versions",[""`, `,""`, `]]`},
	} {
		body := []byte(c[0] + strings.Repeat(c[1], size/len(c[1])) + c[2])
		var before, after runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&before)
		call, err := Parse(body, strings.Repeat("0", 32))
		runtime.ReadMemStats(&after)
		runtime.KeepAlive(call)
		cost := float64(after.TotalAlloc-before.TotalAlloc) / float64(len(body))
		if cost > 2 || !swift.Is(err, swift.TooLarge) {
			t.Errorf("%s: %.1f bytes allocated per input byte, %.200v", name, cost, err)
		}
	}
}
