package lint

import (
	"bytes"
	"encoding/json"
	"go/ast"
	"go/parser"
	"go/types"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// Compiling for another platform takes minutes, which is left to make cross. Type-checking finds the same errors in seconds.
func TestPortablePackagesTypeCheck(t *testing.T) {
	files := map[string]*ast.File{}
	for _, platform := range []string{"darwin/arm64", "windows/amd64"} {
		system, arch, _ := strings.Cut(platform, "/")
		list := exec.Command("go", "list", "-deps", "-json=ImportPath,Dir,GoFiles,ImportMap", "apus/cmd/aio/...", "apus/cmd/apus", "apus/cmd/apus-conform")
		list.Env, list.Stderr = append(os.Environ(), "GOOS="+system, "GOARCH="+arch, "CGO_ENABLED=0"), t.Output()
		out, err := list.Output()
		require.NoError(t, err, platform)
		checked := map[string]*types.Package{"unsafe": types.Unsafe}
		for d := json.NewDecoder(bytes.NewReader(out)); d.More(); { // dependencies come first
			p := listedPackage{checked: checked}
			require.NoError(t, d.Decode(&p))
			if checked[p.ImportPath] == nil {
				checked[p.ImportPath], err = p.check(arch, files)
				require.NoError(t, err, platform)
			}
		}
		require.Contains(t, checked, "apus/cmd/aio/aiotest")
	}
}

// listedPackage is an entry of go list.
type listedPackage struct {
	ImportPath, Dir string
	GoFiles         []string
	ImportMap       map[string]string
	checked         map[string]*types.Package
}

// Import implements types.Importer.
func (p listedPackage) Import(path string) (*types.Package, error) {
	if vendored, ok := p.ImportMap[path]; ok {
		path = vendored
	}
	return p.checked[path], nil
}

// check type-checks the package. Of other modules' packages, it checks only the declarations.
func (p listedPackage) check(arch string, cache map[string]*ast.File) (_ *types.Package, err error) {
	var files []*ast.File
	for _, name := range p.GoFiles {
		if name = filepath.Join(p.Dir, name); cache[name] == nil {
			if cache[name], err = parser.ParseFile(fset, name, nil, parser.SkipObjectResolution); err != nil {
				return nil, err
			}
		}
		files = append(files, cache[name])
	}
	cfg := types.Config{Importer: p, Sizes: types.SizesFor("gc", arch), IgnoreFuncBodies: !strings.HasPrefix(p.ImportPath, "apus/")}
	return cfg.Check(p.ImportPath, fset, files, nil)
}
