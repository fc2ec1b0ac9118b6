package authtoken

import (
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"apus/impl/swift"
)

func TestMatchPath(t *testing.T) {
	long := "/" + strings.Repeat("ab", 100)
	for _, c := range []struct {
		pattern, path string
		want          bool
	}{
		{"/v1/a", "/v1/a", true},
		{"/v1/a", "/v1/a/", false},
		{"/v1/a", "/v1/", false},
		{"/v1/*", "/v1/AUTH_a", true},
		{"/v1/*", "/v1/", false},
		{"/v1/*", "/v1/a/c", false},
		{"/v1/AUTH_{project_id}/c", "/v1/AUTH_12/c", true},
		{"/v1/{account}/c", "/v1/a/b/c", false},
		{"/v1/**", "/v1/", true},
		{"/v1/**", "/v1/a/c/o", true},
		{"/v1/**.jpg", "/v1/a.jpg/b.jpg", true},
		{"/v1/**.jpg", "/v1/a.jpg/b", false},
		{"/v1/***", "/v1/a/", false},
		{"/a.c", "/abc", false}, // no character has its meaning in regular expressions
		{"/a|/b", "/a", false},
		{"/(a+)+$", "/(a+)+$", true},
		{"/{a", "/a", false},
		{"/é", "/%C3%A9", false},
		{long + "/*", long + "/x", true},
		{long + "/*", long[:150] + "/x", false},
		{strings.Repeat("a", maxPattern), strings.Repeat("a", maxPattern), true},
		{strings.Repeat("*", maxPattern+1), "a", false},
		{"/" + strings.Repeat("**a", 70) + "b", "/" + strings.Repeat("a", 20_000), false}, // backtracking would never end
	} {
		require.Equal(t, c.want, matchPath(c.pattern, c.path), "%.40s against %.40s", c.pattern, c.path)
	}
}

// matchPath agrees with the equivalent regular expression.
func FuzzMatchPath(f *testing.F) {
	f.Add("/v1/*/{c}/**x", "/v1/a/c/o/x")
	f.Add("***{}{**}", "a/bcd")
	element := regexp.MustCompile(`(?s)\*\*|\*|\{[^}]*\}|.`)
	f.Fuzz(func(t *testing.T, pattern, path string) {
		path = swift.Quote(path, unescaped)
		want := regexp.MustCompile("^" + element.ReplaceAllStringFunc(strings.ToValidUTF8(pattern, "é"), func(e string) string {
			switch {
			case e == "**":
				return ".*"
			case e == "*" || len(e) > 1 && e[0] == '{':
				return "[^/]+"
			}
			return regexp.QuoteMeta(e)
		}) + "$").MatchString(path)
		require.Equal(t, want && len(pattern) <= maxPattern, matchPath(pattern, path))
	})
}
