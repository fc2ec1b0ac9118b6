package mutate

import (
	"fmt"
	"go/ast"
	"go/token"
	"go/types"
	"strings"
)

// The kinds of mutation. The strings are part of each mutant's ID.
const (
	kindNegated   = "condition negated"
	kindUnchecked = "error check removed"
	kindDropped   = "statement removed"
	kindOffByOne  = "off by one"
	kindLogic     = "&& and || swapped"
	kindSwapped   = "arguments swapped"
)

// reportingOnly lists the functions and packages that only log or report. No check here
// verifies their output, so mutating calls to them proves nothing.
var reportingOnly = map[string]bool{
	"log/slog": true, "apus/impl/event": true, "apus/impl/telemetry/logs": true, "apus/impl/telemetry/recon": true,
	"apus/impl/rare": true, "apus/impl/container/reconciler.count": true,
	"apus/impl/swift.E": true, // builds the text of an error
	assertPath:          true, // a mutated assertion would detect itself
}

const assertPath = "apus/impl/assert"

// guardsAssertion reports whether an if statement handles the error of an assertion, or encloses expensive assertions.
func (f *finder) guardsAssertion(s *ast.IfStmt) bool {
	if init, ok := s.Init.(*ast.AssignStmt); ok {
		call, ok := init.Rhs[0].(*ast.CallExpr)
		return ok && f.calls(call, assertPath, "Check")
	}
	call, ok := s.Cond.(*ast.CallExpr)
	return ok && f.calls(call, assertPath, "Thorough")
}

// dropStatements generates mutants that each omit one statement.
func (f *finder) dropStatements(list []ast.Stmt) {
	for _, s := range list {
		if !f.droppable(s) {
			continue
		}
		n := f.add(kindDropped, s.Pos(), s.End(), "")
		f.wrap(s, fmt.Sprintf("if !%s.On(%d) { ", toggleName, n), " }")
	}
}

// droppable reports whether the function still compiles without a statement, and behaves
// differently.
func (f *finder) droppable(s ast.Stmt) bool {
	switch s := s.(type) {
	case *ast.ExprStmt:
		call, ok := s.X.(*ast.CallExpr)
		return ok && !f.calls(call, "", "panic") && !f.onlyReports(call)
	case *ast.DeferStmt:
		return !f.onlyReports(s.Call)
	case *ast.AssignStmt:
		for _, left := range s.Lhs {
			if id, ok := left.(*ast.Ident); !ok || id.Name != "_" {
				return s.Tok != token.DEFINE
			}
		}
	case *ast.IncDecStmt, *ast.SendStmt, *ast.GoStmt:
		return true
	}
	return false
}

// callee returns the called function, if it has a name.
func (f *finder) callee(call *ast.CallExpr) types.Object {
	switch fun := ast.Unparen(call.Fun).(type) {
	case *ast.Ident:
		return f.info.Uses[fun]
	case *ast.SelectorExpr:
		return f.info.Uses[fun.Sel]
	}
	return nil
}

func (f *finder) calls(call *ast.CallExpr, pkg, name string) bool {
	o := f.callee(call)
	return o != nil && o.Name() == name && (o.Pkg() == nil) == (pkg == "") && (pkg == "" || o.Pkg().Path() == pkg)
}

// onlyReports reports whether a call only logs or reports something.
func (f *finder) onlyReports(call *ast.CallExpr) bool {
	o := f.callee(call)
	return o != nil && o.Pkg() != nil && (reportingOnly[o.Pkg().Path()] || reportingOnly[o.Pkg().Path()+"."+o.Name()])
}

func (f *finder) negateAll(list []ast.Expr) {
	for _, e := range list {
		f.negate(e)
	}
}

