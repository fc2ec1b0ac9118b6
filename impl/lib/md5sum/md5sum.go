// Package md5sum computes MD5 (RFC 1321) of several streams at once. Every byte of an object
// is hashed on upload and on download, and a single stream cannot be hashed faster than by
// crypto/md5, because each step depends on the previous one. Streams of different requests are
// independent, so they can share the lanes of the vector unit.
//
// Batches form by flat combining, without a background goroutine. A Write of at least 8 KiB
// that finds no active leader becomes the leader. It yields to other goroutines and, after
// SetYield, to other threads, so that other writers can join, and then hashes its data and
// theirs, up to 16 streams at once. On a busy machine it would have waited for a processor
// anyway; on an idle one the yield returns immediately. If repeatedly no writer joins, leaders
// stop waiting, except for an occasional probe. A writer that arrives during a batch joins at
// the next step, and one whose data is hashed returns at once. When the leader's own data is
// hashed it passes leadership to the first remaining writer, so no Write hashes for longer
// than its own data takes. A second leader starts only if a full batch is waiting.
//
// Costs, where crypto/md5 is 1: with AVX2 (Zen 3, Rocket Lake) up to 8 lanes 1.4 to 1.6, 16
// lanes 1.7 to 2.3; with AVX-512VL (Rocket Lake) 0.9 to 1 and 1.3 to 1.6, but 2 for 8 lanes
// on Zen 5. Two streams are interleaved in general registers instead, for 1.1 there. So they take
// about half of the CPU time that they would separately, and 16 a seventh or a tenth. On a machine
// with idle cores, the latency of each stream can be higher. A Write that no other joins is hashed
// by crypto/md5 and costs one extra pass through the scheduler. Processors without AVX2 use only crypto/md5.
//
// There is one queue per process. It affects only which goroutine computes a result, and
// blocks only on mutexes, so goroutines of separate synctest bubbles may share it, and no
// virtual time passes while they wait.
package md5sum

import (
	"crypto/md5"
	"encoding"
	"encoding/binary"
	"hash"
	"sync"
)

// Size is the length of a digest and BlockSize the unit of hashing, in bytes.
const (
	Size      = md5.Size
	BlockSize = md5.BlockSize
)

// minBatchedWrite is the smallest write, in bytes, that is worth batching.
const minBatchedWrite = 8 << 10

// New returns a hash whose digests equal those of crypto/md5. Like any hash.Hash it is not
// safe for concurrent use. Write may wait for Writes to other hashes. The slice given to Write
// must not change until it returns.
func New() hash.Hash {
	if !available {
		return md5.New()
	}
	d := &digest{std: md5.New().(stdHash)}
	d.wait.Lock()
	return d
}

// stdHash is the set of interfaces that crypto/md5 documents for its hash.
type stdHash interface {
	hash.Hash
	encoding.BinaryAppender
	encoding.BinaryUnmarshaler
}

// digest is one stream. Between Writes its state is in std.
type digest struct {
	std     stdHash
	partial int // bytes in std's unfinished block

	// State of a batched Write. The leader owns it while the Write waits.
	piece  []byte // complete blocks that remain to be hashed
	inLane bool   // the state is in words, not in std
	words  [4]uint32
	leader bool // set before waking the stream to make it the next leader
	next   *digest

	// wait parks the stream's goroutine: it is locked except between a leader's wake-up and
	// the moment that goroutine runs. A channel would not work, as it belongs to one
	// testing/synctest bubble and the leader may be in another.
	wait sync.Mutex

	image [len(magic) + 4*4 + BlockSize + 8]byte // scratch: std's state as bytes
}

var _ hash.Hash = (*digest)(nil)

func (d *digest) Size() int            { return Size }
func (d *digest) BlockSize() int       { return BlockSize }
func (d *digest) Sum(in []byte) []byte { return d.std.Sum(in) }

func (d *digest) Reset() {
	d.std.Reset()
	d.partial = 0
}

// Write adds p to the stream. It returns the error of crypto/md5, which fails only in
// FIPS-only mode.
func (d *digest) Write(p []byte) (int, error) {
	size := len(p)
	if size >= minBatchedWrite {
		if d.partial > 0 {
			head := BlockSize - d.partial
			if n, err := d.write(p[:head]); err != nil {
				return n, err
			}
			p = p[head:]
		}
		full := len(p) &^ (BlockSize - 1)
		global.hash(d, p[:full])
		p = p[full:]
	}
	if _, err := d.write(p); err != nil {
		return size - len(p), err
	}
	return size, nil
}

func (d *digest) write(p []byte) (int, error) {
	d.partial = (d.partial + len(p)) % BlockSize
	return d.std.Write(p)
}

// Layout of crypto/md5's marshaled state: magic, four words, the unfinished block, and the
// length of the stream in bytes, all big-endian.
const (
	magic    = "md5\x01"
	wordsAt  = len(magic)
	lengthAt = wordsAt + 4*4 + BlockSize
)

// toLane moves the state from std to words. std must have no unfinished block.
func (d *digest) toLane() {
	if d.inLane {
		return
	}
	if _, err := d.std.AppendBinary(d.image[:0]); err != nil {
		panic("md5sum: " + err.Error())
	}
	for i := range d.words {
		d.words[i] = binary.BigEndian.Uint32(d.image[wordsAt+4*i:])
	}
	d.inLane = true
}

// toStandard moves the state from words back to std, taking the remaining fields from image.
func (d *digest) toStandard() {
	if !d.inLane {
		return
	}
	for i, w := range d.words {
		binary.BigEndian.PutUint32(d.image[wordsAt+4*i:], w)
	}
	if err := d.std.UnmarshalBinary(d.image[:]); err != nil {
		panic("md5sum: " + err.Error())
	}
	d.inLane = false
}

// advance records that n bytes of the piece were hashed in a lane.
func (d *digest) advance(n int) {
	length := d.image[lengthAt:]
	binary.BigEndian.PutUint64(length, binary.BigEndian.Uint64(length)+uint64(n))
	d.piece = d.piece[n:]
}
