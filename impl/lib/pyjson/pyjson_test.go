package pyjson

import (
	"math"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// The expected values in this file are the output of Python's json.dumps, unless they are
// marked otherwise.

func TestAppendString(t *testing.T) {
	for s, want := range map[string]string{
		"":                     `""`,
		"plain /<&>' ~":        `"plain /<&>' ~"`,
		"\"\\\b\f\n\r\t":       `"\"\\\b\f\n\r\t"`,
		"\x00\x1f":             `"\u0000\u001f"`,
		"é\u0122\uffff😀":       `"\u00e9\u0122\uffff\ud83d\ude00"`,
		"a long name\x7f\x7fz": `"a long name\u007f\u007fz"`,
	} {
		require.Equal(t, want, string(AppendString(nil, s)))
		require.Equal(t, strings.ReplaceAll(want, `\u007f`, "\x7f"), string(AppendListingString(nil, []byte(s))))
	}
}

func TestFormatFloat(t *testing.T) {
	for f, want := range map[float64]string{
		0: "0.0", 100: "100.0", -2.5: "-2.5", 1e-4: "0.0001", 9e-5: "9e-05", 1e15: "1000000000000000.0", 1e16: "1e+16",
	} {
		require.Equal(t, want, FormatFloat(f))
	}
	require.Equal(t, "NaN", FormatFloat(math.NaN()))
	require.Equal(t, "+Inf", FormatFloat(math.Inf(1)), "unlike Python")
}

func TestFormat(t *testing.T) {
	v := map[string]any{"b": []any{`\`, `",:`}, "a": "<é\x7f"}
	for format, want := range map[Format]string{
		{}:             `{"a":"<\u00e9\u007f","b":["\\","\",:"]}`,
		{Spaces: true}: `{"a": "<\u00e9\u007f", "b": ["\\", "\",:"]}`,
		{Indent: " "}: `{
 "a": "<\u00e9\u007f",
 "b": [
  "\\",
  "\",:"
 ]
}`,
		{KeepDEL: true, EscapeHTML: true}: `{"a":"\u003c\u00e9` + "\x7f" + `","b":["\\","\",:"]}`, // unlike Python
	} {
		got, err := format.Marshal(v)
		require.NoError(t, err)
		require.Equal(t, want, string(got))
	}
	_, err := Format{}.Marshal(math.NaN())
	require.Error(t, err)
}

func TestMarshalSorted(t *testing.T) {
	for _, tt := range []struct {
		in   any
		want string
	}{
		{1.0, "1.0"}, {0.0, "0.0"}, {1e16, "1e+16"}, {123456789012345.0, "123456789012345.0"}, {0.0001, "0.0001"},
		{0.00001, "1e-05"}, {1700000000.25, "1700000000.25"}, {-2.5, "-2.5"}, {uint64(1 << 63), "9223372036854775808"},
		{"a\"\\\n\t\x7f\x01é€😀\xff/", `"a\"\\\n\t\u007f\u0001\u00e9\u20ac\ud83d\ude00\udcff/"`},
		{"\"\\/<&>,:\b\f\n\r\t\x00\x1f\x7fé\u2028😀\xff", `"\"\\/<&>,:\b\f\n\r\t\u0000\u001f\u007f\u00e9\u2028\ud83d\ude00\udcff"`},
		{[]any{1, nil, true, "x"}, `[1, null, true, "x"]`},
		{map[string]any{"b": map[string]any{}, "a": []any{}}, `{"a": [], "b": {}}`},
		{struct {
			N int `json:"n"`
		}{3}, `{"n": 3}`},
	} {
		got, err := MarshalSorted(tt.in)
		require.NoError(t, err)
		require.Equal(t, tt.want, string(got))
	}
}

// Every special byte is found at any position in a word, and no other byte is reported.
func TestPlainPrefix(t *testing.T) {
	for c := range 256 {
		for at := range 20 {
			text := []byte(strings.Repeat("\x7f ]!#[\x21\x5d~a", 3)[:23])
			text[at] = byte(c)
			want := len(text)
			if c < ' ' || c == '"' || c == '\\' || c >= 0x80 {
				want = at
			}
			require.Equal(t, want, PlainPrefix(text), "%q", text)
			text[22] = '"'
			require.Equal(t, min(want, 22), PlainPrefix(text), "%q", text)
		}
	}
}
