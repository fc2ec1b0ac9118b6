package reference

import (
	"net/http"
	"slices"
	"time"
)

// newVersion returns a version with the attributes that the request gives it.
func (x *execution) newVersion(s Settings) Version {
	v := Version{Step: x.Step, Metadata: x.Step, Written: instant(x.Start), Hold: x.Hold, Grants: x.grantsOfWrite()}
	if x.ACL == Private && !x.S3ACL {
		v.Privacy = Grants{x.User, Private}
	}
	if x.SendsType() {
		v.Type = x.Step
	}
	if x.Tagged {
		v.Tags = x.Step
	}
	if x.ExpiresAfter > 0 {
		x.setExpiry(&v)
	}
	if x.Mode != "" {
		v.Mode, v.Until = x.Mode, instant(x.RetainUntil(x.Start))
	} else if s.DefaultMode != "" {
		v.Mode, v.Until, v.Approximate = s.DefaultMode, v.Written+Instant(day/time.Second), true
		v.NotBefore = v.Until
	}
	return v
}

// put is the rule of all uploads that consist of one request.
func (x *execution) put() Result {
	s, refusal, ok := x.admit(WriteObject)
	if !ok && (x.Kind != Put || x.Corrupt || x.Hold || x.Mode != "" || x.ACL != "") {
		return x.refusedEarly(refusal)
	} else if !ok {
		return refusal
	}
	if x.User == Limited && x.Source == Vault { // others would follow the reference with their own rights
		return forbidden()
	}
	v := x.newVersion(s)
	x.archiveCurrent(s)
	x.begun = false // the body is read only now
	switch x.Kind {
	case PutSymlink:
		v.Layout, v.Source, v.SourceETag = Symlink, x.Source, x.SourceIfMatch
		if refusal, ok := x.checkTarget(s); !ok {
			x.failsAfterArchiving(s)
			return x.refusedEarly(refusal)
		}
	case PutDLO:
		v.Layout, v.Source = Dynamic, x.Source
	case PutSLO:
		if !x.assemble(s, &v) || (x.Interrupted || x.Health == Degraded) && x.maybe() { // also if a segment cannot be read
			return Result{Status: http.StatusBadRequest, Truncated: true}
		}
	default:
		v.Data = Generate(x.Step, x.Size)
		v.ETag, v.Checksum = v.Data.MD5, x.algorithm(x.DefaultChecksum)
	}
	if x.Kind != Put && x.User == TempURL {
		return badRequest()
	}
	if x.Corrupt && x.Swift && x.Result.Status == http.StatusAccepted && x.inFlux() {
		return success() // Swift does not verify a superseded body
	}
	if x.Corrupt && (!x.conditional() || x.maybe()) {
		if x.Swift {
			x.failsAfterArchiving(s)
			return status(http.StatusUnprocessableEntity)
		}
		return badRequest()
	}
	r := x.write(s, v)
	x.require(!x.Corrupt || !r.OK())
	return r
}

// checkTarget checks the target of a static symlink. It returns false and the response if the
// target does not match.
func (x *execution) checkTarget(s Settings) (Result, bool) {
	if x.SourceIfMatch == "" {
		return Result{}, true
	}
	if !x.may(s, ReadObject, x.Source) {
		return forbidden(), false
	}
	target, _, ok := x.lookUp(anyReplica, x.Source, "")
	if ok && x.keepsPrivate(s, target, x.Source, "") {
		return forbidden(), false
	}
	return conflict(), ok && x.etagMatches(target, x.SourceIfMatch)
}

