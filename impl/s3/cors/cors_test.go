package cors

import (
	"encoding/xml"
	"net/http"
	"reflect"
	"strings"
	"testing"
)

func parse(t *testing.T, rules string) *Rules {
	t.Helper()
	r, err := Parse([]byte("<CORSConfiguration>" + rules + "</CORSConfiguration>"))
	if err != nil {
		t.Fatal(err)
	}
	return r
}

func rule(origin, method, more string) string {
	return "<CORSRule><AllowedOrigin>" + origin + "</AllowedOrigin><AllowedMethod>" + method + "</AllowedMethod>" + more + "</CORSRule>"
}

func TestAllow(t *testing.T) {
	r := parse(t, rule("*suffix", "GET", "")+rule("start*end", "GET", "<MaxAgeSeconds>60</MaxAgeSeconds>")+
		rule("http://a", "PUT", "<AllowedHeader>X-Amz-*</AllowedHeader><ExposeHeader>ETag</ExposeHeader>")+rule("*", "DELETE", ""))
	for _, c := range []struct{ origin, method, headers, want string }{
		{"foo.suffix", "GET", "", "foo.suffix"}, {"foo.suffix.x", "GET", "", ""}, {"startend", "GET", "", "startend"},
		{"start1end", "GET", "", "start1end"}, {"0startend", "GET", "", ""}, {"starend", "GET", "", ""}, {"http://a", "GET", "", ""},
		{"http://a", "PUT", "x-amz-date", "http://a"}, {"http://a", "PUT", "x-amz-date content-type", ""}, {"http://b", "DELETE", "", "*"},
		{"http://b", "DELETE", "x", ""},
	} {
		h := http.Header{}
		ok := r.Allow(h, Request{c.origin, c.method, strings.Fields(c.headers)})
		if h.Get("Access-Control-Allow-Origin") != c.want || ok != (c.want != "") {
			t.Errorf("%s %s %s: %v %v", c.method, c.origin, c.headers, ok, h)
		}
	}
	h := http.Header{}
	r.Allow(h, Request{"http://a", "PUT", nil})
	if h.Get("Access-Control-Expose-Headers") != "ETag" || h.Get("Access-Control-Allow-Methods") != "PUT" || h.Get("Vary") == "" {
		t.Errorf("%v", h)
	}
}

func TestParseRefuses(t *testing.T) {
	for text, want := range map[string]string{
		"": "MalformedXML", "<X/>": "MalformedXML", rule("a", "GET", "<X/>"): "MalformedXML",
		rule("a*b*", "GET", ""): "InvalidRequest", rule("a", "PATCH", ""): "InvalidRequest",
		rule("a", "GET", "<ExposeHeader>x-*</ExposeHeader>"):           "InvalidRequest",
		rule("a", "GET", "<AllowedHeader>*x*</AllowedHeader>"):         "InvalidRequest",
		rule("a", "GET", "<MaxAgeSeconds>soon</MaxAgeSeconds>"):        "MalformedXML",
		strings.Repeat(rule("a", "GET", ""), maxRules+1):               "MalformedXML",
		"<CORSRule><AllowedMethod>GET</AllowedMethod></CORSRule>":      "MalformedXML",
		"<CORSRule><AllowedOrigin>http://a</AllowedOrigin></CORSRule>": "MalformedXML",
	} {
		if _, err := Parse([]byte("<CORSConfiguration>" + text + "</CORSConfiguration>")); err == nil || !strings.HasPrefix(err.Error(), want) {
			t.Errorf("%.200s: %v, want %s", text, err, want)
		}
	}
}

// A parsed configuration survives a round trip through XML.
func FuzzParse(f *testing.F) {
	f.Add("<CORSConfiguration>" + rule("*", "GET", "<ID>a</ID><AllowedHeader>*</AllowedHeader><ExposeHeader>ETag</ExposeHeader><MaxAgeSeconds>0</MaxAgeSeconds>") + "</CORSConfiguration>")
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
