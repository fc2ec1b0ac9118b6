package bucket

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"time"

	"apus/impl/assert"
	"apus/impl/client/info"
	"apus/impl/db/merge"
	"apus/impl/queue/rows"
	"apus/impl/swift"
	"apus/impl/versioning/decision"
	"apus/impl/versioning/record"
	"apus/impl/web"
)

// deleteBucket serves a container DELETE in a cluster that has a strong policy.
func (f fence) deleteBucket(ctx context.Context, req *web.Request, path swift.Path) *web.Response {
	if denial := authorizeContainerWrite(ctx, req); denial != nil {
		return denial
	}
	w := f.bucketWriter(req, path)
	bucket, err := w.refresh(ctx, path)
	if err != nil {
		return w.unavailable(err)
	} else if !info.Strong(req, bucket) {
		req.Header.Set(merge.UnlessStrong, "true")
		return f.inner.Serve(ctx, req)
	}
	if name := bucket.VersionsContainer(); name != "" { // versions in an eventual policy have no guarantee to keep
		if versions := info.Container(ctx, f.next, req, path.Account, name); versions.OK() && !info.Strong(req, versions) {
			return f.inner.Serve(ctx, req)
		}
	}
	var outcome *reply
	err = w.commit(ctx, bucket.PolicyIndex, func(ctx context.Context, now *info.ContainerInfo) ([]decision.Effect, error) {
		if outcome = consume(w.prepareDeletion(ctx, now)); outcome.status == http.StatusNoContent {
			return w.reserved, nil
		}
		w.release(ctx)
		if outcome.status != http.StatusConflict {
			return nil, nil
		}
		return w.unfence(ctx, info.Container(ctx, f.next, req, path.Account, path.Container))
	})
	if err == nil && w.revived && outcome.status == http.StatusNoContent {
		err = errors.New("the bucket has objects that are newer than its deletion")
	}
	if err != nil {
		return w.unavailable(err)
	}
	return outcome.response()
}

// commit commits in the record of the bucket. decide gets its current settings, which are never those of a remnant.
func (w *bucketWriter) commit(ctx context.Context, policy int, decide func(context.Context, *info.ContainerInfo) ([]decision.Effect, error)) error {
	ctx = context.WithoutCancel(ctx)
	defer w.keys.Acquire(ctx, w.path.String())()
	defer w.release(ctx)
	txn, attempts := w.records().Transaction(record.Subject{Path: w.path, Policy: policy}, w), 0
	txn.Reserve = swift.WholeReserve
	chosen, err := record.Commit(ctx, txn, func() (int, []decision.Effect, error) {
		attempts++
		w.release(ctx)
		now, err := w.sweep(ctx, w.path)
		if err != nil {
			return 0, nil, err
		} else if now.OK() && now.PolicyIndex != policy { // it has another record
			return 0, nil, errReplaced
		}
		effects, err := decide(ctx, now)
		return attempts, effects, err
	})
	if err == nil && txn.Committed() {
		_ = txn.Retire(ctx) // otherwise the next transaction applies the effects again
	}
	if err == nil && chosen != attempts { // the caller has kept only its last decision
		return errors.New("an earlier attempt has committed")
	}
	return err
}

// prepareDeletion fences the bucket, and then checks that it is empty. If the response is 204, w.reserved has the effects that delete it.
func (w *bucketWriter) prepareDeletion(ctx context.Context, now *info.ContainerInfo) *web.Response {
	if !now.OK() {
		return web.NewResponse(http.StatusNotFound)
	}
	// The first listings spare a bucket in use the fence, and give stale replicas the tombstones that they have missed.
	if now.VersionsContainer() != "" {
		if errResp := w.requireEmpty(ctx, w.req, w.versionsPath(), hasVersions); errResp != nil {
			return errResp
		}
	}
	if errResp := w.requireEmpty(ctx, w.req, w.path, hasObjects); errResp != nil {
		return errResp
	}
	post := w.ownRequest(http.MethodPost, w.path)
	maps.Copy(post.Header, fenceHeader("true"))
	resp := w.next.Serve(ctx, post) // it returns once all leases on the old settings have expired
	if !resp.OK() {
		return resp
	}
	resp.Discard()
	// A write in progress can move an acknowledged object to the versions container, so the bucket is listed before that.
	if errResp := w.requireEmpty(ctx, w.req, w.path, hasObjects); errResp != nil {
		return errResp
	}
	if errResp := w.reserveVersions(ctx); errResp != nil {
		return errResp
	}
	check := *w.req
	check.Header, check.Logged = w.req.Header.Clone(), true
	check.Header.Del("X-Timestamp")
	return w.reserve(ctx, &check, decision.DeleteBucket)
}

