package reference

import (
	"strings"
	"testing"
)

func TestListingDifference(t *testing.T) {
	list := func(keys string) *Listing {
		l := new(Listing)
		for _, key := range keys {
			l.Entries = append(l.Entries, Entry{Key: string(key)})
		}
		return l
	}
	for _, c := range []struct{ want, got, edits string }{
		{"abc", "abc", ""},
		{"abc", "ac", `lacks {"b"}`},
		{"", "a", `has the unexpected entry {"a"}`},
		{"abc", "bac", `lacks {"a"}; has the unexpected entry {"a"}`},
	} {
		if got := strings.Join(list(c.want).difference(list(c.got)), "; "); got != c.edits {
			t.Errorf("%q against %q: %s, want %s", c.got, c.want, got, c.edits)
		}
	}
}
