package engine

import (
	"encoding/hex"
	"fmt"
	"math"
	"math/bits"
	"strconv"
	"sync"
	"time"
)

// tracer keeps a running 128-bit hash of the events of a run, and its text log. The two lanes
// use unrelated multipliers. The hash must detect any difference between two runs; it need not
// resist an attacker.
//
// Writing the text allocates nothing beyond what hashing does. Memory addresses determine the
// order of maps with pointer keys, so extra allocations would make a run with an event log
// differ from one without.
type tracer struct {
	mu struct {
		sync.Mutex
		a, b   uint64
		events int64
		text   []byte // grows within its capacity, never beyond
		all    bool   // the text has every event, not just notes and milestones
	}
}

// maxText is how much of one argument is kept.
const maxText = 16 << 10

func (t *tracer) init(seed uint64) {
	t.mu.a = mix(seed + 0x9e3779b97f4a7c15)
	t.mu.b = mix(seed ^ 0xc2b2ae3d27d4eb4f)
}

// logTo writes all later notes to buf, and all events too if all is set.
func (t *tracer) logTo(buf []byte, all bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.mu.text, t.mu.all = buf[:0], all
}

func (t *tracer) logsAll() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.mu.all
}

func (t *tracer) count() int64 {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.mu.events
}

func (t *tracer) sum() string {
	t.mu.Lock()
	defer t.mu.Unlock()
	return fmt.Sprintf("%016x%016x", mix(t.mu.a), mix(t.mu.b))
}

// event records an event at a time since the start of the run. A milestone is always written
// to the text log.
func (t *tracer) event(at time.Duration, milestone bool, kind string, args []any) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.mu.events++
	t.foldLocked(uint64(at))
	t.foldStringLocked(kind)
	keep := (t.mu.all || milestone) && t.beginLocked(at-Lead, kind, len(args))
	for _, arg := range args {
		arg = plain(arg)
		t.foldArgLocked(arg)
		if keep {
			t.writeArgLocked(arg)
		}
	}
	if keep {
		t.mu.text = append(t.mu.text, '\n')
	}
}

// note writes a line to the text log without recording an event.
func (t *tracer) note(at time.Duration, kind string, args []any) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if !t.beginLocked(at-Lead, kind, len(args)) {
		return
	}
	for _, arg := range args {
		t.writeArgLocked(plain(arg))
	}
	t.mu.text = append(t.mu.text, '\n')
}

// plain converts an argument that cannot be hashed by value to its text.
func plain(arg any) any {
	switch v := arg.(type) {
	case nil, string, []byte, int, int64, uint64, bool, time.Duration, float64, time.Time:
		return arg
	case error:
		return v.Error()
	default:
		return fmt.Sprint(v)
	}
}

func (t *tracer) foldLocked(x uint64) {
	hi, lo := bits.Mul64(t.mu.a^x, 0x9fb21c651e98df25)
	t.mu.a = hi ^ lo ^ x
	t.mu.b = bits.RotateLeft64(t.mu.b, 29)*0xd6e8feb86659fd93 + x ^ t.mu.a
}

func (t *tracer) foldStringLocked(s string) {
	t.foldLocked(uint64(len(s)))
	for len(s) >= 8 {
		t.foldLocked(uint64(s[0]) | uint64(s[1])<<8 | uint64(s[2])<<16 | uint64(s[3])<<24 |
			uint64(s[4])<<32 | uint64(s[5])<<40 | uint64(s[6])<<48 | uint64(s[7])<<56)
		s = s[8:]
	}
	var last uint64
	for i := range len(s) {
		last |= uint64(s[i]) << (8 * i)
	}
	t.foldLocked(last)
}

func (t *tracer) foldArgLocked(arg any) {
	switch v := arg.(type) {
	case string:
		t.foldStringLocked(v)
	case []byte:
		t.foldStringLocked(string(v))
	case int:
		t.foldLocked(uint64(v))
	case int64:
		t.foldLocked(uint64(v))
	case uint64:
		t.foldLocked(v)
	case bool:
		if v {
			t.foldLocked(1)
		} else {
			t.foldLocked(2)
		}
	case time.Duration:
		t.foldLocked(uint64(v))
	case float64:
		t.foldLocked(math.Float64bits(v))
	case time.Time:
		t.foldLocked(uint64(v.UnixNano()))
	case nil:
		t.foldLocked(3)
	}
}

// beginLocked writes the prefix of a line, if the entire line is sure to fit.
func (t *tracer) beginLocked(at time.Duration, kind string, args int) bool {
	if len(t.mu.text)+len(kind)+64+args*(4*maxText+8) > cap(t.mu.text) {
		return false
	}
	t.mu.text = appendSeconds(t.mu.text, at)
	t.mu.text = append(t.mu.text, ' ')
	t.mu.text = append(t.mu.text, kind...)
	return true
}

// appendSeconds writes a time with all of its nine decimals.
func appendSeconds(text []byte, at time.Duration) []byte {
	if at < 0 {
		text, at = append(text, '-'), -at
	}
	text = strconv.AppendInt(text, int64(at/time.Second), 10)
	text = append(text, '.')
	for rest, unit := at%time.Second, time.Second/10; unit > 0; unit /= 10 {
		text = append(text, '0'+byte(rest/unit%10))
	}
	return text
}

func (t *tracer) writeArgLocked(arg any) {
	text := append(t.mu.text, ' ')
	switch v := arg.(type) {
	case string:
		text = appendQuote(text, v[:min(len(v), maxText)])
	case []byte:
		text = hex.AppendEncode(text, v[:min(len(v), maxText)])
	case int:
		text = strconv.AppendInt(text, int64(v), 10)
	case int64:
		text = strconv.AppendInt(text, v, 10)
	case uint64:
		text = strconv.AppendUint(text, v, 10)
	case bool:
		text = strconv.AppendBool(text, v)
	case time.Duration:
		text = append(strconv.AppendInt(text, int64(v), 10), "ns"...)
	case float64:
		text = strconv.AppendFloat(text, v, 'g', -1, 64)
	case time.Time:
		text = v.AppendFormat(text, time.RFC3339Nano)
	case nil:
		text = append(text, "nil"...)
	}
	t.mu.text = text
}

// appendQuote is [strconv.AppendQuote], but several times as fast for log lines.
func appendQuote(text []byte, s string) []byte {
	quoted, from := append(text, '"'), 0
	for i := range len(s) {
		switch c := s[i]; {
		case c == '"' || c == '\\':
			quoted, from = append(append(quoted, s[from:i]...), '\\'), i
		case c == '\n':
			quoted, from = append(append(quoted, s[from:i]...), `\n`...), i+1
		case c < ' ' || c > '~':
			return strconv.AppendQuote(text, s)
		}
	}
	return append(append(quoted, s[from:]...), '"')
}
