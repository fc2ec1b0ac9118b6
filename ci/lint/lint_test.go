// Package lint enforces the project's coding rules as tests. Each failure reports the finding,
// its location and the reason for the rule.
package lint

import (
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"sort"
	"strconv"
	"strings"
	"testing"
)

// source is one parsed Go file of the module.
type source struct {
	name string // relative to the module, with slashes
	dir  string
	file *ast.File
	text string
	test bool
}

var fset = token.NewFileSet()

// parsed is the result of parseModule, which the tests share.
var parsed []source

// parseModule parses every Go file of the module, excluding nested modules.
func parseModule(t *testing.T) []source {
	t.Helper()
	if parsed != nil {
		return parsed
	}
	root := "../.."
	var out []source
	err := filepath.WalkDir(root, func(name string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		rel, _ := filepath.Rel(root, name)
		rel = filepath.ToSlash(rel)
		if d.IsDir() {
			if rel != "." && (strings.HasPrefix(d.Name(), ".") || d.Name() == "testdata" || rel == "out" || rel == "bin") {
				return filepath.SkipDir
			}
			if _, err := os.Stat(filepath.Join(name, "go.mod")); err == nil && rel != "." {
				return filepath.SkipDir
			}
			return nil
		}
		if !strings.HasSuffix(rel, ".go") {
			return nil
		}
		text, err := os.ReadFile(name)
		if err != nil {
			return err
		}
		f, err := parser.ParseFile(fset, rel, text, parser.ParseComments)
		if err != nil {
			return err
		}
		out = append(out, source{rel, path.Dir(rel), f, string(text), strings.HasSuffix(rel, "_test.go")})
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	if len(out) < 20 {
		t.Fatalf("found only %d Go files; the walk is broken", len(out))
	}
	parsed = out
	return out
}

// inTree reports whether dir is tree or one of its subdirectories.
func inTree(dir, tree string) bool { return dir == tree || strings.HasPrefix(dir, tree+"/") }

// hostOnly lists the symbols that only impl/host/real may use, by import path and selector.
var hostOnly = []struct {
	pkg, sel, why string
}{
	{"os", "*", "files, environment and exits belong behind host.FS or in cmd; otherwise they bypass the simulator"},
	{"os/signal", "*", "signal handling belongs in cmd"},
	{"os/exec", "*", "starting programs belongs in cmd"},
	{"syscall", "*", "system calls belong in impl/host/real"},
	{"golang.org/x/sys/unix", "*", "system calls belong in impl/host/real"},
	{"net", "Dial*", "connections go through host.Net"},
	{"net", "Listen*", "listeners come from host.Net"},
	{"net", "Lookup*", "names are resolved behind host.Net"},
	{"time", "Now", "the wall clock is host.Clock, which may be wrong; measure durations with host.StartStopwatch"},
	{"net/http", "DefaultClient", "it dials without host.Net"},
	{"net/http", "DefaultTransport", "it dials without host.Net"},
	{"net/http", "Get", "it dials without host.Net"},
	{"net/http", "ListenAndServe*", "it listens without host.Net"},
	{"log", "*", "logs go through the injected slog.Logger"},
	{"io/ioutil", "*", "it wraps package os"},
}

func matches(pattern, name string) bool {
	if prefix, ok := strings.CutSuffix(pattern, "*"); ok {
		return strings.HasPrefix(name, prefix)
	}
	return pattern == name
}

// harmless lists exceptions that perform no I/O: error values and types.
var harmless = map[string]bool{
	"os.ErrDeadlineExceeded": true, "os.ErrNotExist": true, "os.ErrExist": true, "os.ErrClosed": true,
	"net.Listener": true, "log.Logger": true,
}

func TestOSAccessGoesThroughHost(t *testing.T) {
	for _, s := range parseModule(t) {
		if s.test || !inTree(s.dir, "impl") || inTree(s.dir, "impl/host/real") || s.dir == "impl/host/hosttest" {
			continue
		}
		names := map[string]string{} // local name → import path
		for _, imp := range s.file.Imports {
			p, _ := strconv.Unquote(imp.Path.Value)
			local := path.Base(p)
			if imp.Name != nil {
				local = imp.Name.Name
			}
			names[local] = p
		}
		ast.Inspect(s.file, func(n ast.Node) bool {
			sel, ok := n.(*ast.SelectorExpr)
			if !ok {
				return true
			}
			id, ok := sel.X.(*ast.Ident)
			if !ok || id.Obj != nil {
				return true
			}
			for _, r := range hostOnly {
				if names[id.Name] == r.pkg && matches(r.sel, sel.Sel.Name) && !harmless[r.pkg+"."+sel.Sel.Name] {
					if s.name == "impl/host/stopwatch.go" { // measures only durations
						continue
					}
					t.Errorf("%s: %s.%s: %s", fset.Position(sel.Pos()), id.Name, sel.Sel.Name, r.why)
				}
			}
			return true
		})
	}
}

func TestPackageDocs(t *testing.T) {
	docs := map[string]int{}
	for _, s := range parseModule(t) {
		if s.test && s.dir != "ci/lint" {
			continue
		}
		if _, ok := docs[s.dir]; !ok {
			docs[s.dir] = 0
		}
		if s.file.Doc != nil && !strings.HasPrefix(s.file.Doc.Text(), "go:build") {
			docs[s.dir]++
		}
	}
	for dir, n := range docs {
		if n != 1 {
			t.Errorf("%s has %d package comments; it needs exactly one, describing its purpose", dir, n)
		}
	}
}

const (
	maxFuncLines = 70
	maxFileLines = 600
)

func TestSizes(t *testing.T) {
	for _, s := range parseModule(t) {
		lines := strings.Count(s.text, "\n")
		if lines > maxFileLines && !strings.Contains(s.text[:min(len(s.text), 200)], "Code generated") {
			t.Errorf("%s has %d lines; the limit is %d", s.name, lines, maxFileLines)
		}
		if s.test {
			continue
		}
		for _, d := range s.file.Decls {
			fn, ok := d.(*ast.FuncDecl)
			if !ok || fn.Body == nil || isTable(fn) {
				continue
			}
			from, to := fset.Position(fn.Pos()).Line, fset.Position(fn.End()).Line
			if to-from+1 > maxFuncLines {
				t.Errorf("%s:%d: %s has %d lines; split it to fit the limit of %d", s.name, from, fn.Name.Name, to-from+1, maxFuncLines)
			}
		}
	}
}

// isTable reports whether a function mainly returns a composite literal: a table, which is
// long only because it has many rows.
func isTable(fn *ast.FuncDecl) bool {
	if len(fn.Body.List) == 0 {
		return false
	}
	ret, ok := fn.Body.List[len(fn.Body.List)-1].(*ast.ReturnStmt)
	if !ok || len(ret.Results) != 1 {
		return false
	}
	_, ok = ret.Results[0].(*ast.CompositeLit)
	from, to := fset.Position(ret.Pos()).Line, fset.Position(ret.End()).Line
	total := fset.Position(fn.End()).Line - fset.Position(fn.Pos()).Line
	return ok && total-(to-from) < 25
}

var unfinished = regexp.MustCompile(`(?i)\b(TODO|FIXME|XXX|HACK|not yet implemented|for now)\b`)

func TestNothingUnfinished(t *testing.T) {
	for _, s := range parseModule(t) {
		if s.dir == "ci/lint" {
			continue
		}
		for _, g := range s.file.Comments {
			if w := unfinished.FindString(g.Text()); w != "" {
				t.Errorf("%s: comment contains %q; finish the work or explain why the code is correct", fset.Position(g.Pos()), w)
			}
		}
	}
}

// TestNoPackageState forbids mutable package-level variables in production code, because the
// nodes of a simulated cluster share one process.
func TestNoPackageState(t *testing.T) {
	mutable := regexp.MustCompile(`^(sync\.|atomic\.|map\[|chan )`)
	allowed := map[string]string{
		"impl/web/track.go": "the body tracker of tests",
		"impl/assert":       "a failed assertion concerns the process",
		"impl/perturb":      "the simulator chooses for all nodes",
		"impl/db/sqlitevfs": "SQLite's VFS registry is per process",
	}
	var found []string
	for _, s := range parseModule(t) {
		if s.test || !inTree(s.dir, "impl") || allowed[s.name] != "" || allowed[s.dir] != "" {
			continue
		}
		for _, d := range s.file.Decls {
			g, ok := d.(*ast.GenDecl)
			if !ok || g.Tok != token.VAR {
				continue
			}
			for _, spec := range g.Specs {
				v := spec.(*ast.ValueSpec)
				if v.Type == nil {
					continue
				}
				from, to := fset.Position(v.Type.Pos()).Offset, fset.Position(v.Type.End()).Offset
				if typ := s.text[from:to]; mutable.MatchString(typ) && typ != "sync.Pool" {
					found = append(found, fset.Position(v.Pos()).String()+": "+typ)
				}
			}
		}
	}
	sort.Strings(found)
	for _, f := range found {
		t.Errorf("%s: package-level state; nodes of a simulated cluster share the process and would share it", f)
	}
}
