package broker

import (
	"cmp"
	"crypto/md5"
	"crypto/subtle"
	"encoding/hex"
	"errors"
	"slices"
	"strings"

	"github.com/ncruces/go-sqlite3"

	"apus/impl/assert"
	"apus/impl/swift"
)

// isDamaged reports whether the file is corrupt. SQLite may then return any rows in any order,
// so an assertion about the result of a statement does not apply.
func (t *Tx) isDamaged() bool { return t.integrityCheck("1") != nil }

// summary is what the triggers and the timestamp columns record about a database.
type summary struct {
	created, put, del, hash string
	count                   int64 // of the containers, or of the objects in all policies
}

// summarize returns the zero value unless assertions are thorough.
func (t *Tx) summarize() (s summary, err error) {
	if !assert.Thorough() {
		return s, nil
	}
	count := "container_count"
	if t.f.kind.Datadir == ContainersDir {
		count = "(SELECT total(object_count) FROM policy_stat)"
	}
	_, err = t.row("SELECT created_at, put_timestamp, delete_timestamp, hash, "+count+" FROM "+t.f.kind.statTable, nil, func(row *sqlite3.Stmt) {
		s = summary{row.ColumnText(0), row.ColumnText(1), row.ColumnText(2), row.ColumnText(3), row.ColumnInt64(4)}
	})
	return s, err
}

// checked runs change and, if assertions are thorough, passes the summaries from before and after it to check.
func (t *Tx) checked(change func() error, check func(before, after summary) error) error {
	before, err := t.summarize()
	if err != nil {
		return err
	}
	if err := change(); err != nil || before == (summary{}) {
		return err
	}
	after, err := t.summarize()
	if err != nil {
		return err
	}
	return check(before, after)
}

// checkTimesAdvance holds for every write transaction.
func checkTimesAdvance(before, after summary) error {
	return errors.Join(
		assert.Check(after.put >= before.put && after.del >= before.del, "the put and delete timestamps never decrease", before, after),
		assert.Check(after.created <= before.created, "the creation time never increases", before, after),
	)
}

// checkHasTimes verifies that the database has merged a put and a delete timestamp.
func (t *Tx) checkHasTimes(put, del string) error {
	s, err := t.summarize()
	if err != nil || s == (summary{}) {
		return err
	}
	return assert.Check(s.put >= put && s.del >= del, "a database is at least as new as the timestamps that it has merged", s, put, del)
}

// checkObjectsApplied computes the effect of changes independently of both the triggers and objectSum.
func (t *Tx) checkObjectsApplied(changes []objectChange, before, after summary) error {
	hash, _ := hex.DecodeString(before.hash) // an invalid one fails every change
	count := before.count
	account := func(o *Object, sign int64) {
		sum := md5.Sum([]byte(o.Name + "-" + o.CreatedAt))
		subtle.XORBytes(hash, hash, sum[:])
		count += sign * int64(boolInt(!o.Deleted))
	}
	for _, c := range changes {
		for i := range c.was {
			account(&c.was[i].Object, -1)
		}
		account(c.now, 1)
	}
	sameHash := len(changes) == 0 || hex.EncodeToString(hash) == after.hash
	return errors.Join(
		assert.Check(sameHash || t.isDamaged(), "the hash of a container follows its rows", before, after),
		assert.Check(count == after.count || t.isDamaged(), "the object count follows the rows", count, after),
	)
}

func (t *Tx) checkContainersApplied(changes []containerChange, before, after summary) error {
	count := before.count
	for _, c := range changes {
		for _, was := range c.was {
			count -= int64(boolInt(!was.deleted))
		}
		count += int64(boolInt(!c.now.deleted))
	}
	return assert.Check(count == after.count || t.isDamaged(), "the container count follows the rows", count, after)
}

// checkFolded compares the merged row with the stored one and the updates. Only the data timestamp keeps its offset.
func (c *objectChange) checkFolded() {
	versions := c.updates
	if len(c.was) > 0 {
		versions = append([]*Object{&c.was[0].Object}, versions...)
	}
	var newest *Object // by data timestamp; the first wins a tie
	var want objectTimes
	for _, o := range versions {
		times, err := o.times()
		switch {
		case err != nil:
			continue
		case newest == nil:
			newest, want = o, times
		case times.data.After(want.data):
			newest, want.data = o, times.data
		}
		want.ctype = swift.NewTimestamp(max(want.ctype.Ticks(), times.ctype.Ticks()), 0)
		want.meta = swift.NewTimestamp(max(want.meta.Ticks(), times.meta.Ticks()), 0)
	}
	if newest == nil {
		return
	}
	got, _ := c.now.times() // zero if it is unreadable
	got.ctype, got.meta = got.ctype.WithOffset(0), got.meta.WithOffset(0)
	assert.That(got == want, "a merged row has the newest of each timestamp", c.now, want)
	assert.That(c.now.ETag == newest.ETag && c.now.Size == newest.Size && c.now.Deleted == newest.Deleted,
		"a merged row describes the newest data", c.now, newest)
}