// reserveVersions adds the deletion of the versions container. A failed attempt to enable versioning can have left one that the
// bucket does not refer to, whose contents do not count.
func (w *bucketWriter) reserveVersions(ctx context.Context) *web.Response {
	versions, err := w.sweep(ctx, w.versionsPath())
	if err != nil {
		return w.unavailable(err)
	} else if !versions.OK() {
		return nil
	}
	resp := w.reserve(ctx, w.ownRequest(http.MethodDelete, w.versionsPath()), decision.DeleteVersions)
	if resp.Discard(); resp.OK() {
		return nil
	} else if resp.Status != http.StatusConflict {
		return web.NewResponse(http.StatusServiceUnavailable)
	}
	if now, err := w.refresh(ctx, w.path); err == nil && now.VersionsContainer() == "" {
		return nil
	}
	return web.HTML(http.StatusConflict, hasVersions)
}

// reserve makes a dry run of a container's DELETE, which lists it. If that succeeds, it adds the effect to w.reserved.
func (w *bucketWriter) reserve(ctx context.Context, check *web.Request, action decision.Action) *web.Response {
	check.Header.Set(swift.BackendDryRun, "true")
	resp := w.next.Serve(ctx, check)
	if !resp.OK() {
		return resp
	}
	at, err := swift.ParseTimestamp(resp.Header.Get(swift.BackendTimestamp))
	if err != nil {
		resp.Discard()
		return w.unavailable(err)
	}
	assert.That(len(w.reserved) == 0 || w.reserved[len(w.reserved)-1].Action == decision.DeleteVersions && action == decision.DeleteBucket,
		"a deletion removes the versions container at most once, and before the bucket", action)
	// An earlier release sends the method of any effect to the bucket.
	w.reserved = append(w.reserved, decision.Effect{
		Action: action, Method: http.MethodHead, At: at, Header: decision.Header{merge.Release: resp.Header[merge.Release]},
	})
	return resp
}

// release ends the reservations of a deletion that has not been applied.
func (w *bucketWriter) release(ctx context.Context) {
	for _, e := range w.reserved {
		req := w.ownRequest(http.MethodDelete, w.deletedBy(e))
		req.Header[merge.Release], req.Header[swift.BackendDryRun] = e.Header[merge.Release], []string{"true"}
		w.next.Serve(ctx, req).Discard() // otherwise they expire
	}
	w.reserved = nil
}

func (w *bucketWriter) versionsPath() swift.Path {
	return swift.Path{Account: w.path.Account, Container: w.hidden}
}

func (w *bucketWriter) deletedBy(e decision.Effect) swift.Path {
	if e.Action == decision.DeleteVersions {
		return w.versionsPath()
	}
	return w.path
}

// applyDeletion applies an effect that deletes a container. It is never void, because some replica may have it.
func (w *bucketWriter) applyDeletion(ctx context.Context, e decision.Effect) error {
	p := w.deletedBy(e)
	if !slices.ContainsFunc(w.reserved, e.Equal) {
		before, err := w.refresh(ctx, p)
		if err != nil {
			return err
		}
		w.unreserved = before.OK() && before.DeleteTimestamp.Before(e.At)
	}
	failure := w.sendDeletion(ctx, p, e)
	if failure == nil {
		w.reserved = slices.DeleteFunc(slices.Clone(w.reserved), e.Equal)
	}
	now, err := w.sweep(ctx, p) // which spreads the deletion if only one replica has it
	if err != nil {
		return err
	} else if now.OK() && now.DeleteTimestamp.Before(e.At) {
		return errors.Join(errors.New("no quorum has the deletion"), failure)
	}
	w.revived = now.OK() && now.PutTimestamp.Ticks() == e.At.Ticks()
	return nil
}

func (w *bucketWriter) sendDeletion(ctx context.Context, p swift.Path, e decision.Effect) error {
	req := w.ownRequest(http.MethodDelete, p)
	maps.Copy(req.Header, http.Header(e.Header).Clone())
	req.Header.Set(merge.CommittedDeletion, "true")
	req.Header.Set("X-Timestamp", e.At.Internal())
	return w.send(ctx, req, http.StatusNotFound)
}

