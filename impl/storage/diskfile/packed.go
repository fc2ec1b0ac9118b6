package diskfile

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"hash/crc32"
	"maps"
	"math/bits"
	"path"
	"slices"
	"sync"
	"time"

	"apus/impl/host"
	"apus/impl/policy"
	"apus/impl/swift"
)

// This file has the table of packed tombstones, which the package's documentation describes.

// Tombstone is the deletion of the object with a hash.
type Tombstone struct {
	Hash      swift.Hash
	Timestamp swift.Timestamp
}

const (
	packedSize = len(swift.Hash{}) + 8 + 8 + crc32.Size
	// maxPacked bounds the table, which each PackTombstones rewrites. Further tombstones stay files.
	maxPacked = 1 << 20
	// packedWindow is the number of records that a lookup reads at once.
	packedWindow    = 128
	packLockTimeout = 10 * time.Second
)

func (t Tombstone) appendTo(b []byte) []byte {
	start := len(b)
	b = binary.BigEndian.AppendUint64(append(b, t.Hash[:]...), uint64(t.Timestamp.Ticks()))
	b = binary.BigEndian.AppendUint64(b, t.Timestamp.Offset())
	return binary.BigEndian.AppendUint32(b, crc32.ChecksumIEEE(b[start:]))
}

// decodePacked returns false for a damaged record, which is lost like a quarantined tombstone.
func decodePacked(r []byte) (t Tombstone, ok bool) {
	if len(r) < packedSize || crc32.ChecksumIEEE(r[:32]) != binary.BigEndian.Uint32(r[32:]) {
		return t, false
	}
	return Tombstone{swift.Hash(r[:16]), swift.NewTimestamp(int64(binary.BigEndian.Uint64(r[16:])), binary.BigEndian.Uint64(r[24:]))}, true
}

// searchPacked returns the record of a hash in a part of the table. Otherwise side is negative if the hash is
// less than all in that part, positive if it is greater, and zero if the table lacks it.
func searchPacked(window []byte, hash swift.Hash) (found Tombstone, side int) {
	if at := bytes.Index(window, hash[:]); at >= 0 {
		found, _ = decodePacked(window[at:])
		return found, 0
	}
	// bound returns the first intact record from an offset in one direction.
	bound := func(at, step int) swift.Hash {
		for ; at >= 0 && at < len(window); at += step {
			if t, ok := decodePacked(window[at:]); ok {
				return t.Hash
			}
		}
		return hash
	}
	return found, min(compareHashes(hash, bound(0, packedSize)), 0) + max(compareHashes(hash, bound(len(window)-packedSize, -packedSize)), 0)
}

var packedWindows = sync.Pool{New: func() any { return new([packedWindow * packedSize]byte) }}

func compareHashes(a, b swift.Hash) int { return bytes.Compare(a[:], b[:]) }

func (d *Device) packedFile(p *policy.Policy) string { return d.packedDir() + "/" + p.DataDir() }

// PackTombstones moves tombstones of a partition, as HashSum has found them, into the device's table.
// Replication does not see them there, so the device must be the only one of its ring.
func (d *Device) PackTombstones(ctx context.Context, p *policy.Policy, partition uint32, found []Tombstone) error {
	const op = "diskfile.PackTombstones"
	if err := d.addPacked(ctx, d.packedFile(p), found); err != nil {
		return wrapError(op, d.packedFile(p), err)
	}
	_, err := d.Hashes(ctx, p, partition, nil) // it removes their files
	return err
}

// packedTable is the content of a table.
type packedTable map[swift.Hash]swift.Timestamp

// addTo reports whether the table covers the tombstone afterwards.
func (d *Device) addTo(table packedTable, t Tombstone) bool {
	old, known := table[t.Hash]
	if !known && len(table) >= maxPacked || d.expired(t.Timestamp) {
		return false
	}
	if t.Timestamp.After(old) {
		table[t.Hash] = t.Timestamp
	}
	return true
}

func (d *Device) addPacked(ctx context.Context, file string, found []Tombstone) error {
	return d.editPacked(ctx, file, func(table packedTable) error {
		for _, t := range found {
			d.addTo(table, t)
		}
		return nil
	})
}

// editPacked durably changes a table, and drops the tombstones that have expired.
func (d *Device) editPacked(ctx context.Context, file string, edit func(packedTable) error) error {
	dir := path.Dir(file)
	if _, err := d.makeDir(dir); err != nil {
		return err
	}
	lock, err := host.LockFile(ctx, d.fs, path.Join(dir, lockFile), filePerm, packLockTimeout)
	if err != nil {
		return err
	}
	defer lock.Close() // it has no content
	// An absent device must not pass for one with an empty table.
	return host.WhileMounted(d.fs, lock.Name(), host.ReadOnly, func() error {
		table, err := d.readTable(file)
		if err != nil && !notExist(err) {
			return err
		}
		newest := packedTable{}
		for record := range slices.Chunk(table, packedSize) {
			if t, ok := decodePacked(record); ok {
				d.addTo(newest, t)
			}
		}
		if err := edit(newest); err != nil {
			return err
		}
		table = table[:0]
		for _, hash := range slices.SortedFunc(maps.Keys(newest), compareHashes) {
			table = Tombstone{hash, newest[hash]}.appendTo(table)
		}
		if err := d.fs.SyncDir(d.Path); err != nil {
			return err
		}
		return host.ReplaceFile(d.fs, file, table)
	})
}

