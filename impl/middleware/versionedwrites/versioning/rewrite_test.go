package versioning

import (
	"testing"
	"time"

	"apus/impl/swift"
)

// A rewrite wins over all earlier ones, whichever of them it has read, and loses to any later upload.
func TestRewriteTimestamp(t *testing.T) {
	start := time.Unix(1_800_000_000, 0)
	upload := swift.TimestampOf(start)
	after := func(data swift.Timestamp, elapsed time.Duration) swift.Timestamp {
		at := RewriteTimestamp(data, start.Add(elapsed))
		if !at.After(data) || at.Ticks() != upload.Ticks()+1 || versionOf(at) != upload || at.Offset() >= firstMovedOffset {
			t.Errorf("the rewrite of %v has %v", data, at)
		}
		return at
	}
	failed := after(after(upload, time.Second), 2*time.Second)
	if next := after(upload, 3*time.Second); !next.After(failed) {
		t.Errorf("%v loses to the earlier rewrite %v", next, failed)
	}
	after(failed, -time.Hour) // on a slow clock
}
