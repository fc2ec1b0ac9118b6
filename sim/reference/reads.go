package reference

import (
	"cmp"
	"net/http"
	"slices"
	"strings"
	"time"
)

// lookUp returns the version that a read of a key finds, or false and the response.
func (x *execution) lookUp(l level, name, id string) (Version, Result, bool) {
	v, ok := x.version(l, name, id)
	if (!ok || v.Marker && id == "") && l == anyReplica && !x.followsStaleLinks(name) {
		// The proxy asks every replica before it responds with 404.
		v, ok = x.version(newest, name, id)
	}
	switch {
	case !ok && id == "" && x.followsStaleLinks(name), !ok, v.Marker && (id == "" || x.Swift), x.expired(v) && !x.expiryChanged(name, v):
		return v, notFound(), false
	case v.Marker:
		return v, status(http.StatusMethodNotAllowed), false
	case (x.followsStaleLinks(name) || l != majority && x.expiredOnReplica(name, v)) && x.maybe():
		return v, notFound(), false
	}
	return v, Result{}, true
}

// expiryChanged reports whether a replica that missed an overwrite has had the expiry time of its old
// object changed by a later POST.
func (x *execution) expiryChanged(name string, v Version) bool {
	posts := x.posts[name]
	return x.stale && len(posts) > 0 && slices.Max(posts) > v.Step && x.state().Keys[name].Current != v.Step && x.maybe()
}

// expiredOnReplica reports whether a replica may have missed the POST that has saved a version from expiring.
// As in Swift, its 404 then outranks the other replicas.
func (x *execution) expiredOnReplica(name string, v Version) bool {
	if !x.stale || x.Strong || len(x.posts[name]) == 0 {
		return false
	}
	return slices.ContainsFunc(x.sightings(anyReplica, projection{scope{key: name}, true, ""}), func(b *Bucket) bool {
		old, _ := b.Keys[name].Object()
		return old.Step == v.Step && old.Expires != 0 && old.Expires <= instant(x.End)+1
	})
}

// followsStaleLinks reports whether a read can follow a link to a version that has been deleted.
// The S3 API then looks for the next version, but without a record the Swift API returns 404.
func (x *execution) followsStaleLinks(key string) bool {
	hasLinks := x.state().Versioning != "" && !x.serialized()
	return x.Swift && hasLinks && x.inFluxAt(key)
}

// object is the data that a read of a version returns.
type object struct {
	Version
	// broken reports that a segment is missing or was replaced, so that the read may fail.
	broken bool
	// headless reports that the first segment is missing, which the status must show.
	headless bool
}

// gotData reports whether the request has received or copied any of the data that it asks for.
func (x *execution) gotData() bool {
	r := x.Result
	whole := x.Kind == Get && x.Range == nil && !r.Truncated
	return r.OK() && (whole || x.Kind == Copy || x.Kind == UploadPart || r.Body != nil && *r.Body != "")
}

// authorizesAllSegments reports whether the request is a download of a whole object in the S3 API, which a denied segment refuses at once.
func (x *execution) authorizesAllSegments() bool {
	whole := x.Range == nil && x.Part == 0 && x.IfMatch+x.IfNoneMatch == ""
	return !x.Swift && x.Kind == Get && whole
}

func (x *execution) isRefusedInS3() bool { return !x.Swift && x.Result.Status == http.StatusForbidden }

// resolve follows symlinks and the manifests of large objects. It returns false and the response
// if that does not lead to known data.
func (x *execution) resolve(s Settings, l level, v Version) (object, Result, bool) {
	denied := v.Layout > Multipart && s.Policy.Deny && x.User != Owner && !x.maybe() // any Deny closes the Swift API, through which links lead
	reaches := func(key string) bool {
		return key != Vault && x.followsLink(s, v) && !denied || x.User == Owner
	}
	if v.Layout > Multipart && x.User == TempURL {
		return object{}, unspecified(), false
	}
	switch v.Layout {
	case Symlink:
		if !reaches(v.Source) {
			return object{}, forbidden(), false
		}
		target, refusal, ok := x.lookUp(l, v.Source, "")
		if ok && x.isPrivate(target) {
			return object{}, forbidden(), false
		}
		if ok && target.Layout > Multipart || ok && v.SourceETag != "" && target.Layout != Plain {
			return object{}, unspecified(), false
		}
		if ok && v.SourceETag != "" && v.SourceETag != target.ETag {
			return object{}, x.refusedEarly(conflict()), false
		}
		return object{Version: target}, refusal, ok
	case Static:
		o := object{Version: v}
		for i, seg := range v.Segments {
			if !reaches(seg.Key) && (x.gotData() || x.authorizesAllSegments()) {
				return o, forbidden(), false
			}
			now, _, ok := x.lookUp(anyReplica, seg.Key, "")
			closed := !reaches(seg.Key) || ok && x.isPrivate(now)
			if closed && x.isRefusedInS3() {
				return o, forbidden(), false
			}
			o.headless = o.headless || i == 0 && !ok
			o.broken = o.broken || !ok || now.ETag != seg.ETag || now.Layout != Plain || closed
		}
		return o, Result{}, true
	case Dynamic:
		if !reaches("") || !s.aclAllows(x.User, listBucket) {
			return object{}, forbidden(), false
		}
		data, known := x.concatenate(v.Source)
		v.Data = data
		return object{Version: v}, unspecified(), known
	}
	// A replica that has missed the deletion of a multipart object has a manifest without parts. The S3 API then asks
	// a majority, unless it has begun to respond because a replica still has the first part.
	begun := x.Result.OK() && x.Result.Truncated && x.Result.Body != nil && *x.Result.Body != ""
	_, exists := x.state().Keys[cmp.Or(x.Source, x.Key)].find(func(o Version) bool { return o.Step == v.Step })
	lacksParts := (x.Swift || begun) && x.stale && !exists
	freesParts := func(o *Record) bool { return o.Kind == DeleteBucket || !x.Strong && x.deletes(o) }
	losesParts := begun && x.overlaps(freesParts) // in the middle of the download
	return object{Version: v, broken: v.Layout == Multipart && (lacksParts || losesParts)}, unspecified(), v.Layout != Opaque
}

