package syncer

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"apus/impl/assert"
	"apus/impl/client/info"
	"apus/impl/client/internalclient"
	"apus/impl/db/broker"
	"apus/impl/db/misplaced"
	"apus/impl/event"
	"apus/impl/host"
	"apus/impl/rare"
	"apus/impl/swift"
	"apus/impl/web"
)

const versionsLink = "X-Object-Sysmeta-Versions-Symlink"

// tally counts the work done for a container.
type tally struct{ puts, deletes, bytes atomic.Int64 }

// syncRow sends the change that a row describes, and reports whether the remote now has it.
func (j *job) syncRow(ctx context.Context, o *broker.Object) bool {
	if assert.Check(j.checked && !j.stale, "a row is sent only after the destination has been compared with other replicas") != nil {
		return false
	}
	data, _, changed, err := o.Times()
	switch {
	case err != nil:
	case o.Deleted && o.Policy != j.policy && data.Counter() != 0, misplaced.Entry{At: data, Deleted: o.Deleted}.IsReconcilerTombstone():
		// The reconciler has moved the object to another policy, where it still exists. This replica may not have adopted that policy yet.
	case o.Deleted:
		err = j.delete(ctx, o, data)
	default:
		err = j.put(ctx, o, changed)
	}
	if err == nil {
		return true
	}
	if ctx.Err() != nil {
		return false
	}
	j.failed()
	from := j.source.String()
	switch status(err) {
	case http.StatusUnauthorized:
		j.host.Log.Info("Unauth", "sync_from", from, "sync_to", j.to.URL.String())
	case http.StatusNotFound:
		j.host.Log.Info("Not found", "sync_from", from, "sync_to", j.to.URL.String(), "object", o.Name)
	default:
		j.host.Log.Error("ERROR Syncing", "sync_from", from, "sync_to", j.to.URL.String(), "object", o.Name, "error", err.Error())
	}
	return false
}

// The backoff and the number of attempts for a request that the remote fails to serve.
const (
	firstPause   = time.Second
	longestPause = 5 * time.Second
	tries        = 6
)

// retry calls do again after network errors and 5xx responses from the remote.
func retry(ctx context.Context, do func() error) error {
	pause := firstPause
	for try := 1; ; try++ {
		err := do()
		if code := status(err); err == nil || try == tries || code != 0 && code/100 != 5 || isPermanent(err) {
			return err
		}
		rare.SyncRetried.Hit()
		if host.Sleep(ctx, pause) != nil {
			return ctx.Err()
		}
		pause = min(2*pause, longestPause)
	}
}

// isPermanent reports whether an error other than a response will last for the rest of the pass.
func isPermanent(err error) bool {
	return errors.Is(err, errSource) || errors.As(err, new(*tls.CertificateVerificationError))
}

// delete sends a deletion. It also succeeds if the remote object is missing or newer.
func (j *job) delete(ctx context.Context, o *broker.Object, at swift.Timestamp) error {
	watch := host.StartStopwatch()
	err := retry(ctx, func() error {
		_, err := j.remote.do(ctx, http.MethodDelete, j.to, o.Name, http.Header{"X-Timestamp": {at.Internal()}}, nil, 0)
		return err
	})
	if code := status(err); err != nil && code != http.StatusNotFound && code != http.StatusConflict {
		return err
	}
	j.done.deletes.Add(1)
	j.add("deletes", func(c *counts) { c.deletes++ })
	j.timing("deletes.timing", watch)
	return nil
}

func (j *job) timing(name string, watch host.Stopwatch) {
	j.events.EmitTiming(event.Timing{Name: name, Duration: watch.Elapsed()})
}

// put sends an object that was modified at changed, unless the remote has it.
func (j *job) put(ctx context.Context, o *broker.Object, changed swift.Timestamp) error {
	watch := host.StartStopwatch()
	if upToDate, err := j.remoteHas(ctx, o.Name, changed); upToDate || err != nil {
		return err
	}
	sent := int64(0)
	err := retry(ctx, func() (err error) {
		sent, err = j.send(ctx, o, changed)
		return err
	})
	if err != nil || sent < 0 {
		return err
	}
	j.done.puts.Add(1)
	j.done.bytes.Add(sent)
	j.add("puts", func(c *counts) { c.puts++ })
	j.timing("puts.timing", watch)
	return nil
}

// remoteHas reports whether the remote has a version at least as new as changed. Offsets are
// ignored, because the remote does not show them to clients.
func (j *job) remoteHas(ctx context.Context, name string, changed swift.Timestamp) (bool, error) {
	h, err := j.remote.do(ctx, http.MethodHead, j.to, name, http.Header{"X-Timestamp": {changed.Internal()}}, nil, 0)
	switch code := status(err); {
	case code == http.StatusNotFound:
		return false, nil
	case j.to.Realm == "" && (code == http.StatusUnauthorized || code == http.StatusForbidden):
		return false, nil // a container key allows writing, but not necessarily reading
	case err != nil:
		return false, err
	}
	have, err := swift.ParseTimestamp(h.Get("X-Timestamp"))
	return err == nil && have.Ticks() >= changed.Ticks(), nil
}

// errSource means that the local cluster cannot serve the object at the moment. If it was
// deleted, its row will be replaced; otherwise the next pass retries it.
var errSource = errors.New("cannot read the local object")

