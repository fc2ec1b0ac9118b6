package reference

import (
	"net/http"
	"slices"
)

// This file has the two contracts for overlapping requests; see the package comment.

// races reports whether a request in an eventual policy meets a write of its key or of its bucket's settings.
func (c *Checker) races(r *Record, round []*Record) bool {
	return !c.Strong && slices.ContainsFunc(round, r.meets) && !c.newestUploadWins(round)
}

// newestUploadWins reports whether a round has only unconditional uploads of plain, replicated objects in an eventual
// policy. As in Swift, none of them depends on another, and all succeed.
func (c *Checker) newestUploadWins(round []*Record) bool {
	if c.Strong || c.Coded || c.states[0].Versioning != "" {
		return false
	}
	return !slices.ContainsFunc(round, func(o *Record) bool { return o.Kind != Put || o.conditional() })
}

// meets reports whether another request of the round writes r's key or the bucket's settings before r ends. It may have
// ended itself, because a write goes on at the last replica after its response.
func (r *Record) meets(o *Record) bool {
	sameBatch := r.Bulk && o.Bulk && r.Start.Equal(o.Start)
	if o == r || sameBatch || o.Start.After(r.End) {
		return false
	}
	return o.writesSettings() || o.Key == r.Key && (o.replaces() || o.Kind.Updates())
}

func (r *Record) writesSettings() bool {
	return slices.Contains([]Kind{CreateBucket, DeleteBucket, PutSetting}, r.Kind)
}

// replaces reports whether a request can change which versions its key has, or which is current.
func (r *Record) replaces() bool {
	return r.stores() || slices.Contains([]Kind{Delete, DeleteSLO, Restore}, r.Kind)
}

// refused reports whether a request has got an error that promises that nothing has changed. The 404 of a read is
// no refusal but a statement about the key, which some state must explain.
func (r *Record) refused() bool {
	if r.Kind.Reads() && r.Result.Status == http.StatusNotFound {
		return false
	}
	return r.Result.Status >= http.StatusBadRequest && !r.Result.Indefinite()
}

// serialized reports whether the writes of a key commit in its record throughout the round.
func (x *execution) serialized() bool {
	return x.Strong && x.trail[0].Versioning != "" && x.state().Versioning != ""
}

// competes reports whether a request may miss some replicas because of another write of its key. A replica refuses
// a conditional write if it has promised itself to another or has newer metadata, and an update if it lacks the object.
func (c *Checker) competes(r *Record, round []*Record) bool {
	votes := func(o *Record) bool { return !o.Swift && o.conditional() }
	return !r.Kind.Reads() && slices.ContainsFunc(round, func(o *Record) bool {
		switch {
		case o == r || o.Key != r.Key || o.Kind.Reads():
			return false
		case votes(r):
			return votes(o) || o.Kind.Updates()
		case r.Kind == Post:
			return o.Kind != Post
		}
		return !c.Strong && r.Kind.Updates() && o.replaces()
	})
}

// mayLoseUpdate reports whether a change of metadata, tags or grants can go to an object that another request has already
// copied to the versions container, or to a link that it has replaced; see docs/known-issues.md. Locks are never lost.
func (x *execution) mayLoseUpdate() bool {
	if x.serialized() || x.state().Versioning == "" {
		return false
	}
	_, hasNull := x.state().Keys[x.Key].Select(Null)
	amendsNull := hasNull && (x.Kind == PutTags || x.Kind == PutACL)
	if x.Kind != Post && !amendsNull {
		return false
	}
	overwrites := func(o *Record) bool {
		if x.Kind == PutACL { // the S3 API archives the new grants
			return o.Key == x.Key && o.Swift && !o.Kind.Reads()
		}
		return o.Key == x.Key && (o.replaces() || o.Kind == PutACL)
	}
	return !x.Strong && x.overlaps(overwrites) || x.inDoubt(scope{key: x.Key})
}

// mixesWrites reports whether a replica can have the data of one write of a key and the attributes of another.
func (x *execution) mixesWrites(key string) bool {
	return !x.serialized() && x.inFluxAt(key) && x.updated[key]
}

// deletionStatus returns the response to a DELETE of the Swift API, which writes its tombstone whether or not it finds an
// object. Without a record, the status tells only what most replicas had when the tombstone reached them.
func (x *execution) deletionStatus(found bool) Result {
	if x.inFlux() && !x.serialized() {
		found = x.Result.OK()
	}
	if !found {
		return notFound()
	}
	return success()
}
