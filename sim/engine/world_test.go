package engine

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestStreamsAreIndependent(t *testing.T) {
	a, b := NewWorld(7), NewWorld(7)
	require.Equal(t, a.Stream("network").Uint64(), b.Stream("network").Uint64())
	require.NotEqual(t, a.Stream("network").Uint64(), a.Stream("disk").Uint64())
	require.NotEqual(t, a.Stream("network").Uint64(), NewWorld(8).Stream("network").Uint64())
}

func TestTraceHashSeesEverything(t *testing.T) {
	hash := func(events ...func(*tracer)) string {
		var tr tracer
		tr.init(1)
		for _, e := range events {
			e(&tr)
		}
		return tr.sum()
	}
	event := func(at time.Duration, kind string, args ...any) func(*tracer) {
		return func(tr *tracer) { tr.event(at, false, kind, args) }
	}
	x, y := event(1, "x", 1, "a"), event(2, "y", []byte("b"), true, nil, errors.New("e"))
	seen := map[string]string{}
	for name, h := range map[string]string{
		"nothing": hash(), "x": hash(x), "xy": hash(x, y), "yx": hash(y, x),
		"other time":  hash(event(2, "x", 1, "a")),
		"other kind":  hash(event(1, "z", 1, "a")),
		"other arg":   hash(event(1, "x", 2, "a")),
		"other split": hash(event(1, "x", 1, "", "a")),
		"long":        hash(event(1, "x", "0123456789abcdef")),
		"long too":    hash(event(1, "x", "0123456789abcdeg")),
	} {
		require.Empty(t, seen[h], name)
		seen[h] = name
	}
	require.Equal(t, hash(x, y), hash(x, y))
}

func TestEventText(t *testing.T) {
	for _, all := range []bool{true, false} {
		var tr tracer
		tr.init(1)
		tr.logTo(make([]byte, 0, 1<<20), all)
		tr.event(Lead+5, false, "net data", []any{uint64(3), "a b", []byte{1, 2}, time.Second})
		tr.note(Lead+6, "served", []any{"node1", errors.New("no \"answer\"")})
		tr.event(Lead-2*time.Second+1, true, "boot", nil)
		tr.event(Lead+time.Minute, false, "end", nil)
		want := "0.000000006 served \"node1\" \"no \\\"answer\\\"\"\n-1.999999999 boot\n"
		if all {
			want = "0.000000005 net data 3 \"a b\" 0102 1000000000ns\n" + want + "60.000000000 end\n"
		}
		require.Equal(t, want, string(tr.mu.text))
		require.EqualValues(t, 3, tr.count())
	}
}

// Lines that do not fit are dropped entirely.
func TestEventTextIsFull(t *testing.T) {
	var tr tracer
	const room = 8 * maxText
	tr.logTo(make([]byte, 0, room), true)
	for range room {
		tr.event(Lead, false, "x", []any{"long enough"})
	}
	require.Equal(t, room, cap(tr.mu.text))
	require.True(t, strings.HasSuffix(string(tr.mu.text), "\"long enough\"\n"))
}

func TestRunTestFillsInTheReport(t *testing.T) {
	report := RunTest(t, 3, func(_ context.Context, w *World) (*Report, error) {
		w.Trace("something")
		w.Mark("here")
		time.Sleep(time.Hour)
		w.Quiesce()
		return nil, nil
	})
	require.Equal(t, time.Hour, report.VirtualTime)
	require.EqualValues(t, 1, report.Events)
	require.NotEmpty(t, report.TraceHash)
	require.Equal(t, map[string]int{"here": 1}, report.Marks)
}

// All times shown for a run share one zero.
func TestVirtualTimeZero(t *testing.T) {
	RunTest(t, 1, func(_ context.Context, w *World) (*Report, error) {
		clock := w.Clock(0)
		require.Equal(t, -Lead, w.Now())
		time.Sleep(3 * time.Second)
		zero, err := w.AwaitZero()
		require.NoError(t, err)
		require.Equal(t, zero, time.Now())
		require.Equal(t, "2026-01-01T00:00:00Z", clock.Now().Format(time.RFC3339Nano))
		time.Sleep(time.Second)
		require.Equal(t, time.Second, w.Now())
		_, err = w.AwaitZero()
		require.ErrorContains(t, err, "ready 1s too late")
		return nil, nil
	})
}

func TestParts(t *testing.T) {
	for options, want := range map[string]string{"all": "abc", "c\n a\r\nd": "ac", "": ""} {
		job, took := Job{Seed: 1, Options: map[string]string{PartsOption: options}}, ""
		if options == "all" {
			job.Options = nil
		}
		report, err := Run(t, job, func(_ context.Context, w *World) (*Report, error) {
			for _, name := range []string{"a", "b ", "c"} {
				if w.Part(name) {
					took += strings.TrimSpace(name)
				}
			}
			return nil, nil
		})
		require.NoError(t, err)
		require.Equal(t, want, took)
		require.Equal(t, "a\nb\nc\n", string(report.Artifacts[PartsArtifact]))
	}
}

func TestStratified(t *testing.T) {
	const n = 7
	var orders [2][]int
	for i := range 2 * n {
		orders[i/n] = append(orders[i/n], (&World{Seed: uint64(1 + i)}).Stratified("choice", n))
	}
	for _, order := range orders {
		require.ElementsMatch(t, []int{0, 1, 2, 3, 4, 5, 6}, order)
	}
	require.NotEqual(t, orders[0], orders[1])
}

func TestEachGroupCoversAllChoices(t *testing.T) {
	all := []int{0, 1, 2, 3, 4, 5, 6}
	choices := map[bool][]int{}
	for i := range 3 * len(all) {
		w := &World{Seed: uint64(1 + i)}
		group := w.Split("group", 3)
		choices[group] = append(choices[group], w.Stratified("choice", len(all)))
	}
	require.ElementsMatch(t, all, choices[true])
	require.ElementsMatch(t, append(all, all...), choices[false])
}