// sweep returns the current settings of a container. If that is a remnant, it first deletes its objects.
func (w *bucketWriter) sweep(ctx context.Context, p swift.Path) (*info.ContainerInfo, error) {
	const maxRounds = 4
	for range maxRounds {
		now, err := w.refresh(ctx, p)
		if err != nil || stateOfBucket(now) != bucketRemnant {
			return now, err
		}
		if err := w.emptyRemnant(ctx, p, now); err != nil {
			return nil, err
		}
	}
	return nil, fmt.Errorf("the deleted container %q still counts objects", p)
}

// maxOverlap returns how long after a deletion a write that has overlapped it may be dated. A later row suggests a proxy that ignores the fence.
func (w *bucketWriter) maxOverlap() time.Duration {
	if w.unreserved {
		return 0
	}
	return time.Minute
}

// emptyRemnant deletes the objects that a remnant lists.
func (w *bucketWriter) emptyRemnant(ctx context.Context, p swift.Path, remnant *info.ContainerInfo) error {
	if err := assert.Check(stateOfBucket(remnant) == bucketRemnant, "only the objects of a deleted container are swept", p); err != nil {
		return err
	}
	const maxRows = 1000
	rows, err := w.firstRows(ctx, w.req, p, min(maxRows, w.limits.ContainerListingLimit))
	if err != nil {
		return err
	}
	deleted := remnant.DeleteTimestamp
	if now, err := w.refresh(ctx, p); stateOfBucket(now) != bucketRemnant || now.DeleteTimestamp != deleted {
		return err // the rows may be those of a new bucket
	}
	written := make([]time.Time, len(rows))
	for i, row := range rows {
		if written[i], err = time.Parse("2006-01-02T15:04:05", row.Text("last_modified")); err != nil || written[i].Sub(deleted.Time()) > w.maxOverlap() {
			return w.revive(ctx, p, remnant)
		}
	}
	for i, row := range rows {
		object := swift.Path{Account: p.Account, Container: p.Container, Object: row.Text("name")}
		if err := w.erase(ctx, object, remnant.PolicyIndex, swift.TimestampOf(written[i])); err != nil {
			return err
		}
	}
	return w.sendDeletion(ctx, p, decision.Effect{At: deleted}) // it updates the account
}

// erase deletes an object of a deleted container and its row, but no later write of its name.
func (w *bucketWriter) erase(ctx context.Context, object swift.Path, policy int, written swift.Timestamp) error {
	req := w.ownRequest(http.MethodDelete, object)
	swift.SetPolicyIndex(req.Header, policy)
	req.Header.Set("X-Timestamp", swift.NewTimestamp(written.Ticks()+1, 0).Internal())
	req.Header.Set(swift.BackendPrechecked, "true")
	req.Header.Set(merge.CommittedDeletion, "true")
	return w.send(ctx, req, http.StatusNotFound, http.StatusConflict)
}

// revive gives up the deletion of a container whose objects may have been acknowledged, and restores its settings.
func (w *bucketWriter) revive(ctx context.Context, p swift.Path, remnant *info.ContainerInfo) error {
	w.req.Meta.Log.Warn("restoring a deleted bucket, because it has newer objects", "path", p.String(), "txn", w.req.Meta.TxnID)
	if err := w.restoreVersionsContainer(ctx, remnant); err != nil {
		return err
	}
	cancel := w.ownRequest(http.MethodPost, p)
	cancel.Header.Set(merge.CancelDeletion, "true")
	return w.send(ctx, cancel, http.StatusNotFound)
}

// restoreVersionsContainer creates the versions container that a bucket refers to, if that is missing.
func (w *bucketWriter) restoreVersionsContainer(ctx context.Context, bucket *info.ContainerInfo) error {
	if bucket.VersionsContainer() == "" {
		return nil
	} else if versions, err := w.sweep(ctx, w.versionsPath()); err != nil || versions.OK() {
		return err
	}
	if _, errResp := w.createVersionsContainer(ctx, w.req, bucket, "v1", w.versionsPath()); errResp != nil {
		errResp.Discard()
		return &rows.StatusError{Method: http.MethodPut, Path: w.hidden, Status: errResp.Status}
	}
	return nil
}

// send returns an error unless a request succeeds or gets one of the harmless statuses.
func (w *bucketWriter) send(ctx context.Context, req *web.Request, harmless ...int) error {
	resp := w.next.Serve(ctx, req)
	if resp.Discard(); resp.OK() || slices.Contains(harmless, resp.Status) {
		return nil
	}
	return rows.Unexpected(req, resp)
}
