package sweep_test

import (
	"bytes"
	"context"
	"errors"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"apus/impl/config"
	"apus/impl/event"
	"apus/impl/lib/panics"
	"apus/impl/storage/sweep"
)

func TestEvery(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithCancel(t.Context())
		start := time.Now()
		var at, passes []time.Duration
		ev := &event.Sink{Pass: func(e event.Pass) { passes = append(passes, e.Duration) }}
		sweep.Every(ctx, time.Minute, nil, ev, func() error {
			at = append(at, time.Since(start))
			switch len(at) {
			case 1:
				time.Sleep(time.Second)
			case 2:
				time.Sleep(time.Hour)
				return errors.New("not done")
			case 3:
				cancel()
			}
			return nil
		})
		if len(at) != 3 || at[0] >= time.Minute || at[1]-at[0] != time.Minute || at[2]-at[1] != time.Hour {
			t.Errorf("sweeps began after %v", at)
		}
		if len(passes) != 1 || passes[0] != time.Second {
			t.Errorf("completed passes took %v, want only the first", passes)
		}
	})
}

func TestReadPause(t *testing.T) {
	for options, want := range map[string]time.Duration{
		"":                                       20 * time.Millisecond,
		"things_per_second = 4":                  250 * time.Millisecond,
		"things_per_second = 0":                  0,
		"slowdown = 0.09":                        100 * time.Millisecond,
		"slowdown = 5\nthings_per_second = 1000": time.Millisecond,
	} {
		f, err := config.Parse("[x]\n"+options+"\n", "x.conf")
		if err != nil {
			t.Fatal(err)
		}
		got := sweep.ReadPause(f.Section("x"), "things_per_second", slog.New(slog.DiscardHandler))
		if got.Round(time.Microsecond) != want || f.Err() != nil {
			t.Errorf("%q: %v, %v; want %v", options, got, f.Err(), want)
		}
	}
}

func TestPanicEndsOnlyItsPass(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithCancel(t.Context())
		var out bytes.Buffer
		passes := 0
		sweep.Every(ctx, time.Minute, slog.New(slog.NewTextHandler(&out, nil)), nil, func() error {
			if passes++; passes == 1 {
				panic(panics.Injected)
			}
			cancel()
			return nil
		})
		if passes != 2 || !strings.Contains(out.String(), "panic in a pass") {
			t.Errorf("%d passes; logged %q", passes, &out)
		}
	})
}

func TestQuiet(t *testing.T) {
	var q sweep.Quiet
	for i, pass := range []struct {
		idle bool
		want slog.Level
	}{{true, slog.LevelInfo}, {true, slog.LevelDebug}, {false, slog.LevelInfo}, {true, slog.LevelInfo}, {true, slog.LevelDebug}} {
		if got := q.Level(pass.idle); got != pass.want {
			t.Errorf("pass %d logs at level %v", i, got)
		}
	}
}
