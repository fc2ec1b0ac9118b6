package store

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"path"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"apus/impl/assert"
	"apus/impl/db/broker"
	"apus/impl/host"
	"apus/impl/perturb"
	"apus/impl/rare"
	"apus/impl/storage/redolog"
	"apus/impl/swift"
)

// Object rows become durable in their device's write-ahead log, and reach the pending file or
// the database a little later, in batches. Readers that use the same Pool see them at once,
// other processes soon. Replaying the log twice is harmless, because these rows are merged by
// timestamp. The counts in an account's rows are not, so accounts do not use the log.

const (
	logDir = "redo_log_containers"
	// maxLoggedRows limits a database's unwritten logged rows; further rows bypass the log.
	maxLoggedRows = 20000
)

// VisibilityDelay is how long acknowledged rows may be visible only to the server that logged
// them, unless it is waiting for the lock of a database on the device. Another process that needs
// a guarantee calls [Container.MergeLogged].
const VisibilityDelay = 1100 * time.Millisecond

// loggedRow is a row that is only in the log and in memory.
type loggedRow struct {
	record broker.Row
	text   []byte         // for the pending file
	entry  *redolog.Entry // nil if it was left for replay
}

// device is a disk with a write-ahead log.
type device struct {
	pool         *Pool
	path         string
	log          *redolog.Log
	index        *redolog.Index     // by database file
	flusher      *redolog.Debouncer // schedules writeLogged
	flushMu      ctxMutex           // held during writeLogged
	logDirSynced atomic.Bool        // the log directory exists durably
	contended    sync.Map           // the directories whose last failed replay waited for another process's lock; true after an early retry, else nil
	earlyRetry   atomic.Bool        // retryIfUnlocked has replayed the log within earlyRetryPause
	timedOut     sync.Map           // the error of each directory whose lock the replay has not obtained since
	logged       struct {
		sync.Mutex
		dbs   map[*db]bool // databases with logged rows; they are pinned
		retry *time.Timer  // schedules writeLogged after a failure
	}
}

var _ redolog.Device = (*device)(nil)

// errReplayPending means that the log has rows for a database that cannot be replayed yet.
var errReplayPending = errors.New("rows in the write-ahead log cannot be written to the database's files yet")

// deviceOf returns the device of a container database, or nil for an account. It does so even
// if logging is disabled, since an earlier log may remain.
func (p *Pool) deviceOf(k *broker.Kind, file string) *device {
	if k != broker.Containers {
		return nil
	}
	root := broker.DeviceOf(file)
	p.devices.Lock()
	defer p.devices.Unlock()
	d := p.devices.known[root]
	if d == nil {
		d = &device{pool: p, path: root, flushMu: newCtxMutex()}
		d.logged.dbs, d.flusher = map[*db]bool{}, redolog.NewDebouncer(d.writeLogged)
		d.log = redolog.Open(p.host.FS, path.Join(root, logDir), d, p.cfg.LogSize)
		d.index = redolog.NewIndex(p.host.FS, path.Join(root, logDir), d.databaseOf)
		p.devices.known[root] = d
	}
	return d
}

// ready waits until the log's records for a database have been replayed, or returns an error
// if they cannot be now.
func (d *device) ready(file string) error {
	if d == nil {
		return nil
	}
	err := d.log.Ready()
	if err == nil && len(d.log.PendingFiles(path.Dir(file))) > 0 {
		err = errReplayPending
	}
	return err
}

// earlyRetryPause separates early replays, which sync the file system, if another process keeps taking a lock.
const earlyRetryPause = time.Second

// retryIfUnlocked replays the log ahead of its retry timer if another process has released the lock that made the last
// replay fail for a database. It does so once for each such failure, and reports whether it has.
func (d *device) retryIfUnlocked(file string) bool {
	dir := path.Dir(file)
	if retried, contended := d.contended.Load(dir); !contended || retried != nil {
		return false
	}
	f, err := host.TryLockFile(d.pool.host.FS, path.Join(dir, lockName), host.ReadWrite, 0)
	if err != nil {
		return false
	}
	if _ = f.Close(); d.earlyRetry.Swap(true) {
		return false
	}
	d.contended.CompareAndSwap(dir, nil, true)
	_ = d.log.Recover() // ready reports the outcome
	time.AfterFunc(earlyRetryPause, func() { d.earlyRetry.Store(false) })
	return true
}

// errTooManyRows means that there are more rows than are merged for one reader.
var errTooManyRows = errors.New("too many unmerged rows")

