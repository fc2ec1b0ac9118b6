package voters

import (
	"errors"
	"io/fs"
	"path"
	"strings"

	"apus/impl/host"
	"apus/impl/lib/caspaxos"
	"apus/impl/storage/ringversion"
)

const (
	dataDir      = "containers"
	hiddenSuffix = ".leaving" // see store.IsHidden
)

// RingVersion returns the record of the newest version of the container ring that the device has seen.
func (d Device) RingVersion() ringversion.Record {
	return ringversion.Record{FS: d.FS, Device: d.Path, DataDir: dataDir}
}

// survey responds to a caspaxos.Survey of a partition.
func (d Device) survey(partition string, req *caspaxos.Request) (caspaxos.Response, error) {
	return caspaxos.Surveyed{
		RecordRing: d.RingVersion().Raise,
		HasData:    func() (bool, error) { return d.hasDatabase(path.Join(d.Path, dataDir, partition)) },
		Vote:       func(req *caspaxos.Request) (caspaxos.Response, error) { return d.Vote(partition, req) },
	}.Handle(req)
}

// hasDatabase reports whether there is a database below dir, including one that is hidden for removal.
func (d Device) hasDatabase(dir string) (bool, error) {
	entries, err := d.FS.ReadDir(dir)
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, host.ErrNotDir) {
		return false, nil
	}
	for _, e := range entries {
		found := strings.HasSuffix(strings.TrimSuffix(e.Name(), hiddenSuffix), ".db")
		if e.IsDir() && err == nil {
			found, err = d.hasDatabase(path.Join(dir, e.Name()))
		}
		if found {
			return true, nil
		}
	}
	return false, err
}
