// Package recon maintains Swift's recon cache: files in which daemons store their latest stats
// for the recon filter and for monitoring.
//
// # Format
//
// <recon_cache_path>/{account,container,object,drive,relinker}.recon each hold one line: a
// JSON object as Python's json.dumps writes it, with sorted keys and ASCII only. Values are
// null, booleans, numbers, strings, lists and objects. Some are objects keyed by disk or
// worker, which are merged one level deep.
//
// A writer locks the file itself (flock) and then checks that the locked file still has its
// name, because files are replaced by rename rather than written in place. Nothing is fsynced:
// the stats describe the running system, and a power failure may lose them.
package recon

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path"
	"time"

	"apus/impl/host"
	"apus/impl/lib/pyjson"
	"apus/impl/swift"
)

// Files of the cache.
const (
	AccountFile   = "account.recon"
	ContainerFile = "container.recon"
	ObjectFile    = "object.recon"
	DriveFile     = "drive.recon"
	RelinkerFile  = "relinker.recon"
)

// DefaultPath is the default of recon_cache_path.
const DefaultPath = "/var/cache/swift"

const (
	lockTimeout = 2 * time.Second // how long another writer may hold a file
	// maxFileBytes limits how much of a file is read. The largest legitimate files, from a
	// relinker with many disks, are a few hundred KiB.
	maxFileBytes = 16 << 20
)

// Cache is the recon files of one directory. It is safe for concurrent use,
// also by several processes.
type Cache struct {
	fs  host.FS
	dir string
}

// New returns the cache in dir.
func New(fs host.FS, dir string) *Cache { return &Cache{fs, dir} }

// Update merges values into a file. An empty map removes its key. Any other map is merged into
// the existing map, where an empty map again removes its key. All other values replace the
// existing ones. Values may be nil, booleans, numbers, strings, []any, map[string]any, or
// anything that encoding/json can encode.
//
// On error the file is unchanged. Callers should log the error rather than abort their pass.
func (c *Cache) Update(ctx context.Context, file string, values map[string]any) error {
	const op = "recon.Update"
	name := path.Join(c.dir, file)
	update, err := pyjson.Normalize(values)
	if err != nil {
		return swift.E(op, name, swift.Invalid, err)
	}
	lock, err := host.LockFile(ctx, c.fs, name, 0o600, lockTimeout)
	if err != nil {
		return swift.E(op, name, swift.Other, err)
	}
	defer lock.Close() // releases the lock
	entry, err := c.Read(file)
	switch {
	case swift.Is(err, swift.Corrupt):
		entry = map[string]any{} // discard the corrupt content
	case err != nil:
		return err
	}
	Merge(entry, update.(map[string]any))
	text, err := pyjson.MarshalSorted(entry)
	if err == nil {
		err = c.replace(name, append(text, '\n'))
	}
	if err != nil {
		return swift.E(op, name, swift.Other, err)
	}
	return nil
}

// Read returns the content of a file, which is empty if the file is missing or has never been
// written. Numbers are json.Number. An error of kind Corrupt means that the file is not a JSON
// object.
func (c *Cache) Read(file string) (map[string]any, error) {
	text, err := c.ReadText(file)
	if errors.Is(err, fs.ErrNotExist) {
		return map[string]any{}, nil
	}
	if err != nil {
		return nil, err
	}
	line, _, _ := bytes.Cut(text, []byte("\n"))
	if len(line) == 0 {
		return map[string]any{}, nil
	}
	entry, err := Decode(line)
	if err != nil {
		return nil, swift.E("recon.Read", path.Join(c.dir, file), swift.Corrupt, err)
	}
	return entry, nil
}

// ReadText returns the raw content of a file.
func (c *Cache) ReadText(file string) ([]byte, error) {
	const op = "recon.Read"
	name := path.Join(c.dir, file)
	text, err := host.ReadFile(c.fs, name, maxFileBytes)
	if errors.Is(err, host.ErrTooLarge) {
		err = fmt.Errorf("%w; remove the file, and the daemons will recreate it", err)
	}
	if err != nil {
		return nil, swift.E(op, name, swift.Other, err)
	}
	return text, nil
}

// replace atomically replaces the file with text. The caller holds the lock, so no other
// writer uses the temporary name. A temporary file left by a crash is overwritten by the next
// update.
func (c *Cache) replace(name string, text []byte) error {
	tmp := name + ".tmp"
	f, err := c.fs.OpenFile(tmp, host.ReadWrite|host.Create|host.Truncate, 0o600)
	if err != nil {
		return err
	}
	_, err = f.Write(text)
	if err = errors.Join(err, f.Close()); err == nil {
		err = c.fs.Rename(tmp, name)
	}
	if err != nil {
		return errors.Join(err, ignoreAbsent(c.fs.Remove(tmp)))
	}
	return nil
}

func ignoreAbsent(err error) error {
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}

// Merge merges update into entry by the rule of Cache.Update. Values are those
// of Decode.
func Merge(entry, update map[string]any) {
	for key, value := range update {
		fields, ok := value.(map[string]any)
		switch {
		case !ok:
			entry[key] = value
		case len(fields) == 0:
			delete(entry, key)
		default:
			mergeFields(entry, key, fields)
		}
	}
}

func mergeFields(entry map[string]any, key string, fields map[string]any) {
	old, ok := entry[key].(map[string]any)
	if !ok {
		old = map[string]any{}
		entry[key] = old
	}
	for k, v := range fields {
		if m, ok := v.(map[string]any); ok && len(m) == 0 {
			delete(old, k)
		} else {
			old[k] = v
		}
	}
}

// Decode parses a JSON object. Numbers become json.Number, so that they are written back
// unchanged.
func Decode(text []byte) (map[string]any, error) {
	d := json.NewDecoder(bytes.NewReader(text))
	d.UseNumber()
	var out map[string]any
	if err := d.Decode(&out); err != nil {
		return nil, err
	}
	if out == nil {
		return nil, errors.New("it is null, not an object")
	}
	if _, err := d.Token(); err != io.EOF {
		return nil, errors.New("text after the object")
	}
	return out, nil
}
