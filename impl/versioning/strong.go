package versioning

import (
	"context"
	"errors"
	"net/http"
	"strings"
	"time"
	"unicode/utf8"

	"golang.org/x/sync/singleflight"

	"apus/impl/assert"
	"apus/impl/client/backend"
	"apus/impl/client/info"
	"apus/impl/client/metaupdate"
	"apus/impl/config"
	"apus/impl/lib/groupcommit"
	"apus/impl/lib/keylock"
	"apus/impl/lib/quorum"
	"apus/impl/queue/expiry"
	"apus/impl/s3/replication"
	"apus/impl/swift"
	"apus/impl/swift/linkmeta"
	"apus/impl/swift/objectlock"
	"apus/impl/swift/versioned"
	"apus/impl/versioning/archive"
	"apus/impl/versioning/decision"
	"apus/impl/versioning/record"
	"apus/impl/web"
)

// The files strong*.go serve versioned keys in strongly consistent policies. They translate a request into an operation of package
// decision, commit its outcome with package record, and translate that into the response.

// PositionHeader, in the response to a write, a majority read or a read of a version, has a value that changes with every write
// to the key. A write with this header gets 412 unless the value is still the same. Only strong policies have it.
const PositionHeader = "X-Backend-Versions-Position"

// strongWrites is what the writes of one proxy share in strong policies.
type strongWrites struct {
	keys    keylock.Map // keeps this proxy's commits to one record from competing
	copies  singleflight.Group
	intents *groupcommit.Batcher[record.Intent]
}

// strongRequest is a request for a versioned key in a strong policy.
type strongRequest struct {
	*objectRequest
	// bucket has the settings with which the request has begun.
	bucket *info.ContainerInfo
	policy int // of the versions
	txn    *record.Transaction
	state  *keyState
	probed *probe // nil if effects have been applied since
	held   []*heldCopy
	// turn releases the lock that awaitTurn has taken, unless it is stopped. It may be nil.
	turn *time.Timer
	// redirect is the response to a POST that has been applied to a client's symlink.
	redirect http.Header
	// orphaned reports that the write has found its bucket or versions container deleted.
	orphaned bool
}

// strong returns the request as a strongRequest, or nil unless both the bucket and its versions are in a strong policy.
func (o *objectRequest) strong(ctx context.Context, bucket *info.ContainerInfo) (*strongRequest, *web.Response) {
	if o.hidden == "" || !info.Strong(o.req, bucket) {
		return nil, nil
	} else if utf8.RuneCountInString(versioned.Name(o.path.Object, swift.Timestamp{})) > o.limits.MaxObjectNameLength {
		return nil, nil // the key can have no versions, and a plain object needs no record
	}
	switch versions := info.Container(ctx, o.next, o.req, o.path.Account, o.hidden); {
	case versions.Status >= http.StatusInternalServerError:
		return nil, web.NewResponse(http.StatusServiceUnavailable)
	case !versions.OK():
		return o.inPolicy(bucket, bucket.PolicyIndex), nil
	case info.Strong(o.req, versions):
		return o.inPolicy(bucket, versions.PolicyIndex), nil
	}
	return nil, nil
}

// inPolicy returns the request as a strongRequest with a new transaction. policy is the index of the storage policy
// that holds the key's versions and its record.
func (o *objectRequest) inPolicy(bucket *info.ContainerInfo, policy int) *strongRequest {
	s := &strongRequest{objectRequest: o, bucket: bucket, policy: policy}
	s.txn = o.records().Transaction(record.Subject{Path: o.path, Policy: policy}, s)
	return s
}

// records returns the store of records and intents. Its sub-requests derive from this request, but need no permit.
func (o *objectRequest) records() *record.Store {
	newRequest := func(method string, p swift.Path) *web.Request { return o.mover.OwnRequest(o.req, method, "v1", p) }
	return &record.Store{Proxy: o.next, Clock: o.mover.Clock, NewRequest: newRequest, Intents: o.intents}
}

