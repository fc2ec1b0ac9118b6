package mutate

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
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
)

// Source holds the parsed and type-checked packages of a module.
type Source struct {
	module   string
	fset     *token.FileSet
	compiled types.Importer // for the packages' imports, and package toggle
	packages []*source
}

// source is one package.
type source struct {
	path  string // relative to the module
	files []file
	info  types.Info
}

// file is one file of a package.
type file struct {
	name string // relative to the module
	text string
	tree *ast.File
}

// listedPackage is a package as go list describes it.
type listedPackage struct {
	ImportPath, Dir string
	GoFiles         []string
	Export          string // file with the package's export data
}

// Linked returns the directories of the packages of impl that the simulator links, relative to the module and sorted.
// flags are those of the simulator's go build.
func Linked(ctx context.Context, module string, flags ...string) ([]string, error) {
	all, err := list(ctx, module, []string{"cmd/apus-sim"}, flags)
	var linked []string
	for _, p := range all {
		if rest, ok := strings.CutPrefix(p.ImportPath, "apus/impl/"); ok {
			linked = append(linked, "impl/"+rest)
		}
	}
	slices.Sort(linked)
	return linked, err
}

// Load loads packages of the module in the directory module. Packages are named by their
// directories, relative to the module.
func Load(ctx context.Context, module string, packages []string) (*Source, error) {
	return LoadWith(ctx, module, packages)
}

// LoadWith is like [Load], with flags for go build. Loading compiles the packages, unless an earlier build had the same flags.
func LoadWith(ctx context.Context, module string, packages []string, flags ...string) (*Source, error) {
	module, err := filepath.Abs(module)
	if err != nil {
		return nil, err
	}
	known, err := list(ctx, module, append([]string{"sim/mutate/toggle"}, packages...), append([]string{"-export"}, flags...))
	if err != nil {
		return nil, err
	}
	s := &Source{module: module, fset: token.NewFileSet()}
	s.compiled = importer.ForCompiler(s.fset, "gc", func(path string) (io.ReadCloser, error) {
		i := slices.IndexFunc(known, func(p listedPackage) bool { return p.ImportPath == path })
		if i < 0 {
			return nil, fmt.Errorf("no package %s", path)
		}
		return os.Open(known[i].Export)
	})
	for _, path := range packages {
		i := slices.IndexFunc(known, func(p listedPackage) bool { return p.Dir == filepath.Join(module, path) })
		if i < 0 {
			return nil, fmt.Errorf("%s is not a package of %s", path, module)
		}
		p, err := s.parse(path, known[i])
		if err != nil {
			return nil, err
		}
		if err := p.check(s.fset, s.compiled); err != nil {
			return nil, err
		}
		s.packages = append(s.packages, p)
	}
	return s, nil
}

// list returns the descriptions of the packages and their dependencies.
func list(ctx context.Context, module string, packages, flags []string) ([]listedPackage, error) {
	args := append([]string{"list", "-deps", "-json=ImportPath,Dir,GoFiles,Export"}, flags...)
	for _, path := range packages {
		args = append(args, "./"+path)
	}
	cmd := exec.CommandContext(ctx, "go", args...)
	cmd.Dir, cmd.Env = module, append(os.Environ(), "CGO_ENABLED=0") // like the simulator
	var stderr bytes.Buffer
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		return nil, fmt.Errorf("go list in %s: %w\n%s", module, err, stderr.Bytes())
	}
	var all []listedPackage
	for d := json.NewDecoder(bytes.NewReader(out)); ; {
		var p listedPackage
		if err := d.Decode(&p); errors.Is(err, io.EOF) {
			return all, nil
		} else if err != nil {
			return nil, fmt.Errorf("go list: %w", err)
		}
		all = append(all, p)
	}
}

func (s *Source) parse(path string, from listedPackage) (*source, error) {
	p := &source{path: path}
	for _, base := range from.GoFiles {
		text, err := os.ReadFile(filepath.Join(from.Dir, base))
		if err != nil {
			return nil, err
		}
		name := filepath.Join(path, base)
		tree, err := parser.ParseFile(s.fset, name, text, parser.ParseComments|parser.SkipObjectResolution)
		if err != nil {
			return nil, err
		}
		p.files = append(p.files, file{name, string(text), tree})
	}
	return p, nil
}

// check type-checks the package.
func (p *source) check(fset *token.FileSet, compiled types.Importer) error {
	p.info = types.Info{Types: map[ast.Expr]types.TypeAndValue{}, Uses: map[*ast.Ident]types.Object{}, Selections: map[*ast.SelectorExpr]*types.Selection{}}
	var trees []*ast.File
	for _, f := range p.files {
		trees = append(trees, f.tree)
	}
	_, err := (&types.Config{Importer: compiled}).Check(p.path, fset, trees, &p.info)
	return err
}
