package tags

import (
	"reflect"
	"strconv"
	"strings"
	"testing"
	"testing/quick"
)

func xmlOf(pairs ...string) string {
	text := "<Tagging><TagSet>"
	for i := 0; i < len(pairs); i += 2 {
		text += "<Tag><Key>" + pairs[i] + "</Key><Value>" + pairs[i+1] + "</Value></Tag>"
	}
	return text + "</TagSet></Tagging>"
}

func TestParse(t *testing.T) {
	many := func(n int) (pairs []string) {
		for i := range n {
			pairs = append(pairs, strconv.Itoa(i), "")
		}
		return pairs
	}
	for _, c := range []struct{ name, text, fails string }{
		{"none", xmlOf(), ""},
		{"ten", xmlOf(many(10)...), ""},
		{"eleven", xmlOf(many(11)...), "InvalidTag"},
		{"longest", xmlOf(strings.Repeat("k", 128), strings.Repeat("ü", 256)), ""},
		{"long key", xmlOf(strings.Repeat("k", 129), ""), "InvalidTag"},
		{"long value", xmlOf("k", strings.Repeat("v", 257)), "InvalidTag"},
		{"no key", xmlOf("", "v"), "InvalidTag"},
		{"characters", xmlOf("a b_.:/=+-@é1", "a b_.:/=+-@é1"), ""},
		{"a bad character", xmlOf("k", "a*"), "InvalidTag"},
		{"a line", xmlOf("k", "a\nb"), "InvalidTag"},
		{"twice", xmlOf("k", "1", "j", "", "k", "2"), "InvalidTag"},
		{"Amazon's own", xmlOf("AWS:x", "1"), "InvalidTag"},
		{"no value", "<Tagging><TagSet><Tag><Key>k</Key></Tag></TagSet></Tagging>", "MalformedXML"},
		{"no set", "<Tagging/>", "MalformedXML"},
		{"another element", "<Tagging><TagSet><X/></TagSet></Tagging>", "MalformedXML"},
		{"nothing", "", "MalformedXML"},
	} {
		_, err := Parse([]byte(c.text), MaxPerObject)
		if (err == nil) != (c.fails == "") || err != nil && !strings.HasPrefix(err.Error(), c.fails+":") {
			t.Errorf("%s: %v, want %q", c.name, err, c.fails)
		}
	}
}

// The stored form round-trips, and has only characters that are valid in a header.
func TestEncode(t *testing.T) {
	err := quick.Check(func(key, value string, more string) bool {
		l := List{{"a" + key, value}, {"b", more}}
		text := l.Encode()
		return reflect.DeepEqual(Decode(text), l) && !strings.ContainsFunc(text, func(r rune) bool { return r <= ' ' || r > '~' })
	}, nil)
	if err != nil {
		t.Error(err)
	}
}
