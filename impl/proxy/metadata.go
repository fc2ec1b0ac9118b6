package proxy

import (
	"context"
	"errors"
	"maps"
	"net/http"
	"slices"
	"strings"

	"apus/impl/client/metaupdate"
	"apus/impl/lib/quorum"
	"apus/impl/proxy/fanout"
	"apus/impl/queue/expiry"
	"apus/impl/queue/registry"
	"apus/impl/ring"
	"apus/impl/s3/replication"
	"apus/impl/swift"
	"apus/impl/swift/objectlock"
	"apus/impl/web"
)

// errPrecondition is returned when the request's precondition does not hold.
var errPrecondition = errors.New("precondition failed")

// replicas are the nodes that take part in updating the metadata of a call's object: its primary nodes, unless
// withHandoffs has replaced some.
type replicas struct {
	c        *call
	t        target
	devices  []*ring.Device
	handoffs bool
}

var _ metaupdate.Replicas = replicas{}

func (c *call) replicas(t target) replicas {
	return replicas{c: c, t: t, devices: slices.Clone(c.primaries(t))}
}

func (c *call) primaries(t target) []*ring.Device {
	return c.fan.Primaries(t.ring, t.ring.Partition(c.swift.Hasher.Hash(c.path)))
}

// Head also returns expired objects: a stale node may have an X-Delete-At that has since been removed.
func (p replicas) Head(ctx context.Context) []metaupdate.Response {
	c := p.c.derive(http.MethodHead, p.c.path, http.Header{swift.BackendReplication: {"true"}})
	return p.send(ctx, fanout.DevicesRequest{
		Method: http.MethodHead, Headers: repeat(c.objectHeader(p.t), len(p.devices)), Nodes: c.objectNodes(p.t, fanout.Reading),
	})
}

func (p replicas) Post(ctx context.Context, at swift.Timestamp, metadata http.Header, urgent bool) []metaupdate.Response {
	c := p.c.derive(http.MethodPost, p.c.path, metadata)
	c.stamp = at
	c.req.Header.Set(metaupdate.ExclusiveHeader, "true")
	c.requireContainer(p.t)
	nodes := c.objectNodes(p.t, fanout.Reading)
	var headers []http.Header
	x, errResp := c.queueEntry()
	if errResp == nil {
		headers, errResp = c.objectWriteHeaders(p.t, nodes.Replicas(), x)
	}
	if errResp != nil {
		errResp.Discard()
		return make([]metaupdate.Response, nodes.Replicas())
	}
	return p.send(ctx, fanout.DevicesRequest{Method: http.MethodPost, Headers: headers, Nodes: nodes, Urgent: urgent})
}

func (p replicas) send(ctx context.Context, r fanout.DevicesRequest) []metaupdate.Response {
	r.Devices, r.Entity, r.TxnID = p.devices, p.c.path.String(), p.c.req.Meta.TxnID
	var responses []metaupdate.Response
	r.Urgent = r.Urgent && !p.t.policy.Strong // the first majority may not be one of voters
	toDevices := func() []fanout.Result {
		if p.t.policy.Strong { // a vote may have passed to another device
			copy(p.devices, p.c.primaries(p.t))
		}
		return p.c.fan.ToDevices(ctx, r)
	}
	results := toDevices()
	if p.t.policy.Strong {
		votes := fanout.Votes(results)
		changing := r.Method == http.MethodHead && len(votes) >= swift.Majority(len(results)) && !quorum.Exists(votes)
		if changing && p.c.fan.EstablishVoters(ctx, r.Nodes, r.Headers[0], r.TxnID) { // the voters were between two configurations
			results = toDevices()
		}
		results = onlyVoters(results)
	}
	for _, a := range results {
		responses = append(responses, metaupdate.Response{Status: a.Status, Header: a.Header})
	}
	return responses
}

func (p *replicas) inspect() (*metaupdate.View, error) {
	if p.t.policy.Strong && p.c.settle(p.t, http.Header{}).Status >= http.StatusInternalServerError {
		return nil, metaupdate.ErrNoMajority
	} else if p.t.policy.Strong { // the votes may have shown another number of voters
		p.devices = slices.Clone(p.c.primaries(p.t))
	}
	return metaupdate.Inspect(p.Head(p.c.ctx))
}

