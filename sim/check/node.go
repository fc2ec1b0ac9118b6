package check

import (
	"fmt"
	"slices"

	"apus/sim/model"

	"github.com/anishathalye/porcupine"
)

// ObjectNode checks ("order") one object server, which clients drive directly with timestamps
// of their choice, across kills and power cuts. Every object must be a linearizable, durable
// register in which the newest timestamp wins.
//
//   - PUT returns 412 if it has "If-None-Match: *" and the object exists, else 409 if the
//     data or tombstone is not older, else 422 if its Etag does not match its body, else
//     201. Two identical concurrent PUTs may both return 201.
//   - DELETE returns 204 if there is older data, 404 if there is no data (it then leaves a
//     tombstone if it is newer than the current state), and 409 if the data is not older.
//     With X-If-Delete-At it returns 404 if the name was never written, 409 if the data or
//     tombstone is not older, 412 unless the object expires at that time, else 204.
//   - POST returns 202 if it is newer than the data and the metadata or has a newer content
//     type than the object, 409 otherwise, and 404 if there is no object.
//   - GET returns the value, metadata, content type, expiry time and timestamp of the
//     newest state. All metadata and the expiry time come from the newest POST since the
//     PUT; the content type comes from the newest write that had one.
//
// Acknowledged writes survive every crash. A write with no response or a 5xx may or may not
// have taken effect, and that is final once the server has responded or restarted. Such a
// write may be read before a power cut and be gone after it, because a linked name is visible
// before it is durable. A status that depends on the state is checked only if no other write
// to the object overlaps the request, because the server does not check and act atomically.
// While the clock is ahead by more than reclaim_age, a tombstone may be reclaimed at any
// moment. The kind "torn" reports a body that differs from its value.
func ObjectNode(h *model.NodeHistory, limits Limits) Verdict {
	return checkNode(h, limits, "object-node", objectModel())
}

// ContainerNode is like ObjectNode ("order") for the rows of one container server. Each name
// is three registers (data, content type and modification time), in each of which the newest
// timestamp wins. Every PUT, DELETE or merge of a row is acknowledged, even an older one that
// changes nothing. A listing is checked name by name, not as a snapshot. A listing during
// which the disk failed may be stale: it shows the rows that were readable.
//
// If lax is set, an acknowledged row may be lost in a power cut, as in Python Swift, which
// appends rows to a file without syncing it. Without replicators or a second replica, that
// would lose listing updates.
func ContainerNode(h *model.NodeHistory, lax bool, limits Limits) Verdict {
	return checkNode(h, limits, "container-node", rowModel(lax))
}

// DatabaseNode is like ObjectNode ("order") for entire containers, which stay empty. A
// container exists if its newest PUT is newer than its newest DELETE.
//
//   - PUT returns 201 if it creates the container, 202 if the container exists already, and
//     409 if it stays deleted because the deletion is newer;
//   - DELETE returns 204 if it deletes the container, 404 if the container does not exist,
//     and 409 if it remains;
//   - POST returns 204 if the container exists, and then counts as a PUT, else 404;
//   - HEAD returns 204 with the timestamp of the newest PUT, or 404.
func DatabaseNode(h *model.NodeHistory, limits Limits) Verdict {
	return checkNode(h, limits, "database-node", databaseModel())
}

func checkNode(h *model.NodeHistory, limits Limits, property string, m porcupine.Model) Verdict {
	v := Verdict{Property: property}
	names, by := nodeInputs(h)
	for _, o := range h.Ops {
		if o.Bad != "" {
			v.Violations = append(v.Violations, Violation{Property: property, Kind: "torn", Path: string(o.Name), At: o.End,
				Ops: []int{o.ID}, Text: o.Bad + "; " + o.String()})
		}
	}
	for _, name := range names {
		v.decide(string(name), m, by[name], limits)
	}
	return v
}

// nodeInput is one request or crash, restricted to one name.
type nodeInput struct {
	op        *model.NodeOp  // nil for a crash
	kind      model.NodeKind // nodeCrash for a crash
	write     fact           // the state that the write would store
	status    int
	acked     bool
	contended bool // another write overlaps, so the status is not checked against the state
	powerCut  bool
	ahead     bool          // the clock was ahead, so tombstones may be reclaimed
	row       model.NodeRow // of the name, in a listing
}

const (
	nodeCrash model.NodeKind = "crash"
	nodeAhead model.NodeKind = "clock ahead"
)

