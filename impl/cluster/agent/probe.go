package agent

import (
	"cmp"
	"errors"
	"fmt"
	"path"
	"time"

	"apus/impl/cluster"
	"apus/impl/config"
	"apus/impl/daemon"
	"apus/impl/host"
	"apus/impl/storage/label"
)

const (
	// probeInterval is how often a disk that works is written to, at most.
	probeInterval = time.Minute
	// probeTimeout is how long a disk may take for that.
	probeTimeout = time.Minute
	probeFile    = ".apus-probe"
)

// finding is the last result of probe for a disk.
type finding struct {
	fault error
	// age is nil before the first result.
	age *host.Stopwatch
	// begun measures the time of a probe in the background. It is nil while there is none.
	begun *host.Stopwatch
}

func (f finding) isRunning() bool { return f.begun != nil }

func (f finding) isOld() bool { return f.age == nil || f.age.Elapsed() >= probeInterval }

// faultOf returns why a mounted disk is broken, or nil. A sync can take seconds on a busy disk, and can hang, so the probe runs in
// the background and a later call returns its result. A disk that has failed, or is out, is probed again at once.
func (a *Agent) faultOf(s *cluster.Spec, dir string, isOut bool) error {
	load := func() finding {
		stored, _ := a.findings.LoadOrStore(dir, finding{})
		return stored.(finding)
	}
	last := load()
	if urgent := last.fault != nil || isOut; !last.isRunning() && (urgent || last.isOld()) {
		last.begun = new(host.StartStopwatch())
		a.findings.Store(dir, last)
		a.probes.Forget(dir) // the last probe has stored its finding, but may not have returned
		done := a.probes.DoChan(dir, func() (any, error) {
			sw, err := s.Swift()
			if err == nil {
				err = probe(a.host, sw, dir)
			}
			a.findings.Store(dir, finding{fault: err, age: new(host.StartStopwatch())})
			return nil, nil
		})
		if urgent {
			select {
			case <-done:
			case <-time.After(diskTimeout / 2):
			}
			last = load()
		}
	}
	unproven := isOut && last.age == nil // no probe has shown that it works again
	if last.isRunning() && (unproven || last.begun.Elapsed() >= probeTimeout) {
		return fmt.Errorf("%s has not completed a write within %v", dir, last.begun.Elapsed().Round(time.Second))
	}
	return last.fault
}

// probe returns an error if a disk is read-only or fails, or if its labels keep it out of service. One that is full works.
func probe(h *host.Host, sw *config.Swift, dir string) error {
	if err := writeProbe(h.FS, path.Join(dir, probeFile)); isFault(err) {
		return fmt.Errorf("%s cannot be written: %w", dir, err)
	}
	for _, server := range []daemon.Kind{daemon.AccountServer, daemon.ContainerServer, daemon.ObjectServer} {
		device := label.Device{FS: h.FS, Dir: dir, Data: daemon.LabelData(h, server, sw), Hasher: sw.Hasher}
		listErr := device.ProbeReads(h.Clock.Now())
		state, err := device.Examine()
		if err = errors.Join(listErr, err); state.Refusal != nil {
			return fmt.Errorf("%s is out of service, because %s", dir, state.Refusal.Reason)
		} else if isFault(err) {
			return fmt.Errorf("%s cannot be read: %w", dir, err)
		}
	}
	return nil
}

func isFault(err error) bool {
	return errors.Is(err, host.ErrReadOnly) || errors.Is(err, host.ErrIO) || errors.Is(err, host.ErrCorrupt)
}

// writeProbe returns the first error of writing a file through to the medium, and deleting it.
func writeProbe(fsys host.FS, name string) error {
	f, err := fsys.OpenFile(name, host.ReadWrite|host.Create, 0o600)
	if err != nil {
		return err
	}
	if _, err = f.Write([]byte{0}); err == nil {
		err = f.Sync()
	}
	return cmp.Or(err, f.Close(), fsys.Remove(name))
}