// send copies the newest version of an object. sent is its size, or -1 if the object is not
// synced.
func (j *job) send(ctx context.Context, o *broker.Object, changed swift.Timestamp) (sent int64, err error) {
	resp, err := j.client.Do(ctx, j.sourceRequest(http.MethodGet, o), nil)
	if err != nil {
		return 0, fmt.Errorf("%w: %w", errSource, err)
	}
	defer resp.Abandon()
	if resp.Header.Get(versionsLink) != "" {
		j.host.Log.Info("Skipping versioning symlink " + j.source.Account + "/" + j.source.Container + "/" + o.Name)
		return -1, nil
	}
	have := objectTimestamp(resp)
	var behind error
	if have.Before(changed) || isOlder(resp, o) {
		rare.SyncBehind.Hit()
		behind = fmt.Errorf("%w: the nodes have timestamp %s, but the row has %s", errSource, have.Internal(), changed.Internal())
		if !lacksOnlyPost(resp, o, changed) {
			return 0, behind
		}
		// The POST may have been lost with its only replica, so the remote gets the body meanwhile.
		if upToDate, err := j.remoteHas(ctx, o.Name, have); upToDate || err != nil {
			return 0, cmp.Or(err, behind)
		}
	}
	if err := j.confirm(ctx, o, resp, behind != nil); err != nil {
		return 0, err
	}
	header := outgoing(resp.Header, have)
	if behind != nil && !hasPost(resp) { // handoffs may have the POST, and it may have removed the expiry time
		header.Del("X-Delete-At")
	}
	_, err = j.remote.do(ctx, http.MethodPut, j.to, o.Name, header, resp.Body, resp.ContentLength)
	return max(resp.ContentLength, 0), cmp.Or(err, behind)
}

// lacksOnlyPost reports whether resp has the body of a row, and a timestamp that the remote can tell from changed.
func lacksOnlyPost(resp *web.Response, o *broker.Object, changed swift.Timestamp) bool {
	data, _, _, err := o.Times()
	return err == nil && resp.OK() && !isOlder(resp, o) && !objectTimestamp(resp).Before(data) && objectTimestamp(resp).Ticks() < changed.Ticks()
}

// hasPost reports whether an object's metadata is newer than its body. A remote that syncs in the other direction can then
// overwrite the object, and so must get all of that metadata.
func hasPost(resp *web.Response) bool {
	body, err := swift.ParseTimestamp(resp.Header.Get(swift.BackendDataTimestamp))
	return err == nil && objectTimestamp(resp).After(body)
}

// sourceRequest returns a request for the newest version of a row's object.
func (j *job) sourceRequest(method string, o *broker.Object) *web.Request {
	req := internalclient.Request(method, swift.Path{Account: j.source.Account, Container: j.source.Container, Object: o.Name})
	req.Header.Set("X-Newest", "true")
	req.Header.Set(swift.BackendStoragePolicyIndex, strconv.Itoa(o.Policy))
	req.SetQuery(url.Values{"symlink": {"get"}})
	return req
}

// confirm fails if resp has a POST, unless a majority of the replicas confirms its body. A replica that has
// missed a deletion or an overwrite can accept a later POST. The remote would store the old body with the
// POST's timestamp, and then reject the write that had replaced it.
//
// If resp lacks a POST of the row, the majority must lack it too.
func (j *job) confirm(ctx context.Context, o *broker.Object, resp *web.Response, lacksPost bool) error {
	if !lacksPost && !hasPost(resp) {
		return nil
	}
	body, _ := swift.ParseTimestamp(resp.Header.Get(swift.BackendDataTimestamp)) // zero if it is unknown
	req := j.sourceRequest(http.MethodHead, o)
	info.RequireMajority(req)
	head, err := j.client.Do(ctx, req, nil)
	if err != nil {
		return fmt.Errorf("%w: %w", errSource, err)
	}
	defer head.Abandon()
	if newest := objectTimestamp(head); lacksPost && newest.After(objectTimestamp(resp)) {
		return fmt.Errorf("%w: it has changed at %s", errSource, newest.Internal())
	}
	if newest, err := swift.ParseTimestamp(head.Header.Get(swift.BackendDataTimestamp)); err == nil && newest.After(body) {
		return fmt.Errorf("%w: the body from %s was replaced at %s", errSource, body.Internal(), newest.Internal())
	}
	return nil
}

// isOlder reports whether the body is older than the row's. A node that missed the row's PUT
// may still have a later POST.
func isOlder(resp *web.Response, o *broker.Object) bool {
	body, err := swift.ParseTimestamp(resp.Header.Get(swift.BackendDataTimestamp))
	data, _, _, rowErr := o.Times()
	return err == nil && rowErr == nil && body.Before(data)
}

// objectTimestamp returns the timestamp of the object in resp, including its offset.
func objectTimestamp(resp *web.Response) swift.Timestamp {
	for _, name := range []string{swift.BackendTimestamp, "X-Timestamp"} {
		if t, err := swift.ParseTimestamp(resp.Header.Get(name)); err == nil {
			return t
		}
	}
	return swift.Timestamp{}
}

// outgoing returns the headers of the remote PUT. It omits sysmeta, which only servers may
// set.
func outgoing(source http.Header, at swift.Timestamp) http.Header {
	h := internalclient.ObjectHeaders(source)
	for name := range h {
		if strings.HasPrefix(name, "X-Object-Sysmeta-") || strings.HasPrefix(name, "X-Object-Transient-Sysmeta-") {
			delete(h, name)
		}
	}
	h.Set("X-Timestamp", at.Internal())
	if etag := h.Get("Etag"); etag != "" {
		h.Set("Etag", strings.Trim(etag, `"`))
	}
	if kind := h.Get("Content-Type"); kind != "" {
		kind, _ = swift.SplitSwiftBytes(kind)
		h.Set("Content-Type", kind)
	}
	return h
}
