package diskfile

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"maps"
	"path"
	"slices"
	"strings"
	"time"

	"apus/impl/assert"
	"apus/impl/event"
	"apus/impl/host"
	"apus/impl/perturb"
	"apus/impl/policy"
)

// RelinkOptions configures a Relinker.
type RelinkOptions struct {
	// Power is the partition power at which every object must be found afterwards.
	Power int
	// Cleanup removes the files from any other partition once their links are durable.
	Cleanup bool
	// Clobber resolves a hardlink collision in favor of the location that the ring uses now.
	Clobber bool
	// Throttle is called before an object is linked. It returns the context's error.
	Throttle func(context.Context) error
	// OnError is called for each failure. The Relinker continues with the next object.
	OnError func(error)
}

// RelinkStats counts the work of a Relinker.
type RelinkStats struct{ HashDirs, Files, Linked, Removed, Errors int64 }

// Relinker links the objects of one policy on a device into their partitions at another partition
// power. It may run next to an object server. It is not safe for concurrent use.
type Relinker struct {
	Stats RelinkStats

	dev    *Device
	policy *policy.Policy
	opts   RelinkOptions
	// lock is open throughout, so it also reports writeback errors and reveals a remount.
	lock  host.File
	dirty map[uint32]bool // partitions that the current partition's objects were linked into
}

// move is an object that is not in its partition at the new power.
type move struct {
	from, to *Object
	old, cur []string // the files in from and to
	linked   bool     // the required files are in to
	durable  bool     // and have been synced there
}

const (
	// relinkBatch is the number of objects whose links share a sync of the device.
	relinkBatch = 2048
	// relinkAttempts limits how often an object is listed again because it has changed.
	relinkAttempts = 4
	// checkpointWait bounds the wait for another process to checkpoint its write-ahead log.
	checkpointWait = 2 * time.Minute
	relinkPoll     = 250 * time.Millisecond
)

// Relinker takes the lock that Swift's relinker holds on a device and policy. It returns
// host.ErrWouldBlock if another process holds it. The caller closes the Relinker.
func (d *Device) Relinker(p *policy.Policy, opts RelinkOptions) (*Relinker, error) {
	name := path.Join(d.Path, ".relink."+p.DataDir()+".lock")
	lock, err := d.tryLock(name)
	if err != nil {
		return nil, wrapError("diskfile.Relinker", name, err)
	}
	return &Relinker{dev: d, policy: p, opts: opts, lock: lock}, nil
}

// Close releases the lock.
func (r *Relinker) Close() { _ = r.lock.Close() } // nothing was written to it

// CheckMounted returns an error if the device was unmounted or remounted since it was locked.
func (r *Relinker) CheckMounted() error { return checkSameFile(r.lock, r.lock.Name()) }

func (r *Relinker) fail(name string, err error) {
	r.Stats.Errors++
	r.opts.OnError(wrapError("diskfile.Relink", name, err))
}

// Partition processes the objects of one partition and reports whether all of them succeeded.
// The result is then durable. It also returns the partitions that received links, in order.
func (r *Relinker) Partition(ctx context.Context, partition uint32) (linkedInto []uint32, ok bool) {
	before, part := r.Stats.Errors, r.dev.partitionDir(r.policy, partition)
	r.dirty = map[uint32]bool{}
	var batch []*move
	r.dev.forEachSubdir(part, r.failListing, func(suffix string) bool {
		r.dev.forEachSubdir(suffix, r.failListing, func(dir string) bool {
			if m := r.plan(ctx, dir); m != nil {
				batch = append(batch, m)
			}
			return ctx.Err() == nil
		})
		if len(batch) >= perturb.Choose(perturb.RelinkBatchOfOne, relinkBatch, 1) {
			r.apply(ctx, batch)
			batch = nil
		}
		return ctx.Err() == nil
	})
	r.apply(ctx, batch)
	if err := r.CheckMounted(); err != nil { // the partition may only have seemed empty
		r.fail(part, err)
	}
	return slices.Sorted(maps.Keys(r.dirty)), r.Stats.Errors == before && ctx.Err() == nil
}

func (r *Relinker) failListing(dir string, err error) {
	if !notExist(err) {
		r.fail(dir, err)
	}
}

// plan returns the move of the object in dir, or nil if there is nothing to do.
func (r *Relinker) plan(ctx context.Context, dir string) *move {
	from := r.dev.objectAt(r.policy, dir)
	if from == nil {
		return nil
	}
	m := &move{from: from, to: from.atPartPower(r.opts.Power)}
	if m.to.Dir == from.Dir {
		return nil
	}
	r.Stats.HashDirs++
	if err := r.list(ctx, m); err != nil {
		if ctx.Err() == nil {
			r.fail(dir, err)
		}
		return nil
	}
	return m
}

