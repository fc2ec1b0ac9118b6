package manageshardranges

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"

	"apus/impl/db/broker"
	"apus/impl/host"
	"apus/impl/swift"
)

// record is a shard range in an input file. The text of each value is decoded as it is needed,
// because Swift accepts numbers as strings and timestamps as numbers.
type record struct {
	values map[string]json.RawMessage
	err    error // the first invalid value
}

// maxInputSize allows about a million shard ranges.
const maxInputSize = 1 << 30

// storedKeys are required of a range that is given as show prints it.
var storedKeys = []string{"name", "timestamp", "bytes_used", "meta_timestamp", "deleted", "state", "state_timestamp"}

// load reads a JSON list of shard ranges from a file, or from the standard input if file is "-".
// Each must have bounds, an object count and the keys given.
func (t *tool) load(file string, keys []string, decode func(*record) broker.ShardRange) ([]broker.ShardRange, error) {
	var text []byte
	var err error
	if file == "-" {
		text, err = io.ReadAll(t.in)
	} else {
		text, err = t.readInput(file)
	}
	if err != nil {
		t.statusf("Failed to open file %s: %v", file, err)
		return nil, errInvalid
	}
	ranges, err := parseRanges(text, append([]string{"lower", "upper", "object_count"}, keys...), decode)
	if err != nil {
		t.statusf("Failed to load valid shard range data: %v", err)
		return nil, errInvalid
	}
	return ranges, nil
}

// readInput returns the content of the command's one input file, which only the first call reads.
func (t *tool) readInput(file string) ([]byte, error) {
	if t.input == nil {
		text, err := host.ReadText(t.host.FS, t.std.Abs(file), maxInputSize)
		t.input = func() ([]byte, error) { return text, err }
	}
	return t.input()
}

func parseRanges(text []byte, keys []string, decode func(*record) broker.ShardRange) (ranges []broker.ShardRange, err error) {
	var list []map[string]json.RawMessage
	if err := json.Unmarshal(text, &list); err != nil || list == nil {
		if syntax, ok := errors.AsType[*json.SyntaxError](err); ok {
			return nil, fmt.Errorf("invalid JSON at byte %d: %w", syntax.Offset, err)
		}
		return nil, errors.New("the data must be a JSON list of objects")
	}
	for i, values := range list {
		for _, key := range keys {
			if values[key] == nil {
				return nil, fmt.Errorf("item %d has no %q", i, key)
			}
		}
		c := &record{values: values}
		if ranges = append(ranges, decode(c)); c.err != nil {
			return nil, fmt.Errorf("item %d: %w", i, c.err)
		}
	}
	return ranges, nil
}

// stored decodes a range that has a name and a timestamp.
func (c *record) stored() broker.ShardRange {
	name := c.text("name")
	account, container, _ := strings.Cut(name, "/")
	c.require(account != "" && container != "" && !strings.Contains(container, "/"), "name", "<account>/<container>")
	c.require(c.text("timestamp") != "", "timestamp", "a timestamp")
	return c.named(name, c.timestamp("timestamp", ""))
}

// named decodes a range except for its name and timestamp.
func (c *record) named(name, timestamp string) broker.ShardRange {
	r := broker.ShardRange{
		Name: name, Timestamp: timestamp, Lower: c.bound("lower"), Upper: c.bound("upper"),
		ObjectCount: c.number("object_count", 0), BytesUsed: c.number("bytes_used", 0), Tombstones: c.number("tombstones", -1),
		MetaTimestamp: c.timestamp("meta_timestamp", timestamp), StateTimestamp: c.timestamp("state_timestamp", timestamp),
		Deleted: c.flag("deleted"), Reported: c.flag("reported"), State: c.state(),
	}
	if epoch := c.timestamp("epoch", ""); epoch != "" {
		r.Epoch = &epoch
	}
	c.require(r.Upper == "" || r.Lower <= r.Upper, "upper", "empty or at least the lower bound")
	return r
}

func (c *record) require(ok bool, key, want string) {
	if !ok && c.err == nil {
		c.err = fmt.Errorf("%q is %s, but must be %s", key, c.values[key], want)
	}
}

// text returns a string, the text of another value, or "" if the value is null or missing.
func (c *record) text(key string) (s string) {
	if json.Unmarshal(c.values[key], &s) != nil {
		return string(c.values[key])
	}
	return s
}

func (c *record) bound(key string) (s string) {
	c.require(json.Unmarshal(c.values[key], &s) == nil, key, "a string")
	return s
}

// number returns an integer of at least least, which is also the default.
func (c *record) number(key string, least int64) int64 {
	if c.values[key] == nil {
		return least
	}
	n, err := strconv.ParseInt(c.text(key), 10, 64)
	c.require(err == nil && n >= least, key, fmt.Sprint("an integer of at least ", least))
	return n
}

func (c *record) flag(key string) int {
	set, err := strconv.ParseBool(cmp.Or(c.text(key), "0"))
	if c.require(err == nil, key, "0 or 1"); set {
		return 1
	}
	return 0
}

func (c *record) timestamp(key, def string) string {
	if c.text(key) == "" {
		return def
	}
	at, err := swift.ParseTimestamp(c.text(key))
	c.require(err == nil, key, "a timestamp")
	return at.Normal()
}

func (c *record) state() int {
	text := strings.ToLower(cmp.Or(c.text("state"), "found"))
	for state := broker.ShardFound; state <= broker.ShardShrunk; state += 10 {
		if text == broker.ShardStateName(state) || text == strconv.Itoa(state) {
			return state
		}
	}
	c.require(false, "state", "the name or number of a state")
	return 0
}
