package preflight

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"path"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/sync/errgroup"

	"apus/impl/db/broker"
	"apus/impl/host"
	"apus/impl/policy"
	"apus/impl/ring"
	"apus/impl/storage/diskfile"
	"apus/impl/swift"
)

// concurrency is the number of devices read concurrently.
const concurrency = 16

// checkDevices reads a sample of the data on each device.
func (l *checker) checkDevices(ctx context.Context) error {
	g, ctx := errgroup.WithContext(ctx)
	g.SetLimit(concurrency)
	for _, dir := range slices.Sorted(maps.Keys(l.devices)) {
		c := l.devices[dir]
		if c.Swift == nil {
			continue // nothing can be checked without the hash path prefix and suffix
		}
		l.report.count(&l.report.checked.Devices)
		g.Go(func() error {
			(&device{checker: l, cluster: c, dir: dir}).read(ctx)
			return ctx.Err()
		})
	}
	return g.Wait()
}

// device is a device that is being sampled. To bound memory, a directory's entries are kept
// only until the sample has been chosen from them.
type device struct {
	*checker
	*cluster
	dir string
}

func (d *device) read(ctx context.Context) {
	for _, name := range d.list(d.dir) {
		if ctx.Err() != nil {
			return
		}
		switch {
		case name == broker.AccountsDir:
			d.checkDatabases(ctx, broker.Accounts, "account")
		case name == broker.ContainersDir:
			d.checkDatabases(ctx, broker.Containers, "container")
		case name == "objects" || strings.HasPrefix(name, "objects-"):
			d.checkObjects(ctx, name)
		}
	}
}

// list returns the names in a directory, or nothing if it no longer exists.
func (d *device) list(dir string) (names []string) {
	entries, err := d.host.FS.ReadDir(dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, host.ErrNotDir) {
		d.addError(unreadable, err)
	}
	for _, e := range entries {
		names = append(names, e.Name())
	}
	return names
}

// pickEvenly picks n evenly spaced names.
func pickEvenly(names []string, n int) (out []string) {
	n = min(n, len(names))
	for i := range n {
		out = append(out, names[i*len(names)/n])
	}
	return out
}

const (
	suffixLength = 3
	hashLength   = 32
)

// sampleHashDirs returns up to n hash directories, spread over the partitions in datadir.
func (d *device) sampleHashDirs(datadir string, n int) (dirs []string) {
	partitions := slices.DeleteFunc(d.list(datadir), func(name string) bool {
		_, err := strconv.ParseUint(name, 10, 32)
		return err != nil
	})
	lengthIsNot := func(length int) func(string) bool { return func(name string) bool { return len(name) != length } }
	for i, partition := range pickEvenly(partitions, n) {
		each := (i+1)*n/min(n, len(partitions)) - i*n/min(n, len(partitions))
		suffixes := slices.DeleteFunc(d.list(path.Join(datadir, partition)), lengthIsNot(suffixLength))
		for _, suffix := range pickEvenly(suffixes, each) {
			hashes := slices.DeleteFunc(d.list(path.Join(datadir, partition, suffix)), lengthIsNot(hashLength))
			for _, hash := range pickEvenly(hashes, 1) {
				dirs = append(dirs, path.Join(datadir, partition, suffix, hash))
			}
		}
	}
	return dirs
}

// policyOf returns the policy of an object data directory, or nil.
func (d *device) policyOf(name string) *policy.Policy {
	for _, p := range d.Policies.All() {
		if p.DataDir() == name {
			return p
		}
	}
	return nil
}

func (d *device) checkObjects(ctx context.Context, name string) {
	datadir := path.Join(d.dir, name)
	p := d.policyOf(name)
	if p == nil {
		d.report.add(unknownPolicy, datadir)
		return
	}
	selectFiles := diskfile.Select
	if p.EC != nil {
		selectFiles = func(files []string) diskfile.OnDisk { return diskfile.SelectFragment(files, diskfile.FragmentPrefs{}) }
	}
	for _, dir := range d.sampleHashDirs(datadir, d.sample) {
		if ctx.Err() != nil {
			return
		}
		on := selectFiles(d.list(dir))
		if on.Data == nil {
			continue // deleted
		}
		d.report.count(&d.report.checked.Objects)
		d.checkObject(dir, path.Join(dir, on.Data.File), p.RingName())
	}
}

