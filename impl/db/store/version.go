package store

import (
	"sync"

	"apus/impl/db/broker"
	"apus/impl/host"
)

// Version returns the version of the database file. It is unknown if there are unmerged rows,
// or not exactly one file.
func (b *Database) Version() (v broker.Version, known bool, err error) {
	err = b.with("Version", func(d *db) error {
		found, err := d.version()
		v, known = found.version, found.file != ""
		return err
	})
	return v, known, err
}

// fileVersion is the version of the only file of a database. It is zero if the version is unknown.
type fileVersion struct {
	file    string
	version broker.Version
	stats   [2]host.Version // of the directory and the file, or zero
}

// version does not open a file that is unchanged since the last call, because the daemons request every version in each pass.
func (d *db) version() (v fileVersion, err error) {
	if unmerged, err := d.hasUnmerged(); err != nil || unmerged {
		return v, err
	}
	fsys := d.pool.host.FS
	stat := func(file string) [2]host.Version {
		return [2]host.Version{host.VersionOf(fsys, d.dir), host.VersionOf(fsys, file)}
	}
	last, seen := d.pool.versions.get(d.file)
	if seen {
		if v.stats = stat(last.file); v.stats == last.stats && v.stats[0] != (host.Version{}) && v.stats[1] != (host.Version{}) {
			return last, nil
		}
	}
	files, err := d.dbFiles()
	if err != nil || len(files) != 1 {
		return fileVersion{}, err
	}
	f, err := fsys.OpenFile(files[0], host.ReadOnly, 0)
	if err != nil {
		return fileVersion{}, err
	}
	defer f.Close() // opened read-only
	if v.version, err = broker.VersionOf(f, files[0]); err != nil {
		return fileVersion{}, err
	}
	if v.file = files[0]; seen && v.stats != stat(v.file) { // it has changed meanwhile
		v.stats = [2]host.Version{}
	}
	d.pool.versions.put(d.file, v)
	return v, nil
}

// maxMemos bounds the memory of a memo. It keeps its first entries, because a pass that evicted them would never find one.
const maxMemos = 1 << 15

// memo holds a value for each database, by file. The zero value is ready for concurrent use.
type memo[V any] struct {
	mu     sync.Mutex
	values map[string]V
}

func (m *memo[V]) get(file string) (v V, found bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	v, found = m.values[file]
	return v, found
}

func (m *memo[V]) put(file string, v V) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.values == nil {
		m.values = map[string]V{}
	}
	if _, found := m.values[file]; found || len(m.values) < maxMemos {
		m.values[file] = v
	}
}
