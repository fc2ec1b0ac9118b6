package diskfile

import (
	"slices"
	"sync/atomic"

	"apus/impl/assert"
	"apus/impl/host"
	"apus/impl/perturb"
	"apus/impl/swift"
)

// cachedFile is a result of Open. It is reused, instead of listing the hash directory and reading the attributes, while the
// directory has the same version. Every write changes that. The versions of the files reveal damage by other programs.
type cachedFile struct {
	File     // closed
	paths    []string
	versions []host.Version
}

// maxCachedMetadata is the approximate memory, in bytes, that the metadata of a cached object may take.
const maxCachedMetadata = 2 << 10

// OpenCached is like Open, but the caller must not modify the metadata. Unless withBody is set, it must
// not read or verify the body either.
func (o *Object) OpenCached(opt OpenOptions, withBody bool) (*File, error) {
	if !o.dependsOnlyOnDir(opt) || perturb.ObjectCacheMiss.Taken() {
		return o.Open(opt)
	}
	f, version := o.fromCache(opt, withBody)
	if f != nil {
		return f, nil
	}
	f, err := o.Open(opt)
	if err == nil && f.listing != nil && f.DataMetadata.memory()+2*f.MetaMetadata.memory() <= maxCachedMetadata {
		o.cache(f, version)
	}
	return f, err
}

func (o *Object) cache(f *File, dir host.Version) {
	var none host.Version
	c := cachedFile{File: *f}
	c.obj, c.file = nil, nil
	for i := 0; i < len(f.listing) && dir != none; i++ {
		c.paths = append(c.paths, o.Dir+"/"+f.listing[i])
		if c.versions = append(c.versions, host.VersionOf(o.dev.fs, c.paths[i])); c.versions[i] == none {
			dir = none
		}
	}
	if dir != none {
		c.knownCRC = new(atomic.Pointer[uint32])
	}
	o.dev.m.opened.Put(o.dev.fs, o.Dir, dir, c)
}

// unchanged reports whether the files have kept their versions. data is the open .data file, or nil.
func (c *cachedFile) unchanged(fsys host.FS, data host.File) bool {
	opened, _ := data.(host.OpenedVersion)
	return slices.EqualFunc(c.paths, c.versions, func(name string, v host.Version) bool {
		return opened != nil && opened.OpenedAs(v) || host.VersionOf(fsys, name) == v
	})
}

// dependsOnlyOnDir reports whether the hash directory alone determines which files Open selects.
func (o *Object) dependsOnlyOnDir(opt OpenOptions) bool {
	return o.NextPartPower == 0 && !opt.Prefs.Only && !opt.Prefs.Unconfirmed && opt.Prefs.Prefer == nil &&
		!o.dev.names.hides(o.Dir) && len(o.dev.log.PendingFiles(o.Dir)) == 0
}

// fromCache returns the object if it is cached and has not expired, and otherwise the version of its directory.
func (o *Object) fromCache(opt OpenOptions, withBody bool) (*File, host.Version) {
	var file host.File
	expected := o.dev.m.opened.Peek(o.Dir)
	if expected != nil && withBody { // before the validation, because another file can take the same name
		var err error
		if file, err = o.dev.fs.OpenFile(o.Dir+"/"+expected.name, host.ReadOnly, 0); err != nil {
			return nil, host.Version{}
		}
	}
	cached, version := o.dev.m.opened.Get(o.dev.fs, o.Dir)
	if cached != nil && cached == expected && cached.unchanged(o.dev.fs, file) &&
		!opt.hasExpired(cached.Metadata) && o.verifyName(cached.Metadata[KeyName]) == nil {
		f := cached.File
		assert.That(slices.Contains(f.listing, f.name), "the cache validates the file that it returns")
		f.obj, f.file = o, file
		return &f, version
	}
	if file != nil {
		_ = file.Close() // nothing was read
	}
	return nil, version
}

// hasExpired reports whether the options hide an object because of its X-Delete-At.
func (opt *OpenOptions) hasExpired(m Metadata) bool {
	_, expires := m[KeyDeleteAt]
	return expires && !opt.Expired && m.DeleteAt() <= opt.Now.Ticks()/swift.TicksPerSecond
}

// memory estimates the bytes that m takes.
func (m Metadata) memory() (n int) {
	const perEntry = 48
	for k, v := range m {
		n += perEntry + len(k) + len(v)
	}
	return n
}
