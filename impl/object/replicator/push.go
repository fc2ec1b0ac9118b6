package replicator

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"path"
	"strconv"
	"strings"

	"apus/impl/client/rsync"
	"apus/impl/host"
	"apus/impl/object/repair"
	"apus/impl/object/ssync"
	"apus/impl/ring"
)

// push sends suffixes to a device. s selects them, and may have a callback for the objects
// that the device confirms.
func (p *pass) push(ctx context.Context, j *repair.Job, to *ring.Device, s ssync.Job) (ssync.Result, error) {
	if p.Unresponsive(to) {
		return ssync.Result{}, repair.ErrUnresponsive
	}
	// The peer would keep a corrupt copy from rsync, and handoffs would then remove their good ones.
	if !p.canRsync(j, s) || j.Device.AuditSuffixes(ctx, j.Policy, j.Part, s.Suffixes) != nil {
		return p.Send(ctx, j, to, s)
	}
	args, err := p.rsync.args(j, to, s.Suffixes)
	if err != nil {
		return ssync.Result{}, err
	}
	copyErr := p.runRsync(ctx, args)
	// An rsync that has failed may have delivered some files, which this request makes durable and adds to the suffix hashes.
	if _, err = p.Replicate(ctx, j, to, s.Suffixes, ""); err != nil || copyErr == nil {
		return ssync.Result{}, errors.Join(copyErr, err)
	}
	// rsync stops at a file that does not fit, and would never get to the tombstones behind it.
	result, err := p.Send(ctx, j, to, s)
	return result, errors.Join(copyErr, cmp.Or(err, errSentBySsync))
}

// errSentBySsync accompanies the error of an rsync whose work SSYNC has completed.
var errSentBySsync = errors.New("SSYNC has sent the suffixes instead")

// canRsync reports whether a job may use rsync, which copies files as they are.
func (p *pass) canRsync(j *repair.Job, s ssync.Job) bool {
	switch {
	case !p.useRsync, s.CheckOnly:
		return false
	case j.Policy.Strong: // the receiver would vote for files that it has not synced yet
		return false
	case s.Proved != nil: // a corrupt copy would keep the primaries from taking the good ones of other handoffs
		return false
	case j.Device.ReplayPending(): // some files may be incomplete
		return false
	}
	// Send skips the links of the other partition power, and moves those left from an increase.
	return j.NextPartPower() == 0 && !j.Device.HasOtherLinks(j.Policy, j.Part, j.Ring.PartPower(), s.Suffixes)
}

// args returns the rsync arguments. Object files are immutable, so existing ones are skipped.
// The temporary files of rsync are excluded.
func (o *rsyncOptions) args(j *repair.Job, to *ring.Device, suffixes []string) ([]string, error) {
	args := []string{
		"--recursive", "--whole-file", "--human-readable", "--xattrs", "--itemize-changes", "--ignore-existing",
		"--timeout=" + o.ioTimeout, "--contimeout=" + o.ioTimeout, "--bwlimit=" + o.bandwidth,
		"--exclude=.*." + strings.Repeat("[0-9a-zA-Z]", 6),
	}
	if o.compress && to.Region != j.Self.Region {
		args = append(args, "--compress")
	}
	part := strconv.FormatUint(uint64(j.Part), 10)
	for _, s := range suffixes {
		args = append(args, path.Join(j.Device.Path, j.Policy.DataDir(), part, s))
	}
	module, err := rsync.Module(o.module, to)
	return append(args, module+"/"+to.Device+"/"+j.Policy.DataDir()+"/"+part), err
}

var errRsync = errors.New("rsync failed")

func (p *pass) runRsync(ctx context.Context, args []string) error {
	limited, cancel := context.WithTimeout(ctx, p.rsync.timeout)
	defer cancel()
	watch := host.StartStopwatch()
	code, output, err := p.Host.Rsync(limited, args...)
	line := func(s string) string {
		if p.rsync.logLine > 0 {
			s = s[:min(len(s), p.rsync.logLine)]
		}
		return s
	}
	switch {
	case ctx.Err() != nil:
		return ctx.Err()
	case limited.Err() != nil:
		p.Log(ctx, slog.LevelError, line(fmt.Sprintf("Killing long-running rsync after %ds: %s", int(p.rsync.timeout.Seconds()), args)))
		return fmt.Errorf("%w: %w", errRsync, limited.Err())
	case err != nil:
		return fmt.Errorf("%w: %w", errRsync, err)
	}
	level := slog.LevelDebug
	if code != 0 {
		level = slog.LevelError
	}
	for l := range strings.Lines(string(output)) {
		l = strings.TrimSuffix(l, "\n")
		if l != "" && !strings.HasPrefix(l, "cd+") && (p.rsync.logTransfers || !strings.HasPrefix(l, "<")) {
			p.Log(ctx, level, l)
		}
	}
	if code != 0 {
		p.Log(ctx, slog.LevelError, line(fmt.Sprintf("Bad rsync return code: %d <- %s", code, args)))
		return fmt.Errorf("%w with code %d", errRsync, code)
	}
	from, to := args[len(args)-2], args[len(args)-1]
	p.Log(ctx, slog.LevelInfo, fmt.Sprintf("Successful rsync of %s to %s (%.03f)", from[:len(from)-3]+"...", to, watch.Elapsed().Seconds()))
	return nil
}