// unreplayedRows returns the rows that an exited process left in the write-ahead log, if they
// cannot be written to disk.
func (d *db) unreplayedRows() []broker.Row {
	if d.device == nil || d.device.ready(d.file) == nil {
		return nil
	}
	rows, _ := d.readLogRows(d.pool.caps.stop) // on error, use the rows that were readable
	return rows
}

// readLogRows returns the database's rows in the write-ahead logs of all processes, whether or
// not they are also elsewhere. If they exceed limit bytes, it returns no rows and
// errTooManyRows.
func (d *db) readLogRows(limit int64) (rows []broker.Row, err error) {
	if d.device == nil {
		return nil, nil
	}
	var size int64
	err = redolog.Each(d.pool.host.FS, path.Join(d.device.path, logDir), func(record []byte) error {
		name, text, err := cutRecord(record)
		if err != nil || broker.BaseFile(path.Join(d.device.path, name)) != d.file {
			return nil // an unreadable record belongs to no database
		}
		if size += int64(len(text)); size > limit {
			rows = nil
			return errTooManyRows
		}
		some, _ := d.parsePending(text)
		rows = append(rows, some...)
		return nil
	})
	return rows, err
}

// MakeLogDir implements redolog.Device. A directory that exists at the first call may come
// from a process that died before syncing it.
func (d *device) MakeLogDir() error {
	err := d.pool.host.FS.Mkdir(path.Join(d.path, logDir), 0o755)
	if errors.Is(err, fs.ErrExist) {
		if d.logDirSynced.Load() {
			return nil
		}
		err = nil
	}
	if err == nil {
		err = d.pool.host.FS.SyncDir(d.path)
	}
	if err == nil {
		d.logDirSynced.Store(true)
	}
	return err
}

// Key implements redolog.Keyer.
func (d *device) Key(record []byte) string { return d.databaseOf(record) }

// ReplayComplete implements redolog.ReplayObserver.
func (d *device) ReplayComplete() { d.timedOut.Clear() }

// FinishWrites implements redolog.Device.
func (d *device) FinishWrites() { d.writeLogged() }

// CheckpointFailed implements redolog.Device.
func (d *device) CheckpointFailed(err error) {
	d.pool.host.Log.Error("Cannot checkpoint the write-ahead log", "path", path.Join(d.path, logDir), "error", err.Error())
}

// recordVersion is the format version of log records. After the common header, a record holds
// the length of the file name (four bytes, little-endian), the name relative to the device,
// and the bytes to append to the pending file.
const recordVersion = 1

func (d *device) recordHead(file string) []byte {
	name := strings.TrimPrefix(file, d.path+"/")
	b := redolog.AppendHead(nil, recordVersion, d.pool.host.Clock.Now())
	b = binary.LittleEndian.AppendUint32(b, uint32(len(name)))
	return append(b, name...)
}

// Replay implements redolog.Device. It appends the record's rows to the pending file, if the
// database still exists.
func (d *device) Replay(record []byte, durably bool) (name string, err error) {
	name, text, err := cutRecord(record)
	if err != nil {
		return "", err
	}
	file := path.Join(d.path, name)
	if broker.DeviceOf(file) != d.path {
		return "", fmt.Errorf("%w: %q is not a database path", redolog.ErrRecord, name)
	}
	x := newDB(d.pool, broker.Containers, file)
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	timeout, timedOut := d.timedOut.LoadAndDelete(x.dir)
	if timedOut { // try the lock only once, because a replay blocks the entire device
		cancel()
	}
	replay := func() error {
		if err := x.appendText(text); err != nil || !durably {
			return err
		}
		return x.syncPending()
	}
	err = x.catch(func() error { return x.withDirLock(ctx, replay) })
	if swift.Is(err, swift.Unavailable) {
		if timedOut {
			err = timeout.(error)
		}
		d.timedOut.Store(x.dir, err)
		d.contended.Store(path.Dir(file), nil)
	} else if err != nil { // after a success the directory stays pending until the whole log is replayed
		d.contended.Delete(path.Dir(file))
	}
	if notExist(err) { // it was removed meanwhile
		return "", nil
	}
	return name, err
}

// cutRecord parses a record into the file name and the bytes for its pending file.
func cutRecord(record []byte) (name string, text []byte, err error) {
	record, err = redolog.CutHead(record, recordVersion, 4)
	if err != nil {
		return "", nil, err
	}
	size := int64(binary.LittleEndian.Uint32(record))
	if record = record[4:]; size > int64(len(record)) {
		return "", nil, fmt.Errorf("%w: it is cut off", redolog.ErrRecord)
	}
	return string(record[:size]), record[size:], nil
}

