package swift

import "testing"

func TestSplitSwiftBytes(t *testing.T) {
	cases := [][3]string{
		{"text/plain", "text/plain", ""},
		{"text/plain; charset=UTF-8", "text/plain;charset=UTF-8", ""},
		{"a/b;swift_bytes=12", "a/b", "12"},
		{`a/b; x="q;swift_bytes=1" ;swift_bytes=5`, `a/b;x="q;swift_bytes=1"`, "5"},
		{`a/b; x="open;swift_bytes=5`, `a/b;x="open`, "5"},
		{"a/b;;", "a/b", ""},
		{"a/b;swift_bytes=3; x=y;swift_bytes=12", "a/b;x=y", "12"},
	}
	for _, c := range cases {
		rest, bytes := SplitSwiftBytes(c[0])
		if got := [3]string{c[0], rest, bytes}; got != c {
			t.Errorf("%q, want %q", got, c)
		}
	}
}

func FuzzWithoutReservedParameters(f *testing.F) {
	for _, seed := range []string{"a/b; swift_bytes=-9", "a/b;\u00a0swift_bytes=1; c=d", `a/b; x="q;swift_bytes=1"`, `a/b; x="\`, ";swift_x;swift_bytes =2"} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, client string) {
		allowed := WithoutReservedParameters(client)
		if _, size := SplitSwiftBytes(allowed); size != "" || WithoutReservedParameters(allowed) != allowed {
			t.Errorf("%q becomes %q, which has a reserved parameter", client, allowed)
		}
		if _, size := SplitSwiftBytes(allowed + ";swift_bytes=7"); size != "7" {
			t.Errorf("%q hides the size that a filter appends", allowed)
		}
	})
}
