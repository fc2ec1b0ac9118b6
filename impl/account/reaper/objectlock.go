package reaper

import (
	"context"
	"net/http"
	"slices"
	"strconv"

	"apus/impl/client/metaupdate"
	"apus/impl/lib/panics"
	"apus/impl/lib/quorum"
	"apus/impl/ring"
	"apus/impl/swift"
	"apus/impl/swift/objectlock"
	"apus/impl/web"
)

// The reaper deletes directly on the object servers, so it enforces object lock itself. Locked
// versions are kept until their retention ends. A bucket with object lock is deleted after its
// versions container, and its parts containers after both, so that no version loses its
// link or its parts. Parts therefore stay while a primary of a deleted bucket's versions container is down.

// awaitsLocks reports whether the container must be left for a later pass. Otherwise it sets c.checkLocks.
func (c *containerJob) awaitsLocks(ctx context.Context, containers *ring.Ring) bool {
	bucket, role := objectlock.BucketOf(c.path.Container)
	if role == objectlock.Versions {
		c.checkLocks = true
		return false
	}
	b := c.survey(ctx, containers, bucket)
	c.checkLocks = b.locked
	if !b.conclusive() || b.locked && role == objectlock.Parts {
		return true
	}
	if !b.locked && role != objectlock.Parts {
		return false
	}
	// Parts wait for the versions even if no bucket has object lock, since the bucket may be deleted.
	// A single replica may then be the only one that lists a locked version.
	versions := c.survey(ctx, containers, objectlock.VersionsOf(bucket))
	return versions.exists || !versions.conclusive() || !b.exists && versions.responded < versions.replicas
}

// mayHaveObjectLock is false if a majority of the replicas of the container's bucket confirms that it has no object lock.
func (c *containerJob) mayHaveObjectLock(ctx context.Context, containers *ring.Ring) bool {
	bucket, _ := objectlock.BucketOf(c.path.Container)
	b := c.survey(ctx, containers, bucket)
	return b.locked || !b.conclusive()
}

// replicaStates summarizes the responses of the primaries of a container.
type replicaStates struct {
	replicas, responded int
	exists, locked      bool // on any replica
	lacksVoters         bool // the cluster has a strong policy, and no quorum of voters has responded
}

func (s replicaStates) conclusive() bool {
	return s.responded >= swift.Majority(s.replicas) && !s.lacksVoters
}

// hasQuorum reports whether a quorum of voters has responded. Primaries can lack a strong write while a replica moves.
func (c *containerJob) hasQuorum(of swift.Path, responses []metaupdate.Response) bool {
	var votes []quorum.Vote
	for _, r := range responses {
		if v, ok := quorum.Parse(r.Header); ok {
			votes = append(votes, v)
		}
	}
	if !quorum.Exists(votes) {
		c.host.Log.Warn("cannot check for object lock without a quorum of voters; see apus health", "path", of.String())
		return false
	}
	return true
}

func (c *containerJob) survey(ctx context.Context, containers *ring.Ring, name string) replicaStates {
	db := c.locate(containers, swift.Path{Account: c.name, Container: name})
	h, strong := http.Header{}, c.swift.Policies.HasStrong()
	if strong {
		h.Set(quorum.Header, "0")
	}
	responses := c.headAll(ctx, db.nodes, db.part, db.path, h)
	s := replicaStates{replicas: len(db.nodes), lacksVoters: strong && !c.hasQuorum(db.path, responses)}
	for _, r := range responses {
		found := r.Status/100 == 2
		if found || r.Status == http.StatusNotFound {
			s.responded++
		}
		s.exists = s.exists || found
		s.locked = s.locked || found && r.Header.Get(objectlock.BucketHeader) != ""
	}
	return s
}

// locked reports whether an object has a lock, or its nodes cannot confirm that it has none. A majority can,
// unless it knows nothing of the object, which may then be on the other primaries or on handoffs.
func (c *containerJob) locked(ctx context.Context, strong bool, objects *ring.Ring, part uint32, target swift.Path, h http.Header) bool {
	if strong {
		h.Set(quorum.Header, strconv.Itoa(objects.PartPower()))
	}
	primaries := c.headAll(ctx, objects.Primaries(part), part, target, h)
	if strong && !c.hasQuorum(target, primaries) {
		return true
	}
	now := c.host.Clock.Now()
	for _, r := range primaries { // one fast clock must not end a retention
		if theirs, ok := web.ParseDate(r.Header.Get("Date")); ok && theirs.Before(now) {
			now = theirs
		}
	}
	protects := func(object, metadata http.Header) bool {
		return !objectlock.IsLink(object) && objectlock.Of(metadata).Protects(false, now)
	}
	switch v, err := metaupdate.Inspect(primaries); {
	case err != nil:
		return true
	case v.Object != nil:
		return protects(v.Object, v.Metadata)
	case !v.Deleted.IsZero():
		return false
	case slices.ContainsFunc(primaries, func(r metaupdate.Response) bool { return r.Status != http.StatusNotFound }):
		return true
	}
	var handoffs []*ring.Device
	for dev := range objects.Handoffs(part) {
		if handoffs = append(handoffs, dev); len(handoffs) == len(primaries) { // as many as a proxy uses by default
			break
		}
	}
	return slices.ContainsFunc(c.headAll(ctx, handoffs, part, target, h), func(r metaupdate.Response) bool {
		return r.Status != http.StatusNotFound && (r.Status/100 != 2 || protects(r.Header, r.Header))
	})
}

func (c *containerJob) headAll(ctx context.Context, nodes []*ring.Device, part uint32, target swift.Path, h http.Header) []metaupdate.Response {
	responses := make([]metaupdate.Response, len(nodes))
	var wg panics.WaitGroup
	for i, dev := range nodes {
		wg.Go(func() {
			if resp, err := c.request(ctx, http.MethodHead, dev, part, target, "", h.Clone()); err == nil {
				resp.Discard()
				responses[i] = metaupdate.Response{Status: resp.Status, Header: resp.Header}
			}
		})
	}
	wg.Wait()
	return responses
}
