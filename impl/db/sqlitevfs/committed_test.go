package sqlitevfs

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/ncruces/go-sqlite3"
	"github.com/stretchr/testify/require"

	"apus/impl/host"
	"apus/impl/host/real"
)

// busyWriter commits a sequence of states: state n has 40 + n%60 rows, all with v = n, over a
// few pages or many. In between it rolls back other transactions, with v = -1. After each
// commit it records the state in a separate file.
const busyWriter = `
import os, random, sqlite3, sys, time
name, pragmas, seed = sys.argv[1:4]
random.seed(int(seed))
c = sqlite3.connect(name, timeout=60, isolation_level=None)
for p in pragmas.split(';'):
    c.execute(p).fetchall()
note = os.open(name + '.note', os.O_CREAT | os.O_RDWR)
n = 0
while True:
    good = n == 0 or random.random() < .7
    v = n + 1 if good else -1
    c.execute('begin exclusive')
    if n == 0:
        c.execute('create table if not exists x (i integer primary key, v, pad)')
        c.execute('create index if not exists xv on x (v, i)')
    if random.random() < .3:
        time.sleep(random.random() * .04)
    if random.random() < .5:
        c.execute('delete from x')
        for i in range(40 + v % 60):
            c.execute('insert into x values (?, ?, zeroblob(?))', (i, v, random.randrange(3000)))
    else:
        c.execute('update x set v = ?', (v,))
        c.execute('delete from x where i >= ?', (40 + v % 60,))
        for i in range(40 + v % 60):
            c.execute('insert or ignore into x values (?, ?, zeroblob(?))', (i, v, random.randrange(3000)))
    if random.random() < .3:
        time.sleep(random.random() * .04)
    c.execute('commit' if good else 'rollback')
    if good:
        n = v
        os.pwrite(note, b'%09d' % n, 0)
`

// At any point of a writer's work, OpenCommitted sees one committed state, no older than the
// one at the start of the read.
func TestCommittedWhileAnotherWrites(t *testing.T) {
	if _, err := exec.LookPath("python3"); err != nil {
		t.Skip("needs python3")
	}
	var journal, rest atomic.Int64
	t.Run("all", func(t *testing.T) {
		for i, pragmas := range []string{
			"journal_mode = DELETE; PRAGMA synchronous = NORMAL", // those of upstream
			"journal_mode = DELETE; PRAGMA synchronous = EXTRA; PRAGMA cache_size = 3",
			"journal_mode = DELETE; PRAGMA synchronous = OFF",
			"journal_mode = PERSIST; PRAGMA synchronous = NORMAL; PRAGMA cache_size = 3",
			"journal_mode = PERSIST; PRAGMA synchronous = OFF; PRAGMA cache_size = 3",
			"journal_mode = TRUNCATE; PRAGMA synchronous = FULL; PRAGMA cache_size = 3",
			"journal_mode = DELETE; PRAGMA locking_mode = EXCLUSIVE; PRAGMA cache_size = 3",
			"journal_mode = PERSIST; PRAGMA locking_mode = EXCLUSIVE; PRAGMA synchronous = OFF",
		} {
			t.Run(pragmas, func(t *testing.T) {
				t.Parallel()
				watchStates(t, "PRAGMA "+pragmas, i, &journal, &rest)
			})
		}
	})
	t.Logf("%d states were read through a journal, %d without one", journal.Load(), rest.Load())
	require.NotZero(t, journal.Load())
	require.NotZero(t, rest.Load())
}

func watchStates(t *testing.T, pragmas string, seed int, journal, rest *atomic.Int64) {
	name := filepath.Join(t.TempDir(), "x.db")
	var stderr strings.Builder
	cmd := exec.Command("python3", "-c", busyWriter, name, pragmas, strconv.Itoa(seed))
	cmd.Stderr = &stderr
	require.NoError(t, cmd.Start())
	defer func() {
		_ = cmd.Process.Kill()
		_ = cmd.Wait() // it was killed
		require.Empty(t, stderr.String())
	}()
	committed := func() int {
		b, err := os.ReadFile(name + ".note")
		if err != nil || len(b) == 0 {
			return 0
		}
		n, err := strconv.Atoi(string(b))
		require.NoError(t, err)
		return n
	}
	require.Eventually(t, func() bool { return committed() > 0 }, 20*time.Second, time.Millisecond)
	v := registerUnsynced()
	defer v.Close()
	busy, last := 0, 0
	for start := time.Now(); time.Since(start) < watchFor; {
		lo := committed()
		state, byJournal, err := readState(v, name)
		if errors.Is(err, sqlite3.BUSY) {
			busy++
			continue
		}
		require.NoError(t, err)
		hi := committed() + 1
		require.True(t, max(lo, last) <= state && state <= hi, "state %d, of %d to %d, after %d", state, lo, hi, last)
		last = state
		if byJournal {
			journal.Add(1)
		} else {
			rest.Add(1)
		}
	}
	t.Logf("busy %d times; state %d", busy, last)
}

// watchFor is how long each writer is observed.
const watchFor = 300 * time.Millisecond

