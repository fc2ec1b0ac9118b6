package ssync_test

import (
	"fmt"
	"strings"
	"testing"
)

// checkReplicates checks that the metadata of a PUT and of a POST arrives unchanged.
func checkReplicates(t *testing.T, w *world, header ...string) {
	t.Helper()
	w.from.must("PUT", "put", "x", stamp(1), header...)
	w.from.must("PUT", "posted", "x", stamp(1))
	w.from.must("POST", "posted", "", stamp(2), header...)
	if _, err := w.send(t.Context(), defaults(t), nil); err != nil {
		t.Error(err)
	}
	for _, name := range []string{"put", "posted"} {
		if got, want := w.to.get(name), w.from.get(name); got != want {
			t.Errorf("%s: the receiver has %.300q, want %.300q", name, got, want)
		}
	}
}

func TestUnicodeSpacesAreKept(t *testing.T) {
	for _, header := range [][]string{
		{"X-Object-Meta-A", "\u00a0value\u3000"},
		{"X-Object-Meta-A\u3000", "value"},
		{"X-Object-Meta-\u00a0", "\u0085"},
	} {
		bubble(t, "", func(t *testing.T, w *world) { checkReplicates(t, w, header...) })
	}
}

// The receiver stores a header that only the sender's allowed_headers lists.
func TestUnicodeSpaceInAllowedHeader(t *testing.T) {
	bubble(t, "", func(t *testing.T, w *world) {
		const name = "X-Object-A\u00a0b"
		allow := func(n *node) {
			n.stop()
			n.options = "allowed_headers = " + name + "\n"
			n.boot()
		}
		allow(w.from)
		w.from.must("PUT", "o", "x", stamp(1), name, "value")
		if _, err := w.send(t.Context(), defaults(t), nil); err != nil {
			t.Error(err)
		}
		allow(w.to)
		if got := w.to.get("o"); !strings.Contains(got, "=value") {
			t.Errorf("the receiver has %q", got)
		}
	})
}

// The names together exceed max_header_size.
func TestManyMetadataNames(t *testing.T) {
	bubble(t, "", func(t *testing.T, w *world) {
		var header []string
		for i := range 300 {
			header = append(header, fmt.Sprint("X-Object-Transient-Sysmeta-", i), "v")
		}
		checkReplicates(t, w, header...)
	})
}
