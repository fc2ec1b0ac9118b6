package managed

import (
	"context"
	"fmt"
	"hash/fnv"
	"math/rand/v2"
	"net"
	"path"
	"slices"
	"time"

	"apus/impl/cluster"
	"apus/impl/cluster/agent"
	"apus/impl/host"
	"apus/impl/ring"
	"apus/impl/storage/health"
)

// This file models the storage servers and their replicators. Each machine follows the ring files on its own disk.

// ringData describes the data of a ring.
type ringData struct {
	name string
	ring *ring.Ring // the newest
	// need is the number of different fragments that a partition needs. It is 1 unless the ring is erasure-coded.
	need int
	// stored lists the partitions that hold an item.
	stored []uint32
	// settledIn is the last version of the document during which a reconciler's query met all replicas in place.
	settledIn uint64
}

// replica is a copy or a fragment of a partition.
type replica struct {
	ring     string
	part     uint32
	fragment int
}

// replica returns what the primary at a position should hold.
func (d *ringData) replica(part uint32, position int) replica {
	if d.need == 1 {
		position = 0
	}
	return replica{d.name, part, position}
}

// drive is a disk for data.
type drive struct {
	machine *machine
	name    string
	mounted time.Time
	broken  bool
	copies  map[replica]bool
	passes  map[string]pass // the last, by ring
}

// pass is what a replicator has found.
type pass struct {
	at      time.Time
	entries map[uint32]health.Entry
}

func (r *run) driveOf(dev *ring.Device) *drive {
	drives := r.machineAt(dev.IP).drives
	return drives[slices.IndexFunc(drives, func(d *drive) bool { return d.name == dev.Device })]
}

// specOf returns the entry of a drive in a document, or nil.
func specOf(doc *cluster.Document, d *drive) *cluster.Disk {
	sel, _ := doc.Select(d.machine.name + ":" + d.name)
	return sel.Disk
}

func (r *run) reaches(from *machine, d *drive) bool {
	to := d.machine
	return !d.broken && !to.off && to.pauses+from.pauses+r.cuts[[2]*machine{from, to}]+r.cuts[[2]*machine{to, from}] == 0 && dir.IsMember(to.files())
}

// fill writes an item to each partition of a new ring that has enough working primaries.
func (r *run) fill(data *ringData) {
	for part := range uint32(data.ring.Partitions()) {
		primaries := data.ring.Primaries(part)
		if len(slices.DeleteFunc(slices.Clone(primaries), func(dev *ring.Device) bool { return r.driveOf(dev).broken })) < data.need {
			continue
		}
		data.stored = append(data.stored, part)
		for i, dev := range primaries {
			if d := r.driveOf(dev); !d.broken {
				d.copies[data.replica(part, i)] = true
			}
		}
	}
}

// readable reports whether the devices of a ring that pass a test have enough fragments of a partition.
func (r *run) readable(data *ringData, part uint32, usable func(*drive) bool) bool {
	found := map[replica]bool{}
	for _, dev := range data.ring.Devices() {
		for i, d := 0, r.driveOf(dev); i < data.ring.Replicas(); i++ {
			if c := data.replica(part, i); d.copies[c] && usable(d) {
				found[c] = true
			}
		}
	}
	return len(found) >= data.need
}

// survivesWithout reports whether all data is on the devices of its ring, not counting some.
func (r *run) survivesWithout(lost ...*drive) bool {
	for _, data := range r.rings {
		for _, part := range data.stored {
			if !r.readable(data, part, func(d *drive) bool { return !slices.Contains(lost, d) }) {
				return false
			}
		}
	}
	return true
}

// settled reports whether every primary has its replica.
func (r *run) settled(data *ringData) bool {
	for _, part := range data.stored {
		for i, dev := range data.ring.Primaries(part) {
			if !r.driveOf(dev).copies[data.replica(part, i)] {
				return false
			}
		}
	}
	return true
}

