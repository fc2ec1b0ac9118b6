package swift_test

import (
	"testing"
	"time"

	"apus/impl/swift"
)

func TestTombstoneAfter(t *testing.T) {
	now := time.Unix(1_790_000_000, 0)
	for name, test := range map[string]struct {
		seen, deletedAt swift.Timestamp
		want            string
	}{
		"an old object":    {swift.NewTimestamp(5, 0), swift.TimestampOf(now), "0000000000.00006_de006ab13b800000"},
		"with an offset":   {swift.NewTimestamp(5, 1<<63), swift.TimestampOf(now), "0000000000.00006_de006ab13b800000"},
		"a clock is ahead": {swift.TimestampOf(now), swift.NewTimestamp(179_000_000_000_001, 0), "1790000000.00001"},
	} {
		got := swift.TombstoneAfter(test.seen, now)
		if got.Internal() != test.want || got.DeletedAt() != test.deletedAt || got.Counter() != 0 {
			t.Errorf("%s: %s, deleted at %s, counter %d", name, got, got.DeletedAt(), got.Counter())
		}
	}
}

// The reconciler adds to the offset of a tombstone that it moves to another policy.
func TestMovedTombstoneKeepsDeletionTime(t *testing.T) {
	now := time.Unix(1_790_000_000, 0)
	ts := swift.TombstoneAfter(swift.NewTimestamp(5, 0), now)
	if moved := ts.WithOffset(ts.Offset() + 3); moved.DeletedAt() != swift.TimestampOf(now) || moved.Counter() != 3 {
		t.Errorf("%s: deleted at %s, counter %d", moved, moved.DeletedAt(), moved.Counter())
	}
	if plain := swift.NewTimestamp(5, 3); plain.DeletedAt() != plain || plain.Counter() != 3 {
		t.Errorf("%s: deleted at %s, counter %d", plain, plain.DeletedAt(), plain.Counter())
	}
}

func TestWithNonce(t *testing.T) {
	now := time.Unix(1_790_000_000, 0)
	base := swift.NewTimestamp(5, 3)
	for nonce, want := range map[uint64]string{
		0:         "0000000000.00005_5c00000000000000",
		0xabc:     "0000000000.00005_5c0000000abc0000",
		1<<40 + 1: "0000000000.00005_5c00000000010000",
		1<<64 - 1: "0000000000.00005_5cffffffffff0000",
	} {
		got := base.WithNonce(nonce)
		if parsed, err := swift.ParseTimestamp(want); got.Internal() != want || err != nil || parsed != got {
			t.Errorf("nonce %x: %s, want %s, which parses as %s, %v", nonce, got, want, parsed, err)
		}
		moved := got.WithOffset(got.Offset() + 3)
		if got.DeletedAt() != got || got.Counter() != 0 || moved.Counter() != 3 {
			t.Errorf("%s: deleted at %s, counter %d, after a move %d", got, got.DeletedAt(), got.Counter(), moved.Counter())
		}
	}
	ascending := []swift.Timestamp{
		swift.NewTimestamp(4, 0).WithNonce(1<<64 - 1),
		base,
		base.WithNonce(0),
		base.WithOffset(base.WithNonce(0).Offset() + 0xffff),
		base.WithNonce(1),
		base.WithNonce(1<<64 - 1),
		base.WithNonce(1<<64 - 1).BackdatedAt(now),
		swift.NewTimestamp(6, 0),
	}
	for i, later := range ascending[1:] {
		// File names and rows are ordered by the text.
		if earlier := ascending[i]; !earlier.Before(later) || earlier.Internal() >= later.Internal() {
			t.Errorf("%s does not sort before %s", earlier, later)
		}
	}
}
