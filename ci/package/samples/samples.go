// Package samples renders the sample configuration files. conf/ lists the options of each file
// with their built-in values, and explain.txt describes each option once for all files. The options
// and the pipeline of a new store come from package defaults.
package samples

import (
	"cmp"
	"embed"
	"fmt"
	"io/fs"
	"regexp"
	"slices"
	"strings"

	"apus/impl/config/defaults"
)

//go:embed conf explain.txt
var files embed.FS

// width is the maximum line length of a description.
const width = 95

const preface = `Options that are commented out show their default or an example. An empty value means that the option
is unset or that its description gives the default. Options in [DEFAULT] apply to every section of the file.`

// Names lists the sample files, which are named as in /etc/swift.
func Names() ([]string, error) {
	entries, err := fs.ReadDir(files, "conf")
	if err != nil {
		return nil, err
	}
	var names []string
	for _, e := range entries {
		names = append(names, e.Name())
	}
	return names, nil
}

// Line is an option or a section heading in a sample.
type Line struct {
	Section, Option, Value string
	Commented              bool // commented out
}

var (
	section = regexp.MustCompile(`^(# )?\[([^\]]+)\]$`)
	option  = regexp.MustCompile(`^(# )?([A-Za-z0-9_]+) =(?: (.*))?$`)
)

// Parse parses a line of the section named in. It returns false if the line is neither an
// option nor a heading.
func Parse(text, in string) (Line, bool) {
	if m := section.FindStringSubmatch(text); m != nil {
		return Line{Section: m[2], Commented: m[1] != ""}, true
	}
	if m := option.FindStringSubmatch(text); m != nil {
		return Line{Section: in, Option: m[2], Value: m[3], Commented: m[1] != ""}, true
	}
	return Line{}, false
}

// Render returns a sample file with each option's description above its first occurrence.
func Render(name string) (string, error) {
	text, err := files.ReadFile("conf/" + name)
	if err != nil {
		return "", err
	}
	explained, err := explanations()
	if err != nil {
		return "", err
	}
	var b strings.Builder
	comment(&b, preface)
	b.WriteByte('\n')
	in, described := "", []string{}
	for text := range strings.Lines(string(text)) {
		text = strings.TrimSuffix(text, "\n")
		l, ok := Parse(text, in)
		if !ok && text != "" {
			return "", fmt.Errorf("%s: %q is neither section nor option", name, text)
		}
		in, text = l.Section, withDefaults(name, l, text)
		description := explained[in+"/"+l.Option]
		if description == "" {
			description = explained[l.Option]
		}
		if ok && l.Option != "" {
			if description == "" {
				return "", fmt.Errorf("%s: explain.txt has no description of %s", name, l.Option)
			}
			if !slices.Contains(described, l.Option+description) {
				described = append(described, l.Option+description)
				comment(&b, description)
			}
		}
		b.WriteString(text + "\n")
	}
	return b.String(), nil
}

// withDefaults returns the text of a line of a file as a new store has it.
func withDefaults(file string, l Line, text string) string {
	if file == "proxy-server.conf" && l.Option == "pipeline" {
		needsSecret := func(filter string) bool { return filter == "iam" }
		return "pipeline = " + strings.Join(slices.DeleteFunc(defaults.Pipeline(), needsSecret), " ") + " proxy-server"
	}
	for _, o := range defaults.For("").In(l.Section) {
		if o.Name == l.Option {
			return o.Line()
		}
	}
	return text
}

// explainReplacedValues adds the built-in value to the description of each option that withDefaults sets.
func explainReplacedValues(descriptions map[string]string) error {
	names, err := Names()
	if err != nil {
		return err
	}
	for _, name := range names {
		content, err := files.ReadFile("conf/" + name)
		if err != nil {
			return err
		}
		in := ""
		for text := range strings.SplitSeq(string(content), "\n") {
			l, ok := Parse(text, in)
			if !ok {
				continue
			}
			in = l.Section
			isReplaced := l.Commented && withDefaults(name, l, text) != text
			if key := in + "/" + l.Option; isReplaced && l.Value != "" {
				note := " The files of a new store set the value shown. If your file lacks the option, apus uses " + l.Value + "."
				descriptions[key] = cmp.Or(descriptions[key], descriptions[l.Option]) + note
			}
		}
	}
	return nil
}

// explanations returns the descriptions of the options, by "name" or "section/name".
func explanations() (map[string]string, error) {
	text, err := files.ReadFile("explain.txt")
	if err != nil {
		return nil, err
	}
	all := map[string]string{}
	for line := range strings.Lines(string(text)) {
		line = strings.TrimSpace(line)
		if line == "" || strings.HasPrefix(line, "#") {
			continue
		}
		name, why, ok := strings.Cut(line, ": ")
		if !ok || all[name] != "" {
			return nil, fmt.Errorf("explain.txt: %q is malformed or a duplicate", line)
		}
		all[name] = why
	}
	return all, explainReplacedValues(all)
}

// comment writes text as wrapped comment lines.
func comment(b *strings.Builder, text string) {
	line := "#"
	for word := range strings.FieldsSeq(text) {
		if len(line)+1+len(word) > width {
			b.WriteString(line + "\n")
			line = "#"
		}
		line += " " + word
	}
	b.WriteString(line + "\n")
}
