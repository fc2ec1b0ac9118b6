package check

import (
	"fmt"
	"slices"
	"strings"

	"apus/impl/swift"
	"apus/sim/model"
)

// Replicas checks each replica of a container database on its own:
//
//   - "behind": for each object written in a quiet period, the replica has a row at least
//     as new as that write;
//   - "wrong": a row with the timestamp of an object describes that object.
//
// The proxy assigns a different container server to each object server that receives a write.
// The object server updates that container server, or queues the update for its updater, which
// sends it to all of them. A write made while all servers were up is therefore in all
// replicas. The exceptions are:
//
//   - A write made while a server was down may be in only one replica (see Listings): its
//     object server may have stopped between the response and the update, and nothing
//     replicates databases yet.
//   - A replica created after the write, to replace a lost one, may lack it.
//   - Handoffs are not checked: only the request that created them updates them.
//   - Linux reports a failed writeback to the next caller of sync, possibly much later. An
//     object server that gets this error refuses the current write and sends no container
//     update for it.
//   - A node that boots with a clock far ahead considers all deletions older than
//     reclaim_age and reclaims their rows, as in Swift.
func Replicas(h *model.History, s *Seen, hasher swift.Hasher) []Violation {
	r := &replicaChecker{h: h, order: newOrder(h, s.Records), rows: map[swift.Path]map[replicaID]*Row{}, primaries: map[swift.Path][]*Database{}}
	for i := range s.Databases {
		d := &s.Databases[i]
		p := d.root()
		if d.Container != "" && !d.Handoff && !h.Facts.WasDestroyed(d.Device) {
			r.primaries[p] = append(r.primaries[p], d)
		}
	}
	for i := range s.Rows {
		row := &s.Rows[i]
		p := row.ObjectPath()
		if r.rows[p] == nil {
			r.rows[p] = map[replicaID]*Row{}
		}
		r.rows[p][replicaID{swift.Path{Account: row.Account, Container: row.Container}, row.Device}] = row
	}
	r.records, r.hasher = recordsByHash(s.Records), hasher
	paths, by := h.ByObject()
	for _, p := range paths {
		r.behind(p, by[p])
		r.wrong(p, newestOf(r.records[hasher.Hash(p)]))
	}
	return r.found
}

type replicaChecker struct {
	h         *model.History
	order     *order
	rows      map[swift.Path]map[replicaID]*Row
	primaries map[swift.Path][]*Database // by root container
	found     []Violation

	records map[swift.Hash][]*Record
	hasher  swift.Hasher
}

// behind finds the replicas that lack a write made in a quiet period.
func (r *replicaChecker) behind(p swift.Path, ops []*model.Op) {
	for _, o := range ops {
		written := o.Kind.PutsObject() && o.Resp.Status == 201 || o.Kind == model.ObjectDelete
		if !written || o.Outcome != model.OK || !r.h.Facts.Quiet(o.Start, o.End+r.h.Facts.Settle) ||
			o.Kind.DeletesObject() && r.order.legacy.stacked(p) {
			continue
		}
		low := r.order.bounds(o).Low
		for _, d := range holders(r.primaries[p.Parent()], p.Object) {
			row := r.rows[p][replicaID{d.path(), d.Device}]
			if !d.Created.Before(low) || row != nil && !row.Timestamp.Before(low) || r.lateWritebackError(p, o, low) ||
				row == nil && r.mayHaveReclaimed(d.Device.Node, o, ops) {
				continue
			}
			has := "no row for the object"
			if row != nil {
				has = "an older row with timestamp " + row.Timestamp.Internal()
			}
			r.found = append(r.found, violation("replicas", "behind", o, nil, "the replica on %s has %s", d.Device, has))
			return
		}
	}
}

// mayHaveReclaimed reports whether a node may have reclaimed a deletion that is o or supersedes it,
// because it later booted with a clock that was ahead. ops are the operations on the object.
func (r *replicaChecker) mayHaveReclaimed(node string, o *model.Op, ops []*model.Op) bool {
	return slices.ContainsFunc(ops, func(deletion *model.Op) bool {
		return deletion.Kind.DeletesObject() && deletion.End >= o.Start && slices.ContainsFunc(r.h.Facts.Impaired, func(i model.Impairment) bool {
			return i.Node == node && strings.Contains(i.Why, "boot-clock") && !strings.Contains(i.Why, "by=-") && i.To > deletion.Start
		})
	})
}

// lateWritebackError reports whether a copy of the write is missing on a node whose disk had a
// writeback error earlier.
func (r *replicaChecker) lateWritebackError(p swift.Path, o *model.Op, low swift.Timestamp) bool {
	has := map[string]bool{}
	for _, rec := range r.records[r.hasher.Hash(p)] {
		if !rec.Timestamp.Before(low) {
			has[rec.Device.Node] = true
		}
	}
	return len(has) < len(holders(r.primaries[p.Parent()], p.Object)) && slices.ContainsFunc(r.h.Facts.Impaired, func(i model.Impairment) bool {
		return strings.Contains(i.Why, "disk-writeback") && i.From < o.Start && !has[i.Node]
	})
}

func (r *replicaChecker) wrong(p swift.Path, newest *Record) {
	for _, d := range r.primaries[p.Parent()] {
		row := r.rows[p][replicaID{d.path(), d.Device}]
		if row == nil || newest == nil || row.Timestamp.Compare(newest.Timestamp) != 0 {
			continue
		}
		if _, text := compareRow(newest, row); text != "" {
			r.found = append(r.found, Violation{Property: "replicas", Kind: "wrong", Path: p.String(), At: r.h.Facts.Healed,
				Text: fmt.Sprintf("%s, although both have timestamp %s", text, row.Timestamp.Internal())})
			return
		}
	}
}

func recordsByHash(records []Record) map[swift.Hash][]*Record {
	by := map[swift.Hash][]*Record{}
	for i := range records {
		by[records[i].Hash] = append(by[records[i].Hash], &records[i])
	}
	return by
}
