package reference

import (
	"crypto/md5"
	"encoding/hex"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"
)

func (x *execution) createUpload() Result {
	s, refusal, ok := x.admit(WriteObject)
	if !ok {
		return refusal
	}
	if (x.Hold || x.Mode != "") && !s.Lock {
		return x.refusedEarly(badRequest())
	}
	if !x.Strong && x.overlaps(func(o *Record) bool { return o.Kind == DeleteBucket && (o.Result.OK() || o.Result.Indefinite()) }) {
		x.undefined = "an upload is created while its bucket is deleted"
	}
	v := x.newVersion(s)
	x.commit(func(b *Bucket) {
		if b.Exists {
			b.setUpload(x.Step, Upload{
				Key: x.Key, Known: !x.indefinite, Grants: v.Grants, Metadata: v.Metadata, Tags: v.Tags, Mode: v.Mode, Until: v.Until, Hold: v.Hold,
				Created: v.Written, BeforeLock: !s.Lock,
			})
		}
	})
	return success()
}

// isOpen reports whether an upload appears to be open. An unfinished one can appear either way.
func (x *execution) isOpen(u Upload, exists bool) bool {
	return exists && (u.State == Open) != (u.Unfinished && x.maybe())
}

func (x *execution) uploadPart() Result {
	s, refusal, ok := x.admit(WriteObject)
	if !ok {
		return x.refusedEarly(refusal)
	}
	if !x.isOpen(x.upload(newest)) {
		return x.refusedEarly(notFound())
	}
	data := Generate(x.Step, x.Size)
	if x.Source != "" {
		from, refusal, ok := x.source(s)
		if !ok && x.User != Owner {
			return x.refusedEarly(refusal)
		} else if !ok {
			return refusal
		}
		if data = from.Data; from.Layout == Opaque {
			x.undefined = "a part whose content is not modelled"
		} else if x.Range != nil && x.Range.Last >= len(data.Text) {
			return Result{Status: http.StatusBadRequest, Truncated: true}
		} else if x.Range != nil {
			data = joinPieces(piece{data, x.Range})
		}
	}
	if x.Corrupt {
		return badRequest()
	}
	twin := x.overlaps(func(o *Record) bool { return o.Kind == UploadPart && o.Upload == x.Upload && o.Part == x.Part })
	if !x.ImmutableParts && (x.indefinite || x.Health == Degraded || twin) {
		x.undefined = "a part may be overwritten late, because immutable_parts is false"
	}
	x.commit(func(b *Bucket) {
		b.updateUpload(x.Upload, func(u *Upload) {
			if u.State == Open {
				u.Attempts = append(slices.Clip(u.Attempts), Attempt{x.Part, data})
			}
		})
	})
	ends := func(o *Record) bool {
		return (o.Kind == Abort || o.Kind == Complete) && o.Upload == x.Upload && o.Result.OK()
	}
	if x.Result.Status == http.StatusNotFound && x.overlaps(ends) {
		return notFound() // the upload has ended between the part's write and its response
	}
	return x.withSum(success().with(ETag, data.MD5), data)
}

// MultipartETag returns the ETag of an object with the given parts.
func MultipartETag(parts []Part) string {
	sum := md5.New()
	for _, p := range parts {
		raw, _ := hex.DecodeString(p.ETag) // an invalid ETag matches no part
		sum.Write(raw)
	}
	return fmt.Sprintf("%x-%d", sum.Sum(nil), len(parts))
}