func (in nodeInput) String() string {
	switch {
	case in.kind == nodeAhead:
		return string(nodeAhead)
	case in.kind == nodeCrash && in.powerCut:
		return "power cut"
	case in.kind == nodeCrash:
		return "kill"
	case in.kind == model.RowList:
		return fmt.Sprintf("listing %d has %+v", in.status, in.row)
	case in.kind.Reads():
		return fmt.Sprintf("%s %d saw %s post %s type %s until %d at %s", in.kind, in.status, in.op.Seen, in.op.SeenPost,
			in.op.SeenType, in.op.SeenUntil, in.op.SeenStamp)
	}
	text := fmt.Sprintf("%s %s: %d", in.kind, in.write, in.status)
	if in.op.IfDeleteAt != 0 {
		text += fmt.Sprintf(" if until %d", in.op.IfDeleteAt)
	}
	if in.op.IfNone {
		text += " if none"
	}
	if in.op.BadETag {
		text += " bad etag"
	}
	return text
}

// nodeInputs groups the history by name. A listing belongs to every name.
func nodeInputs(h *model.NodeHistory) ([]model.Name, map[model.Name][]porcupine.Operation) {
	writes := map[model.Name][]*model.NodeOp{}
	for _, o := range h.Ops {
		if o.Name != "" && o.Kind != model.NodeHashes {
			writes[o.Name] = append(writes[o.Name], o)
		}
	}
	var names []model.Name
	for name := range writes {
		names = append(names, name)
	}
	slices.Sort(names)
	by := map[model.Name][]porcupine.Operation{}
	for _, name := range names {
		for _, o := range h.Ops {
			if in, ok := nodeInputOf(h, o, name, writes[name]); ok {
				by[name] = append(by[name], porcupine.Operation{ClientId: o.Client, Input: in, Call: int64(o.Start), Return: int64(h.Until(o)), Metadata: o.ID})
			}
		}
		for i, c := range h.Crashes {
			by[name] = append(by[name], porcupine.Operation{
				ClientId: crashClient(h), Input: nodeInput{kind: nodeCrash, powerCut: c.PowerCut},
				Call: int64(c.At), Return: int64(c.At), Metadata: -1 - i,
			})
			if c.Ahead { // the server cleans up while it starts
				by[name] = append(by[name], porcupine.Operation{
					ClientId: crashClient(h) + 1, Input: nodeInput{kind: nodeAhead, ahead: true},
					Call: int64(c.At), Return: int64(c.Back), Metadata: -1 - i,
				})
			}
		}
	}
	return names, by
}

// crashClient returns an unused client number.
func crashClient(h *model.NodeHistory) int {
	n := 0
	for _, o := range h.Ops {
		n = max(n, o.Client+1)
	}
	return n
}

func nodeInputOf(h *model.NodeHistory, o *model.NodeOp, name model.Name, writes []*model.NodeOp) (nodeInput, bool) {
	in := nodeInput{op: o, kind: o.Kind, status: o.Status}
	switch o.Kind {
	case model.RowList:
		for _, r := range o.Rows {
			if r.Name == name {
				in.row = r
			}
		}
		return in, o.Status/100 == 2 && !o.Hindered
	case model.NodeHashes:
		return in, false
	case model.NodeGet, model.DBHead:
		return in, o.Name == name && (o.Status/100 == 2 || o.Status == 404)
	}
	if o.Name != name || o.NoDial || o.Status == 400 {
		return in, false
	}
	in.acked = o.Status != 0 && o.Status < 500 && o.Status != 408 && o.Status != 499
	in.write = factOf(o)
	in.write.volatile = !in.acked
	for _, c := range h.Crashes {
		in.ahead = in.ahead || c.Ahead && c.At <= h.Until(o) && o.Start <= c.Back
	}
	for _, w := range writes {
		in.contended = in.contended || w != o && !w.Kind.Reads() && w.Start <= h.Until(o) && o.Start <= h.Until(w)
	}
	return in, true
}

// factOf returns the state that a write stores if it takes effect.
func factOf(o *model.NodeOp) fact {
	f := fact{value: o.Value, typ: o.Type, deleteAt: o.DeleteAt}
	f.ts, f.typeTS, f.metaTS = o.Stamps()
	switch o.Kind {
	case model.NodePost:
		f.kind = metadata
	case model.NodeDelete, model.RowDelete, model.DBDelete:
		f.kind, f.value = tombstone, 0
	default:
		f.kind = data
		if f.typ == 0 {
			f.typ = f.value
		}
	}
	return f
}

// nodeModel wraps a step over facts for porcupine.
func nodeModel(step func(facts, nodeInput) []facts) porcupine.Model {
	nm := &porcupine.NondeterministicModel{
		Init: func() []any { return []any{facts{}} },
		Step: func(state, input, _ any) []any {
			var out []any
			for _, s := range step(state.(facts), input.(nodeInput)) {
				out = append(out, s)
			}
			return out
		},
		Equal:             func(a, b any) bool { return a.(facts).equal(b.(facts)) },
		DescribeOperation: func(input, _ any) string { return input.(nodeInput).String() },
		DescribeState:     func(state any) string { return state.(facts).String() },
	}
	return nm.ToModel()
}