func (d *Device) readTable(file string) ([]byte, error) {
	f, err := d.fs.OpenFile(file, host.ReadOnly, 0)
	if err != nil {
		return nil, err
	}
	defer f.Close() // only read from
	info, err := f.Stat()
	if err != nil {
		return nil, err
	}
	table := make([]byte, min(info.Size(), int64(maxPacked*packedSize)))
	for at := 0; at < len(table) && err == nil; at += packedWindow * packedSize {
		err = d.readWindow(f, table[at:min(at+packedWindow*packedSize, len(table))], int64(at))
	}
	return table, err
}

// readWindow reads a part of a table. One that stays unreadable counts as damaged, or it would keep new objects out for good.
func (d *Device) readWindow(f host.File, window []byte, at int64) (err error) {
	for range 3 {
		var n int
		if n, err = f.ReadAt(window, at); n == len(window) {
			return nil
		} else if !errors.Is(err, host.ErrIO) && !errors.Is(err, host.ErrCorrupt) {
			return err
		}
	}
	d.m.host.Log.Error("tombstones are lost, because a part of their table is unreadable", "path", f.Name(), "error", err)
	clear(window)
	return nil
}

// mayBePacked reports whether the object's tombstone can be in a table. A stray directory has no hash.
func (o *Object) mayBePacked() bool {
	if o.isEC || o.hash == (swift.Hash{}) {
		return false
	}
	return !o.dev.noTables.Load() || o.Policy.Strong && o.dev.mayHaveTables()
}

// packed returns the timestamp of the object's tombstone in the table, or zero.
func (o *Object) packed() (none swift.Timestamp, _ error) {
	at, err := o.packedRecord()
	if at.IsZero() || o.dev.expired(at) {
		return none, err
	}
	return at, nil
}

// packedRecord is like packed, but also returns a tombstone that has expired.
func (o *Object) packedRecord() (none swift.Timestamp, _ error) {
	if !o.mayBePacked() {
		return none, nil
	}
	f, err := o.dev.fs.OpenFile(o.dev.packedFile(o.Policy), host.ReadOnly, 0)
	if notExist(err) {
		return none, nil
	} else if err != nil {
		return none, err
	}
	defer f.Close() // only read from
	info, err := f.Stat()
	if err != nil {
		return none, err
	}
	// Hashes are uniform, so the first guess is close. The steps from there double, but never exceed half of what is left.
	low, high := int64(0), info.Size()/int64(packedSize)
	guess, _ := bits.Mul64(binary.BigEndian.Uint64(o.hash[:]), uint64(high))
	buffer := packedWindows.Get().(*[packedWindow * packedSize]byte)
	defer packedWindows.Put(buffer)
	for at, step := int64(guess)-packedWindow/2, int64(packedWindow); low < high; step *= 2 {
		at = max(low, min(at, high-packedWindow))
		end := min(at+packedWindow, high)
		window := buffer[:(end-at)*int64(packedSize)]
		if err := o.dev.readWindow(f, window, at*int64(packedSize)); err != nil {
			return none, err
		}
		switch t, side := searchPacked(window, o.hash); {
		case side == 0:
			return t.Timestamp, nil
		case side < 0:
			high = at
			at = max(at-step, (low+high-packedWindow)/2)
		default:
			low = end
			at = min(at+step, (low+high-packedWindow)/2)
		}
	}
	return none, nil
}

// isPacked reports whether the table durably supersedes a tombstone's file.
func (o *Object) isPacked(tombstone *Name) bool {
	at, err := o.packed()
	return err == nil && !at.IsZero() && !at.Before(tombstone.Timestamp) && o.dev.fs.SyncDir(o.dev.packedDir()) == nil
}

// withPacked adds the name of a packed tombstone to a listing without a PUT or DELETE. The listing must be
// older than the call, because a tombstone enters the table before its file is removed.
func (o *Object) withPacked(files []string) ([]string, error) {
	if !o.mayBePacked() || !o.lastWrite(files).IsZero() {
		return files, nil
	}
	at, err := o.packed()
	if at.IsZero() {
		return files, err
	}
	return append(slices.Clip(files), FormatName(at, ExtTombstone, swift.Timestamp{})), nil
}
