package health

import (
	"bytes"
	"crypto/md5"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"hash/fnv"
	"io/fs"
	"maps"
	"path"
	"slices"
	"time"

	"apus/impl/host"
	"apus/impl/ring"
)

// Task is the kind of check that a daemon performs on partitions.
type Task string

// Tasks.
const (
	Compare Task = "compared" // performed by a replicator
	Audit   Task = "read"     // performed by an auditor
)

// UnixTime is a time in Unix seconds, rounded down. 0 means never.
type UnixTime int64

// UnixTimeOf rounds t down to a second.
func UnixTimeOf(t time.Time) UnixTime { return UnixTime(t.Unix()) }

// Time converts s to a time.Time in UTC.
func (s UnixTime) Time() time.Time { return time.Unix(int64(s), 0).UTC() }

// Entry is the latest finding about one partition on a device.
type Entry struct {
	// At is the time of the check. Later writes are not covered, and need not be, because
	// their writers know where they were stored.
	At UnixTime
	// Fresh means that the partition has not been checked, but did not exist at time At.
	Fresh bool
	// Handoff means that the ring assigned the partition to other devices.
	Handoff bool
	// Gone is when an item was last found to have disappeared; see AuditResult.
	Gone                              UnixTime
	Items, Missing, Outdated, Damaged int64
	// Lacking lists the IDs of the devices that Missing and Outdated refer to. Unknown lists
	// those that did not respond.
	Lacking, Unknown []int
	// Failures explains why devices are in Unknown.
	Failures []Failure
	// Fingerprint identifies the set of devices that were compared; see fingerprint.
	Fingerprint uint32

	partial bool // from a partial audit, and not yet merged into a record
}

// withDamage returns e with the damage that a partial audit found, unless e is more recent.
func (e Entry) withDamage(partial Entry) Entry {
	if e.At <= partial.At {
		e.Damaged = max(e.Damaged, partial.Damaged)
	}
	return e
}

// Record holds one daemon's findings about a device. It is stored on that device, so a new
// disk has none.
type Record struct {
	// Since is when the device was first seen, or seen again after a long absence. Other
	// nodes' earlier findings do not apply to it.
	Since UnixTime
	// ListedAt is when the partitions were last listed. Partitions without an entry did not
	// exist then.
	ListedAt UnixTime
	// SavedAt is the value of ListedAt when the daemon wrote the record. It is set only if the
	// record has been refreshed since; see ReadStatus.
	SavedAt UnixTime
	Entries map[uint32]Entry
	// Quarantined holds the quarantined items, by their name in the quarantine directory.
	Quarantined map[string]QuarantineEntry
	// Risks describes the daemon's settings that weaken strong consistency.
	Risks []string
}

// fingerprint identifies the primaries of a partition. It is never 0 for a partition of the
// ring.
func fingerprint(r *ring.Ring, partition uint32, isEC bool) uint32 {
	if r == nil || int64(partition) >= int64(r.Partitions()) {
		return 0
	}
	sum := uint32(0)
	for at, d := range r.Primaries(partition) {
		sum += identity(d) * weight(at, isEC)
	}
	return max(sum, 1)
}

// weight returns the weight of a primary's position in a fingerprint. Order matters for
// fragments, but not for replicas.
func weight(position int, isEC bool) uint32 {
	if isEC {
		return uint32(2*position + 1)
	}
	return 1
}

// identity hashes a device's ID, name and addresses.
func identity(d *ring.Device) uint32 {
	h := fnv.New32a()
	fmt.Fprintln(h, d.ID, d.Device, d.Addr(), d.ReplicationAddr())
	return h.Sum32()
}

// updatePartitions records which partitions exist now and reports whether that has changed.
func (s *Record) updatePartitions(now UnixTime, present []uint32) (changed bool) {
	there := make(map[uint32]bool, len(present))
	for _, p := range present {
		there[p] = true
		if _, ok := s.Entries[p]; !ok {
			s.Entries[p] = Entry{At: s.ListedAt, Fresh: s.ListedAt > 0}
			changed = true
		}
	}
	for p := range s.Entries {
		if !there[p] {
			delete(s.Entries, p)
			changed = true
		}
	}
	s.ListedAt = now
	return changed
}

// maxAbsence is how long a device may be absent, in seconds, before it is treated as new.
const maxAbsence = 24 * 3600

// A record file holds the hexadecimal MD5 of the rest, a newline, and JSON:
//
//	{"version": 1, "since": 1790000000, "empty": 1790000500, "partitions": [[7, 1790000400, …], …]}
//
// Each partition's row holds its number, At, flags (1 Fresh, 2 Handoff), Items, Missing,
// Outdated, Damaged and Fingerprint, then 2*id for each device in Unknown and 2*id+1 for each
// in Lacking. Gone and Failures are stored by partition under "gone" and "failures".
const (
	recordVersion = 1
	flagFresh     = 1
	flagHandoff   = 2
	fixedColumns  = 8
	maxRecordSize = 256 << 20
)