// join returns the version that the request's parts make, if they are valid.
func (x *execution) join(s Settings, u Upload) (Version, bool) {
	v := x.newVersion(s)
	v.Layout, v.Upload, v.ETag, v.Metadata, v.Tags, v.Unlockable = Multipart, x.Upload, MultipartETag(x.Parts), u.Metadata, u.Tags, u.BeforeLock
	// A default retention is that of the completion, or else that of the creation.
	if byDefault := u.Mode == "" || u.Until == u.Created+Instant(day/time.Second); !byDefault || v.Mode == "" || u.BeforeLock {
		v.Mode, v.Until = u.Mode, u.Until
		v.Approximate, v.NotBefore = byDefault, u.Until
	} else if u.Unfinished || x.overlaps(func(o *Record) bool { return o.Kind == Complete }) { // it may keep that of an earlier attempt
		v.NotBefore = u.Created + Instant(day/time.Second)
	}
	v.Hold, v.Grants, v.Type = u.Hold, u.Grants, x.Upload
	late := func(a Attempt) bool {
		return x.overlaps(func(o *Record) bool {
			return o.Kind == UploadPart && o.Upload == x.Upload && o.Part == a.Number && o.Result.Fields[ETag] == a.Data.MD5
		})
	}
	if slices.ContainsFunc(u.Attempts, late) && x.maybe() { // it lists the parts before it closes the upload
		u.Attempts = slices.DeleteFunc(slices.Clone(u.Attempts), late)
	}
	usable := u.Parts()
	if u.Unfinished && x.maybe() { // a retry may name the parts of the first attempt
		usable = u.Attempts
	}
	var pieces []piece
	for i, p := range x.Parts {
		n := slices.IndexFunc(usable, func(a Attempt) bool { return a.Number == p.Number && a.Data.MD5 == p.ETag })
		if n < 0 || i < len(x.Parts)-1 && len(usable[n].Data.Text) < x.MinPartSize {
			return v, false
		}
		pieces = append(pieces, piece{Content: usable[n].Data})
		v.Parts = append(v.Parts, len(usable[n].Data.Text))
	}
	v.Data = joinPieces(pieces...)
	return v, true
}

// decidesUpload reports whether a round consists of a completion and an abort of one upload, which are at
// most held up. One must succeed and the other be refused.
func decidesUpload(round []*Record) bool {
	undisturbed := func(r *Record) bool {
		return r.Health == Healthy && !r.Interrupted && !r.RowQueued && r.Upload == round[0].Upload
	}
	return len(round) == 2 && undisturbed(round[0]) && undisturbed(round[1]) &&
		(round[0].Kind == Complete && round[1].Kind == Abort || round[0].Kind == Abort && round[1].Kind == Complete)
}

// checkDecision notes the documented limit of deciding an upload without conditional writes.
func (x *execution) checkDecision() {
	rival := func(o *Record) bool { return o.Upload == x.Upload && (o.Kind == Complete || o.Kind == Abort) }
	if !x.Strong && x.Health != Healthy && x.overlaps(rival) {
		x.undefined = "an upload is decided twice at once, while conditional writes may be unavailable"
	}
}

func (x *execution) complete() Result {
	s, refusal, ok := x.admit(WriteObject)
	if !ok {
		return x.refusedEarly(refusal)
	}
	x.checkDecision()
	u, exists := x.upload(majority)
	slowTwin := func(o *Record) bool {
		return o.Kind == Complete && o.Upload == x.Upload && (o.Delayed || x.Delayed || o.Health != Healthy)
	}
	if u.State == Completed && x.conditional() && x.overlaps(slowTwin) && x.maybe() { // one has stopped waiting for the other
		if refusal, ok := x.checkCondition(s); !ok {
			return refusal
		}
	}
	if !exists || u.State != Open {
		return x.completeAgain(u)
	}
	v, valid := x.join(s, u)
	if u.Written && x.maybe() {
		return x.confirm(v)
	}
	if !valid && x.conditional() {
		return x.refusedEarly(badRequest())
	} else if !valid {
		return badRequest()
	}
	now := x.state().Uploads[x.Upload]
	_, stored := x.state().Keys[x.Key].find(func(o Version) bool { return o.Upload == x.Upload && !o.Tentative })
	x.require(now.State == Open || x.indefinite)
	x.require(!stored || x.conditional() || u.Unfinished && x.Coded) // not even an attempt that fails adds a second version
	if x.indefinite {
		x.update(func(b *Bucket) { b.updateUpload(x.Upload, func(u *Upload) { u.Unfinished = true }) })
	}
	r := success().with(ETag, v.ETag)
	if now.Unfinished && x.maybe() {
		x.completeLate(s, now, v)
	} else {
		r = x.write(s, v)
	}
	if r.OK() {
		x.closeUpload(Completed, v.ETag)
	}
	return r
}

