package proxy

import (
	"context"
	"fmt"
	"net/http"
	"strconv"
	"strings"

	"apus/impl/client/info"
	"apus/impl/db/merge"
	"apus/impl/lib/atrest"
	"apus/impl/lib/quorum"
	"apus/impl/policy"
	"apus/impl/proxy/fanout"
	"apus/impl/proxy/fragments"
	"apus/impl/ring"
	"apus/impl/swift"
	"apus/impl/swift/effect"
	"apus/impl/swift/objectlock"
	"apus/impl/web"
)

func objectVerbs() map[string]verb {
	return map[string]verb{
		"GET": {readObject, true}, "HEAD": {readObject, true}, "PUT": {checkingPower(putObject), true},
		"POST": {checkingPower(postObject), true}, "DELETE": {checkingPower(deleteObject), true},
		"OPTIONS": {serve: serveOptions},
	}
}

// engine stores and reads the objects of a policy. Package fanout implements it for
// replication and package fragments for erasure coding. Requests without a body use fanout for
// both.
type engine interface {
	Put(ctx context.Context, r fanout.PutRequest) (fanout.Result, error)
	Conditional(ctx context.Context, r fanout.ConditionalRequest) (fanout.Result, swift.Timestamp, error)
	Get(ctx context.Context, r fanout.GetRequest) *web.Response
}

var (
	_ engine = (*fanout.Fanout)(nil)
	_ engine = (*fragments.Engine)(nil)
)

// newECEngines returns the engines of the erasure-coded policies, by policy index.
func (s *Server) newECEngines() (map[int]engine, error) {
	engines := map[int]engine{}
	for _, p := range s.swift.Policies.All() {
		if p.EC == nil {
			continue
		}
		e, err := fragments.New(s.fan, p.EC, s.opts.legacyCRC)
		if err != nil {
			return nil, fmt.Errorf("policy %s: %w", p.Name, err)
		}
		engines[p.Index] = e
	}
	return engines, nil
}

// target is where the object of a request is stored.
type target struct {
	container *info.ContainerInfo
	policy    *policy.Policy
	ring      *ring.Ring
	engine    engine
}

// quorum returns how many of the given number of nodes must accept a write.
func (t *target) quorum(nodes int) int {
	if t.policy.EC != nil {
		return t.policy.EC.Quorum()
	}
	return swift.WriteQuorum(min(nodes, t.ring.Replicas()))
}

// target finds the container of the object, and its policy.
func (c *call) target() (t target, errResp *web.Response) {
	if c.unlisted() && c.req.Header[swift.BackendStoragePolicyIndex] != nil {
		t.container = &info.ContainerInfo{Status: http.StatusNoContent}
	} else {
		t.container = info.Container(c.ctx, c.Server, c.req, c.path.Account, c.path.Container)
	}
	// A majority of the wrong policy's nodes would report the object as missing.
	unknownPolicy := t.container.Unconfirmed && !t.container.OK() && c.req.Header.Get(swift.BackendStoragePolicyIndex) == ""
	if unknownPolicy && info.RequiresMajority(c.req) && len(c.swift.Policies.All()) > 1 {
		t.container = info.ConfirmedContainer(c.ctx, c.Server, c.req, c.path.Account, c.path.Container)
	}
	if t.container.Status >= 500 {
		return t, web.NewResponse(http.StatusServiceUnavailable)
	}
	index := t.container.PolicyIndex
	if v := c.req.Header.Get(swift.BackendStoragePolicyIndex); v != "" {
		n, err := strconv.Atoi(v)
		if err != nil {
			n = -1
		}
		index = n
	}
	t.policy = c.swift.Policies.ByIndex(index)
	if t.policy == nil {
		// The container uses a policy that is missing from this proxy's configuration.
		c.req.Meta.Failures.Add(web.NoRing)
		return t, web.HTML(http.StatusServiceUnavailable, "Unknown Storage Policy")
	}
	c.policy = t.policy
	if t.ring, errResp = c.ring(t.policy.RingName()); errResp != nil {
		return t, errResp
	}
	c.objectRing = t.ring
	if err := t.policy.Fits(t.ring); err != nil {
		c.log().Error("ring does not match its storage policy", "ring", t.policy.RingName(), "err", err)
		c.req.Meta.Failures.Add(web.NoRing)
		return t, web.NewResponse(http.StatusServiceUnavailable)
	}
	if t.engine = c.fan; t.policy.EC != nil {
		t.engine = c.engines[index]
	}
	return t, nil
}

// objectHeader returns the client's headers to forward to the target's object servers.
func (c *call) objectHeader(t target) http.Header {
	h := c.forwardedHeader()
	h[swift.BackendStoragePolicyIndex] = []string{strconv.Itoa(t.policy.Index)}
	if t.policy.Strong {
		askForVote(h, t.ring)
	}
	return swift.WithNextPartPower(h, t.ring.Info().NextPartPower)
}

