package decision

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"net/http"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"apus/impl/lib/quorum"
	"apus/impl/swift"
	"apus/impl/swift/objectlock"
)

func TestDecide(t *testing.T) {
	old := swift.TimestampOf(newKey().now.Add(-time.Hour))
	for name, test := range map[string]struct {
		history, version string // version is the step whose ID the operation selects
		op               Op     // a Put stores "new"
		verdict          Verdict
		want             string // empty if nothing changes
	}{
		"S3 archives the null version":      {"=a", "", Op{S3: true}, Done, "new: new a*"},
		"Swift archives it with an ID":      {"=a", "", Op{}, Done, "new: new a"},
		"suspended PUT replaces null":       {"=a b", "", Op{S3: true, Suspended: true}, Done, "new: new* b"},
		"suspended Swift PUT":               {"a off b", "", Op{Suspended: true}, Done, "new: new* a"},
		"If-None-Match fails":               {"a", "", Op{If: Condition{NoneMatch: "*"}}, ConditionFailed, ""},
		"If-None-Match after a marker":      {"a -", "", Op{If: Condition{NoneMatch: "*"}}, Done, "new: new - a"},
		"If-Match holds":                    {"a", "", Op{If: Condition{Match: `"x","a"`}}, Done, "new: new a"},
		"If-Match fails on an old version":  {"a b", "", Op{If: Condition{Match: "a"}}, ConditionFailed, ""},
		"If-Match without an object":        {"a -", "", Op{If: Condition{Match: "a"}}, NotFound, ""},
		"container sync adds an old one":    {"a", "", Op{Timestamp: old}, Outdated, "a: a new"},
		"a completion that is too old":      {"a", "", Op{Timestamp: old, Ordered: true}, Superseded, ""},
		"an import adds an old version":     {"a", "", Op{Timestamp: old, Imported: true}, Done, "a: a new"},
		"an import adds an old marker":      {"a", "", Op{Kind: Delete, S3: true, Timestamp: old, Imported: true}, Done, "a: a -"},
		"an import needs versioning":        {"a", "", Op{Timestamp: old, Imported: true, Suspended: true}, Taken, ""},
		"marker":                            {"=a", "", Op{Kind: Delete, S3: true}, Done, "-: - a*"},
		"second marker":                     {"a -", "", Op{Kind: Delete, S3: true}, Absent, "-: - - a"},
		"null marker":                       {"=a b", "", Op{Kind: Delete, S3: true, Suspended: true}, Done, "-: -* b"},
		"suspended Swift DELETE":            {"a off b", "", Op{Kind: Delete, Suspended: true}, Done, "-: a"},
		"S3 removes the current version":    {"a b", "b", Op{Kind: Remove, S3: true}, Done, "a: a"},
		"Swift removes the current version": {"a b", "b", Op{Kind: Remove}, Done, "-: a"},
		"removing uncovers a marker":        {"a - b", "b", Op{Kind: Remove, S3: true}, Done, "-: - a"},
		"removing the marker":               {"a -", "-", Op{Kind: Remove, S3: true}, Done, "a: a"},
		"removing an old version":           {"a b", "a", Op{Kind: Remove, S3: true, If: Condition{Noncurrent: true}}, Done, "b: b"},
		"lifecycle spares the current one":  {"a b", "b", Op{Kind: Remove, S3: true, If: Condition{Noncurrent: true}}, ConditionFailed, ""},
		"a writer removes a plain object":   {"a off b", "", Op{Kind: Remove, S3: true, Null: true, OnlyPlain: true}, Done, "a: a"},
		"but not an archived one":           {"=a b", "", Op{Kind: Remove, S3: true, Null: true, OnlyPlain: true}, Forbidden, ""},
		"restore":                           {"a b", "a", Op{Kind: Restore}, Done, "a: b a"},
		"restore of a marker":               {"a - b", "-", Op{Kind: Restore}, IsMarker, ""},
		"update without an object":          {"a -", "", Op{Kind: Update}, NotFound, ""},
		"abandon spares the current one":    {"a", "a", Op{Kind: Abandon}, Done, ""},
	} {
		t.Run(name, func(t *testing.T) {
			k := newKey()
			test.op.Version = k.play(test.history)[test.version]
			if test.want == "" {
				test.want = k.String()
			}
			if test.op.Kind == Put {
				test.op = k.stage("new", test.op)
			}
			if out := k.do(test.op); out.Verdict != test.verdict || k.String() != test.want {
				t.Errorf("verdict %d and %q, want %d and %q", out.Verdict, k, test.verdict, test.want)
			}
		})
	}
}

func TestLockedVersionIsNotDestroyed(t *testing.T) {
	for _, op := range []Op{
		{Kind: Remove, S3: true, Null: true}, {Kind: Rewrite, Null: true}, {Kind: Delete, S3: true, Suspended: true}, {S3: true, Suspended: true},
	} {
		for _, history := range []string{"=a", "=a b"} {
			k := newKey()
			k.play(history)
			hold := http.Header{objectlock.HoldHeader: {"ON"}}
			k.apply(Effect{Action: Post, Target: append(k.Nulls(), self)[0], At: swift.TimestampOf(k.now), Header: Header(hold)})
			if op.Kind == Put {
				op = k.stage("new", op)
			}
			if out := Decide(k, op, k.now); out.Verdict != Locked || out.Effects != nil {
				t.Errorf("operation %d after %q: %+v", op.Kind, history, out)
			}
		}
	}
}