// concatenate returns the content of a dynamic large object, if the model knows it.
func (x *execution) concatenate(prefix string) (Content, bool) {
	var pieces []piece
	for _, name := range x.keys {
		if v, ok := x.state().Keys[name].Object(); ok && strings.HasPrefix(name, prefix) {
			if v.Layout != Plain || v.Expires != 0 || x.isPrivate(v) {
				return Content{}, false
			}
			pieces = append(pieces, piece{Content: v.Data})
		}
	}
	return joinPieces(pieces...), !x.inFlux()
}

// etag returns the ETag of a version in the request's API, or "" if it is unspecified.
func (x *execution) etag(v Version) string {
	if x.Swift && v.Layout != Plain {
		return ""
	}
	return v.ETag
}

// etagMatches evaluates the value of an If-Match header for an object that exists.
func (x *execution) etagMatches(v Version, value string) bool {
	if value != "*" && x.etag(v) == "" {
		return x.maybe()
	}
	return value == "*" || value == x.etag(v)
}

func (x *execution) get() Result {
	s, refusal, ok := x.admit(ReadObject)
	if !ok && refusal.Status == http.StatusNotFound && x.stale && x.maybe() {
		ok = x.User == Owner || x.User == Limited // the owner's reads of objects do not need their container
	}
	if x.Part > 0 && x.Range != nil && (!x.Swift || x.Result.Status == http.StatusBadRequest) {
		return x.refusedEarly(badRequest())
	}
	if x.Override && x.User == Anonymous {
		return x.refusedEarly(badRequest())
	}
	if x.Swift && x.VersionID != "" && x.VersionID != Null && s.Versioning == "" && (ok || x.maybe()) {
		return badRequest()
	}
	if !ok {
		return refusal
	}
	l := anyReplica
	if x.Newest {
		l = newest
	}
	v, refusal, ok := x.lookUpGranted(s, l, x.Key, x.versionToRead(l), toRead)
	if !ok {
		return x.concealed(s, refusal)
	}
	o, refusal, ok := x.resolve(s, l, v)
	// The Swift API finds no null version in the versions container, and takes a symlink to a version for a link.
	missesNull := x.Swift && s.Versioning != "" || v.Layout == Symlink
	switch {
	case x.VersionID == Null && missesNull && x.maybe():
		return notFound()
	case !ok && refusal.Status == http.StatusNotFound && !x.Swift:
		return x.concealed(s, refusal)
	case !ok:
		return refusal
	case x.IfMatch != "" && !x.etagMatches(o.Version, x.IfMatch):
		return Result{Status: http.StatusPreconditionFailed, Truncated: o.broken}
	case x.IfNoneMatch != "" && x.etagMatches(o.Version, x.IfNoneMatch):
		return Result{Status: http.StatusNotModified, Truncated: o.broken}
	}
	if o.headless && x.Kind == Get && x.Range == nil && x.Part == 0 && !x.inFlux() {
		return Result{Status: http.StatusConflict, Truncated: true}
	}
	r := x.selectBytes(o)
	overtaken := x.Coded && x.SecondRange != nil && x.contended() // each range has its own requests for fragments
	if r.Truncated = o.broken || overtaken && x.Result.Truncated; r.OK() && v.Layout != Symlink {
		x.describe(r, l, v)
	} else if r.OK() && o.Layout == Plain {
		r.with(ETag, o.ETag)
	}
	return r
}

// concealed returns the response to the read of a missing object, which a user who may not list the bucket need not learn.
func (x *execution) concealed(s Settings, refusal Result) Result {
	if !s.aclAllows(x.User, listBucket) && x.maybe() {
		return forbidden()
	}
	return refusal
}

