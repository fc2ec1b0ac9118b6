// Package redolog is a write-ahead log for one device. It makes many small writes durable with
// one fsync of one file, so that the writes themselves can reach the disk later, in bulk.
//
// A writer appends a record that describes how to replay the write. Once [Log.Append] returns,
// it applies the write without syncing. A periodic checkpoint syncs the device and removes the
// records. After a power cut, [Log.Ready] replays the remaining records.
//
// # Removing records
//
// A record is removed only when its write is proven to be on disk. Linux reports a writeback
// error once to each file that was open when it occurred, and to no other. The log therefore
// syncs the file system through the segment itself, which was open before the writes that it
// records, and replay syncs through a segment that was opened beforehand. If the sync reports
// any error on the file system, the records are replayed. On systems that do not report such
// errors (see host.File.SyncAll), a host.Committer shares no Writer and the log is disabled.
//
// A record that cannot be replayed stays in the log, together with the other records that have
// its key (see [Keyer]). The rest are removed by rewriting their segments, if the device has space.
//
// A device that dropped out and was remounted has lost its unsynced data. The path of an open
// segment then refers to another file or to none, and the log is replayed before the device is
// used. A segment is removed only through a path that still refers to it. If its file system
// was unmounted or covered by another mount, the open file is truncated instead.
//
// # Old logs
//
// A record is replayed regardless of its age, because a briefly wrong clock must not undo an
// acknowledged write. A log that was left for weeks while another program used the disk is
// therefore replayed too. Timestamps ensure that no newer write is lost, but an object that
// was deleted meanwhile reappears if its tombstone has been reclaimed. If a disk is used
// elsewhere for that long and its server was not stopped cleanly, remove the log directories.
//
// # Format
//
// A log is a directory of segments. Devices on one file system share a process's segments, and
// thus its syncs: a segment is linked into the directory of each device, and each device
// recovers its own records independently. The process that writes a segment holds an exclusive
// flock on it. A segment's name consists of two 16-digit hexadecimal numbers (writer ID and
// sequence number), "-", the device's decimal index in the segment, and ".log".
//
// A segment starts with the 8 bytes "apusredo" and an 8-byte random salt. Records follow
// without padding, with little-endian integers:
//
//	length   uint32   of the payload
//	checksum uint32   CRC-32C of the salt, the record's offset (uint64) and the following fields
//	device   uint16   index of the device
//	kind     byte     1: a record; 2: the payload is the offset (uint64) of a voided record;
//	                  3: an optional record, which releases before format version 14 skip
//	payload
//
// The first incomplete record ends the segment: it was being written at the power cut and was
// never acknowledged. The salt prevents data of an older segment in a reused block from being
// mistaken for part of this one.
//
// # Writes that cannot be replayed
//
//   - A write that cannot be replayed stays in the log, with the other writes of its object or
//     container, and is retried at least every 30 seconds. On a full or read-only device, unrelated
//     writes stay and are replayed too.
//   - An auditor leaves a corrupt file alone while a running server has it in its log, normally for
//     at most 30 seconds.
//   - A device whose log cannot be read responds with 507. The server tries the log again at least
//     every 10 seconds.
package redolog

import (
	"encoding/binary"
	"errors"
	"hash/crc32"
	"io"
	"math"
	"time"

	"apus/impl/host"
)

const (
	magic         = "apusredo"
	headerSize    = 16
	frameSize     = 11
	checksumStart = 8 // offset in a frame at which the checksummed bytes start
	suffix        = ".log"
	tempSuffix    = ".new" // appended to the name until the segment is locked
	copySuffix    = ".tmp" // appended to the directory's name for a segment that is being compacted
	lockName      = ".lock"

	kindRecord   = 1
	kindVoid     = 2
	kindOptional = 3
)

// MaxRecord is the maximum size of a record in bytes.
const MaxRecord = 1 << 20

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// checksum returns the checksum of a record at offset at with the given content.
func checksum(salt []byte, at int64, parts ...[]byte) uint32 {
	var offset [8]byte
	binary.LittleEndian.PutUint64(offset[:], uint64(at))
	sum := crc32.Update(crc32.Checksum(salt, castagnoli), castagnoli, offset[:])
	for _, p := range parts {
		sum = crc32.Update(sum, castagnoli, p)
	}
	return sum
}

// appendFrame appends a frame to buf. finishFrames fills in its device and checksum.
func appendFrame(buf []byte, kind byte, parts ...[]byte) []byte {
	at := len(buf)
	buf = append(buf, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, kind)
	for _, p := range parts {
		buf = append(buf, p...)
	}
	binary.LittleEndian.PutUint32(buf[at:], uint32(len(buf)-at-frameSize))
	return buf
}

// voidFrame returns a frame that voids the record at the given offset.
func voidFrame(at int64) []byte {
	return appendFrame(nil, kindVoid, binary.LittleEndian.AppendUint64(nil, uint64(at)))
}

