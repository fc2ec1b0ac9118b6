package bucket

import (
	"context"
	"errors"
	"net/http"
	"strings"

	"apus/impl/client/info"
	"apus/impl/client/metaupdate"
	"apus/impl/db/merge"
	"apus/impl/queue/rows"
	"apus/impl/swift"
	"apus/impl/swift/objectlock"
	"apus/impl/swift/versioned"
	"apus/impl/versioning"
	"apus/impl/versioning/decision"
	"apus/impl/web"
)

// This file orders the writes to a strongly consistent bucket before or after its deletion. The package comment has the argument.

const (
	fenceSysmeta = "X-Container-Sysmeta-Deletion-Pending"
	fenceKey     = "deletion-pending"
)

// bucketState is what the settings of a bucket show about its deletion.
type bucketState int

const (
	// bucketOpen means that a deletion that has yet to commit will list every row that is on a quorum now.
	bucketOpen bucketState = iota
	// bucketFenced means that only the record can tell whether a deletion has committed.
	bucketFenced
	// bucketRemnant means that the bucket has been deleted, and that only rows of unacknowledged writes keep it in existence.
	bucketRemnant
	bucketMissing
	bucketUnknown
)

// stateOfBucket returns what the result of a container lookup shows about the bucket's deletion.
func stateOfBucket(b *info.ContainerInfo) bucketState {
	committed, _ := swift.ParseTimestamp(b.Sysmeta[merge.CommittedDeletionKey]) // zero if there has been none
	switch {
	case b.Status >= http.StatusInternalServerError:
		return bucketUnknown
	case !b.OK():
		return bucketMissing
	// The container exists, although the committed DELETE is later than its last PUT.
	case committed == b.DeleteTimestamp && committed.After(b.PutTimestamp):
		return bucketRemnant
	// Replication merges metadata before timestamps. A replica can thus have lost the fence to a committed deletion,
	// and still lack its delete timestamp.
	case committed.After(b.DeleteTimestamp):
		return bucketFenced
	case b.Sysmeta[fenceKey] != "":
		return bucketFenced
	}
	return bucketOpen
}

// unsettled reports whether a deletion has begun, and must be finished or canceled before a write; see
// bucketWriter.settle.
func (s bucketState) unsettled() bool { return s == bucketFenced || s == bucketRemnant }

// fence is the outermost layer of the filter. It deletes strongly consistent buckets, and passes other requests to inner.
type fence struct {
	*filter
	inner web.Handler
}

// Serve routes a request to the guard for its kind. It passes on unguarded all requests in a cluster without a strong
// policy, lookups of container or account info, the DELETEs of a deletion that has committed, and requests for
// accounts. Containers with reserved names, such as versions containers, have no fence.
func (f fence) Serve(ctx context.Context, req *web.Request) *web.Response {
	if !f.policies.HasStrong() || info.IsLookup(req) || req.Header[merge.CommittedDeletion] != nil {
		return f.inner.Serve(ctx, req)
	}
	switch version, path, ok := req.Swift(); {
	case !ok, !req.ValidVersion(version), path.IsAccount():
	case path.IsObject():
		if errResp := f.guardImport(ctx, req, path); errResp != nil {
			return errResp
		} else if !strings.Contains(path.Container, swift.Reserved) {
			return f.guardObject(ctx, req, path.Parent())
		}
	case strings.Contains(path.Container, swift.Reserved):
	case req.Method == http.MethodDelete:
		return f.deleteBucket(ctx, req, path)
	case req.Method == http.MethodPut, req.Method == http.MethodPost:
		return f.guardSettings(ctx, req, path)
	default:
		return f.hideRemnant(ctx, req, path)
	}
	return f.inner.Serve(ctx, req)
}

