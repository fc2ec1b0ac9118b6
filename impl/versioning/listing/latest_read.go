package listing

import (
	"context"
	"errors"
	"net/http"
	"time"

	"apus/impl/host"
	"apus/impl/lib/atrest"
	"apus/impl/lib/panics"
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

// viewKeys returns, by key, the view that decides which version is listed as the latest. If a key's rows agree, the
// view comes from them. The other keys are read concurrently.
func (r *request) viewKeys(ctx context.Context, keys []keyRows) (map[string]*keyView, *web.Response) {
	views := make(map[string]*keyView, len(keys))
	if len(keys) == 0 {
		return views, nil
	}
	finish, errResp := r.reader.Finisher(ctx)
	if errResp != nil {
		return nil, errResp
	}
	var g panics.Group
	g.SetLimit(maxKeyReads)
	now, waited := r.Mover.Clock.Now(), host.StartStopwatch()
	for _, k := range keys {
		v := &keyView{shown: k.listed}
		if views[k.key] = v; k.agree(finish != nil, now) {
			continue
		}
		g.Go(func() (err error) {
			if finish == nil {
				*v = r.awaitView(ctx, k, waited)
				return nil
			}
			*v, err = r.finishedView(ctx, k, finish)
			return err
		})
	}
	if err := g.Wait(); err != nil {
		if ctx.Err() == nil {
			r.req.Meta.Log.Warn("cannot tell which version of a listed key is current", "path", r.req.Path, "txn", r.req.Meta.TxnID, "err", err)
		}
		return nil, web.NewResponse(http.StatusServiceUnavailable)
	}
	return views, nil
}

// finishedView returns the view of a key in a strong policy. It finishes the key's last write before it reads the key.
// Only committed writes have rows, so no listed version is pending afterwards.
func (r *request) finishedView(ctx context.Context, k keyRows, finish FinishFunc) (keyView, error) {
	finished, err := finish(ctx, k.key)
	if err != nil {
		return keyView{}, err
	}
	v, err := r.readView(ctx, k, true)
	if !finished { // a client must be able to list a full store, so show the state that GET has
		v.pendingAfter = lastApplied(v.actual)
		v.deletedAfter = v.pendingAfter
	}
	return v, err
}

// awaitView returns the view of a key in an eventual policy. It gives a write in progress a moment to finish, so that
// the key is rarely listed with two latest versions. waited measures the wait of the whole listing. If the key cannot
// be read, every version after the one in the bucket's row counts as pending.
func (r *request) awaitView(ctx context.Context, k keyRows, waited host.Stopwatch) keyView {
	for delay := firstWriteWait; ; delay *= 2 {
		v, err := r.readView(ctx, k, false)
		now := r.Mover.Clock.Now()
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

// readView reads the key from a majority and returns its view. If that state does not reflect the newest listed row, it
// also reads the key's newest row again, to learn whether that version has been deleted. It needs no encryption keys.
func (r *request) readView(ctx context.Context, k keyRows, strong bool) (keyView, error) {
	actual, errResp := r.reader.Current(atrest.WithOverride(ctx), k.key)
	newest := k.top
	if errResp == nil && !k.reachedBy(actual) {
		newest, errResp = r.reader.NewestRow(ctx, k.key)
	}
	if errResp != nil {
		errResp.Discard()
		return keyView{}, errNoState
	}
	return k.view(actual, newest, strong, r.Mover.Clock.Now()), nil
}