// list reads both directories. Afterwards no write-ahead log can restore any of the old files.
func (r *Relinker) list(ctx context.Context, m *move) (err error) {
	if m.old, err = m.from.list(); err != nil {
		return err
	}
	if err := r.awaitCheckpoint(ctx, m.from); err != nil {
		return err
	}
	if m.cur, err = m.to.list(); err != nil || len(m.cur) > 0 || len(m.old) == 0 {
		return err
	}
	// An expired tombstone need not be linked, unless it supersedes a file in the new location.
	if have := m.from.classify(m.old); len(m.old) == 1 && have.Tombstone != nil && r.dev.expired(have.Tombstone.Timestamp) {
		m.from.cleanup(m.old)
		m.old, err = m.from.list()
	}
	return err
}

// awaitCheckpoint waits until no write-ahead log has a record for the object. A record names one
// location. Its replay would replace a torn file there and leave a link to the torn one, or restore
// a file that the cleanup has removed. A record precedes its file, so none of the files that were
// listed before the call is missed.
func (r *Relinker) awaitCheckpoint(ctx context.Context, o *Object) error {
	d := r.dev
	for watch := host.StartStopwatch(); ; {
		logged := false
		err := d.logIndex.Find(strings.TrimPrefix(o.Dir, d.Path+"/"), func(string, []byte) { logged = true })
		if err != nil || !logged {
			return err
		}
		if err := d.log.Ready(); err != nil { // replays the records of a process that has died
			return err
		}
		if d.log.ReplayPending() {
			return errReplayPending
		}
		if watch.Elapsed() > checkpointWait {
			return errors.New("the object stays in the write-ahead log; check that the proxies and this node's object server have the current ring")
		}
		if err := host.Sleep(ctx, relinkPoll); err != nil {
			return err
		}
	}
}

// apply links a batch of objects, makes the links durable, and only then removes files.
func (r *Relinker) apply(ctx context.Context, batch []*move) {
	if len(batch) == 0 || ctx.Err() != nil {
		return
	}
	part := batch[0].from.partitionDir()
	stale := staleSuffixes{}
	defer stale.close()
	for _, m := range batch {
		if slices.ContainsFunc(m.required(), func(f string) bool { return !slices.Contains(m.cur, f) }) {
			stale.add(m.to)
		}
		if r.opts.Cleanup {
			stale.add(m.from)
		}
	}
	// Like a writer, invalidate before the change, in case of a crash, and again if a rehash intervened.
	if err := stale.ensure(); err != nil {
		r.fail(part, err)
		return
	}
	batch = slices.DeleteFunc(batch, func(m *move) bool { return r.opts.Throttle(ctx) != nil || !r.link(ctx, m, stale) })
	if err := r.sync(batch, stale); err != nil {
		r.fail(part, err)
		return
	}
	for _, m := range batch {
		r.removeUnwanted(m)
	}
	if r.opts.Cleanup {
		if err := r.sync(batch, stale); err != nil {
			r.fail(part, err)
		}
	}
}

// required returns the old files that the new location needs. They include files with unrecognized
// names, which may belong to another policy.
func (m *move) required() []string {
	all := slices.Concat(m.old, m.cur)
	slices.Sort(all)
	obsolete := m.from.classify(slices.Compact(all)).Obsolete
	return slices.DeleteFunc(slices.Clone(m.old), func(f string) bool {
		return slices.ContainsFunc(obsolete, func(n Name) bool { return n.File == f })
	})
}

// link links the required files of an object and reports whether all are in place.
func (r *Relinker) link(ctx context.Context, m *move, stale staleSuffixes) bool {
	var err error
	for range relinkAttempts {
		if err = r.linkFiles(m, stale); !notExist(err) {
			break
		}
		// A file was superseded, confirmed, reverted or quarantined since it was listed.
		if listErr := r.list(ctx, m); listErr != nil {
			err = listErr
			break
		}
	}
	if err != nil {
		r.fail(m.from.Dir, err)
	}
	m.linked = err == nil
	return err == nil
}

func (r *Relinker) linkFiles(m *move, stale staleSuffixes) error {
	for _, file := range m.required() {
		r.Stats.Files++
		created, err := m.from.linkFile(m.to, file)
		if errors.Is(err, fs.ErrExist) {
			created, err = r.resolveCollision(m, file)
		}
		if err != nil {
			return err
		}
		if created {
			r.Stats.Linked++
			r.dirty[m.to.partitionAt(r.opts.Power)] = true
			stale.add(m.to)
		}
	}
	return nil
}