// covers reports whether e has timestamps at least as new as those of other, which may be nil.
func (e *containerEntry) covers(other *containerEntry) bool {
	if other == nil {
		return true
	}
	a, b := e.row(), other.row()
	return !a.PutTimestamp.Before(b.PutTimestamp) && !a.DeleteTimestamp.Before(b.DeleteTimestamp)
}

// covers reports whether m has every key of other, with a timestamp at least as new.
func (m Metadata) covers(other Metadata) bool {
	for k, v := range other {
		if have, ok := m[k]; !ok || have.Timestamp < v.Timestamp {
			return false
		}
	}
	return true
}

// covers reports whether r is in every respect at least as new as other, which may be nil.
func (r *ShardRange) covers(other *ShardRange) bool {
	if other == nil || r.Timestamp != other.Timestamp {
		return other == nil || r.Timestamp > other.Timestamp
	}
	return r.MetaTimestamp >= other.MetaTimestamp && cmp.Or(strings.Compare(r.StateTimestamp, other.StateTimestamp), cmp.Compare(r.State, other.State)) >= 0
}

// checkSifted verifies the ranges in add, which replace those in old.
func checkSifted(updates []ShardRange, old, add map[string]*ShardRange) {
	for i := range updates {
		update := &updates[i]
		merged := cmp.Or(add[update.Name], old[update.Name])
		assert.That(merged.covers(old[update.Name]), "a stored shard range never gets older", merged, old[update.Name])
		assert.That(merged.covers(update), "a merged shard range is at least as new as each update", merged, update)
	}
}

// has reports whether the object name is in the range.
func (r ShardRange) has(name string) bool { return r.Lower < name && r.Reaches(name) }

// checkSyncMerged verifies the sync point for the replica of p, which was before, or -1 if it was unknown.
func (t *Tx) checkSyncMerged(p SyncPoint, before int64, incoming bool) error {
	after, err := t.Sync(p.RemoteID, incoming)
	if err != nil {
		return err
	}
	return assert.Check(max(after, -1) == max(before, p.SyncPoint, -1) || t.isDamaged(), "a sync point is the highest one merged", before, p, after)
}

func (t *Tx) checkRowsInRange(r RowRange, items []Item) error {
	outside := slices.ContainsFunc(items, func(item Item) bool {
		o := item.Object()
		return !ShardRange{Lower: r.Lower, Upper: r.Upper}.has(o.Name) || o.Deleted != r.Deleted || item.RowID <= r.Since
	})
	return assert.Check(!outside || t.isDamaged(), "a page has only rows of the requested range", r)
}

// checkedWalk is walk, with assertions about the entries.
func (l lister) checkedWalk(t *Tx, o ListOptions, c cursor) error {
	var names []string // of a subdir, that of its first row
	row, group := l.row, l.group
	l.row = func(name []byte, s *sqlite3.Stmt) error { names = append(names, string(name)); return row(name, s) }
	if group != nil {
		l.group = func(name, first []byte) error { names = append(names, string(first)); return group(name, first) }
	}
	if err := l.walk(t, o, c); err != nil {
		return err
	}
	if o.Reverse {
		slices.Reverse(names)
	}
	outside := slices.ContainsFunc(names, func(name string) bool {
		return !c.has(name) || !strings.HasPrefix(name, o.Prefix) || name < reservedEnd && !o.AllowReserved
	})
	return errors.Join(
		assert.Check(len(names) <= max(o.Limit, 0), "a listing is within its limit", len(names), o),
		assert.Check(slices.IsSorted(names) || t.isDamaged(), "a listing is sorted", names),
		assert.Check(!outside || t.isDamaged(), "a listing has only names that were requested", names, o, c),
	)
}

func (c cursor) has(name string) bool {
	if name == c.low && c.low != "" && !c.inclusive {
		return false
	}
	return name >= c.low && (c.high == "" || name < c.high)
}

// checkMergedInto verifies that r, which is about to replace t, has its timestamps, its metadata and its first rows.
func (t *Tx) checkMergedInto(r *Tx) error {
	own, errSummary := t.summarize()
	meta, errOwn := t.metadata()
	merged, errMerged := r.metadata()
	if err := errors.Join(errSummary, errOwn, errMerged); err != nil {
		return err
	}
	err := errors.Join(r.checkHasTimes(own.put, own.del), assert.Check(merged.covers(meta), "a database is replaced only by one that has its metadata"))
	if err != nil || t.f.kind != Containers {
		return err
	}
	items, err := t.ItemsSince(-1, readChunk)
	if err != nil {
		return err
	}
	for _, item := range items {
		o := item.Object()
		want, invalid := o.times()
		rows, err := r.Container().RowsNamed([]string{o.Name})
		if err != nil {
			return err
		}
		kept := invalid != nil || slices.ContainsFunc(rows, func(row Item) bool {
			have, err := row.Object().times()
			return err == nil && row.Object().Policy == o.Policy && !have.data.Before(want.data)
		})
		if err := assert.Check(kept || t.isDamaged() || r.isDamaged(), "a database is replaced only by one that has its rows", o); err != nil {
			return err
		}
	}
	return nil
}
