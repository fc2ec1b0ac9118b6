package scan

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path"
	"slices"
	"time"

	"apus/impl/host"
	"apus/impl/storage/secretusage"
)

const (
	// saveInterval is the most work that a crash makes a pass repeat.
	saveInterval = 10 * time.Second
	// maxSecrets limits the number of secrets that a pass keeps apart.
	maxSecrets = 256
)

// pass is one walk over a device, with its record.
type pass struct {
	device
	options Options
	guard   *guard                  // nil unless the pass rewraps
	stopAll context.CancelCauseFunc // ends the passes of all devices
	stop    context.CancelCauseFunc // ends this one

	lock   host.File
	record secretusage.Record
	saved  host.Stopwatch
}

func (p *pass) run(ctx context.Context) Result {
	result := Result{Server: p.kind, Device: p.path()}
	if ctx.Err() != nil {
		return result
	}
	err := p.open()
	if err == nil {
		defer p.lock.Close() // nothing was written to it
		err = p.walk(ctx, &result)
	}
	if err != nil && !errors.Is(err, context.Cause(ctx)) {
		result.Tally.Fail(fmt.Errorf("%s: %w", p.path(), err))
	}
	return result
}

// open locks and reads the record.
func (p *pass) open() (err error) {
	fsys, dir := p.host.FS, secretusage.Dir(p.path())
	if err := p.files.Devices.Check(p.host, p.name); err != nil {
		return err
	}
	if err := fsys.Mkdir(dir, 0o755); err != nil && !errors.Is(err, fs.ErrExist) {
		return err
	}
	if err := fsys.SyncDir(p.path()); err != nil {
		return err
	}
	p.lock, err = host.TryLockFile(fsys, path.Join(dir, string(p.kind)+".lock"), host.ReadWrite|host.Create, 0o644)
	if errors.Is(err, host.ErrWouldBlock) {
		return fmt.Errorf("another process is scanning its %ss", p.kind)
	}
	if err != nil {
		return err
	}
	if p.record, err = secretusage.Read(fsys, p.path(), p.kind); err != nil {
		_ = p.lock.Close() // nothing was written to it
	}
	return err
}

func (p *pass) walk(ctx context.Context, result *Result) error {
	rings, err := p.kind.RingSum(p.host.FS, p.swiftDir, p.swift.Policies)
	if err != nil {
		return err
	}
	action := "scan"
	if r := p.options.Rewrap; r != nil {
		action = fmt.Sprintf("rewrap %q to %q", r.From, r.Secrets.Active())
	}
	result.Resumed = p.record.Begin(action, rings, p.host.Clock.Now())
	progress := p.record.Current
	ctx, p.stop = context.WithCancelCause(ctx)
	defer p.stop(nil)
	p.saved = host.StartStopwatch()
	walk(ctx, p.device, p.options, p, positionOf(progress.Position))
	result.Tally.Add(progress.Tally)
	if err = p.checkRings(); err == nil && ctx.Err() == nil {
		p.record.Finish(p.host.Clock.Now())
	}
	if err == nil {
		err = p.save()
	}
	if err == nil && p.record.Current == nil {
		result.Complete = true
		return nil
	}
	if cause := context.Cause(ctx); cause != nil {
		return cause
	}
	return err
}

// checkRings notes if the rings have changed during the pass.
func (p *pass) checkRings() error {
	rings, err := p.kind.RingSum(p.host.FS, p.swiftDir, p.swift.Policies)
	if err == nil && rings != p.record.Current.Rings {
		p.record.Current.Rings = ""
	}
	return err
}

// checkMounted returns an error if the device has gone away, after which its directories look empty.
func (p *pass) checkMounted() error {
	if same, err := p.lock.Is(p.lock.Name()); err != nil || !same {
		return errors.New("the device was unmounted during the pass")
	}
	return nil
}

func (p *pass) save() error {
	if err := p.checkMounted(); err != nil {
		return err
	}
	p.saved = host.StartStopwatch()
	return p.record.Write(p.host.FS, p.path(), p.kind)
}

// vanished implements visitor.
func (p *pass) vanished() {
	if err := p.checkMounted(); err != nil {
		p.stop(err)
	}
}

// advance implements visitor.
func (p *pass) advance(at position, t secretusage.Tally) {
	p.record.Current.Position = at.encode()
	p.record.Current.Tally.Add(t)
	if p.saved.Elapsed() < saveInterval {
		return
	}
	err := p.save()
	if err == nil && p.guard != nil {
		err = p.checkPartPower()
	}
	if err != nil {
		p.stop(err)
	}
}

// visit implements visitor.
func (p *pass) visit(ctx context.Context, it *item) (values, error) {
	if err := p.noteFound(it.secrets); err != nil {
		p.stop(err)
		return nil, err
	}
	if p.guard == nil || it.readOnly || !slices.Contains(it.secrets, p.options.Rewrap.From) {
		return nil, nil
	}
	fingerprint, err := p.guard.verify(ctx, it)
	if err != nil {
		p.stopAll(err)
		return nil, err
	}
	if !slices.Contains(p.record.Verified, fingerprint) {
		p.record.Verified = append(p.record.Verified, fingerprint)
		if err := p.save(); err != nil {
			p.stop(err)
			return nil, err
		}
	}
	// The pass creates data under the active secret, so it is no evidence that this one is unused.
	if err := p.noteFound([]string{p.options.Rewrap.Secrets.Active()}); err != nil {
		p.stop(err)
		return nil, err
	}
	return p.options.Rewrap.apply(it.name, it.values)
}

// noteFound saves new findings at once, so that a crash cannot make the pass look as if it had none.
func (p *pass) noteFound(secrets []string) error {
	found := &p.record.Current.Found
	for _, id := range secrets {
		if slices.Contains(*found, id) {
			continue
		}
		if len(*found) >= maxSecrets {
			return fmt.Errorf("the data names more than %d root secrets", maxSecrets)
		}
		*found = append(*found, id)
		if err := p.save(); err != nil {
			return err
		}
	}
	return nil
}
