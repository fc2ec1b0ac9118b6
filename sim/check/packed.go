package check

import (
	"encoding/binary"
	"fmt"
	"io/fs"
	"path"
	"slices"
	"strings"
	"testing/fstest"

	"apus/impl/host"
	"apus/impl/swift"
)

// Unpacked returns a file system whose listings show the packed tombstones that a device replicates as
// the files that they replace. Those cannot be opened. An unreadable table holds nothing.
func Unpacked(fsys host.FS, device string) host.FS {
	const recordSize, maxSize = 36, 1 << 30
	files, dir := fstest.MapFS{}, path.Join(device, "tombstones")
	tables, _ := list(fsys, dir)
	for _, dataDir := range tables {
		names, err := host.ReadFile(fsys, path.Join(dir, dataDir+".names"), maxSize)
		if err != nil {
			continue
		}
		table, _ := host.ReadFile(fsys, path.Join(dir, dataDir), maxSize)
		for ; len(table) >= recordSize; table = table[recordSize:] {
			hash := swift.Hash(table)
			if !strings.Contains(string(names), "\n"+hash.String()) {
				continue
			}
			home := path.Join(device, dataDir, fmt.Sprint(binary.BigEndian.Uint32(table)>>(32-names[0])), hash.Suffix(), hash.String())
			if present, _ := list(fsys, home); len(present) == 0 {
				at := swift.NewTimestamp(int64(binary.BigEndian.Uint64(table[16:])), binary.BigEndian.Uint64(table[24:]))
				files[path.Join(home[1:], at.Internal()+".ts")] = &fstest.MapFile{}
			}
		}
	}
	if len(files) == 0 {
		return fsys
	}
	return unpacked{fsys, files}
}

type unpacked struct {
	host.FS
	files fstest.MapFS
}

func (u unpacked) ReadDir(dir string) ([]fs.DirEntry, error) {
	entries, err := u.FS.ReadDir(dir)
	packed, _ := u.files.ReadDir(dir[1:]) // most directories have none
	if len(packed) == 0 {
		return entries, err
	}
	entries = slices.Concat(entries, packed)
	slices.SortStableFunc(entries, func(a, b fs.DirEntry) int { return strings.Compare(a.Name(), b.Name()) })
	return slices.CompactFunc(entries, func(a, b fs.DirEntry) bool { return a.Name() == b.Name() }), nil
}
