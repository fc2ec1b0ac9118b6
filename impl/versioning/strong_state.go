package versioning

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"slices"
	"strconv"

	"apus/impl/client/info"
	"apus/impl/client/metaupdate"
	"apus/impl/lib/atrest"
	"apus/impl/lib/quorum"
	"apus/impl/queue/expiry"
	"apus/impl/queue/rows"
	"apus/impl/swift"
	"apus/impl/swift/linkmeta"
	"apus/impl/swift/objectlock"
	"apus/impl/swift/versioned"
	"apus/impl/versioning/decision"
	"apus/impl/web"
)

// keyState is the state of a key after one read of its record. It reads each item once, when it is first needed.
type keyState struct {
	*strongRequest
	ctx     context.Context
	reads   int
	objects map[swift.Timestamp]decision.Object // by Effect.Target
	nulls   []swift.Timestamp                   // nil until they have been listed
	// err is the first failure. The item then seems not to exist, and the caller must not use its decision.
	err error
}

var _ decision.Key = (*keyState)(nil)

// probe keeps the object that Applied has read to find out that the key's last write is complete. stateOf reuses it,
// which saves a HEAD. reads is the value of Transaction.Reads at that time.
type probe struct {
	reads  int
	target swift.Timestamp
	object decision.Object
}

// stateOf returns the state of the key as of the transaction's latest read of the record, which must have happened. The
// state is cached until the record is read again.
func (s *strongRequest) stateOf(ctx context.Context) *keyState {
	if s.state == nil || s.state.reads != s.txn.Reads() {
		s.state = &keyState{strongRequest: s, reads: s.txn.Reads(), objects: map[swift.Timestamp]decision.Object{}}
		if p := s.probed; p != nil && p.reads == s.txn.Reads() {
			s.state.objects[p.target] = p.object
		}
	}
	s.state.ctx = ctx
	return s.state
}

// fail records err, unless an earlier error has been recorded.
func (k *keyState) fail(err error) { k.err = cmp.Or(k.err, err) }

var errNoListing = errors.New("the versions cannot be listed")

// failListing records the failure of a listing, if it has failed.
func (k *keyState) failListing(errResp *web.Response) {
	if errResp != nil {
		errResp.Discard()
		k.fail(errNoListing)
	}
}

// Current implements decision.Key.
func (k *keyState) Current() decision.Object { return k.Version(swift.Timestamp{}) }

// Version implements decision.Key. The ID zero stands for the key itself.
func (k *keyState) Version(id swift.Timestamp) decision.Object {
	o, ok := k.objects[id]
	if !ok {
		var err error
		o, err = k.load(k.ctx, id)
		k.objects[id] = o
		k.fail(err)
	}
	return o
}

// Newest implements decision.Key.
func (k *keyState) Newest(except swift.Timestamp) decision.Object {
	list := k.lister.Rows(k.versionListing(), 2)
	for ; k.err == nil && list.Peek(k.ctx) != nil; list.Pop() {
		// The row of a version remains for a while if it was deleted without a record.
		if _, id, ok := versioned.ParseName(list.Peek(k.ctx).Key()); ok && id != except && k.Version(id).Exists {
			return k.Version(id)
		}
	}
	k.failListing(list.ErrResp)
	return decision.Object{}
}

// Nulls implements decision.Key. It moves the null version that clients see to the front.
func (k *keyState) Nulls() []swift.Timestamp {
	if k.nulls != nil {
		return k.nulls
	}
	ids, errResp := k.listNulls(k.ctx)
	k.failListing(errResp)
	cur := k.Current()
	visible, errResp := k.chooseNull(k.ctx, versioned.Current{Linked: cur.Linked, ID: cur.ID}, ids)
	k.failListing(errResp)
	if k.nulls = []swift.Timestamp{}; !visible.IsZero() {
		k.nulls = slices.Insert(slices.DeleteFunc(ids, func(id swift.Timestamp) bool { return id == visible }), 0, visible)
	}
	return k.nulls
}

// isListed reports whether a version has a row.
func (k *keyState) isListed(id swift.Timestamp) bool {
	req, name := k.versionListing(), versioned.Name(k.path.Object, id)
	req.SetQuery(map[string][]string{"prefix": {name}})
	info.RequireMajority(req) // the policy may no longer be strong
	list := k.lister.Rows(req, 1)
	row := list.Peek(k.ctx)
	k.failListing(list.ErrResp)
	return row != nil
}

