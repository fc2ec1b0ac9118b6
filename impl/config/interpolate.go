package config

import (
	"fmt"
	"strings"
	"unicode/utf8"
)

const maxInterpolation = 10

// lonePercentMessage is the error for an unescaped percent sign.
const lonePercentMessage = "has a percent sign that begins neither %% nor %(name)s; write %% for one percent sign, " +
	"and replace any template placeholder such as %NAME%"

// expand returns the interpolated value of a key in the section or in DEFAULT. In server files
// a value without "%(" is left unchanged, so that "1%" and log formats need no escaping.
func (s *Section) expand(key string) (string, bool) {
	v, ok := s.raw(key)
	if !ok || v.isLiteral() {
		return v.text, ok
	}
	if !utf8.ValidString(v.text) {
		s.fail(key, v.text, "is not UTF-8; save the file as UTF-8, for example with iconv -f LATIN1 -t UTF-8")
		return "", true
	}
	if !strings.Contains(v.text, "%") || !s.file.plain && !strings.Contains(v.text, "%(") {
		return v.text, ok
	}
	text, problem := s.interpolate(v.text, 1)
	if problem != "" {
		s.fail(key, v.text, problem)
		return "", true
	}
	return text, true
}

// Escape returns what a server's file must have for an option to get a value of one line.
func Escape(text string) string {
	if strings.Contains(text, "%(") {
		return strings.ReplaceAll(text, "%", "%%")
	}
	return text
}

// raw returns a value without interpolation.
func (s *Section) raw(key string) (value, bool) {
	if v, ok := s.values[key]; ok {
		return v, true
	}
	if s.file.plain && !s.present {
		return value{}, false
	}
	v, ok := s.file.sections[defaultSection].values[key]
	return v, ok
}

// interpolate expands text. If it cannot, problem describes why.
func (s *Section) interpolate(text string, depth int) (full, problem string) {
	if depth > maxInterpolation {
		return "", "has recursive interpolation; %(name)s may nest at most 10 deep"
	}
	var b strings.Builder
	for {
		plain, rest, found := strings.Cut(text, "%")
		b.WriteString(plain)
		if !found {
			return b.String(), ""
		}
		if after, doubled := strings.CutPrefix(rest, "%"); doubled {
			b.WriteByte('%')
			text = after
			continue
		}
		name, after, closed := strings.Cut(rest, ")")
		if !strings.HasPrefix(name, "(") || name == "(" || !closed || !strings.HasPrefix(after, "s") {
			return "", lonePercentMessage
		}
		part, ok := s.raw(s.file.optionName(name[1:]))
		if !ok {
			return "", fmt.Sprintf("%%%s)s is not an option of the section", name)
		}
		inner := part.text
		if !part.isLiteral() {
			inner, problem = s.interpolate(inner, depth+1)
		}
		if problem != "" {
			return "", problem
		}
		b.WriteString(inner)
		text = after[1:]
	}
}