// serve returns the program that stands for the servers and daemons of a machine.
func (r *run) serve(m *machine) func(context.Context, *host.Host) error {
	rng := r.world.Stream("replicators of " + m.name)
	return func(ctx context.Context, h *host.Host) error {
		for _, port := range []string{"6200", "8080"} {
			ln, err := h.Net.Listen(net.JoinHostPort(m.ip, port))
			if err != nil {
				return err
			}
			defer ln.Close()
			r.processes.Go(func() {
				for conn, err := ln.Accept(); err == nil; conn, err = ln.Accept() {
					_ = conn.Close() // the agent only connects
				}
			})
		}
		for loaded := ""; host.Sleep(ctx, between(rng, time.Second, 12*time.Second)) == nil; {
			if wanted := dir.Wanted(h.FS); wanted != loaded && dir.SetLoaded(h.FS, wanted) == nil {
				loaded = wanted
			}
			r.mu.Lock()
			for _, spec := range r.latest().Rings {
				if own := m.ring(spec.Name); own != nil && ctx.Err() == nil && !r.recovered {
					r.replicate(rng, m, r.rings[spec.Name], own)
				}
			}
			r.mu.Unlock()
		}
		return nil
	}
}

// ring returns the ring in a machine's file, or nil.
func (m *machine) ring(name string) *ring.Ring {
	own, _ := ring.Load(m.files(), path.Join(string(dir), name+".ring.gz"))
	return own
}

// replicate makes one pass over the drives of a machine.
func (r *run) replicate(rng *rand.Rand, m *machine, data *ringData, own *ring.Ring) {
	for _, dev := range own.Devices() {
		if d := r.driveOf(dev); d.machine == m && r.reaches(m, d) {
			p := pass{time.Now(), map[uint32]health.Entry{}}
			for _, part := range data.stored {
				if e, holds := r.replicatePartition(rng, d, data, own, part); holds {
					p.entries[part] = e
				}
			}
			d.passes[data.name] = p
		}
	}
}

// replicatePartition restores some of the replicas that the primaries lack, and deletes those of d that it has handed off.
func (r *run) replicatePartition(rng *rand.Rand, d *drive, data *ringData, own *ring.Ring, part uint32) (e health.Entry, holds bool) {
	primaries, e := own.Primaries(part), health.Entry{Items: 1}
	held := func() (all []replica) {
		for i := range primaries {
			if c := data.replica(part, i); d.copies[c] {
				all = append(all, c)
			}
		}
		return all
	}
	if len(held()) == 0 {
		return e, false
	}
	needed := map[replica]bool{}
	for i, dev := range primaries {
		to, c := r.driveOf(dev), data.replica(part, i)
		e.Fingerprint += fingerprint(dev) * uint32(2*c.fragment+1)
		switch {
		case to == d && d.copies[c]:
		case !r.reaches(d.machine, to):
			e.Unknown = append(e.Unknown, dev.ID)
		case to.copies[c]:
			continue
		case rng.IntN(3) == 0 && (d.copies[c] || r.readable(data, part, func(o *drive) bool { return r.reaches(d.machine, o) })):
			to.copies[c] = true
			continue
		default:
			e.Missing, e.Lacking = 1, append(e.Lacking, dev.ID)
		}
		needed[c] = true
	}
	for _, c := range held() {
		if !needed[c] {
			delete(d.copies, c)
		}
	}
	return e, len(held()) > 0
}

// fingerprint returns the share of a device in health.Entry.Fingerprint.
func fingerprint(d *ring.Device) uint32 {
	h := fnv.New32a()
	fmt.Fprintln(h, d.ID, d.Device, d.Addr(), d.ReplicationAddr())
	return h.Sum32()
}

// query returns the function with which the agent of a machine gets the findings of the replicators.
func (r *run) query(m *machine) agent.QueryFunc {
	return func(_ context.Context, h *host.Host, status *health.Ring) {
		r.mu.Lock()
		defer r.mu.Unlock()
		if data := r.rings[status.Name]; r.settled(data) {
			data.settledIn = r.latest().Version
		}
		local := func(t time.Time) health.UnixTime { return health.UnixTimeOf(h.Clock.Now().Add(-time.Since(t))) }
		status.Disks = map[int]health.DeviceStatus{}
		for _, dev := range status.Ring.Devices() {
			d, s := r.driveOf(dev), health.DeviceStatus{}
			if p, ok := d.passes[status.Name]; !r.reaches(m, d) {
				s.Unusable = "did not respond"
			} else if ok {
				s.Compared = &health.Record{Since: local(d.mounted), ListedAt: local(p.at), SavedAt: local(p.at), Entries: map[uint32]health.Entry{}}
				s.Audited = &health.Record{ListedAt: local(p.at), SavedAt: local(p.at)}
				for part, e := range p.entries {
					e.At = local(p.at)
					s.Compared.Entries[part] = e
				}
			}
			status.Disks[dev.ID] = s
		}
	}
}
