package symlink

import (
	"strings"
	"testing"

	"apus/impl/middleware/filtertest"
)

func TestLargeListing(t *testing.T) {
	filtertest.TrackBodies(t)
	f, _ := filtertest.Filter(t, New, nil, "", nil)
	for size, want := range map[int]int{21 << 20: 200, 64 << 20: 503} {
		text := `[{"hash":"d41; symlink_target=c/o"}]` + strings.Repeat(" ", size)
		h := f(filtertest.NewNext(filtertest.Respond(200, text, "Content-Type", "application/json")))
		got := filtertest.Do(h, filtertest.Request("GET", "/v1/a/c"))
		if got.Status != want || strings.Contains(got.Body, "symlink_path") != (want == 200) {
			t.Errorf("%d bytes: %d %.80q", size, got.Status, got.Body)
		}
	}
}

func TestListingKeepsTheParametersOfOtherFilters(t *testing.T) {
	f, _ := filtertest.Filter(t, New, nil, "", nil)
	text := `[{"hash":"d41; symlink_target=c/o; slo_etag=e"},{"hash":"d41;swift_null_version=1"}]`
	got := filtertest.Do(f(filtertest.NewNext(filtertest.Respond(200, text, "Content-Type", "application/json"))), filtertest.Request("GET", "/v1/a/c"))
	if !strings.Contains(got.Body, `"d41; slo_etag=e"`) || !strings.Contains(got.Body, `"d41;swift_null_version=1"`) {
		t.Error(got.Body)
	}
}
