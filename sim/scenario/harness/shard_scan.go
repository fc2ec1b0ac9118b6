package harness

import (
	"encoding/json"
	"io/fs"
	"net/url"
	"path"
	"slices"

	"apus/impl/db/broker"
	"apus/impl/db/sqlitevfs"
	"apus/impl/host"
	"apus/impl/swift"
	"apus/sim/check"

	"github.com/ncruces/go-sqlite3"
)

// readSharding reads the shard ranges and the root of a container whose other fields are set.
func readSharding(conn *sqlitevfs.Conn, d *check.Database) error {
	var metadata map[string][2]string
	_ = json.Unmarshal([]byte(d.Metadata), &metadata) // other checks report invalid metadata
	own := swift.Path{Account: d.Account, Container: d.Container}
	if name, _ := url.PathUnescape(metadata["X-Container-Sysmeta-Shard-Quoted-Root"][0]); name != "" {
		if root := (broker.ShardRange{Name: name}).Path(); root != own {
			d.Root = root
		}
	}
	var usage check.Usage
	sharded := false
	err := forEachRow(conn, `SELECT name, timestamp, lower, upper, object_count, bytes_used, meta_timestamp, deleted, state, state_timestamp, reported, epoch, tombstones FROM shard_range`,
		func(s *sqlite3.Stmt) error {
			r := broker.ShardRange{
				Name: s.ColumnText(0), Timestamp: s.ColumnText(1), Lower: s.ColumnText(2), Upper: s.ColumnText(3), ObjectCount: s.ColumnInt64(4),
				BytesUsed: s.ColumnInt64(5), MetaTimestamp: s.ColumnText(6), Deleted: s.ColumnInt(7), State: s.ColumnInt(8), StateTimestamp: s.ColumnText(9),
				Reported: s.ColumnInt(10), Tombstones: s.ColumnInt64(12),
			}
			if epoch := s.ColumnText(11); epoch != "" {
				r.Epoch = &epoch
			}
			if r.Path() == own {
				d.Own = &r
				return nil
			}
			d.Shards = append(d.Shards, r)
			if r.Deleted == 0 && r.State >= broker.ShardActive && r.State <= broker.ShardSharding {
				sharded, usage.Objects, usage.Bytes = true, usage.Objects+r.ObjectCount, usage.Bytes+r.BytesUsed
			}
			return nil
		})
	if sharded && d.Own != nil && d.Root == (swift.Path{}) {
		d.Rows, d.Usage = new(d.Usage), usage
	}
	return err
}

// isRetiring reports whether the directory of a database file has one with a later epoch.
func isRetiring(disk host.FS, file string) bool {
	entries, _ := disk.ReadDir(path.Dir(file)) // it has just been listed
	return slices.ContainsFunc(entries, func(e fs.DirEntry) bool { return path.Ext(e.Name()) == ".db" && e.Name() > path.Base(file) })
}
