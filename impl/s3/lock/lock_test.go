package lock

import (
	"encoding/xml"
	"strings"
	"testing"
	"time"

	"apus/impl/swift/objectlock"
)

var now = time.Date(2026, 1, 1, 12, 0, 0, 0, time.UTC)

func TestParse(t *testing.T) {
	for text, want := range map[string]string{
		"<Mode>GOVERNANCE</Mode><RetainUntilDate>2026-02-01T00:00:00.5Z</RetainUntilDate>":      "GOVERNANCE 2026-02-01T00:00:01Z",
		"<Mode>COMPLIANCE</Mode><RetainUntilDate>2026-02-01T02:00:00+02:00</RetainUntilDate>":   "COMPLIANCE 2026-02-01T00:00:00Z",
		"<Mode>COMPLIANCE</Mode><RetainUntilDate>9999-12-31T23:59:59.999999Z</RetainUntilDate>": "COMPLIANCE 9999-12-31T23:59:59Z",
		"<Mode>COMPLIANCE</Mode><RetainUntilDate>9999-12-31T23:00:00-12:00</RetainUntilDate>":   "COMPLIANCE 9999-12-31T23:59:59Z",
		"": "",
		"<Mode>GOVERNANCE</Mode><RetainUntilDate>2025-02-01T00:00:00Z</RetainUntilDate>": "InvalidArgument",
		"<Mode>governance</Mode><RetainUntilDate>2026-02-01T00:00:00Z</RetainUntilDate>": "MalformedXML",
		"<Mode>GOVERNANCE</Mode>": "MalformedXML", "<Odd/>": "MalformedXML",
	} {
		r, err := Parse([]byte("<Retention>"+text+"</Retention>"), now)
		got := r.Encode()
		if err != nil {
			got, _, _ = strings.Cut(err.Error(), ":")
		}
		if got != want || err == nil && objectlock.ParseRetention(got) != r {
			t.Errorf("%s: %q, want %q", text, got, want)
		}
	}
}

func TestRule(t *testing.T) {
	for _, c := range []struct {
		rule Rule
		want string
	}{
		{Rule{}, ""}, {Rule{Mode: Governance, Days: 31}, "GOVERNANCE 2026-02-01T12:00:00Z"}, {Rule{Mode: Compliance, Years: 1}, "COMPLIANCE 2027-01-01T12:00:00Z"},
	} {
		if got := c.rule.Retention(now).Encode(); got != c.want {
			t.Errorf("%+v: %q", c.rule, got)
		}
	}
}

// A parsed rule survives a round trip through XML.
func FuzzParseRule(f *testing.F) {
	f.Add("<ObjectLockConfiguration><ObjectLockEnabled>Enabled</ObjectLockEnabled></ObjectLockConfiguration>")
	f.Add("<ObjectLockConfiguration><ObjectLockEnabled>Enabled</ObjectLockEnabled><Rule><DefaultRetention><Mode>GOVERNANCE</Mode><Days>1</Days></DefaultRetention></Rule></ObjectLockConfiguration>")
	f.Fuzz(func(t *testing.T, text string) {
		r, err := ParseRule([]byte(text))
		if err != nil {
			return
		}
		shown, err := xml.Marshal(r.Configuration())
		if err != nil {
			t.Fatal(err)
		}
		if again, err := ParseRule(shown); err != nil || again != r {
			t.Errorf("%s: %+v became %+v, %v", shown, r, again, err)
		}
	})
}