func readObject(c *call) *web.Response {
	t, errResp := c.target()
	if errResp != nil {
		return errResp
	}
	if denial := c.authorize(t.container.ReadACL); denial != nil {
		return denial
	}
	c.openExpired()
	resp := c.getObject(t, c.objectHeader(t))
	if isRangeStatus(resp.Status) && !web.RangeApplies(c.req, resp.Header) {
		resp.Abandon()
		unranged := c.objectHeader(t)
		delete(unranged, "Range")
		resp = c.getObject(t, unranged)
	}
	c.noteQuorum(t, resp.Status)
	objectlock.ApplyACL(resp.Header)
	if c.req.NeedsPermit() && !c.req.Meta.Permit.Opens(effect.TargetOf(c.path), resp.Header) {
		resp.Abandon()
		return web.NewResponse(http.StatusForbidden)
	}
	if c.foundOtherObject(resp) {
		resp.Abandon()
		return web.Plain(http.StatusServiceUnavailable, "The object has changed since the request was authorized. Repeat it.")
	}
	if resp.OK() && atrest.Encrypted(resp.Header) && !c.acceptsCiphertext() {
		return c.refuseCiphertext(resp)
	}
	cleanHeader(resp.Header)
	if resp.Status/100 == 2 || resp.Status == http.StatusNotModified || resp.Status == http.StatusRequestedRangeNotSatisfiable {
		resp.Header.Set("Accept-Ranges", "bytes")
	}
	if v := resp.Header.Get("Content-Type"); strings.Contains(v, ";") {
		resp.Header.Set("Content-Type", cleanContentType(v))
	}
	return resp
}

// foundOtherObject reports whether a response describes another object than the one whose metadata has authorized the read.
func (c *call) foundOtherObject(resp *web.Response) bool {
	describesObject := resp.Status != http.StatusNotFound && resp.Header["X-Timestamp"] != nil
	if !describesObject || !c.req.NeedsPermit() {
		return false
	}
	on := effect.TargetOf(c.path)
	return !on.Part && !c.req.Meta.Permit.Accepts(on, resp.Header)
}

// isRangeStatus reports whether status results from applying a Range header.
func isRangeStatus(status int) bool {
	return status == http.StatusPartialContent || status == http.StatusRequestedRangeNotSatisfiable
}

// getObject requests an object from its nodes. If-Range is not forwarded: Python Swift's
// servers do not support it, and it must not apply to the range request that resumes a read
// after a node fails.
func (c *call) getObject(t target, h http.Header) *web.Response {
	delete(h, "If-Range")
	r := fanout.GetRequest{
		Method: c.req.Method, Entity: c.path.String(), RawQuery: c.req.RawQuery, Header: h,
		Nodes: c.objectNodes(t, fanout.Reading), Server: fanout.ServerObject, TxnID: c.req.Meta.TxnID,
		Newest: isTrue(c.req.Header.Get("X-Newest")), Majority: info.RequiresMajority(c.req), Strong: t.policy.Strong,
	}
	if c.req.Header[quorum.UndecidedHeader] != nil {
		r.Newest, r.Majority, r.Strong = true, true, false
	}
	resp := t.engine.Get(c.ctx, r)
	if r.Strong && resp.Header[quorum.UndecidedHeader] != nil && !c.prechecked() && c.decide(t) { // a record has no atomic updates
		resp.Discard()
		r.Nodes = r.Nodes.Restart()
		resp = t.engine.Get(c.ctx, r)
	}
	return resp
}

// cleanContentType removes the swift_bytes parameter, which is appended to a large object's
// content type to give listings its size. Earlier parameters, even with that name, belong to
// the client or a filter and are kept.
func cleanContentType(v string) string {
	if rest, last, _ := strings.CutLast(v, ";"); strings.HasPrefix(strings.TrimLeft(last, " \t"), "swift_bytes=") {
		return rest
	}
	return v
}

// writeTarget returns the target of a write, after checking that the client is authorized and
// that the container exists.
func (c *call) writeTarget() (t target, errResp *web.Response) {
	t, errResp = c.target()
	if errResp != nil {
		return t, errResp
	}
	if c.stamped && c.req.Method != http.MethodPost {
		c.req.SyncKey = t.container.SyncKey
	}
	if denial := c.authorize(t.container.WriteACL); denial != nil {
		return t, denial
	}
	if !c.prechecked() {
		c.req.MarkForeignLink()
	} else if !objectlock.IsChecked(c.req.Header) {
		objectlock.SetChecked(c.req.Header)
	}
	if c.req.Method == http.MethodDelete && t.container.Status == http.StatusNotFound && t.container.Degraded {
		return t, web.NewResponse(http.StatusServiceUnavailable) // the client would take a 404 to mean that the object is gone
	}
	if !t.container.OK() && c.req.Header[merge.CommittedDeletion] == nil {
		return t, web.NewResponse(http.StatusNotFound)
	}
	return t, nil
}

