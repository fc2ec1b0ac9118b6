package mutate

import (
	"cmp"
	"errors"
	"fmt"
	"go/ast"
	"go/token"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// toggleName is the import name of package toggle in rewritten files, which none of their
// identifiers shadows.
const toggleName = "apusToggle"

// togglePath is the import path of package toggle.
const togglePath = "apus/sim/mutate/toggle"

// Rewritten is a source file with mutants that can be enabled at run time.
type Rewritten struct {
	Name string // of the original, relative to the module
	Text string
}

// edit replaces width bytes at an offset in a file with text.
type edit struct {
	mutant    uint32 // the number of the last mutant that was added
	at, width int
	text      string
	// closes is true if the edit closes a wrapper that opens at the offset other. Otherwise it
	// opens one that closes there.
	closes bool
	other  int
	nth    int // index among the edits of the file
}

// wrap puts text around a node. Of two wrappers around the same node, the first is the outer
// one.
func (f *finder) wrap(n ast.Node, before, after string) {
	from, to := f.offset(n.Pos()), f.offset(n.End())
	f.edits = append(f.edits,
		edit{mutant: f.number, at: from, text: before, other: to},
		edit{mutant: f.number, at: to, text: after, closes: true, other: from, nth: len(f.edits)})
}

// replace replaces a token.
func (f *finder) replace(at token.Pos, word, by string) {
	f.edits = append(f.edits, edit{mutant: f.number, at: f.offset(at), width: len(word), text: by})
}

// rewrite returns the text of the file with all edits applied. At the same offset, closing
// edits come before opening ones, and inner wrappers are closed first and opened last.
func (f *finder) rewrite() string {
	edits := slices.Clone(f.edits)
	slices.SortStableFunc(edits, func(a, b edit) int {
		switch {
		case a.at != b.at:
			return cmp.Compare(a.at, b.at)
		case a.closes && b.closes:
			return cmp.Or(cmp.Compare(b.other, a.other), cmp.Compare(b.nth, a.nth))
		case a.closes:
			return -1
		case b.closes:
			return 1
		}
		return cmp.Compare(b.other, a.other)
	})
	var out strings.Builder
	done := f.offset(f.file.tree.Name.End())
	fmt.Fprintf(&out, "%s; import %s %q", f.file.text[:done], toggleName, togglePath)
	for _, e := range edits {
		out.WriteString(f.file.text[done:e.at] + e.text)
		done = e.at + e.width
	}
	out.WriteString(f.file.text[done:])
	return out.String()
}

// Write writes the rewritten files below dir, and returns a map from each original file to its
// replacement.
func (s *Source) Write(dir string, files []Rewritten) (map[string]string, error) {
	replace := map[string]string{}
	for _, f := range files {
		to := filepath.Join(dir, strings.ReplaceAll(f.Name, "/", "_"))
		if err := errors.Join(os.MkdirAll(dir, 0o755), os.WriteFile(to, []byte(f.Text), 0o644)); err != nil {
			return nil, err
		}
		replace[filepath.Join(s.module, f.Name)] = to
	}
	return replace, nil
}
