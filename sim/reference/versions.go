package reference

import (
	"net/http"
	"slices"

	"github.com/anishathalye/porcupine"
)

// This file is the sequential specification of a versioned key for [Registers]. It has no views and no
// partial writes: an operation takes effect at one instant, or never.

// history is a state of a versioned key.
type history struct {
	versions []stored // newest first
	current  int      // the step of the current version, or 0
}

// stored is a version. Its attributes are unknown where they depend on more than its key.
type stored struct {
	step                     int
	id, etag, metadata, tags string
	marker, completed        bool
}

// noTags differs from unknown.
const noTags = "none"

// keyOp is the input of an operation on a versioned key.
type keyOp struct {
	*Record
	// modes holds the values of Settings.Versioning that the bucket may have had during the request.
	modes []string
}

var versionsModel = (&porcupine.NondeterministicModel{
	Init: func() []any { return []any{history{}} },
	Step: func(state, input, _ any) (next []any) {
		for _, h := range state.(history).after(input.(keyOp)) {
			next = append(next, h)
		}
		return next
	},
	Equal: func(a, b any) bool {
		return a.(history).current == b.(history).current && slices.Equal(a.(history).versions, b.(history).versions)
	},
}).ToModel()

// observes reports whether a request tells anything about the versions of its key, or may have changed them.
func observes(r *Record) bool {
	got := r.Result
	switch r.Kind {
	case Get, Head, GetTags:
		return r.SentID == "" && (got.OK() || got.Status == http.StatusNotFound && r.User == Owner && !(r.Swift && r.VersionID == Null))
	case Put, Copy, Complete, Delete, Restore, Post, PutTags:
		deletes := r.Swift && r.Kind == Delete && got.Status == http.StatusNotFound
		if deletes && r.conditional() { // it has left no tombstone
			return false
		}
		return r.Effect != Discarded && !r.Corrupt && (got.OK() || got.Indefinite() || deletes)
	}
	return false
}

// modesDuring returns the values that a setting can have had during a request, given all its changes.
func modesDuring(r *Record, changes []*Record) (modes []string) {
	definite := func(c *Record) bool { return c.Result.OK() && c.End.Before(r.Start) }
	if !slices.ContainsFunc(changes, definite) {
		modes = append(modes, "")
	}
	for _, c := range changes {
		replaced := func(o *Record) bool { return definite(o) && c.Result.OK() && c.End.Before(o.Start) }
		mode := c.To.Versioning
		if c.Kind == CreateBucket && c.To.Lock || c.Setting == LockSetting {
			mode = Enabled
		}
		if (c.Start.Before(r.End) || r.Result.Indefinite()) && !slices.ContainsFunc(changes, replaced) && !slices.Contains(modes, mode) {
			modes = append(modes, mode)
		}
	}
	return modes
}

// after returns the states in which an operation can leave the key. There are none if it cannot happen now.
func (h history) after(op keyOp) (next []history) {
	if op.Result.Indefinite() || op.Kind == Complete || op.Kind == Delete && op.conditional() { // a repeated completion does nothing
		next = append(next, h)
	}
	for _, i := range h.selected(op) {
		var v stored
		if i >= 0 {
			v = h.versions[i]
		}
		exists := i >= 0 && !v.marker
		switch {
		case op.Kind.Reads():
			if exists == op.Result.OK() && (!exists || v.explains(op.Record)) {
				next = append(next, h)
			}
		case op.Kind == Delete && op.VersionID == Null && !op.Swift && i < 0:
			if next = append(next, h.uncovered()); op.User == Guest { // its rights, which only the model knows, may not cover versions
				next = append(next, h)
			}
		case op.Kind == Delete && op.VersionID != "":
			next = append(next, h.remove(i, op.Swift))
		case op.Kind == Restore || op.Kind.Updates():
			if exists {
				next = append(next, h.change(i, op)...)
			}
		case op.IfNoneMatch == "*" && exists, op.IfMatch != "" && (!exists || op.IfMatch != "*" && !same(v.etag, op.IfMatch)):
		default:
			for _, mode := range op.modes {
				if op.Kind == Delete && op.Swift && mode == Suspended {
					next = append(next, h.unlinked()...)
					continue
				}
				next = append(next, h.write(op, mode)...)
			}
		}
	}
	return next
}

