package cover

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"io/fs"
	"maps"
	"path"
	"slices"
	"strings"
)

// groupBy groups blocks by a key, keeping their order.
func groupBy(blocks []*block, key func(*block) string) map[string][]*block {
	groups := map[string][]*block{}
	for _, b := range blocks {
		groups[key(b)] = append(groups[key(b)], b)
	}
	return groups
}

func (b *block) pkg() string { return path.Dir(b.file) }

func (b *block) covered() bool { return b.runs > 0 }

// Summary returns the percentage of covered statements and the number of the others for each
// package, and in the last line for all of them.
func (p *Profile) Summary() string {
	var out strings.Builder
	row := func(name string, blocks []*block) {
		covered, total := 0, 0
		for _, b := range blocks {
			total += b.statements
			if b.covered() {
				covered += b.statements
			}
		}
		fmt.Fprintf(&out, "%5.1f%% %6d of %6d statements, %5d never reached  %s\n", 100*float64(covered)/float64(max(total, 1)), covered, total, total-covered, name)
	}
	all := p.sorted()
	packages := groupBy(all, (*block).pkg)
	for _, name := range slices.Sorted(maps.Keys(packages)) {
		row(name, packages[name])
	}
	row(fmt.Sprintf("total of the %d packages that the simulator links", len(packages)), all)
	return out.String()
}

// Unreached lists, for each file of the source tree, the functions that no run entered and the
// lines of other functions that no run reached. It then lists those of the given packages that
// are not in the profile.
func (p *Profile) Unreached(tree fs.FS, packages []string) (string, error) {
	var out strings.Builder
	all := p.sorted()
	files := groupBy(all, func(b *block) string { return b.file })
	for _, name := range slices.Sorted(maps.Keys(files)) {
		source, err := fs.ReadFile(tree, name)
		if err != nil {
			return "", err
		}
		text, err := unreachedInFile(name, source, files[name])
		if err != nil {
			return "", err
		}
		if text != "" {
			fmt.Fprintf(&out, "%s\n%s\n", name, text)
		}
	}
	out.WriteString("Not measured, because the simulator does not link them or they have no statements:\n")
	linked := groupBy(all, (*block).pkg)
	for _, name := range packages {
		if linked[name] == nil {
			fmt.Fprintf(&out, "  %s\n", name)
		}
	}
	return out.String(), nil
}

// unreachedInFile returns a line for each declaration that has uncovered blocks.
func unreachedInFile(name string, source []byte, blocks []*block) (string, error) {
	files := token.NewFileSet()
	file, err := parser.ParseFile(files, name, source, parser.SkipObjectResolution)
	if err != nil {
		return "", err
	}
	var out strings.Builder
	for _, decl := range file.Decls {
		first, last := files.Position(decl.Pos()).Line, files.Position(decl.End()).Line
		n := 0
		for n < len(blocks) && blocks[n].start.line <= last {
			n++
		}
		switch ranges := uncoveredRanges(blocks[:n]); {
		case ranges == "":
		case slices.ContainsFunc(blocks[:n], (*block).covered):
			fmt.Fprintf(&out, "  %s: never reached: %s\n", declName(decl), ranges)
		default:
			fmt.Fprintf(&out, "  %s: never entered: %s\n", declName(decl), lineRange(first, last))
		}
		blocks = blocks[n:]
	}
	return out.String(), nil
}

// uncoveredRanges formats the lines of the uncovered blocks, and merges consecutive blocks.
func uncoveredRanges(blocks []*block) string {
	var ranges []string
	for i := 0; i < len(blocks); i++ {
		first, last := blocks[i].start.line, 0
		for ; i < len(blocks) && !blocks[i].covered(); i++ {
			last = max(last, blocks[i].end.line)
		}
		if last > 0 {
			ranges = append(ranges, lineRange(first, last))
		}
	}
	return strings.Join(ranges, ", ")
}

func lineRange(first, last int) string {
	if first == last {
		return fmt.Sprint(first)
	}
	return fmt.Sprint(first, "-", last)
}

func declName(decl ast.Decl) string {
	fn, ok := decl.(*ast.FuncDecl)
	switch {
	case !ok:
		return "function literal"
	case fn.Recv == nil:
		return fn.Name.Name
	}
	return strings.TrimPrefix(types.ExprString(fn.Recv.List[0].Type), "*") + "." + fn.Name.Name
}