// serve dispatches the request. id is its version-id, and at is that ID as a timestamp.
func (s *strongRequest) serve(ctx context.Context, id string, at swift.Timestamp) *web.Response {
	op, errResp := s.operation(id, at)
	method := s.req.Method
	namesZero := id != "" && id != versioned.NullID && at.IsZero()
	switch {
	case errResp != nil:
		return errResp
	case namesZero && method != http.MethodGet && method != http.MethodHead:
		// No version has the ID 0, and an operation would take it for the current object.
		return versionNotFound()
	case IsRewrite(s.req):
		return s.rewrite(ctx, op)
	case method == http.MethodPut && id == "":
		return s.put(ctx, op)
	case method == http.MethodPut:
		return s.restore(ctx, op)
	case method == http.MethodPost:
		return s.post(ctx, op)
	case method == http.MethodDelete && (id == "" || id == versioned.NullID && !s.s3()):
		return s.delete(ctx, op)
	case method == http.MethodDelete:
		return s.remove(ctx, op, id)
	}
	return s.read(ctx, id, at)
}

// operation translates the request's version ID, conditions and timestamp into a decision.Op. The caller adds what
// depends on the kind of write, such as Kind and Header.
func (s *strongRequest) operation(id string, at swift.Timestamp) (op decision.Op, errResp *web.Response) {
	h := s.req.Header
	op = decision.Op{
		S3: s.s3(), Version: at, Null: id == versioned.NullID, Bypass: objectlock.BypassesGovernance(h),
		Ordered: h[quorum.OrderedHeader] != nil, FirstAttempt: config.Truth(h.Get(FirstAttemptHeader)),
		If: decision.Condition{
			Match: strings.Join(h[swift.BackendIfMatch], ","), NoneMatch: strings.Join(h[swift.BackendIfNoneMatch], ","),
			Size: h.Get(swift.BackendIfSize), Modified: h.Get(swift.BackendIfLastModified),
			Written: metaupdate.RequiredData(h), Noncurrent: h[NoncurrentHeader] != nil,
		},
	}
	if s.req.Method == http.MethodPut && h["If-None-Match"] != nil { // the proxy app accepts only *
		op.If.NoneMatch = "*"
	}
	if s.req.Method == http.MethodDelete {
		op.If.DeleteAt = strings.TrimLeft(h.Get("X-If-Delete-At"), "0")
	}
	if h.Get("X-Timestamp") != "" {
		op.Replica = s.req.Meta.Replica && !op.Ordered
		op.Imported = op.Replica || s.req.Meta.Import != ""
		op.Timestamp, errResp = s.ensureTimestamp()
	}
	return op, errResp
}

// check sends a write through the rest of the pipeline as a dry run, which authorizes and validates it but stores
// nothing. It returns the header that the write would have stored.
func (s *strongRequest) check(ctx context.Context, write *web.Request) (http.Header, *web.Response) {
	req := *write
	req.Header, req.Body, req.Phases, req.Footers, req.Logged = write.Header.Clone(), http.NoBody, nil, nil, true
	req.Header.Set(swift.BackendDryRun, "true")
	resp := s.next.Serve(ctx, &req)
	if !resp.OK() {
		return nil, resp
	}
	resp.Discard()
	stored := backend.Forwarded(req.Header)
	if stored["X-Delete-After"] != nil { // a filter has passed a copy of the header on
		_ = expiry.NormalizeHeaders(stored, s.mover.Now(), false) // the proxy app has validated it
	}
	for name := range stored {
		if strings.HasPrefix(name, "If-") || strings.HasPrefix(name, swift.BackendPrefix) || name == "X-Timestamp" || name == "User-Agent" || name == "Referer" {
			delete(stored, name)
		}
	}
	return stored, nil
}

// errSettingsChanged is returned for a write that was prepared for other settings of its bucket.
var errSettingsChanged = errors.New("the bucket has been replaced, or its Object Lock or its replication of existing objects has changed")

