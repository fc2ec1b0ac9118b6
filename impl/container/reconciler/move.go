package reconciler

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"net/http"
	"strconv"

	"apus/impl/assert"
	"apus/impl/client/info"
	"apus/impl/client/internalclient"
	"apus/impl/db/misplaced"
	"apus/impl/lib/atrest"
	"apus/impl/rare"
	"apus/impl/swift"
	"apus/impl/swift/objectlock"
	"apus/impl/telemetry/logs"
	"apus/impl/web"
)

const sizeHeader = "X-Object-Sysmeta-Slo-Size" // the total size of a large object

// reconcile processes an entry and reports whether it is finished.
func (p *pass) reconcile(ctx context.Context, e misplaced.Entry, log *slog.Logger) bool {
	ctx = atrest.WithOverride(ctx) // encrypted objects move as they are stored, which needs no root secret
	to, known := p.containerPolicy(ctx, e.Object.Parent())
	if !known {
		p.stats.count(ctx, log, slog.LevelDebug, "unavailable_container", "unable to determine the destination policy_index")
		return false
	}
	if to == e.Policy {
		p.stats.count(ctx, log, slog.LevelDebug, "noop_object", "container policy_index matches queue policy index")
		return true
	}
	log = log.With("destination", to)
	for _, index := range []int{e.Policy, to} {
		if !p.canMove(index) {
			p.stats.count(ctx, log, slog.LevelDebug, "ppi_skip", "policy in the middle of a part power increase (PPI)", "policy", index)
			return false
		}
	}
	e, err := p.newestEntry(ctx, e)
	if err != nil {
		p.stats.count(ctx, log, slog.LevelWarn, "unavailable_source", "the source object is unavailable", "error", err.Error())
		return false
	}
	if e.IsReconcilerTombstone() {
		return p.clean(ctx, e, log)
	}
	h, err := p.client.Send(ctx, request(http.MethodHead, e.Object, to), isConclusive)
	if err != nil {
		p.stats.count(ctx, log, slog.LevelDebug, "unavailable_destination", "unable to determine the destination timestamp, if any", "error", err.Error())
		return false
	}
	if have := dataTimestamp(h); !have.Before(e.At) {
		rare.MisplacedOvertaken.Hit()
		if h.Get(swift.BackendDataTimestamp) == "" || p.majorityHas(ctx, e, to) {
			p.stats.count(ctx, log, slog.LevelDebug, "found_object", "destination is newer than queue", "found", have.Internal())
			return p.clean(ctx, e, log)
		}
		if have.Offset() == 0 || have.Counter() == 0 && have.DeletedAt() == have { // a client's write, which replication spreads to the other nodes
			p.stats.count(ctx, log, slog.LevelDebug, "unavailable_destination", "too few nodes have the destination object", "found", have.Internal())
			return false
		}
	}
	p.stats.count(ctx, log, slog.LevelDebug, "misplaced_object", "should be in the destination")
	switch p.move(ctx, e, to, log) {
	case moved:
		return p.clean(ctx, e, log)
	case nothingToMove:
		return true
	}
	return false
}

// newestEntry returns the entry for the source's last write, if the queue row of e may hide that. A row that was
// queued again has a later timestamp than its object, and its removal also covers the rows of all writes in between.
func (p *pass) newestEntry(ctx context.Context, e misplaced.Entry) (misplaced.Entry, error) {
	if e.Recorded.Ticks() <= e.At.Ticks() {
		return e, nil
	}
	head := request(http.MethodHead, e.Object, e.Policy)
	info.RequireMajority(head)
	h, err := p.client.Send(ctx, head, isConclusive)
	if at := dataTimestamp(h); err == nil && at.After(e.At) && at.Ticks() <= e.Recorded.Ticks() {
		e.At, e.Deleted = at, h.Get(swift.BackendDataTimestamp) == ""
	}
	return e, err
}

// outcome is the result of an attempt to move an object.
type outcome int

const (
	retryLater    outcome = iota // a later pass must retry
	moved                        // the copy in the wrong policy is no longer needed
	nothingToMove                // there is nothing to move and nothing known to remove
)

