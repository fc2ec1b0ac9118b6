package engine

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"runtime/pprof"
	"syscall"
	"testing"
	"time"
)

// workerEnv marks the environment of a worker process. Its value selects whether events are
// logged in addition to notes. Both values have the same length.
const (
	workerEnv  = "APUS_SIM_WORKER"
	withEvents = "events"
	notesOnly  = "silent"
)

// File descriptors of a worker: its result, its text log, and the list of enabled parts. The
// last two are memory-mapped files of constant size, so the log survives a worker that crashes
// or hangs, and neither is in the Go heap, where it would change the run.
const (
	resultFile = 3
	textFile   = 4
	partsFile  = 5
	coverFile  = 6 // the directory for coverage data; only open if [Farm.Cover] is set

	textFileSize  = 4 << 30 // the file is sparse
	partsFileSize = 4 << 20
)

// Result is the outcome of a job.
type Result struct {
	Job
	Engine string  `json:"engine"`
	Report *Report `json:"report,omitempty"`
	// Error is set if the scenario could not be run.
	Error string `json:"error,omitempty"`
	// Usage is how a worker sends a [UsageError] to its farm.
	Usage UsageError `json:"usage,omitempty"`
	// Crash is set when the worker ended without a report.
	Crash *Crash `json:"crash,omitempty"`

	// Story is the text log of a failed run that has no EventLog.
	Story []byte `json:"-"`
	// Blocks are the basic blocks that the run covered, if [Farm.Cover] is set.
	Blocks []string `json:"-"`

	Wall   time.Duration `json:"wall"`
	CPU    time.Duration `json:"cpu"`
	MaxRSS int64         `json:"max_rss"` // bytes
}

// Crash describes a worker that ended without a report: a panic, a deadlock of the bubble, or
// a timeout. Each counts as a failure.
type Crash struct {
	Kind   string `json:"kind"` // "crash" or "hang"
	Status string `json:"status"`
	Output string `json:"output"` // includes the goroutine dump
}

// Failed reports whether the run had an error, a crash or a violation.
func (r *Result) Failed() bool {
	return r.Error != "" || r.Crash != nil || r.Report == nil || len(r.Report.Violations) > 0
}

// Work runs one job in this process, which a [Farm] started for it, and exits.
func Work(job Job, scenario Scenario) {
	out := os.NewFile(resultFile, "result")
	fail := func(err error) {
		result := &Result{Engine: Engine, Error: err.Error()}
		errors.As(err, &result.Usage)
		writeResult(out, result)
	}
	logBuf, err := syscall.Mmap(textFile, 0, textFileSize, syscall.PROT_READ|syscall.PROT_WRITE, syscall.MAP_SHARED)
	if err == nil {
		job.parts, err = syscall.Mmap(partsFile, 0, partsFileSize, syscall.PROT_READ, syscall.MAP_SHARED)
	}
	if err != nil {
		fail(fmt.Errorf("mapping the files of a worker: %w", err))
		return
	}
	job.abandon = func(r *Report) {
		writeResult(out, &Result{Engine: Engine, Report: r})
		syscall.Exit(0) // os.Exit(0) panics in a test
	}
	configureRuntime()
	test := func(t *testing.T) {
		defer profile(t, job.CPUProfile)()
		report, err := runBubble(t, job, scenario, textLog{logBuf, os.Getenv(workerEnv) == withEvents})
		if err != nil {
			fail(err)
			return
		}
		writeResult(out, &Result{Engine: Engine, Report: report}) // the farm knows the job
	}
	os.Args = os.Args[:1] // package testing parses the rest
	testing.Main(func(string, string) (bool, error) { return true, nil },
		[]testing.InternalTest{{Name: "Simulation", F: test}}, nil, nil)
}

// profile writes a CPU profile to file until stop is called.
func profile(t *testing.T, file string) (stop func()) {
	if file == "" {
		return func() {}
	}
	out, err := os.Create(file)
	if err == nil {
		err = pprof.StartCPUProfile(out)
	}
	if err != nil {
		t.Fatal(err)
	}
	return func() {
		pprof.StopCPUProfile()
		if err := out.Close(); err != nil {
			t.Fatal(err)
		}
	}
}

func writeResult(out *os.File, r *Result) {
	w := bufio.NewWriter(out)
	err := json.NewEncoder(w).Encode(r)
	if err == nil {
		err = w.Flush()
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "result:", err)
		os.Exit(1)
	}
}
