package objectcopy

import (
	"net/http"
	"testing"

	"apus/impl/swift/objectlock"
)

func TestLinkMarksAndLocksAreNotCopied(t *testing.T) {
	for _, name := range []string{
		"X-Object-Sysmeta-Allow-Reserved-Names", "X-Object-Sysmeta-Symloop-Extend", "X-Object-Sysmeta-Versions-Symlink",
		objectlock.RetentionHeader, objectlock.HoldHeader,
	} {
		for _, fresh := range []bool{false, true} {
			if mergeHeaders(http.Header{name: {"true"}}, nil, fresh).Get(name) != "" {
				t.Errorf("%s is copied (fresh metadata: %v)", name, fresh)
			}
		}
	}
}

func TestMerge(t *testing.T) {
	h := func(pairs ...string) http.Header {
		out := http.Header{}
		for i := 0; i < len(pairs); i += 2 {
			out.Set(pairs[i], pairs[i+1])
		}
		return out
	}
	src := h("X-Object-Meta-A", "1", "X-Object-Meta-B", "1", "X-Object-Sysmeta-S", "1", "X-Object-Transient-Sysmeta-T", "1",
		"Content-Type", "a/b", "Content-Encoding", "gzip", "X-Symlink-Target", "c/o", "Etag", "e", "X-Static-Large-Object", "True",
		"X-Object-Manifest", "c/p", "X-Timestamp", "1", "Content-Length", "1", "Access-Control-Allow-Origin", "*")
	for _, c := range []struct {
		name   string
		client http.Header
		fresh  bool
		want   http.Header
	}{
		{"all", h(), false, h("X-Object-Meta-A", "1", "X-Object-Meta-B", "1", "X-Object-Sysmeta-S", "1", "X-Object-Transient-Sysmeta-T", "1",
			"Content-Type", "a/b", "Content-Encoding", "gzip", "X-Symlink-Target", "c/o")},
		{"the client wins", h("X-Object-Meta-A", "2", "X-Object-Sysmeta-S", "2", "Content-Type", "c/d", "Content-Encoding", ""), false,
			h("X-Object-Meta-A", "2", "X-Object-Meta-B", "1", "X-Object-Sysmeta-S", "2", "X-Object-Transient-Sysmeta-T", "1",
				"Content-Type", "c/d", "Content-Encoding", "", "X-Symlink-Target", "c/o")},
		{"fresh", h("X-Object-Meta-A", "2"), true, h("X-Object-Meta-A", "2", "X-Object-Sysmeta-S", "1", "Content-Type", "a/b")},
		{"no type given", h("Content-Type", ""), true, h("X-Object-Sysmeta-S", "1", "Content-Type", "a/b")},
	} {
		got := mergeHeaders(src, c.client, c.fresh)
		for name := range c.want {
			if got.Get(name) != c.want.Get(name) {
				t.Errorf("%s: %s is %q", c.name, name, got.Get(name))
			}
		}
		if len(got) != len(c.want) {
			t.Errorf("%s: %v", c.name, got)
		}
	}
}