// request builds a request for the newest version of an object in a policy. Expired objects
// are moved too, because the expirer looks for them in the correct policy.
func request(method string, object swift.Path, policy int) *web.Request {
	req := internalclient.Request(method, object)
	req.Header.Set(swift.BackendStoragePolicyIndex, strconv.Itoa(policy))
	objectlock.AllowPartWrite(req.Header) // the reconciler only moves objects whose write was already allowed
	if method == http.MethodGet || method == http.MethodHead {
		req.Header.Set("X-Newest", "true")
		// New object servers use the first header, old ones the second.
		req.Header.Set(swift.BackendOpenExpired, "true")
		req.Header.Set(swift.BackendReplication, "true")
	}
	return req
}

// isConclusive accepts the statuses that show whether an object exists.
func isConclusive(status int) bool { return status/100 == 2 || status/100 == 4 }

func backendTimestamp(h http.Header) swift.Timestamp {
	t, err := swift.ParseTimestamp(h.Get(swift.BackendTimestamp))
	if err != nil {
		return swift.Timestamp{}
	}
	return t
}

// dataTimestamp returns the timestamp of the body or the tombstone.
func dataTimestamp(h http.Header) swift.Timestamp {
	t, err := swift.ParseTimestamp(h.Get(swift.BackendDataTimestamp))
	if err != nil {
		return backendTimestamp(h)
	}
	return t
}

// majorityHas reports whether a majority of an object's primaries in the correct policy have a
// version at least as new as the entry. After an interrupted pass, only one may have it.
func (p *pass) majorityHas(ctx context.Context, e misplaced.Entry, to int) bool {
	r, err := p.rings.Ring(p.swift.Policies.ByIndex(to).RingName())
	if err != nil {
		return false
	}
	responses, replicas := p.headPrimaries(ctx, r, e.Object, request(http.MethodHead, e.Object, to).Header)
	have := 0
	for _, h := range responses {
		if !dataTimestamp(h).Before(e.At) {
			have++
		}
	}
	return have >= swift.Majority(replicas)
}

// move copies an object or its tombstone from the wrong policy to the policy with index to.
func (p *pass) move(ctx context.Context, e misplaced.Entry, to int, log *slog.Logger) outcome {
	if assert.Check(to != e.Policy, "an object is never moved out of the policy of its container", e) != nil {
		return retryLater
	}
	get := request(http.MethodGet, e.Object, e.Policy)
	info.RequireMajority(get) // the source is deleted afterwards, along with any POST that the copy lacks
	resp, err := p.client.Do(ctx, get, isConclusive)
	if err != nil {
		p.stats.count(ctx, log, slog.LevelWarn, "unavailable_source", "the source object is unavailable", "error", err.Error())
		return retryLater
	}
	source := backendTimestamp(resp.Header)
	switch {
	case resp.Status == http.StatusNotFound && e.Deleted:
		resp.Discard()
		return p.delete(ctx, e, to, log)
	case resp.OK() && !dataTimestamp(resp.Header).Before(e.At):
		return p.copy(ctx, e, to, resp, log)
	}
	resp.Abandon()
	if resp.Status == http.StatusNotFound && source.After(e.At) {
		p.stats.count(ctx, log, slog.LevelDebug, "noop_object", "the source was deleted after it was queued", "found", source.Internal())
		return nothingToMove
	}
	if resp.Status == http.StatusNotFound && p.tooOld(e.At.Time()) {
		p.stats.count(ctx, log, logs.LevelCritical, "lost_source", "was not available and has expired")
		return nothingToMove // a node that returns may still have it
	}
	rare.MisplacedAway.Hit()
	p.stats.count(ctx, log, slog.LevelWarn, "unavailable_source", "the source is missing or older than the queue entry", "status", resp.Status, "found", source.Internal())
	return retryLater
}

