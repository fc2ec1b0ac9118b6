package gotest

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// TestMain lets this binary act as a seeded test binary. Its last argument selects one of
// fakeBehaviors.
func TestMain(m *testing.M) {
	behavior, isFake := fakeBehaviors[os.Args[len(os.Args)-1]]
	if !isFake {
		os.Exit(m.Run())
	}
	seed := "none"
	for setting := range strings.SplitSeq(os.Getenv(SeedEnv), ",") {
		if value, ok := strings.CutPrefix(setting, "seed="); ok {
			seed = value
		}
	}
	log := os.NewFile(logFD, "log")
	if info, err := log.Stat(); err != nil || info.Mode()&os.ModeNamedPipe == 0 {
		panic("no pipe to log to")
	}
	os.Exit(behavior(seed, log))
}

func logBubble(log *os.File, kind, test, hash string) { logBubbleWithIO(log, kind, test, hash, 0) }

func logBubbleWithIO(log *os.File, kind, test, hash string, io int) {
	fmt.Fprintf(log, "%s\t%s\t1\t2631\t%s\t12\t1.5s\tio=%d outside=0 preempted=2\n", kind, test, hash, io)
}

var fakeBehaviors = map[string]func(seed string, log *os.File) int{
	// TestOdd fails with odd seeds, TestAlways always; TestPlain has no bubble.
	"odd": func(seed string, log *os.File) int {
		for _, name := range []string{"TestPlain", "TestOdd", "TestAlways"} {
			if slices.Contains(os.Args, "-test.skip=^(TestPlain)$") && name == "TestPlain" {
				continue
			}
			fmt.Printf("\x16=== RUN   %s\n", name)
			if name != "TestPlain" {
				logBubble(log, "bubble", name, "hash"+seed)
			}
			result := "PASS"
			if name == "TestAlways" || name == "TestOdd" && strings.HasSuffix(seed, "1") {
				result = "FAIL"
				fmt.Printf("    x_test.go:1: seed %s\n", seed)
			}
			fmt.Printf("\x16--- %s: %s (0.25s)\n\x16=== NAME  \n", result, name)
		}
		fmt.Println("\x16FAIL")
		return 1
	},
	"panics": func(_ string, log *os.File) int {
		fmt.Print("\x16=== RUN   TestBefore\n\x16--- PASS: TestBefore (0.00s)\n\x16=== NAME  \n\x16=== RUN   TestX\n")
		logBubble(log, "crashed", "TestX", "cafe")
		fmt.Fprint(os.Stderr, "panic: out of cheese\n\ngoroutine 7 [running]:\n")
		return 2
	},
	"hangs": func(string, *os.File) int {
		fmt.Print("\x16=== RUN   TestX\n")
		time.Sleep(time.Hour) // without cgo, the runtime would report an empty select as a deadlock
		return 0
	},
	"exits": func(string, *os.File) int { return 3 },
	// Every third run of TestX differs. Every run of TestSocket differs, but it waits for a
	// socket only in the second.
	"wanders": func(_ string, log *os.File) int {
		run := os.Getenv("FAKE_RUNS")
		before, err := os.ReadFile(run)
		if err != nil {
			panic(err)
		}
		if err := os.WriteFile(run, append(before, 'x'), 0o600); err != nil {
			panic(err)
		}
		hash, waits, result := "same", 0, "PASS"
		if len(before)%3 == 2 {
			hash = "other"
		}
		if len(before) == 1 {
			waits, result = 4, "FAIL"
		}
		fmt.Printf("\x16=== RUN   TestSocket\n\x16--- %s: TestSocket (0.00s)\n\x16=== NAME  \n", result)
		fmt.Print("\x16=== RUN   TestX\n\x16--- PASS: TestX (0.00s)\n\x16=== NAME  \n")
		if strings.Contains(os.Getenv(SeedEnv), "decisions=1") {
			fmt.Fprintf(log, "d\tTestSocket\t1\t1\t%ds\tg1\t0\tmain.first\n", len(before))
			fmt.Fprintf(log, "d\tTestX\t1\t1\t0s\tg1\t0\tmain.first\nd\tTestX\t1\t2\t1.25s\tg4\t3\tmain.%s\n", hash)
		}
		logBubbleWithIO(log, "bubble", "TestSocket", fmt.Sprint(len(before)), waits)
		logBubble(log, "bubble", "TestX", hash)
		return 0
	},
	"socket": func(_ string, log *os.File) int {
		fmt.Print("\x16=== RUN   TestSocket\n\x16--- PASS: TestSocket (0.00s)\n\x16=== NAME  \n")
		logBubbleWithIO(log, "bubble", "TestSocket", "same", 1)
		return 0
	},
	"orphan": func(string, *os.File) int {
		fmt.Print("\x16=== RUN   TestX\n\x16--- PASS: TestX (0.00s)\n")
		if err := os.WriteFile(filepath.Join(os.Getenv("TMPDIR"), "left"), nil, 0o400); err != nil {
			panic(err)
		}
		_, err := syscall.ForkExec("/bin/sleep", []string{"sleep", "60"}, &syscall.ProcAttr{Files: []uintptr{0, 1, 2, logFD}})
		if err != nil {
			panic(err)
		}
		return 0
	},
}

// fake returns a fake test binary with the named behavior, and a runner for it.
func fake(t *testing.T, behavior string) (*Binary, *Runner) {
	t.Helper()
	self, err := os.Executable()
	require.NoError(t, err)
	scratch := NewScratch(t.TempDir())
	t.Cleanup(scratch.Close)
	binary := &Binary{Package: &Package{ImportPath: "example.com/x", Dir: t.TempDir(), Name: "x"}, Path: self}
	return binary, &Runner{Scratch: scratch, Environ: os.Environ(), Args: []string{behavior}, Limit: time.Minute}
}
