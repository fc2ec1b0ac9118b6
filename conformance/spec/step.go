package spec

import (
	"cmp"
	"slices"
	"time"
)

// step is an operation as one search sees it. An exception may have changed its request and its response.
type step struct {
	Op
	index int // in the history
	// optional permits the operation to have no effect.
	optional bool
	// blur, if not nil, removes from the entries of a listing what is not checked. It has been applied to the response.
	blur func([]Entry) []Entry
	// mayStayOpen permits a completion to store its object, and leave the upload open.
	mayStayOpen bool
	// modes, if not nil, holds the versioning states that the operation may find, in place of the bucket's.
	modes []Versioning
	// learned holds the IDs in its request and its response that an indefinite write may have created.
	learned []Entry
}

// next returns the states in which the step can leave a bucket. There are none if it cannot happen in that state.
func (s *step) next(before bucket) (states []bucket) {
	if s.optional {
		states = append(states, before)
	}
	for _, r := range s.results(before) {
		if s.blur != nil {
			r.response.Entries = s.blur(r.response.Entries)
		}
		if s.Response.Outcome == Indefinite && r.response.Outcome == OK || matches(r.response, s.Response) {
			states = append(states, r.after)
			if k := r.after.keys[s.Request.Key]; s.mayStayOpen {
				k.uploads = before.keys[s.Request.Key].uploads
				states = append(states, r.after.with(s.Request.Key, k))
			}
		}
	}
	return states
}

// results returns every way in which a bucket may serve the step's request, whatever its response was.
func (s *step) results(before bucket) (all []result) {
	modes := s.modes
	if modes == nil {
		modes = []Versioning{before.versioning}
	}
	for _, b := range s.named(before) {
		for _, mode := range modes {
			b.versioning = mode
			all = append(all, b.serve(s.Request, cmp.Or(s.Response.UploadID, s.Response.VersionID))...)
		}
	}
	if s.modes != nil {
		for i := range all {
			all[i].after.versioning = before.versioning
		}
	}
	return all
}

// named returns the states that a bucket can be in once its unnamed versions and uploads have got the IDs
// that the step has learned.
func (s *step) named(b bucket) []bucket {
	if s.Request.Kind.Lists() { // it shows all that are unnamed, in their order
		for _, e := range s.learned {
			if candidates := b.naming(e); candidates != nil {
				b = candidates[0]
			}
		}
		return []bucket{b}
	}
	states := []bucket{b}
	for _, e := range s.learned { // there is at most one
		states = append(states, b.naming(e)...)
	}
	return states
}

// naming returns each state in which one unnamed version or upload has got the ID of an entry, newest first.
func (b bucket) naming(e Entry) (states []bucket) {
	k := b.keys[e.Key]
	if e.UploadID != "" {
		known, _ := k.upload(e.UploadID)
		if i, _ := k.upload(unnamed); known < 0 && i >= 0 { // unnamed uploads are all alike
			return []bucket{b.with(e.Key, k.withUpload(i, upload{id: e.UploadID}))}
		}
		return nil
	}
	if k.find(e.VersionID) >= 0 {
		return nil
	}
	for i, v := range k.versions {
		if v.id == unnamed && v.etag == e.ETag {
			v.id = e.VersionID
			states = append(states, b.with(e.Key, k.withVersion(i, v)))
		}
	}
	return states
}

// matches reports whether a client that got a response may have been served as a rule has it.
func matches(want, got Response) bool {
	type scalars struct {
		outcome            Outcome
		refusal            Refusal
		etag, tags, upload string
		lock               Lock
		versioning         Versioning
	}
	of := func(r Response) scalars {
		return scalars{r.Outcome, r.Refusal, r.ETag, r.Tags, r.UploadID, r.Lock, r.Versioning}
	}
	if of(want) != of(got) {
		return false
	}
	// Only responses about a stored or a returned object must name its version.
	if (want.VersionID != "" || want.ETag != "") && want.VersionID != got.VersionID {
		return false
	}
	return slices.Equal(want.Parts, got.Parts) && slices.Equal(comparableOrder(want.Entries), comparableOrder(got.Entries))
}

// comparableOrder removes the differences in order that S3's clients cannot rely on. They get versions and delete markers
// as two lists, and the uploads of a key in the order of the server's clock.
func comparableOrder(entries []Entry) []Entry {
	rank := map[bool]int{false: 0, true: 1}
	return slices.SortedStableFunc(slices.Values(entries), func(a, b Entry) int {
		return cmp.Or(cmp.Compare(a.Key, b.Key), cmp.Compare(rank[a.Marker], rank[b.Marker]), cmp.Compare(a.UploadID, b.UploadID))
	})
}

// shown returns the existing versions and uploads whose IDs a response may have returned.
func (op Op) shown() []Entry {
	r, got := op.Request, op.Response
	if got.ETag != "" || r.mayRepeat() {
		return []Entry{{Key: r.Key, ETag: cmp.Or(got.ETag, r.ETag), VersionID: got.VersionID}}
	}
	return got.Entries
}

// mayRepeat reports whether a write may respond with the version that an earlier write has created.
func (r Request) mayRepeat() bool { return r.Kind == Complete || r.Kind == Delete && r.VersionID == "" }

// markLearnedIDs sets the field learned of the steps.
// A client can name only what some response has shown, which also tells the ETag.
func markLearnedIDs(steps []step) {
	type id struct{ key, version, upload string }
	returned, learned := map[id]bool{}, map[id]Entry{}
	firstDoubt := map[string]time.Duration{} // by key, the earliest call of an indefinite deletion
	for _, s := range steps {
		if at, ok := firstDoubt[s.Request.Key]; s.Request.Kind == Delete && s.Response.Outcome == Indefinite && (!ok || s.Call < at) {
			firstDoubt[s.Request.Key] = s.Call
		}
	}
	for _, s := range steps {
		at, inDoubt := firstDoubt[s.Request.Key]
		mayBeUnnamed := s.Request.Kind == Complete || s.Request.Kind == Delete && inDoubt && at <= s.Return
		if s.MayHaveWritten() && s.Request.VersionID == "" && !mayBeUnnamed {
			returned[id{s.Request.Key, s.Response.VersionID, s.Response.UploadID}] = true
		}
	}
	for i, s := range steps {
		for _, e := range s.shown() {
			if name := (id{e.Key, e.VersionID, e.UploadID}); !returned[name] && cmp.Or(e.UploadID, e.VersionID, Null) != Null {
				learned[name], steps[i].learned = e, append(steps[i].learned, e)
			}
		}
	}
	for i, s := range steps {
		if e, ok := learned[id{s.Request.Key, s.Request.VersionID, s.Request.UploadID}]; ok && s.learned == nil {
			steps[i].learned = []Entry{e}
		}
	}
}
