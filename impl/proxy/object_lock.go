package proxy

import (
	"cmp"
	"errors"
	"net/http"
	"strconv"
	"time"

	"apus/impl/client/info"
	"apus/impl/client/metaupdate"
	"apus/impl/lib/caspaxos"
	"apus/impl/swift"
	"apus/impl/swift/objectlock"
	"apus/impl/web"
)

// enforceLock returns an error response for a PUT or DELETE that would destroy a locked
// version or one of its parts. It returns nil if the write may proceed; no lock can then be
// placed on the data that the write destroys.
//
// Writes to containers that have never had versioning need no extra requests. For a version,
// only its own metadata decides, not the bucket's cached settings.
func (c *call) enforceLock(t target) *web.Response {
	h := c.req.Header
	delete(h, objectlock.MarkHeader) // a copy carries its source's headers
	delete(h, objectlock.GuardHeader)
	delete(h, metaupdate.PhaseHeader)
	bucket, role := objectlock.BucketOf(c.path.Container)
	deletes := c.req.Method == http.MethodDelete
	switch {
	case role == objectlock.Parts:
		return c.protectParts(bucket)
	case c.prechecked():
		return nil
	case role == objectlock.Versions:
		if objectlock.RollsBack(h) && !c.hasObjectLock(t, bucket) {
			return nil
		}
		if !deletes && objectlock.CreatesVersion(c.path.Object, c.stamp) {
			objectlock.SetChecked(h)
			return nil
		}
	case !c.hasObjectLock(t, bucket) && (!deletes || t.container.VersionsContainer() == ""):
		return nil
	}
	r := &removal{replicas: c.replicas(t), isVersion: role == objectlock.Versions, lockedBucket: c.hasObjectLock(t, bucket)}
	if t.policy.Index != t.container.PolicyIndex {
		r.copied, r.hasCopy = c.path, true // the reconciler has moved it to the container's policy
	} else if !r.isVersion {
		r.copied, r.hasCopy = objectlock.ArchivedAs(h, c.path.Account)
	}
	switch err := r.check(); {
	case errors.Is(err, errDuplicate):
		return web.NewResponse(http.StatusAccepted)
	case err != nil:
		return updateErrorResponse(err)
	}
	if r.lockedBucket || r.marked { // otherwise a lock may yet be placed, whose guard must refuse the write
		objectlock.SetCheckedAgainst(h, r.guards)
	}
	return nil
}

// guardMargin is how much longer the guard of a new lock lasts than cached settings, for clock skew and requests in flight.
const guardMargin = time.Minute

// guardLifetime is how long object servers refuse unchecked writes after a lock is placed.
func (c *call) guardLifetime() time.Duration {
	return time.Duration(c.opts.recheckContainer)*time.Second + guardMargin
}

// hasObjectLock reports whether the target's bucket may have object lock, according to its cached settings.
func (c *call) hasObjectLock(t target, bucket string) bool {
	settings := t.container
	if bucket != c.path.Container {
		settings = info.Container(c.ctx, c.Server, c.req, c.path.Account, bucket)
	}
	if mayHaveObjectLock(settings) {
		return true
	}
	// A bulk request or a slow upload would keep its settings beyond the guard of a new lock.
	const maxAge = guardMargin / 2
	start, now := c.req.Meta.Start, c.host.Clock.Now()
	if start.IsZero() || now.Sub(start) <= maxAge {
		return false
	}
	settings = info.Renewed(c.ctx, c.Server, c.req, swift.Path{Account: c.path.Account, Container: bucket}, now, maxAge)
	return !settings.OK() || mayHaveObjectLock(settings) // a replica without the database proves nothing
}

func mayHaveObjectLock(settings *info.ContainerInfo) bool {
	if settings.Unconfirmed && settings.VersionsContainer() != "" {
		return true // the replica may have missed that object lock was enabled
	}
	return settings.Sysmeta[objectlock.BucketKey] != "" || settings.Status >= http.StatusInternalServerError
}

