package mutant_test

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"go/ast"
	"go/importer"
	"go/parser"
	"go/token"
	"go/types"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"apus/faults/catalog"
	"apus/faults/nemesis"
	"apus/faults/plan"
	"apus/sim/mutant"
	"apus/sim/scenario"
)

// Every edit must still apply. The planted-bug suite itself takes minutes to find that out.
func TestTable(t *testing.T) {
	var names []string
	for _, m := range mutant.Table() {
		t.Run(m.Name, func(t *testing.T) {
			if m.Bug == "" || m.Property == "" && m.Scenario != "cases" || len(m.Edits) == 0 {
				t.Error("the description, the property or the edits are missing")
			}
			if slices.Contains(names, m.Name) {
				t.Error("duplicate name")
			}
			names = append(names, m.Name)
			if m.Test != "" {
				checkTest(t, m)
			} else if scenario.Registry()[m.Scenario] == nil {
				t.Errorf("no scenario %q", m.Scenario)
			}
			checkOptions(t, m.Options)
			files, err := m.Write(filepath.Join("..", ".."), t.TempDir())
			if err != nil {
				t.Fatal(err)
			}
			for _, name := range files {
				if _, err := parser.ParseFile(token.NewFileSet(), name, nil, parser.SkipObjectResolution); err != nil {
					t.Error(err)
				}
			}
		})
	}
}

// TestCompile type-checks the packages that each planted bug changes. A bug that does not
// compile proves nothing, and an edit may still apply although the surrounding function has
// changed.
func TestCompile(t *testing.T) {
	if testing.Short() {
		t.Skip("compiles impl once more; run by make test-long")
	}
	module, err := filepath.Abs(filepath.Join("..", ".."))
	if err != nil {
		t.Fatal(err)
	}
	packages := load(t, module)
	fset := token.NewFileSet()
	compiled := importer.ForCompiler(fset, "gc", func(path string) (io.ReadCloser, error) {
		for _, p := range packages {
			if p.ImportPath == path {
				return os.Open(p.Export)
			}
		}
		return nil, fmt.Errorf("no package %s", path)
	})
	for _, m := range mutant.Table() {
		t.Run(m.Name, func(t *testing.T) {
			changed, err := m.Write(module, t.TempDir())
			if err != nil {
				t.Fatal(err)
			}
			dirs := map[string]bool{}
			for name := range changed {
				dir := filepath.Dir(name)
				if !slices.Contains(packages[dir].GoFiles, filepath.Base(name)) {
					t.Errorf("%s is not compiled into the simulator", name)
				}
				dirs[dir] = true
			}
			for dir := range dirs {
				p := packages[dir]
				if _, err := (&types.Config{Importer: compiled}).Check(p.ImportPath, fset, p.parse(t, fset, changed), nil); err != nil {
					t.Error(err)
				}
			}
		})
	}
}

// listedPackage is a package as go list describes it.
type listedPackage struct {
	ImportPath, Dir string
	GoFiles         []string
	Export          string // file with the package's export data
}

// parse parses the package, using the replacements of the changed files.
func (p listedPackage) parse(t *testing.T, fset *token.FileSet, changed map[string]string) []*ast.File {
	t.Helper()
	var files []*ast.File
	for _, name := range p.GoFiles {
		name = filepath.Join(p.Dir, name)
		f, err := parser.ParseFile(fset, cmp.Or(changed[name], name), nil, parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}
		files = append(files, f)
	}
	return files
}

// load compiles the packages that planted bugs change and their dependencies, and returns them
// by directory.
func load(t *testing.T, module string) map[string]listedPackage {
	t.Helper()
	args := []string{"list", "-export", "-deps", "-json=ImportPath,Dir,GoFiles,Export", "-tags", "apusexact"}
	for _, m := range mutant.Table() {
		for _, e := range m.Edits {
			if dir := "./" + filepath.Dir(e.File); !slices.Contains(args, dir) {
				args = append(args, dir)
			}
		}
	}
	list := exec.CommandContext(t.Context(), "go", args...)
	list.Dir, list.Stderr = module, t.Output()
	out, err := list.Output()
	if err != nil {
		t.Fatal(err)
	}
	packages := map[string]listedPackage{}
	for d := json.NewDecoder(bytes.NewReader(out)); ; {
		var p listedPackage
		if err := d.Decode(&p); err == io.EOF {
			return packages
		} else if err != nil {
			t.Fatal(err)
		}
		packages[p.Dir] = p
	}
}

// checkTest checks that the test function of a bug exists.
func checkTest(t *testing.T, m mutant.Mutant) {
	function, _, _ := strings.Cut(m.Test, "/")
	files, _ := filepath.Glob(filepath.Join("..", "..", m.Package, "*_test.go"))
	if !slices.ContainsFunc(files, func(name string) bool {
		text, err := os.ReadFile(name)
		return err == nil && strings.Contains(string(text), "\nfunc "+function+"(")
	}) {
		t.Errorf("%s has no test %s", m.Package, function)
	}
}

func checkOptions(t *testing.T, options map[string]string) {
	if text, ok := options["plan"]; ok {
		p, err := plan.Parse(text)
		if err == nil {
			err = p.Validate(catalog.Vocabulary{})
		}
		if err != nil {
			t.Error(err)
		}
	}
	if name, ok := options["profile"]; ok {
		if _, err := nemesis.ByName(name); err != nil {
			t.Error(err)
		}
	}
}

func TestWrite(t *testing.T) {
	edit := mutant.Edit{File: "sim/mutant/mutant.go", Old: "package mutant\n", New: "package other\n"}
	for _, c := range []struct {
		name string
		edit func(*mutant.Edit)
		ok   bool
	}{
		{"found once", func(*mutant.Edit) {}, true},
		{"not found", func(e *mutant.Edit) { e.Old = "no such text in the whole file" }, false},
		{"found twice", func(e *mutant.Edit) { e.Old = "e" }, false},
		{"no such file", func(e *mutant.Edit) { e.File += "x" }, false},
	} {
		t.Run(c.name, func(t *testing.T) {
			e := edit
			c.edit(&e)
			files, err := mutant.Mutant{Name: c.name, Edits: []mutant.Edit{e}}.Write(filepath.Join("..", ".."), t.TempDir())
			if (err == nil) != c.ok {
				t.Fatalf("%v, %v", files, err)
			}
		})
	}
}
