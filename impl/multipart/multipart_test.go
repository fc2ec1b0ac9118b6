package multipart

import (
	"math/rand/v2"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"apus/impl/swift"
	"apus/impl/swift/objectlock"
)

func TestParse(t *testing.T) {
	for _, tt := range []struct {
		container, name, key string // no key: neither marker nor part
		number               int64
	}{
		{"b+segments", "k/id", "k", 0},
		{"b+segments", "k/id/7", "k", 7},
		{"b+segments-0b9f6f0e-6d3c-4c59-9a53-0d1f4c7b2e11", "k/id/7/000000000042", "k", 7},
		{"b+segments", "k/id/7/000000000000", "k", 7},
		{"b+segments", "1/2/id/3", "1/2", 3},
		{"b+segments", "dir//id/3", "dir/", 3},
		{"b+segments", "k/id/1/id/2", "k/id/1", 2},
		{"b+segments", "k/id/0", "", 0},
		{"b+segments", "k/id/1/2/3", "", 0},
		{"b+segments", "k/id/", "", 0},
		{"b+segments", "id/1", "", 0},
		{"b", "k/id/1", "", 0},
	} {
		u, number, ok := Parse(swift.Path{Account: "a", Container: tt.container, Object: tt.name})
		want := Upload{}
		if tt.key != "" {
			want = Upload{Account: "a", Bucket: "b", Key: tt.key, ID: "id", Container: tt.container}
		}
		if u != want || number != tt.number || ok != (tt.key != "") {
			t.Errorf("%s/%s: %+v, part %d, %v", tt.container, tt.name, u, number, ok)
		}
	}
}

func TestUploadOfVersion(t *testing.T) {
	u := Upload{Account: "a", Bucket: "b", Key: "dir/k", ID: "id"}
	for _, p := range []swift.Path{u.Object(), u.version("8499999999.99999")} {
		if got := UploadOf(p, "id"); got != u {
			t.Errorf("%q: %+v", p, got)
		}
	}
}

// A hash that cannot be decrypted must not hide a manifest, whose parts would then be deleted.
func TestUnreadableRows(t *testing.T) {
	for hash, want := range map[string]bool{"other": false, "etag; slo_etag=x": true, "<unknown>": true, "AAAA; swift_meta=x": true} {
		if r := (Row{Hash: hash}); r.MayBeManifest() != want || r.mayHaveETag("etag") != want {
			t.Errorf("%q: want %v", hash, want)
		}
	}
}

func TestUploadIDsSortByTime(t *testing.T) {
	rnd, at, last := rand.New(rand.NewPCG(1, 0)), time.Unix(1_500_000_000, 0), ""
	for range 2000 {
		at = at.Add(10 * time.Microsecond << rnd.IntN(36))
		id := NewID(at)
		require.True(t, objectlock.IsUploadID(id), id)
		require.Greater(t, id, last)
		last = id
	}
}