// protectParts refuses writes to the parts containers of a bucket with object lock. A part has no lock of its
// own and may belong to any version, so only the code that tracks multipart uploads may change it.
func (c *call) protectParts(bucket string) *web.Response {
	if objectlock.PartWriteAllowed(c.req.Header) {
		return nil
	}
	head := c.derive(http.MethodHead, swift.Path{Account: c.path.Account, Container: bucket}, http.Header{}).req
	info.RequireMajority(head)
	resp := c.Serve(c.ctx, head)
	resp.Discard()
	switch {
	case !resp.OK() && resp.Status != http.StatusNotFound:
		return updateErrorResponse(metaupdate.ErrNoMajority)
	case resp.OK() && resp.Header.Get(objectlock.BucketHeader) != "":
		return updateErrorResponse(objectlock.ErrLocked)
	}
	return nil
}

// errDuplicate is returned for a PUT that repeats the archiving of a locked object.
var errDuplicate = errors.New("the version exists already")

// removal is a PUT or DELETE that may destroy a version.
type removal struct {
	replicas
	isVersion    bool     // the object is in a versions container, rather than in the bucket
	lockedBucket bool     // the bucket has object lock, or its settings are unknown
	marked       bool     // the deletion mark is set, so no lock can be placed
	guards       []string // that the check has read; on all replicas if a tombstone or a link is newest
	// copied is the path of the object's surviving copy, if hasCopy is set.
	copied  swift.Path
	hasCopy bool
}

// check verifies that the object may be destroyed, and sets the deletion mark.
func (r *removal) check() error {
	defer r.c.updates.Acquire(r.c.ctx, r.c.path.String())()
	v, err := r.inspect()
	if err != nil {
		return err
	}
	if r.guards = v.Values(objectlock.GuardHeader); v.Object == nil {
		return r.checkHandoffs(v)
	}
	if !r.destroys(v.Object) {
		return nil
	}
	if err := r.allowed(v.Object, v.Metadata); err != nil {
		return err
	}
	if !r.lockedBucket && (r.c.req.Method != http.MethodDelete || r.hasCopy) {
		return r.preserve(v.Object, v.Metadata)
	}
	result, err := metaupdate.Update(r.c.ctx, r.replicas, v, r.mark)
	switch {
	case errors.Is(err, metaupdate.ErrNotFound), errors.Is(err, metaupdate.ErrDeleted):
		return nil
	case errors.Is(err, metaupdate.ErrNoMajority) && !r.lockedBucket:
		return nil // no lock can be placed without a majority either
	case err != nil:
		return err
	}
	r.marked = true
	return r.preserve(result.Object, result.Metadata)
}

// checkHandoffs covers a version that was written with a lock while its primary nodes were unavailable.
func (r *removal) checkHandoffs(v *metaupdate.View) error {
	if !r.isVersion || !v.Deleted.IsZero() {
		return nil
	}
	object, err := r.searchHandoffs()
	if object == nil || !r.destroys(object) {
		return err
	}
	if err := r.allowed(object, object); err != nil {
		return err
	}
	return r.preserve(object, object)
}

// destroys reports whether the write would replace an object that can have a lock. A conditional
// write chooses its timestamp later.
func (r *removal) destroys(object http.Header) bool {
	return !objectlock.IsLink(object) && (r.c.condition() != nil || r.c.stamp.After(metaupdate.DataTimestamp(object)))
}

func (r *removal) allowed(object, metadata http.Header) error {
	c := r.c
	r.guards = metadata.Values(objectlock.GuardHeader) // the deletion mark replaces stale metadata
	// The lock of the PUT that is rolled back has no guard, unlike one that another client has placed.
	exempt := r.hasCopy || r.isVersion && objectlock.RollsBack(c.req.Header) && len(r.guards) == 0
	if !exempt && objectlock.Of(metadata).Protects(objectlock.BypassesGovernance(c.req.Header), c.host.Clock.Now()) {
		if r.isVersion && c.req.Method == http.MethodPut && !c.stamped && c.declaresETagOf(object) {
			return errDuplicate
		}
		return objectlock.ErrLocked
	}
	// A write that is certain to fail must not leave a mark.
	if holds := c.condition(); holds != nil && (r.isVersion || r.lockedBucket) && !holds(c.conditionState(object)) {
		return errPrecondition
	}
	return nil
}