// hideRemnant serves a read of a bucket. If the response shows a remnant (see bucketRemnant), it sweeps the bucket and
// repeats the read, so that the client does not see a deleted bucket come back.
func (f fence) hideRemnant(ctx context.Context, req *web.Request, bucket swift.Path) *web.Response {
	resp := f.inner.Serve(ctx, req)
	if resp.Header[merge.CommittedDeletionSysmeta] == nil || stateOfBucket(info.ContainerOf(resp)) != bucketRemnant {
		return resp
	}
	resp.Discard()
	w := f.bucketWriter(req, bucket)
	if _, err := w.sweep(ctx, bucket); err != nil {
		return w.unavailable(err)
	}
	return f.inner.Serve(ctx, req)
}

// guardSettings serves a container PUT or POST. In a strong policy, it first finishes or cancels a deletion of the
// bucket that is under way or was interrupted. It refuses the request while an import has closed the bucket.
func (f fence) guardSettings(ctx context.Context, req *web.Request, bucket swift.Path) *web.Response {
	w, now := f.bucketWriter(req, bucket), info.Latest(ctx, f.next, req, bucket)
	state := stateOfBucket(now)
	// A bucket of this name has been deleted before, and the request creates it again or sets its versioning. The
	// versions container may be a remnant of the old bucket, and must be swept before the new bucket uses it.
	adoptsVersions := !now.DeleteTimestamp.IsZero() && (state == bucketMissing || req.Header[versioned.EnabledHeader] != nil)
	if state == bucketUnknown && changesSettings(req) { // any other PUT outranks an earlier deletion, and may have to create the account
		return web.NewResponse(http.StatusServiceUnavailable)
	} else if errResp := guardImportedSettings(ctx, req, bucket, now); errResp != nil {
		return errResp
	} else if !f.policies.IsStrong(now.PolicyIndex) || !state.unsettled() && !adoptsVersions {
		return f.inner.Serve(ctx, req)
	} else if denial := authorizeContainerWrite(ctx, req); denial != nil {
		return denial
	}
	_, err := w.settle(ctx, now)
	if err == nil {
		_, err = w.sweep(ctx, w.versionsPath())
	}
	if err != nil {
		return w.unavailable(err)
	}
	return f.inner.Serve(ctx, req)
}

// changesSettings reports whether a container PUT or POST may change the settings of an existing container, as opposed
// to only creating one. That is true of every POST, and of a PUT of the Swift API that sets or removes metadata or
// ACLs.
func changesSettings(req *web.Request) bool {
	if req.Method == http.MethodPost {
		return true
	}
	for name := range req.Header {
		if strings.HasPrefix(name, "X-Container-") || strings.HasPrefix(name, "X-Remove-") {
			return !req.Meta.S3Versioning // the S3 API only creates with a PUT
		}
	}
	return false
}

// guardObject serves a request for an object. A write that can make the bucket non-empty must first pass admit. In a
// strong policy, whileExists then checks the bucket again before the write is acknowledged. A DELETE needs that second
// check only in a versioned bucket, where it adds a delete marker.
func (f fence) guardObject(ctx context.Context, req *web.Request, bucket swift.Path) *web.Response {
	if !mayAddRow(req) {
		return f.inner.Serve(ctx, req)
	}
	// An S3 upload to a parts container must also be admitted by the bucket that the parts belong to.
	if owner, role := objectlock.BucketOf(bucket.Container); role == objectlock.Parts && req.Method == http.MethodPut && req.Meta.StrictContainers {
		if _, errResp := f.admit(ctx, req, swift.Path{Account: bucket.Account, Container: owner}); errResp != nil {
			return errResp
		}
	}
	switch begun, errResp := f.admit(ctx, req, bucket); {
	case errResp != nil:
		return errResp
	case !info.Strong(req, begun), req.Method == http.MethodDelete && begun.VersionsContainer() == "":
		return f.inner.Serve(ctx, req)
	default:
		return f.whileExists(ctx, f.bucketWriter(req, bucket), begun)
	}
}

