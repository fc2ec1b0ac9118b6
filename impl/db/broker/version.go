package broker

import (
	"bytes"
	"crypto/md5"
	"encoding/binary"

	"apus/impl/db/sqlitevfs"
	"apus/impl/host"
)

// Version identifies the contents of a database without opening it in SQLite. It is derived from
// SQLite's file change counter, so it does not depend on a clock, and from the file's size and
// modification time, in case the file was replaced.
//
// Daemons skip a database whose version they know. Their own [Tx.Bookkeep] leaves it unchanged, or each note
// that one of them makes would have all of them visit all replicas again.
type Version [md5.Size]byte

// versionXattr holds the digest of a fileState that bookkeeping has produced, followed by the version that the file had
// before. Any other write changes the state, which voids the attribute. If it is lost, daemons only visit the database once more.
const versionXattr = "user.apus.version"

// fileState changes with every commit.
type fileState struct {
	digest  Version
	commits uint32 // SQLite's file change counter
}

// changeCounterAt is the offset of the file change counter in a database's header.
const changeCounterAt = 24

func stateOf(f host.File, name string) (fileState, error) {
	info, err := f.Stat()
	if err != nil {
		return fileState{}, err
	}
	var head [sqlitevfs.HeaderSize]byte
	if _, err := f.ReadAt(head[:], 0); err != nil {
		return fileState{}, err
	}
	sum := binary.LittleEndian.AppendUint64([]byte(name), uint64(info.Size()))
	sum = binary.LittleEndian.AppendUint64(sum, uint64(info.ModTime().UnixNano()))
	return fileState{md5.Sum(append(sum, head[:]...)), binary.BigEndian.Uint32(head[changeCounterAt:])}, nil
}

// version returns the version of the file f, which is in state s.
func (s fileState) version(f host.File) Version {
	value, _ := f.GetXattr(versionXattr) // without it, the state is the version
	if earlier, valid := bytes.CutPrefix(value, s.digest[:]); valid && len(earlier) == len(Version{}) {
		return Version(earlier)
	}
	return s.digest
}

// VersionOf returns the version of an open file.
func VersionOf(f host.File, name string) (Version, error) {
	s, err := stateOf(f, name)
	if err != nil {
		return Version{}, err
	}
	return s.version(f), nil
}

// Version returns the version of the state that x sees. It is unknown for a container that is
// being sharded, which has two files.
func (x *ContainerTx) Version() (v Version, known bool, err error) {
	f := x.t.f
	if len(f.Present) != 1 {
		return v, false, nil
	}
	// The file cannot change while a transaction reads it.
	v, err = VersionOf(f.conn.File(), f.name)
	return v, err == nil, err
}

// Bookkeep runs fn, which only records work that is done, such as a sync point, and so gives no daemon
// anything to do. If the transaction changes nothing else, the database keeps its [Version].
func (t *Tx) Bookkeep(fn func() error) error {
	before := t.f.conn.TotalChanges()
	err := fn()
	t.bookkept += t.f.conn.TotalChanges() - before
	return err
}

// Bookkeep is [Tx.Bookkeep].
func (x *ContainerTx) Bookkeep(fn func() error) error { return x.t.Bookkeep(fn) }

// commit commits a transaction that has changed a number of rows.
func (t *Tx) commit(changes int64) error {
	if changes == 0 || changes != t.bookkept {
		return t.exec("COMMIT")
	}
	name, f := t.File()
	before, err := stateOf(f, name) // so few changes are still in memory
	if err != nil {
		return t.exec("COMMIT")
	}
	version := before.version(f)
	if err := t.exec("COMMIT"); err != nil {
		return err
	}
	// The file is no longer locked, so another process may have committed too.
	if after, err := stateOf(f, name); err == nil && after.commits == before.commits+1 {
		_ = f.SetXattr(versionXattr, append(after.digest[:], version[:]...)) // see versionXattr
	}
	return nil
}