// readState reads the entire database and returns its state number.
func readState(v *FS, name string) (state int, journal bool, err error) {
	c, err := v.OpenCommitted(name)
	if err != nil {
		return 0, false, err
	}
	defer c.Close()
	file := c.main.File.(*committedFile)
	journal = file.journal != nil
	if err := c.Exec("BEGIN"); err != nil {
		return 0, false, err
	}
	var row [4]int
	for _, sql := range []string{"SELECT min(v), max(v), count(*), sum(length(pad)) FROM x", "SELECT min(v), max(v), count(*), 0 FROM x INDEXED BY xv WHERE v > -9"} {
		s, err := c.Statement(sql)
		if err != nil {
			return 0, false, err
		}
		s.Step()
		if err := s.Err(); err != nil {
			return 0, false, err
		}
		for i := range row {
			row[i] = s.ColumnInt(i)
		}
		_ = s.Reset() // Err was nil
		if state = row[0]; row[1] != state || row[2] != 40+state%60 {
			return 0, false, fmt.Errorf("rows of different states: %v", row)
		}
	}
	// integrity_check would report a failed read as corruption, so the whole file is cached first.
	for off := int64(0); off < file.size; off += chunkSize {
		if _, err := file.chunk(off); errors.Is(err, errIndeterminate) {
			return 0, false, sqlite3.BUSY
		} else if err != nil {
			return 0, false, err
		}
	}
	s, err := c.Statement("PRAGMA integrity_check")
	if err != nil {
		return 0, false, err
	}
	s.Step()
	result := s.ColumnText(0)
	if err := s.Reset(); err != nil {
		return 0, false, err
	}
	if result != "ok" {
		return 0, false, errors.New(result)
	}
	return state, journal, nil
}

// coarseFS truncates modification times to multiples of tick.
type coarseFS struct {
	host.FS
	tick time.Duration
}

func (f coarseFS) OpenFile(name string, flag int, perm fs.FileMode) (host.File, error) {
	file, err := f.FS.OpenFile(name, flag, perm)
	return coarseFile{file, f.tick}, err
}

type coarseFile struct {
	host.File
	tick time.Duration
}

func (f coarseFile) Stat() (fs.FileInfo, error) {
	info, err := f.File.Stat()
	return coarseInfo{info, f.tick}, err
}

type coarseInfo struct {
	fs.FileInfo
	tick time.Duration
}

func (i coarseInfo) ModTime() time.Time { return i.FileInfo.ModTime().Truncate(i.tick) }

// If a database without a journal changes, further reads fail, however coarse the file times
// are.
func TestCommittedWithCoarseTimes(t *testing.T) {
	for name, test := range map[string]struct {
		tick   time.Duration
		change func(*testing.T, *FS, string)
	}{
		"times of seconds, rolled back": {time.Second, func(t *testing.T, _ *FS, name string) {
			f, err := os.OpenFile(name, os.O_RDWR, 0)
			require.NoError(t, err)
			_, err = f.WriteAt(make([]byte, 4096), 90<<12) // as a rolled-back writer does before restoring the page
			require.NoError(t, errors.Join(err, f.Close()))
		}},
		"a clock that stands still, committed": {999 * time.Hour, func(t *testing.T, v *FS, name string) {
			w, err := v.OpenConn(name, false)
			require.NoError(t, err)
			require.NoError(t, errors.Join(w.Exec("UPDATE x SET v = 2"), w.Close()))
		}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			v := Register(coarseFS{unsynced{real.New("test", nil).FS}, test.tick})
			defer v.Close()
			name := filepath.Join(t.TempDir(), "x.db")
			w, err := v.OpenConn(name, true)
			require.NoError(t, err)
			require.NoError(t, w.Exec(`CREATE TABLE x (v, pad);
				WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 100) INSERT INTO x SELECT 1, zeroblob(4000) FROM n`))
			require.NoError(t, w.Close())
			c, err := v.OpenCommitted(name)
			require.NoError(t, err)
			defer c.Close()
			require.NoError(t, c.Exec("BEGIN; SELECT v FROM x LIMIT 1"))
			test.change(t, v, name)
			require.ErrorIs(t, c.Exec("SELECT sum(v) FROM x"), sqlite3.BUSY)
		})
	}
}

// readCountingFS counts the bytes read from its files.
type readCountingFS struct {
	host.FS
	read atomic.Int64
}

func (w *readCountingFS) OpenFile(name string, flag int, perm fs.FileMode) (host.File, error) {
	f, err := w.FS.OpenFile(name, flag, perm)
	return readCountingFile{f, w}, err
}

type readCountingFile struct {
	host.File
	w *readCountingFS
}

func (f readCountingFile) ReadAt(p []byte, off int64) (int, error) {
	n, err := f.File.ReadAt(p, off)
	f.w.read.Add(int64(n))
	return n, err
}

// Random access through an index to a database that another process has locked does not read
// the same data from disk repeatedly.
func TestCommittedIsReadOnce(t *testing.T) {
	w := &readCountingFS{FS: unsynced{real.New("test", nil).FS}}
	v := Register(w)
	defer v.Close()
	name := filepath.Join(t.TempDir(), "x.db")
	c, err := v.OpenConn(name, true)
	require.NoError(t, err)
	require.NoError(t, c.Exec(`CREATE TABLE x (i INTEGER PRIMARY KEY, k, pad); CREATE INDEX xk ON x (k);
		WITH RECURSIVE n(i) AS (SELECT 0 UNION ALL SELECT i + 1 FROM n WHERE i < 250) INSERT INTO x SELECT i, i * 97 % 251, zeroblob(3000) FROM n`))
	require.NoError(t, c.Close())
	info, err := os.Stat(name)
	require.NoError(t, err)
	c, err = v.OpenCommitted(name)
	require.NoError(t, err)
	defer c.Close()
	w.read.Store(0)
	require.NoError(t, c.Exec("SELECT pad FROM x INDEXED BY xk ORDER BY k"))
	require.Less(t, w.read.Load(), 2*info.Size())
	require.GreaterOrEqual(t, w.read.Load(), info.Size()/2)
}