// assemble makes v a static large object, and reports whether its segments are valid.
func (x *execution) assemble(s Settings, v *Version) bool {
	var pieces []piece
	v.Layout, v.Segments = Static, x.Segments
	for _, seg := range x.Segments {
		found, _, ok := x.lookUp(anyReplica, seg.Key, "")
		switch size := len(found.Data.Text); {
		case !ok || !x.may(s, ReadObject, seg.Key) || x.keepsPrivate(s, found, seg.Key, ""):
			return false
		case found.Layout != Plain:
			v.Layout = Opaque
			return !x.maybe()
		case found.ETag != seg.ETag || size == 0:
			return false
		}
		p := piece{found.Data, seg.Range}
		pieces, v.Parts = append(pieces, p), append(v.Parts, len(p.text()))
	}
	v.Data = joinPieces(pieces...)
	return true
}

// source returns the data that a copy reads, or false and the response.
func (x *execution) source(s Settings) (object, Result, bool) {
	if x.User == TempURL {
		return object{}, badRequest(), false
	}
	if !x.may(s, ReadObject, x.Source) {
		return object{}, forbidden(), false
	}
	v, refusal, ok := x.lookUpGranted(s, newest, x.Source, x.VersionID, toRead)
	if !ok {
		if refusal.Status == http.StatusMethodNotAllowed {
			refusal = badRequest()
		}
		return object{}, refusal, false
	}
	o, refusal, ok := x.resolve(s, newest, v)
	switch {
	case !ok && refusal.Status == anyStatus && (x.Result.OK() || x.indefinite):
		return object{Layout: Opaque}, Result{}, true
	case !ok:
		return o, refusal, false
	case o.broken && x.maybe():
		return o, Result{Status: http.StatusConflict, Truncated: true}, false
	case x.SourceIfMatch != "" && !x.etagMatches(o.Version, x.SourceIfMatch):
		return o, status(http.StatusPreconditionFailed), false
	}
	return o, Result{}, true
}

// refusedEarly returns the refusal of a request that is wrong in several ways, since the order of
// the checks is not specified.
func (x *execution) refusedEarly(first Result) Result {
	if got := x.Result.Status; got/100 == 4 && x.maybe() {
		return status(got)
	}
	return first
}

func (x *execution) copy() Result {
	s, refusal, ok := x.admit(WriteObject)
	if !ok {
		return x.refusedEarly(refusal)
	}
	from, refusal, ok := x.source(s)
	revealsETag := refusal.Status == http.StatusForbidden && x.Result.Status == http.StatusPreconditionFailed && !x.conditional()
	if !ok && (x.User != Owner || x.conditional()) && !revealsETag {
		return x.refusedEarly(refusal)
	} else if !ok {
		return refusal
	}
	v := x.newVersion(s)
	v.Checksum = x.algorithm(from.Checksum)
	if v.Data, v.ETag = from.Data, from.Data.MD5; from.Layout == Opaque {
		v.Layout, v.ETag = Opaque, ""
	}
	if x.Swift { // it copies all sysmeta
		v.Grants = from.Grants
	}
	if x.Source == x.Key && x.ACL == "" {
		v.Privacy = from.Privacy
	}
	if !x.SendsType() && !x.mixesWrites(x.Source) {
		v.Type = from.Type
	}
	if x.KeepMetadata {
		v.Metadata = from.Metadata
		if x.mixesWrites(x.Source) && x.maybe() {
			other, ok := x.version(anyReplica, x.Source, x.VersionID)
			x.require(ok)
			v.Metadata = other.Metadata
		}
		if from.Layout == Opaque {
			x.undefined = "a copy whose metadata is not modelled"
		}
	}
	if !x.Tagged && !x.DropTags {
		v.Tags = from.Tags
		if x.mixesWrites(x.Source) || from.Layout > Multipart {
			tags := []int{from.Tags, 0}
			for _, b := range x.views(anyReplica, scope{key: x.Source}) {
				other, _ := b.Keys[x.Source].Select(x.VersionID)
				tags = append(tags, other.Tags)
			}
			tags = slices.Compact(append(tags[:1], slices.Sorted(slices.Values(tags[1:]))...))
			v.Tags = tags[x.choose(len(tags))]
		}
		if v.Tags != 0 && !x.Swift && x.denies(s, SetTags, x.Key) {
			return forbidden()
		}
	}
	if x.mixesWrites(x.Source) && !x.Strong && x.maybe() { // a replica has had a POST before an older PUT
		other, ok := x.version(anyReplica, x.Source, x.VersionID)
		x.require(ok)
		from.Expires, from.ExpiresBy = other.Expires, other.ExpiresBy
	}
	uncertain := s.Versioning != "" || x.inFlux() || from.Layout != Plain
	if (x.Swift || x.KeepMetadata) && from.Expires != 0 && from.ExpiresBy != queued && !(uncertain && x.maybe()) { // Swift copies X-Delete-At
		v.Expires, v.ExpiresBy = from.Expires, from.ExpiresBy
		if applies, allows := s.decision(x.User, DeleteObject, x.Key, ""); applies && !allows && !x.Swift { // an expiry time deletes the key
			return forbidden()
		}
		if x.Result.Status == http.StatusBadRequest && x.expired(v) { // since it was read
			return badRequest()
		}
	}
	x.archiveCurrent(s)
	return x.write(s, v)
}

