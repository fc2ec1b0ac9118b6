package repair

import (
	"maps"
	"slices"

	"apus/impl/assert"
	"apus/impl/object/ssync"
	"apus/impl/storage/diskfile"
	"apus/impl/swift"
)

// Tally counts how many devices have confirmed each object.
type Tally map[swift.Hash]*confirmed

type confirmed struct {
	diskfile.RemoteState     // the oldest timestamps among those devices
	devices              int // number of devices
}

// Add records one device's confirmation.
func (t Tally) Add(p ssync.Proof) {
	c := t[p.Hash]
	if c == nil {
		t[p.Hash] = &confirmed{diskfile.RemoteState{
			Hash: p.Hash, Data: p.Data, Meta: p.Meta, ContentType: p.ContentType, Unconfirmed: p.Unconfirmed,
		}, 1}
		return
	}
	c.devices++
	c.Data, c.Meta, c.ContentType = older(c.Data, p.Data), older(c.Meta, p.Meta), older(c.ContentType, p.ContentType)
	c.Unconfirmed = c.Unconfirmed || p.Unconfirmed
	assert.That(!c.Data.After(p.Data) && !c.Meta.After(p.Meta) && !c.ContentType.After(p.ContentType), "a tally claims no more than each device has confirmed")
}

func older(a, b swift.Timestamp) swift.Timestamp {
	if a.Before(b) {
		return a
	}
	return b
}

// ConfirmedBy returns the objects that at least n devices have confirmed, sorted by hash. It
// returns nothing if n is 0.
func (t Tally) ConfirmedBy(n int) (out []diskfile.RemoteState) {
	for _, h := range slices.SortedFunc(maps.Keys(t), func(a, b swift.Hash) int { return slices.Compare(a[:], b[:]) }) {
		if c := t[h]; n > 0 && c.devices >= n {
			out = append(out, c.RemoteState)
		}
	}
	return out
}

// Check returns an error unless each of the objects, which are about to be removed, has been confirmed by at least
// required of the devices that were asked.
func (t Tally) Check(objects []diskfile.RemoteState, required, asked int) error {
	for _, e := range objects {
		n := 0
		if c := t[e.Hash]; c != nil {
			n = c.devices
		}
		if err := assert.Check(max(required, 1) <= n && n <= asked, "an object is removed only once enough devices have confirmed it", n, required, asked); err != nil {
			return err
		}
	}
	return nil
}
