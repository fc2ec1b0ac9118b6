package diskfile

import (
	"context"
	"errors"
	"fmt"
	"hash/fnv"
	"log/slog"
	"maps"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"apus/impl/config"
	"apus/impl/event"
	"apus/impl/host"
	"apus/impl/host/statcache"
	"apus/impl/lib/caspaxos"
	"apus/impl/lib/groupcommit"
	"apus/impl/storage/ballast"
	"apus/impl/storage/devices"
	"apus/impl/storage/label"
	"apus/impl/storage/redolog"
	"apus/impl/storage/voterindex"
	"apus/impl/swift"
)

// Config holds the tunables of a Manager.
type Config struct {
	Devices       devices.Config
	Preallocate   bool
	ReclaimAge    time.Duration // tombstones older than this may be removed
	CommitWindow  time.Duration // minimum time that unconfirmed fragments are kept
	BytesPerSync  int64         // bytes of a large upload between syncs
	KeepCacheSize int64         // bodies at least this large leave the page cache
	DiskChunk     int64         // minimum read size for a large body
	NetworkChunk  int64         // read size for network connections
	// ValidatePercent is the percentage of reads that are verified.
	ValidatePercent float64
	// BlockChecksums makes writes and audits store block checksums. Reads use existing ones regardless.
	BlockChecksums bool
	// LogSize is the size in bytes at which a device's write-ahead log is checkpointed. 0
	// disables the log.
	LogSize int64
	// RefuseOverflow fails writes whose metadata does not fit into extended attributes.
	RefuseOverflow bool
	// PackTombstones lets the replicator add to the table of packed tombstones. An existing table is always read.
	PackTombstones bool
}

// DefaultConfig returns OpenStack Swift's defaults.
func DefaultConfig() Config {
	return Config{
		Devices: devices.DefaultConfig(), Preallocate: true,
		ReclaimAge: 7 * 24 * time.Hour, CommitWindow: time.Minute, BytesPerSync: 512 << 20, KeepCacheSize: 5 << 20,
		DiskChunk: 64 << 10, NetworkChunk: 64 << 10, ValidatePercent: 100, BlockChecksums: true, LogSize: 64 << 20,
	}
}

// ReadConfig reads the settings from a section of object-server.conf.
func ReadConfig(s *config.Section) Config {
	c := DefaultConfig()
	c.Devices = devices.ReadConfig(s)
	c.Preallocate = !s.Bool("disable_fallocate", false)
	c.ReclaimAge = s.Seconds("reclaim_age", c.ReclaimAge)
	c.CommitWindow = s.Seconds("commit_window", c.CommitWindow)
	c.BytesPerSync = max(s.Int("mb_per_sync", c.BytesPerSync>>20, -1<<30, 1<<30), 0) << 20
	c.KeepCacheSize = s.Int("keep_cache_size", c.KeepCacheSize, -1<<50, 1<<50)
	c.DiskChunk = s.Int("disk_chunk_size", c.DiskChunk, 1, maxChunk)
	c.NetworkChunk = s.Int("network_chunk_size", c.NetworkChunk, 1, maxChunk)
	c.LogSize = s.Int("redo_log_mb", c.LogSize>>20, 0, 1<<20) << 20
	c.BlockChecksums = s.Bool("block_checksums", c.BlockChecksums)
	c.RefuseOverflow = !s.Bool("allow_metadata_overflow", true)
	c.PackTombstones = s.Sibling("app:object-server").Bool("pack_tombstones", false) // no daemon may pack what the server would miss
	validate := strings.TrimSuffix(strings.TrimSpace(s.String("etag_validate_pct", "100")), "%")
	if v, err := strconv.ParseFloat(validate, 64); err != nil || v < 0 || v > 100 {
		s.Fail("etag_validate_pct", "must be a percentage from 0 to 100")
	} else {
		c.ValidatePercent = v
	}
	return c
}

// maxChunk bounds the sizes of buffers.
const maxChunk = 64 << 20

// Manager manages the devices of a machine.
type Manager struct {
	// SlotAbandoned, if set before the first use, is called when a device may have abandoned slots. It must not block.
	SlotAbandoned func(device string)

	ballotsParser caspaxos.Parser
	voterIndexes  voterindex.Cache
	readErrors    label.ReadErrors
	opened        statcache.Cache[cachedFile]          // by hash directory
	memberships   statcache.Cache[caspaxos.Membership] // of ballots files without promises
	host          *host.Host
	hasher        swift.Hasher
	cfg           Config
	events        *event.Sink
	mu            struct {
		sync.Mutex
		devices map[string]*Device
	}
}