// cryptoPrefix is the prefix of the sysmeta that Swift's encryption stores with an object.
const cryptoPrefix = "X-Object-Sysmeta-Crypto-"

func (d *device) checkObject(dir, name, ring string) {
	f, err := d.host.FS.OpenFile(name, host.ReadOnly, 0)
	if err != nil {
		d.addOpenError(err)
		return
	}
	defer f.Close() // read-only
	md, err := diskfile.ReadMetadata(f)
	if err != nil {
		d.addError(damaged, err)
		return
	}
	p, err := swift.ParsePath(md[diskfile.KeyName])
	if err != nil {
		d.report.add(damaged, name+": its metadata has no name")
		return
	}
	for key := range md {
		if strings.HasPrefix(key, cryptoPrefix) {
			d.encrypted.Store(true)
		}
	}
	d.checkPlacement(dir, p, ring)
}

// addOpenError reports a failure to open a file, unless the file has been removed since it was
// listed.
func (d *device) addOpenError(err error) {
	if !errors.Is(err, fs.ErrNotExist) {
		d.addError(unreadable, err)
	}
}

// checkPlacement checks that an item is in the directory where apus will look for it.
func (d *device) checkPlacement(dir string, p swift.Path, ringName string) {
	hash := d.Hasher.Hash(p)
	if hash.String() != path.Base(dir) {
		d.report.add(hashMismatch, d.dir)
		return
	}
	if r, err := d.rings.Ring(ringName); err == nil && !inExpectedPartition(r, hash, dir) {
		d.report.add(misplaced, dir)
	}
}

// inExpectedPartition reports whether dir is in the partition to which the ring maps hash.
func inExpectedPartition(r *ring.Ring, hash swift.Hash, dir string) bool {
	return strconv.FormatUint(uint64(r.Partition(hash)), 10) == path.Base(path.Dir(path.Dir(dir)))
}

func (d *device) checkDatabases(ctx context.Context, kind *broker.Kind, ring string) {
	for _, dir := range d.sampleHashDirs(path.Join(d.dir, kind.Datadir), d.sample) {
		files := slices.DeleteFunc(d.list(dir), func(name string) bool {
			hash, _, ok := broker.SplitName(name)
			return !ok || hash != path.Base(dir)
		})
		if ctx.Err() != nil || len(files) == 0 {
			continue
		}
		newest := path.Join(dir, slices.Max(files))
		if len(files) > 1 { // the retiring database and the fresh one
			d.report.add(sharding, newest)
			continue
		}
		f := d.sqlite.File(kind, broker.BaseFile(newest), newest)
		f.Present = []string{newest}
		var p swift.Path
		err := f.ViewUnlocked(ctx, func(t *broker.Tx) (err error) {
			if kind == broker.Accounts {
				p, err = d.checkAccount(t.Account())
			} else {
				p, err = d.checkContainer(t.Container(), newest)
			}
			return err
		})
		switch {
		case err == nil:
			d.checkPlacement(dir, p, ring)
		case broker.IsDamage(err):
			d.report.add(damaged, fmt.Sprintf("%s: %v", newest, err))
		case !broker.IsBusy(err):
			d.addOpenError(fmt.Errorf("%s: %w", newest, err))
		}
	}
}

func (d *device) checkAccount(x *broker.AccountTx) (swift.Path, error) {
	i, err := x.Info()
	if err != nil {
		return swift.Path{}, err
	}
	d.report.count(&d.report.checked.Accounts)
	return swift.Path{Account: i.Account}, nil
}

func (d *device) checkContainer(x *broker.ContainerTx, file string) (swift.Path, error) {
	i, err := x.Info()
	if err != nil {
		return swift.Path{}, err
	}
	shardingRequired, err := x.ShardingRequired()
	if err != nil {
		return swift.Path{}, err
	}
	d.report.count(&d.report.checked.Containers)
	name := swift.Path{Account: i.Account, Container: i.Container}
	if shardingRequired {
		d.report.add(sharding, file)
	}
	if d.Policies.ByIndex(i.Policy) == nil {
		d.report.add(unknownPolicy, fmt.Sprintf("%s is a container of policy %d", file, i.Policy))
	}
	return name, nil
}