// delete writes the tombstone in the correct policy.
func (p *pass) delete(ctx context.Context, e misplaced.Entry, to int, log *slog.Logger) outcome {
	at := e.Moved(swift.Timestamp{})
	log = log.With("at", at.Internal())
	p.stats.count(ctx, log, slog.LevelDebug, "delete_attempt", "will be deleted")
	req := request(http.MethodDelete, e.Object, to)
	req.Header.Set("X-Timestamp", at.Internal())
	// 403 means that object lock protects the object, which the misplaced DELETE could not
	// see. The object is kept.
	if _, err := p.client.Send(ctx, req, internalclient.OK(403, 404)); err != nil {
		p.stats.count(ctx, log, slog.LevelWarn, "delete_failed", "was not deleted", "error", err.Error())
		return retryLater
	}
	p.stats.count(ctx, log, slog.LevelInfo, "delete_success", "was deleted")
	return moved
}

// isCreated accepts only the status that shows that a quorum stored the object.
func isCreated(status int) bool { return status == http.StatusCreated }

// copy writes the object in resp to the correct policy. The destination rejects a body that is
// truncated or does not match its ETag.
func (p *pass) copy(ctx context.Context, e misplaced.Entry, to int, resp *web.Response, log *slog.Logger) outcome {
	defer resp.Abandon()
	at := e.Moved(backendTimestamp(resp.Header))
	log = log.With("at", at.Internal())
	p.stats.count(ctx, log, slog.LevelDebug, "copy_attempt", "will be moved")
	req := request(http.MethodPut, e.Object, to)
	maps.Copy(req.Header, internalclient.ObjectHeaders(resp.Header))
	if size := resp.Header.Get(sizeHeader); size != "" { // proxies strip swift_bytes from the content type
		req.Header.Set("Content-Type", resp.Header.Get("Content-Type")+";swift_bytes="+size)
	}
	req.Header.Set(swift.BackendContentTypeOverridden, "true") // a delete marker has such a parameter too
	req.Header.Set("X-Timestamp", at.Internal())
	req.Body, req.ContentLength = resp.Body, resp.ContentLength
	_, err := p.client.Send(ctx, req, isCreated)
	if internalclient.Status(err) == http.StatusAccepted && p.majorityHas(ctx, e, to) {
		err = nil // 202 only shows that one node had it from an interrupted pass, so the majority was checked
	}
	if err != nil {
		metric, level := "copy_failed", slog.LevelWarn
		if u := new(internalclient.UnexpectedResponse); !errors.As(err, &u) {
			metric, level = "unhandled_error", slog.LevelError
		}
		p.stats.count(ctx, log, level, metric, "was not moved", "error", err.Error())
		return retryLater
	}
	rare.MisplacedMoved.Hit()
	p.stats.count(ctx, log, slog.LevelDebug, "copy_success", "was moved")
	return moved
}

// clean deletes the object from the wrong policy, unless it is newer than the entry. A
// client's tombstone is left unchanged: a newer one would be listed in that policy too, be
// queued, and be replaced again without end. A reconciler's tombstone may have reached only
// one node, so it is sent again.
func (p *pass) clean(ctx context.Context, e misplaced.Entry, log *slog.Logger) bool {
	if e.Deleted && !e.IsReconcilerTombstone() {
		h, err := p.client.Send(ctx, request(http.MethodHead, e.Object, e.Policy), isConclusive)
		if err == nil && !dataTimestamp(h).Before(e.At) {
			return true
		}
	}
	log = log.With("tombstone", e.Tombstone().Internal())
	p.stats.count(ctx, log, slog.LevelDebug, "cleanup_attempt", "will be deleted from the policy it is in")
	req := request(http.MethodDelete, e.Object, e.Policy)
	req.Header.Set("X-Timestamp", e.Tombstone().Internal())
	if _, err := p.client.Send(ctx, req, internalclient.OK(404)); err != nil {
		p.stats.count(ctx, log, slog.LevelDebug, "cleanup_failed", "was not cleaned up", "error", err.Error())
		return false
	}
	p.stats.count(ctx, log, slog.LevelDebug, "cleanup_success", "was removed from the policy it was in")
	return true
}
