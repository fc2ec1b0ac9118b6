package broker

import (
	"cmp"
	"crypto/md5"
	"slices"
	"strings"

	"github.com/ncruces/go-sqlite3"

	"apus/impl/assert"
)

// objectKey identifies a row of the object table.
type objectKey struct {
	name   string
	policy int
}

func (k objectKey) compare(other objectKey) int {
	return cmp.Or(strings.Compare(k.name, other.name), cmp.Compare(k.policy, other.policy))
}

// objectChange is the effect of a merge on one row.
type objectChange struct {
	key     objectKey
	updates []*Object      // in the order given
	was     []storedObject // at most one, unless the table was modified by hand
	now     *Object        // nil: none
	changed bool
}

// storedObject is a row of the table.
type storedObject struct {
	rowID int64
	Object
}

// mergeObjects merges updates, which may be in any order, into the table. For each name and
// policy, the newest data, content type and metadata timestamps win independently; on a tie
// the stored row wins. Rows are visited in index order.
func mergeObjects(t *Tx, items []Row) error {
	key := func(i int) objectKey { o := items[i].(*Object); return objectKey{o.Name, o.Policy} }
	order := make([]int, len(items))
	for i := range order {
		order[i] = i
	}
	slices.SortFunc(order, func(a, b int) int { return cmp.Or(key(a).compare(key(b)), a-b) })
	sorted, updates := make([]objectChange, 0, len(items)), make([]*Object, len(items))
	for i, j := range order {
		if i == 0 || key(j) != key(order[i-1]) {
			sorted = append(sorted, objectChange{key: key(j), updates: updates[i:i]})
		}
		c := &sorted[len(sorted)-1]
		c.updates = append(c.updates, items[j].(*Object))
	}
	if err := t.readObjects(sorted); err != nil {
		return err
	}
	for i := range sorted {
		if t.foldObject(&sorted[i]); assert.Thorough() {
			sorted[i].checkFolded()
		}
	}
	changes := slices.DeleteFunc(sorted, func(c objectChange) bool { return !c.changed })
	return t.checked(
		func() error { return t.applyObjects(changes) },
		func(before, after summary) error { return t.checkObjectsApplied(changes, before, after) },
	)
}

// foldObject merges the updates of c into its row, in order. An update that is newer than the
// stored row is then merged with the result of the earlier updates.
func (t *Tx) foldObject(c *objectChange) {
	row := c.now
	for _, o := range c.updates {
		update := *o
		times, err := o.times()
		if err != nil {
			t.f.host.Log.Warn("Object row with an unreadable timestamp skipped", "file", t.f.base, "error", err.Error())
			continue
		}
		if !update.supersede(times, row) {
			continue
		}
		if c.changed {
			update.supersede(times, c.now)
		}
		c.now, c.changed = &update, true
	}
}

// readObjects loads the stored rows for changes, which must be sorted by key.
func (t *Tx) readObjects(changes []objectChange) error {
	name := func(i int) string { return changes[i].key.name }
	return t.lookUp("object", objectColumns, len(changes), name, func(s *sqlite3.Stmt) {
		row := storedObject{s.ColumnInt64(0), readObject(s)}
		i, found := slices.BinarySearchFunc(changes, objectKey{row.Name, row.Policy}, func(c objectChange, k objectKey) int {
			return c.key.compare(k)
		})
		if !found {
			return // of another policy
		}
		c := &changes[i]
		if c.was = append(c.was, row); len(c.was) == 1 {
			c.now = &row.Object
		}
	})
}

const objectInsert = `INSERT INTO object (name, created_at, size, content_type, etag, deleted, storage_policy_index)
	VALUES (?, ?, ?, ?, ?, ?, ?)`

// applyObjects replaces rows. The table's triggers maintain the counts and the hash; for many
// rows these are instead summed here and written once.
func (t *Tx) applyObjects(changes []objectChange) error {
	if !isBulk(len(changes)) {
		return t.replaceObjects(changes, nil)
	}
	return t.withoutTriggers(func() error {
		var sum objectSum
		if err := t.replaceObjects(changes, &sum); err != nil {
			return err
		}
		return t.addObjectSum(&sum)
	})
}

// replaceObjects replaces the old rows with the new ones, and adds the difference to sum
// unless that is nil.
func (t *Tx) replaceObjects(changes []objectChange, sum *objectSum) error {
	for i := range changes {
		c := &changes[i]
		for j := range c.was {
			if err := t.exec("DELETE FROM object WHERE ROWID = ?", c.was[j].rowID); err != nil {
				return err
			}
			if sum != nil {
				sum.add(&c.was[j].Object, -1)
			}
		}
		if sum != nil {
			sum.add(c.now, 1)
		}
	}
	return t.insertRows(objectInsert, len(changes), func(args []any, i int) []any {
		o := changes[i].now
		return append(args, o.Name, o.CreatedAt, o.Size, o.ContentType, o.ETag, o.Deleted, o.Policy)
	})
}

// objectSum accumulates the changes that the triggers would have made.
type objectSum struct {
	hash     [md5.Size]byte
	policies []ObjectStat
	text     []byte
}

func (s *objectSum) add(o *Object, sign int64) {
	s.text = append(append(append(s.text[:0], o.Name...), '-'), o.CreatedAt...)
	for i, b := range md5.Sum(s.text) {
		s.hash[i] ^= b
	}
	i := slices.IndexFunc(s.policies, func(p ObjectStat) bool { return p.Policy == o.Policy })
	if i < 0 {
		i = len(s.policies)
		s.policies = append(s.policies, ObjectStat{Policy: o.Policy})
	}
	if !o.Deleted {
		s.policies[i].ObjectCount += sign
	}
	s.policies[i].BytesUsed += sign * o.Size
}

func (t *Tx) addObjectSum(sum *objectSum) error {
	for _, p := range sum.policies {
		if err := t.exec("INSERT OR IGNORE INTO policy_stat (storage_policy_index) VALUES (?)", p.Policy); err != nil {
			return err
		}
		if err := t.exec(`UPDATE policy_stat SET object_count = object_count + ?, bytes_used = bytes_used + ?
			WHERE storage_policy_index = ?`, p.ObjectCount, p.BytesUsed, p.Policy); err != nil {
			return err
		}
	}
	hash, err := t.addToHash("container_info", &sum.hash)
	if err != nil {
		return err
	}
	return t.exec("UPDATE container_info SET hash = ?", hash)
}