// withHandoffs replaces the primaries that lack the newest data by handoff nodes that have it. An object is on
// handoffs from a PUT with write affinity, or during an outage, until the next replication pass.
func (p replicas) withHandoffs() replicas {
	others := replicas{c: p.c, t: p.t}
	for d := range p.t.ring.Handoffs(p.t.ring.Partition(p.c.swift.Hasher.Hash(p.c.path))) {
		if others.devices = append(others.devices, d); len(others.devices) == 2*len(p.devices) {
			break
		}
	}
	if len(others.devices) == 0 || p.t.policy.Strong {
		return p
	}
	all, n := slices.Concat(p.devices, others.devices), len(p.devices)
	responses := append(p.Head(p.c.ctx), others.Head(p.c.ctx)...)
	p.devices = nil
	for _, i := range metaupdate.Substitute(responses, n) {
		p.devices, p.handoffs = append(p.devices, all[i]), p.handoffs || i >= n
	}
	return p
}

// searchHandoffs returns the header of the newest copy on any primary or handoff node, or nil if there is none.
func (p replicas) searchHandoffs() (http.Header, error) {
	c := p.c.derive(http.MethodHead, p.c.path, http.Header{"X-Newest": {"true"}})
	resp := c.getObject(p.t, c.objectHeader(p.t))
	resp.Discard()
	switch {
	case resp.OK():
		return resp.Header, nil
	case resp.Status == http.StatusNotFound:
		return nil, nil
	}
	return nil, metaupdate.ErrNoMajority
}

// derive returns a pre-authorized call for the proxy's own use, which has none of the client's conditions.
func (c *call) derive(method string, path swift.Path, h http.Header) *call {
	req := c.req.PreAuthorized(method, "", c.req.Source)
	req.SetSwift("v1", path)
	req.Header = h.Clone()
	req.Header.Set(swift.BackendAllowReservedNames, "true")
	if v := c.req.Header.Get(swift.BackendUseReplicationNetwork); v != "" {
		req.Header.Set(swift.BackendUseReplicationNetwork, v)
	}
	return &call{Server: c.Server, ctx: c.ctx, req: req, path: path, stamp: c.stamp}
}

// updateMetadata serves a POST that must keep some of the stored metadata, because a filter requires it or
// because the object may have a lock or a lifecycle mark. It returns nil for an ordinary POST.
func (c *call) updateMetadata(t target) *web.Response {
	bucket, role := objectlock.BucketOf(c.path.Container)
	if role == objectlock.Parts {
		return c.protectParts(bucket)
	} else if c.prechecked() {
		return nil
	}
	lockedBucket := c.hasObjectLock(t, bucket)
	atomic := metaupdate.Requested(c.req.Header) || lockedBucket
	marksNullVersions := t.container.VersionsContainer() != "" && t.container.Sysmeta[registry.RulesKey] != ""
	if !atomic && role != objectlock.Versions && !marksNullVersions {
		return nil
	}
	defer c.updates.Acquire(c.ctx, c.path.String())()
	p := c.replicas(t)
	v, err := p.inspect()
	if err == nil && v.Object == nil && !atomic && role != objectlock.Versions { // a marked object is on a majority
		return nil
	}
	// Only a majority of the primaries can determine whether there is a lock.
	if err != nil && !lockedBucket || err == nil && (!v.OnMajority() || !objectlock.IsLink(v.Object) && !metaupdate.Applies(c.req.Header, v.Object)) {
		p = p.withHandoffs()
		v, err = p.inspect()
	}
	switch {
	case err != nil:
		return updateErrorResponse(err)
	case !atomic && !metaupdate.HasLifecycleMark(v.Metadata) && objectlock.Of(v.Metadata) == objectlock.Lock{}:
		return nil
	}
	request := c.forwardedHeader()
	if !metaupdate.Requested(request) {
		metaupdate.Keep(request, objectlock.MetadataPrefix)
	}
	result, err := metaupdate.Update(c.ctx, p, v, func(v *metaupdate.View) (http.Header, error) { return p.merge(request, v) })
	if err == nil && objectlock.Of(request).Protects(false, c.host.Clock.Now()) {
		err = p.confirmLock(result)
	}
	if err == nil && request.Get("Content-Type") != "" {
		err = metaupdate.SetContentType(c.ctx, p, result, request.Get("Content-Type"))
	}
	if t.policy.Strong && errors.Is(err, metaupdate.ErrNotFound) && !c.settlesDeletion(t, v) {
		return c.noQuorum("object")
	}
	if err != nil {
		return updateErrorResponse(err)
	}
	data := metaupdate.DataTimestamp(result.Object)
	if t.policy.Strong && !(v.Everywhere && data == metaupdate.DataTimestamp(v.Object)) && !c.settlesAt(t, data) {
		return c.noQuorum("object") // the sysmeta may be that of a link on one replica
	}
	resp := web.NewResponse(http.StatusAccepted)
	copySysmeta(resp.Header, result.Object)
	if request.Get("Content-Type") != "" { // listings show it
		c.stamp = result.At
		return c.ensureRow(t, resp)
	}
	return resp
}