// checkCondition evaluates the preconditions of a write. It returns false and the response if
// they fail.
func (x *execution) checkCondition(s Settings) (Result, bool) {
	if !x.conditional() {
		return Result{}, true
	}
	l := majority
	switch {
	case x.serialized():
	case x.Strong && x.Result.OK() && s.Versioning == "" && x.Kind != Complete: // all writes are ordered
	case x.Swift && !x.Strong && x.Handoffs && x.maybe():
		return Result{}, true
	case x.Swift && !x.Strong && x.Result.Status == http.StatusAccepted && x.overlaps(x.deletes) && x.maybe():
		return success(), false // the condition has met the newer tombstone, which supersedes the write
	case x.Swift:
		l = anyReplica
	case x.overlaps(func(o *Record) bool {
		return o.Key == x.Key && !o.Kind.Reads() && (!o.conditional() || o.Swift) && (o.VersionID == "" || o.VersionID == Null || o.Kind == Copy)
	}):
		l = newest // an unconditional write in flight may win or lose
	}
	k := x.state().Keys[x.Key] // what a write replaces is what it has seen
	if l != majority || !x.Result.OK() || x.weak[scope{key: x.Key}] {
		k = x.key(l, x.Key)
	}
	v, exists := k.Object()
	if exists && x.expired(v) {
		exists = false
	}
	failed := status(http.StatusPreconditionFailed)
	switch {
	case exists && v.Layout > Multipart && x.Swift && x.maybe():
		return Result{}, s.Versioning != "" // the versioning filter follows symlinks
	case x.IfNoneMatch != "":
		return failed, !exists || !x.etagMatches(v, x.IfNoneMatch)
	case exists:
		return failed, x.etagMatches(v, x.IfMatch)
	case x.Kind != Delete, x.Swift:
		return notFound(), false
	case (v.Marker || (k.unfinished() || s.Versioning != "" && (x.stale && !x.Strong || x.Health == Degraded)) && x.maybe()) && x.IfMatch != "*": // the listing may show a marker that is gone
		return failed, false
	}
	return success(), s.Versioning != "" && x.maybe()
}

// keepAlive is the time after which a slow request gets its header, and so no version ID.
const keepAlive = 10 * time.Second

