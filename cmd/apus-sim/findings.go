package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"time"

	"github.com/spf13/cobra"

	"apus/sim/engine"
)

// findings collects the results of many runs. It sums them up, saves failures, and shows
// progress, which includes a line for each of the first causes.
type findings struct {
	json bool // each result is printed as a line of JSON

	out      io.Writer
	dir      string
	sum      summary
	progress *progress
	status   func() string // returns the progress line
	results  *os.File
	err      error // first error from saving results
}

// open starts the collection. state returns the progress line. The caller must have locked --out.
func (f *findings) open(cmd *cobra.Command, s *settings, state func() string) {
	f.out, f.dir, f.status = cmd.OutOrStdout(), s.out, state
	f.sum.begin()
	f.sum.coverage = newCoverage()
	f.progress = startProgress(cmd.ErrOrStderr(), state())
}

// createResults replaces the results of an earlier command. That waits for the first result,
// because only a run can tell that some options are invalid.
func (f *findings) createResults() {
	if f.results == nil {
		var err error
		f.results, err = os.Create(filepath.Join(f.dir, resultsName))
		f.recordError(err)
	}
}

// withOptionalTimeout is like context.WithTimeout, but a duration of 0 means no timeout.
func withOptionalTimeout(ctx context.Context, d time.Duration) (context.Context, context.CancelFunc) {
	if d == 0 {
		return ctx, func() {}
	}
	return context.WithTimeout(ctx, d)
}

// record records one result. A failure is saved in dir. s supplies the file names for
// its replay command.
func (f *findings) record(s *settings, dir string, result engine.Result) {
	f.createResults()
	f.sum.add(&result)
	if result.Failed() {
		replay := s.replayLine(result.Job)
		f.recordError(saveArtifacts(dir, replay, &result))
		f.announce(f.sum.causes.add(&result, dir, replay))
	}
	line, err := json.Marshal(withoutArtifacts(result))
	f.recordError(err)
	line = append(line, '\n')
	_, err = f.results.Write(line)
	f.recordError(err)
	if f.json {
		_, err = f.out.Write(line)
		f.recordError(err)
	}
	f.progress.show(f.status())
}

// announce prints the first failure of a cause, so that a user need not wait for the summary.
func (f *findings) announce(group *cause) {
	if f.json || group.Count > 1 || len(f.sum.causes) > maxListed {
		return
	}
	f.progress.suspend(func() { fmt.Fprintln(safe(f.progress.w), group.headline()) })
}

// conclude saves the details, prints the summary unless JSON was printed, and returns outcome.
func (f *findings) conclude(cmd *cobra.Command, outcome error) error {
	if f.json {
		return f.sum.conclude(cmd, io.Discard, f.dir, outcome)
	}
	return f.sum.conclude(cmd, f.out, f.dir, outcome)
}

func (f *findings) recordError(err error) {
	if f.err == nil {
		f.err = err
	}
}

// close stops the progress display and returns err, with which the runs have ended, and any
// error from saving results.
func (f *findings) close(err error) error {
	f.progress.stop()
	if err == nil {
		f.createResults()
	}
	if f.results != nil {
		f.recordError(f.results.Close())
	}
	return errors.Join(err, f.err)
}

// withoutArtifacts returns result without its artifacts, which are saved in separate files.
func withoutArtifacts(result engine.Result) engine.Result {
	if result.Report != nil {
		report := *result.Report
		report.Artifacts = nil
		result.Report = &report
	}
	return result
}