type recordJSON struct {
	Version     int                        `json:"version"`
	Since       UnixTime                   `json:"since"`
	ListedAt    UnixTime                   `json:"empty"`
	SavedAt     UnixTime                   `json:"kept,omitempty"`
	Partitions  [][]int64                  `json:"partitions"`
	Gone        map[uint32]UnixTime        `json:"gone,omitempty"`
	Quarantined map[string]QuarantineEntry `json:"away,omitempty"`
	Failures    map[uint32][]Failure       `json:"failures,omitempty"`
	Risks       []string                   `json:"risks,omitempty"`
}

var errBadRecord = errors.New("the health record is corrupt or has an unsupported version")

// MarshalJSON implements json.Marshaler.
func (s *Record) MarshalJSON() ([]byte, error) {
	t := recordJSON{
		Version: recordVersion, Since: s.Since, ListedAt: s.ListedAt, SavedAt: s.SavedAt,
		Partitions: make([][]int64, 0, len(s.Entries)), Gone: map[uint32]UnixTime{}, Quarantined: s.Quarantined,
		Failures: failuresOf(s.Entries), Risks: s.Risks,
	}
	for _, p := range slices.Sorted(maps.Keys(s.Entries)) {
		e := s.Entries[p]
		flags := int64(0)
		for bit, set := range map[int64]bool{flagFresh: e.Fresh, flagHandoff: e.Handoff} {
			if set {
				flags |= bit
			}
		}
		row := []int64{int64(p), int64(e.At), flags, e.Items, e.Missing, e.Outdated, e.Damaged, int64(e.Fingerprint)}
		for _, id := range e.Unknown {
			row = append(row, 2*int64(id))
		}
		for _, id := range e.Lacking {
			row = append(row, 2*int64(id)+1)
		}
		t.Partitions = append(t.Partitions, row)
		if e.Gone > 0 {
			t.Gone[p] = e.Gone
		}
	}
	return json.Marshal(t)
}

// UnmarshalJSON implements json.Unmarshaler.
func (s *Record) UnmarshalJSON(text []byte) error {
	var t recordJSON
	if err := json.Unmarshal(text, &t); err != nil {
		return err
	}
	if t.Version != recordVersion {
		return errBadRecord
	}
	*s = Record{Since: t.Since, ListedAt: t.ListedAt, SavedAt: t.SavedAt, Entries: make(map[uint32]Entry, len(t.Partitions)), Quarantined: t.Quarantined, Risks: t.Risks}
	for _, row := range t.Partitions {
		if len(row) < fixedColumns || row[0] < 0 || row[0] > 1<<32-1 || slices.Min(row) < 0 || row[7] > 1<<32-1 {
			return errBadRecord
		}
		e := Entry{
			At: UnixTime(row[1]), Fresh: row[2]&flagFresh != 0, Handoff: row[2]&flagHandoff != 0,
			Items: row[3], Missing: row[4], Outdated: row[5], Damaged: row[6], Fingerprint: uint32(row[7]),
		}
		for _, id := range row[fixedColumns:] {
			if id%2 == 0 {
				e.Unknown = append(e.Unknown, int(id/2))
			} else {
				e.Lacking = append(e.Lacking, int(id/2))
			}
		}
		e.Gone, e.Failures = max(0, t.Gone[uint32(row[0])]), t.Failures[uint32(row[0])]
		s.Entries[uint32(row[0])] = e
	}
	return nil
}

const recordsDir = "whole"

// recordFile returns the path of a record.
func recordFile(device string, kind Kind, policy int, task Task) string {
	return path.Join(device, recordsDir, RingName(kind, policy)+"."+string(task))
}

// readRecord reads a record. Any corruption is an error.
func readRecord(fsys host.FS, name string) (*Record, error) {
	text, err := host.ReadFile(fsys, name, maxRecordSize)
	if err != nil {
		return nil, err
	}
	return parseRecord(text)
}

func parseRecord(text []byte) (*Record, error) {
	sum, rest, ok := bytes.Cut(text, []byte("\n"))
	if want := md5.Sum(rest); !ok || string(sum) != hex.EncodeToString(want[:]) {
		return nil, errBadRecord
	}
	s := &Record{}
	if err := json.Unmarshal(rest, s); err != nil {
		return nil, err
	}
	return s, nil
}

// write replaces the file atomically: a power cut leaves the old or the new one.
func (s *Record) write(fsys host.FS, name string) error {
	text, err := json.Marshal(s)
	if err != nil {
		return err
	}
	tmp := name + ".new"
	f, err := fsys.OpenFile(tmp, host.ReadWrite|host.Create|host.Truncate, 0o644)
	if err != nil {
		return err
	}
	sum := md5.Sum(text)
	_, err = f.Write(append([]byte(hex.EncodeToString(sum[:])+"\n"), text...))
	if err == nil {
		err = f.Sync()
	}
	if err = errors.Join(err, f.Close()); err != nil {
		return errors.Join(err, fsys.Remove(tmp))
	}
	if err := fsys.Rename(tmp, name); err != nil && !errors.Is(err, fs.ErrNotExist) { // during a reload, the other process may have renamed it
		return err
	}
	return fsys.SyncDir(path.Dir(name))
}
