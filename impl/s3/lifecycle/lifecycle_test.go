package lifecycle

import (
	"encoding/xml"
	"errors"
	"reflect"
	"strings"
	"testing"
	"time"

	"apus/impl/s3/tags"
)

func rule(inner string) string { return "<Rule><Status>Enabled</Status>" + inner + "</Rule>" }

func parse(t *testing.T, rules string) *Rules {
	t.Helper()
	r, err := Parse([]byte("<LifecycleConfiguration>" + rules + "</LifecycleConfiguration>"))
	if err != nil {
		t.Fatalf("%s: %v", rules, err)
	}
	return r
}

func at(text string) time.Time {
	t, err := time.Parse("2006-01-02 15:04", text)
	if err != nil {
		panic(err)
	}
	return t
}

func TestAfter(t *testing.T) {
	for made, want := range map[string]string{"2026-01-01 00:00": "2026-01-02 00:00", "2026-01-01 00:01": "2026-01-03 00:00", "2026-12-30 23:59": "2027-01-01 00:00"} {
		if got := After(at(made), 1); !got.Equal(at(want)) {
			t.Errorf("%s: %v, want %s", made, got, want)
		}
	}
}

func TestExpires(t *testing.T) {
	const day, week = "<Expiration><Days>1</Days></Expiration>", "<Expiration><Days>7</Days></Expiration>"
	made := at("2026-01-01 12:00")
	for _, c := range []struct{ name, rules, want string }{
		{"all", rule("<Filter/>" + day), "2026-01-03 00:00"},
		{"the earliest", rule("<Filter/>"+week) + rule("<Prefix>lo</Prefix>"+day), "2026-01-03 00:00"},
		{"another prefix", rule("<Filter><Prefix>x</Prefix></Filter>" + day), ""},
		{"switched off", strings.Replace(rule("<Filter/>"+day), "Enabled", "Disabled", 1), ""},
		{"a date", rule("<Filter/><Expiration><Date>2026-02-01T00:00:00Z</Date></Expiration>"), "2026-02-01 00:00"},
		{"a tag", rule("<Filter><Tag><Key>a</Key><Value>1</Value></Tag></Filter>" + day), "2026-01-03 00:00"},
		{"another value", rule("<Filter><Tag><Key>a</Key><Value>2</Value></Tag></Filter>" + day), ""},
		{"larger", rule("<Filter><ObjectSizeGreaterThan>9</ObjectSizeGreaterThan></Filter>" + day), "2026-01-03 00:00"},
		{"not larger", rule("<Filter><ObjectSizeGreaterThan>10</ObjectSizeGreaterThan></Filter>" + day), ""},
		{"not smaller", rule("<Filter><ObjectSizeLessThan>10</ObjectSizeLessThan></Filter>" + day), ""},
		{"both", rule("<Filter><And><Prefix>log</Prefix><Tag><Key>a</Key><Value>1</Value></Tag></And></Filter>" + day), "2026-01-03 00:00"},
		{"one of both", rule("<Filter><And><Prefix>x</Prefix><Tag><Key>a</Key><Value>1</Value></Tag></And></Filter>" + day), ""},
	} {
		got, _, err := parse(t, c.rules).Expires(Object{Key: "log/1", Size: 10, Created: made, Tags: func() (tags.List, error) {
			return tags.List{{Key: "a", Value: "1"}}, nil
		}})
		if err != nil || c.want == "" && !got.IsZero() || c.want != "" && !got.Equal(at(c.want)) {
			t.Errorf("%s: %v %v, want %s", c.name, got, err, c.want)
		}
	}
	broken := errors.New("no response")
	_, _, err := parse(t, rule("<Filter><Tag><Key>a</Key><Value>1</Value></Tag></Filter>"+day)).Expires(Object{Tags: func() (tags.List, error) { return nil, broken }})
	if !errors.Is(err, broken) {
		t.Errorf("tags that cannot be read: %v", err)
	}
}

func TestNoncurrentExpired(t *testing.T) {
	r := parse(t, rule("<Filter/><NoncurrentVersionExpiration><NoncurrentDays>1</NoncurrentDays><NewerNoncurrentVersions>2</NewerNoncurrentVersions></NoncurrentVersionExpiration>"))
	for _, c := range []struct {
		now   string
		newer int
		want  bool
	}{{"2026-01-03 00:00", 2, true}, {"2026-01-03 00:00", 1, false}, {"2026-01-02 23:59", 2, false}} {
		if got, _ := r.NoncurrentExpired(Object{}, at("2026-01-01 12:00"), at(c.now), c.newer); got != c.want {
			t.Errorf("%v: %v", c, got)
		}
	}
}