// New returns a Manager. It does no I/O.
func New(h *host.Host, hasher swift.Hasher, cfg Config, ev *event.Sink) *Manager {
	m := &Manager{host: h, hasher: hasher, cfg: cfg, events: ev}
	m.mu.devices = map[string]*Device{}
	return m
}

// Device is one disk of the machine.
type Device struct {
	Name string
	Path string

	m        *Manager
	fs       host.FS
	objects  lockTable         // by object hash
	parts    lockTable         // by partition directory
	group    groupcommit.Group // used if fs is not a host.Committer
	names    nameState
	initLock chan struct{} // held during the initial sync of the device
	synced   atomic.Bool   // the initial sync is done; see also requireSync
	log      *redolog.Log  // of small writes
	// logIndex finds the records of all processes by hash directory.
	logIndex      *redolog.Index
	invalidations *invalidationQueue // for the writes in the log
	sparse        atomic.Bool        // the last new object had no suffix directory
	sums          hashSums           // of partitions
	xfsInodeSize  atomic.Uint32      // as of the initial sync

	noTables      atomic.Bool                    // of packed tombstones; only those of strong policies can appear
	noTablesSince atomic.Pointer[host.Stopwatch] // see mayHaveTables
	lastShort     atomic.Pointer[host.Stopwatch] // see ShortOfInodes
	allPacked     sync.Map                       // by partition directory, the hash sum at which it had no tombstone files

	slots slotTable

	ballots        lockTable   // by file
	ballotsTables  lockTable   // a single lock, held while ballots files are created, split or removed
	renames        lockTable   // a single lock, held while a ballots file is replaced
	renameUnsynced atomic.Bool // the name of a replaced ballots file may not be durable
	logDirUnsynced atomic.Bool // nor may that of the write-ahead log's directory

	failedAppends sync.Map // ballots files that may end in lines that are readable but not on disk
	failedBodies  sync.Map // hash directories with a file from rsync whose writeback has failed

	reclaimErrorAt atomic.Int64 // the minute in which logReclaimError last logged, in Unix seconds
}

// Sizes of a device's lock tables. A collision only makes objects wait for each other.
const (
	objectLocks = 1024
	partLocks   = 256
)

// maxDevices bounds the number of devices that a Manager tracks.
const maxDevices = 4096

// Device returns the named device. An error of kind swift.NoDevice means that it is absent,
// unmounted or failing.
func (m *Manager) Device(name string) (*Device, error) {
	const op = "diskfile.Device"
	dir := m.cfg.Devices.Dir(name)
	if err := m.cfg.Devices.Check(m.host, name); errors.Is(err, devices.ErrName) {
		return nil, swift.E(op, name, swift.Invalid, err)
	} else if err != nil {
		return nil, swift.E(op, dir, swift.NoDevice, err)
	}
	d, err := m.device(name, dir)
	if err != nil {
		return nil, err
	}
	if err := d.prepare(); err != nil {
		return nil, swift.E(op, dir, swift.NoDevice, err)
	}
	return d, nil
}

func (m *Manager) device(name, dir string) (*Device, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if d := m.mu.devices[name]; d != nil {
		return d, nil
	}
	if len(m.mu.devices) >= maxDevices {
		return nil, swift.E("diskfile.Device", dir, swift.NoDevice, fmt.Errorf("too many devices (limit %d)", maxDevices))
	}
	d := &Device{
		Name: name, Path: dir, m: m, fs: m.host.FS,
		objects: newLockTable(objectLocks), parts: newLockTable(partLocks),
		ballots: newLockTable(ballotLocks), ballotsTables: newLockTable(1), renames: newLockTable(1),
		initLock: make(chan struct{}, 1),
	}
	d.names.mu.hidden = map[string]hiddenFiles{}
	d.invalidations = newInvalidationQueue(d)
	d.log = redolog.Open(d.fs, d.logDir(), (*logDevice)(d), m.cfg.LogSize)
	d.logIndex = redolog.NewIndex(d.fs, d.logDir(), hashDirOf)
	m.mu.devices[name] = d
	return d, nil
}

