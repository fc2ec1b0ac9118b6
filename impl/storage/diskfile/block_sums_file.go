package diskfile

import (
	"path"
	"strings"
	"time"

	"apus/impl/host"
	"apus/impl/policy"
)

// sumsDir holds the block checksums of large files whose attributes have no room for them. The package
// comment describes it.
const sumsDir = "block_checksums"

// maxVerifiedFirst is the size of the largest body that can be verified against its ETag before a range is
// sent. A larger one needs block checksums even if its attributes have no room for them.
const maxVerifiedFirst = 1 << maxBlockShift

// sumsFile returns the path of the checksums of a .data file. It stays the same when a fragment becomes durable.
func (d *Device) sumsFile(dataFile string) string {
	dataDir, rest, _ := strings.Cut(strings.TrimPrefix(dataFile, d.Path+"/"), "/")
	name := strings.TrimSuffix(strings.TrimSuffix(rest, ExtData), "#d")
	return path.Join(d.Path, sumsDir, dataDir, strings.ReplaceAll(name, "/", "-"))
}

// storeSums stores the checksums of f, which is or will be dataFile, and whose other attributes take up
// used bytes. If they fit nowhere, the error satisfies noRoom.
func (d *Device) storeSums(s *blockSums, f host.File, dataFile, etag string, used int) error {
	finest, usable := s.encode(etag), s.shift <= maxBlockShift
	err := s.store(f, etag, used)
	if !noRoom(err) || s.size <= maxVerifiedFirst || !usable {
		return err
	}
	name := d.sumsFile(dataFile)
	if err := d.ensureDir(path.Dir(name)); err != nil {
		return err
	}
	return host.ReplaceFile(d.fs, name, finest)
}

// readSums returns the checksums of f, which is dataFile, or nil if it has no usable ones.
func (d *Device) readSums(f host.File, dataFile string, size int64, etag string) (*blockSums, error) {
	s, err := readBlockSums(f, size, etag)
	if s != nil || err != nil || size <= maxVerifiedFirst {
		return s, err
	}
	b, _ := host.ReadFile(d.fs, d.sumsFile(dataFile), int64(encodedSize(maxBlocks))) // usually absent; an audit restores it
	return decodeBlockSums(b, size, etag), nil
}

// removeOrphanedSums removes the checksum files whose .data files are gone.
func (d *Device) removeOrphanedSums(p *policy.Policy) {
	dir := path.Join(d.Path, sumsDir, p.DataDir())
	entries, _ := d.fs.ReadDir(dir)             // usually absent
	old := d.m.host.Clock.Now().Add(-time.Hour) // they are written before the .data file is linked
	for _, e := range entries {
		base := path.Join(d.Path, p.DataDir(), strings.Replace(e.Name(), "-", "/", 3))
		if d.mayExist(base+ExtData) || d.mayExist(base+"#d"+ExtData) {
			continue
		}
		if info, err := e.Info(); err == nil && info.ModTime().Before(old) {
			_ = d.fs.Remove(path.Join(dir, e.Name())) // retried on the next call
		}
	}
}

func (d *Device) mayExist(name string) bool {
	_, err := d.fs.Stat(name)
	return !notExist(err)
}
