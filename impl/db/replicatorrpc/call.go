package replicatorrpc

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"math"
	"strconv"
	"strings"

	"apus/impl/db/broker"
	"apus/impl/swift"
)

// Call is a parsed request: a value of one of the types below.
type Call any

// Sync describes the caller's replica. Timestamps are kept as text, because replicas compare
// them as text.
type Sync struct {
	Point                                    int64
	Hash, ID                                 string
	CreatedAt, PutTimestamp, DeleteTimestamp string
	Metadata                                 broker.Metadata
	// Unreadable holds the metadata if it is not valid JSON, in which case it is ignored.
	Unreadable string
	// Policy is nil for accounts, and for Swift versions without storage policies.
	Policy *SyncPolicy
}

// SyncPolicy holds the fields that decide between two policies of a container.
type SyncPolicy struct {
	StatusChangedAt string
	Count           int64
	Index           int
}

// MergeSyncs carries the caller's incoming sync points.
type MergeSyncs struct{ Points []broker.SyncPoint }

// MergeItems carries rows of the replica Source, which may be empty.
type MergeItems struct {
	Items  []broker.Item
	Source string
}

// CompleteRsync installs the file ID from the device's tmp directory as the database. Name is
// its file name if that is not the default.
type CompleteRsync struct{ ID, Name string }

// RsyncThenMerge is like CompleteRsync for a database that exists: the two are merged.
type RsyncThenMerge struct{ ID string }

// MergeShardRanges carries shard ranges of a container.
type MergeShardRanges struct{ Ranges []broker.ShardRange }

// GetShardRanges requests all shard ranges of a container.
type GetShardRanges struct{}

// Versions requests the versions of the databases with these hashes. An element is "<hash>" for a database in the
// request's partition, and "<partition>/<hash>" for one in another partition of the device.
type Versions struct{ Hashes []string }

// Unknown is an operation of a newer Swift.
type Unknown struct{ Op string }

// Limits on the lists in one call. The limit on rows is broker.MaxItems.
const (
	maxArguments = 32
	maxPoints    = 1 << 16
	maxRanges    = 1 << 17
	maxHashes    = 1 << 20
)

// Parse parses a request body: a JSON list of the operation and its arguments. hash identifies
// the database that the call is for. Errors are of kind Invalid, or TooLarge for an oversized
// list.
func Parse(body []byte, hash string) (Call, error) {
	var list []json.RawMessage
	if bytes.HasPrefix(bytes.TrimLeft(body, " \t\r\n"), []byte("[")) {
		if err := broker.CheckLength(body, maxArguments); err != nil {
			return nil, err
		}
		if err := json.Unmarshal(body, &list); err != nil {
			return nil, invalid("body is not JSON: %w", err)
		}
	} else if !json.Valid(body) {
		return nil, invalid("body is not JSON")
	}
	if len(list) == 0 {
		return nil, invalid("Invalid object type")
	}
	a := arguments{list: list[1:], hash: hash}
	call, err := a.call(list[0])
	if err == nil {
		err = a.err
	}
	if err != nil {
		return nil, err
	}
	return call, nil
}

func invalid(format string, args ...any) error {
	return swift.E("replication.Parse", "", swift.Invalid, fmt.Errorf(format, args...))
}

// arguments reads the arguments by position and keeps the first error.
type arguments struct {
	list []json.RawMessage
	hash string
	op   string
	err  error
}

// call parses the arguments of the operation op. It returns an error only if op is not a string; an invalid argument
// sets a.err.
func (a *arguments) call(op json.RawMessage) (Call, error) {
	if err := json.Unmarshal(op, &a.op); err != nil {
		return nil, invalid("the operation must be text, not %.40q", op)
	}
	switch a.op {
	case "sync":
		return a.sync(), nil
	case "merge_syncs":
		return MergeSyncs{a.points(0)}, nil
	case "merge_items":
		var c MergeItems
		a.decodeList(0, broker.MaxItems, &c.Items)
		c.Source = a.text(1)
		return c, nil
	case "complete_rsync":
		c := CompleteRsync{ID: a.fileName(0)}
		if len(a.list) > 1 {
			c.Name = a.dbName(1)
		}
		return c, nil
	case "rsync_then_merge":
		return RsyncThenMerge{a.fileName(0)}, nil
	case "merge_shard_ranges":
		return MergeShardRanges{a.shardRanges(0)}, nil
	case "get_shard_ranges":
		return GetShardRanges{}, nil
	case "get_rows":
		return a.getRows(), nil
	case "versions":
		return Versions{a.hashes(0)}, nil
	}
	return Unknown{a.op}, nil
}

