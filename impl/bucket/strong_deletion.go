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

// deleteBucket serves a container DELETE in a cluster that has a strong policy. It deletes a strongly consistent bucket
// by a commit in the bucket's record, as the package comment describes, and passes the DELETE of any other to f.inner.
func (f fence) deleteBucket(ctx context.Context, req *web.Request, path swift.Path) *web.Response {
	if denial := authorizeContainerWrite(ctx, req); denial != nil {
		return denial
	}
	w := f.bucketWriter(req, path)
	bucket, err := w.refresh(ctx, path)
	if err != nil {
		return w.unavailable(err)
	} else if !info.Strong(req, bucket) {
		// The bucket may be created in a strong policy before this DELETE arrives, which must then fail.
		req.Header.Set(merge.UnlessStrong, "true")
		return f.inner.Serve(ctx, req)
	}
	// If the versions container is eventually consistent, there is no guarantee for the versions that the protocol
	// could keep, so the bucket is deleted in the ordinary way.
	if name := bucket.VersionsContainer(); name != "" {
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
		// The bucket is not empty, so it stays. Remove the fence, if one has been set.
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

// commit runs a transaction on the bucket's record in the given storage policy: it calls decide, commits the effects
// that decide returns, and applies them. decide is called again if another request commits first.
//
// decide gets the bucket's current settings. If the bucket is a remnant (see bucketRemnant), commit empties it first,
// so decide never sees one. Reservations that an attempt has made and not used are released.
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

// prepareDeletion sets the fence on the bucket, whose settings are now, and then checks that the bucket and its
// versions container are empty. It deletes nothing. If the response is 204, w.reserved has the effects that delete
// them. Any other response is the client's.
func (w *bucketWriter) prepareDeletion(ctx context.Context, now *info.ContainerInfo) *web.Response {
	if !now.OK() {
		return web.NewResponse(http.StatusNotFound)
	}
	// The listings before the fence are not needed for safety. They refuse a bucket that is in use without fencing it,
	// and give stale replicas the tombstones that they have missed.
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

// reserveVersions adds the deletion of the versions container to w.reserved, if that container exists and is empty. It
// returns nil if the bucket's deletion can proceed, and otherwise the client's response.
//
// A failed attempt to enable versioning can leave a versions container that the bucket does not refer to. Objects in
// such a container do not prevent the bucket's deletion.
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

// reserve sends check, a container DELETE, as a dry run. The proxy app then verifies that the container is empty, and
// reserves it for the deletion (see package merge). On success, reserve appends the effect that deletes the container
// to w.reserved, with the timestamp and the reservation's token from the response.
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
	// Apply goes by the action. The method is a harmless HEAD in the stored record.
	w.reserved = append(w.reserved, decision.Effect{
		Action: action, Method: http.MethodHead, At: at, Header: decision.Header{merge.Release: resp.Header[merge.Release]},
	})
	return resp
}

// release ends the reservations that reserve has made for deletions that have not been applied, and empties w.reserved.
// It ignores failures, because reservations also expire.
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

// deletedBy returns the container that the effect e deletes: the bucket, or its versions container.
func (w *bucketWriter) deletedBy(e decision.Effect) swift.Path {
	if e.Action == decision.DeleteVersions {
		return w.versionsPath()
	}
	return w.path
}

// applyDeletion applies a committed effect that deletes a container. It succeeds once a quorum has the deletion. It
// never returns record.ErrVoid, which would drop the effect, because some replica may already have stored the DELETE.
//
// It sets w.revived if the container had to be restored; see emptyRemnant.
func (w *bucketWriter) applyDeletion(ctx context.Context, e decision.Effect) error {
	p := w.deletedBy(e)
	// If this request holds no reservation for e, it is finishing the deletion of another request.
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

// sendDeletion sends the committed DELETE e to the container p. It has e's timestamp, and so can be repeated.
func (w *bucketWriter) sendDeletion(ctx context.Context, p swift.Path, e decision.Effect) error {
	req := w.ownRequest(http.MethodDelete, p)
	maps.Copy(req.Header, http.Header(e.Header).Clone())
	req.Header.Set(merge.CommittedDeletion, "true")
	req.Header.Set("X-Timestamp", e.At.Internal())
	return w.send(ctx, req, http.StatusNotFound)
}

// sweep returns the current settings of a container. If the container is a remnant, which is a deleted container that
// late rows keep in existence, sweep first deletes their objects or restores the container; see emptyRemnant.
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

// maxOverlap returns how much later than a bucket's deletion an object may be dated, and still count as a write that
// raced with the deletion and was not acknowledged. A later object suggests a pipeline without this filter, which
// ignores the fence and may have acknowledged it. Only the reservation holds such a write back, so there is no margin
// if that may have expired.
func (w *bucketWriter) maxOverlap() time.Duration {
	if w.unreserved {
		return 0
	}
	return time.Minute
}

// emptyRemnant deletes the objects on the first page of a remnant's listing (see bucketRemnant), and then repeats the
// container's DELETE. If any of them is dated more than maxOverlap after the deletion, it may have been acknowledged.
// emptyRemnant then deletes nothing, and restores the container instead.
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

// erase deletes an object of a deleted container, and its row. written is the object's timestamp. The tombstone is
// dated one tick later, so that it replaces this object but no later write of the same name.
func (w *bucketWriter) erase(ctx context.Context, object swift.Path, policy int, written swift.Timestamp) error {
	req := w.ownRequest(http.MethodDelete, object)
	swift.SetPolicyIndex(req.Header, policy)
	req.Header.Set("X-Timestamp", swift.NewTimestamp(written.Ticks()+1, 0).Internal())
	req.Header.Set(swift.BackendPrechecked, "true")
	req.Header.Set(merge.CommittedDeletion, "true")
	return w.send(ctx, req, http.StatusNotFound, http.StatusConflict)
}

// revive cancels the committed deletion of a remnant, because some of its objects may have been acknowledged. The
// container gets its settings back, and a new versions container if it refers to one that is gone.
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
