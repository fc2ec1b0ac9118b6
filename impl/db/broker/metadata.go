package broker

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"strings"
	"unicode/utf8"

	"github.com/ncruces/go-sqlite3"

	"apus/impl/assert"
	"apus/impl/swift"
)

// Metadata is the headers stored with a database. An empty value is a header
// that was removed; it stays so that the removal wins over older values of
// other replicas.
type Metadata map[string]MetaValue

// MetaValue is a metadata value and its timestamp. It is stored as a JSON list of the two.
type MetaValue struct {
	Value     string
	Timestamp string // internal form; compared as text, as upstream does
}

// MarshalJSON writes [value, timestamp].
func (v MetaValue) MarshalJSON() ([]byte, error) {
	return json.Marshal([2]string{v.Value, v.Timestamp})
}

// UnmarshalJSON reads [value, timestamp].
func (v *MetaValue) UnmarshalJSON(b []byte) error {
	var pair [2]string
	err := json.Unmarshal(b, &pair)
	v.Value, v.Timestamp = pair[0], pair[1]
	return err
}

// Set adds a value set at t.
func (m Metadata) Set(key, value string, t swift.Timestamp) {
	m[key] = MetaValue{value, t.Internal()}
}

// merge applies the updates that are newer, and reports whether there were any.
func (m Metadata) merge(updates Metadata) bool {
	changed := false
	for k, v := range updates {
		if old, ok := m[k]; !ok || v.Timestamp > old.Timestamp {
			m[k], changed = v, true
		}
	}
	return changed
}

// check enforces the API's limits on user metadata.
func (m Metadata) check(prefix string, limits swift.Limits) error {
	count, size := 0, 0
	for k, v := range m {
		if !utf8.ValidString(k) || !utf8.ValidString(v.Value) {
			return swift.E("broker.UpdateMetadata", "", swift.Invalid, fmt.Errorf("Metadata must be valid UTF-8"))
		}
		if name, ok := strings.CutPrefix(strings.ToLower(k), prefix); ok && v.Value != "" {
			count++
			size += len(name) + len(v.Value)
		}
	}
	if count > limits.MaxMetaCount {
		return swift.E("broker.UpdateMetadata", "", swift.Invalid, fmt.Errorf("Too many metadata items; max %d", limits.MaxMetaCount))
	}
	if size > limits.MaxMetaOverallSize {
		return swift.E("broker.UpdateMetadata", "", swift.Invalid, fmt.Errorf("Total metadata too large; max %d", limits.MaxMetaOverallSize))
	}
	return nil
}

// parsedMetadata caches the last metadata column that was read. Most requests read it several times.
type parsedMetadata struct {
	text   []byte
	values Metadata
}

// metadata reads the metadata column.
func (t *Tx) metadata() (Metadata, error) {
	m := Metadata{}
	var text []byte
	found, err := t.row("SELECT metadata FROM "+t.f.kind.statTable, nil, func(s *sqlite3.Stmt) { text = s.ColumnBlob(0, nil) })
	switch {
	case err != nil:
		return nil, err
	case !found:
		return nil, errMissingRow
	case len(text) == 0:
		return m, nil
	case bytes.Equal(text, t.f.parsed.text):
		return maps.Clone(t.f.parsed.values), nil
	}
	if err := json.Unmarshal(text, &m); err != nil {
		return nil, fmt.Errorf("metadata column: %w", err)
	}
	t.f.parsed = parsedMetadata{text, maps.Clone(m)}
	return m, nil
}

// updateMetadata merges updates into the column.
func (t *Tx) updateMetadata(updates Metadata, limits swift.Limits) error {
	return t.MergeMetadata(updates, &limits)
}

// MergeMetadata merges updates into the stored metadata. It checks the result against limits
// unless that is nil.
func (t *Tx) MergeMetadata(updates Metadata, limits *swift.Limits) error {
	if len(updates) == 0 {
		return nil
	}
	m, err := t.metadata()
	if err != nil {
		return err
	}
	changed := m.merge(updates)
	if err := assert.Check(m.covers(updates), "merged metadata is at least as new as each update, removals included"); err != nil || !changed {
		return err
	}
	if assert.Thorough() {
		stored, err := t.metadata()
		if err != nil {
			return err
		}
		assert.That(m.covers(stored), "stored metadata never gets older", m, stored)
	}
	if limits != nil {
		if err := m.check("x-"+t.f.kind.name+"-meta-", *limits); err != nil {
			return err
		}
	}
	return t.writeMetadata(m)
}

func (t *Tx) writeMetadata(m Metadata) error {
	text, err := json.Marshal(m)
	if err != nil {
		return err
	}
	return t.exec("UPDATE "+t.f.kind.statTable+" SET metadata = ?", string(text))
}

// markDeleted clears the metadata except for the lower-case keys in keep, and advances the
// delete timestamp.
func (t *Tx) markDeleted(at swift.Timestamp, keep map[string]bool) error {
	m, err := t.metadata()
	if err != nil {
		return err
	}
	cleared := maps.Clone(m)
	maps.DeleteFunc(cleared, func(k string, _ MetaValue) bool { return keep[strings.ToLower(k)] })
	for k := range cleared {
		cleared.Set(k, "", at)
	}
	if m.merge(cleared) {
		if err := t.writeMetadata(m); err != nil {
			return err
		}
	}
	for k, v := range m {
		assert.That(v.Value == "" || v.Timestamp >= at.Internal() || keep[strings.ToLower(k)], "a deletion leaves no older metadata", k)
	}
	return t.exec("UPDATE "+t.f.kind.statTable+` SET delete_timestamp = ?1, status = 'DELETED', status_changed_at = ?1
		WHERE delete_timestamp < ?1`, at)
}

func (t *Tx) setPutTimestamp(at swift.Timestamp) error {
	return t.exec("UPDATE "+t.f.kind.statTable+" SET put_timestamp = ?1 WHERE put_timestamp < ?1", at)
}
