package experiment

import (
	"context"
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"apus/sim/engine"
)

func violations(t *testing.T, script func(*Lab)) (messages []string) {
	report, err := engine.Run(t, engine.Job{Seed: 1}, func(ctx context.Context, w *engine.World) (*engine.Report, error) {
		l := &Lab{world: w, rng: w.Stream("experiment")}
		return &l.report, l.run(ctx, Config{}, script)
	})
	require.NoError(t, err)
	for _, v := range report.Violations {
		messages = append(messages, v.Message)
	}
	return messages
}

func TestFaultsTakeEffectAndEnd(t *testing.T) {
	require.Empty(t, violations(t, func(l *Lab) {
		put := func(want int) {
			got := l.Do("PUT", "/c", "", nil).Status
			l.Check(got == want, "got %d, want %d", got, want)
		}
		end := l.Intercept(func(Request) Effect { return Fail })
		put(503)
		end()
		var ends []func()
		for _, node := range l.Cluster.Nodes() {
			ends = append(ends, l.Apply("net-refuse "+node.Name))
		}
		put(503)
		for _, end := range ends {
			end()
		}
		defer l.Apply("pause node2")()
		put(201)
	}))
}

func TestFailedChecksAndInvalidFaultsAreViolations(t *testing.T) {
	got := violations(t, func(l *Lab) {
		l.Check(false, "%d owners", 2)
		l.Apply("melt node1")()
		l.Apply("pause node99")()
		l.Apply("")()
	})
	require.Len(t, got, 4)
	require.Equal(t, "2 owners", got[0])
	require.Contains(t, got[1], "melt")
	require.Contains(t, got[2], "node99")
}

func TestManualShowsTheExample(t *testing.T) {
	example, err := os.ReadFile("lock_test.go")
	require.NoError(t, err)
	page, err := os.ReadFile("../../docs/develop/experiments.md")
	require.NoError(t, err)
	require.Contains(t, string(page), strings.Replace(string(example), "package experiment_test", "package lock", 1))
}