// write stores a version or a delete marker, and makes it current.
func (x *execution) write(s Settings, v Version) Result {
	if (v.Hold || x.Mode != "") && !s.Lock {
		return x.refusedEarly(badRequest())
	}
	if x.meetsNewLock(s) {
		return forbidden()
	}
	storesFirst := x.conditional() && (s.Versioning == Enabled || v.Marker)
	if tentative := storesFirst && !x.serialized(); tentative && x.indefinite && x.maybe() {
		if v.Tentative = true; s.Versioning != Enabled {
			v.ID = Null
		}
		x.commit(func(b *Bucket) { x.insert(b, v, 0) }) // the version is stored before the condition is evaluated
		return unspecified()
	}
	if refusal, ok := x.checkCondition(s); !ok {
		return refusal
	}
	x.require(x.state().Exists || x.indefinite)
	r := success()
	if v.ID = Null; s.Versioning == Enabled {
		id, reported := x.Result.Fields[VersionID] // a quiet DeleteObjects reports only errors
		v.ID = id
		x.require(!x.Result.OK() || v.ID != Null && (v.ID != "" || !reported || x.Swift || x.End.Sub(x.Start) > keepAlive))
	}
	if etag := x.etag(v); etag != "" && x.Result.Status != http.StatusAccepted { // Swift does not read a superseded body
		r.with(ETag, etag)
	}
	if !x.state().Exists {
		return r
	}
	if x.Swift && s.Versioning == Enabled {
		x.archiveNull()
	}
	if _, replaces := x.state().Keys[x.Key].Select(Null); !isNull(v) || v.Marker && !(replaces && x.nullIsCurrent()) {
		x.commit(func(b *Bucket) { x.insert(b, v, 0) })
	}
	x.commit(func(b *Bucket) {
		x.insert(b, v, 0)
		b.setKey(x.Key, b.Keys[x.Key].relinked())
		x.supersedeUploads(b)
	})
	if x.interruptsDeleteSLO() && x.maybe() {
		x.update(func(b *Bucket) { b.removeNull(x.Key) })
	}
	return r
}

const secondNullVersion = Undefined("a failed write through the Swift API may leave a second copy of the null version")

// failsAfterArchiving is part of the rule of a Swift PUT that is refused for its body or its target.
func (x *execution) failsAfterArchiving(s Settings) {
	if v, ok := x.state().Keys[x.Key].Object(); ok && isNull(v) && s.Versioning == Enabled && !x.Strong {
		x.undefined = secondNullVersion
	}
}

// archiveNull gives the null version an ID, as the Swift API does if it sees it as the current one.
func (x *execution) archiveNull() {
	null, ok := x.state().Keys[x.Key].Select(Null)
	if !ok || null.Marker {
		return
	}
	if seen, _ := x.object(anyReplica, x.Key); seen.Step == null.Step && !((x.inFlux() || x.wasNoncurrent(null) || x.Strong) && x.maybe()) {
		if x.indefinite && !x.Strong {
			x.undefined = secondNullVersion
		}
		x.commit(func(b *Bucket) { b.updateVersion(x.Key, null.Step, func(v *Version) { v.ID = "" }) })
	}
}

// wasNoncurrent reports whether a version may have been archived before, and become current again.
func (x *execution) wasNoncurrent(v Version) bool { return x.lastVersionDeletion[x.Key].step > v.Step }

func (x *execution) nullIsCurrent() bool {
	v, _ := x.state().Keys[x.Key].Latest()
	return isNull(v)
}

// insert adds a version behind at most the given number of newer ones. It does not become current.
func (x *execution) insert(b *Bucket, v Version, newer int) {
	k := b.Keys[x.Key].without(func(o Version) bool { return o.Step == v.Step || isNull(o) && isNull(v) })
	k.Versions = slices.Insert(k.Versions, min(newer, len(k.Versions)), v)
	b.setKey(x.Key, k)
	if v.Upload != 0 {
		b.updateUpload(v.Upload, func(u *Upload) { u.Written, u.Null = true, isNull(v) })
	}
}

func (x *execution) supersedeUploads(b *Bucket) {
	for step, u := range b.Uploads {
		if u.Key == x.Key && u.Unfinished && step != x.Upload {
			b.updateUpload(step, func(u *Upload) { u.Superseded = true })
		}
	}
}

