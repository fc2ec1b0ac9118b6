package mutant

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// toggleImport is the import that rewritten files get, under a name that none of their
// identifiers shadows.
const toggleImport = `apusToggle "apus/sim/mutate/toggle"`

// Together combines several planted bugs in one program, so that it is compiled only once.
// Each function that a bug changes gets a modified copy, to which it forwards its calls while
// that bug is enabled ([apus/sim/mutate/toggle]). The original code keeps its line numbers.
type Together struct {
	// Numbers maps the name of each bug to the number that enables it. A bug that changes more
	// than function bodies is absent, and needs its own program.
	Numbers map[string]uint32

	module string
	count  uint32                     // of all bugs
	funcs  map[uint32][]*ast.FuncDecl // that each bug changes
	files  map[string]*combinedFile
}

// combinedFile is a source file with the code that planted bugs add to it.
type combinedFile struct {
	*parsedFile
	imports    []string
	forwarders map[*ast.FuncDecl]string
	copies     strings.Builder
}

// Join combines those planted bugs of a module that can share a program.
func Join(module string, mutants []Mutant) (*Together, error) {
	t := &Together{Numbers: map[string]uint32{}, module: module, files: map[string]*combinedFile{}}
	t.count, t.funcs = uint32(len(mutants)), map[uint32][]*ast.FuncDecl{}
	for i, m := range mutants {
		if err := t.add(m, uint32(i+1)); err != nil {
			return nil, err
		}
	}
	return t, nil
}

func (t *Together) add(m Mutant, number uint32) error {
	texts, err := m.apply(t.module)
	if err != nil {
		return err
	}
	changed := map[*combinedFile]*parsedFile{}
	for name, text := range texts {
		file, err := t.file(name)
		if err != nil {
			return err
		}
		if changed[file], err = parse(name, text); err != nil {
			return fmt.Errorf("planted bug %s: %w", m.Name, err)
		}
		if !file.canCombine(changed[file]) {
			return nil
		}
	}
	for file, with := range changed {
		t.funcs[number] = append(t.funcs[number], file.add(with, number, t.Marker(number))...)
	}
	t.Numbers[m.Name] = number
	return nil
}

// Marker returns the number that the program records as reached when it is about to execute a
// statement that an enabled bug has changed. It is at most twice the number of bugs.
func (t *Together) Marker(number uint32) uint32 { return t.count + number }

// Conflict reports whether two bugs change the same function. If both are enabled, only one acts.
func (t *Together) Conflict(a, b uint32) bool {
	return slices.ContainsFunc(t.funcs[a], func(f *ast.FuncDecl) bool { return slices.Contains(t.funcs[b], f) })
}

func (t *Together) file(name string) (*combinedFile, error) {
	if t.files[name] == nil {
		text, err := os.ReadFile(filepath.Join(t.module, name))
		if err != nil {
			return nil, err
		}
		original, err := parse(name, string(text))
		if err != nil {
			return nil, err
		}
		t.files[name] = &combinedFile{parsedFile: original, forwarders: map[*ast.FuncDecl]string{}}
	}
	return t.files[name], nil
}

// Write writes the modified files below dir, and returns a map from each original file to its
// replacement.
func (t *Together) Write(dir string) (map[string]string, error) {
	texts := map[string]string{}
	for name, file := range t.files {
		if len(file.forwarders) > 0 {
			texts[name] = file.String()
		}
	}
	return write(t.module, dir, texts)
}

// canCombine reports whether all differences in changed can be expressed as copies of
// functions.
func (j *combinedFile) canCombine(changed *parsedFile) bool {
	if !isSubset(j.parsedFile.imports, changed.imports) && !isSubset(changed.imports, j.parsedFile.imports) {
		return false // an import name might refer to a different package
	}
	return slices.EqualFunc(j.decls, changed.decls, func(was, now ast.Decl) bool {
		if j.source(was) == changed.source(now) {
			return true
		}
		a, ok := was.(*ast.FuncDecl)
		b, also := now.(*ast.FuncDecl)
		return ok && also && j.signature(a) == changed.signature(b) && canForward(a) && canForward(b)
	})
}

func isSubset(some, all []string) bool {
	return !slices.ContainsFunc(some, func(s string) bool { return !slices.Contains(all, s) })
}

// canForward reports whether f behaves the same when it is called through a forwarding
// function. A function that calls recover does not, because recover works only directly in a
// deferred function.
func canForward(f *ast.FuncDecl) bool {
	if f.Body == nil || f.Recv == nil && f.Name.Name == "init" || f.Recv != nil && len(f.Recv.List[0].Names) == 0 {
		return false
	}
	can := true
	ast.Inspect(f.Body, func(n ast.Node) bool {
		if name, ok := n.(*ast.Ident); ok && name.Name == "recover" {
			can = false
		}
		_, deeper := n.(*ast.FuncLit)
		return !deeper
	})
	return can
}

