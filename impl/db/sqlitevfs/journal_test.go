package sqlitevfs

import (
	"bytes"
	"encoding/binary"
	"math"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/ncruces/go-sqlite3"
	"github.com/stretchr/testify/require"

	"apus/impl/host"
	"apus/impl/host/real"
	"apus/sim/disk"
)

// With the journal of a multi-database transaction, the last committed state is indeterminate.
// No failed read makes it seem known.
func TestCommittedWithSuperJournal(t *testing.T) {
	m, d := disk.NewMachine(real.Clock{}), disk.New("d", rand.New(rand.NewPCG(1, 1)), disk.Config{})
	m.Mount("/", d)
	p := m.Process("p")
	v := Register(p)
	defer v.Close()
	c, err := v.OpenConn("/x.db", true)
	require.NoError(t, err)
	require.NoError(t, c.Exec("CREATE TABLE x (a)"))
	require.NoError(t, c.Close())
	text := make([]byte, 600)
	copy(text, journalMagic)
	for at, n := range map[int]uint32{sizeFrom: 2, sectorFrom: 512, pageSizeFrom: 4096} {
		binary.BigEndian.PutUint32(text[at:], n)
	}
	f, err := p.OpenFile("/x.db-journal", host.ReadWrite|host.Create, 0o600)
	require.NoError(t, err)
	_, err = f.Write(append(text, journalMagic...))
	require.NoError(t, err)
	require.NoError(t, f.Close())
	for i := 0; ; i++ {
		before := d.Fired()["sick"]
		d.SetRule("sick", disk.Rule{Ops: disk.OpRead, Path: "**-journal", Skip: i, Count: 1, Err: host.ErrIO})
		_, err := v.OpenCommitted("/x.db")
		require.Error(t, err, "read %d fails", i)
		if d.Fired()["sick"] == before {
			require.ErrorIs(t, err, sqlite3.BUSY)
			require.NotZero(t, i)
			return
		}
		require.ErrorIs(t, err, host.ErrIO)
	}
}

// overtakenFile is overwritten with next while the byte at offset at is being read.
type overtakenFile struct {
	host.File
	content, next []byte
	at            int64
}

func (f *overtakenFile) ReadAt(p []byte, off int64) (int, error) {
	n, err := bytes.NewReader(f.content).ReadAt(p, off)
	if off <= f.at && f.at < off+int64(n) {
		f.content = f.next
		copy(p[f.at-off:], f.next[f.at:])
	}
	return n, err
}

// A writer without syncs overwrites the records of a persistent journal under a valid header.
// Wherever it overtakes the reader, no record gets the page number of the one that it replaced.
func TestJournalOverwrittenDuringRead(t *testing.T) {
	const size = 512
	record := func(number, nonce uint32) []byte {
		content := make([]byte, size)
		r := append(binary.BigEndian.AppendUint32(nil, number), content...)
		return binary.BigEndian.AppendUint32(r, checksum(nonce, content))
	}
	head := make([]byte, size)
	copy(head, journalMagic)
	binary.BigEndian.PutUint32(head[countFrom:], math.MaxUint32)
	binary.BigEndian.PutUint32(head[countTo:], 2)
	before, after := slices.Concat(head, record(7, 1)), slices.Concat(head, record(9, 2))
	for at := size; at < len(after); at++ {
		j := &journal{f: &overtakenFile{content: before, next: after, at: int64(at)}, pageSize: size, sector: size, pages: map[uint32]int64{}}
		require.NoError(t, j.readNewPages())
		require.Equal(t, map[uint32]int64{9: size + 4}, j.pages, "overtaken at byte %d", at)
	}
}
