package versioning

import (
	"testing"
	"time"

	"apus/impl/db/misplaced"
	"apus/impl/swift"
	"apus/impl/swift/versioned"
)

// A rewrite wins over all earlier ones, whichever of them it has read, and loses to any later upload.
func TestRewriteTimestamp(t *testing.T) {
	start := time.Unix(1_800_000_000, 0)
	upload := swift.TimestampOf(start)
	after := func(data swift.Timestamp, elapsed time.Duration) swift.Timestamp {
		at := RewriteTimestamp(data, start.Add(elapsed))
		if !at.After(data) || at.Ticks() != upload.Ticks()+1 || at.VersionID() != upload || !upload.MovedLink(0).After(at) {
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

// The reconciler must tell the tombstone that it leaves from a client's deletion.
func TestOffsetsSuitTheReconciler(t *testing.T) {
	now := time.Unix(1_800_000_000, 0)
	stamps := []swift.Timestamp{swift.TimestampOf(now).MovedLink(7)}
	for range 20 {
		stamps = append(stamps, RewriteTimestamp(swift.TimestampOf(now), now))
	}
	for _, at := range stamps {
		left := misplaced.Entry{At: misplaced.Entry{At: at}.Tombstone(), Deleted: true}
		if (misplaced.Entry{At: at, Deleted: true}).IsReconcilerTombstone() || !left.IsReconcilerTombstone() {
			t.Errorf("the reconciler misjudges %v", at)
		}
	}
}

// A copy with later metadata wins, but not over a rewrite of the other copy.
func TestCopyTimestamp(t *testing.T) {
	uploaded := time.Unix(1_800_000_000, 0)
	now, o := uploaded.Add(365*24*time.Hour), &eventualRequest{}
	opened := swift.TimestampOf(now)
	for _, data := range []swift.Timestamp{swift.TimestampOf(uploaded), RewriteTimestamp(swift.TimestampOf(uploaded), now.Add(-time.Minute))} {
		first := o.copyTimestamp(versioned.Current{Written: data, Modified: data}, opened)
		second := o.copyTimestamp(versioned.Current{Written: data, Modified: swift.TimestampOf(now.Add(-time.Second))}, opened)
		if first != data || !second.After(first) || !RewriteTimestamp(first, now.Add(time.Millisecond)).After(second) {
			t.Errorf("the copies of %v have %v and %v", data, first, second)
		}
	}
}

// Two requests choose one timestamp for a second copy, and the tags change between their reads of the object.
func TestSecondCopyWithLaterMetadataWins(t *testing.T) {
	now, o := time.Unix(1_800_000_000, 0), &eventualRequest{}
	upload, opened := swift.TimestampOf(now), swift.TimestampOf(now.Add(time.Minute))
	rewrite := RewriteTimestamp(upload, now)
	for data, chosen := range map[swift.Timestamp]swift.Timestamp{upload: swift.NewTimestamp(upload.Ticks()+1, 0), rewrite: rewrite.WithOffset(rewrite.Offset() + swift.OffsetStep)} {
		stamp := func(modified swift.Timestamp) swift.Timestamp {
			return secondCopyTimestamp(chosen, o.copyTimestamp(versioned.Current{Written: data, Modified: modified}, opened), data)
		}
		before, after := stamp(data), stamp(swift.NewTimestamp(data.Ticks()+2, 0))
		if before != chosen || !after.After(before) || !RewriteTimestamp(data, now.Add(2*time.Minute)).After(after) {
			t.Errorf("the second copies of %v have %v and %v", data, before, after)
		}
	}
}