func TestUnseenStagedVersionIsDiscarded(t *testing.T) {
	k := newKey()
	op := Op{Kind: Abandon, Version: swift.TimestampOf(k.now.Add(-time.Hour))}
	if first, second := k.do(op), k.do(op); len(first.Effects) != 1 || len(second.Effects) != 0 {
		t.Errorf("the effects are %v and then %v", first.Effects, second.Effects)
	}
}

func TestClockFarBehindIsRefused(t *testing.T) {
	k := newKey()
	k.play("a")
	if out := Decide(k, Op{Kind: Delete}, k.now.Add(-2*quorum.MaxLead)); out.Verdict != ClockBehind {
		t.Errorf("%+v", out)
	}
}

// history is Amazon's description of a versioned key: a list of versions, of which the first is current.
type history []version

type version struct {
	content string
	id      swift.Timestamp
	null    bool
}

func (h history) with(v version) history {
	return slices.Insert(slices.DeleteFunc(h, func(old version) bool { return old.null && v.null }), 0, v)
}

func (h history) String() string {
	words := []string{append(h[:len(h):len(h)], version{content: "-"})[0].content + ":"}
	for _, v := range h {
		words = append(words, v.content+map[bool]string{true: "*"}[v.null])
	}
	return strings.Join(words, " ")
}

// The writes behave as Amazon describes, although uploads overlap other writes and changes of the setting, clocks
// differ or stand still, and slow proxies apply the effects of earlier writes again.
func TestRandomWritesFollowTheModel(t *testing.T) {
	for seed := range uint64(2000) {
		r, k := rand.New(rand.NewPCG(seed, 0)), newKey()
		k.play("=plain")
		model, suspended, began := history{{content: "plain", null: true}}, false, k.now
		var uploads []Op
		var applied []Effect
		for step := range 40 {
			k.now = began.Add(time.Duration(step*int(seed%3))*time.Millisecond - time.Duration(r.IntN(3))*time.Millisecond)
			var out Outcome
			switch choice := r.IntN(10); {
			case choice < 3:
				uploads = append(uploads, k.stage(fmt.Sprint("v", step), Op{S3: true, Suspended: suspended}))
			case choice < 6 && len(uploads) > 0:
				i := r.IntN(len(uploads))
				op := uploads[i]
				op.Suspended, uploads = suspended, slices.Delete(uploads, i, i+1)
				out = k.do(op)
				model = model.with(version{op.Staged.Digest, out.ID, suspended})
			case choice == 6:
				out = k.do(Op{Kind: Delete, S3: true, Suspended: suspended})
				model = model.with(version{"-", out.ID, suspended})
			case choice == 7:
				suspended = !suspended
			case len(model) > 0:
				i := r.IntN(min(len(model), 3))
				op := Op{Kind: Remove, S3: true, Null: model[i].null}
				if !op.Null {
					op.Version = model[i].id
				}
				out, model = k.do(op), slices.Delete(model, i, i+1)
			}
			if applied = append(applied, out.Effects...); len(applied) > 0 {
				k.apply(applied[r.IntN(len(applied))])
			}
			if k.String() != model.String() {
				t.Fatalf("seed %d, step %d: the key is %q, want %q; the outcome was %+v", seed, step, k, model, out)
			}
		}
	}
}

// Imported versions arrive in any order, between deletions of versions, and are listed by their IDs.
func TestImportedVersionsTakeTheirPlaces(t *testing.T) {
	for seed := range uint64(500) {
		r, k := rand.New(rand.NewPCG(seed, 0)), newKey()
		var model history
		var applied []Effect
		used := map[swift.Timestamp]bool{}
		for step := range 20 {
			k.now = k.now.Add(time.Millisecond)
			v := version{content: fmt.Sprint("v", step), id: swift.NewTimestamp(1e14+r.Int64N(30), 0)}
			op := Op{Kind: Delete, S3: true, Imported: true, Timestamp: v.id}
			switch choice := r.IntN(4); {
			case choice == 0 && len(model) > 0:
				i := r.IntN(min(len(model), 2))
				op = Op{Kind: Remove, S3: true, Version: model[i].id}
				model = slices.Delete(model, i, i+1)
			case choice == 1:
				v.content = "-"
			default:
				op = k.stage(v.content, op)
			}
			out := k.do(op)
			if op.Imported && (out.Verdict == Taken) != used[v.id] {
				t.Fatalf("seed %d, step %d: verdict %d", seed, step, out.Verdict)
			} else if op.Imported && !used[v.id] {
				model, used[v.id] = append(model, v), true
				slices.SortFunc(model, func(a, b version) int { return b.id.Compare(a.id) })
			}
			if applied = append(applied, out.Effects...); len(applied) > 0 {
				k.apply(applied[r.IntN(len(applied))])
			}
			if k.String() != model.String() {
				t.Fatalf("seed %d, step %d: the key is %q, want %q; the outcome was %+v", seed, step, k, model, out)
			}
		}
	}
}

// This is format version 13. Metadata need not be valid UTF-8.
func TestStoredEffect(t *testing.T) {
	const stored = `{"action":"link","source":"0000000001.00002","at":"0000000001.00002_0000000000000001","header":"X-Object-Meta-A=%FF+b"}`
	id := swift.NewTimestamp(100_002, 0)
	want := Effect{Action: Link, Source: id, At: id.Link(), Header: Header{"X-Object-Meta-A": {"\xff b"}}}
	var got Effect
	if err := json.Unmarshal([]byte(stored), &got); err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("decoded %+v, %v", got, err)
	}
	if text, err := json.Marshal(want); err != nil || string(text) != stored {
		t.Errorf("encoded %s, %v", text, err)
	}
}
