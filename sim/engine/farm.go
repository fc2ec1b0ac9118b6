package engine

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"iter"
	"os"
	"os/exec"
	"sort"
	"sync"
	"syscall"
	"time"

	"golang.org/x/sync/errgroup"

	"apus/sim/child"
)

// Farm runs jobs in worker processes.
type Farm struct {
	// Command returns the argument vector of the process that calls [Work]. The process reads
	// the job from its standard input as JSON, because a job with an entire workload in its
	// options is too long for an argument.
	Command func(Job) []string
	// Prepare, if not nil, completes a job before it is sent to a worker. The result contains
	// the original job.
	Prepare func(Job) (Job, error)
	// Check, if not nil, can reject the result of a job with an error.
	Check func(*Result) error
	// Workers is the number of concurrent workers.
	Workers int
	// Limit is the time after which a worker is considered hung; 0 is no limit. Its goroutines
	// are dumped, then it is killed. Time that the worker spent waiting for a processor is not
	// counted, so a busy machine causes no false hangs.
	Limit time.Duration
	// Cover is set if the workers were built with go build -cover. It returns the blocks that
	// a run covered, given the directory to which the worker wrote its coverage data.
	Cover func(ctx context.Context, dir string) ([]string, error)
}

// keptOutput is how many bytes of a worker's output are kept.
const keptOutput = 1 << 20

// Run runs the jobs and calls each for every result as it arrives, one at a time. It stops
// early if ctx is done, a worker cannot be started, or a job has a [UsageError].
func (f *Farm) Run(ctx context.Context, jobs iter.Seq[Job], each func(Result)) error {
	group, ctx := errgroup.WithContext(ctx)
	busy := make(chan struct{}, max(1, f.Workers))
	var mu sync.Mutex
	busy <- struct{}{}
	for job := range jobs { // fetched only when a worker is free: by then the caller may have no more jobs
		if ctx.Err() != nil {
			break
		}
		group.Go(func() error {
			defer func() { <-busy }()
			result, err := f.One(ctx, job)
			if ctx.Err() != nil {
				return nil
			}
			if err != nil {
				return err
			}
			mu.Lock()
			defer mu.Unlock()
			each(result)
			return nil
		})
		busy <- struct{}{}
	}
	return group.Wait()
}

// One runs one job.
func (f *Farm) One(ctx context.Context, job Job) (Result, error) {
	if f.Cover == nil {
		return f.runWorker(ctx, job, nil)
	}
	path, err := os.MkdirTemp("", "apus-sim-")
	if err != nil {
		return Result{Job: job}, err
	}
	defer os.RemoveAll(path)
	dir, err := os.Open(path)
	if err != nil {
		return Result{Job: job}, err
	}
	defer dir.Close()
	result, err := f.runWorker(ctx, job, dir)
	if err == nil && result.Report != nil { // a worker that crashes or hangs writes no counters
		result.Blocks, err = f.Cover(ctx, path)
	}
	return result, err
}

// runWorker runs a job in a new process, which writes its coverage data to coverDir if that is
// not nil.
func (f *Farm) runWorker(ctx context.Context, job Job, coverDir *os.File) (Result, error) {
	result := Result{Job: job}
	encoded, parts, err := f.encode(job)
	if err != nil {
		return result, err
	}
	defer parts.Close()
	logFile, environ, err := openEventLog(job.EventLog)
	if err != nil {
		return result, err
	}
	defer logFile.Close()
	reader, writer, err := os.Pipe()
	if err != nil {
		return result, err
	}
	defer reader.Close()
	argv := f.Command(job)
	output := child.NewOutput(keptOutput)
	cmd := exec.Command(argv[0], argv[1:]...)
	cmd.Args[0] = "worker"
	cmd.Dir = "/"
	cmd.Stdin, cmd.Stdout, cmd.Stderr = bytes.NewReader(encoded), output, output
	cmd.ExtraFiles = []*os.File{writer, logFile, parts}
	cmd.Env = environ
	if coverDir != nil { // passed as a descriptor, so that the environment is the same in every run
		cmd.ExtraFiles = append(cmd.ExtraFiles, coverDir)
		cmd.Env = append(cmd.Env, fmt.Sprint("GOCOVERDIR=/proc/self/fd/", coverFile))
	}
	// An interrupt from the terminal must reach only this process, which reports its progress
	// and stops its workers.
	cmd.SysProcAttr = child.Attributes()
	begun := time.Now()
	err = cmd.Start()
	writer.Close()
	if err != nil {
		return result, fmt.Errorf("starting a worker: %w", err)
	}
	ended := make(chan struct{})
	hung := make(chan bool, 1)
	go func() { hung <- child.Watch(ctx, cmd.Process, f.Limit, ended) }()
	reported, readErr := io.ReadAll(reader)
	waitErr := cmd.Wait()
	close(ended)
	f.fillResult(&result, reported, readErr, waitErr, <-hung, output)
	result.Wall = time.Since(begun)
	result.CPU = cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime()
	if usage, ok := cmd.ProcessState.SysUsage().(*syscall.Rusage); ok {
		result.MaxRSS = usage.Maxrss << 10
	}
	size, err := trimEventLog(logFile)
	if err == nil && job.EventLog == "" && result.Failed() {
		result.Story = make([]byte, size)
		_, err = logFile.ReadAt(result.Story, 0)
	}
	if err != nil {
		return result, fmt.Errorf("reading the event log of seed %d: %w", job.Seed, err)
	}
	return result, f.check(&result)
}

