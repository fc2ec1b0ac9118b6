package spec

import (
	"cmp"
	"slices"
)

// Exception is a way in which a store may fall short of the contract.
type Exception string

// The exceptions. docs/known-issues.md describes each under "With the defaults".
const (
	// ListingsByKey lets a listing show each key as of a different moment during the request.
	ListingsByKey Exception = "listings-by-key"
	// ListingsApart lets a write reach the object and each kind of listing at different moments. An indefinite write may
	// reach only some of them. A listing may lose a null version before it gains the one that replaces it.
	// After an indefinite deletion of a version, a listing may still show that version, and call an older one the latest.
	// A listing that overlaps several writes may show each version as of a different moment.
	ListingsApart Exception = "listings-apart"
	// VersioningApart lets each write use either versioning state while the state changes.
	// After an indefinite change, either state may apply for the rest of the history.
	VersioningApart Exception = "versioning-apart"
	// UploadsApart lets a completion check the parts, close the upload and store the object at different moments. An indefinite
	// one may do only some of that. The parts of a completed upload may still be listed.
	UploadsApart Exception = "uploads-apart"
)

// Exceptions returns all exceptions, which are those that apus needs in a strong policy.
func Exceptions() []Exception {
	return []Exception{ListingsByKey, ListingsApart, VersioningApart, UploadsApart}
}

// searchesOf returns the searches of some keys. settings holds the requests for the bucket's versioning that concern them.
func searchesOf(name string, steps, settings []step, o Options) []*Search {
	if o.allows(VersioningApart) {
		for i := range steps {
			if steps[i].MayHaveWritten() {
				steps[i].modes = modesDuring(steps[i].Op, o.Versioning, settings)
			}
		}
		settings = nil
	}
	if o.allows(UploadsApart) {
		steps = withoutClosingUploads(steps)
	}
	search := func(name string, steps []step) *Search {
		return &Search{Name: name, steps: slices.Concat(settings, steps), initial: o.Versioning}
	}
	if !o.allows(ListingsApart) {
		return []*Search{search(name, steps)}
	}
	// A search ends at its first anomaly. The objects have one of their own, so that a wrong listing hides no stale read.
	objects := slices.DeleteFunc(slices.Clone(steps), func(s step) bool { return s.Request.Kind.Lists() })
	searches := []*Search{search(name, objects), search(name+" with its listings at rest", withoutBusyListings(steps))}
	for _, kind := range []Kind{List, ListVersions, ListUploads} {
		if slices.ContainsFunc(steps, func(s step) bool { return s.Request.Kind == kind }) {
			searches = append(searches, search(name+" in "+string(kind), asListed(steps, kind)))
		}
	}
	return searches
}

// withoutBusyListings omits the listings during which a write that can change them may have been in progress. The others must
// agree with the objects.
func withoutBusyListings(steps []step) []step {
	writes := slices.DeleteFunc(slices.Clone(steps), func(s step) bool { return !s.MayHaveWritten() })
	return slices.DeleteFunc(slices.Clone(steps), func(s step) bool {
		changing := writesThatChange[s.Request.Kind]
		disturbs := func(w step) bool { return slices.Contains(changing, w.Request.Kind) && overlaps(w.Op, s.Op) }
		return changing != nil && slices.ContainsFunc(writes, disturbs)
	})
}

// writesThatChange holds the kinds of write that can change each kind of listing.
var writesThatChange = map[Kind][]Kind{
	List:         {Put, Delete, Complete},
	ListVersions: {Put, Delete, Complete},
	ListUploads:  {CreateUpload, Complete, Abort},
}

// asListed returns the listings of one kind, and the writes as that kind of listing learns of them. Conditions and locks
// have been decided on the object by then.
func asListed(steps []step, kind Kind) (listed []step) {
	for _, s := range steps {
		r := &s.Request
		if r.Kind == kind {
			if kind == ListVersions {
				s.blurVersions(steps)
			}
			listed = append(listed, s)
		}
		if !s.MayHaveWritten() {
			continue
		}
		switch {
		case kind == ListUploads && r.Kind == Complete:
			s.mayStayOpen = false
			*r, s.Response = Request{Kind: Abort, Key: r.Key, UploadID: r.UploadID}, Response{Outcome: s.Response.Outcome}
		case kind == ListUploads && (r.Kind == CreateUpload || r.Kind == Abort):
		case kind == ListUploads:
			continue
		case r.Kind == Put, r.Kind == CreateUpload, r.Kind == Complete:
			*r = Request{Kind: r.Kind, Key: r.Key, ETag: r.ETag, UploadID: r.UploadID}
		case r.Kind == Delete:
			s.optional = s.optional || r.Conditional() && s.Response.VersionID == Null // it may have found nothing to delete
			*r = Request{Kind: Delete, Key: r.Key, VersionID: r.VersionID}
		default:
			continue
		}
		listed = append(listed, s)
		if kind == ListVersions && s.mayReplaceNull() {
			s.Request, s.optional = Request{Kind: Delete, Key: r.Key, VersionID: Null}, true
			listed = append(listed, s)
		}
	}
	return listed
}

