// Package docs extracts the commands and paths that the documentation shows, so that tests can
// verify that they exist.
package docs

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
)

// Code is a piece of code on a page: a line of a code block, or an inline span.
type Code struct {
	Page string // relative to the module
	Line int
	Text string
	Span bool
}

// At returns the location and text of the code, for messages.
func (c Code) At() string { return fmt.Sprintf("%s:%d: %s", c.Page, c.Line, strings.TrimSpace(c.Text)) }

// Pages lists the documentation pages under root.
func Pages(root string) ([]string, error) {
	pages := []string{filepath.Join(root, "README.md"), filepath.Join(root, "TESTING.md"), filepath.Join(root, "ci", "README.md")}
	err := filepath.WalkDir(filepath.Join(root, "docs"), func(path string, _ fs.DirEntry, err error) error {
		if filepath.Ext(path) == ".md" {
			pages = append(pages, path)
		}
		return err
	})
	return pages, err
}

// Read returns the code on all pages under root.
func Read(root string) ([]Code, error) {
	pages, err := Pages(root)
	if err != nil {
		return nil, err
	}
	var all []Code
	for _, page := range pages {
		text, err := os.ReadFile(page)
		if err != nil {
			return nil, err
		}
		name, err := filepath.Rel(root, page)
		if err != nil {
			return nil, err
		}
		all = append(all, extractCode(filepath.ToSlash(name), string(text))...)
	}
	return all, nil
}

var span = regexp.MustCompile("`([^`]+)`")

func extractCode(page, text string) (out []Code) {
	fenced, console := false, false
	for i, line := range strings.Split(text, "\n") {
		switch {
		case strings.HasPrefix(line, "```"):
			fenced, console = !fenced, line == "```console"
		case console && !strings.HasPrefix(line, "$ "): // the output of a command
		case fenced || strings.HasPrefix(line, "    "):
			out = append(out, Code{page, i + 1, line, false})
		default:
			for _, m := range span.FindAllStringSubmatch(line, -1) {
				out = append(out, Code{page, i + 1, m[1], true})
			}
		}
	}
	return out
}

// Calls returns the arguments of each invocation of program in the code: the words after its
// name, which may include a directory, up to the end of the command.
func (c Code) Calls(program string) (calls [][]string) {
	var call []string
	in := false
	end := func() {
		if in {
			calls = append(calls, call)
		}
		in, call = false, nil
	}
	for _, w := range words(c.Text) {
		switch {
		case w == "|" || w == "&&" || w == ";" || w == "&" || strings.HasPrefix(w, ">"):
			end()
		case strings.HasPrefix(w, "#"):
			end()
			return calls
		case in:
			call = append(call, w)
		case w == program || strings.HasSuffix(w, "/"+program) && !strings.HasPrefix(w, "cmd/"):
			in = true
		}
	}
	end()
	return calls
}

// words splits a line like a shell, supporting only the syntax that the pages use.
func words(line string) (out []string) {
	var w strings.Builder
	quote, inWord := rune(0), false
	flush := func() {
		if inWord {
			out = append(out, w.String())
		}
		w.Reset()
		inWord = false
	}
	for _, r := range line {
		switch {
		case quote != 0 && r == quote:
			quote = 0
		case quote == 0 && (r == '\'' || r == '"'):
			quote, inWord = r, true
		case quote == 0 && (r == ' ' || r == '\t'):
			flush()
		default:
			inWord = true
			w.WriteRune(r)
		}
	}
	flush()
	return out
}