// decide returns the outcome of an operation, and writes nothing. The transaction must have read the record. decide
// reads the state of the key after that, and for a Put, Delete or Restore also the bucket's latest settings. It returns
// errSettingsChanged if those differ from the settings for which the write was prepared.
func (s *strongRequest) decide(ctx context.Context, op decision.Op) (decision.Outcome, error) {
	if want, ok := s.req.Header[PositionHeader]; ok && want[0] != s.txn.Position() {
		return decision.Outcome{Verdict: decision.ConditionFailed}, nil
	}
	if op.Kind == decision.Put || op.Kind == decision.Delete || op.Kind == decision.Restore {
		now := info.Latest(ctx, s.next, s.req, s.path.Parent())
		switch {
		case now.Status == http.StatusNotFound:
			return decision.Outcome{}, record.ErrNoContainer
		case now.VersionsContainer() != s.hidden:
			return decision.Outcome{}, errSettingsChanged
		case op.Kind == decision.Put && now.Sysmeta[objectlock.BucketKey] != s.bucket.Sysmeta[objectlock.BucketKey]: // it lacks the default retention
			return decision.Outcome{}, errSettingsChanged
		case op.Kind == decision.Put && now.Sysmeta[replication.ScanKey] != s.bucket.Sysmeta[replication.ScanKey]: // it lacks the mark, and the scan may have passed
			return decision.Outcome{}, errSettingsChanged
		}
		op.Suspended = op.Null || !enabled(now) // Swift deletes the null version as if versioning were suspended
	}
	state := s.stateOf(ctx)
	out := decision.Decide(state, op, s.mover.Clock.Now())
	return out, state.err
}

// commit decides an operation, commits its effects in the key's record, and applies them. It returns the outcome, and
// an error response if the operation was refused or has failed. verify, if not nil, is called after each decision and
// before its commit, and aborts the write by returning an error.
func (s *strongRequest) commit(ctx context.Context, op decision.Op, verify func(context.Context) error) (decision.Outcome, *web.Response) {
	// A Repair is not the client's write, and needs no permit. A read starts it if the key's link points to a missing version.
	if op.Kind != decision.Repair {
		if denial := s.req.CheckPermit(); denial != nil {
			return decision.Outcome{}, denial
		}
	}
	ctx = context.WithoutCancel(ctx)
	// If the timer of awaitTurn can be stopped, this request still holds the key's lock, and keeps it for the commit.
	if holdsLock := s.turn != nil && s.turn.Stop(); !holdsLock {
		defer s.keys.Acquire(ctx, s.path.String())()
	}
	defer s.dropCopies()
	s.txn.Reserve = reserveFor(op.Kind)
	out, err := record.Commit(ctx, s.txn, func() (decision.Outcome, []decision.Effect, error) {
		s.dropCopies()
		out, err := s.decide(ctx, op)
		if err == nil && verify != nil {
			err = verify(ctx)
		}
		if err != nil {
			return out, nil, err
		}
		if err := s.holdCopies(ctx, out.Effects); err != nil { // a refusal, which stands only if no other write has committed
			out = decision.Outcome{Verdict: decision.CannotCopy, Err: err}
		}
		return out, out.Effects, nil
	})
	if err == nil && out.Verdict == decision.CannotCopy {
		err = out.Err
	}
	if err == nil && len(out.Effects) > 0 {
		err = assert.Check(s.txn.Committed(), "a write with effects is acknowledged only after its commit", op.Kind)
	}
	if s.orphaned = errors.Is(err, record.ErrNoContainer); err != nil {
		return out, s.failure(ctx, err)
	}
	return out, s.refusal(out)
}

// failure returns the response for a write that may or may not have taken effect.
func (s *strongRequest) failure(ctx context.Context, err error) *web.Response {
	if errors.Is(err, record.ErrNoContainer) && info.CurrentContainer(ctx, s.next, s.req, s.path.Account, s.path.Container).Status == http.StatusNotFound {
		return web.NewResponse(http.StatusNotFound)
	}
	if errors.Is(err, record.ErrNoContainer) && !s.req.Meta.StrictContainers {
		return missingVersionsContainer()
	}
	if record.IsFull(err) && !s.txn.MayCommit() {
		return web.NewResponse(http.StatusInsufficientStorage)
	}
	if ctx.Err() == nil {
		s.req.Meta.Log.Warn("cannot finish a write to a versioned key", "path", s.path.String(), "txn", s.req.Meta.TxnID, "err", err)
	}
	return web.NewResponse(http.StatusServiceUnavailable)
}

// refusal returns the response for an outcome that refuses its operation, or nil.
func (s *strongRequest) refusal(out decision.Outcome) *web.Response {
	switch out.Verdict {
	case decision.NotFound:
		return web.NewResponse(http.StatusNotFound)
	case decision.ConditionFailed:
		return web.NewResponse(http.StatusPreconditionFailed)
	case decision.Locked:
		resp := web.Plain(objectlock.Status(out.Err), "Refused: %v.", out.Err)
		objectlock.SetRefusal(resp.Header, out.Err)
		return resp
	case decision.IsMarker: // a link cannot have its content type
		return web.HTML(http.StatusBadRequest, "Invalid Content-Type, swift_* is not a valid parameter name.")
	case decision.Forbidden:
		return web.NewResponse(http.StatusForbidden)
	case decision.TooLarge:
		return web.NewResponse(http.StatusRequestEntityTooLarge)
	case decision.Unreadable:
		return web.Plain(http.StatusServiceUnavailable, "The write needs an object that this proxy cannot decrypt.")
	case decision.Superseded:
		return superseded()
	case decision.Taken:
		return web.NewResponse(http.StatusConflict)
	case decision.ClockBehind:
		return clockBehind()
	}
	return nil
}

