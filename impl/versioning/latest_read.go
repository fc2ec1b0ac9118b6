package versioning

import (
	"context"
	"errors"
	"net/http"
	"time"

	"apus/impl/client/info"
	"apus/impl/host"
	"apus/impl/lib/atrest"
	"apus/impl/lib/panics"
	"apus/impl/swift"
	"apus/impl/swift/versioned"
	"apus/impl/versioning/record"
	"apus/impl/web"
)

const (
	// maxKeyReads is how many keys a listing reads at a time.
	maxKeyReads = 16
	// Without a record, a listing waits for the writes in progress, with pauses that double from firstWriteWait, until maxWriteWait has passed.
	firstWriteWait = 4 * time.Millisecond
	maxWriteWait   = 200 * time.Millisecond
)

var errNoState = errors.New("the key cannot be read")

// viewKeys returns the views of the keys in a listing of the request's bucket.
func (o *objectRequest) viewKeys(ctx context.Context, keys []keyRows) (map[string]*keyView, *web.Response) {
	views := make(map[string]*keyView, len(keys))
	if len(keys) == 0 {
		return views, nil
	}
	var strong *strongRequest
	if o.policies.HasStrong() {
		var errResp *web.Response
		if strong, errResp = o.forKey("").strong(ctx, info.Container(ctx, o.next, o.req, o.path.Account, o.path.Container)); errResp != nil {
			return nil, errResp
		}
	}
	var g panics.Group
	g.SetLimit(maxKeyReads)
	now, waited := o.mover.Clock.Now(), host.StartStopwatch()
	for _, k := range keys {
		v := &keyView{shown: k.listed}
		if views[k.key] = v; k.agree(strong != nil, now) {
			continue
		}
		g.Go(func() (err error) {
			if strong == nil {
				*v = o.forKey(k.key).awaitView(ctx, k, waited)
			} else {
				*v, err = o.forKey(k.key).inPolicy(strong.bucket, strong.policy).finishedView(ctx, k)
			}
			return err
		})
	}
	if err := g.Wait(); err != nil {
		if ctx.Err() == nil {
			o.req.Meta.Log.Warn("cannot tell which version of a listed key is current", "path", o.req.Path, "txn", o.req.Meta.TxnID, "err", err)
		}
		return nil, web.NewResponse(http.StatusServiceUnavailable)
	}
	return views, nil
}

// forKey returns the request for a key of the same bucket.
func (o *objectRequest) forKey(key string) *objectRequest {
	other := *o
	other.path.Object = key
	return &other
}

// finishedView finishes the key's last write first. Only committed writes have rows, so none of these is pending afterwards.
func (s *strongRequest) finishedView(ctx context.Context, k keyRows) (keyView, error) {
	failure := s.txn.Begin(ctx)
	if failure != nil && !errors.Is(failure, record.ErrUnfinished) {
		return keyView{}, failure
	}
	v, err := s.readView(ctx, k, true)
	if failure != nil { // a client must be able to list a full store, so show the state that GET has
		v.pendingAfter = lastApplied(v.actual)
		v.deletedAfter = v.pendingAfter
	}
	return v, err
}

// awaitView gives a write in progress a moment to finish, so that the key rarely has two latest versions. If the key
// cannot be read, every version after the listed one counts as pending.
func (o *objectRequest) awaitView(ctx context.Context, k keyRows, waited host.Stopwatch) keyView {
	for delay := firstWriteWait; ; delay *= 2 {
		v, err := o.readView(ctx, k, false)
		now := o.mover.Clock.Now()
		if err != nil {
			return k.view(k.listed, k.top, false, now)
		}
		unlinked := v.shown.Absent() && !k.topIsMarker && !k.partial // the write may have lost to a deletion, and repair the link
		changing := (v.pending(k.top) || unlinked) && !v.deleted(k.top)
		worthWaiting := now.Sub(k.top.Time()) < usualWriteTime && waited.Elapsed() < maxWriteWait
		if !changing || !worthWaiting || host.Sleep(ctx, delay) != nil {
			return v
		}
	}
}

// readView reads the key from a majority, and its newest row too unless the key accounts for the listed rows. It needs no encryption keys.
func (o *objectRequest) readView(ctx context.Context, k keyRows, strong bool) (keyView, error) {
	actual, errResp := o.loadCurrent(atrest.WithOverride(ctx))
	newest := k.top
	if errResp == nil && !k.reachedBy(actual) {
		newest, errResp = o.newestRow(ctx)
	}
	if errResp != nil {
		errResp.Discard()
		return keyView{}, errNoState
	}
	return k.view(actual, newest, strong, o.mover.Clock.Now()), nil
}

// newestRow returns the ID of the key's newest row, or zero if it has none.
func (o *objectRequest) newestRow(ctx context.Context) (swift.Timestamp, *web.Response) {
	rows := o.versionRows(1)
	_, id, _ := versioned.ParseName(rows.peek(ctx).key())
	return id, rows.errResp
}