func putObject(c *call) *web.Response {
	req := c.req
	ifNoneMatch, conditional := req.Header["If-None-Match"]
	if conditional && !hasStar(ifNoneMatch[0]) {
		return web.Plain(http.StatusBadRequest, "If-None-Match only supports *")
	}
	t, errResp := c.writeTarget()
	if errResp != nil {
		return errResp
	}
	c.setContentType()
	if errResp := c.checkObject(); errResp != nil {
		return errResp
	}
	if errResp := c.checkContentType(); errResp != nil {
		return errResp
	}
	x, errResp := c.expiry()
	if errResp != nil {
		return errResp
	}
	if c.dryRun() {
		return web.NewResponse(http.StatusNoContent)
	}
	if errResp := c.beforeWrite(); errResp != nil {
		return errResp
	}
	return c.noteWritten(c.storeObject(t, x, conditional))
}

// beforeWrite calls the request's BeforeWrite, or arranges for that at the end of its body.
func (c *call) beforeWrite() *web.Response {
	req, before := c.req, c.req.BeforeWrite
	switch {
	case before == nil:
	case req.Method == http.MethodPut && req.ContentLength != 0:
		own := *req
		own.Body = &web.GatedBody{Reader: req.Body, Length: req.ContentLength, Gate: func() error { return before(c.ctx) }}
		c.req = &own
	case before(c.ctx) != nil:
		return web.NewResponse(http.StatusServiceUnavailable)
	}
	return nil
}

// noteWritten adds swift.BackendWritten to the response to a PUT or DELETE that has stored something. An unconditional
// DELETE leaves a tombstone even if it gets 404.
func (c *call) noteWritten(resp *web.Response) *web.Response {
	isPlainDelete := c.req.Method == http.MethodDelete && c.condition() == nil && c.req.Header["X-If-Delete-At"] == nil
	if resp.OK() || isPlainDelete && resp.Status == http.StatusNotFound {
		resp.Header[swift.BackendWritten] = []string{c.stamp.Internal()}
	}
	return resp
}

// storeObject performs a PUT that has been validated.
func (c *call) storeObject(t target, x queueEntry, ifNoneMatch bool) *web.Response {
	req := c.req
	if t.policy.Strong { // first, because the lock check depends on the timestamp
		if errResp := c.orderPut(t); errResp != nil {
			return errResp
		}
	}
	if errResp := c.enforceLock(t); errResp != nil {
		return errResp
	}
	c.requireContainer(t)
	nodes := c.objectNodes(t, fanout.Writing)
	headers, errResp := c.objectWriteHeaders(t, nodes.Replicas(), x)
	if errResp != nil {
		return errResp
	}
	c.footers.callback = req.Footers
	if holds := c.condition(); holds != nil {
		return c.ensureRow(t, c.checkContainer(t, c.writeIf(holds, t, headers)))
	}
	a, err := c.put(c.ctx, t, fanout.PutRequest{
		Entity: c.path.String(), Headers: headers, Nodes: nodes, Body: req.Body, Length: req.ContentLength, Footers: c.footers.source(),
		MaxSize: c.swift.Limits.MaxFileSize, IfNoneMatch: ifNoneMatch && !t.policy.Strong, Stable: c.stored(t), TxnID: req.Meta.TxnID,
		RequireQuorum: isTrue(req.Header.Get(swift.BackendRequireQuorum)), NeedsPrimaries: c.needsPrimaries(t, fanout.Writing),
		StableLate: func() bool { return c.storedLate(t) },
	})
	if err != nil {
		return c.abortedWrite(err)
	}
	if c.overtaken && a.Status == http.StatusServiceUnavailable {
		return supersededWrite("The metadata of the object has changed during the upload. Repeat it.")
	}
	c.noteQuorum(t, a.Status)
	resp := clientResponse(a)
	if resp.Status == http.StatusCreated || resp.Status == http.StatusUnprocessableEntity {
		resp.Header.Set("Last-Modified", web.LastModified(c.stamp))
	}
	return c.ensureRow(t, c.checkContainer(t, resp))
}

// supersededWrite returns the response to a write that can only succeed with a later timestamp.
func supersededWrite(message string) *web.Response {
	resp := web.Plain(http.StatusServiceUnavailable, "%s", message)
	resp.Header.Set(quorum.SupersededHeader, "true")
	return resp
}