// add adds a copy of each function that differs in changed, which canCombine must have
// accepted. It returns the originals.
func (j *combinedFile) add(changed *parsedFile, number, marker uint32) (funcs []*ast.FuncDecl) {
	for i, was := range j.decls {
		if j.source(was) == changed.source(changed.decls[i]) {
			continue
		}
		f, now := was.(*ast.FuncDecl), changed.decls[i].(*ast.FuncDecl)
		suffix := fmt.Sprint("_mutant", number)
		at := changed.firstChange(now.Body, j.source(f.Body))
		fmt.Fprintf(&j.copies, "\n//line :%d:1\n%s%s%sapusToggle.On(%d);%s\n", changed.file.Line(now.Pos()),
			changed.between(now.Pos(), now.Name.End()), suffix, changed.between(now.Name.End(), at), marker, changed.between(at, now.End()))
		funcs = append(funcs, f)
		call := j.call(f, f.Name.Name+suffix)
		if f.Type.Results.NumFields() == 0 {
			call += "; return"
		} else {
			call = "return " + call
		}
		j.forwarders[f] += fmt.Sprintf("if apusToggle.On(%d) { %s };", number, call)
	}
	for _, spec := range changed.imports {
		if !slices.Contains(j.parsedFile.imports, spec) && !slices.Contains(j.imports, spec) {
			j.imports = append(j.imports, spec)
		}
	}
	return funcs
}

// firstChange returns the start of the innermost statement in which a body first differs from
// the text that it had.
func (p *parsedFile) firstChange(body *ast.BlockStmt, was string) token.Pos {
	now, same := p.source(body), 0
	for same < min(len(now), len(was)) && now[same] == was[same] {
		same++
	}
	change, start := body.Pos()+token.Pos(same), body.Lbrace+1
	ast.Inspect(body, func(n ast.Node) bool {
		var list []ast.Stmt
		switch n := n.(type) {
		case *ast.BlockStmt:
			list = n.List
		case *ast.CaseClause:
			list = n.Body
		case *ast.CommClause:
			list = n.Body
		}
		for _, s := range list {
			_, isCase := s.(*ast.CaseClause)
			_, isComm := s.(*ast.CommClause)
			if !isCase && !isComm && s.Pos() <= change && change <= s.End() {
				start = s.Pos()
			}
		}
		return true
	})
	return start
}

// call returns the source of a call to name with f's own receiver and arguments.
func (j *combinedFile) call(f *ast.FuncDecl, name string) string {
	if f.Recv != nil {
		name = f.Recv.List[0].Names[0].Name + "." + name
	}
	if f.Type.TypeParams != nil {
		name += "[" + j.arguments(f.Type.TypeParams) + "]"
	}
	return name + "(" + j.arguments(f.Type.Params) + ")"
}

func (j *combinedFile) arguments(list *ast.FieldList) string {
	var all []string
	for _, field := range list.List {
		typ, dots := j.source(field.Type), ""
		if more, ok := field.Type.(*ast.Ellipsis); ok {
			typ, dots = "[]"+j.source(more.Elt), "..."
		}
		unused := "*new(" + typ + ")" + dots
		if field.Names == nil {
			all = append(all, unused)
		}
		for _, name := range field.Names {
			if name.Name == "_" {
				all = append(all, unused)
			} else {
				all = append(all, name.Name+dots)
			}
		}
	}
	return strings.Join(all, ", ")
}

// String returns the source of the file with all additions.
func (j *combinedFile) String() string {
	var out strings.Builder
	done := j.tree.Name.End()
	fmt.Fprintf(&out, "%s; import (%s)", j.between(j.tree.FileStart, done), strings.Join(append(j.imports, toggleImport), "; "))
	for _, f := range slices.SortedFunc(maps.Keys(j.forwarders), func(a, b *ast.FuncDecl) int { return int(a.Pos() - b.Pos()) }) {
		out.WriteString(j.between(done, f.Body.Lbrace+1) + j.forwarders[f])
		done = f.Body.Lbrace + 1
	}
	return out.String() + j.between(done, j.tree.FileEnd) + j.copies.String()
}

// parsedFile is a parsed Go file.
type parsedFile struct {
	text    string
	file    *token.File
	tree    *ast.File
	imports []string
	decls   []ast.Decl // all declarations except imports
}

func parse(name, text string) (*parsedFile, error) {
	fset := token.NewFileSet()
	tree, err := parser.ParseFile(fset, name, text, parser.SkipObjectResolution)
	if err != nil {
		return nil, err
	}
	p := &parsedFile{text: text, file: fset.File(tree.Pos()), tree: tree}
	for _, spec := range tree.Imports {
		p.imports = append(p.imports, p.source(spec))
	}
	p.decls = slices.DeleteFunc(slices.Clone(tree.Decls), func(d ast.Decl) bool {
		group, ok := d.(*ast.GenDecl)
		return ok && group.Tok == token.IMPORT
	})
	return p, nil
}

func (p *parsedFile) between(from, to token.Pos) string {
	return p.text[p.file.Offset(from):p.file.Offset(to)]
}

func (p *parsedFile) source(n ast.Node) string { return p.between(n.Pos(), n.End()) }

func (p *parsedFile) signature(f *ast.FuncDecl) string { return p.between(f.Pos(), f.Type.End()) }
