package main

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"apus/sim/engine"
)

// lockDir creates dir, which is --out or a directory in it, and locks it against other commands.
// The kernel releases the lock if the process is killed. unlock also removes the directories
// that lockDir has created, if they are still empty.
func (s *settings) lockDir(dir string) (unlock func(), err error) {
	var created []string
	for d := dir; d != filepath.Dir(d); d = filepath.Dir(d) {
		if _, err := os.Lstat(d); !errors.Is(err, fs.ErrNotExist) {
			break
		}
		created = append(created, d)
	}
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return nil, fmt.Errorf("--out %q: must name a writable directory: %w", s.out, err)
	}
	held, err := os.Open(dir)
	if err != nil {
		return nil, fmt.Errorf("--out %q: %w", s.out, err)
	}
	// Other errors mean that the file system has no such locks, which is no reason to stop.
	if err := syscall.Flock(int(held.Fd()), syscall.LOCK_EX|syscall.LOCK_NB); errors.Is(err, syscall.EWOULDBLOCK) {
		held.Close()
		return nil, fmt.Errorf("another apus-sim is writing to %s; wait for it, or give another --out", dir)
	}
	return func() {
		for _, d := range created {
			_ = syscall.Rmdir(d) // fails if the command has saved something
		}
		_ = syscall.Flock(int(held.Fd()), syscall.LOCK_UN) // a child shares the lock between fork and exec
		held.Close()
	}, nil
}

// seedDirName returns the usual name of the directory in which a seed is saved.
func seedDirName(seed uint64) string { return fmt.Sprintf("seed-%d", seed) }

// jobDir returns the directory for the files of a job. That is dir, unless dir holds the failure
// of another job, which must not be overwritten. Then the job's digest is appended.
func jobDir(dir string, job engine.Job) string {
	own := dir + "-" + jobDigest(job)
	if _, err := os.Stat(own); err == nil || otherFailure(dir, job) != nil {
		return own
	}
	return dir
}

// otherFailure returns the result in dir if it is the failure of another job, and otherwise nil.
func otherFailure(dir string, job engine.Job) *engine.Result {
	saved, err := loadResult(filepath.Join(dir, resultName))
	if err != nil || !saved.Failed() || jobDigest(saved.Job) == jobDigest(job) {
		return nil
	}
	return saved
}

// jobDigest returns a short hash of everything that determines a run.
func jobDigest(job engine.Job) string {
	sum := sha256.New()
	fmt.Fprintln(sum, job.Scenario, job.Seed, job.For, string(job.Order))
	for _, name := range slices.Sorted(maps.Keys(job.Options)) {
		fmt.Fprintf(sum, "%q=%q\n", name, strings.TrimSpace(job.Options[name]))
	}
	return fmt.Sprintf("%.4x", sum.Sum(nil))
}
