package ring

import (
	"bufio"
	"compress/flate"
	"encoding/binary"
	"hash"
	"hash/crc32"
	"io"
)

// gzipTime is the fixed header time that Swift uses in all ring files, so that equal rings
// produce equal files.
const gzipTime = 1300507380

// blockWriter writes one gzip stream with points at which a reader can start: no data after a
// flush refers to data before it. The first error of the underlying writer is retained and
// returned by finish.
type blockWriter struct {
	out        *bufio.Writer
	deflate    *flate.Writer
	dirty      bool // something was compressed since the last flush
	compressed int64
	raw        int64
	crc        hash.Hash32
}

// countingWriter counts the compressed bytes written to the buffer.
type countingWriter struct{ b *blockWriter }

func (c countingWriter) Write(p []byte) (int, error) {
	c.b.compressed += int64(len(p))
	return c.b.out.Write(p)
}

// newBlockWriter starts a stream. name, if not empty, is the original file name in the header
// and must be plain ASCII.
func newBlockWriter(w io.Writer, name string, level int) *blockWriter {
	b := &blockWriter{out: bufio.NewWriterSize(w, 64<<10), crc: crc32.NewIEEE()}
	deflate, err := flate.NewWriter(countingWriter{b}, level)
	if err != nil {
		panic(err) // only for a bad level
	}
	b.deflate = deflate
	const deflated, bestCompression, unknownSystem = 8, 2, 255
	var flags byte
	if name != "" {
		const hasName = 8
		flags = hasName
	}
	h := binary.LittleEndian.AppendUint32([]byte{0x1f, 0x8b, deflated, flags}, gzipTime)
	h = append(h, bestCompression, unknownSystem)
	if name != "" {
		h = append(append(h, name...), 0)
	}
	b.emit(h)
	return b
}

func (b *blockWriter) emit(p []byte) { _, _ = countingWriter{b}.Write(p) }

func (b *blockWriter) count(p []byte) {
	b.raw += int64(len(p))
	_, _ = b.crc.Write(p)
}

// write compresses p. Errors stay in out and are returned by finish.
func (b *blockWriter) write(p []byte) {
	if len(p) == 0 {
		return
	}
	b.count(p)
	b.dirty = true
	_, _ = b.deflate.Write(p)
}

// flush performs a full flush, after which a reader can start decompressing.
func (b *blockWriter) flush() {
	if !b.dirty {
		return
	}
	_ = b.deflate.Flush()
	b.deflate.Reset(countingWriter{b}) // discards the window
	b.dirty = false
}

// writeStored writes up to 65535 bytes uncompressed, taking len(p)+10 bytes: a stored block
// and, as after every flush, an empty one.
func (b *blockWriter) writeStored(p []byte) {
	b.flush()
	b.count(p)
	n := uint16(len(p))
	head := binary.LittleEndian.AppendUint16([]byte{0}, n)
	b.emit(binary.LittleEndian.AppendUint16(head, ^n))
	b.emit(p)
	b.emit([]byte{0, 0, 0, 0xff, 0xff})
}

// finish ends the stream: 13 bytes if nothing was compressed since a flush.
func (b *blockWriter) finish() error {
	if b.dirty {
		_ = b.deflate.Close()
	} else {
		b.emit([]byte{1, 0, 0, 0xff, 0xff})
	}
	tail := binary.LittleEndian.AppendUint32(nil, b.crc.Sum32())
	b.emit(binary.LittleEndian.AppendUint32(tail, uint32(b.raw)))
	return b.out.Flush()
}
