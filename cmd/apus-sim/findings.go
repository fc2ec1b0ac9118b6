package main

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"os"
	"path/filepath"
	"time"

	"github.com/spf13/cobra"

	"apus/sim/engine"
)

// findings collects the results of many runs. It sums them up, saves and prints failures, and
// shows progress.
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

// open starts the collection. state returns the progress line.
func (f *findings) open(cmd *cobra.Command, s *settings, state func() string) (err error) {
	if err := os.MkdirAll(s.out, 0o755); err != nil {
		return err
	}
	if f.results, err = os.Create(filepath.Join(s.out, resultsName)); err != nil {
		return err
	}
	f.out, f.dir, f.status = cmd.OutOrStdout(), s.out, state
	f.sum.begin()
	f.sum.coverage = newCoverage()
	f.progress = startProgress(cmd.ErrOrStderr(), state())
	return nil
}

// withOptionalTimeout is like context.WithTimeout, but a duration of 0 means no timeout.
func withOptionalTimeout(ctx context.Context, d time.Duration) (context.Context, context.CancelFunc) {
	if d == 0 {
		return ctx, func() {}
	}
	return context.WithTimeout(ctx, d)
}

// record records one result. A failure is saved in the directory called name. s supplies the
// file names for its replay command.
func (f *findings) record(s *settings, name string, result engine.Result) {
	f.sum.add(&result)
	if result.Failed() {
		dir := filepath.Join(f.dir, name)
		f.recordError(saveArtifacts(dir, s.replayLine(result.Job), &result))
		if !f.json {
			f.progress.suspend(func() { printFinding(f.out, s, &result, dir) })
		}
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

func (f *findings) recordError(err error) {
	if f.err == nil {
		f.err = err
	}
}

// close stops the progress display and returns any error from saving results.
func (f *findings) close() error {
	f.progress.stop()
	return errors.Join(f.err, f.results.Close())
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
