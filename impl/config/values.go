package config

import (
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"
)

// Lookup returns the interpolated value of key, whether its own or inherited.
func (s *Section) Lookup(key string) (string, bool) {
	if s.file.lookedUp[key] == "" {
		s.file.lookedUp[key] = s.Name
	}
	for _, c := range s.chain() {
		c.used[key] = true // even where another value takes precedence
	}
	of, name, ok := s.find(key)
	if !ok {
		return "", false
	}
	of.used[name] = true
	return of.expand(name)
}

// Set overrides an option with a literal value from the command line.
func (s *Section) Set(key, text string) {
	s.values[key] = value{text: text, file: "the command line"}
}

// Keys lists the options set in the section itself, sorted.
func (s *Section) Keys() []string { return slices.Sorted(maps.Keys(s.values)) }

// Prefixed lists the options with the prefix that the section has, own and
// inherited, sorted.
func (s *Section) Prefixed(prefix string) []string {
	return slices.DeleteFunc(s.names(), func(name string) bool { return !strings.HasPrefix(name, prefix) })
}

// String returns the value of key, or def.
func (s *Section) String(key, def string) string {
	if v, ok := s.Lookup(key); ok {
		return v
	}
	return def
}

// Int returns an integer from lo to hi. A blank option yields def.
func (s *Section) Int(key string, def, lo, hi int64) int64 {
	text, ok := s.numberText(key)
	if !ok {
		return def
	}
	n, err := strconv.ParseInt(text, 10, 64)
	if err != nil || n < lo || n > hi {
		v, _ := s.Lookup(key)
		s.fail(key, v, "must be an integer"+describeRange(float64(lo), float64(hi))+syntaxHint(v))
		return def
	}
	return n
}

// LenientInt returns an integer for the few options whose invalid values Swift ignores. Such a
// value yields def and a warning.
func (s *Section) LenientInt(key string, def int64) int64 {
	text, ok := s.numberText(key)
	if !ok {
		return def
	}
	n, err := strconv.ParseInt(text, 10, 64)
	if err != nil {
		s.Doubt(key, lenientWarning+syntaxHint(text))
		return def
	}
	return n
}

// syntaxHint returns [syntaxWarning] as an addition to a message about an invalid number.
func syntaxHint(text string) string {
	if warning := syntaxWarning(text); warning != "" {
		return "; it " + warning
	}
	return ""
}

// Float returns a number from lo to hi. A blank option yields def.
func (s *Section) Float(key string, def, lo, hi float64) float64 {
	text, ok := s.numberText(key)
	if !ok {
		return def
	}
	n, err := strconv.ParseFloat(text, 64)
	if err != nil || math.IsNaN(n) || n < lo || n > hi || strings.ContainsAny(text, "xX") { // no hexadecimals in Python
		v, _ := s.Lookup(key)
		s.fail(key, v, "must be a number"+describeRange(lo, hi)+syntaxHint(v))
		return def
	}
	return n
}

// describeRange describes the valid range of an option. It omits limits of a billion or more,
// which only guard against overflow.
func describeRange(lo, hi float64) string {
	const far = 1e9
	switch {
	case lo <= -far && hi >= far:
		return ""
	case lo <= -far:
		return fmt.Sprintf(" up to %.12g", hi)
	case hi >= far:
		return fmt.Sprintf(" of at least %.12g", lo)
	}
	return fmt.Sprintf(" from %.12g to %.12g", lo, hi)
}

// numberText returns the text of a number, without the single underscores that Python allows
// between digits.
func (s *Section) numberText(key string) (string, bool) {
	v, _ := s.Lookup(key)
	v = strip(v)
	parts := strings.Split(v, "_")
	for i, part := range parts {
		first, last := i == 0, i == len(parts)-1
		if part == "" || !first && !isDigit(part[0]) || !last && !isDigit(part[len(part)-1]) {
			return v, v != ""
		}
	}
	return strings.Join(parts, ""), true
}

func isDigit(c byte) bool { return '0' <= c && c <= '9' }

const maxSeconds = 100 * 365 * 24 * 3600

// Seconds returns a duration given as a number of seconds.
func (s *Section) Seconds(key string, def time.Duration) time.Duration {
	return time.Duration(s.Float(key, def.Seconds(), 0, maxSeconds) * float64(time.Second))
}

// Truth reports whether Swift treats v as true: true, 1, yes, on, t or y, in any case.
// Everything else is false.
func Truth(v string) bool {
	switch strings.ToLower(strip(v)) {
	case "true", "1", "yes", "on", "t", "y":
		return true
	}
	return false
}

// SwiftDir returns the option swift_dir: the directory with swift.conf, the rings and the
// other files that all daemons share.
func (s *Section) SwiftDir() string { return s.String("swift_dir", "/etc/swift") }

// Bool returns Truth of the value. A value that is not a recognized false word either causes a
// warning.
func (s *Section) Bool(key string, def bool) bool {
	v, ok := s.Lookup(key)
	if !ok {
		return def
	}
	truth := Truth(v)
	if !truth && !slices.Contains(falseWords, strings.ToLower(strip(v))) {
		s.Doubt(key, "false; write true or false")
	}
	return truth
}

// falseWords are the values that clearly mean false.
var falseWords = []string{"", "false", "0", "no", "off", "f", "n", "none"}

// List splits the value at commas and drops blanks.
func (s *Section) List(key string, def ...string) []string {
	v, ok := s.Lookup(key)
	if !ok {
		return def
	}
	return SplitList(v)
}

// ResellerPrefixes returns the option reseller_prefix of an auth filter: at least one prefix of
// account names, each empty or ending in an underscore.
func (s *Section) ResellerPrefixes() (out []string) {
	for _, p := range s.List("reseller_prefix", "AUTH") {
		if p == "''" {
			p = ""
		}
		if p != "" && !strings.HasSuffix(p, "_") {
			p += "_"
		}
		if !slices.Contains(out, p) {
			out = append(out, p)
		}
	}
	if len(out) == 0 {
		return []string{""}
	}
	return out
}

// SplitList splits at commas, trims each element, and drops empty ones.
func SplitList(v string) []string {
	var out []string
	for p := range strings.SplitSeq(v, ",") {
		if p = strings.TrimSpace(p); p != "" {
			out = append(out, p)
		}
	}
	return out
}

// ClusterVersionFile is the file that the agent of a managed cluster keeps in swift_dir.
const ClusterVersionFile = "cluster-version"

// ClusterAddress is the prometheus_bind_ip that stands for a machine's address in its managed cluster. Elsewhere it counts as not set.
const ClusterAddress = "cluster"
