package broker

import (
	"cmp"
	"crypto/md5"
	"slices"
	"strconv"
	"strings"

	"github.com/ncruces/go-sqlite3"

	"apus/impl/assert"
)

// containerChange is the effect of a merge on one row.
type containerChange struct {
	name string
	was  []storedContainer // at most one, unless the table was modified by hand
	now  *containerEntry
}

// storedContainer is a row of the table.
type storedContainer struct {
	rowID int64
	*containerEntry
}

// mergeReports merges the updates that container servers send about their containers.
func mergeReports(t *Tx, items []Row) error { return mergeContainers(t, items, containerEntry.applyTo) }

// mergeReplicaContainers merges rows from another replica of the account.
func mergeReplicaContainers(t *Tx, items []Row) error {
	return mergeContainers(t, items, containerEntry.applyReplicaTo)
}

// mergeContainers merges items into the table, using rule to combine an update with the
// existing row. Every policy that an item names gets a policy_stat row, even if a later update
// of the same name has another policy. Rows are visited in name order.
func mergeContainers(t *Tx, items []Row, rule func(e containerEntry, old *containerEntry) *containerEntry) error {
	index := make(map[string]int, len(items))
	changes := make([]containerChange, 0, len(items))
	for _, item := range items {
		name := item.(*containerEntry).name
		if _, known := index[name]; !known {
			index[name] = 0
			changes = append(changes, containerChange{name: name})
		}
	}
	slices.SortFunc(changes, func(a, b containerChange) int { return strings.Compare(a.name, b.name) })
	for i := range changes {
		index[changes[i].name] = i
	}
	if err := t.readContainers(changes); err != nil {
		return err
	}
	policies := map[int]bool{}
	for _, item := range items {
		e := item.(*containerEntry)
		c := &changes[index[e.name]]
		old := c.now
		if c.now = rule(*e, old); assert.Thorough() {
			assert.That(c.now.covers(old) && c.now.covers(e), "the row of a container has the newest put and delete timestamps", c.now.row())
		}
		if policies[e.policy] {
			continue
		}
		policies[e.policy] = true
		if err := t.exec("INSERT OR IGNORE INTO policy_stat (storage_policy_index) VALUES (?)", e.policy); err != nil {
			return err
		}
	}
	return t.checked(
		func() error { return t.applyContainers(changes) },
		func(before, after summary) error { return t.checkContainersApplied(changes, before, after) },
	)
}

// readContainers loads the stored rows for changes, which must be sorted by name. Each change
// starts out as its first stored row.
func (t *Tx) readContainers(changes []containerChange) error {
	name := func(i int) string { return changes[i].name }
	return t.lookUp("container", containerColumns, len(changes), name, func(s *sqlite3.Stmt) {
		row := storedContainer{s.ColumnInt64(0), readContainer(s)}
		i, found := slices.BinarySearchFunc(changes, row.name, func(c containerChange, name string) int { return cmp.Compare(c.name, name) })
		if !found {
			return // the name column is not text
		}
		c := &changes[i]
		c.was = append(c.was, row)
		c.now = c.was[0].containerEntry
	})
}

const containerColumns = "ROWID, name, put_timestamp, delete_timestamp, object_count, bytes_used, deleted, storage_policy_index"

// readContainer reads containerColumns after the ROWID.
func readContainer(s *sqlite3.Stmt) *containerEntry {
	return &containerEntry{
		name: s.ColumnText(1), put: textColumn(s, 2), del: textColumn(s, 3), objects: numberColumn(s, 4),
		bytes: numberColumn(s, 5), deleted: s.ColumnBool(6), policy: s.ColumnInt(7),
	}
}

const containerInsert = `INSERT INTO container
	(name, put_timestamp, delete_timestamp, object_count, bytes_used, deleted, storage_policy_index)
	VALUES (?, ?, ?, ?, ?, ?, ?)`

// applyContainers replaces rows. As in applyObjects, for many rows it bypasses the triggers
// and applies their combined effect, unless a column is NULL, whose handling is left to the
// triggers.
func (t *Tx) applyContainers(changes []containerChange) error {
	if !isBulk(len(changes)) || slices.ContainsFunc(changes, containerChange.hasNull) {
		return t.replaceContainers(changes, nil)
	}
	return t.withoutTriggers(func() error {
		var sum containerSum
		if err := t.replaceContainers(changes, &sum); err != nil {
			return err
		}
		return t.addContainerSum(&sum)
	})
}

// replaceContainers is like replaceObjects, for containers.
func (t *Tx) replaceContainers(changes []containerChange, sum *containerSum) error {
	for _, c := range changes {
		for _, was := range c.was {
			if err := t.exec("DELETE FROM container WHERE ROWID = ?", was.rowID); err != nil {
				return err
			}
			if sum != nil {
				sum.add(was.containerEntry, -1)
			}
		}
		if sum != nil {
			sum.add(c.now, 1)
		}
	}
	return t.insertRows(containerInsert, len(changes), func(args []any, i int) []any {
		e := changes[i].now
		return append(args, e.name, orNull(e.put), orNull(e.del), orNull(e.objects), orNull(e.bytes), e.deleted, e.policy)
	})
}

// hasNull reports whether a column is NULL before or after the change.
func (c containerChange) hasNull() bool {
	null := func(e *containerEntry) bool {
		return e.put == nil || e.del == nil || e.objects == nil || e.bytes == nil
	}
	return null(c.now) || slices.ContainsFunc(c.was, func(w storedContainer) bool { return null(w.containerEntry) })
}

// containerSum accumulates the changes that the triggers would have made.
type containerSum struct {
	hash     [md5.Size]byte
	all      PolicyStat
	policies []PolicyStat
	text     []byte
}

func (s *containerSum) add(e *containerEntry, sign int64) {
	s.text = append(append(append(s.text[:0], e.name...), '-'), *e.put...)
	s.text = append(append(append(s.text, '-'), *e.del...), '-')
	s.text = strconv.AppendInt(append(strconv.AppendInt(s.text, *e.objects, 10), '-'), *e.bytes, 10)
	for i, b := range md5.Sum(s.text) {
		s.hash[i] ^= b
	}
	i := slices.IndexFunc(s.policies, func(p PolicyStat) bool { return p.Policy == e.policy })
	if i < 0 {
		i = len(s.policies)
		s.policies = append(s.policies, PolicyStat{Policy: e.policy})
	}
	for _, p := range []*PolicyStat{&s.all, &s.policies[i]} {
		if !e.deleted {
			p.ContainerCount += sign
		}
		p.ObjectCount += sign * *e.objects
		p.BytesUsed += sign * *e.bytes
	}
}

func (t *Tx) addContainerSum(sum *containerSum) error {
	const add = ` SET container_count = container_count + ?, object_count = object_count + ?, bytes_used = bytes_used + ?`
	for _, p := range sum.policies {
		if err := t.exec("INSERT OR IGNORE INTO policy_stat (storage_policy_index) VALUES (?)", p.Policy); err != nil {
			return err
		}
		if err := t.exec("UPDATE policy_stat"+add+" WHERE storage_policy_index = ?", p.ContainerCount, p.ObjectCount, p.BytesUsed, p.Policy); err != nil {
			return err
		}
	}
	hash, err := t.addToHash("account_stat", &sum.hash)
	if err != nil {
		return err
	}
	return t.exec("UPDATE account_stat"+add+", hash = ?", sum.all.ContainerCount, sum.all.ObjectCount, sum.all.BytesUsed, hash)
}
