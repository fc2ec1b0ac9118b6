package harness

import (
	"path"
	"strings"
	"sync"
	"time"

	"apus/impl/db/broker"
	"apus/impl/db/sqlitevfs"
	"apus/impl/event"
	"apus/sim/check"
	"apus/sim/model"
)

// quarantineObserver records the databases that servers have quarantined.
type quarantineObserver struct {
	mu struct {
		sync.Mutex
		list []quarantinedDB
	}
}

type quarantinedDB struct {
	device model.Device
	at     time.Duration // since the start of the simulation
	file   string
}

// sink returns the event sink for one machine.
func (p *quarantineObserver) sink(machine string, now func() time.Duration) *event.Sink {
	return &event.Sink{Quarantine: func(e event.Quarantine) {
		disk, file, _ := strings.Cut(strings.TrimPrefix(e.Path, "/srv/node/"), "/")
		if kind, _, _ := strings.Cut(file, "/"); kind != broker.AccountsDir && kind != broker.ContainersDir {
			return
		}
		p.mu.Lock()
		defer p.mu.Unlock()
		p.mu.list = append(p.mu.list, quarantinedDB{model.Device{Node: machine, Disk: disk}, now(), file})
	}}
}

// quarantineImpairments returns an impairment for each database that was quarantined after a
// planned disk fault. Without replicators, the zone lacks the database until the end of the
// run.
func (s *simulation) quarantineImpairments() (list []model.Impairment) {
	s.quarantines.mu.Lock()
	defer s.quarantines.mu.Unlock()
	topology, failing := s.cluster.Topology(), s.faultyDevices()
	for _, a := range s.quarantines.mu.list {
		if failing[a.device.String()] {
			n, _ := topology.Node(a.device.Node)
			list = append(list, model.Impairment{
				Node: n.Name, Zone: n.Zone, From: a.at - s.began, To: s.world.Elapsed(), Why: "quarantined " + a.file,
			})
		}
	}
	return list
}

// faultyDevices returns the devices, as node/device, on which the plan injects disk faults.
func (s *simulation) faultyDevices() map[string]bool {
	failing := map[string]bool{}
	for _, e := range s.plan {
		failing[e.Target] = failing[e.Target] || strings.HasPrefix(e.Kind, "disk-")
	}
	return failing
}

// quarantinedRows returns the rows of the container databases that were quarantined on disks
// with planned faults. Python Swift also quarantines a database when SQLite cannot read it.
// Without replicators, nothing restores these rows.
func (s *simulation) quarantinedRows() (rows []check.Row, err error) {
	failing := s.faultyDevices()
	for i, n := range s.cluster.Nodes() {
		disks := s.cluster.Inspect(i)
		vfs := sqlitevfs.Register(disks)
		defer vfs.Close()
		for _, d := range n.Devices {
			if !failing[n.Name+"/"+d] {
				continue
			}
			var seen check.Seen
			err := WalkFiles(disks, path.Join("/srv/node", d, "quarantined", broker.ContainersDir), func(name string) error {
				if strings.HasSuffix(name, ".db") {
					_ = ReadDB(vfs, name, func(conn *sqlitevfs.Conn) error { // the database may really be corrupt
						return readContainer(conn, &check.Database{Device: model.Device{Node: n.Name, Disk: d}}, &seen)
					})
				}
				return nil
			})
			if err != nil {
				return nil, err
			}
			decrypt(s.cluster, &seen)
			rows = append(rows, seen.Rows...)
		}
	}
	return rows, nil
}
