package decision

import (
	"maps"
	"net/http"
	"slices"
	"strings"
	"time"

	"apus/impl/swift"
)

// memoryKey is a key whose writes are ordered by timestamp, as on object servers. The Digest of an object is its content.
type memoryKey struct {
	objects map[swift.Timestamp]Object // by Effect.Target
	listed  map[swift.Timestamp]bool
	now     time.Time
}

var self swift.Timestamp // the Effect.Target of the key itself

func newKey() *memoryKey {
	return &memoryKey{map[swift.Timestamp]Object{}, map[swift.Timestamp]bool{}, time.Unix(1_800_000_000, 0)}
}

func (k *memoryKey) Current() Object { return k.objects[self] }

func (k *memoryKey) Version(id swift.Timestamp) Object {
	o := k.objects[id]
	o.ID = id
	return o
}

// ids returns the IDs of the listed versions, newest first.
func (k *memoryKey) ids() []swift.Timestamp {
	ids := slices.SortedFunc(maps.Keys(k.listed), func(a, b swift.Timestamp) int { return b.Compare(a) })
	return slices.DeleteFunc(ids, func(id swift.Timestamp) bool { return !k.objects[id].Exists })
}

func (k *memoryKey) Newest(except swift.Timestamp) Object {
	for _, id := range k.ids() {
		if id != except {
			return k.Version(id)
		}
	}
	return Object{}
}

func (k *memoryKey) Nulls() []swift.Timestamp {
	return slices.DeleteFunc(k.ids(), func(id swift.Timestamp) bool { return !k.objects[id].Null })
}

// store writes an object or a tombstone, unless the name has a later one.
func (k *memoryKey) store(target, at swift.Timestamp, o Object) {
	if old := k.objects[target]; at.After(old.Written) {
		if o.Written, o.Modified, o.Floor, o.ETag = at, at, at, o.Digest; !o.Linked {
			o.ID = at.VersionID()
		}
		k.objects[target] = o
	}
}

func (k *memoryKey) apply(e Effect) {
	source, cur := k.objects[e.Source], k.Current()
	switch e.Action {
	case Copy:
		if !source.Exists {
			return
		}
		k.store(e.Target, e.At, source)
	case Archive:
		if !cur.plain() || cur.Written.After(e.Source) {
			return
		}
		cur.Null = e.Null
		k.store(e.Target, e.At, cur)
	case Mark:
		k.store(e.Target, e.At, Object{Exists: true, Marker: true, Null: e.Null, Digest: "-"})
	case Link:
		k.store(self, e.At, Object{Exists: true, Linked: true, ID: e.Source, Digest: source.Digest})
	case Erase, Discard:
		k.store(e.Target, e.At, Object{})
	case Post:
		if o := k.objects[e.Target]; o.Exists && e.At.After(o.Modified) {
			o.Modified, o.Floor, o.Metadata = e.At, e.At, http.Header(e.Header)
			k.objects[e.Target] = o
		}
	}
	if e.Target != self && e.Action != Discard && e.Action != Verify {
		k.listed[e.Target] = true
	}
}

// stage returns the Put of an upload that has stored its version.
func (k *memoryKey) stage(content string, op Op) Op {
	ticks := max(swift.TimestampOf(k.now).Ticks(), k.Current().Floor.Ticks()+1)
	for !CanStage(swift.NewTimestamp(ticks, 0)) || !k.objects[swift.NewTimestamp(ticks, 0)].Written.IsZero() {
		ticks++
	}
	id := swift.NewTimestamp(ticks, 0)
	k.store(id, id, Object{Exists: true, Digest: content})
	op.Kind, op.Staged = Put, k.Version(id)
	return op
}

// do decides an operation and applies its effects.
func (k *memoryKey) do(op Op) Outcome {
	out := Decide(k, op, k.now)
	for _, e := range out.Effects {
		k.apply(e)
	}
	return out
}

// play runs S3 requests: "=x" stores the plain object x, "on" and "off" enable and suspend versioning, "-" is a DELETE,
// and any other word the content of a PUT. It returns the IDs by step.
func (k *memoryKey) play(steps string) map[string]swift.Timestamp {
	op, ids := Op{S3: true}, map[string]swift.Timestamp{}
	for step := range strings.FieldsSeq(steps) {
		switch content, plain := strings.CutPrefix(step, "="); {
		case plain:
			k.store(self, swift.TimestampOf(k.now), Object{Exists: true, Digest: content})
		case step == "on", step == "off":
			op.Suspended = step == "off"
		case step == "-":
			ids[step] = k.do(Op{Kind: Delete, S3: true, Suspended: op.Suspended}).ID
		default:
			ids[step] = k.do(k.stage(step, op)).ID
		}
		k.now = k.now.Add(time.Second)
	}
	return ids
}

// String returns the current content, a colon, and the versions from the newest. The null version ends in "*".
func (k *memoryKey) String() string {
	words := []string{"-:"}
	if cur := k.Current(); cur.plain() {
		words = []string{cur.Digest + ":", cur.Digest + "*"}
	} else if cur.Exists {
		words[0] = k.objects[cur.ID].Digest + ":"
	}
	for _, id := range k.ids() {
		words = append(words, k.objects[id].Digest+map[bool]string{true: "*"}[k.objects[id].Null])
	}
	return strings.Join(words, " ")
}
