package objectlock

import (
	"net/http"
	"strconv"
	"testing"
	"time"

	"apus/impl/swift"
)

var now = time.Date(2026, 1, 1, 12, 0, 0, 0, time.UTC)

func retained(mode string, days int) string {
	return NewRetention(mode, now.AddDate(0, 0, days)).Encode()
}

func metadata(pairs ...string) http.Header {
	h := http.Header{}
	for i := 0; i < len(pairs); i += 2 {
		h.Set(pairs[i], pairs[i+1])
	}
	return h
}

func TestRetentionChanges(t *testing.T) {
	const year10000 = "COMPLIANCE 10000-01-01T00:00:00Z" // as earlier releases stored it
	for _, c := range []struct {
		name, old, next string
		plain, bypassed bool
	}{
		{"first", "", retained(Compliance, 1), true, true},
		{"expired", retained(Compliance, -1), "", true, true},
		{"longer", retained(Compliance, 1), retained(Compliance, 2), true, true},
		{"same", retained(Governance, 1), retained(Governance, 1), true, true},
		{"shorter governance", retained(Governance, 2), retained(Governance, 1), false, true},
		{"removed", retained(Governance, 2), "", false, true},
		{"to compliance", retained(Governance, 1), retained(Compliance, 2), false, true},
		{"shorter compliance", retained(Compliance, 2), retained(Compliance, 1), false, false},
		{"to governance", retained(Compliance, 1), retained(Governance, 2), false, false},
		{"damaged", "COMPLIANCE soon", retained(Compliance, 1), false, false},
		{"shorter than the year 10000", year10000, retained(Compliance, 1), false, false},
		{"the year 10000 again", year10000, "COMPLIANCE 9999-12-31T23:59:59Z", true, true},
	} {
		old, next := metadata(RetentionHeader, c.old), metadata(RetentionHeader, c.next)
		plain, bypassed := CheckChange(old, next, false, now) == nil, CheckChange(old, next, true, now) == nil
		if plain != c.plain || bypassed != c.bypassed {
			t.Errorf("%s: allowed %v, with bypass %v", c.name, plain, bypassed)
		}
	}
}

func TestLocksConflictWithDeletionAndExpiry(t *testing.T) {
	for _, c := range []struct {
		name        string
		old, change []string
		want        error
	}{
		{"hold on a marked version", []string{MarkHeader, "1"}, []string{HoldHeader, "ON"}, ErrDeleting},
		{"retention on a marked version", []string{MarkHeader, "1"}, []string{RetentionHeader, retained(Governance, 1)}, ErrDeleting},
		{"tags on a marked version", []string{MarkHeader, "1"}, []string{MetadataPrefix + "Tagging", "a=1"}, nil},
		{"hold on an expiring object", []string{"X-Delete-At", "9"}, []string{HoldHeader, "ON"}, ErrExpiring},
		{"expiry of a held object", []string{HoldHeader, "ON"}, []string{"X-Delete-At", "9"}, ErrExpiring},
		{"expiry of a released object", []string{HoldHeader, "OFF"}, []string{"X-Delete-At", "9"}, nil},
	} {
		if got := CheckChange(metadata(c.old...), metadata(append(c.old, c.change...)...), true, now); got != c.want {
			t.Errorf("%s: %v, want %v", c.name, got, c.want)
		}
	}
}

func TestMarkAges(t *testing.T) {
	for _, c := range []struct {
		age                time.Duration
		renewed, abandoned bool
	}{{-time.Hour, false, false}, {0, false, false}, {time.Minute, true, false}, {5 * time.Minute, true, true}} {
		h := metadata(MarkHeader, strconv.FormatInt(now.Add(-c.age).Unix(), 10))
		if renewed, abandoned := Marked(h, now) != nil, MarkAbandoned(h, now); renewed != c.renewed || abandoned != c.abandoned {
			t.Errorf("at %v: renewed %v, abandoned %v", c.age, renewed, abandoned)
		}
	}
}

func TestAddToNeverWeakens(t *testing.T) {
	for _, c := range [][3]string{ // the lock, the copy's, the result
		{retained(Governance, 2), "", retained(Governance, 2)},
		{retained(Governance, 2), retained(Compliance, 1), retained(Compliance, 2)},
		{retained(Compliance, 1), retained(Governance, 2), retained(Compliance, 2)},
		{retained(Compliance, -1), retained(Governance, 1), retained(Governance, 1)},
	} {
		got := Lock{ParseRetention(c[0]), true}.AddTo(metadata(RetentionHeader, c[1]), now)
		if got.Get(RetentionHeader) != c[2] || got.Get(HoldHeader) != "ON" {
			t.Errorf("%q added to %q: %v", c[0], c[1], got)
		}
	}
}

func TestNames(t *testing.T) {
	for name, want := range map[string]Role{
		"b": Current, "\x00versions\x00b": Versions, "b+segments": Parts, "b+segments-0b9f6f0e-6d3c-4c59-9a53-0d1f4c7b2e11": Parts,
	} {
		if bucket, role := BucketOf(name); bucket != "b" || role != want {
			t.Errorf("%q: %q, %d", name, bucket, role)
		}
	}
	for _, name := range []string{
		"b+segments2", "b+segments-2019", "b+segments-", "+segments", "b+segments+segments",
		"b+segments0b9f6f0e-6d3c-4c59-9a53-0d1f4c7b2e11",
	} {
		if bucket, role := BucketOf(name); bucket != name || role != Current {
			t.Errorf("%q: %q, %d", name, bucket, role)
		}
	}
	id := swift.TimestampOf(now)
	name := "\x00key\x00" + id.Inverted().Internal()
	if !CreatesVersion(name, id) || CreatesVersion(name, swift.NewTimestamp(id.Ticks()+1, 0)) || CreatesVersion("key", id) ||
		CreatesVersion(name, id.WithOffset(1)) {
		t.Error("only a PUT with the version's own timestamp creates it")
	}
}