// syncPending makes the pending file durable.
func (d *db) syncPending() error {
	f, err := d.openPending()
	if err != nil {
		return err
	}
	if err = errors.Join(f.Sync(), f.Close()); err != nil {
		return err
	}
	return d.pool.host.FS.SyncDir(d.dir)
}

// appendText appends to the pending file, without syncing it. The caller holds d.files and
// .lock.
func (d *db) appendText(text []byte) error {
	files, err := d.dbFiles()
	if err != nil {
		return err
	}
	if len(files) == 0 { // a hidden database needs its rows if it is restored
		if hidden, err := d.hiddenFile(); err != nil || hidden == "" {
			return cmp.Or(err, error(fs.ErrNotExist))
		}
	}
	f, err := d.openPending()
	if err != nil {
		return err
	}
	if _, err = f.Write(text); err != nil {
		_ = f.Close()
		return err
	}
	return f.Close()
}

func (d *db) openPending() (host.File, error) {
	if err := d.checkLocked(); err != nil {
		return nil, err
	}
	return d.pool.host.FS.OpenFile(d.pendingFile(), host.ReadWrite|host.Create|host.Append, 0o644)
}

// putLogged makes a row durable in the log. It returns false if that is not possible and the
// row must be appended to the pending file directly.
func (d *db) putLogged(r broker.Row) (done bool, err error) {
	if d.device == nil || d.loggedRows() >= perturb.Choose(perturb.RowBypassesLog, maxLoggedRows, 0) || d.pendingSize.Load() > d.pool.caps.stop {
		return false, nil
	}
	if err := d.existsDurably(); err != nil {
		return true, err
	}
	text := append(d.encodeRow(nil, r), ':')
	if assert.Thorough() {
		assert.That(d.device.databaseOf(d.device.recordHead(d.file)) == d.file, "a logged row is replayed into its own database", d.file)
	}
	entry, err := d.device.log.Append(d.device.recordHead(d.file), text)
	if err != nil {
		return false, nil
	}
	d.addLogged(loggedRow{r, text, entry})
	d.device.markDirty(d)
	d.device.flusher.Touch()
	// Check again: a removal looks for logged rows only after it has hidden the database.
	err = d.existsDurably()
	rare.RemovedUnderRow.HitIf(notExist(err))
	return true, err
}

// existsDurably returns nil if the database has a file whose directory entry is durable; its
// creator may have died before syncing the directory. Usually that takes one stat.
func (d *db) existsDurably() error {
	if d.dbEntry.isCurrent() {
		return nil
	}
	d.syncingEntry <- struct{}{}
	defer d.syncingEntry.unlock()
	if d.dbEntry.isCurrent() { // another row has just synced it
		return nil
	}
	return d.readRetrying(func() ([]string, error) {
		files, err := d.dbFiles()
		if err != nil || len(files) == 0 {
			d.dbEntry.set(nil)
			return nil, cmp.Or(err, error(fs.ErrNotExist))
		}
		return files, d.dbEntry.sync(d.pool.host.FS, files[len(files)-1])
	})
}

func (d *db) addLogged(r loggedRow) {
	d.queue.Lock()
	defer d.queue.Unlock()
	d.queue.logged = append(d.queue.logged, r)
}

// takeLogged takes the logged rows for writing. The caller holds d.files, and must defer
// returnLogged, and call doneLogged once they are in the files.
func (d *db) takeLogged() []loggedRow {
	d.queue.Lock()
	defer d.queue.Unlock()
	assert.That(len(d.queue.writing) == 0, "logged rows have one writer at a time")
	d.queue.writing, d.queue.logged = d.queue.logged, nil
	return d.queue.writing
}

func (d *db) returnLogged() {
	d.queue.Lock()
	defer d.queue.Unlock()
	if len(d.queue.writing) > 0 {
		d.queue.logged, d.queue.writing = append(d.queue.writing, d.queue.logged...), nil
	}
}

func (d *db) doneLogged() {
	d.queue.Lock()
	defer d.queue.Unlock()
	for _, r := range d.queue.writing {
		if r.entry != nil {
			r.entry.Done()
		}
	}
	d.queue.writing = nil
}

// loggedRows returns the number of rows that are not in the files yet.
func (d *db) loggedRows() int {
	d.queue.Lock()
	defer d.queue.Unlock()
	return len(d.queue.writing) + len(d.queue.logged)
}