// sync parses the arguments of "sync", whose order the package comment shows. The metadata is a string that contains
// JSON.
func (a *arguments) sync() Sync {
	s := Sync{
		Point: a.number(0), Hash: a.text(1), ID: a.text(2),
		CreatedAt: a.text(3), PutTimestamp: a.text(4), DeleteTimestamp: a.text(5),
	}
	for _, ts := range []string{s.CreatedAt, s.PutTimestamp, s.DeleteTimestamp} {
		if _, err := swift.ParseTimestamp(ts); err != nil && a.err == nil {
			a.err = invalid("sync: %q is not a timestamp", ts)
		}
	}
	if text := a.text(6); text != "" {
		if err := json.Unmarshal([]byte(text), &s.Metadata); err != nil {
			s.Metadata, s.Unreadable = nil, text
		}
	}
	if len(a.list) > 9 {
		s.Policy = &SyncPolicy{StatusChangedAt: a.text(7), Count: a.number(8), Index: int(a.number(9))}
	}
	return s
}

// fail records that argument i is not what want describes, unless an error has been recorded before.
func (a *arguments) fail(i int, want string) {
	if a.err == nil {
		got := "nothing"
		if i < len(a.list) {
			got = strconv.Quote(string(a.list[i][:min(40, len(a.list[i]))]))
		}
		a.err = invalid("%s: argument %d must be %s, not %s", a.op, i+1, want, got)
	}
}

// decodeList decodes argument i, a list of at most limit elements, into v. A null leaves v
// unchanged.
func (a *arguments) decodeList(i, limit int, v any) {
	if i >= len(a.list) {
		a.fail(i, "a list")
	} else if err := broker.CheckLength(a.list[i], limit); err != nil {
		a.err = cmp.Or(a.err, err)
	} else if err := json.Unmarshal(a.list[i], v); err != nil && a.err == nil {
		a.err = invalid("%s: argument %d: %w", a.op, i+1, err)
	}
}

// text returns argument i as a string. It accepts numbers too, since a migration may have
// turned a timestamp column into one. A null is the empty string.
func (a *arguments) text(i int) string {
	if i >= len(a.list) {
		a.fail(i, "text")
		return ""
	}
	raw := a.list[i]
	var s string
	switch {
	case string(raw) == "null":
	case raw[0] == '"':
		_ = json.Unmarshal(raw, &s) // it was valid as part of the list
	case raw[0] == '-' || raw[0] >= '0' && raw[0] <= '9':
		s = string(raw)
	default:
		a.fail(i, "text")
	}
	return s
}

// number returns argument i as an integer. It may be written as text or with a zero fraction.
// A null is 0.
func (a *arguments) number(i int) int64 {
	text := a.text(i)
	if text == "" {
		return 0
	}
	if n, err := strconv.ParseInt(text, 10, 64); err == nil {
		return n
	}
	f, err := strconv.ParseFloat(text, 64)
	if err != nil || f != math.Trunc(f) || math.Abs(f) > 1<<53 {
		a.fail(i, "a whole number")
		return 0
	}
	return int64(f)
}

func (a *arguments) points(i int) []broker.SyncPoint {
	var points []broker.SyncPoint
	a.decodeList(i, maxPoints, &points)
	return points
}

// hashes returns argument i as a list of database hashes. Each has 32 hexadecimal digits, and may follow
// "<partition>/".
func (a *arguments) hashes(i int) []string {
	var hashes []string
	a.decodeList(i, maxHashes, &hashes)
	for _, h := range hashes {
		if partition, hash, ok := strings.Cut(h, "/"); ok {
			if _, err := strconv.ParseUint(partition, 10, 32); err == nil {
				h = hash
			}
		}
		if len(h) != 32 || strings.Trim(h, "0123456789abcdef") != "" {
			a.fail(i, "a list of hashes")
		}
	}
	return hashes
}

// fileName returns argument i as a name in the device's tmp directory. It comes from the
// network and must not escape that directory.
func (a *arguments) fileName(i int) string {
	name := a.text(i)
	if !isFileName(name) {
		a.fail(i, "the name of a file")
	}
	return name
}

func isFileName(name string) bool {
	return name != "" && name != "." && name != ".." && !strings.ContainsAny(name, "/\x00")
}

// dbName returns argument i as the name of a file of the call's database: "<hash>.db" or, for a file that sharding has
// created, "<hash>_<epoch>.db", where the epoch is a timestamp.
func (a *arguments) dbName(i int) string {
	name := a.fileName(i)
	base, isDB := strings.CutSuffix(name, ".db")
	epoch, hasHash := strings.CutPrefix(base, a.hash)
	if !isDB || !hasHash || epoch != "" && epoch[0] != '_' || strings.Trim(epoch, "_.0123456789") != "" {
		a.fail(i, "the name of a file of this database")
	}
	return name
}

func (a *arguments) shardRanges(i int) []broker.ShardRange {
	if i >= len(a.list) {
		a.fail(i, "a list")
		return nil
	}
	ranges, err := ParseShardRanges(a.list[i])
	if err != nil && a.err == nil {
		a.err = err
	}
	return ranges
}
