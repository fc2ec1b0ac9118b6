package beside

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"time"

	"apus/ci/bench/load"
	"apus/ci/harness"
)

// server is a process that serves S3 from directories on one disk.
type server struct {
	name    string
	command []string
	drives  int
	dir     string
	*harness.Process
	endpoint *load.Endpoint
}

func (s *server) String() string {
	return fmt.Sprintf("%s, %d drive%s", s.name, s.drives, map[bool]string{true: "s"}[s.drives > 1])
}

// start returns once the server has created a bucket.
func (s *server) start(ctx context.Context, r *load.Run) error {
	s.dir = filepath.Join(r.Dir, fmt.Sprint(s.name, s.drives))
	port, err := harness.ReservePort()
	if err = errors.Join(err, os.Mkdir(s.dir, 0o755)); err != nil {
		return err
	}
	address, drives := fmt.Sprint("127.0.0.1:", port), s.dir
	if s.drives > 1 {
		drives += fmt.Sprintf("/d{1...%d}", s.drives)
	}
	cmd := exec.Command(s.command[0], append(s.command[1:], "server", drives, "--address", address)...)
	s.endpoint = &load.Endpoint{Host: address, LengthOnly: true, S3: &load.Credentials{}}
	*s.endpoint.S3, cmd.Env = load.MinIOEnvironment(r.Dir)
	if s.Process, err = r.Start(cmd, s.dir+".log"); err != nil {
		return err
	}
	return load.Await(ctx, 5*time.Millisecond, 30*time.Second, func() error { return s.endpoint.Create(ctx, "first", nil) })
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
