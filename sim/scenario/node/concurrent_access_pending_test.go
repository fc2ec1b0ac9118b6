package node

import (
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path"
	"strings"
	"time"

	"apus/impl/host"
	"apus/impl/lib/pickle"

	"github.com/ncruces/go-sqlite3"
)

// mergePending merges a container's pending file into its database, as Python Swift's daemons
// do before they read it. If that commit is not durable, a power cut can undo it after the
// pending file was truncated, which loses the rows. So a process whose commits are not durable
// skips the merge.
func (o *externalProcess) mergePending(d *sharedDB) error {
	if !o.durably {
		return nil
	}
	lock, err := o.files.OpenFile(path.Join(path.Dir(d.file), ".lock"), host.ReadWrite|host.Create, 0o755)
	if err != nil {
		return err
	}
	defer lock.Close() // releases the lock
	for err = lock.TryLock(host.Exclusively); errors.Is(err, host.ErrWouldBlock); err = lock.TryLock(host.Exclusively) {
		time.Sleep(10 * time.Millisecond)
	}
	if err != nil {
		return err
	}
	f, err := o.files.OpenFile(d.file+".pending", host.ReadWrite, 0)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	defer f.Close() // nothing is buffered
	text, err := io.ReadAll(f)
	if err == nil && len(text) > 0 {
		err = o.mergeRows(strings.Split(string(text), ":"))
	}
	if err == nil {
		o.step("truncate")
		err = f.Truncate(0)
	}
	return err
}

func (o *externalProcess) mergeRows(entries []string) error {
	if err := o.conn.Exec("BEGIN IMMEDIATE"); err != nil {
		return err
	}
	for _, entry := range entries {
		raw, err := base64.StdEncoding.DecodeString(entry)
		if err != nil || len(raw) == 0 {
			continue // torn by a crash, so it was never acknowledged
		}
		row, err := pickle.Decode(raw)
		if err != nil {
			continue
		}
		if err := o.mergeRow(row.(pickle.Tuple)); err != nil {
			return err
		}
	}
	return o.conn.Exec("COMMIT")
}

// mergeRow merges the name, timestamp, size, content type, ETag and deleted flag of an object,
// if the row is newer.
func (o *externalProcess) mergeRow(row pickle.Tuple) error {
	values := make([]string, 6)
	for i := range values {
		if text, ok := row[i].(pickle.Bytes); ok {
			row[i] = string(text)
		}
		values[i] = sqlite3.Quote(fmt.Sprint(row[i]))
	}
	name, at := values[0], values[1]
	return o.conn.Exec(fmt.Sprintf(`DELETE FROM object WHERE name = %s AND created_at < %s;
		INSERT INTO object (name, created_at, size, content_type, etag, deleted)
		SELECT %s WHERE NOT EXISTS (SELECT 1 FROM object WHERE name = %[1]s)`, name, at, strings.Join(values, ", ")))
}
