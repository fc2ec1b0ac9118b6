package overlay

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
)

// WriteInstalled is like [Write], for the Go installation of the go command on the PATH.
func WriteInstalled(ctx context.Context, dir string, replacements map[string]string) (string, error) {
	found, err := installed(ctx, "")
	if err != nil {
		return "", err
	}
	return Write(found.root, found.version, dir, replacements)
}

// installation describes a Go toolchain.
type installation struct{ root, version, modules string }

// installed returns the toolchain that the go command uses in dir.
func installed(ctx context.Context, dir string) (installation, error) {
	cmd := exec.CommandContext(ctx, "go", "env", "GOROOT", "GOVERSION", "GOMODCACHE")
	cmd.Dir = dir
	out, err := cmd.Output()
	if err != nil {
		if exit := (*exec.ExitError)(nil); errors.As(err, &exit) && len(exit.Stderr) > 0 {
			err = errors.New(strings.TrimSpace(string(exit.Stderr)))
		}
		return installation{}, fmt.Errorf("overlay: go env: %w", err)
	}
	lines := strings.Split(strings.TrimRight(string(out), "\n"), "\n")
	if len(lines) != 3 {
		return installation{}, fmt.Errorf("overlay: unexpected output of go env: %q", out)
	}
	return installation{root: lines[0], version: lines[1], modules: lines[2]}, nil
}

// Overlay is an overlay that controls scheduling in the tests of any module.
type Overlay struct {
	JSON      string   // for go test -overlay
	GoVersion string   // the version from which it was derived
	Go        string   // the go command to use with it
	Env       []string // additional environment for that command
}

// WriteForTests writes the overlay for the tests of the module in workDir below dir. The
// environment of the test binary configures it; see docs/develop/go-tests.md.
func WriteForTests(ctx context.Context, workDir, dir string) (Overlay, error) {
	found, err := installed(ctx, workDir)
	if err != nil {
		return Overlay{}, err
	}
	o := Overlay{GoVersion: found.version, Go: "go"}
	if dir, err = filepath.Abs(filepath.Join(dir, found.version)); err != nil {
		return Overlay{}, err
	}
	if inside, err := filepath.Rel(found.modules, found.root); err == nil && filepath.IsLocal(inside) {
		if found.root, err = linkOutsideModCache(found.root, dir); err != nil {
			return Overlay{}, fmt.Errorf("overlay: %w", err)
		}
		o.Go = filepath.Join(found.root, "bin", "go")
		o.Env = []string{"GOROOT=" + found.root, "GOTOOLCHAIN=local"}
	}
	o.JSON, err = write(found.root, found.version, dir, nil, common, tests)
	return o, err
}

// linkOutsideModCache returns a symlink in dir to a toolchain that was downloaded as a module.
// The go command refuses to overlay files in the module cache, because modules are verified;
// the standard library is not a module, wherever it is stored.
func linkOutsideModCache(root, dir string) (string, error) {
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return "", err
	}
	name := filepath.Join(dir, "goroot")
	if to, err := os.Readlink(name); err == nil && to == root {
		return name, nil
	}
	fresh := fmt.Sprintf("%s.%d", name, os.Getpid())
	if err := os.Symlink(root, fresh); err != nil {
		return "", err
	}
	return name, os.Rename(fresh, name)
}

// Compile returns the command that builds the main package pkg into the deterministic
// executable binary, using the given overlay JSON file.
func Compile(ctx context.Context, overlay, binary, pkg string) *exec.Cmd {
	return CompileWith(ctx, overlay, binary, pkg)
}

// Flags returns the flags with which [Compile] compiles packages. A go command with the same flags and CGO_ENABLED=0 reuses them.
func Flags(overlay string) []string {
	return []string{"-tags", Tag, "-overlay", overlay, "-trimpath", "-buildvcs=false", "-gcflags=all=-dwarf=false"} // see engine.mk
}

// CompileWith is like [Compile], with additional flags for go build.
func CompileWith(ctx context.Context, overlay, binary, pkg string, flags ...string) *exec.Cmd {
	args := append([]string{"build", "-ldflags", "-X testing.testBinary=1", "-o", binary}, Flags(overlay)...)
	cmd := exec.CommandContext(ctx, "go", append(append(args, flags...), pkg)...)
	cmd.Env = append(os.Environ(), "CGO_ENABLED=0")
	return cmd
}