// requireContainer keeps the rows of a write from bringing back a deleted container, in S3 and in strong policies.
func (c *call) requireContainer(t target) {
	if c.req.Meta.StrictContainers || t.policy.Strong {
		c.req.Header.Set(merge.RequireContainer, "true")
	}
}

// abortedWrite returns the response to a write that failed because of the client's body or its footers.
func (c *call) abortedWrite(err error) *web.Response {
	if c.footers.err != nil {
		resp := web.FromError(err)
		if resp.Status >= http.StatusInternalServerError {
			c.log().Error("cannot get PUT footers", "path", c.path.String(), "txn", c.req.Meta.TxnID, "err", err)
		}
		return resp
	}
	switch swift.KindOf(err) {
	case swift.Timeout:
		c.events.Tick("", "object.client_timeouts")
	case swift.ClientGone:
		c.events.Tick("", "object.client_disconnects")
	}
	c.log().Info("cannot read PUT request body", "path", c.path.String(), "txn", c.req.Meta.TxnID, "err", err)
	return web.NewResponse(swift.KindOf(err).Status())
}

func hasStar(list string) bool {
	for v := range strings.SplitSeq(list, ",") {
		if strings.Trim(strings.TrimSpace(v), `"`) == "*" {
			return true
		}
	}
	return false
}

// openExpired honors X-Open-Expired if allow_open_expired is set, giving access to an expired
// object that has not been deleted yet.
func (c *call) openExpired() {
	if c.opts.allowOpenExpired && isTrue(c.req.Header.Get("X-Open-Expired")) {
		c.req.Header.Set(swift.BackendOpenExpired, "true")
	}
}

func postObject(c *call) *web.Response {
	c.openExpired()
	t, errResp := c.writeTarget()
	if errResp != nil {
		return errResp
	}
	if errResp := c.checkMetadata("object"); errResp != nil {
		return errResp
	}
	if errResp := c.checkContentType(); errResp != nil {
		return errResp
	}
	x, errResp := c.expiry()
	if errResp != nil {
		return errResp
	}
	if c.dryRun() {
		return web.NewResponse(http.StatusNoContent)
	}
	if errResp := c.beforeWrite(); errResp != nil {
		return errResp
	}
	c.requireContainer(t) // the object may be that of a PUT whose rows have not arrived yet
	if resp := c.updateMetadata(t); resp != nil {
		return resp
	}
	if t.policy.Strong {
		return c.ensureRow(t, c.postStrong(t, x))
	}
	nodes := c.objectNodes(t, fanout.Reading)
	headers, errResp := c.objectWriteHeaders(t, nodes.Replicas(), x)
	if errResp != nil {
		return errResp
	}
	return clientResponse(c.fan.Post(c.ctx, fanout.EachRequest{
		Method: http.MethodPost, Entity: c.path.String(), Headers: headers, Nodes: nodes, TxnID: c.req.Meta.TxnID,
	}))
}

func deleteObject(c *call) *web.Response {
	t, errResp := c.writeTarget()
	if errResp != nil {
		return errResp
	}
	if c.dryRun() {
		return web.NewResponse(http.StatusNoContent)
	}
	if t.policy.Strong && c.condition() == nil { // first, because the lock check depends on the timestamp
		if errResp := c.order(t); errResp != nil {
			return errResp
		}
	}
	if errResp := c.checkDeleteAt(t); errResp != nil {
		return errResp
	}
	if errResp := c.enforceLock(t); errResp != nil {
		return errResp
	}
	if objectlock.Prepares(c.req.Header) {
		return web.NewResponse(http.StatusNoContent)
	}
	if errResp := c.beforeWrite(); errResp != nil {
		return errResp
	}
	return c.noteWritten(c.storeTombstone(t))
}

// storeTombstone performs a DELETE that has been validated.
func (c *call) storeTombstone(t target) *web.Response {
	nodes := c.objectNodes(t, fanout.Deleting)
	headers, errResp := c.objectWriteHeaders(t, nodes.Replicas()+nodes.DeleteHandoffs(), queueEntry{})
	if errResp != nil {
		return errResp
	}
	if holds := c.condition(); holds != nil {
		resp := c.writeIf(holds, t, headers)
		if resp.Status == http.StatusNotFound && t.policy.Strong {
			return c.ensureRowOfEarlierDelete(t, resp)
		}
		return c.ensureRow(t, resp)
	}
	if t.policy.Strong {
		return c.ensureRow(t, c.deleteStrong(t, headers))
	}
	return c.bestResponse(fanout.EachRequest{
		Method: http.MethodDelete, Entity: c.path.String(), Headers: headers, Nodes: nodes, Count: len(headers), Extra: nodes.DeleteHandoffs(),
	}, map[int]int{http.StatusNotFound: http.StatusNoContent})
}
