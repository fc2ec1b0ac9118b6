package diskfile

import (
	"encoding/hex"
	"hash/crc32"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"apus/impl/host"
)

// The attribute is a stored format: version, shift, the CRC32C of "123456789", and its own checksum.
func TestBlockSumsFormat(t *testing.T) {
	s := newBlockSums()
	s.add([]byte("123456789"))
	require.Equal(t, "0110e3069283b33c0adc", hex.EncodeToString(s.encode("25f9e794323b453885f5181f1b624d0b")))
}

// However a body is split into writes, each checksum is that of the body up to the end of its block.
func TestBlockSumsOfRandomWrites(t *testing.T) {
	random := rand.NewChaCha8([32]byte{})
	const limit = maxBlocks << minBlockShift
	rng, body := rand.New(random), make([]byte, 2*limit+1)
	_, _ = random.Read(body) // never fails
	for size, shift := range map[int]uint8{1: 16, 1 << 16: 16, 1<<16 + 1: 16, 5 << 16: 16, limit: 16, limit + 1: 17, 2*limit + 1: 18} {
		s := newBlockSums()
		for rest := body[:size]; len(rest) > 0; {
			n := min(len(rest), rng.IntN(1<<rng.IntN(21)))
			s.add(rest[:n])
			rest = rest[n:]
		}
		require.Equal(t, shift, s.shift, "%d bytes", size)
		finest := decodeBlockSums(s.encode("etag"), int64(size), "etag")
		require.Equal(t, s, finest)
		for range 3 {
			var want []uint32
			crc := uint32(0)
			for block := range slices.Chunk(body[:size], int(s.blockSize())) {
				crc = crc32.Update(crc, castagnoli, block)
				want = append(want, crc)
			}
			require.Equal(t, want, s.crcs, "%d bytes in blocks of %d", size, s.blockSize())
			require.True(t, s.agreeWith(finest))
			s.doubleBlockSize()
		}
		s.crcs[0]++
		require.False(t, s.agreeWith(finest))
	}
}

// tightFile has room for an attribute of a given size.
type tightFile struct {
	host.File
	room  int
	value []byte
}

func (f *tightFile) SetXattr(_ string, value []byte) error {
	if len(value) > f.room {
		return host.ErrXattrSize
	}
	f.value = value
	return nil
}

func TestBlocksGrowToFitUpToALimit(t *testing.T) {
	for room, shift := range map[int]uint8{4000: 23, 6 + 4*257: 23, 6 + 4*256: 24, 6 + 4*128: 0, 0: 0} {
		const size = 2<<30 + 1
		s, f := &blockSums{shift: 23, size: size, crcs: make([]uint32, 257)}, &tightFile{room: room}
		require.NoError(t, unlessNoRoom(s.store(f, "etag", 300)))
		if shift == 0 {
			require.Nil(t, f.value, "room for %d bytes", room)
		} else {
			require.Equal(t, shift, decodeBlockSums(f.value, size, "etag").shift, "room for %d bytes", room)
		}
	}
}

// rsync sets attributes in the order of their names, and keeps a file whose last ones do not fit.
func TestBlockSumsSortAfterMetadata(t *testing.T) {
	for _, name := range []string{chunkXattr(0), chunkXattr(9), checksumXattr, overflowXattr} {
		require.Less(t, name, blockSumsXattr)
	}
}

func TestUnusableBlockSumsAreIgnored(t *testing.T) {
	const size = 200 << 10
	s := newBlockSums()
	s.add(make([]byte, size))
	good := s.encode("etag")
	require.Nil(t, decodeBlockSums(good, size, "other"), "another body")
	require.Nil(t, decodeBlockSums(good, 2*size, "etag"), "another size")
	for i := range good {
		require.Nil(t, decodeBlockSums(good[:i], size, "etag"), "truncated to %d bytes", i)
		for bit := range 8 {
			bad := slices.Clone(good)
			bad[i] ^= 1 << bit
			require.Nil(t, decodeBlockSums(bad, size, "etag"), "bit %d of byte %d flipped", bit, i)
		}
	}
}

func FuzzBlockSums(f *testing.F) {
	s := newBlockSums()
	s.add(make([]byte, 100_000))
	f.Add(s.encode(""), s.size)
	f.Fuzz(func(t *testing.T, attribute []byte, size int64) {
		if s := decodeBlockSums(attribute, size, ""); s != nil {
			require.Equal(t, attribute, s.encode(""))
			require.Equal(t, s.crcs[len(s.crcs)-1], s.upTo(size))
		}
	})
}
