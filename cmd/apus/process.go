package main

import (
	"fmt"
	"os"
	"runtime"
	"strings"

	"apus/cmd/entrypoint"
	"apus/cmd/internal/terminal"
)

// thisProcess returns the environment and the files of this process.
func thisProcess(args []string) entrypoint.Container {
	dir, err := os.Getwd()
	if err != nil {
		dir = "/proc/self/cwd"
	}
	c := entrypoint.Container{Args: args, Env: map[string]string{}, WorkDir: dir, Root: os.DirFS("/")}
	for _, setting := range os.Environ() {
		name, value, _ := strings.Cut(setting, "=")
		c.Env[name] = value
	}
	return c
}

func warn(warnings []string) {
	for _, warning := range warnings {
		fmt.Fprintln(terminal.Safe(os.Stderr), "apus: warning:", warning)
	}
}

// raiseGOMAXPROCS lets more goroutines run than the machine has CPUs. A goroutine in a file
// system call holds its P until the scheduler notices, which takes 20 µs or more, and storage
// servers do little else: with the default, a node handles a third fewer PUTs. A proxy on the
// same machine needs as many threads to get its share of the CPUs. An explicit GOMAXPROCS is
// respected.
func raiseGOMAXPROCS() {
	if n := runtime.GOMAXPROCS(0); os.Getenv("GOMAXPROCS") == "" {
		runtime.GOMAXPROCS(n + max(n, 6))
	}
}