// selected returns the indexes that the version of an operation can have. -1 stands for none.
func (h history) selected(op keyOp) (indexes []int) {
	if op.VersionID == "" || op.Kind == Copy {
		return []int{slices.IndexFunc(h.versions, func(v stored) bool { return v.step == h.current })}
	}
	if i := slices.IndexFunc(h.versions, func(v stored) bool { return v.id == op.VersionID }); i >= 0 && op.SentID == "" {
		return []int{i}
	}
	for i, v := range h.versions { // no response has named its ID
		if v.id == unknown && op.VersionID != Null && (op.Version == 0 || v.step == op.Version || v.completed) || op.SentID != "" && v.id == Null {
			indexes = append(indexes, i)
		}
	}
	return append(indexes, -1)
}

func same(want, got string) bool { return want == unknown || got == unknown || want == got }

// explains reports whether a successful read can have returned the version.
func (v stored) explains(r *Record) bool {
	got := r.Result.Fields
	if r.Kind == GetTags {
		return same(v.tags, got[Value]) && (got[Value] != "" || same(v.tags, noTags))
	}
	return same(v.metadata, got[Metadata]) && (r.Part > 0 || same(v.etag, got[ETag])) && (r.Swift || same(v.id, got[VersionID]))
}

// write stores an object or a delete marker in a bucket whose versioning has a mode.
func (h history) write(op keyOp, mode string) (next []history) {
	v := stored{step: op.Step, id: Null, marker: op.Kind == Delete, completed: op.Kind == Complete}
	if id := op.Result.Fields[VersionID]; mode == Enabled && id != Null {
		v.id = id
	} else if mode == Enabled || id != "" && id != Null {
		return nil
	}
	if op.Kind == Put {
		v.etag, v.metadata, v.tags = Generate(op.Step, op.Size).MD5, stepText(op.Step), tagsOf(op)
	}
	for _, before := range h.archived(op.Swift && mode == Enabled) {
		versions := slices.DeleteFunc(slices.Clone(before.versions), func(o stored) bool { return o.id == Null && v.id == Null })
		if v.marker && mode == "" {
			next = append(next, history{versions: versions})
		} else {
			next = append(next, history{slices.Insert(versions, 0, v), v.step})
		}
	}
	return next
}

// archived returns the key before a write. One through the Swift API gives a plain object an ID.
func (h history) archived(swiftAPI bool) []history {
	i := slices.IndexFunc(h.versions, func(v stored) bool { return v.step == h.current && v.id == Null && !v.marker })
	if !swiftAPI || i < 0 {
		return []history{h}
	}
	named := history{slices.Clone(h.versions), h.current}
	named.versions[i].id = unknown
	return []history{h, named}
}

// unlinked returns the key after a DELETE through the Swift API with versioning suspended. It leaves no marker, and deletes a
// current null version unless that is in the versions container.
func (h history) unlinked() []history {
	isPlain := func(v stored) bool { return v.step == h.current && v.id == Null && !v.marker }
	return []history{{versions: h.versions}, {versions: slices.DeleteFunc(slices.Clone(h.versions), isPlain)}}
}

func tagsOf(op keyOp) string {
	if op.Tagged {
		return stepText(op.Step)
	}
	return noTags
}

// remove deletes the i-th version, if there is one. A marker hides the older versions even if the Swift API has left none current.
func (h history) remove(i int, swiftAPI bool) history {
	if i < 0 {
		return h
	}
	next := history{slices.Delete(slices.Clone(h.versions), i, i+1), h.current}
	if newestMarker := i == 0 && h.versions[0].marker; h.versions[i].step == h.current || h.current == 0 && newestMarker {
		if next.current = 0; !swiftAPI && len(next.versions) > 0 {
			next.current = next.versions[0].step
		}
	}
	return next
}

// uncovered returns the key after S3 has deleted a null version that it does not have. The tombstone that the Swift API leaves
// in place of a link counts as a null marker.
func (h history) uncovered() history {
	if h.current == 0 && len(h.versions) > 0 {
		h.current = h.versions[0].step
	}
	return h
}

// change restores the i-th version, or changes its metadata or tags.
func (h history) change(i int, op keyOp) (next []history) {
	for _, before := range h.archived(op.Kind == Restore) {
		after := history{slices.Clone(before.versions), before.current}
		switch v := &after.versions[i]; op.Kind {
		case Restore:
			if after.current = v.step; slices.Contains(op.modes, Suspended) { // the link replaces a plain object
				next = append(next, history{h.unlinked()[1].versions, v.step})
			}
		case Post:
			v.metadata = stepText(op.Step)
		default:
			v.tags = tagsOf(op)
		}
		next = append(next, after)
	}
	return next
}
