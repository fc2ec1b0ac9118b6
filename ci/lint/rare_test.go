package lint

import (
	"go/ast"
	"go/token"
	"regexp"
	"strconv"
	"testing"
)

// TestCoverageMarks requires that each coverage mark of impl/rare has a unique constant name
// and is used on exactly one line of production code.
func TestCoverageMarks(t *testing.T) { checkDeclaredPlaces(t, "rare", "place") }

// TestPerturbationPoints requires the same of the points of impl/perturb.
func TestPerturbationPoints(t *testing.T) { checkDeclaredPlaces(t, "perturb", "point") }

// checkDeclaredPlaces checks the variables that a package of impl initializes by calling declare.
func checkDeclaredPlaces(t *testing.T, pkg, declare string) {
	form := regexp.MustCompile(`^[a-z]+(-[a-z]+)*$`)
	names, hits := map[string]string{}, map[string]int{}
	var marks []string
	for _, s := range parseModule(t) {
		if s.test || !inTree(s.dir, "impl") {
			continue
		}
		ast.Inspect(s.file, func(n ast.Node) bool {
			switch n := n.(type) {
			case *ast.ValueSpec:
				if s.dir != "impl/"+pkg || len(n.Values) == 0 || !callsFunc(n.Values[0], declare) {
					return true
				}
				variable, name := n.Names[0].Name, firstStringArg(n.Values[0])
				if !form.MatchString(name) || names[name] != "" {
					t.Errorf("%s: %s is named %q; it needs a unique constant name of lowercase letters and dashes (also used by: %s)",
						fset.Position(n.Pos()), variable, name, names[name])
				}
				names[name] = variable
				marks = append(marks, variable)
			case *ast.SelectorExpr:
				if from, ok := n.X.(*ast.Ident); ok && from.Name == pkg {
					hits[n.Sel.Name]++
				}
			}
			return true
		})
	}
	if len(marks) == 0 {
		t.Fatalf("impl/%s declares nothing with %s", pkg, declare)
	}
	for _, variable := range marks {
		if hits[variable] != 1 {
			t.Errorf("%s.%s is used %d times, want once", pkg, variable, hits[variable])
		}
	}
}

func callsFunc(value ast.Expr, name string) bool {
	call, ok := value.(*ast.CallExpr)
	if !ok {
		return false
	}
	fn, ok := call.Fun.(*ast.Ident)
	return ok && fn.Name == name
}

// firstStringArg returns the first argument of a call if it is a string literal, and ""
// otherwise.
func firstStringArg(value ast.Expr) string {
	call, ok := value.(*ast.CallExpr)
	if !ok || len(call.Args) == 0 {
		return ""
	}
	text, ok := call.Args[0].(*ast.BasicLit)
	if !ok || text.Kind != token.STRING {
		return ""
	}
	name, _ := strconv.Unquote(text.Value)
	return name
}
