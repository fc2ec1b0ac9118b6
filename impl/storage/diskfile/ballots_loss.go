package diskfile

import (
	"context"
	"errors"
	"log/slog"
	"time"

	"apus/impl/assert"
	"apus/impl/client/metaupdate"
	"apus/impl/lib/caspaxos"
	"apus/impl/swift"
)

// recordLoss records in the ballots file that the object is about to be discarded, so that the
// device does not vote as if it had never existed. files are the object's known files.
func (o *Object) recordLoss(files []string) error {
	if have := o.classify(files); have.newest() == nil && len(have.Fragments) > 0 {
		return nil // no vote has reported a fragment that is not durable
	}
	key := o.ballotsKey()
	key.loss = true
	b, err := o.dev.lockState(key)
	if err != nil || b == nil {
		return err
	}
	defer b.unlock()
	return o.dev.updateBallots(b, func(m *caspaxos.VoterState) {
		at := o.lastWrite(files)
		if have := o.classify(files); o.Policy.Strong && have.Data != nil && have.Meta != nil && have.Meta.Timestamp.After(at) {
			md, _ := o.MetadataOf(have.Meta.File) // an unreadable file gets the strictest record
			m.MarkLostMetadata(key.name, metaupdate.LossRecord(md[metaupdate.PhaseHeader], have.Meta.Timestamp))
		}
		if at.IsZero() {
			at = swift.TimestampOf(o.dev.m.host.Clock.Now())
			if v := m.Promise(key.name); v.Ballot.After(at) {
				at = v.Ballot
			}
		}
		m.MarkLost(key.name, at)
		assert.That(!m.Promise(key.name).Lost.Before(o.lastWrite(files)), "the record of a loss covers the discarded write", files)
	})
}

// errLossNeeded keeps the file of a packed tombstone in a cluster, so that the record of a loss lasts until both expire.
var errLossNeeded = errors.New("the record of a loss is still needed")

// dropLoss drops the record of a loss that an expired tombstone supersedes, and reports whether the
// tombstone may be reclaimed. The caller holds the object's lock, but not that of a ballots file.
func (o *Object) dropLoss(tombstone *Name) bool {
	err := o.markReclaimed(tombstone.Timestamp)
	if err != nil && !errors.Is(err, errLossNeeded) {
		o.logReclaimError(err)
	}
	return err == nil
}

// logReclaimError logs at most one error a minute per device, because one file can affect many tombstones.
func (o *Object) logReclaimError(err error) {
	d := o.dev
	minute := d.m.host.Clock.Now().Truncate(time.Minute).Unix()
	if d.reclaimErrorAt.Swap(minute) != minute {
		d.m.host.Log.LogAttrs(context.Background(), slog.LevelError, "cannot reclaim a tombstone, because a ballots file cannot be read or updated",
			slog.String("path", o.Dir), slog.Any("error", err))
	}
}

// markReclaimed tells the ballots file, if it records a loss of the object, that the tombstone
// with timestamp at is reclaimed.
func (o *Object) markReclaimed(at swift.Timestamp) error {
	key := o.ballotsKey()
	// Few objects have a record, so look without a lock. After a partition power increase the file may not be split yet.
	for _, n := range []ballotsName{{key.partition, false}, {key.partition / 2, false}, {key.partition / 2, true}} {
		m, err := o.dev.readBallots(o.dev.ballotsPath(o.Policy, n), key.name)
		if err != nil {
			return err
		}
		if !m.Promise(key.name).HasLoss() {
			if covers(m, n.partition, key.hash) { // no other file does
				return nil
			}
			continue
		}
		if !o.dev.m.cfg.PackTombstones && !o.dev.expired(at) {
			return errLossNeeded
		}
		b, err := o.dev.lockState(key)
		if err != nil || b == nil {
			return err
		}
		err = o.dev.updateBallots(b, func(m *caspaxos.VoterState) { m.MarkReclaimed(key.name, at) })
		b.unlock()
		return err
	}
	return nil
}
