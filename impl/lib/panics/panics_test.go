package panics

import (
	"bytes"
	"io"
	"log/slog"
	"testing"

	"github.com/stretchr/testify/require"
)

func explode() { panic(Injected) }

// The log shows where the panic began, even if that was in another goroutine.
func TestCatchLogsFirstStack(t *testing.T) {
	finished := false
	for name, work := range map[string]func(){
		"same goroutine": func() { finished = true; explode() },
		"WaitGroup": func() {
			var g WaitGroup
			g.Go(explode)
			g.Go(func() { finished = true })
			g.Wait()
		},
		"Group in a WaitGroup": func() {
			var outer WaitGroup
			outer.Go(func() {
				var g Group
				g.SetLimit(1)
				g.Go(func() error { explode(); return nil })
				g.Go(func() error { finished = true; return io.EOF })
				_ = g.Wait()
			})
			outer.Wait()
		},
	} {
		var out bytes.Buffer
		finished = false
		err := Catch(slog.New(slog.NewTextHandler(&out, nil)), "a pass", func() error { work(); return nil }, "device", "sda")
		require.EqualError(t, err, "panic: injected panic", name)
		require.True(t, finished, name)
		require.Regexp(t, `^[^\n]*level=ERROR msg="panic in a pass" device=sda .*panics\.explode[^\n]*\n$`, out.String(), name)
	}
}

func TestErrorsPassThrough(t *testing.T) {
	var g Group
	g.Go(func() error { return io.EOF })
	require.Equal(t, io.EOF, Catch(nil, "a pass", g.Wait))
}

func TestUnintendedPanicFailsTest(t *testing.T) {
	require.PanicsWithValue(t, "bug", func() { Run(slog.New(slog.DiscardHandler), "a pass", func() { panic("bug") }) })
	require.PanicsWithValue(t, "bug", func() { defer new(firstPanic).record(); panic("bug") })
}
