package store

import (
	"bytes"
	"fmt"
	"io/fs"
	"log/slog"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"apus/impl/db/broker"
	"apus/impl/host"
)

// racingFS calls between after each read of a pending file, as if another process ran then.
type racingFS struct {
	host.FS
	between func()
}

func (r *racingFS) OpenFile(name string, flag int, perm fs.FileMode) (host.File, error) {
	f, err := r.FS.OpenFile(name, flag, perm)
	if err == nil && strings.HasSuffix(name, ".pending") {
		f = racingFile{f, r}
	}
	return f, err
}

type racingFile struct {
	host.File
	fs *racingFS
}

func (f racingFile) ReadAt(p []byte, off int64) (int, error) {
	defer f.fs.between()
	return f.File.ReadAt(p, off)
}

// A stale read does not hold .lock. It must neither report damage nor make one row of two.
func TestStaleReadRacesWithThePendingFile(t *testing.T) {
	for _, race := range []string{"an append is half done", "the file is emptied", "the file is emptied and filled again"} {
		t.Run(race, func(t *testing.T) {
			racing := &racingFS{between: func() {}}
			p := newPool(t, func(real host.FS) host.FS { racing.FS = real; return racing })
			var log bytes.Buffer
			p.host.Log = slog.New(slog.NewTextHandler(&log, nil))
			c := newContainer(t, p, "c")
			d := p.get(c.kind, c.file)
			defer p.release(d)
			rows := func(prefix string, seconds int64) (text []byte) {
				for i := range 20 {
					text = d.encodeRow(text, new(object(fmt.Sprint(prefix, strings.Repeat("-", 400), i), seconds)))
				}
				return append(text, ':')
			}
			write := func(text []byte) {
				f, err := racing.FS.OpenFile(d.pendingFile(), host.ReadWrite|host.Create, 0o644)
				require.NoError(t, err)
				defer f.Close()
				require.NoError(t, f.Truncate(0))
				_, err = f.Write(text)
				require.NoError(t, err)
			}
			first, want := rows("a", 1), 0
			var then []byte
			switch race {
			case "an append is half done":
				first, want = first[:len(first)-30], 19
				then = first
			case "the file is emptied and filled again":
				then, want = rows("b", 2), 20
			}
			write(first)
			racing.between = func() { write(then) }

			got := d.unmergedRows()
			require.Empty(t, log.String())
			require.Len(t, got, want)
			for _, row := range got {
				o := row.(*broker.Object)
				require.Equal(t, map[byte]string{'a': "e1", 'b': "e2"}[o.Name[0]], o.ETag, "the name and the ETag are of different rows")
			}
		})
	}
}
