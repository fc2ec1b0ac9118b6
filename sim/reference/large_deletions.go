package reference

import "slices"

// deleteSLO deletes a static large object. The Swift API deletes the segments in any order, and then the manifest.
func (x *execution) deleteSLO() Result {
	s, refusal, ok := x.admit(DeleteObject)
	if !ok {
		return refusal
	}
	v, _, ok := x.lookUp(anyReplica, x.Key, x.VersionID)
	switch {
	case slices.ContainsFunc(v.Segments, func(seg Segment) bool { return x.denies(s, DeleteObject, seg.Key) }):
		x.undefined = "the deletion of a large object with a protected segment is not modelled"
	case s.Versioning == Enabled && ok && v.Layout == Static && x.Swift && !x.Async && !x.indefinite && !x.inFlux():
		return x.deleteVersionedSLO(v)
	case s.Versioning != "" || ok && v.Layout > Static:
		x.undefined = "the deletion of segments behind a link is not modelled"
	case !x.Swift:
		return x.deleteManifestFirst(v, ok)
	case !ok:
		return notFound()
	case v.Layout == Multipart && (x.Async || x.indefinite || x.inFlux()):
		x.undefined = "a multipart object whose parts are being deleted is not modelled"
	case v.Layout == Plain:
		return badRequest()
	case x.Async:
		return x.deleteAsync(v)
	}
	for _, seg := range v.Segments {
		if x.indefinite && x.maybe() {
			x.stopped = x.stopped || x.Abandoned || !x.maybe()
			continue
		}
		x.update(func(b *Bucket) { b.removeNull(seg.Key) })
	}
	x.commit(func(b *Bucket) { b.removeNull(x.Key) })
	return success()
}

// interruptsDeleteSLO reports whether a write can fall between the deletion of a large object's segments and that of its key.
// Each is an operation of its own, and the last removes whatever the key has by then.
func (x *execution) interruptsDeleteSLO() bool {
	hadManifest := func(b *Bucket) bool { v, _ := b.Keys[x.Key].Object(); return len(v.Segments) > 0 }
	deletes := func(o *Record) bool {
		return o.Kind == DeleteSLO && o.Swift && o.Key == x.Key && !x.follows(o) && !o.follows(x.Record)
	}
	return x.state().Versioning == "" && x.overlaps(deletes) && slices.ContainsFunc(x.trail[:len(x.trail)-1], hadManifest)
}

// deleteVersionedSLO is deleteSLO in a versioned container. It is like a Swift DELETE of each segment, which
// leaves a delete marker, and then one of the manifest or of the version that the request names.
func (x *execution) deleteVersionedSLO(manifest Version) Result {
	whole := x.Record
	for _, seg := range manifest.Segments {
		single := *whole
		single.Key, single.VersionID = seg.Key, ""
		x.Record = &single
		x.delete()
	}
	x.Record = whole
	return x.delete()
}

// deleteManifestFirst is deleteSLO in the S3 API, which succeeds even if it cannot delete the segments.
func (x *execution) deleteManifestFirst(seen Version, exists bool) Result {
	for _, seg := range seen.Segments {
		if x.overlaps(func(o *Record) bool { return o.Key == seg.Key && !o.Kind.Reads() }) {
			x.undefined = "a segment is written while the S3 API deletes it"
		}
	}
	x.commit(func(b *Bucket) { b.removeNull(x.Key) })
	if !exists || x.stopped && !x.inFlux() { // otherwise another write may have replaced the manifest
		return success()
	}
	for _, seg := range seen.Segments {
		if certain := !x.indefinite && !x.Interrupted && x.Health == Healthy && !x.inFlux(); certain || !x.maybe() {
			x.update(func(b *Bucket) { b.removeNull(seg.Key) })
		}
	}
	return success()
}

func (x *execution) deletesSegments(b *Bucket) bool {
	v, _ := b.Keys[x.Key].Select(x.VersionID)
	return len(v.Segments) > 0 && (b.Versioning == "" || x.VersionID != "")
}

// deleteAsync deletes a manifest. The expirer deletes its present segments at any later time, but no newer ones.
func (x *execution) deleteAsync(manifest Version) Result {
	if slices.ContainsFunc(x.round, func(o *Record) bool { return o.Step != x.Step && !o.Kind.Reads() }) {
		x.undefined = "an asynchronous deletion overlaps a write"
	}
	x.update(func(b *Bucket) {
		for _, seg := range manifest.Segments {
			v, _ := b.Keys[seg.Key].Object()
			b.updateVersion(seg.Key, v.Step, func(v *Version) { v.Expires, v.ExpiresBy = instant(x.Start), queued })
		}
	})
	x.commit(func(b *Bucket) { b.removeNull(x.Key) })
	return x.deletionStatus(true)
}
