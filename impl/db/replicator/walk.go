package replicator

import (
	"context"
	"errors"
	"io/fs"
	"math/rand/v2"
	"path"
	"slices"
	"strconv"
	"strings"
	"time"

	"apus/impl/db/store"
	"apus/impl/host"
	"apus/impl/ring"
)

// job is one database to be replicated.
type job struct {
	device      *ring.Device // the device that holds it
	part        *partition   // the partition that it is stored in
	file        string       // without an epoch
	last        bool         // the job runs at the end of the pass
	fingerprint *fingerprint // of all replicas; nil if unknown
}

// datadir finds the databases of one device, partition by partition.
type datadir struct {
	pass   *pass
	device *ring.Device
	root   string
	left   []uint32 // partitions
	ready  []job
}

// datadir lists a device's partitions in random order, so that a failing one does not always
// delay the same others.
func (p *pass) datadir(device *ring.Device) *datadir {
	d := &datadir{pass: p, device: device, root: path.Join(p.devices.Root, device.Device, p.kind.datadir)}
	for _, name := range p.list(d.root) {
		if n, err := strconv.ParseUint(name, 10, 32); err == nil && p.wants(device, uint32(n)) {
			d.left = append(d.left, uint32(n))
		}
	}
	rand.Shuffle(len(d.left), func(i, j int) { d.left[i], d.left[j] = d.left[j], d.left[i] })
	return d
}

// next returns the next job, or false if there are no more.
func (d *datadir) next(ctx context.Context) (job, bool) {
	for len(d.ready) == 0 {
		if len(d.left) == 0 || ctx.Err() != nil {
			return job{}, false
		}
		d.ready = d.pass.skipUnchanged(ctx, d.batch(ctx))
	}
	next := d.ready[0]
	d.ready = d.ready[1:]
	return next, true
}

// versionsBatch is the number of databases beyond which no further partition joins a request for versions.
const versionsBatch = 256

// batch lists the databases of the next partition or, if their versions are to be requested, of several.
func (d *datadir) batch(ctx context.Context) (jobs []job) {
	for len(d.left) > 0 && len(jobs) < versionsBatch && ctx.Err() == nil {
		jobs, d.left = append(jobs, d.partition(ctx, d.left[0])...), d.left[1:]
		if d.pass.syncCache == nil {
			break
		}
	}
	return jobs
}

// partition lists the databases of a partition, and removes empty directories.
func (d *datadir) partition(ctx context.Context, number uint32) []job {
	part := d.pass.beginPartition(d.device, number)
	jobs := d.databases(ctx, part, part.markUnreadable)
	part.expect(len(jobs))
	return jobs
}

// databases returns a job for each database of a partition. It calls failed for each directory that it cannot read,
// and each hidden database that it cannot restore.
func (d *datadir) databases(ctx context.Context, part *partition, failed func()) (jobs []job) {
	list := func(dir string) []string {
		names, err := d.pass.readDir(dir)
		if err != nil {
			failed()
		}
		return names
	}
	dir := path.Join(d.root, partitionName(part.number))
	suffixes := list(dir)
	for _, suffix := range suffixes {
		hashes := list(path.Join(dir, suffix))
		for _, hash := range hashes {
			file := path.Join(dir, suffix, hash, hash+".db")
			if d.pass.hasDatabase(ctx, file, hash, list(path.Dir(file)), failed) {
				jobs = append(jobs, job{device: d.device, part: part, file: file})
			}
		}
		d.pass.prune(path.Join(dir, suffix), hashes)
	}
	d.pass.prune(dir, suffixes)
	return jobs
}

func partitionName(number uint32) string { return strconv.FormatUint(uint64(number), 10) }

// prune removes a directory if readDir found it empty. The removal fails if it has been filled
// since.
func (p *pass) prune(dir string, names []string) {
	if names != nil && len(names) == 0 {
		_ = p.host.FS.Remove(dir)
	}
}

// hasDatabase reports whether names, the entries of a hash directory, include a database. It
// restores a database that an interrupted pass left hidden, and cleans up after an interrupted
// removal or creation. It calls failed if a database stays hidden.
func (p *pass) hasDatabase(ctx context.Context, file, hash string, names []string, failed func()) (found bool) {
	dir := path.Dir(file)
	p.prune(dir, names)
	for _, name := range names {
		if strings.HasSuffix(name, ".tmp") && p.isOlder(path.Join(dir, name), p.reclaimAge) {
			_ = p.host.FS.Remove(path.Join(dir, name)) // the next pass tries again
		}
		if strings.HasPrefix(name, hash) && strings.HasSuffix(name, ".db") {
			found = true
		}
		if store.IsHidden(name) {
			if err := p.open(file).Unhide(ctx); err != nil {
				p.logError(ctx, "Cannot restore a database that was hidden for removal", "file", file, "error", err.Error())
				failed()
				continue
			}
			found = true
		}
	}
	leftover := func(name string) bool {
		return name == ".lock" || strings.HasSuffix(name, ".tmp") || strings.HasSuffix(name, "-journal") || name == hash+".db.pending"
	}
	foreign := slices.ContainsFunc(names, func(name string) bool { return !leftover(name) })
	if !found && !foreign && len(names) > 0 && p.isOlder(dir, leftoverAge) {
		if err := p.open(file).RemoveLeftovers(ctx); err != nil {
			p.logError(ctx, "Cannot remove a directory without database", "dir", dir, "error", err.Error())
		}
	}
	return found
}

// leftoverAge is the idle time after which no database is assumed to be under creation in a
// directory.
const leftoverAge = time.Hour

// isOlder reports whether a file was changed longer ago than age.
func (p *pass) isOlder(name string, age time.Duration) bool {
	info, err := p.host.FS.Stat(name)
	return err == nil && p.host.Clock.Now().Sub(info.ModTime()) > age
}

// list is like readDir, but returns no names if the directory cannot be read.
func (p *pass) list(dir string) []string {
	names, _ := p.readDir(dir) // readDir logs the error
	return names
}

// readDir returns the names in a directory, or nil if it does not exist or is not a directory.
func (p *pass) readDir(dir string) ([]string, error) {
	entries, err := p.host.FS.ReadDir(dir)
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, host.ErrNotDir) {
		return nil, nil
	}
	if err != nil {
		p.host.Log.Error("Cannot list directory", "dir", dir, "error", err.Error())
		return nil, err
	}
	names := make([]string, len(entries))
	for i, e := range entries {
		names[i] = e.Name()
	}
	return names, nil
}
