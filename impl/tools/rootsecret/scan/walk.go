package scan

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path"
	"slices"
	"strings"

	"apus/impl/db/store"
	"apus/impl/event"
	"apus/impl/host"
	"apus/impl/host/throttle"
	"apus/impl/storage/diskfile"
	"apus/impl/storage/secretusage"
	"apus/impl/storage/sweep"
	"apus/impl/swift"
)

// item is one stored copy with encrypted values.
type item struct {
	file     string
	name     swift.Path
	values   values
	counts   secretusage.Counts // what it counts as
	readOnly bool               // it cannot be rewrapped where it is now
	secrets  []string           // that the values depend on
}

// visitor receives what a walk finds. It ends the walk by canceling its context.
type visitor interface {
	// visit returns the values with which to replace those of the item, or nil.
	visit(ctx context.Context, it *item) (values, error)
	// advance reports that everything up to at is complete, with the tally since the last call.
	advance(at position, t secretusage.Tally)
	// vanished reports that something is no longer where it was listed.
	vanished()
}

// position is a path below the device. Within a database it continues with the name of a row.
type position []string

func positionOf(encoded [][]byte) (p position) {
	for _, element := range encoded {
		p = append(p, string(element))
	}
	return p
}

func (p position) encode() (encoded [][]byte) {
	for _, element := range p {
		encoded = append(encoded, []byte(element))
	}
	return encoded
}

func (p position) with(elements ...string) position { return append(slices.Clip(p), elements...) }

// inside reports whether p is below dir.
func (p position) inside(dir position) bool {
	return len(p) > len(dir) && slices.Equal(p[:len(dir)], dir)
}

// covers reports whether a walk that has completed p has completed other.
func (p position) covers(other position) bool {
	return slices.Compare(other, p) <= 0 && !p.inside(other)
}

// walker visits everything on a device in order of position.
type walker struct {
	device
	visitor
	left                          func(secret, file, name string)
	rewrap                        *Rewrap // nil unless the walk rewraps
	resume                        position
	tally                         secretusage.Tally // since the last advance
	fileLimit, rowLimit, byteRate *throttle.Limiter

	objects *diskfile.Device
	pool    *store.Pool
}

// walk visits what follows resume on the device.
func walk(ctx context.Context, d device, o Options, v visitor, resume position) {
	w := &walker{
		device: d, visitor: v, left: o.Left, rewrap: o.Rewrap, resume: resume,
		fileLimit: sweep.NewLimiter(o.FilesPerSecond), rowLimit: sweep.NewLimiter(o.RowsPerSecond), byteRate: sweep.NewLimiter(o.BytesPerSecond),
	}
	var err error
	readLog := w.objectLog
	if d.kind == secretusage.Object {
		m := diskfile.New(d.host, d.swift.Hasher, d.files, new(event.Sink))
		defer m.Close() //nolint:errcheck // nothing was logged
		w.objects, err = m.Device(d.name)
	} else {
		w.pool, readLog = store.NewPool(d.host, d.swift.Hasher, d.dbs, new(event.Sink)), w.containerLog
		defer w.pool.Close()
		w.pool.Recover(ctx, []string{d.name})
	}
	if err != nil {
		w.fail(ctx, d.path(), err)
		w.complete(ctx, resume)
		return
	}
	if len(resume) == 0 { // records leave the log only for the files, which are read later
		w.fail(ctx, path.Join(d.path(), "(write-ahead log)"), readLog(ctx))
		w.complete(ctx, position{""})
	}
	w.descend(ctx, nil)
}

// leaf returns what to do with the directory at, and nil to descend into it. ok is false for a
// directory without data of this server.
func (w *walker) leaf(at position) (visit func(context.Context, position), ok bool) {
	// Policies that swift.conf does not list are included.
	is := func(dir, base string) bool { return dir == base || strings.HasPrefix(dir, base+"-") }
	data, depth := string(w.kind)+"s", 0
	switch {
	case is(at[0], data) && w.kind == secretusage.Object:
		visit, depth, ok = w.objectDir, 4, true
	case is(at[0], data):
		visit, depth, ok = w.containerDir, 4, true
	case is(at[0], "async_pending"):
		visit, depth, ok = w.updateDir, 2, w.kind == secretusage.Object
	case at[0] == "quarantined":
		visit, depth, ok = w.quarantineDir, 2, len(at) == 1 || is(at[1], data)
	}
	if len(at) < depth {
		visit = nil
	}
	return visit, ok
}

