package shrink

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"pgregory.net/rapid"
)

func sample() Case {
	c := Case{Seed: 1}
	for i := range 400 {
		c.Parts = append(c.Parts, fmt.Sprintf("part %d", i))
	}
	return c
}

// samplePredicate fails if a case has three parts.
func samplePredicate(_ context.Context, c Case) (bool, error) {
	return slices.Contains(c.Parts, "part 7") && slices.Contains(c.Parts, "part 31") && slices.Contains(c.Parts, "part 350"), nil
}

func TestMinimise(t *testing.T) {
	got, err := Minimise(t.Context(), sample(), samplePredicate, Options{})
	if err != nil || !got.Complete || !slices.Equal(got.Parts, []string{"part 7", "part 31", "part 350"}) {
		t.Errorf("%q, complete %t, %v", got.Parts, got.Complete, err)
	}
	if got.Runs > 100 {
		t.Errorf("it took %d runs", got.Runs)
	}
}

func TestMinimiseStops(t *testing.T) {
	passes := func(context.Context, Case) (bool, error) { return false, nil }
	if _, err := Minimise(t.Context(), sample(), passes, Options{}); !errors.Is(err, ErrPasses) {
		t.Errorf("a case that passes: %v", err)
	}
	got, err := Minimise(t.Context(), sample(), samplePredicate, Options{Runs: 7})
	if err != nil || got.Runs != 7 || got.Complete {
		t.Errorf("7 runs: %d, complete %t, %v", got.Runs, got.Complete, err)
	}
	broken := errors.New("worker died")
	n := 0
	got, err = Minimise(t.Context(), sample(), func(ctx context.Context, c Case) (bool, error) {
		if n++; n == 5 {
			return false, broken
		}
		return samplePredicate(ctx, c)
	}, Options{})
	if !errors.Is(err, broken) || got.Parts == nil {
		t.Errorf("error is %v", err)
	}
	if ok, _ := samplePredicate(t.Context(), got.Case); !ok {
		t.Error("the best so far does not fail")
	}
	ctx, cancel := context.WithCancel(t.Context())
	n = 0
	_, err = Minimise(ctx, sample(), func(ctx context.Context, c Case) (bool, error) {
		if n++; n == 5 {
			cancel()
		}
		return samplePredicate(ctx, c)
	}, Options{})
	if !errors.Is(err, context.Canceled) {
		t.Errorf("error is %v", err)
	}
}

// The result does not depend on the number of workers, and no case that passed is run again.
func TestResultIndependentOfWorkers(t *testing.T) {
	var want Result
	for _, workers := range []int{1, 2, 7} {
		var mu sync.Mutex
		ran := map[string]bool{}
		got, err := Minimise(t.Context(), sample(), func(ctx context.Context, c Case) (bool, error) {
			fails, err := samplePredicate(ctx, c)
			if fails {
				time.Sleep(time.Millisecond) // so that later candidates finish first
			}
			mu.Lock()
			defer mu.Unlock()
			if ran[c.Key()] {
				t.Errorf("%s passed and ran again", c.Size())
			}
			ran[c.Key()] = !fails && ctx.Err() == nil
			return fails, err
		}, Options{Workers: workers, Runs: 60})
		if err != nil {
			t.Fatal(err)
		}
		if workers == 1 {
			want = got
		}
		if got.Key() != want.Key() || got.Runs != want.Runs {
			t.Errorf("%d workers: %s after %d runs, 1 worker: %s after %d", workers, got.Size(), got.Runs, want.Size(), want.Runs)
		}
	}
}

// An interrupted search resumes from its smallest case and does not rerun cases that passed.
func TestMinimiseResumes(t *testing.T) {
	passed, smallest, count := map[string]bool{}, sample(), 0
	var mu sync.Mutex // speculative runs are concurrent with the callbacks
	opt := Options{
		Runs: 20, Passes: func(key string) bool { return passed[key] },
		Smaller: func(c Case) error { smallest = c; return nil },
		Tried: func(_ int, c Case, fails bool) error {
			mu.Lock()
			defer mu.Unlock()
			passed[c.Key()] = !fails
			return nil
		},
	}
	predicate := func(ctx context.Context, c Case) (bool, error) {
		mu.Lock()
		defer mu.Unlock()
		count++
		if passed[c.Key()] {
			t.Errorf("%s ran again", c.Size())
		}
		return samplePredicate(ctx, c)
	}
	for range 20 {
		got, err := Minimise(t.Context(), smallest, predicate, opt)
		if err != nil {
			t.Fatal(err)
		}
		opt.Fails = true
		if got.Complete {
			if got.Size() != "3 parts" {
				t.Errorf("it ends with %s after %d runs", got.Size(), count)
			}
			return
		}
	}
	t.Errorf("it does not end in %d runs", count)
}

func TestGuessesComeFirst(t *testing.T) {
	c := sample()
	guess := Case{Seed: c.Seed, Parts: c.Parts[:40]}
	var sizes []string
	_, err := Minimise(t.Context(), c, func(ctx context.Context, c Case) (bool, error) {
		sizes = append(sizes, c.Size())
		return samplePredicate(ctx, c)
	}, Options{Fails: true, Runs: 1, Guesses: func(Case) []Case { return []Case{guess} }})
	if err != nil || !slices.Equal(sizes, []string{guess.Size()}) {
		t.Errorf("it ran %q, %v", sizes, err)
	}
}

func TestReduceFindsRequiredParts(t *testing.T) {
	rapid.Check(t, func(rt *rapid.T) {
		size := rapid.IntRange(0, 60).Draw(rt, "size")
		needles := rapid.SliceOfNDistinct(rapid.IntRange(0, 59), 0, 5, rapid.ID[int]).Draw(rt, "needles")
		needles = slices.DeleteFunc(needles, func(n int) bool { return n >= size })
		c := Case{Seed: 1}
		for i := range size {
			c.Parts = append(c.Parts, fmt.Sprint(i))
		}
		got, err := Minimise(t.Context(), c, func(_ context.Context, c Case) (bool, error) {
			return !slices.ContainsFunc(needles, func(n int) bool { return !slices.Contains(c.Parts, fmt.Sprint(n)) }), nil
		}, Options{Runs: 5000})
		if err != nil {
			rt.Fatal(err)
		}
		slices.Sort(needles)
		if want := fmt.Sprint(needles); fmt.Sprint(got.Parts) != want || !got.Complete {
			rt.Fatalf("%v instead of %v, complete %t", got.Parts, want, got.Complete)
		}
	})
}