func (f *Farm) check(result *Result) error {
	switch {
	case result.Usage != "":
		return result.Usage
	case f.Check != nil:
		return f.Check(result)
	}
	return nil
}

// encode returns the job as sent to a worker, and a separate file with the parts of the run.
func (f *Farm) encode(job Job) (encoded []byte, parts *os.File, err error) {
	if f.Prepare != nil {
		if job, err = f.Prepare(job); err != nil {
			return nil, nil, err
		}
	}
	if parts, err = writeParts(&job); err != nil {
		return nil, nil, err
	}
	if encoded, err = json.Marshal(job); err != nil {
		return nil, nil, errors.Join(err, parts.Close())
	}
	return encoded, parts, nil
}

// fillResult fills result with the worker's report or, if there is none, with how the worker
// ended.
func (f *Farm) fillResult(result *Result, reported []byte, readErr, waitErr error, hung bool, output *child.Output) {
	job := result.Job
	if readErr == nil && waitErr == nil && json.Unmarshal(reported, result) == nil {
		result.Job = job
		return
	}
	kind := "crash"
	if hung {
		kind = "hang"
	}
	status := "exit status 0 without a report"
	if waitErr != nil {
		status = waitErr.Error()
	}
	if !hung && status == "signal: "+syscall.SIGKILL.String() {
		status += " (the worker may have run out of memory, or another process killed it)"
	}
	*result = Result{Job: job, Engine: Engine, Crash: &Crash{Kind: kind, Status: status, Output: output.String()}}
}

// createUnlinked returns an empty temporary file that is deleted when it is closed.
func createUnlinked() (*os.File, error) {
	file, err := os.CreateTemp("", "apus-sim-")
	if err != nil {
		return nil, err
	}
	return file, os.Remove(file.Name())
}

// openEventLog returns the file for the text log of a run, and the environment of the worker.
// A worker's environment, arguments and directory are the same for every run of a job on every
// machine, because even their size changes the memory layout.
func openEventLog(path string) (file *os.File, environ []string, err error) {
	mode := withEvents
	if path == "" {
		mode = notesOnly
		file, err = createUnlinked()
	} else {
		file, err = os.Create(path)
	}
	if err != nil {
		return nil, nil, err
	}
	if err := file.Truncate(textFileSize); err != nil {
		return nil, nil, errors.Join(err, file.Close())
	}
	return file, []string{
		workerEnv + "=" + mode,
		"GODEBUG=asyncpreemptoff=1,gcstoptheworld=2",
		"GOGC=off",
		"GOMAXPROCS=1",
		"GOTRACEBACK=all",
		"HOME=/",
		"PATH=/usr/bin:/bin",
		"TZ=UTC",
	}, nil
}

// trimEventLog truncates the file to the part that the worker wrote and returns its size. The
// text contains no zero bytes.
func trimEventLog(file *os.File) (size int64, err error) {
	var b [1]byte
	size = int64(sort.Search(textFileSize, func(i int) bool {
		if _, readErr := file.ReadAt(b[:], int64(i)); readErr != nil {
			err = readErr
		}
		return b[0] == 0
	}))
	return size, errors.Join(err, file.Truncate(size))
}
