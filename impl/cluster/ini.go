package cluster

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"apus/impl/lib/usertext"
)

// ini is a configuration file as lines. Its edits keep comments and order, because the files of an adopted cluster are the operator's.
type ini []string

func parseINI(text string) ini { return strings.Split(strings.TrimRight(text, "\n"), "\n") }

func (f ini) String() string { return strings.TrimLeft(strings.Join(f, "\n"), "\n") + "\n" }

// section returns the range of a section's lines, including its header, or -1.
func (f ini) section(name string) (start, end int) {
	start = slices.IndexFunc(f, func(line string) bool { return strings.HasPrefix(line, "["+name+"]") })
	for end = start + 1; end < len(f) && !strings.HasPrefix(f[end], "["); {
		end++
	}
	return start, end
}

// without removes a section.
func (f ini) without(section string) ini {
	if start, end := f.section(section); start >= 0 {
		return slices.Delete(f, start, end)
	}
	return f
}

// set gives an option a value, or removes it if that is empty. It adds the section if necessary.
func (f ini) set(section, key, value string) ini {
	start, end := f.section(section)
	if start < 0 && value == "" {
		return f
	} else if start < 0 {
		return append(f, "", "["+section+"]", key+" = "+value)
	}
	at := end
	for at > start+1 && strings.TrimSpace(f[at-1]) == "" {
		at--
	}
	for i := start + 1; i < end; i++ {
		if name := strings.IndexAny(f[i], "=:"); name >= 0 && strings.TrimRight(f[i][:name], " \t") == key {
			last := i + 1
			for last < end && strings.IndexAny(f[last], " \t") == 0 && strings.TrimSpace(f[last]) != "" { // a continuation
				last++
			}
			f, at = slices.Delete(f, i, last), i
			break
		}
	}
	if value == "" {
		return f
	}
	return slices.Insert(f, at, key+" = "+value)
}

// checkValue returns an error unless a text stays on its line.
func checkValue(text string) error {
	if !utf8.ValidString(text) || strings.ContainsFunc(text, unicode.IsControl) {
		return fmt.Errorf("%q contains a line break, a control character or invalid UTF-8", text)
	}
	return nil
}

// checkWord returns an error unless a text can be the name of a section or an option. forbidden has the characters that would end it.
func checkWord(text, forbidden string) error {
	if text == "" || checkValue(text) != nil || strings.ContainsAny(text, forbidden) || strings.ContainsAny(text[:1], " #;") {
		return fmt.Errorf("%q is not the name of a section or an option%s", text, usertext.Because(text, `[^\p{Cc}`+regexp.QuoteMeta(forbidden)+`]`))
	}
	return nil
}