// completeLate stores a version with the timestamp of an earlier attempt.
func (x *execution) completeLate(s Settings, u Upload, v Version) {
	x.require(u.Superseded || len(x.state().Keys[x.Key].Versions) > 0 && x.state().Versioning != "")
	if s.Versioning != Enabled && !x.maybe() {
		return
	}
	v.ID = x.Result.Fields[VersionID]
	newer := 1 + x.choose(len(x.state().Keys[x.Key].Versions))
	x.commit(func(b *Bucket) { x.insert(b, v, newer) })
}

// confirm closes an upload whose version an earlier attempt has stored.
func (x *execution) confirm(v Version) Result {
	x.closeUpload(Completed, v.ETag)
	if x.Result.Status/100 == 4 {
		return unspecified()
	}
	u, k := x.state().Uploads[x.Upload], x.state().Keys[x.Key]
	x.require(u.Written)
	if old, ok := k.find(func(o Version) bool { return o.Upload == x.Upload }); ok && x.Result.OK() { // it has the request's parts, and is current if it is the newest
		x.require(old.ETag == v.ETag && (old.Step == k.Current || old.Step != k.Versions[0].Step || u.Superseded))
	}
	return success()
}

// completeAgain responds to the completion of an upload that is closed.
func (x *execution) completeAgain(u Upload) Result {
	if u.State != Completed || u.ETag != MultipartETag(x.Parts) || u.Unfinished && x.maybe() {
		return notFound()
	}
	v, stored := x.key(majority, x.Key).find(func(v Version) bool { return v.Upload == x.Upload })
	r := success().with(ETag, u.ETag)
	if !stored && !x.maybe() {
		return notFound()
	}
	if stored && v.ID != "" && v.ID != Null {
		r.with(VersionID, v.ID)
	}
	return r
}

func (x *execution) closeUpload(state UploadState, etag string) {
	x.commit(func(b *Bucket) {
		b.updateUpload(x.Upload, func(u *Upload) {
			if u.Unfinished = u.Unfinished || x.indefinite; u.State == Open {
				u.State, u.ETag, u.Closed = state, etag, instant(x.End)
			}
		})
	})
}

func (x *execution) abort() Result {
	if _, refusal, ok := x.admit(administer); !ok {
		return refusal
	}
	x.checkDecision()
	u, exists := x.upload(majority)
	switch {
	case u.State == Aborted && x.maybe(): // it deletes parts that the first abort has left
		return success()
	case !exists || u.State != Open:
		return notFound()
	case u.Written && (x.hasManifest(u) || !x.maybe()):
		x.closeUpload(Completed, "")
		return notFound()
	}
	x.require(x.state().Uploads[x.Upload].State != Completed || x.indefinite)
	x.closeUpload(Aborted, "")
	return success()
}

// hasManifest reports whether a majority has a version that the upload was completed to, and that needs no condition to hold.
func (x *execution) hasManifest(u Upload) bool {
	v, ok := x.state().Keys[u.Key].find(func(v Version) bool { return v.Upload == x.Upload })
	return ok && !v.Tentative && !x.inDoubt(scope{key: u.Key})
}