// copySysmeta gives the response to a POST the object's sysmeta, as an object server does for the symlink filter.
func copySysmeta(resp, object http.Header) {
	const prefix = "X-Object-Sysmeta-"
	maps.DeleteFunc(resp, func(name string, _ []string) bool { return strings.HasPrefix(name, prefix) })
	for name, values := range object {
		if strings.HasPrefix(name, prefix) {
			resp[name] = values
		}
	}
}

// merge returns the metadata that a POST gives the object, unless the object's lock forbids it.
func (p replicas) merge(request http.Header, v *metaupdate.View) (http.Header, error) {
	now, next := p.c.host.Clock.Now(), metaupdate.Merge(request, v.Metadata)
	replication.MergeHistories(v.Metadata, next)
	locks := objectlock.Of(request).Protects(false, now)
	switch at, expires := expiry.ParseSeconds(v.Metadata.Get("X-Delete-At")); {
	case expires && at > 0 && at <= now.Unix() && !isTrue(request.Get(swift.BackendOpenExpired)):
		return nil, metaupdate.ErrNotFound
	case objectlock.IsLink(v.Object): // the versioning filter repeats the POST on the version
		return next, nil
	case !metaupdate.Applies(request, v.Object), !metaupdate.Unchanged(request, v.Metadata):
		return nil, errPrecondition
	case p.handoffs && (locks || objectlock.Of(next) != objectlock.Of(v.Metadata)): // a deletion would not see it
		return nil, metaupdate.ErrNoMajority
	}
	// The deletion that left the mark may have written a tombstone to any one node.
	if objectlock.MarkAbandoned(next, now) && v.Everywhere && !p.handoffs {
		if object, _ := p.searchHandoffs(); object != nil {
			next.Del(objectlock.MarkHeader)
		}
	}
	objectlock.UpdateGuard(request, v.Metadata, next, now, p.c.guardLifetime())
	err := objectlock.CheckChange(v.Metadata, next, objectlock.BypassesGovernance(request), now)
	switch {
	case err != nil, next.Get(objectlock.MarkHeader) == "":
		return next, err
	case locks: // also if the lock stays the same: a rollback may have set the mark
		return nil, objectlock.ErrDeleting
	case p.t.policy.Strong && metaupdate.Differs(v.Metadata, next, objectlock.TagsPrefix): // a lifecycle pass has selected the object by them
		return nil, objectlock.ErrDeleting
	}
	return next, nil
}

// updateErrorResponse returns the response for an error of packages metaupdate and objectlock.
func updateErrorResponse(err error) *web.Response {
	switch {
	case errors.Is(err, metaupdate.ErrNotFound):
		return web.NewResponse(http.StatusNotFound)
	case errors.Is(err, errPrecondition):
		return web.NewResponse(http.StatusPreconditionFailed)
	case errors.Is(err, metaupdate.ErrInvalid):
		return web.Plain(http.StatusBadRequest, "Invalid metadata")
	case !errors.Is(err, objectlock.ErrLocked) && !errors.Is(err, objectlock.ErrDeleting) && !errors.Is(err, objectlock.ErrExpiring):
		return web.NewResponse(http.StatusServiceUnavailable)
	}
	resp := web.Plain(objectlock.Status(err), "Refused: %v.", err)
	objectlock.SetRefusal(resp.Header, err)
	return resp
}