func clockBehind() *web.Response {
	return web.Plain(http.StatusServiceUnavailable, "The last write is dated more than %v ahead of this proxy's clock", quorum.MaxLead)
}

// respond returns the response to a write that has not been refused.
func (s *strongRequest) respond(status int) *web.Response {
	resp := web.NewResponse(status)
	if status == http.StatusCreated {
		resp.Discard()
		resp = web.Text(status, "", "text/html; charset=UTF-8")
	}
	resp.Header.Set(PositionHeader, s.txn.Position())
	swift.SetPolicyIndex(resp.Header, s.bucket.PolicyIndex)
	return resp
}

// deleted returns the response to a DELETE.
func (s *strongRequest) deleted(out decision.Outcome) *web.Response {
	resp := s.respond(map[decision.Verdict]int{
		decision.Done: http.StatusNoContent, decision.Absent: http.StatusNotFound, decision.Outdated: http.StatusConflict,
	}[out.Verdict])
	if resp.Header.Set(swift.BackendWritten, out.Written.Internal()); out.Marker {
		resp.Header.Set(swift.BackendContentType, archive.DeleteMarker)
	}
	return resp
}

// delete hides the current object.
func (s *strongRequest) delete(ctx context.Context, op decision.Op) *web.Response {
	if _, errResp := s.check(ctx, s.req); errResp != nil {
		return errResp
	}
	op.Header = s.replicaMark()
	op.Kind = decision.Delete
	out, errResp := s.commit(ctx, op, nil)
	if errResp != nil {
		return errResp
	}
	resp := s.deleted(out)
	if out.Null {
		resp.Header.Set(versioned.IDHeader, versioned.NullID)
	} else if out.Marker {
		resp.Header.Set(versioned.IDHeader, out.ID.Internal())
	}
	return resp
}

// remove serves a DELETE with a version-id. The client needs the right to write to the versions container, except to
// delete a null version that is a plain object, which is stored in the bucket itself.
func (s *strongRequest) remove(ctx context.Context, op decision.Op, id string) *web.Response {
	denial := s.mover.AuthorizeWrite(ctx, s.versionRequest(op.Version))
	if op.OnlyPlain = denial != nil; op.OnlyPlain && !op.Null {
		return denial
	} else if op.OnlyPlain {
		denial.Discard()
	}
	write := s.req
	if !op.Null {
		write = s.versionRequest(op.Version)
	}
	if _, errResp := s.check(ctx, write); errResp != nil {
		return errResp
	}
	op.Kind = decision.Remove
	out, resp := s.commit(ctx, op, nil)
	if resp == nil {
		resp = s.deleted(out)
	}
	if resp.Header.Set(versioned.IDHeader, id); !s.s3() && out.Current.IsZero() {
		resp.Header.Set(currentHeader, versioned.NullID)
	} else if !s.s3() {
		resp.Header.Set(currentHeader, out.Current.Internal())
	}
	return resp
}

// restore makes a version current.
func (s *strongRequest) restore(ctx context.Context, op decision.Op) (resp *web.Response) {
	if resp = requireEmptyBody(s.req); resp != nil {
		return resp
	}
	if op.Header, resp = s.check(ctx, s.req); resp != nil {
		return resp
	}
	op.Kind, op.Header = decision.Restore, linkMetadata(op.Header)
	out, resp := s.commit(ctx, op, nil)
	switch {
	case out.Verdict == decision.NotFound:
		resp.Discard()
		return s.nothingToRestore(ctx)
	case resp == nil:
		resp = s.created(out)
	case out.Verdict != decision.IsMarker:
		return resp
	}
	resp.Header.Set("Etag", s.state.Version(op.Version).Link.Get(linkmeta.StoredEtag))
	resp.Header.Set(versioned.IDHeader, op.Version.Internal())
	return resp
}

