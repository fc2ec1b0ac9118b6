package reference

import "net/http"

func (x *execution) createBucket() Result {
	if x.User != Owner {
		return forbidden()
	}
	if x.view(majority, scope{}).Exists {
		return conflict()
	}
	x.require(!x.state().Exists || x.inDoubt(scope{}))
	x.commit(func(b *Bucket) {
		if b.Exists = true; x.To.Lock {
			b.Lock, b.Versioning = true, Enabled
		}
	})
	return success()
}

func (x *execution) deleteBucket() Result {
	if _, refusal, ok := x.admit(administer); !ok {
		if refusal.Status == http.StatusNotFound && x.inDoubt(scope{}) && isEmpty(x.state()) && x.maybe() { // only a minority had it
			x.commit(removeBucket)
		}
		return refusal
	}
	if !x.state().Exists && !x.inDoubt(scope{}) {
		return notFound()
	}
	for _, name := range x.keys {
		if len(x.key(anyReplica, name).Versions) > 0 {
			return conflict()
		}
	}
	if (x.contended() || len(x.doubts) > 0 || x.interrupted || x.sharded) && x.maybe() { // the row of a write that is then refused, or an old count
		return conflict()
	}
	for _, k := range x.state().Keys { // an expired object is deleted at some time
		x.require(len(k.Versions) == 1 && x.expired(k.Versions[0]))
	}
	x.commit(removeBucket)
	return success()
}

func removeBucket(b *Bucket) { *b = Bucket{Keys: map[string]Key{}, Uploads: map[int]Upload{}} }

// staleExistence returns the response of a replica that has missed the creation or the deletion of
// the bucket, if the request reaches one.
func (x *execution) staleExistence() (Result, bool) {
	switch exists := x.state().Exists; {
	case x.view(anyReplica, scope{}).Exists == exists:
		return Result{}, false
	case !exists && x.User == Owner:
		return unspecified(), true
	case x.User != Owner && x.maybe():
		return forbidden(), true
	}
	return notFound(), true
}

func (x *execution) headBucket() Result {
	if r, differs := x.staleExistence(); differs {
		return r
	}
	if _, refusal, ok := x.admit(listBucket); !ok {
		return refusal
	}
	r := success()
	if !x.Swift {
		return r
	}
	r.with(Metadata, stepText(x.view(anyReplica, scope{}).Metadata))
	if x.inFlux() || x.diverged || x.sharded && x.wrote || x.state().Versioning != "" { // counts come from one replica
		return r
	}
	var count, bytes int
	for _, k := range x.state().Keys {
		v, exists := k.Object()
		if !exists {
			continue
		}
		if v.Layout != Plain || v.Expires != 0 {
			return r
		}
		count, bytes = count+1, bytes+len(v.Data.Text)
	}
	return r.with(Count, count).with(Bytes, bytes)
}

func (x *execution) listBuckets() Result {
	if x.Strong && x.diverged { // accounts have no storage policy
		return unspecified()
	}
	return success().with(Value, x.view(anyReplica, scope{}).Exists)
}

func (x *execution) putSetting() Result {
	s, refusal, ok := x.admit(administer)
	if !ok && x.Swift && x.User == Owner && x.inDoubt(scope{}) && x.state().Exists && x.maybe() { // a minority has the container
		x.commit(func(b *Bucket) { b.set(x.Setting, x.To) })
	}
	if !ok {
		return refusal
	}
	public := x.Setting == ACLSetting && x.To.ACL.Public || x.Setting == PolicySetting && x.To.Policy.Everyone && !x.To.Policy.Deny
	switch {
	case x.Setting == MetadataSetting && x.Corrupt:
		return badRequest()
	case s.Block && public:
		return forbidden()
	case x.Setting == VersioningSetting && s.Lock && x.To.Versioning != Enabled, x.Setting == LockSetting && s.Versioning != Enabled:
		return conflict()
	}
	x.commit(func(b *Bucket) {
		if b.Exists {
			b.set(x.Setting, x.To)
		}
		if b.Lock { // also if a request to suspend it was admitted before
			b.Versioning = Enabled
		}
	})
	if x.Strong {
		return success()
	}
	rival := func(o *Record) bool {
		return o.Setting != x.Setting && (o.Setting == ACLSetting || o.Setting == BlockSetting)
	}
	if public := s.ACL.Public || x.state().ACL.Public; public && !x.S3ACL && (x.Setting == ACLSetting || x.Setting == BlockSetting) && (x.overlaps(rival) || x.inDoubt(scope{})) {
		x.undefined = "a public ACL and the public access block are changed at once"
	}
	return success()
}

func (x *execution) getSetting() Result {
	s := x.view(anyReplica, scope{}).Settings
	switch {
	case x.User != Owner && (s.Exists || x.maybe()) && !(x.S3ACL && x.may(s, administer, "")):
		return forbidden()
	case !s.Exists:
		return notFound()
	}
	value := x.view(anyReplica, scope{}).Value(x.Setting) // replicas merge each setting on its own
	if value == "" && x.Setting != VersioningSetting && x.Setting != ACLSetting {
		return notFound()
	}
	return success().with(Value, value)
}