// blurVersions keeps a listing of versions from being checked for what it may have learned at different moments.
func (s *step) blurVersions(all []step) {
	var changing []Entry // the versions that acknowledged writes have created or deleted during the listing
	for _, w := range all {
		isWrite := slices.Contains(writesThatChange[ListVersions], w.Request.Kind) && w.Response.Outcome == OK
		if isWrite && overlaps(w.Op, s.Op) {
			changing = append(changing, Entry{Key: w.Request.Key, VersionID: cmp.Or(w.Request.VersionID, w.Response.VersionID)})
		}
	}
	if len(changing) == 1 { // the search can place the listing before or after that write
		changing = nil
	}
	if changing == nil && !slices.ContainsFunc(all, s.showsHalfDeleted) {
		return
	}
	s.blur = func(entries []Entry) (kept []Entry) {
		for _, e := range entries {
			if !slices.Contains(changing, Entry{Key: e.Key, VersionID: e.VersionID}) {
				e.Latest = false
				kept = append(kept, e)
			}
		}
		return kept
	}
	s.Response.Entries = s.blur(s.Response.Entries)
}

// showsHalfDeleted reports whether a write is an indefinite deletion of a version that the listing shows as noncurrent.
// The listing may have learned that an older version is the latest now, but not that this one is gone.
func (s step) showsHalfDeleted(write step) bool {
	r := write.Request
	if r.Kind != Delete || r.VersionID == "" || write.Response.Outcome != Indefinite || !overlaps(write.Op, s.Op) {
		return false
	}
	isNoncurrent := func(e Entry) bool { return e.Key == r.Key && e.VersionID == r.VersionID && !e.Latest }
	return slices.ContainsFunc(s.Response.Entries, isNoncurrent)
}

// mayReplaceNull reports whether a write may have stored a null version while versioning was suspended.
func (s step) mayReplaceNull() bool {
	mayBeNull := s.Response.VersionID == Null || s.Response.Outcome == Indefinite
	mayBeSuspended := s.modes == nil || slices.Contains(s.modes, Suspended)
	return s.Request.namesVersion() && mayBeNull && mayBeSuspended
}

// withoutClosingUploads omits what requests have done or seen of an upload while it was being completed.
// The successful completions remain, and must still store one object.
func withoutClosingUploads(steps []step) (kept []step) {
	completions := map[string][]step{} // by upload
	for _, s := range steps {
		if s.Request.Kind == Complete { // one that is refused in the end has been running too
			completions[s.Request.UploadID] = append(completions[s.Request.UploadID], s)
		}
	}
	duringCompletion := func(s step) bool {
		return slices.ContainsFunc(completions[s.Request.UploadID], func(c step) bool {
			return c.index != s.index && overlaps(c.Op, s.Op)
		})
	}
	afterCompletion := func(s step) bool {
		return slices.ContainsFunc(completions[s.Request.UploadID], func(c step) bool {
			return c.MayHaveWritten() && precedes(c.Op, s.Op)
		})
	}
	hasUnknownParts := map[string]bool{}
	for _, s := range steps {
		choosesParts := s.Request.Kind == UploadPart || s.Request.Kind == Complete && s.MayHaveWritten()
		if choosesParts && duringCompletion(s) {
			hasUnknownParts[s.Request.UploadID] = true
		}
	}
	for _, s := range steps {
		kind, unknownParts := s.Request.Kind, hasUnknownParts[s.Request.UploadID]
		if duringCompletion(s) && (kind == ListParts || kind == UploadPart || s.Response.Outcome == Refused) {
			continue
		}
		if kind == ListParts && (unknownParts || afterCompletion(s)) {
			continue
		}
		if s.Response.Refusal == InvalidPart && unknownParts {
			continue
		}
		if kind == Abort && duringCompletion(s) { // it may have found the upload closed
			s.optional = true
		}
		s.mayStayOpen = kind == Complete && s.Response.Outcome == Indefinite
		if unknownParts {
			s.Request.Parts = nil
		}
		kept = append(kept, s)
	}
	return kept
}

// modesDuring returns the versioning states that a bucket may have had during an operation.
func modesDuring(op Op, initial Versioning, settings []step) (modes []Versioning) {
	changes, mayBeInitial := changesDuring(op, settings)
	if mayBeInitial {
		modes = append(modes, initial)
	}
	for _, s := range changes {
		if !slices.Contains(modes, s.Request.Versioning) {
			modes = append(modes, s.Request.Versioning)
		}
	}
	return modes
}
