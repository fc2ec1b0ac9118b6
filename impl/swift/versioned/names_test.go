package versioned

import (
	"testing"

	"apus/impl/swift"
)

func TestNames(t *testing.T) {
	at, err := swift.ParseTimestamp("1234567890.12345")
	if err != nil {
		t.Fatal(err)
	}
	name := Name("ü/o", at)
	if want := "\x00ü/o\x008765432109.87654"; name != want {
		t.Errorf("%q, want %q", name, want)
	}
	later := Name("ü/o", swift.NewTimestamp(at.Ticks()+1, 0))
	if later >= name {
		t.Error("the newer version does not sort first")
	}
	for _, tt := range []struct {
		in, object, id string
		ok             bool
	}{
		{name, "ü/o", "1234567890.12345", true},
		{"\x00\x008765432109.87654", "", "1234567890.12345", true},
		{"o", "", "", false},
		{"\x00o", "", "", false},
		{"\x00o\x00soon", "", "", false},
		{"\x00o\x008765432109.87654\x00", "", "", false},
		{"x\x00o\x008765432109.87654", "", "", false},
	} {
		want, _ := swift.ParseTimestamp(tt.id) // zero for an invalid name
		if object, id, ok := ParseName(tt.in); object != tt.object || id != want || ok != tt.ok {
			t.Errorf("%q: %q, %q, %v", tt.in, object, id, ok)
		}
	}
	for in, want := range map[string]string{
		"\x00versions\x00c": "c", "c": "c", "\x00other\x00c": "\x00other\x00c", "\x00versions\x00c\x00": "\x00versions\x00c\x00",
	} {
		if got := BucketOf(in); got != want {
			t.Errorf("%q: %q, want %q", in, got, want)
		}
	}
	if _, ok := Container("\x00versions\x00c"); ok {
		t.Error("a versions container has a versions container")
	}
}
