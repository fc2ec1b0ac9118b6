package check

import (
	"slices"
	"strings"
	"testing"
	"time"

	"apus/impl/swift"
	"apus/sim/model"
)

func hasher(t *testing.T) swift.Hasher {
	t.Helper()
	hs, err := swift.NewHasher("", "suffix")
	if err != nil {
		t.Fatal(err)
	}
	return hs
}

// stored holds the records, rows and databases that a test has built for one object.
type stored struct {
	records []Record
	rows    []Row

	databases []Database
}

func (s *stored) device(n int) model.Device {
	return model.Device{Node: "node" + string(rune('0'+n)), Disk: "d1"}
}

// data stores value n on a node, with the timestamp of the virtual second at.
func (s *stored) data(node, n, at int) *Record {
	v := model.NewValue(id(n), int64(100+n))
	s.records = append(s.records, Record{
		Device: s.device(node), Zone: node, Timestamp: s.tick(at), Size: v.Size, MD5: v.ETag,
		Metadata: map[string]string{"name": "/AUTH_test/c/o", "Content-Type": id(n).ContentType()},
	})
	return &s.records[len(s.records)-1]
}

func (s *stored) row(node, n, at int) *Row {
	v := model.NewValue(id(n), int64(100+n))
	s.rows = append(s.rows, Row{Device: s.device(node), Account: "AUTH_test", Container: "c", Name: "o", Timestamp: s.tick(at),
		Size: v.Size, ETag: v.ETag, Type: id(n).ContentType()})
	return &s.rows[len(s.rows)-1]
}

const sec = time.Second

func id(n int) model.ValueID { return model.NewValueID(1, 0, n) }

// tick returns the timestamp of a virtual second.
func (s *stored) tick(at int) swift.Timestamp {
	return swift.TimestampOf(time.Date(2026, 1, 1, 0, 0, at, 0, time.UTC))
}

func kinds(found []Violation) string {
	var out []string
	for _, v := range found {
		out = append(out, v.Kind)
	}
	slices.Sort(out)
	return strings.Join(slices.Compact(out), " ")
}

// replica adds a database of the container.
func (s *stored) replica(node int) *Database {
	s.databases = append(s.databases, Database{Device: s.device(node), Account: "AUTH_test", Container: "c", Put: s.tick(1), Created: s.tick(0)})
	return &s.databases[len(s.databases)-1]
}

func (s *stored) seen() *Seen { return &Seen{Records: s.records, Rows: s.rows, Databases: s.databases} }
