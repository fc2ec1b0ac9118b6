package harness

import (
	"context"
	"crypto/md5"
	"crypto/subtle"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"path"
	"slices"
	"strings"

	"apus/impl/db/broker"
	"apus/impl/db/sqlitevfs"
	"apus/impl/db/store"
	"apus/impl/host"
	"apus/impl/storage/diskfile"
	"apus/impl/swift"
	"apus/sim/check"
	"apus/sim/cluster"
	"apus/sim/engine"
	"apus/sim/model"

	"github.com/ncruces/go-sqlite3"
)

// WalkFiles calls fn for every file below dir, in order. A missing dir is not an error.
func WalkFiles(hfs host.FS, dir string, fn func(name string) error) error {
	entries, err := hfs.ReadDir(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	for _, e := range entries {
		name := path.Join(dir, e.Name())
		if e.IsDir() {
			err = WalkFiles(hfs, name, fn)
		} else {
			err = fn(name)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// forEachDevice calls fn for the directory of every device.
func forEachDevice(c *cluster.Cluster, fn func(fs host.FS, node int, dir string) error) error {
	for i, n := range c.Nodes() {
		fs := c.Inspect(i)
		for _, d := range n.Devices {
			if err := fn(fs, i, "/srv/node/"+d); err != nil {
				return fmt.Errorf("%s/%s: %w", n.Name, d, err)
			}
		}
	}
	return nil
}

// ScanCluster reads the objects and databases on the disks of a stopped cluster.
func ScanCluster(ctx context.Context, w *engine.World, c *cluster.Cluster) (*check.Seen, error) {
	var disks []host.FS
	for i := range c.Nodes() {
		disks = append(disks, c.Inspect(i))
	}
	return ScanDisks(ctx, w, c, disks)
}

// ScanDisks reads the objects and databases on disks, which is indexed by node. No process may
// be using the disks.
func ScanDisks(ctx context.Context, w *engine.World, c *cluster.Cluster, disks []host.FS) (*check.Seen, error) {
	seen := &check.Seen{}
	for i, n := range c.Nodes() {
		if err := ScanNode(ctx, w, c, n, disks[i], seen); err != nil {
			return nil, err
		}
	}
	seen.Records = check.DecodeFragments(seen.Records, c.Policies(), Placement(c))
	decrypt(c, seen)
	return seen, nil
}

// ScanDatabases is like [ScanDisks], but reads no objects and decrypts nothing.
func ScanDatabases(ctx context.Context, w *engine.World, c *cluster.Cluster, disks []host.FS) (*check.Seen, error) {
	seen := &check.Seen{}
	for i, n := range c.Nodes() {
		if err := scanDatabases(ctx, w, c, n, disks[i], seen); err != nil {
			return nil, err
		}
	}
	return seen, nil
}

// ScanNode adds the objects and databases on the disks of a node to seen.
func ScanNode(ctx context.Context, w *engine.World, c *cluster.Cluster, n cluster.Node, disks host.FS, seen *check.Seen) error {
	records, err := check.Scan(disks, "/srv/node", n.Name, n.Zone, n.Devices, diskfile.ReadMetadata)
	if err != nil {
		return err
	}
	seen.Records = append(seen.Records, records...)
	return scanDatabases(ctx, w, c, n, disks, seen)
}

func scanDatabases(ctx context.Context, w *engine.World, c *cluster.Cluster, n cluster.Node, disks host.FS, seen *check.Seen) error {
	h := &host.Host{Name: "judge", FS: disks, Clock: w.Clock(0), Spares: c.Spares, Log: slog.New(slog.DiscardHandler)}
	before := len(seen.Databases)
	for _, d := range n.Devices {
		if err := Databases(ctx, h, c.Hasher(), model.Device{Node: n.Name, Disk: d}, "/srv/node/"+d, seen); err != nil {
			return fmt.Errorf("%s/%s: %w", n.Name, d, err)
		}
	}
	for i := range seen.Databases[before:] {
		d := &seen.Databases[before+i]
		p := swift.Path{Account: d.Account, Container: d.Container}
		d.Handoff = d.Damage == "" && !slices.Contains(Placement(c)(RingFor(p), c.Hasher().Hash(p)), d.Device)
	}
	return nil
}

// Placement returns a function that looks up primary devices in the newest rings.
func Placement(c *cluster.Cluster) check.Placement {
	return func(ring string, hash swift.Hash) (at []model.Device) {
		r := c.Ring(ring)
		for _, d := range r.Primaries(r.Partition(hash)) {
			for _, n := range c.Nodes() {
				if n.IP == d.IP {
					at = append(at, model.Device{Node: n.Name, Disk: d.Device})
				}
			}
		}
		return at
	}
}

// Databases adds the databases below the directory of a device to seen.
//
// An update that a container server has acknowledged may be in its write-ahead log, in a
// pending file or in the database. Databases first merges them through the broker, as a
// starting server does, and then reads the databases with plain SQL. No daemon may run on the
// device meanwhile, because the merge takes over its log.
func Databases(ctx context.Context, h *host.Host, hasher swift.Hasher, device model.Device, dir string, seen *check.Seen) (err error) {
	cfg := store.DefaultConfig()
	cfg.Devices, cfg.KeepDamaged = path.Dir(dir), true
	pool := store.NewPool(h, hasher, cfg, nil)
	defer func() { err = errors.Join(err, pool.Close()) }()
	vfs := sqlitevfs.Register(h.FS)
	vfs.Spares = h.Spares
	defer vfs.Close()
	for _, kind := range []struct {
		dir  string
		open func(name string) *store.Database
		read func(*sqlitevfs.Conn, *check.Database, *check.Seen) error
	}{
		{broker.ContainersDir, func(name string) *store.Database { return &pool.ContainerFile(name).Database }, readContainer},
		{broker.AccountsDir, func(name string) *store.Database { return &pool.AccountFile(name).Database }, readAccount},
	} {
		err := WalkFiles(h.FS, path.Join(dir, kind.dir), func(name string) error {
			if !strings.HasSuffix(name, ".db") {
				return nil
			}
			d := check.Database{Device: device,
				Retiring: isRetiring(h.FS, name)}
			_, d.FileEpoch, _ = broker.SplitName(name)
			err := mergePending(ctx, kind.open(name))
			if err == nil {
				err = ReadDB(vfs, name, func(conn *sqlitevfs.Conn) error {
					return errors.Join(kind.read(conn, &d, seen), readSyncPoints(conn, &d))
				})
			}
			if err != nil {
				d = check.Database{Device: device, Damage: fmt.Sprintf("%s: %v", name, err)}
			}
			seen.Databases = append(seen.Databases, d)
			return ctx.Err()
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// mergePending merges the rows that a database has only in its pending file or a write-ahead log.
func mergePending(ctx context.Context, db *store.Database) error {
	if _, merged, err := db.Version(); merged && err == nil {
		return nil
	}
	_, err := db.Syncs(ctx, true) // any read merges first
	return err
}

// ReadDB opens a database, calls fn with the connection and closes it.
func ReadDB(vfs *sqlitevfs.FS, name string, fn func(*sqlitevfs.Conn) error) error {
	conn, err := vfs.OpenConn(name, false)
	if err != nil {
		return err
	}
	return errors.Join(fn(conn), conn.Close())
}

// forEachRow calls fn for every row of a query and stops at the first error.
func forEachRow(conn *sqlitevfs.Conn, query string, fn func(*sqlite3.Stmt) error) error {
	stmt, _, err := conn.Prepare(query)
	if err != nil {
		return err
	}
	defer stmt.Close()
	for stmt.Step() {
		if err := fn(stmt); err != nil {
			return err
		}
	}
	return stmt.Err()
}

// scanTimestamps parses timestamps from consecutive columns. It ignores the content-type and
// metadata deltas that may follow the data timestamp of an object.
func scanTimestamps(s *sqlite3.Stmt, column int, into ...*swift.Timestamp) error {
	for i, ts := range into {
		text := s.ColumnText(column + i)
		if at := strings.IndexAny(text, "+-"); at > 0 {
			text = text[:at]
		}
		var err error
		if *ts, err = swift.ParseTimestamp(text); err != nil {
			return err
		}
	}
	return nil
}

func readSyncPoints(conn *sqlitevfs.Conn, d *check.Database) error {
	d.SyncPoints = map[string]int64{}
	return forEachRow(conn, `SELECT remote_id, sync_point FROM incoming_sync UNION ALL SELECT NULL, seq FROM sqlite_sequence WHERE name IN ('object', 'container')`,
		func(s *sqlite3.Stmt) error {
			if s.ColumnType(0) == sqlite3.NULL {
				d.LastRow = s.ColumnInt64(1)
			} else {
				d.SyncPoints[s.ColumnText(0)] = s.ColumnInt64(1)
			}
			return nil
		})
}

func readContainer(conn *sqlitevfs.Conn, d *check.Database, seen *check.Seen) error {
	var reported check.Usage
	err := forEachRow(conn, `SELECT account, container, storage_policy_index, object_count, bytes_used, created_at, put_timestamp, delete_timestamp, metadata, id,
		put_timestamp > reported_put_timestamp OR delete_timestamp > reported_delete_timestamp, reported_object_count, reported_bytes_used, hash
		FROM container_stat`, func(s *sqlite3.Stmt) error {
		d.Account, d.Container, d.Policy = s.ColumnText(0), s.ColumnText(1), s.ColumnInt(2)
		d.Usage = check.Usage{Objects: s.ColumnInt64(3), Bytes: s.ColumnInt64(4)}
		d.Metadata, d.ID, d.Untold, d.Hash = s.ColumnText(8), s.ColumnText(9), s.ColumnBool(10), s.ColumnText(13)
		reported = check.Usage{Objects: s.ColumnInt64(11), Bytes: s.ColumnInt64(12)}
		return scanTimestamps(s, 5, &d.Created, &d.Put, &d.Delete)
	})
	if err == nil {
		err = readSharding(conn, d)
	}
	if err != nil {
		return err
	}
	d.Untold = d.Untold || reported != d.AccountUsage()
	var sum [md5.Size]byte
	defer func() { d.RowsHash = hex.EncodeToString(sum[:]) }()
	return forEachRow(conn, `SELECT name, deleted, size, etag, content_type, storage_policy_index, created_at, ROWID FROM object ORDER BY name`,
		func(s *sqlite3.Stmt) error {
			r := check.Row{
				Device: d.Device, Account: d.Account, Container: d.Container, Root: d.Root, Name: s.ColumnText(0),
				Deleted: s.ColumnBool(1), Size: s.ColumnInt64(2), ETag: s.ColumnText(3), Type: s.ColumnText(4), Policy: s.ColumnInt(5),
			}
			r.StoredETag, r.CreatedAt, r.ID = r.ETag, s.ColumnText(6), s.ColumnInt64(7)
			own := md5.Sum([]byte(r.Name + "-" + r.CreatedAt))
			subtle.XORBytes(sum[:], sum[:], own[:])
			err := scanTimestamps(s, 6, &r.Timestamp)
			seen.Rows = append(seen.Rows, r)
			return err
		})
}

func readAccount(conn *sqlitevfs.Conn, d *check.Database, _ *check.Seen) error {
	err := forEachRow(conn, `SELECT account, container_count, object_count, bytes_used, created_at, put_timestamp, delete_timestamp, metadata, id FROM account_stat`,
		func(s *sqlite3.Stmt) error {
			d.Account, d.Containers = s.ColumnText(0), s.ColumnInt64(1)
			d.Usage = check.Usage{Objects: s.ColumnInt64(2), Bytes: s.ColumnInt64(3)}
			d.Metadata, d.ID = s.ColumnText(7), s.ColumnText(8)
			return scanTimestamps(s, 4, &d.Created, &d.Put, &d.Delete)
		})
	if err != nil {
		return err
	}
	return forEachRow(conn, `SELECT name, deleted, object_count, bytes_used, put_timestamp, delete_timestamp FROM container ORDER BY name`,
		func(s *sqlite3.Stmt) error {
			r := check.ContainerRow{Name: s.ColumnText(0), Deleted: s.ColumnBool(1)}
			r.Usage = check.Usage{Objects: s.ColumnInt64(2), Bytes: s.ColumnInt64(3)}
			err := scanTimestamps(s, 4, &r.Put, &r.Delete)
			d.Listed = append(d.Listed, r)
			return err
		})
}

// AsyncPendings lists the queued container updates of all storage policies, one file per line.
func AsyncPendings(c *cluster.Cluster) (string, error) {
	var out strings.Builder
	err := forEachDevice(c, func(fs host.FS, node int, dir string) error {
		top, err := fs.ReadDir(dir)
		for _, e := range top {
			if err == nil && strings.HasPrefix(e.Name(), "async_pending") {
				err = WalkFiles(fs, dir+"/"+e.Name(), func(name string) error {
					fmt.Fprintf(&out, "node%d %s\n", node+1, name)
					return nil
				})
			}
		}
		return err
	})
	return out.String(), err
}
