package cover

import (
	"os"
	"testing"
	"testing/fstest"

	"github.com/stretchr/testify/require"
)

const source = `package a

func (t *T[K]) Partly(n int) int {
	if n > 0 {
		if n > 1 {
			return 2
		}
		return 1
	}
	if n < 0 { panic(n) }
	return 0
}

func never() {
	println()
}

var hook = func() { println() }
`

// The blocks of a profile are not necessarily in source order.
const firstRun = `mode: set
apus/cmd/apus-sim/main.go:1.1,2.2 1 1
apus/impl/b/b.go:2.10,2.21 1 0
apus/impl/a/a.go:3.34,4.11 1 1
apus/impl/a/a.go:10.2,10.11 1 1
apus/impl/a/a.go:4.11,5.12 1 0
apus/impl/a/a.go:5.12,7.4 1 0
apus/impl/a/a.go:8.3,8.11 1 0
apus/impl/a/a.go:10.11,10.23 1 0
apus/impl/a/a.go:11.2,11.10 1 1
apus/impl/a/a.go:14.14,16.2 1 0
apus/impl/a/a.go:18.19,18.32 2 0
`

func TestReports(t *testing.T) {
	var p Profile
	covered, err := p.Add(firstRun)
	require.NoError(t, err)
	require.Len(t, covered, 3)
	covered, err = p.Add("mode: set\napus/impl/b/b.go:2.10,2.21 1 1\napus/impl/a/a.go:3.34,4.11 1 1\napus/impl/a/a.go:11.2,11.10 1 0\n")
	require.NoError(t, err)
	require.Equal(t, []string{"apus/impl/b/b.go:2.10,2.21", "apus/impl/a/a.go:3.34,4.11"}, covered)

	require.Equal(t, ` 30.0%      3 of     10 statements,     7 never reached  impl/a
100.0%      1 of      1 statements,     0 never reached  impl/b
 36.4%      4 of     11 statements,     7 never reached  total of the 2 packages that the simulator links
`, p.Summary())
	require.Contains(t, p.String(), "mode: count\napus/impl/a/a.go:3.34,4.11 1 2\napus/impl/a/a.go:4.11,5.12 1 0\n")

	tree := fstest.MapFS{"impl/a/a.go": {Data: []byte(source)}, "impl/b/b.go": {Data: []byte("package b\nfunc f() {println()}\n")}}
	report, err := p.Unreached(tree, []string{"impl/a", "impl/b", "impl/tool"})
	require.NoError(t, err)
	require.Equal(t, `impl/a/a.go
  T[K].Partly: never reached: 4-8, 10
  never: never entered: 14-16
  function literal: never entered: 18

Not measured, because the simulator does not link them or they have no statements:
  impl/tool
`, report)
}

func TestInvalidProfile(t *testing.T) {
	for _, line := range []string{"text", "a.go:1.1,2.2 1", "a.go:1,2 1 1"} {
		_, err := new(Profile).Add(measured + line)
		require.ErrorContains(t, err, "invalid line", line)
	}
}

func TestBuildUnavailable(t *testing.T) {
	_, err := Build(t.Context(), t.TempDir())
	require.ErrorIs(t, err, ErrUnavailable)
	require.ErrorContains(t, err, "source tree")

	t.Chdir("../..")
	t.Setenv("PATH", os.DevNull)
	_, err = Build(t.Context(), t.TempDir())
	require.ErrorIs(t, err, ErrUnavailable)
	require.ErrorContains(t, err, "go command")
}
