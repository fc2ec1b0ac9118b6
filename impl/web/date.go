package web

import (
	"net/http"
	"strconv"
	"strings"
	"time"

	"apus/impl/swift"
)

// FormatDate formats t for Last-Modified, Date and Expires.
func FormatDate(t time.Time) string { return t.UTC().Format(http.TimeFormat) }

// LastModified returns the value of Last-Modified for a write with timestamp t.
func LastModified(t swift.Timestamp) string { return FormatDate(time.Unix(t.CeilSeconds(), 0)) }

// ParseDate parses an HTTP date leniently, as Swift does: the weekday and zone are optional,
// and every zone is treated as GMT. ok is false for anything else; conditions with such a date
// are ignored.
func ParseDate(s string) (t time.Time, ok bool) {
	if s == "" {
		return time.Time{}, false
	}
	if t, err := time.Parse(http.TimeFormat, s); err == nil {
		return t, true
	}
	return parseLooseDate(s)
}

// parseLooseDate classifies each word by its form: the time has colons, the month and weekday
// are names, the first number is the day and the second the year. Any other word after them is
// a zone.
func parseLooseDate(s string) (time.Time, bool) {
	var clock time.Time
	var numbers []int
	month, hasTime := time.Month(0), false
	for _, word := range dateWords(s) {
		n, err := strconv.ParseUint(word, 10, 16)
		m, isMonth := matchName(word, time.January, time.December)
		_, isWeekday := matchName(word, time.Sunday, time.Saturday)
		switch {
		case err == nil:
			numbers = append(numbers, int(n))
		case isMonth && month == 0:
			month = m
		case isWeekday && len(numbers) == 0 && month == 0:
		case strings.Contains(word, ":") && !hasTime:
			if clock, hasTime = parseClock(word); !hasTime {
				return time.Time{}, false
			}
		case len(numbers) == 0 || month == 0:
			return time.Time{}, false
		}
	}
	if !hasTime || month == 0 || len(numbers) != 2 {
		return time.Time{}, false
	}
	day, year := numbers[0], fullYear(numbers[1])
	t := time.Date(year, month, day, clock.Hour(), clock.Minute(), clock.Second(), 0, time.UTC)
	return t, t.Day() == day && year > 0
}

// dateWords splits s on blanks and commas, and splits a date such as 13-Feb-09 on dashes.
func dateWords(s string) []string {
	var out []string
	for _, word := range strings.FieldsFunc(s, func(r rune) bool { return r == ' ' || r == ',' || r == '\t' }) {
		if parts := strings.Split(word, "-"); len(parts) == 3 {
			out = append(out, parts...)
		} else {
			out = append(out, word)
		}
	}
	return out
}

// matchName returns the value in [first, last] whose name, or its first three letters, equals
// word.
func matchName[T interface {
	~int
	String() string
}](word string, first, last T) (T, bool) {
	for v := first; v <= last; v++ {
		if name := v.String(); strings.EqualFold(word, name) || strings.EqualFold(word, name[:3]) {
			return v, true
		}
	}
	return first, false
}

func parseClock(word string) (time.Time, bool) {
	for _, layout := range [...]string{"15:4:5", "15:4"} {
		if t, err := time.Parse(layout, word); err == nil {
			return t, true
		}
	}
	return time.Time{}, false
}

// fullYear expands a two-digit year to one from 1969 to 2068.
func fullYear(n int) int {
	switch {
	case n < 69:
		return n + 2000
	case n < 100:
		return n + 1900
	}
	return n
}