// markDirty records that x has logged rows to write.
func (d *device) markDirty(x *db) {
	d.logged.Lock()
	defer d.logged.Unlock()
	if !d.logged.dbs[x] {
		d.logged.dbs[x] = true
		d.pool.pin(x)
	}
}

// takeDirty takes the databases that have logged rows to write. The caller unpins them.
func (d *device) takeDirty() []*db {
	d.logged.Lock()
	defer d.logged.Unlock()
	dbs := slices.SortedFunc(maps.Keys(d.logged.dbs), func(a, b *db) int { return strings.Compare(a.file, b.file) })
	clear(d.logged.dbs)
	return dbs
}

// flushRetryPause separates attempts to write rows that stay in memory.
const flushRetryPause = 10 * time.Second

// writeLogged appends the logged rows to the pending files. Rows that cannot be written are
// left for replay, and stay in memory for readers meanwhile. They are dropped if the database's
// directory is missing at a later attempt, so that they neither keep an unmounted device busy nor
// reach its replacement.
func (d *device) writeLogged() {
	d.flushMu <- struct{}{}
	defer d.flushMu.unlock()
	for _, x := range d.takeDirty() {
		if err := x.catch(x.writeLogged); err != nil && (!notExist(err) || !x.dropLeftRows()) {
			if x.leaveForReplay() { // otherwise the failure has been logged
				d.pool.host.Log.Error("Cannot write rows to the pending file", "file", x.pendingFile(), "error", err.Error())
			}
			d.markDirty(x)
			d.retryFlush()
		}
		d.pool.unpin(x)
	}
}

// retryFlush cancels a scheduled writeLogged and, unless the pool is closing, schedules a new one.
func (d *device) retryFlush() {
	d.logged.Lock()
	defer d.logged.Unlock()
	if d.logged.retry != nil {
		d.logged.retry.Stop()
	}
	if d.pool.open.Err() == nil {
		d.logged.retry = time.AfterFunc(flushRetryPause, d.writeLogged)
	}
}

func (d *db) writeLogged() error {
	d.files <- struct{}{}
	defer d.files.unlock()
	return d.withSharedDirLock(d.appendLogged)
}

// appendLogged appends the logged rows to the pending file. The caller holds d.files and
// .lock.
func (d *db) appendLogged() error {
	rows := d.takeLogged()
	if len(rows) == 0 {
		return nil
	}
	defer d.returnLogged()
	var text []byte
	for _, r := range rows {
		text = append(text, r.text...)
	}
	err := d.appendText(text)
	removed := notExist(err) // rows of a removed database are dropped
	if removed {
		_, err = d.pool.host.FS.Stat(d.dir) // without its directory, the device may only be unmounted
	}
	if err != nil {
		return err
	}
	d.doneLogged()
	if !removed {
		d.mergeIfLarge()
	}
	return nil
}

// mergeIfLarge starts a background merge if the pending file has grown large.
func (d *db) mergeIfLarge() {
	info, err := d.pool.host.FS.Stat(d.pendingFile())
	if err != nil {
		return
	}
	rare.PendingMergedElsewhere.HitIf(info.Size() < d.pendingSize.Load())
	d.pendingSize.Store(info.Size())
	if info.Size() > d.mergeThreshold() {
		d.startBackgroundMerge()
	}
}

// leaveForReplay leaves the logged rows to be replayed from the log, and reports whether any of them is new.
func (d *db) leaveForReplay() (left bool) {
	d.queue.Lock()
	defer d.queue.Unlock()
	for i := range d.queue.logged {
		if r := &d.queue.logged[i]; r.entry != nil {
			r.entry.LeaveForReplay()
			r.entry, left = nil, true
		}
	}
	return left
}

// dropLeftRows forgets the rows that were left for replay, and reports whether no others remain.
func (d *db) dropLeftRows() bool {
	d.queue.Lock()
	defer d.queue.Unlock()
	d.queue.logged = slices.DeleteFunc(d.queue.logged, func(r loggedRow) bool { return r.entry == nil })
	return len(d.queue.logged) == 0
}

// closeLogs closes the write-ahead logs of all devices.
func (p *Pool) closeLogs() {
	p.devices.Lock()
	known := slices.Collect(maps.Values(p.devices.known))
	p.devices.Unlock()
	slices.SortFunc(known, func(a, b *device) int { return strings.Compare(a.path, b.path) })
	for _, d := range known {
		_ = d.log.Close() // the error was logged, and the next Pool replays the rest
		d.retryFlush()    // the pool is closing, so this cancels the retry
		for _, x := range d.takeDirty() {
			p.unpin(x)
		}
	}
}