// finishFrames fills in the device indexes and checksums of frames that will be written at
// offset base.
func finishFrames(frames, salt []byte, base int64, device func(i int) uint16) {
	for i, at := 0, 0; at < len(frames); i++ {
		end := at + frameSize + int(binary.LittleEndian.Uint32(frames[at:]))
		binary.LittleEndian.PutUint16(frames[at+checksumStart:], device(i))
		binary.LittleEndian.PutUint32(frames[at+4:], checksum(salt, base+int64(at), frames[at+checksumStart:end]))
		at = end
	}
}

// A record starts with a header: a version byte, and the time of the write in Unix nanoseconds
// as a little-endian uint64. The time is only for debugging.
const recordHead = 1 + 8

// AppendHead appends a record header to b.
func AppendHead(b []byte, version byte, at time.Time) []byte {
	return binary.LittleEndian.AppendUint64(append(b, version), uint64(at.UnixNano()))
}

// CutHead returns a record without its header. It returns ErrRecord if the version differs or
// fewer than size bytes follow the header.
func CutHead(record []byte, version byte, size int) ([]byte, error) {
	if len(record) < recordHead+size || record[0] != version {
		return nil, ErrRecord
	}
	return record[recordHead:], nil
}

// ErrRecord means that this version of the program cannot parse a record.
var ErrRecord = errors.New("unrecognized log record")

// errEnd marks the end of a segment's records.
var errEnd = errors.New("no further record")

// reader reads the records of a segment.
type reader struct {
	file host.File
	salt []byte
	at   int64
	buf  []byte
}

// readHeader reads the segment header. It returns errEnd if the header is invalid, as after a
// power cut before it was written.
func (r *reader) readHeader() error {
	head := make([]byte, headerSize)
	if err := readFull(r.file, head, 0); err != nil {
		return err
	}
	if string(head[:len(magic)]) != magic {
		return errEnd
	}
	r.salt, r.at = head[len(magic):], headerSize
	return nil
}

// frame is a record as read from a segment.
type frame struct {
	at      int64
	device  uint16
	kind    byte
	payload []byte // valid until the next is read
}

// voids returns the offset of the record that the frame cancels, if it cancels one.
func (f *frame) voids() (at int64, ok bool) {
	if f.kind != kindVoid || len(f.payload) != 8 {
		return 0, false
	}
	offset := binary.LittleEndian.Uint64(f.payload)
	return int64(offset), offset <= math.MaxInt64
}

func (r *reader) next() (f frame, err error) {
	var head [frameSize]byte
	if err := readFull(r.file, head[:], r.at); err != nil {
		return f, err
	}
	size := binary.LittleEndian.Uint32(head[:])
	if size > MaxRecord {
		return f, errEnd
	}
	if cap(r.buf) < int(size) {
		r.buf = make([]byte, size)
	}
	f = frame{at: r.at, device: binary.LittleEndian.Uint16(head[checksumStart:]), kind: head[frameSize-1], payload: r.buf[:size]}
	if err := readFull(r.file, f.payload, r.at+frameSize); err != nil {
		return f, err
	}
	if checksum(r.salt, r.at, head[checksumStart:], f.payload) != binary.LittleEndian.Uint32(head[4:]) {
		return f, errEnd
	}
	r.at += frameSize + int64(size)
	return f, nil
}

// readFull fills p from offset at. It returns errEnd if the file is too short.
func readFull(f host.File, p []byte, at int64) error {
	n, err := f.ReadAt(p, at)
	if n == len(p) {
		return nil
	}
	if err == nil || errors.Is(err, io.EOF) {
		return errEnd
	}
	return err
}

// each calls do, in order, with every record of a device that has not been voided.
func each(f host.File, device uint16, do func(record []byte) error) error {
	return eachFrame(f, device, func(r frame) error {
		if r.kind == kindOptional {
			return nil
		}
		return do(r.payload)
	})
}

// eachFrame is like each, but includes the optional records.
func eachFrame(f host.File, device uint16, do func(frame) error) error {
	void := map[int64]bool{}
	if err := scan(f, func(r frame) error {
		if at, ok := r.voids(); ok {
			void[at] = true
		}
		return nil
	}); err != nil {
		return err
	}
	return scan(f, func(r frame) error {
		isRecord := r.kind == kindRecord || r.kind == kindOptional
		if !isRecord || r.device != device || void[r.at] {
			return nil
		}
		return do(r)
	})
}

func scan(f host.File, visit func(frame) error) error {
	r := reader{file: f}
	err := r.readHeader()
	for err == nil {
		var next frame
		if next, err = r.next(); err == nil {
			err = visit(next)
		}
	}
	if errors.Is(err, errEnd) {
		return nil
	}
	return err
}
