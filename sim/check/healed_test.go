package check

import (
	"fmt"
	"testing"
	"time"

	"apus/impl/swift"
	"apus/sim/model"
)

// addHealthyCluster adds the state of a healthy cluster with three replicas: one listed object
// with value 1, and an account that lists its container. Device i is on node i.
func addHealthyCluster(s *stored) {
	for n := 1; n <= 3; n++ {
		s.data(n, 1, 3).Dir = "/srv/node/d1/objects/1/abc/hash"
		s.row(n, 1, 3)
		c := s.replica(n)
		c.Usage, c.ID = Usage{1, 101}, fmt.Sprint(n)
		s.databases = append(s.databases, Database{
			Device: s.device(n), Account: "AUTH_test", ID: fmt.Sprint(n), Put: s.tick(1), Containers: 1, Usage: c.Usage,
			Listed: []ContainerRow{{Name: "c", Put: c.Put, Usage: c.Usage}},
		})
	}
}

func TestHealed(t *testing.T) {
	const age = 1000 * time.Second
	setTombstone := func(r *Record, at swift.Timestamp) { r.Tombstone, r.Timestamp, r.Metadata = true, at, nil }
	unlist := func(s *stored) {
		for i := range s.rows {
			s.rows[i].Deleted = true
		}
		for i := range s.databases {
			d := &s.databases[i]
			d.Usage = Usage{}
			for j := range d.Listed {
				d.Listed[j].Usage = Usage{}
			}
		}
	}
	for _, tc := range []struct {
		name  string
		build func(s *stored)
		want  string
	}{
		{"healthy", func(*stored) {}, ""},
		{"a copy is missing", func(s *stored) { s.records = s.records[1:] }, "missing"},
		{"a copy is older", func(s *stored) { s.records[0].Timestamp = s.tick(2) }, "stale"},
		{"a POST is missing", func(s *stored) { s.records[0].MetaTimestamp = s.tick(5) }, "stale"},
		{"other metadata", func(s *stored) { s.records[0].Metadata["X-Object-Meta-A"] = "b" }, "differs"},
		{"a corrupt copy", func(s *stored) { s.records[0].Damage = "rotten" }, "damaged"},
		{"a copy on a handoff", func(s *stored) { s.data(4, 1, 3).Dir = s.records[0].Dir }, "handoff"},
		{"all are deleted, and listed", func(s *stored) {
			for i := range s.records {
				setTombstone(&s.records[i], s.tick(9))
			}
		}, "ghost"},
		{"one replica has reclaimed an old deletion", func(s *stored) {
			setTombstone(&s.records[0], s.tick(-2000))
			setTombstone(&s.records[1], s.tick(-2000))
			s.records = s.records[:2]
			unlist(s)
		}, ""},
		{"one replica has lost a recent deletion", func(s *stored) {
			setTombstone(&s.records[0], s.tick(5))
			setTombstone(&s.records[1], s.tick(5))
			s.records = s.records[:2]
			unlist(s)
		}, "missing"},
		{"it should have expired", func(s *stored) {
			for i := range s.records {
				s.records[i].Metadata["X-Delete-At"] = s.tick(10).Normal()[:10]
			}
		}, "expired"},
		{"one replica lists nothing", func(s *stored) { s.rows = s.rows[1:] }, "missing usage"},
		{"one lists another size", func(s *stored) { s.rows[0].Size = 3 }, "usage wrong"},
		{"one lists too much", func(s *stored) { s.row(2, 1, 3).Name = "other" }, "ghost usage"},
		{"one lists another write", func(s *stored) { s.rows[0].Timestamp = s.tick(2) }, "stale"},
		{"one lists other parameters", func(s *stored) { s.rows[0].ETag += "; s3_etag=x" }, "differs"},
		{"only one has a tombstone", func(s *stored) { r := s.row(2, 1, 3); r.Name, r.Deleted = "other", true }, "tombstone"},
		{"a replica is missing", func(s *stored) { s.databases = s.databases[2:] }, "missing"},
		{"one is a handoff", func(s *stored) {
			*s.replica(4) = Database{Device: s.device(4), Account: "AUTH_test", Container: "c", Handoff: true, Put: s.tick(1)}
		}, "handoff"},
		{"two replicas have the same ID", func(s *stored) { s.databases[2].ID = s.databases[0].ID }, "twins"},
		{"other metadata of a container", func(s *stored) { s.databases[0].Metadata = `{"a": ["b", "1"]}` }, "differs"},
		{"an account has wrong counts", func(s *stored) { s.databases[1].Listed[0].Usage.Bytes, s.databases[1].Usage.Bytes = 7, 7 }, "container"},
		{"an account has wrong totals", func(s *stored) { s.databases[1].Containers++ }, "counts"},
		{"an account lists a nonexistent container", func(s *stored) {
			s.databases[1].Listed = append(s.databases[1].Listed, ContainerRow{Name: "gone"})
			s.databases[1].Containers++
		}, "ghost"},
		{"the account was deleted", func(s *stored) {
			for i := range s.databases {
				if s.databases[i].Container == "" {
					s.databases[i].Delete = s.tick(90)
				}
			}
		}, "unreaped"},
		{"a container in another policy", func(s *stored) {
			for i := range s.databases {
				s.databases[i].Policy = 1
			}
		}, "ghost orphan usage"},
	} {
		t.Run(tc.name, func(t *testing.T) {
			s := &stored{}
			addHealthyCluster(s)
			tc.build(s)
			found := Healed(&Healing{
				Seen: s.seen(), Hasher: hasher(t), Now: s.tick(500).Time(), ReclaimAge: age, Late: 60 * sec,
				Place: func(string, swift.Hash) []model.Device { return []model.Device{s.device(1), s.device(2), s.device(3)} },
			})
			if got := kinds(found); got != tc.want {
				t.Errorf("violations %q, want %q: %v", got, tc.want, found)
			}
		})
	}
}
