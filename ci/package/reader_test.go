package main

import (
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/stretchr/testify/require"

	"apus/ci/docs"
)

// reader carries out a procedure of the manual: it types the page's commands, and expects the page's output.
type reader struct {
	*managed
	heading string
	left    []docs.Action
	// examples has pairs of a text in the page and what it stands for on this site.
	examples []string
	// environment is that of the client's commands.
	environment []string
}

// follow passes a reader of a procedure to do, which must take all steps that have commands.
func (c *managed) follow(page, heading string, do func(*reader)) {
	c.t.Helper()
	c.t.Logf("=== %s: %s", page, heading)
	text, err := os.ReadFile(filepath.Join("../../docs/operate", page))
	require.NoError(c.t, err)
	r := &reader{managed: c, heading: heading}
	r.left, err = docs.Procedure(string(text), heading)
	require.NoError(c.t, err)
	do(r)
	require.Empty(c.t, r.left, "the test has not run these commands of %q", heading)
}

// means says what an example in the page stands for.
func (r *reader) means(example, actual string) { r.examples = append(r.examples, example, actual) }

// take returns the commands of the next step, with the examples replaced.
func (r *reader) take(step int) (actions []docs.Action) {
	r.t.Helper()
	replace := strings.NewReplacer(r.examples...).Replace
	for ; len(r.left) > 0 && r.left[0].Step == step; r.left = r.left[1:] {
		a := r.left[0]
		a.Prompt, a.Line, a.Output = replace(a.Prompt), replace(a.Line), strings.Split(replace(strings.Join(a.Output, "\n")), "\n")
		actions = append(actions, a)
	}
	require.NotEmpty(r.t, actions, "step %d of %q has no command, or is not the next with one", step, r.heading)
	return actions
}

// steps runs the commands of some steps, and returns the output of the last.
func (r *reader) steps(numbers ...int) (output string) {
	r.t.Helper()
	for _, step := range numbers {
		for _, a := range r.take(step) {
			output = r.perform(a)
		}
	}
	return output
}

func (r *reader) perform(a docs.Action) (output string) {
	r.t.Helper()
	if a.Prompt == "$" {
		cmd := r.client("sh", "-c", a.Line)
		cmd.Env = append(cmd.Env, r.environment...)
		text, err := cmd.CombinedOutput()
		r.t.Logf("$ %s\n%s", a.Line, text)
		require.NoError(r.t, err)
		output = string(text)
	} else {
		output = r.machineOf(a).sh("echo y | (" + a.Line + ")") // it confirms any plan
	}
	require.True(r.t, a.Explains(output), "the manual shows %q", a.Output)
	return output
}

// interrupt runs the command of a step that waits for later ones, and ends it once it has had the time to show the page's output.
func (r *reader) interrupt(step int) {
	r.t.Helper()
	a := r.take(step)[0]
	a.Line = "timeout 45 " + a.Line + "; true"
	r.perform(a)
}

// machineOf returns the machine that a prompt names, or else the first.
func (r *reader) machineOf(a docs.Action) *store {
	r.t.Helper()
	i := slices.IndexFunc(r.stores, func(m *store) bool { return a.Prompt == "#" || a.Prompt == m.name+"#" })
	require.NotEqual(r.t, -1, i, "no machine has the prompt %s", a.Prompt)
	return r.stores[i]
}