// negate negates each operand of a condition separately, which is a subtler mistake than
// negating all of it. An error check is omitted instead, because its negation would fail
// everywhere.
func (f *finder) negate(cond ast.Expr) {
	cond = ast.Unparen(cond)
	if b, ok := cond.(*ast.BinaryExpr); ok && (b.Op == token.LAND || b.Op == token.LOR) {
		f.negate(b.X)
		f.negate(b.Y)
		return
	}
	if t, ok := f.info.TypeOf(cond).(*types.Basic); !ok || t.Info()&types.IsBoolean == 0 || !f.info.Types[cond].IsValue() || f.constant(cond) {
		return
	}
	if f.checksError(cond) {
		n := f.add(kindUnchecked, cond.Pos(), cond.End(), "false")
		f.wrap(cond, "((", fmt.Sprintf(") && !%s.On(%d))", toggleName, n))
		return
	}
	n := f.add(kindNegated, cond.Pos(), cond.End(), f.negation(cond))
	f.wrap(cond, "((", fmt.Sprintf(") != %s.On(%d))", toggleName, n))
}

// checksError reports whether a condition is err != nil.
func (f *finder) checksError(cond ast.Expr) bool {
	b, ok := cond.(*ast.BinaryExpr)
	return ok && b.Op == token.NEQ && f.info.Types[b.Y].IsNil() &&
		types.Identical(f.info.TypeOf(b.X), types.Universe.Lookup("error").Type())
}

// opposite maps each comparison operator to its negation.
var opposite = map[token.Token]token.Token{
	token.EQL: token.NEQ, token.NEQ: token.EQL,
	token.LSS: token.GEQ, token.GEQ: token.LSS,
	token.GTR: token.LEQ, token.LEQ: token.GTR,
}

// negation returns the text of the negated condition.
func (f *finder) negation(cond ast.Expr) string {
	switch e := cond.(type) {
	case *ast.UnaryExpr:
		return f.text(e.X)
	case *ast.BinaryExpr:
		return f.operator(e, opposite[e.Op])
	}
	return "!" + f.text(cond)
}

// operator returns the text of e with its operator replaced by op.
func (f *finder) operator(e *ast.BinaryExpr, op token.Token) string {
	text, at := f.text(e), f.offset(e.OpPos)-f.offset(e.Pos())
	return text[:at] + op.String() + text[at+len(e.Op.String()):]
}

// boundaryVariants maps a comparison to the one that differs only for equal operands, and to
// the function of package toggle that implements both.
var boundaryVariants = map[token.Token]struct {
	op       token.Token
	function string
}{
	token.LSS: {token.LEQ, "Less"}, token.LEQ: {token.LSS, "LessEqual"},
	token.GTR: {token.GEQ, "Greater"}, token.GEQ: {token.GTR, "GreaterEqual"},
}

// binary mutates an operator, or a number that is added or subtracted.
func (f *finder) binary(e *ast.BinaryExpr) {
	if f.constant(e) {
		return
	}
	switch e.Op {
	case token.LAND, token.LOR:
		f.swapLogic(e)
	case token.ADD, token.SUB:
		f.moveNumber(e.Y)
	default:
		if other, ok := boundaryVariants[e.Op]; ok {
			n := f.add(kindOffByOne, e.Pos(), e.End(), f.operator(e, other.op))
			f.wrap(e, fmt.Sprintf("%s.%s(%d, ", toggleName, other.function, n), ")")
			f.replace(e.OpPos, e.Op.String(), ",")
		}
	}
}

// swapLogic swaps && and || using De Morgan's law: a || b is !(!a && !b). Short-circuit
// evaluation is preserved.
func (f *finder) swapLogic(e *ast.BinaryExpr) {
	if _, ok := f.info.TypeOf(e).(*types.Basic); !ok {
		return
	}
	other := token.LAND
	if e.Op == other {
		other = token.LOR
	}
	n := f.add(kindLogic, e.Pos(), e.End(), f.swappedLogicText(e, other))
	on := fmt.Sprintf(") != %s.On(%d)", toggleName, n)
	f.wrap(e, "((", on+")")
	f.wrap(e.X, "(", on)
	f.wrap(e.Y, "(", on)
}