// created returns the response to a PUT.
func (s *strongRequest) created(out decision.Outcome) *web.Response {
	status := http.StatusCreated
	if out.Verdict == decision.Outdated {
		status = http.StatusAccepted
	}
	resp := s.respond(status)
	resp.Header.Set(swift.BackendWritten, out.Written.Internal())
	for _, e := range out.Effects {
		if e.Target.IsZero() {
			resp.Header.Set("Last-Modified", web.LastModified(e.At))
		}
	}
	return resp
}

// post changes the metadata of the current object, or of the version in op.
func (s *strongRequest) post(ctx context.Context, op decision.Op) (resp *web.Response) {
	write := s.req
	if !op.Version.IsZero() {
		write = s.versionRequest(op.Version)
	}
	if op.Header, resp = s.check(ctx, write); resp != nil {
		return resp
	}
	metaupdate.CopyDirectives(op.Header, s.req.Header)
	op.Kind = decision.Update
	out, resp := s.commit(ctx, op, nil)
	switch {
	case resp != nil:
		return resp
	case out.Verdict == decision.Outdated:
		return s.respond(http.StatusConflict)
	case s.redirect != nil:
		return symlinkRedirect(s.redirect)
	}
	return s.respond(http.StatusAccepted)
}

// rewrite serves web.MethodRewrite, which stores a version again with other sysmeta (see rewrite.go).
func (s *strongRequest) rewrite(ctx context.Context, op decision.Op) *web.Response {
	op.Kind, op.Header = decision.Rewrite, http.Header{}
	op.If.Written, _ = swift.ParseTimestamp(s.req.Header.Get(RewriteHeader))
	copySysmeta(op.Header, s.req.Header)
	out, resp := s.commit(ctx, op, nil)
	if out.Verdict == decision.ConditionFailed { // the caller was authorized by the grants of another object
		resp.Discard()
		return web.NewResponse(http.StatusServiceUnavailable)
	} else if resp != nil {
		return resp
	}
	return s.respond(http.StatusCreated)
}

// read serves GET, HEAD and OPTIONS. An ordinary read of the current object just follows the link. Two kinds of read
// first finish the key's last write, and return PositionHeader:
//   - a read by version ID, because a write that is already visible through its link may still have versions to delete;
//   - a majority read, because its caller must know of every write that can still take effect.
func (s *strongRequest) read(ctx context.Context, id string, at swift.Timestamp) (resp *web.Response) {
	if id == "" && !info.RequiresMajority(s.req) {
		return s.addVersionHeaders(s.readCurrent(ctx, s.repair))
	}
	if err := s.txn.Begin(ctx); err != nil {
		return s.failure(ctx, err)
	}
	position := s.txn.Position()
	if id == "" {
		resp = s.addVersionHeaders(s.readCurrent(ctx, s.repair))
	} else {
		resp = s.readVersionID(ctx, id, at)
	}
	resp.Header.Set(PositionHeader, position)
	return resp
}

// repair moves the link if its version is gone.
func (s *strongRequest) repair(ctx context.Context) *web.Response {
	if err := s.txn.Begin(ctx); err != nil {
		return s.failure(ctx, err)
	}
	_, errResp := s.commit(ctx, decision.Op{Kind: decision.Repair}, nil)
	return errResp
}

// postVersion serves a POST that another filter sends to a version's own path in the versions container, to change its
// metadata. In a strong policy the change is committed in the key's record. Otherwise the request is passed on.
func (f *Filter) postVersion(ctx context.Context, client *web.Request, version string, key swift.Path, id swift.Timestamp) *web.Response {
	if !f.policies.HasStrong() || client.Header[swift.BackendAllowReservedNames] == nil {
		return f.next.Serve(ctx, client)
	}
	if denial := info.AuthorizeWrite(ctx, f.next, client); denial != nil {
		return denial
	}
	bucket := info.Container(ctx, f.next, client, key.Account, key.Container)
	switch s, errResp := f.newRequest(client, version, key, bucket).strong(ctx, bucket); {
	case errResp != nil:
		return errResp
	case s != nil:
		return s.serve(ctx, id.Internal(), id)
	case bucket.Status >= http.StatusInternalServerError:
		return web.NewResponse(http.StatusServiceUnavailable)
	}
	return f.next.Serve(ctx, client)
}