// resolveCollision handles a name that refers to different files in the two locations.
func (r *Relinker) resolveCollision(m *move, file string) (created bool, err error) {
	if path.Ext(file) == ExtTombstone { // tombstones with one timestamp are equivalent
		return false, nil
	}
	old, err := m.from.verifiedMetadata(file)
	if err != nil {
		return false, err
	}
	other, err := m.to.verifiedMetadata(file)
	switch {
	case err != nil:
		return false, err
	case other != nil && (old == nil || maps.Equal(old, other)): // a copy, for example from replication
		return false, nil
	case other == nil && old != nil: // the old location has been repaired
	case !r.opts.Clobber:
		return false, fmt.Errorf("%w: %s in %s is another file; see clobber_hardlink_collisions", errCollision, file, m.to.Dir)
	case r.opts.Cleanup:
		return false, nil
	}
	// Only this link is quarantined: the file with the same name in the old location replaces it.
	d, name := r.dev, path.Join(m.to.Dir, file)
	if err := d.moveTo(name, path.Join(d.Path, quarantineDir, r.policy.DataDir(), path.Base(m.to.Dir))); err != nil {
		return false, err
	}
	d.m.host.Log.LogAttrs(context.Background(), slog.LevelWarn, "quarantined a file after a hardlink collision", slog.String("path", name))
	d.m.events.EmitQuarantine(event.Quarantine{Path: name, Reason: errCollision.Error()})
	return m.from.linkFile(m.to, file)
}

var errCollision = errors.New("hardlink collision")

// sync makes the changes to a batch of objects durable.
func (r *Relinker) sync(batch []*move, stale staleSuffixes) error {
	err := stale.ensure()
	if err == nil {
		err = r.lock.SyncAll()
	}
	if errors.Is(err, host.ErrUnsupported) {
		err = r.syncEach(batch)
	}
	if err != nil {
		return err
	}
	for _, m := range batch {
		m.durable = m.linked
	}
	return r.CheckMounted()
}

// syncEach is for systems on which a sync of the device cannot be relied on.
func (r *Relinker) syncEach(batch []*move) error {
	dirs := map[string]bool{}
	for _, m := range batch {
		for _, dir := range []string{m.to.Dir, m.from.Dir} {
			for ; len(dir) > len(r.dev.Path); dir = path.Dir(dir) {
				dirs[dir] = true
			}
		}
	}
	for _, dir := range slices.Sorted(maps.Keys(dirs)) {
		if err := r.dev.fs.SyncDir(dir); err != nil && !notExist(err) {
			return err
		}
	}
	return nil
}

// removeUnwanted removes the obsolete files of the new location and, in the cleanup, the old location.
// It reclaims no tombstone, since the old location may still hold the object.
func (r *Relinker) removeUnwanted(m *move) {
	if err := assert.Check(m.durable && m.from.Dir != m.to.Dir, "the relinker removes files only once their other links are durable"); err != nil {
		r.fail(m.from.Dir, err)
		return
	}
	all := slices.Concat(m.required(), m.cur)
	slices.Sort(all)
	for _, n := range m.to.classify(slices.Compact(all)).Obsolete {
		m.to.removeFile(n.File)
	}
	if !r.opts.Cleanup {
		return
	}
	slices.Sort(m.old) // oldest first, so that an interruption uncovers no superseded file
	for _, file := range m.old {
		name := path.Join(m.from.Dir, file)
		if err := r.dev.fs.Remove(name); err == nil {
			r.Stats.Removed++
		} else if !notExist(err) {
			r.fail(name, err)
			return
		}
	}
	if r.dev.removeDir(m.from.Dir) {
		r.dev.removeDir(m.from.suffixDir())
	}
}

// staleSuffixes holds the lines for hashes.invalid, by partition directory.
type staleSuffixes map[string]*invalidation

func (s staleSuffixes) add(o *Object) {
	line := o.newInvalidation()
	if l := s[line.part]; l == nil {
		s[line.part] = line
	} else if !strings.Contains(string(l.text), string(line.text)) {
		l.text = append(l.text, line.text...)
	}
}

func (s staleSuffixes) ensure() error {
	for _, part := range slices.Sorted(maps.Keys(s)) {
		if err := s[part].ensureOrDropHashes(); err != nil {
			return err
		}
	}
	return nil
}

func (s staleSuffixes) close() {
	for _, part := range slices.Sorted(maps.Keys(s)) {
		s[part].close()
	}
}