func TestParseRefuses(t *testing.T) {
	const day = "<Expiration><Days>1</Days></Expiration>"
	for text, want := range map[string]string{
		"": "MalformedXML", rule("<Filter/>"): "InvalidRequest", rule(day): "MalformedXML",
		rule("<Filter/><Prefix/>" + day):                                                 "MalformedXML",
		rule("<Filter/><Expiration><Days>0</Days></Expiration>"):                         "InvalidArgument",
		rule("<Filter/><Expiration><Date>2026-01-01T01:00:00Z</Date></Expiration>"):      "InvalidArgument",
		rule("<Filter/><Expiration><Date>20200101</Date></Expiration>"):                  "InvalidArgument",
		rule("<Filter/><Transition/>" + day):                                             "NotImplemented",
		rule("<Filter/><Transition><Date>20200101</Date></Transition>"):                  "InvalidArgument",
		rule("<ID>a</ID><Filter/>"+day) + rule("<ID>a</ID><Filter/>"+day):                "InvalidArgument",
		rule("<ID>" + strings.Repeat("a", 256) + "</ID><Filter/>" + day):                 "InvalidArgument",
		strings.Replace(rule("<Filter/>"+day), "Enabled", "enabled", 1):                  "MalformedXML",
		rule("<Filter><Prefix>a</Prefix><Tag><Key>a</Key><Value/></Tag></Filter>" + day): "MalformedXML",
		rule("<Filter><ObjectSizeLessThan>1</ObjectSizeLessThan></Filter><AbortIncompleteMultipartUpload><DaysAfterInitiation>1</DaysAfterInitiation></AbortIncompleteMultipartUpload>"): "InvalidRequest",
	} {
		if _, err := Parse([]byte("<LifecycleConfiguration>" + text + "</LifecycleConfiguration>")); err == nil || !strings.HasPrefix(err.Error(), want) {
			t.Errorf("%.300s: %v, want %s", text, err, want)
		}
	}
}

// A parsed configuration survives a round trip through XML.
func TestDocument(t *testing.T) {
	text := "<Rule><ID>a</ID><Prefix>x</Prefix><Status>Enabled</Status><Expiration><Days>1</Days></Expiration></Rule>"
	got, err := xml.Marshal(parse(t, text))
	if err != nil || !strings.Contains(string(got), text) {
		t.Errorf("%s %v", got, err)
	}
}

func FuzzParse(f *testing.F) {
	f.Add("<LifecycleConfiguration>" + rule("<Filter><And><Prefix>log</Prefix><Tag><Key>a</Key><Value>1</Value></Tag></And></Filter><Expiration><Date>2026-02-01T00:00:00Z</Date></Expiration>") + "</LifecycleConfiguration>")
	f.Add("<LifecycleConfiguration>" + rule("<ID>a</ID><Prefix/><AbortIncompleteMultipartUpload><DaysAfterInitiation>1</DaysAfterInitiation></AbortIncompleteMultipartUpload>") + "</LifecycleConfiguration>")
	f.Fuzz(func(t *testing.T, text string) {
		r, err := Parse([]byte(text))
		if err != nil {
			return
		}
		shown, err := xml.Marshal(r)
		if err != nil {
			t.Fatal(err)
		}
		again, err := Parse(shown)
		if err != nil || !reflect.DeepEqual(again.List, r.List) {
			t.Errorf("%s: %v", shown, err)
		}
	})
}

func TestMarkerExpired(t *testing.T) {
	made := time.Date(2030, 1, 1, 12, 0, 0, 0, time.UTC)
	for _, c := range []struct {
		filter, expiration string
		hours              time.Duration
		want               bool
	}{
		{"", "<ExpiredObjectDeleteMarker>true</ExpiredObjectDeleteMarker>", 23, false},
		{"", "<ExpiredObjectDeleteMarker>true</ExpiredObjectDeleteMarker>", 24, true},
		{"<Prefix>other</Prefix>", "<ExpiredObjectDeleteMarker>true</ExpiredObjectDeleteMarker>", 24, false},
		{"", "<Days>2</Days>", 59, false},
		{"", "<Days>2</Days>", 60, true},
		{"<ObjectSizeGreaterThan>1</ObjectSizeGreaterThan>", "<Days>2</Days>", 60, false},
		{"", "<Date>2020-01-01</Date>", 60, false},
	} {
		rules, err := Parse([]byte("<LifecycleConfiguration><Rule><Status>Enabled</Status><Filter>" + c.filter + "</Filter><Expiration>" +
			c.expiration + "</Expiration></Rule></LifecycleConfiguration>"))
		if err != nil || rules.MarkerExpired("key", made, made.Add(c.hours*time.Hour)) != c.want {
			t.Errorf("%+v: %v", c, err)
		}
	}
}

// Ignoring the misplaced content would make each filter select more objects.
func TestMisplacedContent(t *testing.T) {
	const day = "<Expiration><Days>1</Days></Expiration>"
	for _, filter := range []string{
		"<Filter>logs/</Filter>", "<Prefix><Value>logs/</Value></Prefix>", "<Filter><Prefix><Value>logs/</Value></Prefix></Filter>", "<Filter/>logs/",
		"<Filter><And>logs/<Prefix/><ObjectSizeLessThan>9</ObjectSizeLessThan></And></Filter>",
		"<Filter><Tag><Key>a</Key><Value><Value>1</Value></Value></Tag></Filter>", `<Filter Prefix="logs/"/>`, "<Prefix>&p;</Prefix>",
	} {
		_, err := Parse([]byte(`<!DOCTYPE x [<!ENTITY p "logs/">]><LifecycleConfiguration>` + rule(filter+day) + "</LifecycleConfiguration>"))
		if err == nil || !strings.Contains(err.Error(), "MalformedXML") {
			t.Errorf("%s: %v", filter, err)
		}
	}
	parse(t, rule("\n<Filter>\n</Filter>\n"+day))
}
