package model

import (
	"bytes"
	"io"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"
)

func TestContent(t *testing.T) {
	rapid.Check(t, func(rt *rapid.T) {
		id := ValueID(rapid.Uint64Min(1).Draw(rt, "id"))
		v := NewValue(id, rapid.Int64Range(1, 5000).Draw(rt, "size"))
		whole, err := io.ReadAll(v.Reader())
		if err != nil || int64(len(whole)) != v.Size {
			rt.Fatalf("%d bytes, %v", len(whole), err)
		}
		if c, err := v.Compare(bytes.NewReader(whole)); err != nil || c.Bad >= 0 || c.Got != v.Size {
			rt.Fatalf("%+v %v", c, err)
		}
		at := rapid.Int64Range(0, v.Size-1).Draw(rt, "offset")
		if got, off, ok := Recognize(whole[at:]); ok && (got != id || off != at) || !ok && v.Size-at >= 47 {
			rt.Fatalf("recognised as %s at %d (%t), is %s at %d", got, off, ok, id, at)
		}
		whole[at] ^= 1
		if c, _ := v.Compare(bytes.NewReader(whole)); c.Bad != at || c.Found == "" {
			rt.Fatalf("a flipped bit at %d is %+v", at, c)
		}
	})
}

func TestNamesSurviveJSON(t *testing.T) {
	const name = "a/\xff%\n\u65e5"
	var b bytes.Buffer
	if err := (&NodeHistory{Ops: []*NodeOp{{Name: name}}}).Save(&b); err != nil {
		t.Fatal(err)
	}
	if back, err := LoadNode(&b); err != nil || back.Ops[0].Name != name {
		t.Errorf("%+v, %v", back, err)
	}
}

func TestCompareIdentifiesForeignBytes(t *testing.T) {
	v, w := NewValue(1, 1000), NewValue(2, 1000)
	mixed := io.MultiReader(io.LimitReader(v.Reader(), 500), io.NewSectionReader(Content(w.ID), 500, 500))
	s, err := v.Compare(mixed)
	if err != nil || s.Bad < 500 || s.Bad > 510 || !strings.Contains(s.Found, w.ID.String()) {
		t.Errorf("%+v, %v", s, err)
	}
	if s, _ = v.Compare(strings.NewReader(string(make([]byte, 100)))); !strings.Contains(s.Found, "zero bytes") {
		t.Errorf("%+v", s)
	}
	long := io.MultiReader(v.Reader(), strings.NewReader("more"))
	if s, _ = v.Compare(long); s.Bad != 1000 || s.Got != 1004 {
		t.Errorf("%+v", s)
	}
}

func TestContentType(t *testing.T) {
	id := NewValueID(3, 4, 5)
	for _, s := range []string{id.ContentType(), id.ContentType() + ";swift_bytes=7", id.ContentType() + "; charset=x"} {
		if ValueOfType(s) != id {
			t.Errorf("%q is not recognised", s)
		}
	}
	for _, s := range []string{"", "text/plain", id.ContentType()[:30], id.ContentType() + "00", "application/vnd.apus.vxxxxxxxxxxxxxxxx"} {
		if ValueOfType(s) != 0 {
			t.Errorf("%q is recognised", s)
		}
	}
}

func TestNodeUntil(t *testing.T) {
	h := &NodeHistory{Crashes: []Crash{{At: 5, Back: 8}, {At: 20, Back: 21}}}
	for _, tc := range []struct {
		name string
		op   NodeOp
		want time.Duration
	}{
		{"answered", NodeOp{Start: 1, End: 2, Status: 503}, 2},
		{"not connected", NodeOp{Start: 6, End: 7, NoDial: true}, 7},
		{"died with the node", NodeOp{Start: 4, End: 5}, 8},
		{"client timed out later", NodeOp{Start: 4, End: 10}, 10},
		{"connected after the crash", NodeOp{Start: 4, Sent: 9, End: 10}, 21},
		{"no crash after", NodeOp{Start: 30, End: 31}, Forever},
	} {
		if got := h.Until(&tc.op); got != tc.want {
			t.Errorf("%s: %v", tc.name, got)
		}
	}
}