func (x *execution) listParts() Result {
	if _, refusal, ok := x.admit(administer); !ok {
		return refusal
	}
	u, exists := x.upload(newest)
	if u.State == Completed && x.Result.OK() {
		return unspecified() // unlike Amazon, Swift lists the parts for as long as the object exists
	}
	if !x.isOpen(u, exists) {
		return notFound()
	}
	if u.State != Open || x.inDoubt(scope{upload: x.Upload}) || x.overlaps(func(o *Record) bool { return o.Upload == x.Upload || o.Kind == DeleteBucket }) {
		return unspecified()
	}
	var entries []Entry
	for _, p := range u.Parts() {
		entries = append(entries, Entry{Key: strconv.Itoa(p.Number), ETag: p.Data.MD5, Size: strconv.Itoa(len(p.Data.Text))})
	}
	return listing(entries)
}

// UploadEntry returns the entry for an upload in ListUploads and ListStoredParts. The step is 0
// for an upload whose ID no response has named. Entries are sorted by key and ID.
func UploadEntry(key string, step int) Entry { return Entry{Key: key, ID: fmt.Sprint("#", step)} }

// SortUploads sorts entries of uploads.
func SortUploads(entries []Entry) {
	slices.SortFunc(entries, func(a, b Entry) int { return strings.Compare(a.Key+"\x00"+a.ID, b.Key+"\x00"+b.ID) })
}

func (u Upload) entry(step int) Entry {
	if !u.Known {
		step = 0
	}
	return UploadEntry(u.Key, step)
}

func (x *execution) listUploads() Result {
	if _, refusal, ok := x.admit(administer); !ok {
		return refusal
	}
	if x.contended() || x.stale && (x.Health == Degraded || len(x.doubts) > 0) {
		return unspecified()
	}
	var entries []Entry
	for _, step := range slices.Sorted(maps.Keys(x.state().Uploads)) {
		if u := x.state().Uploads[step]; x.isOpen(u, true) {
			entries = append(entries, u.entry(step))
		}
	}
	entries = x.Query.page(entries)
	// Uploads of an earlier bucket or of a stale replica may be listed too, but no open upload may be missing.
	if got := x.Result.Listing; (x.survivingUploads && !x.Strong || x.stale) && got != nil && !slices.ContainsFunc(entries, func(e Entry) bool { return !slices.Contains(got.Entries, e) }) {
		return unspecified()
	}
	SortUploads(entries)
	return listing(entries)
}

// getPart checks only that a part is never more visible than its object.
func (x *execution) getPart() Result {
	if !x.Result.OK() {
		return unspecified()
	}
	s := x.settings()
	if v, ok := x.object(anyReplica, x.Key); !x.Swift || !ok || v.Upload != x.Upload || !x.may(s, ReadObject, x.Key) {
		return forbidden()
	}
	return success()
}

// listStoredParts checks that every stored part belongs to an open upload or to a version. The
// response has an entry for each upload with parts, whose size is the number of parts.
func (x *execution) listStoredParts() Result {
	if x.User != Owner { // parts are never more visible than their bucket
		if s := x.settings(); x.Result.OK() && s.Exists && !x.may(s, listBucket, "") {
			return forbidden()
		}
		return unspecified()
	}
	if x.Result.Listing == nil {
		return notFound()
	} else if x.survivingUploads && !x.Strong {
		return unspecified()
	}
	var needed []Entry
	for _, e := range x.Result.Listing.Entries {
		for _, step := range slices.Sorted(maps.Keys(x.state().Uploads)) {
			u := x.state().Uploads[step]
			if own := u.entry(step); own.Key != e.Key || own.ID != e.ID {
				continue
			}
			v, stored := x.state().Keys[u.Key].find(func(v Version) bool { return v.Upload == step })
			if stored && u.State != Open && !u.Unfinished {
				e.Size = strconv.Itoa(len(v.Parts))
			}
			// The parts of a null version stay for reclaim_age if an older version has taken its place.
			older := func(v Version) bool { return v.Step == x.state().Keys[u.Key].Current && v.Written <= u.Closed }
			if _, replaced := x.state().Keys[u.Key].find(older); stored || u.State == Open || u.Null && replaced || slices.Contains(x.unlisted, step) {
				needed = append(needed, e)
				break
			}
		}
	}
	return listing(needed)
}
