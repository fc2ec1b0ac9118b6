package diskfile

import (
	"encoding/binary"
	"errors"
	"hash/crc32"
	"path"
	"slices"

	"apus/impl/assert"
	"apus/impl/host"
)

// blockSumsXattr holds the block checksums of a .data file. The package comment describes its format.
// The name sorts after the metadata's attributes, because rsync sets attributes in that order
// until the file is full.
const blockSumsXattr = "user.swift.metadata_crc32c"

const (
	blockSumsVersion = 1
	minBlockShift    = 16 // blocks have at least 64 KiB
	// maxBlockShift limits blocks to 16 MiB, because a block is read before its first byte is sent
	// and the proxy waits only for its node timeout.
	maxBlockShift = 24
	// maxBlocks makes the attribute fit beside ordinary metadata in the 4 KiB that ext4 allows.
	maxBlocks = 512
	// maxUnsummed is the size of the largest body without block checksums. Its MD5 is about as
	// cheap as an attribute.
	maxUnsummed = 8 << 10
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// blockSums are the block checksums of a body. Each is the CRC32C of the body from its start to
// the end of a block. A block is therefore verified with two adjacent checksums, and dropping
// every other one doubles the block size.
type blockSums struct {
	shift uint8    // a block has 1<<shift bytes; the last one may have fewer
	size  int64    // of the body
	crcs  []uint32 // one per block
}

func newBlockSums() *blockSums { return &blockSums{shift: minBlockShift} }

func (s *blockSums) blockSize() int64 { return 1 << s.shift }

// blockAt returns the bounds of the block that holds the byte at pos.
func (s *blockSums) blockAt(pos int64) (start, end int64) {
	start = pos >> s.shift << s.shift
	return start, min(start+s.blockSize(), s.size)
}

// upTo returns the CRC32C of the body up to pos, which is the start or end of a block.
func (s *blockSums) upTo(pos int64) uint32 {
	if pos == 0 {
		return 0
	}
	return s.crcs[(pos-1)>>s.shift]
}

// add extends the checksums by the next bytes of the body.
func (s *blockSums) add(p []byte) {
	for len(p) > 0 {
		if s.size == maxBlocks<<s.shift {
			s.doubleBlockSize()
		}
		used := s.size & (s.blockSize() - 1)
		if used == 0 {
			s.crcs = append(s.crcs, s.upTo(s.size))
		}
		n, last := min(int64(len(p)), s.blockSize()-used), &s.crcs[len(s.crcs)-1]
		*last = crc32.Update(*last, castagnoli, p[:n])
		s.size, p = s.size+n, p[n:]
	}
}

func (s *blockSums) doubleBlockSize() {
	n := (len(s.crcs) + 1) / 2
	for i := range n {
		s.crcs[i] = s.crcs[min(2*i+1, len(s.crcs)-1)]
	}
	s.shift, s.crcs = s.shift+1, s.crcs[:n]
}

// agreeWith reports whether s follows from the checksums of the same body with blocks that are
// no larger.
func (s *blockSums) agreeWith(finer *blockSums) bool {
	if s.shift < finer.shift {
		return false
	}
	for i, crc := range s.crcs {
		if _, end := s.blockAt(int64(i) << s.shift); crc != finer.upTo(end) {
			return false
		}
	}
	return true
}

// encode returns the attribute for a body with the given ETag.
func (s *blockSums) encode(etag string) []byte {
	b := append(make([]byte, 0, encodedSize(len(s.crcs))), blockSumsVersion, s.shift)
	for _, crc := range s.crcs {
		b = binary.BigEndian.AppendUint32(b, crc)
	}
	return binary.BigEndian.AppendUint32(b, attributeCRC(b, etag))
}

func encodedSize(blocks int) int { return 2 + 4*blocks + 4 }

// attributeCRC protects the attribute and ties it to one body.
func attributeCRC(content []byte, etag string) uint32 {
	return crc32.Update(crc32.Checksum(content, castagnoli), castagnoli, []byte(etag))
}

// decodeBlockSums returns nil if b is damaged, has an unknown version or belongs to another body.
func decodeBlockSums(b []byte, size int64, etag string) *blockSums {
	if len(b) < 2 || b[0] != blockSumsVersion || b[1] < minBlockShift || b[1] > maxBlockShift || size <= 0 {
		return nil
	}
	blocks := (size-1)>>b[1] + 1
	end := len(b) - 4
	if int64(end) != 2+4*blocks || binary.BigEndian.Uint32(b[end:]) != attributeCRC(b[:end], etag) {
		return nil
	}
	s := &blockSums{shift: b[1], size: size, crcs: make([]uint32, blocks)}
	for i := range s.crcs {
		s.crcs[i] = binary.BigEndian.Uint32(b[2+4*i:])
	}
	return s
}

// Sizes of extended attributes on ext4.
const (
	ext4Room     = 4096
	ext4Overhead = 24 // of an attribute, beyond its name and value, at most
	// ext4Reserve is for the block's header, the name of blockSumsXattr and a security label.
	ext4Reserve = 250
	// metadataOverhead is what writeMetadata needs beyond the pickle.
	metadataOverhead = 2*ext4Overhead + len(metadataXattr) + len(checksumXattr) + 32
)

// roomBeside returns how large the attribute may be if the others take up used bytes. A file whose
// attributes fit on ext4 must still fit with its checksums, whatever file system it is on now, because cp
// and mv silently drop the attributes that do not fit.
func roomBeside(used int) int {
	if used > 2*ext4Room { // it cannot be copied there anyway, not even with large inodes
		used = 0
	}
	return ext4Room - ext4Reserve - used
}

// usedRoom returns how much a file's attributes, other than the block checksums, take up on ext4. It returns 0
// if one of them alone is too large for ext4.
func usedRoom(f host.File) (used int, err error) {
	names, err := f.ListXattr()
	for _, name := range names {
		value, err := f.GetXattr(name)
		if err != nil || len(value) > ext4Room {
			return 0, err
		}
		if name != blockSumsXattr {
			used += ext4Overhead + len(name) + len(value)
		}
	}
	return used, err
}

// store sets the attribute of a file whose other attributes take up used bytes, with larger blocks if it does not
// fit. The metadata must be stored first. The error is host.ErrXattrSize if the blocks would be too large.
func (s *blockSums) store(f host.File, etag string, used int) error {
	for ; s.shift <= maxBlockShift; s.doubleBlockSize() {
		b := s.encode(etag)
		if assert.Thorough() {
			read := decodeBlockSums(b, s.size, etag)
			assert.That(read != nil && slices.Equal(read.crcs, s.crcs), "block checksums are read as they were written", s.size, s.shift)
		}
		if len(b) > roomBeside(used) {
			continue
		}
		if err := f.SetXattr(blockSumsXattr, b); !errors.Is(err, host.ErrXattrSize) || len(s.crcs) == 1 {
			return err
		}
	}
	return host.ErrXattrSize
}

// unlessNoRoom returns nil if err only means that a file is left without block checksums.
func unlessNoRoom(err error) error {
	if noRoom(err) {
		return nil
	}
	return err
}

// storeBlockSums stores the checksums of a new file, which has its metadata.
func (w *Writer) storeBlockSums(name Name) (err error) {
	if err := assert.Check(w.blocks.size == w.size, "block checksums cover the entire body"); err != nil {
		return err
	}
	used := len(w.pickle) + metadataOverhead
	if roomBeside(used) < encodedSize(len(w.blocks.crcs)) { // unless the metadata has overflowed
		if used, err = usedRoom(w.file); err != nil {
			return err
		}
	}
	return unlessNoRoom(w.obj.dev.storeSums(w.blocks, w.file, path.Join(w.obj.Dir, name.File), w.ETag(), used))
}

// lacksRoom reports whether the other attributes may leave no room for the checksum of even one block.
func (f *File) lacksRoom() bool {
	used, err := usedRoom(f.file)
	return err != nil || roomBeside(used) < encodedSize(1)
}

func noRoom(err error) bool {
	return errors.Is(err, host.ErrXattrSize) || errors.Is(err, host.ErrNoSpace)
}

// readBlockSums returns the block checksums of a .data file, or nil if it has no usable ones. The
// caller then falls back to the ETag.
func readBlockSums(f host.File, size int64, etag string) (*blockSums, error) {
	if size <= maxUnsummed {
		return nil, nil
	}
	b, err := f.GetXattr(blockSumsXattr)
	if errors.Is(err, host.ErrNoXattr) {
		return nil, nil
	}
	return decodeBlockSums(b, size, etag), err
}

// copyBlockSums copies the block checksums to another file with the same body.
func copyBlockSums(to, from host.File, size int64, etag string) error {
	s, err := readBlockSums(from, size, etag)
	if s == nil {
		return err
	}
	used, err := usedRoom(to)
	if err != nil {
		return err
	}
	return unlessNoRoom(s.store(to, etag, used))
}
