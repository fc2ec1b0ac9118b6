package store

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"apus/impl/db/broker"
	"apus/impl/db/sqlitevfs"
	"apus/impl/swift"
)

// mergeRows adds objects to a container, out of name order, with padding extra bytes in each
// name.
func mergeRows(t *testing.T, c *Container, from, to, padding int) {
	t.Helper()
	var batch []broker.Object
	for i := from; i < to; i++ {
		batch = append(batch, object(numbered(i)+strings.Repeat("x", padding), 1))
	}
	require.NoError(t, c.Update(bg, func(x *broker.ContainerTx) error { return x.MergeObjects(batch) }))
}

func numbered(i int) string { return fmt.Sprintf("o%07d", i*7919%10000019) }

// A lost disk write leaves an older page, which looks valid in isolation.
func TestCheckFindsAnOldPage(t *testing.T) {
	const page, leaf = 4096, 13
	for name, kind := range map[string]byte{"of the table": leaf, "of the index": 10} {
		t.Run(name, func(t *testing.T) {
			p := newPool(t, nil)
			c := newContainer(t, p, "c")
			read := func() []byte {
				text, err := os.ReadFile(c.File())
				require.NoError(t, err)
				return text
			}
			mergeRows(t, c, 0, 3000, 800)
			mergeRows(t, c, 3000, 3001, 0)
			before := read()
			mergeRows(t, c, 3001, 3002, 0)
			text := read()
			require.Greater(t, len(text), broker.MaxFullCheck)
			lost := 0
			for at := page; at+page <= len(before); at += page {
				if text[at] == kind && before[at] == kind && bytes.Contains(text[at:at+page], []byte(numbered(3001))) {
					lost += copy(text[at:at+page], before[at:])
				}
			}
			require.Equal(t, page, lost)
			require.NoError(t, p.Close())
			require.NoError(t, os.WriteFile(c.File(), text, 0o644))
			_, err := poolAt(t, p.cfg.Devices, nil).ContainerFile(c.File()).Check(bg)
			require.True(t, swift.Is(err, swift.Corrupt), "%v", err)
		})
	}
}

// Schemas of old servers and rows inserted by other programs are not treated as damage.
func TestCheckAcceptsOddities(t *testing.T) {
	const row = "INSERT INTO object (name, created_at, size, content_type, etag, deleted, storage_policy_index) "
	for name, sql := range map[string]string{
		"no index":    "DROP INDEX ix_object_deleted_name",
		"not deleted": row + "VALUES ('null', '1700000000.00000', 1, 'x', 'y', NULL, 0)",
	} {
		t.Run(name, func(t *testing.T) {
			p := newPool(t, nil)
			c := newContainer(t, p, "c")
			mergeRows(t, c, 0, 3000, 800)
			v := sqlitevfs.Register(c.pool.host.FS)
			defer v.Close()
			conn, err := v.OpenConn(c.File(), false)
			require.NoError(t, err)
			require.NoError(t, conn.Exec("DROP TRIGGER object_insert_policy_stat; "+sql))
			require.NoError(t, conn.Close())
			_, err = c.Check(bg)
			require.NoError(t, err)
		})
	}
}

// Check reads rows faster than a writer adds them, and so terminates.
func TestCheckOfABusyContainer(t *testing.T) {
	p := newPool(t, nil)
	c := newContainer(t, p, "c")
	mergeRows(t, c, 0, 3000, 800)
	stop, ended := make(chan struct{}), make(chan error)
	go func() {
		for n := 0; ; n++ {
			select {
			case <-stop:
				ended <- nil
				return
			default:
			}
			if err := c.PutObject(bg, object(fmt.Sprint("new", n), 2)); err != nil {
				ended <- err
				return
			}
		}
	}()
	ctx, cancel := context.WithTimeout(bg, time.Minute)
	defer cancel()
	_, err := c.Check(ctx)
	require.NoError(t, err)
	close(stop)
	require.NoError(t, <-ended)
}

// The time that a busy container spends on merging new rows does not shrink the batches.
func TestCheckBatchesIgnoreMerges(t *testing.T) {
	c := newContainer(t, newPool(t, nil), "c")
	mergeRows(t, c, 0, 3000, 800)
	batches := 0
	_, err := checkFile(bg, func(fn func(*broker.Tx) error) error {
		batches++
		require.Less(t, batches, 30)
		time.Sleep(maxCheckTime)
		return c.view(bg, "Check", fn)
	})
	require.NoError(t, err)
	require.Greater(t, batches, 6)
}
