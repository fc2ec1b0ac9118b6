package accesspolicy

import (
	"strings"
	"unicode"
	"unicode/utf8"
)

// Pseudo-runes for the special elements of a pattern.
const (
	anyText      rune = -1 - iota // *
	oneCharacter                  // ?
	variableRef                   // ${key}, the next entry of pattern.vars
)

// pattern is text with wildcards and variables.
type pattern struct {
	runes []rune
	vars  []placeholder
	fold  bool // match case-insensitively
}

// placeholder is a variable, with the default that applies if the request has no value for it.
type placeholder struct {
	key, fallback string
	optional      bool
}

// presence says whether a request has a value for a key.
type presence int

const (
	absent presence = iota
	present
	unknown
)

// variables is the request against which a pattern is matched.
type variables interface {
	// variable returns the value of a key.
	variable(key string) (string, presence)
	// unknownMatches reports whether a pattern with an unknown variable counts as matching.
	unknownMatches() bool
	// charge accounts for steps of matching, and reports whether more are allowed.
	charge(steps int) bool
}

// compile parses a pattern. * and ? are wildcards only if wild is set, and ${…} is a variable only if vars is set.
// Otherwise they are literal text.
func compile(text string, wild, vars bool) pattern {
	p := pattern{}
	for text != "" {
		if name, rest, ok := cutVariable(text); ok && vars {
			p.addVariable(name)
			text = rest
			continue
		}
		r, size := utf8.DecodeRuneInString(text)
		switch {
		case wild && r == '*':
			r = anyText
		case wild && r == '?':
			r = oneCharacter
		}
		p.runes, text = append(p.runes, r), text[size:]
	}
	return p
}

// cutVariable splits text of the form "${name}after". ok is false if text does not begin with a variable.
func cutVariable(text string) (name, after string, ok bool) {
	rest, ok := strings.CutPrefix(text, "${")
	if !ok {
		return "", text, false
	}
	return strings.Cut(rest, "}")
}

// addVariable appends the variable ${name} to the pattern. ${*}, ${?} and ${$} are escapes for those characters. Text
// after a comma is a default value, as in ${aws:username, 'guest'}.
func (p *pattern) addVariable(name string) {
	if name == "*" || name == "?" || name == "$" {
		p.runes = append(p.runes, rune(name[0]))
		return
	}
	key, fallback, optional := strings.Cut(name, ",")
	p.runes = append(p.runes, variableRef)
	p.vars = append(p.vars, placeholder{
		key: normalizeKey(strings.TrimSpace(key)), fallback: strings.Trim(strings.TrimSpace(fallback), "'"), optional: optional,
	})
}

// split cuts the pattern into at most n parts, at the separators outside its variables.
func (p *pattern) split(separator rune, n int) []pattern {
	parts, vars := []pattern{{}}, p.vars
	for _, r := range p.runes {
		if r == separator && len(parts) < n {
			parts = append(parts, pattern{})
			continue
		}
		last := &parts[len(parts)-1]
		if last.runes = append(last.runes, r); r == variableRef {
			last.vars, vars = append(last.vars, vars[0]), vars[1:]
		}
	}
	return parts
}

// match reports whether the pattern matches all of text. A variable without a value matches
// nothing. vars is nil while a policy is being parsed.
func (p *pattern) match(text string, vars variables) bool {
	if vars != nil && !vars.charge(len(text)) {
		return false
	}
	got := []rune(text)
	if p.fold {
		got = toLower(got)
	}
	return p.matchRunes(got, vars)
}

// matchRunes is like match, for text that is already in lower case if the pattern ignores case.
func (p *pattern) matchRunes(text []rune, vars variables) bool {
	runes, state := p.expand(vars)
	if state == unknown {
		return vars.unknownMatches()
	} else if state == absent || vars != nil && !vars.charge(1) {
		return false
	}
	matched, steps := glob(runes, text)
	return (vars == nil || vars.charge(steps)) && matched
}

// matchesAnyWith reports whether the pattern matches some text that begins with prefix.
func (p *pattern) matchesAnyWith(prefix []rune, vars variables) bool {
	runes, state := p.expand(vars)
	if state == unknown {
		return vars.unknownMatches()
	} else if state == absent || !vars.charge(len(prefix)) {
		return false
	}
	for i, r := range prefix {
		// At the first difference, only a * in the pattern can absorb the rest of the prefix.
		if i == len(runes) || runes[i] != r && runes[i] != oneCharacter {
			return i < len(runes) && runes[i] == anyText
		}
	}
	return true
}

// expand returns the runes of the pattern with each variable replaced by its value. A * or ? in a value is literal. If
// a variable is unknown, or is absent and has no default, expand returns nil and that state.
func (p *pattern) expand(vars variables) ([]rune, presence) {
	if len(p.vars) == 0 {
		return p.runes, present
	}
	var out []rune
	next := 0
	for _, r := range p.runes {
		if r != variableRef {
			out = append(out, r)
			continue
		}
		v := p.vars[next]
		next++
		value, state := vars.variable(v.key)
		if state == absent && v.optional {
			value = v.fallback
		} else if state != present {
			return nil, state
		}
		piece := []rune(value)
		if p.fold {
			piece = toLower(piece)
		}
		out = append(out, piece...)
	}
	return out, present
}

// toLower converts text to lower case in place, and returns it. It leaves the negative pseudo-runes of a pattern alone.
func toLower(text []rune) []rune {
	for i, r := range text {
		if r >= 0 {
			text[i] = unicode.ToLower(r)
		}
	}
	return text
}

// glob reports whether a pattern, whose variables have been expanded, matches all of text, and how many steps that
// took. It backtracks only to the last *, so the steps are at most proportional to the product of both lengths.
func glob(pattern, text []rune) (matched bool, steps int) {
	star, from := -1, 0 // index after the last *, and the end of the text that it has consumed
	i, j := 0, 0
	for ; j < len(text); steps++ {
		switch {
		case i < len(pattern) && pattern[i] == anyText:
			i++
			star, from = i, j
		case i < len(pattern) && (pattern[i] == oneCharacter || pattern[i] == text[j]):
			i++
			j++
		case star >= 0:
			from++
			i, j = star, from
		default:
			return false, steps
		}
	}
	for i < len(pattern) && pattern[i] == anyText {
		i++
	}
	return i == len(pattern), steps + i
}