func (r *removal) mark(v *metaupdate.View) (http.Header, error) {
	if !r.destroys(v.Object) {
		return nil, nil
	}
	if err := r.allowed(v.Object, v.Metadata); err != nil {
		return nil, err
	}
	return objectlock.Marked(v.Metadata, r.c.host.Clock.Now()), nil
}

// preserve makes sure that the copy of a locked object exists and is protected at least as well. The lock may
// have been placed after the copy was made.
func (r *removal) preserve(object, metadata http.Header) error {
	now, lock := r.c.host.Clock.Now(), objectlock.Of(metadata)
	if !r.hasCopy || objectlock.IsLink(object) || !lock.Protects(false, now) {
		return nil
	}
	c := r.c.derive(http.MethodPost, r.copied, http.Header{})
	t, errResp := c.target()
	if errResp != nil {
		errResp.Discard()
		return metaupdate.ErrNoMajority
	}
	p := c.replicas(t)
	v, err := p.inspect()
	if err != nil {
		return err
	}
	result, err := metaupdate.Update(c.ctx, p, v, func(v *metaupdate.View) (http.Header, error) {
		if c.plainETag(v.Object) != r.c.plainETag(object) {
			return nil, objectlock.ErrLocked
		}
		next := lockedLike(lock, v.Metadata, now)
		if next == nil {
			return nil, nil
		}
		objectlock.UpdateGuard(metadata, v.Metadata, next, now, c.guardLifetime())
		return next, objectlock.CheckChange(v.Metadata, next, true, now)
	})
	if errors.Is(err, metaupdate.ErrNotFound) {
		return objectlock.ErrLocked
	} else if err != nil {
		return err
	}
	return p.confirmLock(result)
}

// lockedLike returns the metadata that gives a copy the lock of its original, or nil if the copy is safe as it is.
func lockedLike(lock objectlock.Lock, metadata http.Header, now time.Time) http.Header {
	if next := lock.AddTo(metadata, now); next != nil {
		return next
	}
	guarded, marked := objectlock.Guards(metadata.Get(objectlock.GuardHeader), nil, now), metadata.Get(objectlock.MarkHeader) != ""
	if guarded || marked {
		return nil
	}
	// It needs a new guard: a rival's unlocked copy, or a deletion that was checked before this copy existed, may still be on its way.
	next := metadata.Clone()
	next.Del(objectlock.GuardHeader)
	return next
}

// confirmLock reads an object again after an update has left it locked. It returns an error if a node has stored a newer
// write before it had the lock's guard. Replication would spread that write.
func (p replicas) confirmLock(result *metaupdate.Result) error {
	if result.Metadata.Get(objectlock.GuardHeader) == "" {
		return nil
	}
	v, err := p.inspect()
	if err == nil && (v.Object == nil || metaupdate.DataTimestamp(v.Object) != metaupdate.DataTimestamp(result.Object) ||
		objectlock.Of(result.Metadata).AddTo(v.Metadata, p.c.host.Clock.Now()) != nil) {
		return metaupdate.ErrContended
	}
	return err
}

// storedETag returns the MD5 of the data, given the header of a replica or of a fragment.
func storedETag(object http.Header) string {
	return web.BareETag(cmp.Or(object.Get("X-Object-Sysmeta-Ec-Etag"), object.Get("Etag")))
}

// conditionState returns the state that an object server would report to a conditional write.
func (c *call) conditionState(object http.Header) caspaxos.State {
	s := caspaxos.State{Exists: true, Time: metaupdate.DataTimestamp(object), ETag: storedETag(object)}
	if etag, ok := web.ResolveEtagIsAt(c.req, object); ok {
		s.ETag = web.BareETag(etag)
	}
	size := cmp.Or(object.Get("X-Object-Sysmeta-Symlink-Target-Bytes"), object.Get("X-Object-Sysmeta-Slo-Size"),
		object.Get("X-Object-Sysmeta-Ec-Content-Length"), object.Get("Content-Length"))
	s.Size, _ = strconv.ParseInt(size, 10, 64) // the object server also treats an invalid size as 0
	return s
}