// versionToRead returns the version ID that a GET or HEAD selects. The Swift API takes a current
// symlink for the null version if its target is in no versions container.
func (x *execution) versionToRead(l level) string {
	if x.Swift && x.VersionID == Null {
		if v, ok := x.object(l, x.Key); ok && v.Layout == Symlink && x.maybe() {
			return ""
		}
	}
	return x.VersionID
}

// selectBytes returns the response with the requested range or part of an object.
func (x *execution) selectBytes(o object) Result {
	r, text, want := success(), o.Data.Text, x.Range
	if x.Part > 0 && o.Layout == Plain && !x.Swift { // S3 treats a plain object as one part
		if x.Part > 1 {
			return status(http.StatusRequestedRangeNotSatisfiable)
		} else if text != "" {
			want = &Range{Last: ToEnd}
		}
	} else if x.Part > 0 {
		switch {
		case o.Layout != Multipart && o.Layout != Static || len(text) == 0:
			return unspecified()
		case x.Part > len(o.Parts):
			return status(http.StatusRequestedRangeNotSatisfiable)
		}
		want = &Range{Last: -1}
		for _, size := range o.Parts[:x.Part] {
			want.First, want.Last = want.Last+1, want.Last+size
		}
		if want.Last < want.First {
			return unspecified()
		}
	}
	if want != nil {
		switch {
		case len(text) == 0 && o.Layout != Plain:
			return unspecified()
		case want.of(text) == "" && x.SecondRange.of(text) == "":
			return status(http.StatusRequestedRangeNotSatisfiable)
		}
		if x.SecondRange == nil {
			r.with(Total, len(text))
		}
		r.Status, text = http.StatusPartialContent, want.of(text)
		if x.SecondRange != nil && o.Layout == Dynamic {
			return unspecified() // Swift ignores several ranges of a DLO
		}
		text += x.SecondRange.of(o.Data.Text)
	}
	if x.Kind == Get {
		r.Body = &text
	}
	return r.with(Length, len(text))
}

// of returns the bytes of a text that are in the range, which may be nil.
func (r *Range) of(text string) string {
	if r == nil || r.First >= len(text) {
		return ""
	}
	return text[r.First:min(r.Last+1, len(text))]
}

// describe adds the attributes of a version to the response to a read.
func (x *execution) describe(r Result, l level, v Version) {
	if etag := x.etag(v); etag != "" {
		r.with(ETag, etag)
	}
	if !x.Swift && v.ID != "" && v.ID != Null {
		r.with(VersionID, v.ID)
	} else if !x.Swift && isNull(v) && !x.inFlux() && x.Result.Fields[VersionID] != "" {
		r.with(VersionID, Null)
	}
	if !x.Swift && v.Checksum != "" && x.Range == nil && x.Part == 0 {
		r.with(Checksum, v.Checksum)
	}
	if x.User == TempURL || !r.matches(x.Record) { // no choice below would help
		return
	}
	if x.Coded { // a POST can succeed on half of the fragments, and a read can use the others
		l = anyReplica
	}
	mixed := x.mixesWrites(x.Key)
	if mixed {
		if other, ok := x.version(l, x.Key, x.VersionID); ok {
			v = other
		}
	}
	if posts := x.posts[x.Key]; x.stale && len(posts) > 0 && x.maybe() { // also of an object that the others have deleted
		v.Metadata = posts[x.choose(len(posts))]
		x.require(v.Metadata > v.Step && x.state().Keys[x.Key].Current != v.Step)
	}
	r.with(Metadata, stepText(v.Metadata))
	if v.Type != 0 && x.SecondRange == nil && !mixed && !(x.Synced && x.everDiverged) {
		r.with(Type, v.Type)
	}
	if x.Swift || x.User != Owner || mixed {
		return
	}
	r.with(LegalHold, v.Hold)
	retention := func(until Instant) string { return FormatRetention(v.Mode, time.Unix(int64(until), 0)) }
	const maxRequestTime = 600
	if got := x.Result.Fields[Retention]; !v.Approximate || got < retention(v.NotBefore) || got > retention(v.Until+maxRequestTime) {
		r.with(Retention, retention(v.Until))
	}
}

// FormatRetention returns the value of the field Retention.
func FormatRetention(mode string, until time.Time) string {
	if mode == "" {
		return ""
	}
	return mode + ":" + until.UTC().Format(time.RFC3339)
}

func (x *execution) getTags() Result {
	s, refusal, ok := x.admit(administer)
	if !ok {
		return refusal
	}
	v, refusal, ok := x.lookUpGranted(s, anyReplica, x.Key, x.VersionID, toRead)
	switch {
	case !ok:
		return x.withoutAttributes(v, refusal)
	case v.Layout > Multipart:
		return unspecified()
	}
	return success().with(Value, stepText(v.Tags))
}
