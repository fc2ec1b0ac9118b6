//go:build linux && !portable

package real

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"math"
	"os"
	"os/exec"
	"os/user"
	"path"
	"strconv"

	"golang.org/x/sys/unix"

	"apus/impl/host"
)

// operator implements host.Operator.
type operator struct{}

var _ host.Operator = operator{}

func (operator) Signal(pid, signal int) error { return kill(pid, pid, signal) }

func (operator) SignalGroup(pid, signal int) error { return kill(pid, -pid, signal) }

// kill sends a signal to target, which is pid or, if negative, the group that pid leads.
func kill(pid, target, signal int) error {
	if pid <= 1 || pid > math.MaxInt32 { // 0 and below address many processes at once, and the kernel reads only 32 bits
		return fmt.Errorf("process %d must not be sent signals", pid)
	}
	err := unix.Kill(target, unix.Signal(signal))
	if errors.Is(err, unix.ESRCH) {
		return fs.ErrNotExist
	}
	return err
}

func (operator) Unmount(dir string) error {
	if !path.IsAbs(dir) || path.Clean(dir) == "/" {
		return fmt.Errorf("%q must not be unmounted", dir)
	}
	return wrap("unmount", dir, unix.Unmount(dir, unix.MNT_FORCE|unix.MNT_DETACH|unix.UMOUNT_NOFOLLOW))
}

func (operator) ReloadUnits(ctx context.Context) error {
	if out, err := exec.CommandContext(ctx, "systemctl", "daemon-reload").CombinedOutput(); err != nil {
		return fmt.Errorf("systemctl daemon-reload: %w: %s", err, out)
	}
	return nil
}

func (operator) Chown(name, owner string) error {
	u, err := user.Lookup(owner)
	if err != nil {
		return err
	}
	uid, err := strconv.Atoi(u.Uid)
	if err != nil {
		return err
	}
	return os.Chown(name, uid, -1)
}