// admit looks up a bucket before an object write, and returns either its settings or the response that refuses the
// write. If the settings show a deletion in progress, admit first finishes or cancels it. It does not do so for a
// client that may not write, who must not be able to cancel a deletion; a later layer refuses that client.
func (f fence) admit(ctx context.Context, req *web.Request, bucket swift.Path) (*info.ContainerInfo, *web.Response) {
	begun := info.Container(ctx, f.next, req, bucket.Account, bucket.Container)
	switch state := stateOfBucket(begun); {
	case state == bucketUnknown: // a second lookup could find a strong bucket
		return nil, web.NewResponse(http.StatusServiceUnavailable)
	case begun.OK() && isReplaced(req, info.Superseded(req, bucket), begun):
		return nil, f.bucketWriter(req, bucket).unavailable(errReplaced)
	case !state.unsettled(), !info.Strong(req, begun), !f.mayWrite(ctx, req):
		return begun, nil
	}
	w := f.bucketWriter(req, bucket)
	if err := w.confirm(ctx, begun); err != nil {
		return nil, w.refusal(ctx, err)
	}
	return begun, nil
}

// isReplaced reports whether a strongly consistent bucket has been deleted between two lookups of one request. first is
// the result of the first lookup, or nil if there was only one, and now is that of the latest. Earlier filters have
// checked the request against first, but the settings of the new bucket, such as its Object Lock, may differ.
func isReplaced(req *web.Request, first, now *info.ContainerInfo) bool {
	return first != nil && info.Strong(req, first) && stateOfBucket(first) != bucketRemnant && now.DeleteTimestamp.After(first.DeleteTimestamp)
}

// refusal returns the response to a write for which confirm has failed before anything was stored. If the bucket has
// been deleted, it clears the cached container info and returns 404. Otherwise it returns 503.
func (w *bucketWriter) refusal(ctx context.Context, err error) *web.Response {
	if !errors.Is(err, errBucketDeleted) {
		return w.unavailable(err)
	}
	info.Clear(ctx, w.req, w.path)
	return web.NewResponse(http.StatusNotFound)
}

// mayAddRow reports whether an object request can give an empty bucket an object, a version or a delete marker.
func mayAddRow(req *web.Request) bool {
	if req.Method == http.MethodDelete {
		return req.Query().Get("version-id") == ""
	}
	return req.Method == http.MethodPut || req.Method == http.MethodPost || versioning.IsRewrite(req)
}

func (f fence) mayWrite(ctx context.Context, req *web.Request) bool {
	denial := f.mover.AuthorizeWrite(ctx, req)
	if denial != nil {
		denial.Discard()
	}
	return denial == nil
}

// whileExists serves an object write to a strongly consistent bucket, whose settings were begun when the write was
// admitted. It acknowledges the write only if confirm succeeds afterwards, because any deletion of the bucket will then
// list the write's row. Otherwise it responds with 503, and deletes the object again if the bucket is gone.
//
// It also calls confirm before it passes on the last bytes of the body, so that a slow upload stores nothing in a later
// bucket of the same name.
func (f fence) whileExists(ctx context.Context, w *bucketWriter, begun *info.ContainerInfo) *web.Response {
	req := w.req
	_, key, _ := req.Swift()
	body := &web.GatedBody{Reader: req.Body, Length: req.ContentLength, Gate: func() error { return w.confirm(ctx, begun) }}
	if req.Method == http.MethodPut && body.Length != 0 {
		req.Body = body
		defer func() { req.Body = body.Reader }()
	}
	resp := f.inner.Serve(ctx, req)
	if body.Err != nil {
		resp.Discard()
		return w.refusal(ctx, body.Err)
	}
	// A 4xx means that nothing was stored, except that a DELETE with a version ID in its response has added a delete
	// marker.
	if leavesMarker := req.Method == http.MethodDelete && resp.Header[versioned.IDHeader] != nil; resp.Status/100 == 4 && !leavesMarker {
		return resp
	}
	ctx = context.WithoutCancel(ctx)
	err := w.confirm(ctx, begun)
	if errors.Is(err, errBucketDeleted) {
		err = errors.Join(err, w.undo(ctx, key, begun))
	}
	if err == nil || resp.Status >= http.StatusInternalServerError {
		return resp
	}
	resp.Discard()
	return w.unavailable(err)
}

