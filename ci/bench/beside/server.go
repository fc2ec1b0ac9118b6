package main

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"apus/ci/bench/load"
)

// server is a process that serves S3 from directories on one disk.
type server struct {
	name     string
	command  []string
	drives   int
	dir      string
	cmd      *exec.Cmd
	endpoint *load.Endpoint
}

func (s *server) String() string {
	return fmt.Sprintf("%s, %d drive%s", s.name, s.drives, map[bool]string{true: "s"}[s.drives > 1])
}

// start returns once the server has created a bucket.
func (s *server) start(ctx context.Context, root string) error {
	s.dir = filepath.Join(root, fmt.Sprint(s.name, s.drives))
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return err
	}
	address, drives := ln.Addr().String(), s.dir
	if s.drives > 1 {
		drives += fmt.Sprintf("/d{1...%d}", s.drives)
	}
	log, err := os.Create(s.dir + ".log")
	if err = errors.Join(err, ln.Close(), os.Mkdir(s.dir, 0o755)); err != nil {
		return err
	}
	defer log.Close()
	keys := load.Credentials{AccessKey: "benchmark", SecretKey: "benchmark", Region: "us-east-1"}
	s.cmd = exec.Command(s.command[0], append(s.command[1:], "server", drives, "--address", address)...)
	// With CI, MinIO accepts drives on the root file system. It is not to look for updates.
	s.cmd.Env = []string{"MINIO_ROOT_USER=" + keys.AccessKey, "MINIO_ROOT_PASSWORD=" + keys.SecretKey, "HOME=" + root, "CI=true", "MINIO_UPDATE=off", "MINIO_BROWSER=off"}
	s.cmd.Stdout, s.cmd.Stderr, s.cmd.SysProcAttr = log, log, &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	if err := s.cmd.Start(); err != nil {
		return err
	}
	s.endpoint = (&load.Endpoint{Host: address, LengthOnly: true}).WithS3(keys)
	for begun := time.Now(); ; time.Sleep(5 * time.Millisecond) {
		if err := s.endpoint.Create(ctx, "first", nil); err == nil || ctx.Err() != nil || time.Since(begun) > 30*time.Second {
			return err
		}
	}
}

func (s *server) stop() {
	if s.cmd != nil && s.cmd.Process != nil {
		_ = s.cmd.Process.Kill() // its data is of no further use
		_ = s.cmd.Wait()
	}
}

func (s *server) logTail() error {
	text, err := os.ReadFile(s.dir + ".log")
	return errors.Join(err, fmt.Errorf("its log ends with:\n%s", text[max(0, len(text)-2000):]))
}

func (s *server) proc(file string) (string, error) {
	text, err := os.ReadFile(fmt.Sprintf("/proc/%d/%s", s.cmd.Process.Pid, file))
	return string(text), err
}

// cpu returns the CPU time that the process has used.
func (s *server) cpu() (time.Duration, error) {
	text, err := s.proc("stat")
	if err != nil {
		return 0, err
	}
	var user, system time.Duration
	_, err = fmt.Sscan(strings.Join(strings.Fields(text[strings.LastIndex(text, ")"):])[12:14], " "), &user, &system)
	return (user + system) * 10 * time.Millisecond, err
}

func (s *server) residentMiB() (kib float64, err error) {
	text, err := s.proc("status")
	if _, rest, _ := strings.Cut(text, "VmRSS:"); err == nil {
		_, err = fmt.Sscan(rest, &kib)
	}
	return kib / 1024, err
}

// diskUsage returns the bytes in the blocks of all files and directories.
func (s *server) diskUsage() (bytes int64, err error) {
	err = filepath.WalkDir(s.dir, func(_ string, e fs.DirEntry, err error) error {
		var info fs.FileInfo
		if err == nil {
			info, err = e.Info()
		}
		if err == nil {
			bytes += 512 * info.Sys().(*syscall.Stat_t).Blocks
		} else if errors.Is(err, fs.ErrNotExist) { // the server has just removed it
			return nil
		}
		return err
	})
	return bytes, err
}
