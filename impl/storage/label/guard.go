package label

import (
	"log/slog"
	"path"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/singleflight"

	"apus/impl/assert"
	"apus/impl/host"
	"apus/impl/perturb"
	"apus/impl/storage/devices"
	"apus/impl/swift"
)

// Config configures a Guard.
type Config struct {
	Devices    devices.Config
	Data       Data
	Hasher     swift.Hasher
	SwiftDir   string
	ReclaimAge time.Duration
	// Peers returns the servers in the rings, or none if no ring can be loaded. It may be nil.
	Peers func() []Peer
}

// Guard decides for one process which devices it may use.
type Guard struct {
	host   *host.Host
	cfg    Config
	timing timing

	verdicts  sync.Map // *verdict by device directory
	judging   singleflight.Group
	reading   singleflight.Group // of labels, for a testimony
	surveying singleflight.Group
	surveyed  atomic.Pointer[survey]
	keeping   atomic.Bool               // Keep is running
	deletedAt atomic.Pointer[time.Time] // when the server last accepted a deletion
}

// NewGuard returns a Guard. It does no I/O.
func NewGuard(h *host.Host, cfg Config) *Guard {
	return &Guard{host: h, cfg: cfg, timing: timing(cfg.ReclaimAge)}
}

func (g *Guard) device(dir string) Device {
	return Device{FS: g.host.FS, Dir: dir, Data: g.cfg.Data, Hasher: g.cfg.Hasher, SwiftDir: g.cfg.SwiftDir}
}

// verdict is the decision about a device. It is immutable. Its label has what was learnt meanwhile.
type verdict struct {
	State
	clean      *cleanLabel // nil unless the label alone has admitted the device
	unrecorded bool        // the label on disk lacks Label.Missed
	at         time.Time
	age        host.Stopwatch
	lifetime   time.Duration
}

// Lifetimes of a verdict. A disk can be exchanged, and a refusal overridden, at any time.
const (
	labelLifetime   = 2 * time.Second // only the label was read
	searchLifetime  = 5 * time.Second // the data or the peers were consulted
	sampleLifetime  = time.Minute     // a device without a label was admitted
	waitingLifetime = 250 * time.Millisecond
)

// Admit implements host.Host.Admit. Most calls only read the clock.
func (g *Guard) Admit(dir string) error {
	if r := g.current(dir).Refusal; r != nil {
		return r
	}
	return nil
}

// Check judges all mounted devices anew, and returns the refusal of the first that is out of service.
func (g *Guard) Check() error {
	g.surveyed.Store(nil)
	for _, dir := range g.mounted() {
		if r := g.judge(dir, nil).Refusal; r != nil {
			return r
		}
	}
	return nil
}

// names returns the entries of the devices directory, without touching the devices.
func (g *Guard) names() (names []string) {
	entries, _ := g.host.FS.ReadDir(g.cfg.Devices.Root) // the daemon reports this error
	for _, e := range entries {
		if e.Name() != "lost+found" {
			names = append(names, e.Name())
		}
	}
	return names
}

func (g *Guard) mounted() (dirs []string) {
	for _, name := range g.names() {
		if g.cfg.Devices.Present(g.host.FS, name) == nil {
			dirs = append(dirs, path.Join(g.cfg.Devices.Root, name))
		}
	}
	return dirs
}

func (g *Guard) previous(dir string) *verdict {
	v, _ := g.verdicts.Load(dir)
	last, _ := v.(*verdict)
	return last
}

// current returns the last verdict, or a new one if that has expired.
func (g *Guard) current(dir string) *verdict {
	// The wall clock also shows the time for which the machine was suspended.
	last := g.previous(dir)
	if v := last; v != nil && v.age.Elapsed() < perturb.Choose(perturb.LabelVerdictExpiry, v.lifetime, 0) && g.host.Clock.Now().Sub(v.at) < g.timing.tolerance() {
		return v
	}
	judge := func() (any, error) { return g.judge(dir, nil), nil }
	if last.cause() != CauseUnreadable {
		v, _, _ := g.judging.Do(dir, judge)
		return v.(*verdict)
	}
	select {
	case judged := <-g.judging.DoChan(dir, judge):
		return judged.Val.(*verdict)
	case <-time.After(recheckPatience):
		return last
	}
}

// recheckPatience is how long a request waits to learn whether an unreadable device has recovered. A disk can
// take many seconds for each read that it fails.
const recheckPatience = 100 * time.Millisecond

// cause returns that of the refusal, or "". v may be nil.
func (v *verdict) cause() string {
	if v == nil || v.Refusal == nil {
		return ""
	}
	return v.Refusal.Cause
}