// undo deletes the object that a write has stored in a bucket that was deleted meanwhile. sweep finds objects by their
// rows, and would miss this one if no listing shows it. The object would then appear in the next bucket of the same
// name.
func (w *bucketWriter) undo(ctx context.Context, key swift.Path, begun *info.ContainerInfo) error {
	head := w.ownRequest(http.MethodHead, key)
	head.RawQuery = "symlink=get"
	swift.SetPolicyIndex(head.Header, begun.PolicyIndex)
	resp := w.next.Serve(ctx, head)
	if resp.Discard(); resp.Status == http.StatusNotFound {
		return nil
	} else if !resp.OK() {
		return rows.Unexpected(head, resp)
	}
	if now, err := w.refresh(ctx, w.path); now.OK() || !now.DeleteTimestamp.After(begun.DeleteTimestamp) {
		return err // the object may be that of a new bucket
	}
	return w.erase(ctx, key, begun.PolicyIndex, metaupdate.DataTimestamp(resp.Header))
}

var (
	errBucketDeleted = errors.New("the bucket has been deleted")
	errReplaced      = errors.New("the bucket has been deleted and created again")
)

// confirm reads the bucket's latest settings, and compares them with begun, those with which a write began. It first
// finishes or cancels any deletion in progress. It returns nil if the bucket is still the same one; a deletion must
// then list the bucket anew, and will see every row that a quorum has now. It returns errBucketDeleted if the bucket is
// gone, and errReplaced if another has taken its name.
func (w *bucketWriter) confirm(ctx context.Context, begun *info.ContainerInfo) error {
	now, err := w.settle(ctx, info.Latest(ctx, w.next, w.req, w.path))
	switch state := stateOfBucket(now); {
	case err != nil:
		return err
	case state == bucketUnknown:
		return lookupError(w.path, now)
	case state == bucketMissing:
		return errBucketDeleted
	case now.DeleteTimestamp.After(begun.DeleteTimestamp), stateOfBucket(begun) == bucketRemnant:
		return errReplaced
	}
	return nil
}

// settle ends the deletion that is in progress according to the settings seen, if there is one. If the deletion has
// committed, settle finishes it. Otherwise it commits the removal of the fence, so that the deletion must begin again.
// It returns the settings that it has read last, which may still show the fence that it has removed.
func (w *bucketWriter) settle(ctx context.Context, seen *info.ContainerInfo) (*info.ContainerInfo, error) {
	if !stateOfBucket(seen).unsettled() {
		return seen, nil
	}
	last := seen
	err := w.commit(ctx, seen.PolicyIndex, func(ctx context.Context, now *info.ContainerInfo) ([]decision.Effect, error) {
		last = now
		return w.unfence(ctx, now)
	})
	if err == nil && stateOfBucket(last) == bucketFenced { // stored data may hold a deletion that was dropped halfway
		err = w.restoreVersionsContainer(ctx, last)
	}
	return last, err
}

// unfence returns the effect that removes the fence, if the settings now show one. It changes nothing itself: its POST
// is a dry run, which supplies the timestamp for the effect.
func (w *bucketWriter) unfence(ctx context.Context, now *info.ContainerInfo) ([]decision.Effect, error) {
	if stateOfBucket(now) != bucketFenced {
		return nil, nil
	}
	check := w.ownRequest(http.MethodPost, w.path)
	check.Header.Set(swift.BackendDryRun, "true")
	resp := w.next.Serve(ctx, check)
	at, err := swift.ParseTimestamp(resp.Header.Get(swift.BackendTimestamp))
	if resp.Discard(); !resp.OK() || err != nil {
		return nil, rows.Unexpected(check, resp)
	}
	return []decision.Effect{{Action: decision.Unfence, Method: http.MethodPost, At: at, Header: decision.Header(fenceHeader(""))}}, nil
}

// fenceHeader returns the header of the POST that sets the fence or, if value is empty, removes it. The POST may use
// the devices' reserved space, so that a bucket can be deleted in a full cluster.
func fenceHeader(value string) http.Header {
	return http.Header{fenceSysmeta: {value}, swift.BackendUseReserve: {swift.WholeReserve}}
}
