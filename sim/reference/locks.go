package reference

import "net/http"

// retained reports whether a retention that the request does not bypass is in force.
func (x *execution) retained(v Version) bool {
	return v.Mode != "" && !x.passed(v.Until) && (v.Mode == Compliance || !x.Bypass || x.User != Owner)
}

// protected reports whether Object Lock forbids the request to delete a version.
func (x *execution) protected(v Version) bool { return v.Hold || x.retained(v) }

// meetsNewLock reports whether a write would replace a null version that has been locked since Object Lock
// was enabled, which the write does not know. It must be refused, and may have stored a version by then.
func (x *execution) meetsNewLock(s Settings) bool {
	null, ok := x.state().Keys[x.Key].Select(Null)
	locked := ok && !s.Lock && !x.Strong && x.protected(null)
	if locked && x.Result.Status == http.StatusForbidden {
		x.undefined = "an object is locked during a write that has begun without Object Lock"
	}
	return locked && s.Versioning != Enabled
}

// target returns the version whose attributes a request changes, or false and the response.
func (x *execution) target(s Settings, p permission) (Version, Result, bool) {
	v, refusal, ok := x.lookUpGranted(s, majority, x.Key, x.VersionID, p)
	if !ok {
		return v, x.withoutAttributes(v, refusal), false
	}
	if v.Layout > Multipart && !x.Result.OK() && !x.indefinite {
		return v, unspecified(), false
	}
	return v, refusal, ok
}

// withoutAttributes returns the refusal of a request for the attributes of a version, which may be a delete marker.
func (x *execution) withoutAttributes(v Version, refusal Result) Result {
	if v.Marker && x.maybe() {
		return status(http.StatusMethodNotAllowed)
	}
	return refusal
}

func (x *execution) putTags() Result {
	s, refusal, ok := x.admit(administer)
	if !ok {
		return refusal
	}
	v, refusal, ok := x.target(s, toOwn)
	if !ok {
		return refusal
	}
	if v.Layout == Symlink {
		x.undefined = "tags on a symlink"
	}
	x.amend(s, v.Step, func(v *Version) {
		if v.Tags = 0; x.Tagged {
			v.Tags = x.Step
		}
	})
	return success()
}

// putLock changes the retention or the legal hold of a version.
func (x *execution) putLock() Result {
	s, refusal, ok := x.admit(administer)
	if !ok {
		return x.refusedEarly(refusal)
	}
	if !s.Lock && x.S3ACL { // the grants of the version come first
		return x.refusedEarly(badRequest())
	} else if !s.Lock {
		return badRequest()
	}
	v, refusal, ok := x.target(s, toOwn)
	if !ok {
		return refusal
	}
	if v.Unlockable && x.Result.Status == http.StatusNotImplemented {
		return unspecified()
	} else if v.Layout == Multipart && x.state().Uploads[v.Upload].BeforeLock && (x.Hold || x.Mode != "") { // nothing protects its parts
		return status(http.StatusNotImplemented)
	}
	neverArchived := len(x.state().Keys[x.Key].Versions) == 1 && !x.wasNoncurrent(v) && !x.refusedWrites[x.Key] && !x.inFlux()
	if v.Expires != 0 && isNull(v) && neverArchived && (x.Hold || x.Mode != "") { // it would expire despite the lock
		return status(http.StatusNotImplemented)
	}
	until := instant(x.RetainUntil(x.Start))
	if x.Mode == "" {
		until = 0
	}
	weakens := func(v Version) bool {
		return x.Kind == PutRetention && x.retained(v) && (until < v.Until || x.Mode != v.Mode)
	}
	if weakens(v) {
		return forbidden()
	}
	now, exists := x.state().Keys[x.Key].find(func(o Version) bool { return o.Step == v.Step })
	x.require(exists || x.indefinite || !x.Hold && x.Mode == "")
	x.require(!weakens(now))
	x.commit(func(b *Bucket) {
		b.updateVersion(x.Key, v.Step, func(v *Version) {
			if x.Kind == PutHold {
				v.Hold = x.Hold
			} else {
				v.Mode, v.Until, v.Approximate, v.NotBefore = x.Mode, until, false, 0
			}
		})
	})
	return success()
}
