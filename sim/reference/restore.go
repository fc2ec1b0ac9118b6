package reference

// restore makes a version current without changing the order of the versions.
func (x *execution) restore() Result {
	s, refusal, ok := x.admit(WriteObject)
	if x.VersionID == Null && (ok || x.maybe()) { // the ID is checked before the rights
		return badRequest()
	}
	if !ok {
		return refusal
	}
	v, ok := x.version(majority, x.Key, x.VersionID)
	switch {
	case s.Versioning == "", ok && v.Marker:
		return badRequest()
	case !ok:
		return notFound()
	}
	if s.Versioning == Suspended {
		x.removeCurrent()
	} else {
		x.archiveNull()
	}
	x.commit(func(b *Bucket) {
		k := b.Keys[x.Key]
		k.Current = v.Step
		b.setKey(x.Key, k.without(func(Version) bool { return false })) // it may be gone
		x.supersedeUploads(b)
	})
	return success()
}