// judge makes a new verdict. If s is nil, it asks the peers when that is necessary.
func (g *Guard) judge(dir string, s *survey) *verdict {
	d, last := g.device(dir), g.previous(dir)
	state, clean, err := examine(d, last)
	v := &verdict{State: state, clean: clean, at: g.host.Clock.Now().UTC(), lifetime: labelLifetime}
	switch {
	case err != nil && last != nil: // a failing disk is no reason to change the verdict
		v.State, v.unproven = last.State, true
	case v.Refusal != nil:
		v.lifetime = searchLifetime
	default:
		if v.sampled {
			v.lifetime = sampleLifetime
		}
		g.judgeAbsence(d, v, last, s)
	}
	assert.That(v.Label.Missed == nil || v.Refusal != nil, "a device that has missed deletions is refused", dir)
	v.age = host.StartStopwatch()
	old, _ := g.verdicts.Swap(dir, v)
	last, _ = old.(*verdict)
	g.logChange(dir, last, v)
	return v
}

// cleanLabel is a label that raises no objection, and the version of the file that has it.
type cleanLabel struct {
	Label
	version host.Version
}

// examine is like Device.Examine, but costs one stat while a clean label stays unchanged. It removes an outdated mark.
func examine(d Device, last *verdict) (State, *cleanLabel, error) {
	version := host.VersionOf(d.FS, d.file())
	if last != nil && last.clean != nil && last.clean.version == version {
		return State{Label: last.clean.Label}, last.clean, nil
	}
	if d.IsMarked() {
		if refusal := d.recheckReads(); refusal != nil {
			return d.unreadableState(refusal), nil, nil
		}
		_ = d.unmark() // a mark that stays only costs another sample
	}
	s, err := d.examineLabel()
	if err != nil || s.sampled || s.Refusal != nil || version == (host.Version{}) {
		return s, nil, err
	}
	return s, &cleanLabel{s.Label, version}, nil
}

// judgeAbsence refuses a device that has, or may have, missed deletions.
func (g *Guard) judgeAbsence(d Device, v, last *verdict, s *survey) {
	l, t, now := &v.Label, g.timing, v.at
	if !t.absent(l.Served, now) && !t.absent(l.Joined, now) {
		return
	}
	if d.isEmpty() {
		l.Served, l.Joined = l.Served.with(now, 0), l.Joined.with(now, 0)
		v.sampled = true // the label must be written
		return
	}
	if last != nil && last.Label.Salt == l.Salt && last.Label.Missed != nil { // a read-only device cannot record it
		l.Missed = last.Label.Missed
	} else {
		s = g.consult(d, v, last, s)
	}
	// Without a label, and across a jump of the clock, a device stays in service while the peers are silent.
	inService := l.Salt == "" || last != nil && last.Refusal == nil && last.age.Elapsed() < t.limit()
	switch {
	case l.Missed != nil:
		v.Refusal, v.unrecorded, v.lifetime = d.refuseStale(l.Missed), true, searchLifetime
	case t.absent(l.Served, now) && !inService && !s.conclusive():
		v.Refusal, v.lifetime = d.refuseWaiting(l.Served.Last(now), s), waitingLifetime
	default:
		v.lifetime = max(v.lifetime, searchLifetime)
	}
}

// consult sets v.Label.Missed if the files and the peers show that the device is stale. It returns the peers'
// responses, which are never nil for a device that was out of service for reclaim_age.
func (g *Guard) consult(d Device, v, last *verdict, s *survey) *survey {
	l, t, now := &v.Label, g.timing, v.at
	leftToKeep := last != nil && g.keeping.Load() // requests must not wait for unreachable peers
	for _, effort := range []int{quickSearch, thoroughSearch} {
		if t.absent(l.Served, now) {
			l.History = t.withWrite(l.History, d.lastWritten(l.Salt != "", now, now.Add(-t.tolerance()), effort), now)
		}
		offline, cutOff := t.absent(l.Served, now), t.absent(l.Joined, now)
		if s == nil && (offline || cutOff && !leftToKeep) {
			s = g.survey()
		}
		if l.Missed = s.missed(l.History, now); l.Missed == nil {
			break
		}
	}
	return s
}

func (g *Guard) logChange(dir string, last, v *verdict) {
	switch v.cause() {
	case last.cause():
	case "":
		g.host.Log.Warn("device is back in service", slog.String("path", dir))
	case CauseWaiting:
		g.host.Log.Warn(v.Refusal.Error())
	default:
		g.host.Log.Error(v.Refusal.Error())
	}
}
