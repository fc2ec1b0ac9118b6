package mutate

import (
	"go/ast"
	"go/token"
	"go/types"
	"slices"
	"strings"
)

// Mutants returns every possible mutant of the source, and the rewritten files that contain
// them all.
func (s *Source) Mutants() ([]*Mutant, []Rewritten) {
	return s.find(func(uint32) bool { return true })
}

// Rewrite returns the rewritten files that contain only some of the mutants. A binary with all of them
// takes about 40 % longer for a simulation.
func (s *Source) Rewrite(selected []*Mutant) []Rewritten {
	numbers := map[uint32]bool{}
	for _, m := range selected {
		numbers[m.Number] = true
	}
	_, files := s.find(func(number uint32) bool { return numbers[number] })
	return files
}

// find returns every possible mutant, and the rewritten files that contain those whose number is wanted.
func (s *Source) find(wanted func(number uint32) bool) ([]*Mutant, []Rewritten) {
	var all []*Mutant
	var files []Rewritten
	for _, p := range s.packages {
		seen := map[string]int{}
		for _, f := range p.files {
			found := &finder{fset: s.fset, info: &p.info, file: f, number: uint32(len(all)), leading: map[*ast.BinaryExpr]bool{}}
			for _, d := range f.tree.Decls {
				if fn, ok := d.(*ast.FuncDecl); ok && fn.Body != nil {
					found.function = funcName(fn)
					ast.Inspect(fn.Body, found.visit)
				}
			}
			for _, m := range found.mutants {
				m.Package = p.path
				key := strings.Join([]string{m.Function, m.Slip, m.Was, m.Now}, "\x00")
				m.identify(seen[key])
				seen[key]++
			}
			all = append(all, found.mutants...)
			if found.edits = slices.DeleteFunc(found.edits, func(e edit) bool { return !wanted(e.mutant) }); len(found.edits) > 0 {
				files = append(files, Rewritten{f.name, found.rewrite()})
			}
		}
	}
	return all, files
}

// funcName returns the name of a function, with the receiver type for a method.
func funcName(fn *ast.FuncDecl) string {
	if fn.Recv == nil {
		return fn.Name.Name
	}
	t := fn.Recv.List[0].Type
	if star, ok := t.(*ast.StarExpr); ok {
		t = star.X
	}
	if generic, ok := t.(*ast.IndexExpr); ok {
		t = generic.X
	}
	return types.ExprString(t) + "." + fn.Name.Name
}

// finder collects the mutants of one file.
type finder struct {
	fset     *token.FileSet
	info     *types.Info
	file     file
	function string
	number   uint32 // of the last mutant
	mutants  []*Mutant
	edits    []edit
	// leading holds the left operands of longer chains of && or of ||.
	leading map[*ast.BinaryExpr]bool
}

// visit generates every kind of mutation that applies to a node.
func (f *finder) visit(n ast.Node) bool {
	switch n := n.(type) {
	case *ast.BlockStmt:
		f.dropStatements(n.List)
	case *ast.CommClause:
		f.dropStatements(n.Body)
	case *ast.CaseClause:
		f.dropStatements(n.Body)
		f.negateAll(n.List) // only boolean expressions are affected
	case *ast.IfStmt:
		if n.Else == nil && f.guardsAssertion(n) {
			return false
		}
		f.negate(n.Cond)
	case *ast.ReturnStmt:
		f.negateAll(n.Results)
	case *ast.BinaryExpr:
		f.binary(n)
	case *ast.SliceExpr:
		f.moveBound(n.Low)
		f.moveBound(n.High)
	case *ast.CallExpr:
		if f.onlyReports(n) {
			return false
		}
		f.swapArguments(n)
	}
	return true
}

// add records a mutant that replaces the text between two positions with now, and returns its
// number.
func (f *finder) add(slip string, from, to token.Pos, now string) uint32 {
	begin, end := f.offset(from), f.offset(to)
	f.number++
	f.mutants = append(f.mutants, &Mutant{
		Number: f.number, File: f.file.name, Line: f.fset.Position(from).Line, Function: f.function,
		Slip: slip, Was: f.file.text[begin:end], Now: now, Diff: diff(f.file.text, begin, end, now),
		from: begin, to: end,
	})
	return f.number
}

func (f *finder) offset(p token.Pos) int { return f.fset.Position(p).Offset }

func (f *finder) text(n ast.Node) string {
	return f.file.text[f.offset(n.Pos()):f.offset(n.End())]
}

// constant reports whether e is a compile-time constant.
func (f *finder) constant(e ast.Expr) bool { return f.info.Types[e].Value != nil }