func (x *execution) delete() Result {
	s, refusal, ok := x.admit(DeleteObject)
	switch {
	case !ok:
		return refusal
	case !x.Swift && slices.ContainsFunc(x.views(anyReplica, scope{key: x.Key}), x.deletesSegments):
		x.undefined = "the S3 API deletes a static large object together with its segments"
		return unspecified()
	case x.VersionID != "":
		return x.deleteVersion(s)
	case s.Archive != "" && x.conditional():
		return x.deleteArchivedIf(s)
	case s.Archive == Stack && x.restoreArchived(s):
		return x.deletionStatus(true) // that of the archived version
	case s.Archive == History:
		x.archiveCurrent(s)
		x.archive(Version{Step: x.Step, Marker: true, ETag: NewContent("").MD5})
	}
	r := success()
	if x.Swift {
		v, ok := x.state().Keys[x.Key].Object()
		r = x.deletionStatus(ok && !x.expired(v))
	}
	if x.Swift && s.Versioning == Suspended {
		if refusal, ok := x.checkCondition(s); !ok {
			return refusal
		}
		x.removeCurrent()
		return r
	}
	if s.Versioning != "" {
		marker := x.write(s, Version{Step: x.Step, Marker: true, Written: instant(x.Start)})
		if !marker.OK() {
			return marker
		}
		return r
	}
	if x.meetsNewLock(s) {
		return forbidden()
	}
	if refusal, ok := x.checkCondition(s); !ok {
		return refusal
	}
	x.commit(func(b *Bucket) {
		b.removeNull(x.Key)
		x.supersedeUploads(b)
	})
	return r
}

// removeCurrent is part of the Swift API's writes with versioning suspended, which archive nothing. It deletes a plain
// object, and otherwise only the link. A current null version is plain unless it has been archived before.
func (x *execution) removeCurrent() {
	v, ok := x.state().Keys[x.Key].Object()
	plain := ok && isNull(v) && !((x.inFlux() || x.wasNoncurrent(v)) && x.maybe())
	x.commit(func(b *Bucket) {
		if plain {
			b.removeNull(x.Key)
		}
		b.setKey(x.Key, Key{Versions: b.Keys[x.Key].Versions})
		x.supersedeUploads(b)
	})
}

// removeNull deletes the object of a key without versioning.
func (b *Bucket) removeNull(name string) {
	k := b.Keys[name].without(isNull)
	k.Current = 0
	b.setKey(name, k)
}

func (x *execution) deleteVersion(s Settings) Result {
	if v, ok := x.version(majority, x.Key, x.VersionID); ok && x.protected(v) {
		return forbidden()
	}
	v, ok := x.state().Keys[x.Key].Select(x.VersionID)
	x.require(!ok || !x.protected(v))
	switch {
	case x.Swift:
		return x.unlinkVersion(v, ok)
	case ok:
		x.removeVersion(x.Key, v.Step)
	case x.hasOnlyWriteACL(s): // which does not cover the versions container
	case x.VersionID == Null && x.Strong && x.state().Keys[x.Key].Current == 0: // the Swift API's tombstone counts as a null marker
		x.commit(func(b *Bucket) { b.setKey(x.Key, b.Keys[x.Key].relinked()) })
	}
	return success()
}

// unlinkVersion deletes a version through the Swift API, which makes no other version current.
func (x *execution) unlinkVersion(v Version, exists bool) Result {
	if k := x.state().Keys[x.Key]; exists {
		if k.Current == v.Step {
			x.commit(func(b *Bucket) { b.setKey(x.Key, Key{Versions: k.Versions}) })
		}
		x.commit(func(b *Bucket) { b.setKey(x.Key, k.without(func(o Version) bool { return o.Step == v.Step })) })
	}
	relinks := func(o *Record) bool { return x.deletes(o) && !o.Swift && o.VersionID == x.VersionID }
	if !exists && !x.Strong && x.overlaps(relinks) && x.maybe() { // it has read the link before the other, and deletes the new one
		x.commit(func(b *Bucket) { b.setKey(x.Key, Key{Versions: b.Keys[x.Key].Versions}) })
	}
	return x.deletionStatus(exists)
}

