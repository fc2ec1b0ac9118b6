package docs

import (
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"strings"
	"testing"
)

const root = "../.."

func read(t *testing.T) []Code {
	t.Helper()
	all, err := Read(root)
	if err != nil {
		t.Fatal(err)
	}
	if len(all) < 100 {
		t.Fatalf("found only %d pieces of code; extraction is broken", len(all))
	}
	return all
}

func TestCalls(t *testing.T) {
	for text, want := range map[string][][]string{
		"    bin/apus aio /tmp/a --port 0 &   # a cluster": {{"aio", "/tmp/a", "--port", "0"}},
		"echo 'apus aio' > x && apus node":                 {{"node"}},
		"apus-sim run":                                     nil,
		"apus x 'a b' | apus y":                            {{"x", "a b"}, {"y"}},
	} {
		if got := (Code{Text: text}).Calls("apus"); !reflect.DeepEqual(got, want) {
			t.Errorf("%q: %q, not %q", text, got, want)
		}
	}
}

// Every make target and variable in the documentation exists.
func TestMakeTargets(t *testing.T) {
	text, err := os.ReadFile(filepath.Join(root, "Makefile"))
	if err != nil {
		t.Fatal(err)
	}
	targets, variables := map[string]bool{"out/apus-sim": true}, map[string]bool{} // that target is in engine.mk
	for _, m := range regexp.MustCompile(`(?m)^([a-z][a-z0-9-]*):`).FindAllStringSubmatch(string(text), -1) {
		targets[m[1]] = true
	}
	for _, m := range regexp.MustCompile(`\$\(([A-Z0-9_]+)\)`).FindAllStringSubmatch(string(text), -1) {
		variables[m[1]] = true
	}
	script, err := os.ReadFile(filepath.Join(root, "ci", "test"))
	if err != nil {
		t.Fatal(err)
	}
	for _, m := range regexp.MustCompile(`\$\{([A-Z_]+):`).FindAllStringSubmatch(string(script), -1) {
		variables[m[1]] = true
	}
	for _, c := range read(t) {
		for _, call := range c.Calls("make") {
			for _, w := range call {
				if name, _, ok := strings.Cut(w, "="); ok && !variables[name] {
					t.Errorf("%s: the Makefile has no variable %s", c.At(), name)
				} else if !ok && !targets[w] {
					t.Errorf("%s: the Makefile has no target %s", c.At(), w)
				}
			}
		}
	}
}

// Every repository path in an inline span exists.
func TestPaths(t *testing.T) {
	top := map[string]bool{}
	entries, err := os.ReadDir(root)
	if err != nil {
		t.Fatal(err)
	}
	for _, e := range entries {
		if e.IsDir() && e.Name() != "out" && e.Name() != "bin" {
			top[e.Name()] = true
		}
	}
	for _, c := range read(t) {
		first, _, ok := strings.Cut(c.Text, "/")
		if !c.Span || !ok || !top[first] || strings.ContainsAny(c.Text, " <>…") {
			continue
		}
		if found, err := filepath.Glob(filepath.Join(root, c.Text)); err != nil || len(found) == 0 {
			t.Errorf("%s: there is no such file", c.At())
		}
	}
}
