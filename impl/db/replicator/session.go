package replicator

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"math/rand/v2"
	"net/http"
	"slices"

	"apus/impl/client/backend"
	"apus/impl/db/broker"
	"apus/impl/db/replicatorrpc"
	"apus/impl/db/store"
	"apus/impl/ring"
)

// Session lets the container-sharder find local databases and replicate single ones during one of
// its passes.
type Session struct{ p *pass }

// Replica is a container database on a local device.
type Replica struct {
	Device    *ring.Device
	Partition uint32
	File      string // without an epoch
}

// NewPool returns a pool for the local databases. The caller must close it.
func (r *Replicator) NewPool() *store.Pool {
	return store.NewPool(r.host, r.swift.Hasher, r.broker, r.events)
}

// NewSession loads the ring and finds the local devices. The caller must close the session.
func (r *Replicator) NewSession(ctx context.Context, pool *store.Pool) (*Session, error) {
	p, err := r.newPass(pool)
	if err != nil {
		return nil, err
	}
	if err := p.findDevices(ctx); err != nil {
		p.client.Close()
		return nil, err
	}
	return &Session{p}, nil
}

// Close closes the session's connections.
func (s *Session) Close() { s.p.client.Close() }

// Ring returns the container ring.
func (s *Session) Ring() *ring.Ring { return s.p.ring }

// Client returns the session's client for container servers.
func (s *Session) Client() *backend.Client { return s.p.client }

// Stats returns the results of the session's replication so far.
func (s *Session) Stats() Stats { return s.p.tally.snapshot() }

// Replicas yields the local databases for which skip is false, at most databases_per_second.
func (s *Session) Replicas(ctx context.Context, skip func(Replica) bool) iter.Seq[Replica] {
	return func(yield func(Replica) bool) {
		pace := s.p.newLimiter()
		for j := range s.p.jobs(ctx) {
			r := Replica{j.device, j.part.number, j.file}
			if !skip(r) && (pace.Wait(ctx, 1) != nil || !yield(r)) {
				return
			}
		}
	}
}

// LocalDevice returns a device for a new database of the partition: a local primary, or else any
// local device, if possible one with weight.
func (s *Session) LocalDevice(partition uint32) (*ring.Device, error) {
	devices := s.p.mounted
	for _, d := range s.p.ring.Primaries(partition) {
		if slices.Contains(devices, d) {
			return d, nil
		}
	}
	if weighted := slices.DeleteFunc(slices.Clone(devices), func(d *ring.Device) bool { return d.Weight == 0 }); len(weighted) > 0 {
		devices = weighted
	}
	if len(devices) == 0 {
		return nil, errors.New("no local device is mounted")
	}
	return devices[rand.IntN(len(devices))], nil
}

func (s *Session) task(r Replica) *dbTask {
	j := job{device: r.Device, part: &partition{number: r.Partition}, file: r.File}
	return &dbTask{job: j, pass: s.p, db: s.p.open(r.File), homePart: r.Partition}
}

// Replicate replicates a database as a replication pass would, but regardless of max_diffs. It
// returns the primaries that are now up to date, including the replica itself. If id
// is not empty, the database must have that ID.
func (s *Session) Replicate(ctx context.Context, r Replica, id string) (synced []*ring.Device, err error) {
	s.p.tally.add("attempts", func(s *Stats) *int64 { return &s.Attempted })
	t := s.task(r)
	t.db.RequireID(id)
	t.forSharder = true
	if _, err := t.run(ctx); err != nil {
		return nil, err
	}
	return t.synced, nil
}

// FetchShardRanges returns all shard ranges of the replica of r on another device, or none if the
// device has no replica.
func (s *Session) FetchShardRanges(ctx context.Context, r Replica, node *ring.Device) ([]broker.ShardRange, error) {
	x := &peer{dbTask: s.task(r), node: node}
	resp, text, err := x.rpcLimit(ctx, 0, maxRangesSize, "get_shard_ranges")
	switch {
	case err != nil || resp.Status == http.StatusNotFound:
		return nil, err
	case !resp.OK():
		return nil, x.statusError(resp.Status)
	}
	return replicatorrpc.ParseShardRanges(text)
}

// FetchRows sends a "get_rows" call to the replica of r on another device. It returns no rows if
// the device has no replica, or if its server does not support the call.
func (s *Session) FetchRows(ctx context.Context, r Replica, node *ring.Device, call replicatorrpc.GetRows) ([]broker.Item, error) {
	x := &peer{dbTask: s.task(r), node: node}
	resp, text, err := x.rpcLimit(ctx, 0, maxRangesSize, "get_rows", append([]broker.ShardRange{}, call.Ranges...), call.RowQuery)
	if err != nil {
		return nil, err
	}
	unsupported := resp.Header.Get(replicatorrpc.AcceptHeader) == "" &&
		(resp.Status == http.StatusBadRequest || resp.Status == http.StatusInternalServerError)
	switch {
	case unsupported || resp.Status == http.StatusNotFound:
		return nil, nil
	case !resp.OK():
		return nil, x.statusError(resp.Status)
	}
	return broker.ParseItems(text)
}

func (x *peer) statusError(status int) error {
	return fmt.Errorf("%s/%s responded with status %d", x.addr(), x.node.Device, status)
}
