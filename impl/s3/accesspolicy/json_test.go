package accesspolicy

import (
	"strings"
	"testing"
)

func TestSyntaxErrorsNameThePosition(t *testing.T) {
	for text, want := range map[string]string{
		"{\n  \"Version\": \"2012-10-17\",\n}": "line 3, column 1",
		`{"Statement": [{},]}`:                 "line 1, column 19",
		"{\r\n\"Id\": \"\u00e9\" \"x\": 1}":    "line 2, column 11",
		`{} {}`:                                "line 1, column 4",
		"{\n\"Id\":":                           "line 2, column 5",
		`Version: 1`:                           "the first byte must be '{'",
		``:                                     "the first byte must be '{'",
		`{"a": [[[[[[[[[["deep"]]]]]]]]]]}`:    "nested too deeply",
	} {
		if _, err := readJSON([]byte(text)); err == nil || !strings.Contains(err.Error(), "MalformedPolicy") || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: %v, want %s", text, err, want)
		}
	}
}