// removeVersion deletes a version. If that was the current one, the next takes its place first.
func (x *execution) removeVersion(name string, step int) {
	k := x.state().Keys[name]
	rest := k.without(func(v Version) bool { return v.Step == step })
	if hidesKey := x.Strong && k.Current == 0 && k.Versions[0].Step == step && k.Versions[0].Marker; k.Current == step || hidesKey {
		rest = rest.relinked()
		rest.Current = x.firstListed(rest)
		if _, tentative := rest.find(func(v Version) bool { return v.Tentative }); tentative || x.weak[scope{key: name}] { // the listing of versions may lack the newest ones
			if i := x.choose(len(rest.Versions) + 1); i < len(rest.Versions) {
				rest.Current = rest.Versions[i].Step
			} else {
				rest.Current = 0
			}
		}
		if v, _ := k.Latest(); x.indefinite && (!isNull(v) || x.refusedWrites[name]) { // a null version can have a second copy
			x.commit(func(b *Bucket) { b.setKey(name, Key{Versions: k.Versions, Current: rest.Current}) })
		}
	}
	x.commit(func(b *Bucket) { b.setKey(name, rest) })
}

// firstListed returns the step that a deletion makes current in place of k.Current, or 0. It can miss the versions whose rows only
// a minority has; see docs/known-issues.md.
func (x *execution) firstListed(k Key) int {
	for slices.Contains(x.minorityRows, k.Current) && x.maybe() {
		k = k.without(func(v Version) bool { return v.Step == k.Current }).relinked()
	}
	return k.Current
}

// post replaces the metadata and the expiry of an object through the Swift API.
func (x *execution) post() Result {
	if _, refusal, ok := x.admit(WriteObject); !ok {
		return refusal
	}
	l := anyReplica
	if x.serialized() {
		l = majority
	}
	seen, refusal, ok := x.lookUp(l, x.Key, "")
	if !ok && (x.serialized() || !x.inFluxAt(x.Key)) {
		return refusal
	}
	r := success()
	if seen.Layout == Symlink {
		r = status(http.StatusTemporaryRedirect)
	}
	if !ok { // other replicas may have applied it
		if r = refusal; !x.maybe() {
			return r
		}
	}
	target, _ := x.state().Keys[x.Key].Object()
	if ok && !isNull(seen) {
		target = seen
	} else if ok && seen.Step != target.Step && slices.Contains(x.failedOnMost, target.Step) && x.maybe() {
		return r // an atomic update is dated just after the object that it has read, and so before the write on the handoffs
	}
	x.commit(func(b *Bucket) {
		b.updateVersion(x.Key, target.Step, func(v *Version) { x.applyPost(v, seen) })
		// As in Swift, the POST to a stale link also reaches the replicas that have a newer plain object.
		if now, ok := b.Keys[x.Key].Object(); ok && isNull(now) && now.Step != target.Step && x.inFlux() && x.maybe() {
			b.updateVersion(x.Key, now.Step, func(v *Version) { x.applyPost(v, now) })
		}
	})
	return r
}

// applyPost changes a version as a POST does that has read the version seen.
func (x *execution) applyPost(v *Version, seen Version) {
	if v.Metadata = x.Step; v.ExpiresBy != queued {
		v.Expires = 0
	}
	if x.ExpiresAfter > 0 && v.ExpiresBy != queued {
		x.setExpiry(v)
	}
	if x.Alternate && !(x.indefinite && x.maybe()) { // the content type can be a second write
		v.Type = x.Step
	}
	tags := []int{v.Tags, seen.Tags} // it carries over those that it has read, and none before the bucket has had any
	if x.overlaps(func(o *Record) bool { return o.Step == v.Tags }) {
		tags = append(tags, 0)
	}
	if tags = slices.Compact(tags); !x.serialized() {
		v.Tags = tags[x.choose(len(tags))]
	}
	if v.Layout == Dynamic { // the request has no X-Object-Manifest
		v.Layout, v.Data, v.ETag = Plain, NewContent(""), NewContent("").MD5
	}
}