// commit returns once all the caller's earlier changes to the device are durable. syncOwn
// syncs only those changes. check looks for writeback errors on the caller's files after a
// shared sync. See host.Committer.
func (d *Device) commit(syncOwn, check func() error) error {
	if c, ok := ballast.Without(d.fs).(host.Committer); ok {
		return c.Commit(d.Path, syncOwn, check)
	}
	return d.group.Commit(syncOwn, d.syncAll, check)
}

func (d *Device) packedDir() string { return d.Path + "/" + ballast.TombstonesDir }

func (d *Device) syncAll() error { return d.fs.SyncAll(d.Path) }

// prepare replays the write-ahead log and, once, syncs anything that an earlier process left
// unsynced, so that readers never see data that a power cut could undo.
func (d *Device) prepare() error {
	if err := d.log.Ready(); err != nil || d.synced.Load() {
		return err
	}
	d.initLock <- struct{}{}
	defer func() { <-d.initLock }()
	if d.synced.Load() {
		return nil
	}
	if err := d.syncAll(); err != nil && !errors.Is(err, host.ErrReadOnly) { // a read-only device cannot change
		return err
	}
	if xfs, ok := ballast.Without(d.fs).(host.XFS); ok {
		d.xfsInodeSize.Store(xfs.XFSInodeSize(d.Path))
	}
	now := host.StartStopwatch()
	_, err := d.fs.Stat(d.packedDir())
	d.noTablesSince.Store(&now)
	d.noTables.Store(!d.m.cfg.PackTombstones && notExist(err))
	d.reportEarlierSlots()
	d.synced.Store(true)
	return nil
}

// requireSync makes the next call to Manager.Device sync the device again. It is for a change
// that has failed to sync and cannot be hidden from readers.
func (d *Device) requireSync() {
	d.initLock <- struct{}{} // a sync in progress may have started before the change
	d.synced.Store(false)
	<-d.initLock
}

// Close checkpoints the write-ahead logs. The next Manager replays any log for which that
// fails.
func (m *Manager) Close() error {
	m.mu.Lock()
	known := slices.Collect(maps.Values(m.mu.devices))
	m.mu.Unlock()
	slices.SortFunc(known, func(a, b *Device) int { return strings.Compare(a.Name, b.Name) })
	var errs []error
	for _, d := range known {
		errs = append(errs, wrapError("diskfile.Close", d.Path, d.log.Close()))
	}
	return errors.Join(errs...)
}

// Devices lists the names of the devices that can be used now.
func (m *Manager) Devices() ([]string, error) {
	names, err := m.cfg.Devices.Usable(m.host)
	if err != nil {
		return nil, swift.E("diskfile.Devices", m.cfg.Devices.Root, swift.Other, err)
	}
	return names, nil
}

// Recover replays the write-ahead logs of all usable devices, so that no request has to wait
// for a replay. Failures are logged, and retried when the device is next used.
func (m *Manager) Recover(ctx context.Context) {
	err := m.cfg.Devices.Recover(ctx, m.host, func(name string) {
		defer ballast.Take(m.host.FS, m.cfg.Devices.Dir(name))
		if _, err := m.Device(name); err != nil {
			m.host.Log.LogAttrs(ctx, slog.LevelError, "cannot recover a device", slog.Any("error", err))
		}
	})
	if err != nil {
		m.host.Log.LogAttrs(ctx, slog.LevelWarn, "cannot list the devices to recover", slog.Any("error", err))
	}
}

// lockTable is a fixed number of one-slot channels. They may be held across
// I/O, which a mutex may not.
type lockTable []chan struct{}

func newLockTable(n int) lockTable {
	t := make(lockTable, n)
	for i := range t {
		t[i] = make(chan struct{}, 1)
	}
	return t
}

func (t lockTable) lock(key uint32) (unlock func()) {
	slot := t[key%uint32(len(t))]
	slot <- struct{}{}
	return func() { <-slot }
}

// held reports whether any goroutine has the lock for key.
func (t lockTable) held(key uint32) bool { return len(t[key%uint32(len(t))]) > 0 }

// pathKey returns the key of the lock for a file or directory.
func pathKey(name string) uint32 {
	key := fnv.New32a()
	key.Write([]byte(name))
	return key.Sum32()
}
