package gotest

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// Exact proves that a seed gives the same run each time.
type Exact struct {
	Runner *Runner
	Runs   int // how often a job runs
}

// Verdict is what repeated runs of a job say.
type Verdict struct {
	Job       Job
	Runs      int
	Identical int // runs that agree with most; 0 if no bubble is compared
	Compared  int // bubbles of one run
	// LeftOut are bubbles that are not compared, since they waited for what no seed decides
	// in one of the runs. Each is told as it was in the first that did.
	LeftOut []Bubble
	// Preempted is in how many runs the wall clock ended a turn in a bubble that is compared.
	Preempted int
	First     *Result // of the first run
	// Difference is the first decision that differed, when the job ran again with its
	// decisions told. It is nil if those runs were the same.
	Difference *Difference
}

// Difference is where two runs part.
type Difference struct {
	Run  int    `json:"run"` // that parts from the first one
	This string `json:"this"`
	That string `json:"that"` // lines of the runtime; empty where a run has ended
}

// Check runs a job again and again, one run after the other.
func (e *Exact) Check(ctx context.Context, job Job) (*Verdict, error) {
	verdict := &Verdict{Job: job, Runs: e.Runs}
	left := leftOut{}
	results := make([]Result, e.Runs)
	for run := range results {
		result, err := e.Runner.Run(ctx, job, nil)
		if err != nil {
			return nil, err
		}
		verdict.LeftOut = append(verdict.LeftOut, left.add(&result)...)
		if run > 0 {
			result.Output = "" // may be long, and is not compared
		}
		results[run] = result
	}
	verdict.compare(results, left)
	if verdict.Compared == 0 || verdict.Identical == e.Runs {
		return verdict, nil
	}
	var err error
	verdict.Difference, err = e.part(ctx, job, left)
	return verdict, err
}

// compare counts what is alike in all runs of a job.
func (v *Verdict) compare(results []Result, left leftOut) {
	v.First = &results[0]
	for _, b := range v.First.Bubbles {
		if !left.has(b) {
			v.Compared++
		}
	}
	if v.Compared == 0 {
		return
	}
	counts := map[string]int{}
	for i := range results {
		print := fingerprint(&results[i], left)
		counts[print]++
		if slices.ContainsFunc(results[i].Bubbles, func(b Bubble) bool { return b.Preempted > 0 && !left.has(b) }) {
			v.Preempted++
		}
		v.Identical = max(v.Identical, counts[print])
	}
}

// fingerprint is what two identical runs have in common: the decisions in all bubbles that are
// compared, and how the tests with bubbles ended, but for those that have one left out.
func fingerprint(r *Result, left leftOut) string {
	var lines, open []string
	governed := map[string]bool{}
	for _, b := range r.Bubbles {
		if left.has(b) {
			open = append(open, b.Test+"/")
			continue
		}
		governed[top(b.Test)] = true
		lines = append(lines, fmt.Sprint(b.Test, " ", b.Number, " ", b.Decisions, " ", b.Hash, " ", b.Virtual, " ", b.Crashed))
	}
	for _, test := range r.Tests {
		isOpen := func(of string) bool { return strings.HasPrefix(of, test.Name+"/") }
		if governed[top(test.Name)] && !slices.ContainsFunc(open, isOpen) {
			lines = append(lines, test.Name+" "+string(test.Outcome))
		}
	}
	slices.Sort(lines)
	return strings.Join(lines, "\n")
}

// part keeps the decisions of one run, and looks for the first that differs in others.
func (e *Exact) part(ctx context.Context, job Job, left leftOut) (*Difference, error) {
	scratch, err := e.Runner.Scratch.Claim("log-" + short(job.Binary.ImportPath) + fmt.Sprint("-", job.Seed))
	if err != nil {
		return nil, err
	}
	defer func() { _ = scratch.Release() }() // what stays is removed by the next claim
	kept, err := os.Create(filepath.Join(scratch.Dir, "decisions"))
	if err != nil {
		return nil, err
	}
	defer kept.Close()
	buffered := bufio.NewWriterSize(kept, 1<<20)
	result, err := e.Runner.Run(ctx, job, buffered)
	if err != nil {
		return nil, err
	}
	left.add(&result)
	if err := buffered.Flush(); err != nil {
		return nil, err
	}
	for run := 2; run <= e.Runs; run++ {
		if _, err := kept.Seek(0, io.SeekStart); err != nil {
			return nil, err
		}
		compared := newComparison(kept, left)
		result, err := e.Runner.Run(ctx, job, compared)
		if err != nil {
			return nil, err
		}
		difference, err := compared.end()
		if err != nil {
			return nil, err
		}
		left.add(&result)
		if difference != nil && !left.hasLine([]byte(difference.This)) && !left.hasLine([]byte(difference.That)) {
			difference.Run = run
			return difference, nil
		}
	}
	return nil, nil
}

// comparison is written the lines of one run and reads those of another.
type comparison struct {
	other *bufio.Reader
	left  leftOut
	found *Difference
	err   error
}

func newComparison(other io.Reader, left leftOut) *comparison {
	return &comparison{other: bufio.NewReaderSize(other, 1<<20), left: left}
}

// Write takes one line.
func (c *comparison) Write(line []byte) (int, error) {
	if c.found != nil || c.err != nil || c.left.hasLine(line) {
		return len(line), nil
	}
	if that := c.next(); c.err == nil && !bytes.Equal(line, that) {
		c.found = &Difference{This: string(that), That: string(line)}
	}
	return len(line), nil
}

// next reads the next line of the other run that is compared; none at its end.
func (c *comparison) next() []byte {
	for {
		line, err := c.other.ReadSlice('\n')
		if err != nil && !errors.Is(err, io.EOF) {
			c.err = err
		}
		if err != nil || !c.left.hasLine(line) {
			return line
		}
	}
}

// end says where the runs part; nil if they are the same.
func (c *comparison) end() (*Difference, error) {
	if c.found != nil || c.err != nil {
		return c.found, c.err
	}
	if that := c.next(); len(that) > 0 {
		return &Difference{This: string(that)}, c.err
	}
	return nil, c.err
}

// Decision is one line of the runtime about who ran.
type Decision struct {
	Test, Bubble, Number string
	Time                 string // virtual, since the bubble began
	Goroutine            string
	Drawn                string // how often chance was asked in the bubble
	Function             string // that the goroutine was started with
}

// ParseDecision reads a line; ok is false for an empty one.
func ParseDecision(line string) (d Decision, ok bool) {
	fields := strings.Split(strings.TrimSuffix(line, "\n"), "\t")
	if len(fields) != 8 {
		return d, false
	}
	return Decision{fields[1], fields[2], fields[3], fields[4], fields[5], fields[6], fields[7]}, true
}
