// Command apus-sim runs deterministic simulations of complete clusters. It runs many seeds,
// replays one, minimizes a failing fault plan and draws a timeline.
//
// The binary is its own worker: it starts itself once for each seed. When built with the
// runtime overlay that its overlay command writes, it is deterministic: a seed always gives
// the same run. A plain build is best effort. Its reports name the engine.
package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"runtime"
	"syscall"

	"apus/cmd/internal/terminal"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM, syscall.SIGHUP)
	defer stop()
	root := newCommand(scenarios())
	root.SetOut(terminal.Safe(os.Stdout))
	err := root.ExecuteContext(ctx)
	switch {
	case errors.Is(err, errFound):
		os.Exit(1)
	case errors.Is(err, context.Canceled):
		fmt.Fprintln(os.Stderr, "apus-sim: interrupted")
		os.Exit(2)
	case err != nil:
		fmt.Fprintln(terminal.Safe(os.Stderr), "apus-sim:", err)
		os.Exit(2)
	}
}

// safe returns a writer for text from runs, such as object names, which must not control a terminal.
func safe(w io.Writer) io.Writer {
	if file, ok := w.(*os.File); ok {
		return terminal.Safe(file)
	}
	return w
}

// errFound reports that a failure was found and has already been printed.
var errFound = errors.New("violations were found")

// errInterrupted reports that a signal has stopped a command that runs many seeds.
var errInterrupted = errors.New("interrupted")

// reserveProcs raises GOMAXPROCS so that this many child processes can be waited for at once.
// The deterministic runtime does not take the P from a goroutine that waits for a process, and
// other goroutines must still read the output.
func reserveProcs(processes int) { runtime.GOMAXPROCS(processes + runtime.NumCPU()) }
