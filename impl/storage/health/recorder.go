package health

import (
	"context"
	"errors"
	"io/fs"
	"log/slog"
	"maps"
	"path"
	"slices"
	"strconv"
	"sync"
	"time"

	"apus/impl/event"
	"apus/impl/host"
	"apus/impl/storage/devices"
)

// Recorder stores one daemon's findings on the devices of a node, in one [Record] per device
// and storage policy.
//
// Findings are buffered in memory, one entry per partition, and written every flushInterval.
// If they are lost, the previous record applies, with its older timestamps.
type Recorder struct {
	host     *host.Host
	devices  devices.Config
	kind     Kind
	task     Task
	policies []int
	events   *event.Sink
	// CreatedAt returns the creation time of the oldest replica whose rows a database file
	// contains. For databases, set it before Run.
	CreatedAt func(file string) (time.Time, error)
	// Risks is stored in each record. Set it before Run.
	Risks []string
	mu    struct {
		sync.Mutex
		pending map[Location]Entry
	}
	// Used only by the flushing goroutine.
	lastSince map[string]UnixTime // by file: Since of the record last written
	warned    map[string]bool     // devices whose error has been logged
}

var _ Observer = (*Recorder)(nil)

const (
	flushInterval = 20 * time.Second
	refreshAfter  = 60 // seconds after which an unchanged record is rewritten
)

// NewRecorder returns a Recorder. policies lists the storage policies for objects and is nil
// for databases.
func NewRecorder(h *host.Host, d devices.Config, kind Kind, task Task, policies []int, ev *event.Sink) *Recorder {
	if kind != Objects {
		policies = []int{0}
	}
	l := &Recorder{host: h, devices: d, kind: kind, task: task, policies: policies, events: ev, lastSince: map[string]UnixTime{}, warned: map[string]bool{}}
	l.mu.pending = map[Location]Entry{}
	return l
}

// Compared implements Observer.
func (l *Recorder) Compared(c Comparison) {
	l.add(c.Location, Entry{
		At: UnixTimeOf(c.At), Handoff: c.Handoff, Items: c.Items, Missing: c.Missing, Outdated: c.Outdated,
		Lacking: c.Lacking, Unknown: c.Unknown, Failures: c.Failures, Fingerprint: fingerprint(c.Ring, c.Partition, c.EC),
	})
}

// Audited implements Observer.
func (l *Recorder) Audited(r AuditResult) {
	e := Entry{At: UnixTimeOf(r.At), Items: r.Items, Damaged: r.Damaged, partial: r.Partial}
	if r.Gone {
		e.Gone = UnixTimeOf(l.host.Clock.Now())
	}
	l.add(r.Location, e)
}

func (l *Recorder) add(p Location, e Entry) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if old, ok := l.mu.pending[p]; ok && e.partial {
		e = old.withDamage(e)
	}
	e.Gone = max(e.Gone, l.mu.pending[p].Gone)
	l.mu.pending[p] = e
}

// Run flushes periodically until ctx is done, and once more at the end.
func (l *Recorder) Run(ctx context.Context) {
	l.Save() // records the partitions that exist now
	for host.Sleep(ctx, flushInterval) == nil {
		l.Save()
	}
	l.Save()
}

// Save writes the buffered findings to the devices.
func (l *Recorder) Save() {
	if len(l.policies) == 0 { // a reconstructor without EC policies
		return
	}
	l.mu.Lock()
	pending := l.mu.pending
	l.mu.pending = map[Location]Entry{}
	l.mu.Unlock()
	names, err := l.devices.Usable(l.host)
	if err != nil {
		return // the daemon logs this error
	}
	type where struct {
		device string
		policy int
	}
	sorted := map[where]map[uint32]Entry{}
	for p, e := range pending {
		at := where{p.Device, p.Policy}
		if sorted[at] == nil {
			sorted[at] = map[uint32]Entry{}
		}
		sorted[at][p.Partition] = e
	}
	for _, name := range names {
		for _, policy := range l.policies {
			err := l.flushDevice(name, policy, sorted[where{name, policy}])
			if err != nil && !l.warned[name] {
				l.host.Log.LogAttrs(context.Background(), slog.LevelWarn, "cannot write the health record of a device",
					slog.String("device", name), slog.Any("error", err))
			}
			l.warned[name] = err != nil
		}
	}
}

// flushDevice updates a device's record for one policy.
func (l *Recorder) flushDevice(device string, policy int, pending map[uint32]Entry) error {
	root := path.Join(l.devices.Root, device)
	file := recordFile(root, l.kind, policy, l.task)
	now := UnixTimeOf(l.host.Clock.Now())
	present, err := partitions(l.host.FS, path.Join(root, datadir(l.kind, policy)))
	if err != nil {
		return err
	}
	if err := l.devices.Check(l.host, device); err != nil {
		return err // otherwise an unmounted device would look empty
	}
	s, err := readRecord(l.host.FS, file)
	before, seen := l.lastSince[file]
	switch {
	case err != nil:
		s = &Record{Since: now, Entries: map[uint32]Entry{}}
		if seen && before == now {
			s.Since++ // another disk within a second
		}
	case seen && before != s.Since, now-s.ListedAt > maxAbsence, s.ListedAt > now:
		s.Since = max(now, s.Since+1) // a previously used disk, or one that was absent for long
	}
	replaced := seen && before != s.Since
	for p, e := range pending {
		if !replaced || e.At >= s.Since { // otherwise the finding is about the previous disk
			old := s.Entries[p]
			if e.partial {
				e = old.withDamage(e)
			} else if old.At > e.At && old.At <= now { // written by another process, such as a run with --once
				e, old = old, e
			}
			e.Gone = max(e.Gone, old.Gone)
			s.Entries[p] = e
		}
	}
	changed := !seen || replaced || len(pending) > 0
	if l.task == Compare {
		slices.Sort(present)
		away := l.trackQuarantine(root, policy, present, s.Quarantined)
		changed = changed || !maps.Equal(away, s.Quarantined)
		s.Quarantined = away
	}
	s.Risks = l.Risks
	last := s.ListedAt
	defer func() { l.events.EmitCopies(s.event(RingName(l.kind, policy), device, l.task)) }()
	if !s.updatePartitions(now, present) && !changed && now-last < refreshAfter {
		return nil
	}
	err = l.host.FS.Mkdir(path.Dir(file), 0o755)
	if err == nil {
		err = l.host.FS.SyncDir(root)
	}
	if err != nil && !errors.Is(err, fs.ErrExist) {
		return err
	}
	err = s.write(l.host.FS, file)
	if err == nil {
		l.lastSince[file] = s.Since
	}
	return err
}

// datadir returns the name of the device's subdirectory that holds the partitions.
func datadir(kind Kind, policy int) string { return indexed(string(kind)+"s", policy) }

// RingName returns the name of the ring for a kind and policy.
func RingName(kind Kind, policy int) string { return indexed(string(kind), policy) }

func indexed(name string, policy int) string {
	if policy > 0 {
		name += "-" + strconv.Itoa(policy)
	}
	return name
}

// partitions returns the partitions that exist in dir.
func partitions(fsys host.FS, dir string) ([]uint32, error) {
	entries, err := fsys.ReadDir(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	var all []uint32
	for _, e := range entries {
		n, perr := strconv.ParseUint(e.Name(), 10, 32)
		if perr == nil && e.IsDir() && strconv.FormatUint(n, 10) == e.Name() {
			all = append(all, uint32(n))
		}
	}
	return all, err
}