// swappedLogicText returns the text of e with && and || swapped, adding the parentheses that
// their precedence requires.
func (f *finder) swappedLogicText(e *ast.BinaryExpr, op token.Token) string {
	if left, ok := e.X.(*ast.BinaryExpr); ok && left.Op == e.Op {
		f.leading[left] = true
		if op == token.LAND {
			begin := f.offset(left.End()) - f.offset(e.Pos())
			return "(" + f.text(left) + ")" + f.operator(e, op)[begin:]
		}
	}
	if f.leading[e] && op == token.LOR {
		return "(" + f.operator(e, op) + ")"
	}
	return f.operator(e, op)
}

// moveBound increments a slice bound.
func (f *finder) moveBound(e ast.Expr) {
	if e == nil {
		return
	}
	n := f.add(kindOffByOne, e.Pos(), e.End(), f.text(e)+" + 1")
	f.wrap(e, fmt.Sprintf("%s.Next(%d, ", toggleName, n), ")")
}

// moveNumber increments a literal that is added or subtracted.
func (f *finder) moveNumber(e ast.Expr) {
	lit, ok := e.(*ast.BasicLit)
	if !ok || lit.Kind != token.INT {
		return
	}
	t, ok := f.info.TypeOf(e).(*types.Basic)
	if !ok || t.Info()&types.IsInteger == 0 {
		return
	}
	n := f.add(kindOffByOne, e.Pos(), e.End(), "("+lit.Value+" + 1)")
	f.wrap(e, fmt.Sprintf("%s.Next[%s](%d, ", toggleName, t.Name(), n), ")")
}

// swapArguments swaps adjacent arguments of the same type. It considers only arguments that
// can be evaluated twice, so that side effects are not duplicated.
func (f *finder) swapArguments(call *ast.CallExpr) {
	signature, ok := f.info.TypeOf(call.Fun).(*types.Signature)
	if !ok || f.info.Types[call.Fun].IsBuiltin() || signature.Variadic() || signature.Params().Len() != len(call.Args) {
		return // the order does not matter to min and max
	}
	for i := range len(call.Args) - 1 {
		a, b := call.Args[i], call.Args[i+1]
		parameter := signature.Params().At(i).Type()
		if !types.Identical(parameter, signature.Params().At(i+1).Type()) || !f.swappable(a, b, parameter) {
			continue
		}
		from, to := f.text(a), f.text(b)
		between := f.file.text[f.offset(a.End()):f.offset(b.Pos())]
		n := f.add(kindSwapped, a.Pos(), b.End(), to+between+from)
		f.wrap(a, fmt.Sprintf("%s.Choose(%d, ", toggleName, n), ", "+to+")")
		f.wrap(b, fmt.Sprintf("%s.Choose(%d, ", toggleName, n), ", "+from+")")
	}
}

func (f *finder) swappable(a, b ast.Expr, parameter types.Type) bool {
	if !simple(a) || !simple(b) || f.text(a) == f.text(b) || !types.Identical(f.info.TypeOf(a), f.info.TypeOf(b)) {
		return false
	}
	if f.constant(a) && f.constant(b) { // otherwise the non-constant argument determines the type
		basic, ok := parameter.(*types.Basic)
		return ok && types.Identical(basic, types.Default(basic)) && (basic.Kind() == types.String || basic.Kind() == types.Int || basic.Kind() == types.Bool)
	}
	return !f.info.Types[a].IsNil() && !f.info.Types[b].IsNil()
}

// simple reports whether an expression is a name, a field or a literal.
func simple(e ast.Expr) bool {
	switch e := e.(type) {
	case *ast.Ident:
		return !strings.HasPrefix(e.Name, "_")
	case *ast.BasicLit:
		return !strings.Contains(e.Value, "\n")
	case *ast.SelectorExpr:
		return simple(e.X)
	}
	return false
}