func (w *walker) descend(ctx context.Context, dir position) {
	errs := w.tally.Errors
	names := w.list(ctx, dir)
	if w.tally.Errors > errs {
		w.complete(ctx, dir)
	}
	for _, name := range names {
		at := dir.with(name)
		switch visit, ok := w.leaf(at); {
		case ctx.Err() != nil:
			return
		case !ok || w.resume.covers(at):
		case visit == nil:
			w.descend(ctx, at)
		default:
			visit(ctx, at)
			w.complete(ctx, at)
		}
	}
}

func (w *walker) abs(at position) string { return path.Join(w.path(), path.Join(at...)) }

// list returns the sorted names in a directory, and none for a file.
func (w *walker) list(ctx context.Context, dir position) (names []string) {
	entries, err := w.host.FS.ReadDir(w.abs(dir))
	if !errors.Is(err, host.ErrNotDir) {
		w.fail(ctx, w.abs(dir), err)
	}
	for _, e := range entries {
		names = append(names, e.Name())
	}
	return names
}

// maxListings limits how often a directory is listed because its files keep changing.
const maxListings = 4

// eachFile calls do for the files of a directory. If one has vanished it lists the directory
// again, because fragments and databases get renamed.
func (w *walker) eachFile(ctx context.Context, dir position, do func(file string) error) {
	done := map[string]bool{}
	for i, again := 0, true; again && i < maxListings; i++ {
		again = false
		for _, name := range w.list(ctx, dir) {
			if done[name] || ctx.Err() != nil {
				continue
			}
			file := w.abs(dir.with(name))
			err := do(file)
			w.fail(ctx, file, err)
			done[name] = !isGone(err)
			again = again || isGone(err)
		}
	}
}

func isGone(err error) bool {
	return errors.Is(err, fs.ErrNotExist) || errors.Is(err, diskfile.ErrReplaced)
}

// fail counts err, if it is an error.
func (w *walker) fail(ctx context.Context, file string, err error) {
	switch {
	case err == nil || ctx.Err() != nil:
	case isGone(err):
		w.vanished()
	default:
		w.tally.Fail(fmt.Errorf("%s: %w", file, err))
	}
}

// complete reports progress, unless the work was cut short.
func (w *walker) complete(ctx context.Context, at position) {
	if ctx.Err() == nil {
		w.advance(at, w.tally)
		w.tally = secretusage.Tally{}
	}
}

func (w *walker) quarantineDir(ctx context.Context, at position) {
	w.tally.Quarantined += int64(len(w.list(ctx, at)))
}

// examine finds the secrets of an item and returns its replacement, if any. Without one, it also
// counts the item.
func (w *walker) examine(ctx context.Context, it *item) (replacement values, err error) {
	if it.secrets, err = it.values.secrets(); err == nil && len(it.secrets) > 0 {
		replacement, err = w.visit(ctx, it)
	}
	if replacement == nil {
		w.count(it)
	}
	if err != nil {
		return nil, fmt.Errorf("%q: %w", it.name.String(), err)
	}
	return replacement, nil
}

// replaced counts an item for which examine has returned a replacement, given the outcome of storing it.
func (w *walker) replaced(it *item, replacement values, err error) {
	if err == nil {
		w.tally.Rewrapped++
		it.secrets, _ = replacement.secrets() // it was made from valid values
	}
	if !isGone(err) {
		w.count(it)
	}
}

func (w *walker) count(it *item) {
	for _, id := range it.secrets {
		w.tally.Count(id, it.counts)
		if w.left != nil {
			w.left(id, it.file, it.name.String())
		}
	}
}
