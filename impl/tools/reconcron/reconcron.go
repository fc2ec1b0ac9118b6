// Package reconcron implements swift-recon-cron, which cron runs on object servers. It counts
// the async pendings on the devices and writes the number to the recon cache, for swift-recon
// -a. Runs are serialized by a lock; a second run waits briefly and then fails.
package reconcron

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"path"
	"strings"
	"time"

	"apus/impl/config"
	"apus/impl/host"
	"apus/impl/storage/devices"
	"apus/impl/telemetry/recon"
	"apus/impl/tools"
)

const help = `Usage: swift-recon-cron CONF_FILE
Example: swift-recon-cron /etc/swift/object-server.conf
`

const (
	section     = "filter:recon"
	asyncDir    = "async_pending"
	lockTimeout = 10 * time.Second // waiting for another run's lock
)

// Run runs swift-recon-cron.
func Run(ctx context.Context, h *host.Host, args []string, std tools.Std) int {
	if len(args) == 0 {
		fmt.Fprint(std.Out, help)
		return 1
	}
	if args[0] == "-h" || args[0] == "--help" {
		fmt.Fprint(std.Out, help)
		return 0
	}
	file, err := config.Load(h.FS, std.Abs(args[0]))
	if err == nil && !file.Has(section) {
		err = fmt.Errorf("%s has no section [%s]", args[0], section)
	}
	if err != nil {
		fmt.Fprintf(std.Err, "swift-recon-cron: %v\n", err)
		return 1
	}
	if err := count(ctx, h, file.Section(section)); err != nil {
		fmt.Fprintf(std.Out, "Exception during recon-cron while accessing devices: %v\n", err)
		return 1
	}
	return 0
}

func count(ctx context.Context, h *host.Host, opts *config.Section) error {
	lock, err := acquireLock(ctx, h.FS, path.Join(opts.String("recon_lock_path", "/var/lock"), "swift-recon-object-cron"))
	if err != nil {
		return err
	}
	defer lock.Close() // nothing was written
	n, err := countPending(ctx, h.FS, devices.ReadRoot(opts))
	if err != nil {
		return err
	}
	values := map[string]any{"async_pending": n, "async_pending_last": float64(h.Clock.Now().UnixMicro()) / 1e6}
	if err := recon.New(h.FS, opts.String("recon_cache_path", recon.DefaultPath)).Update(ctx, recon.ObjectFile, values); err != nil {
		// As in Swift, this is not a failure, because the count succeeded.
		h.Log.LogAttrs(ctx, slog.LevelError, "cannot write the recon cache", slog.Any("error", err))
	}
	return nil
}

// acquireLock waits until no other run holds the lock. Closing the returned file releases it.
func acquireLock(ctx context.Context, fsys host.FS, dir string) (host.File, error) {
	if err := fsys.MkdirAll(dir, 0o755); err != nil {
		return nil, err
	}
	name := path.Join(dir, ".lock")
	file, err := host.LockFile(ctx, fsys, name, 0o644, lockTimeout)
	if errors.Is(err, host.ErrWouldBlock) {
		err = fmt.Errorf("another run has the lock %s", name)
	}
	return file, err
}

// countPending counts the async pendings of all policies on all devices under root. It ignores
// directories that vanish during the scan.
func countPending(ctx context.Context, fsys host.FS, root string) (n int, err error) {
	dirs, err := subdirs(fsys, []string{root}, func(string) bool { return true })
	if err == nil {
		dirs, err = subdirs(fsys, dirs, func(name string) bool { return name == asyncDir || strings.HasPrefix(name, asyncDir+"-") })
	}
	if err == nil {
		dirs, err = subdirs(fsys, dirs, func(string) bool { return true })
	}
	for _, dir := range dirs {
		updates, e := fsys.ReadDir(dir)
		if e != nil && !errors.Is(e, fs.ErrNotExist) {
			return n, e
		}
		if ctx.Err() != nil {
			return n, ctx.Err()
		}
		n += len(updates)
	}
	return n, err
}

// subdirs lists the subdirectories of dirs whose names match. It follows symlinks, since
// devices may be links.
func subdirs(fsys host.FS, dirs []string, match func(name string) bool) (found []string, err error) {
	for _, dir := range dirs {
		entries, err := fsys.ReadDir(dir)
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return nil, err
		}
		for _, e := range entries {
			name := path.Join(dir, e.Name())
			if !match(e.Name()) {
				continue
			}
			if info, err := fsys.Stat(name); err == nil && info.IsDir() {
				found = append(found, name)
			}
		}
	}
	return found, nil
}