// pathOf returns the path of an Effect.Target: that of the version with this ID, or for zero that of the key itself.
func (s *strongRequest) pathOf(target swift.Timestamp) swift.Path {
	if target.IsZero() {
		return s.path
	}
	return s.versionPath(target)
}

// storedRead returns a request that reads the version target, or for zero the key itself, as it is stored: it follows
// no symlink, and finds even an expired object.
func (s *strongRequest) storedRead(method string, target swift.Timestamp) *web.Request {
	req := s.mover.Request(s.req, method, "v1", s.pathOf(target))
	req.RawQuery = "symlink=get"
	if req.Header.Set(swift.BackendOpenExpired, "true"); !target.IsZero() { // a staged version can outlast its container
		s.setUnlisted(req.Header)
	}
	return req
}

// setUnlisted marks a request as one for a version without a row. It also names the storage policy, so that the request
// works even if the versions container does not exist.
func (s *strongRequest) setUnlisted(h http.Header) {
	h.Set(swift.BackendUnlisted, "true")
	swift.SetPolicyIndex(h, s.policy)
}

// load reads the version target, or for zero the key itself. If the HEAD gets 500, load repeats it without decryption,
// because an object that cannot be decrypted can still be replaced or deleted.
func (s *strongRequest) load(ctx context.Context, target swift.Timestamp) (decision.Object, error) {
	req := s.storedRead(http.MethodHead, target)
	req.Header.Set(atrest.AcceptHeader, "true")
	resp := s.next.Serve(ctx, req)
	if resp.Discard(); resp.Status == http.StatusInternalServerError {
		resp = s.next.Serve(atrest.WithOverride(ctx), s.storedRead(http.MethodHead, target))
		resp.Discard()
	}
	if !resp.OK() && resp.Status != http.StatusNotFound {
		return decision.Object{ID: target}, rows.Unexpected(req, resp)
	}
	o := s.describe(target, resp)
	// A proxy that uses no record sets a deletion mark before it deletes an object. The mark is ignored once that proxy
	// has given up, provided that it has left no tombstone.
	if objectlock.MarkAbandoned(o.Metadata, s.mover.Clock.Now()) && s.isEverywhere(ctx, target) {
		o.Metadata.Del(objectlock.MarkHeader)
	}
	return o, nil
}

// isEverywhere reports whether an object exists and all its primaries have responded, so that none can hide a
// tombstone. A deletion that used no record may have left a tombstone on any one of them.
func (s *strongRequest) isEverywhere(ctx context.Context, target swift.Timestamp) bool {
	resp := headMajority(ctx, s.next, s.storedRead(http.MethodHead, target))
	resp.Discard()
	return resp.OK() && resp.Header[info.Incomplete] == nil
}

// describe converts the response to a storedRead into a decision.Object. An expired object counts as deleted.
func (s *strongRequest) describe(target swift.Timestamp, resp *web.Response) decision.Object {
	h, state := resp.Header, s.parseCurrent(resp)
	o := decision.Object{Exists: resp.OK(), ID: cmp.Or(target, state.ID), Written: state.Written, Modified: state.Modified}
	if deleteAt, ok := expiry.ParseSeconds(h.Get("X-Delete-At")); ok && o.Exists && deleteAt <= s.mover.Clock.Now().Unix() {
		o.Exists, o.Modified = false, swift.NewTimestamp(max(o.Modified.Ticks(), deleteAt*swift.TicksPerSecond), 0) // the date of the expirer's tombstone
	}
	newest, _ := swift.ParseTimestamp(h.Get(quorum.NewestHeader)) // missing if the policy is no longer strong
	if o.Floor = slices.MaxFunc([]swift.Timestamp{o.Modified, newest}, swift.Timestamp.Compare); !o.Exists {
		return o
	}
	o.Linked, o.Marker, o.Null = target.IsZero() && state.Linked, isMarker(h), isNull(h, o.ID.Internal())
	o.Unreadable, o.TooLarge = atrest.Encrypted(h), resp.ContentLength > s.limits.MaxFileSize
	o.Metadata, o.Link = metaupdate.Metadata(h), linkHeader(&storedVersion{o.ID, h, resp.ContentLength})
	for _, name := range symlinkHeaders {
		o.Metadata.Del(name)
	}
	o.Digest, o.ETag = web.BareETag(h.Get("Etag")), o.Link.Get(linkmeta.StoredEtag)
	if etag, ok := web.ResolveEtagIsAt(s.req, h); ok {
		o.ETag = web.BareETag(etag)
	}
	o.Size, _ = strconv.ParseInt(o.Link.Get(linkmeta.StoredBytes), 10, 64) // object servers also treat an invalid size as 0
	return o
}
