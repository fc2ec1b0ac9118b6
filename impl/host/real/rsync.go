//go:build linux && !portable

package real

import (
	"context"
	"errors"
	"os"
	"os/exec"
	"syscall"
	"time"

	"apus/impl/host"
)

const (
	rsyncKillDelay = 5 * time.Second // from SIGTERM to SIGKILL
	maxRsyncOutput = 1 << 20         // maximum bytes of output kept
)

var _ host.Rsync = rsync

// rsync implements host.Rsync. It uses the C locale, so that the output is the same
// everywhere.
func rsync(ctx context.Context, args ...string) (code int, output []byte, err error) {
	var out prefixBuffer
	cmd := exec.CommandContext(ctx, "rsync", args...)
	cmd.Env = append(os.Environ(), "LC_ALL=C")
	cmd.Stdout, cmd.Stderr = &out, &out
	cmd.Cancel = func() error { return cmd.Process.Signal(syscall.SIGTERM) }
	cmd.WaitDelay = rsyncKillDelay
	err = cmd.Run()
	var exit *exec.ExitError
	if errors.As(err, &exit) && exit.Exited() && ctx.Err() == nil {
		return exit.ExitCode(), out.kept, nil
	}
	return 0, out.kept, err
}

// prefixBuffer keeps the first maxRsyncOutput bytes written to it.
type prefixBuffer struct{ kept []byte }

func (h *prefixBuffer) Write(p []byte) (int, error) {
	h.kept = append(h.kept, p[:min(len(p), maxRsyncOutput-len(h.kept))]...)
	return len(p), nil
}
