package check

import (
	"testing"

	"apus/impl/swift"
)

func TestUsages(t *testing.T) {
	for _, tc := range []struct {
		name   string
		change func(s *stored, container, account *Database)
		want   string
	}{
		{"all agree", func(*stored, *Database, *Database) {}, ""},
		{"a database is damaged", func(s *stored, _, _ *Database) { s.databases = append(s.databases, Database{Damage: "no page"}) }, "damaged"},
		{"a container counts too many bytes", func(_ *stored, c, a *Database) { c.Usage.Bytes, a.Usage.Bytes, a.Listed[0].Usage.Bytes = 102, 102, 102 }, "counts"},
		{"an account counts too many containers", func(_ *stored, _, a *Database) { a.Containers = 2 }, "counts"},
		{"an account does not know the container", func(_ *stored, _, a *Database) { a.Listed, a.Containers, a.Usage = nil, 0, Usage{} }, "account"},
		{"an account has old counts", func(_ *stored, _, a *Database) { a.Listed[0].Usage, a.Usage = Usage{}, Usage{} }, "account"},
		{"an account lists what was removed", func(s *stored, c, _ *Database) { s.rows, c.Delete, c.Usage = nil, s.tick(31), Usage{} }, "account"},
		{"a container has not reported to its account", func(_ *stored, c, _ *Database) { c.Untold = true }, "untold"},
		{"the container had no PUT", func(_ *stored, c, _ *Database) { c.Untold, c.Put = true, swift.Timestamp{} }, ""},
	} {
		t.Run(tc.name, func(t *testing.T) {
			s := &stored{}
			s.row(1, 1, 30) // of 101 bytes
			usage := Usage{1, 101}
			s.databases = []Database{
				{Device: s.device(1), Account: "AUTH_test", Container: "c", Put: s.tick(20), Usage: usage},
				{Device: s.device(2), Account: "AUTH_test", Containers: 1, Usage: usage, Listed: []ContainerRow{{Name: "c", Put: s.tick(20), Usage: usage}}},
			}
			tc.change(s, &s.databases[0], &s.databases[1])
			if found := Usages(s.seen()); kinds(found) != tc.want {
				t.Errorf("violations %v, want %q", found, tc.want)
			}
		})
	}
}
