// Package driveaudit implements swift-drive-audit, which is run from cron. It scans the kernel
// log for disk errors, unmounts the affected Swift devices and comments them out in
// /etc/fstab, so that Swift works around them until the disk is replaced.
//
// It only touches file systems that are visible at a directory under device_dir, never at / or
// elsewhere. It edits /etc/fstab first, so that if it is interrupted, the next run finds the
// device still mounted and finishes the job.
//
// Swift's tool also matches /srv/node2 for the device_dir /srv/node. This one exits with 1 if it
// could not unmount a device or edit /etc/fstab.
package driveaudit

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"path"
	"slices"
	"time"

	"apus/impl/config"
	"apus/impl/host"
	"apus/impl/telemetry/logs"
	"apus/impl/telemetry/recon"
	"apus/impl/tools"
)

const (
	name  = "drive-audit" // the configuration section and the log name
	usage = "Usage: swift-drive-audit CONF_FILE\n"
)

// options holds the options of the [drive-audit] section.
type options struct {
	deviceDir  string
	age        time.Duration // older errors are ignored
	errorLimit int64         // number of errors at which a device is unmounted
	unmount    bool
	logPattern string
	patterns   []pattern
	reconPath  string
	user       string
	toConsole  bool
}

// audit holds the state of one run.
type audit struct {
	options
	host *host.Host
	log  *slog.Logger
}

// Run runs swift-drive-audit. Disk errors do not affect the exit code, but a failure to act on
// them does.
func Run(ctx context.Context, h *host.Host, args []string, std tools.Std) int {
	if len(args) == 0 {
		fmt.Fprint(std.Out, usage)
		return tools.ExitError
	}
	if args[0] == "-h" || args[0] == "--help" {
		fmt.Fprint(std.Out, usage)
		return tools.ExitOK
	}
	section, err := load(h.FS, std.Abs(args[0]))
	var o options
	if err == nil {
		o, err = readOptions(section)
	}
	if err == nil && h.Operator == nil {
		err = errors.New("unmounting devices is not supported on this host")
	}
	if err != nil {
		fmt.Fprintf(std.Err, "swift-drive-audit: %v\n", err)
		return tools.ExitError
	}
	logged := logs.ReadOptions(section, "", name)
	log := logs.Configured(h.Log, logged)
	if o.toConsole && !logs.OnConsole(log) {
		console := logs.Configured((&logs.Outputs{Console: std.Err}).Logger(name), logged)
		log = slog.New(slog.NewMultiHandler(log.Handler(), console.Handler()))
	}
	a := &audit{o, h, log}
	if err := a.run(ctx); err != nil {
		log.Error("Drive audit failed", "error", err)
		fmt.Fprintf(std.Err, "swift-drive-audit: %v\n", err)
		return tools.ExitError
	}
	return tools.ExitOK
}

func load(hfs host.FS, file string) (*config.Section, error) {
	f, err := config.Load(hfs, file)
	if err != nil {
		return nil, err
	}
	if !f.Has(name) {
		return nil, fmt.Errorf("%s has no section [%s]", file, name)
	}
	return f.Plain().Section(name), nil
}

func readOptions(s *config.Section) (options, error) {
	o := options{
		deviceDir:  path.Clean(s.String("device_dir", "/srv/node")),
		age:        time.Duration(s.Int("minutes", 60, 0, 1e6)) * time.Minute,
		errorLimit: s.Int("error_limit", 1, 0, 1e12),
		unmount:    s.Bool("unmount_failed_device", true),
		logPattern: s.String("log_file_pattern", "/var/log/kern.*[!.][!g][!z]"),
		reconPath:  s.String("recon_cache_path", recon.DefaultPath),
		user:       s.String("user", "swift"),
		toConsole:  s.Bool("log_to_console", false),
	}
	if !path.IsAbs(o.deviceDir) || o.deviceDir == "/" {
		s.Fail("device_dir", "must be the directory that contains the Swift devices, such as /srv/node")
	}
	if !path.IsAbs(o.logPattern) {
		s.Fail("log_file_pattern", "must be an absolute path")
	}
	for _, key := range s.Prefixed("regex_pattern_") {
		p, err := compile(s.String(key, ""))
		if err != nil {
			s.Fail(key, "is not a valid regular expression: "+err.Error())
		}
		o.patterns = append(o.patterns, p)
	}
	if len(o.patterns) == 0 {
		o.patterns = defaultPatterns()
	}
	return o, s.Err()
}

func (a *audit) run(ctx context.Context) error {
	devices, err := a.devices()
	if err != nil {
		return err
	}
	if len(devices) == 0 {
		a.log.Error("No devices are mounted", "device_dir", a.deviceDir)
	}
	found, err := a.countErrors()
	if err != nil {
		return err
	}
	a.log.Debug("Errors found in the kernel log", "devices", fmt.Sprint(found))
	stats, total, unmounted := map[string]any{}, int64(0), 0
	var errs []error
	for _, mount := range slices.Sorted(maps.Keys(devices)) {
		count := found[devices[mount]]
		stats[mount] = int64(0)
		if count == 0 || count < a.errorLimit {
			continue
		}
		stats[mount], total = count, total+count
		if !a.unmount {
			a.log.Info("Device has errors, but unmounting is disabled", "device", mount, "errors", count)
			continue
		}
		a.log.Info("Unmounting device and commenting it out in /etc/fstab", "device", mount, "errors", count)
		if err := a.remove(mount); err != nil {
			errs = append(errs, err)
		}
		unmounted++
	}
	stats["drive_audit_errors"] = total
	a.writeRecon(ctx, stats)
	if unmounted == 0 {
		a.log.Info("No drives were unmounted")
	} else if info, err := a.host.FS.Stat("/run/systemd/system"); err == nil && info.IsDir() {
		errs = append(errs, a.host.Operator.ReloadUnits(ctx))
	}
	return errors.Join(errs...)
}

// remove comments a device out in /etc/fstab and unmounts it.
func (a *audit) remove(mount string) error {
	err := commentOut(a.host.FS, mount)
	if err != nil {
		err = fmt.Errorf("%s is still in %s; comment out its line manually: %w", mount, fstab, err)
	}
	if unmountErr := a.host.Operator.Unmount(mount); unmountErr != nil {
		return errors.Join(err, fmt.Errorf("%s is still mounted; run this tool as root: %w", mount, unmountErr))
	}
	return err
}

// writeRecon writes the stats to the recon cache, for the recon filter, which runs as another
// user.
func (a *audit) writeRecon(ctx context.Context, stats map[string]any) {
	err := recon.New(a.host.FS, a.reconPath).Update(ctx, recon.DriveFile, stats)
	if err == nil {
		err = a.host.Operator.Chown(path.Join(a.reconPath, recon.DriveFile), a.user)
	}
	if err != nil {
		a.log.Error("Cannot update the recon cache", "error", err)
	}
}
