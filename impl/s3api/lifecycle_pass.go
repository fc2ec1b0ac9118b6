package s3api

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"time"

	"apus/impl/client/info"
	"apus/impl/client/metaupdate"
	"apus/impl/host"
	"apus/impl/lib/atrest"
	"apus/impl/multipart"
	"apus/impl/queue/registry"
	"apus/impl/s3/chunks"
	"apus/impl/s3/imports"
	"apus/impl/s3/lifecycle"
	"apus/impl/s3/s3err"
	"apus/impl/s3/signature"
	"apus/impl/s3/tags"
	"apus/impl/swift"
	"apus/impl/swift/objectlock"
	"apus/impl/versioning"
	"apus/impl/web"
)

// lifecyclePass applies the lifecycle rules of a bucket once.
type lifecyclePass struct {
	// unmarked holds, in order, the keys whose current version did not get lastCurrentHeader. The pass must not expire
	// such a version, which would then count as noncurrent since the creation of a newer one, and be deleted early.
	unmarked []string

	call    *call
	uploads *uploadManager
	remover *objectRemover

	rules     *lifecycle.Rules
	rulesAge  host.Stopwatch // time since the rules were read
	now       time.Time      // when the pass began, by the clock that the expirer has verified
	elapsed   host.Stopwatch // since now
	versioned bool           // the bucket may have versions
	result    registry.PassResult
	pinned    pin
}

// serveLifecyclePass runs a pass for an object-expirer. No other client's request can carry
// the header that triggers it.
func (f *filter) serveLifecyclePass(ctx context.Context, req *web.Request, path swift.Path) *web.Response {
	h := newHandlers(&call{
		filter: f, ctx: ctx, client: req, header: http.Header{}, query: url.Values{},
		unsignedAccount: path.Account, bucket: path.Container, trusted: true, background: true,
	})
	p := &lifecyclePass{call: h.call, uploads: &h.uploads, remover: &h.remover, now: f.clock.Now(), elapsed: host.StartStopwatch()}
	h.call.accept(&signature.Signature{})
	err := p.run()
	if errors.Is(err, errNoRules) {
		p.result.NoRules, err = true, nil
	} else if errors.Is(err, errImporting) {
		err = nil
	}
	if err != nil {
		return h.responder.errorResponse(err)
	}
	text, err := json.Marshal(p.result)
	if err != nil {
		return h.responder.errorResponse(err)
	}
	return web.Text(http.StatusOK, string(text), "application/json")
}

// run applies the rules to noncurrent versions, then to current objects, and then to incomplete multipart uploads.
func (p *lifecyclePass) run() error {
	if err := p.readRules(); err != nil {
		return err
	}
	objects, versions, uploads := p.rules.Needs()
	var err error
	if versions && p.versioned { // it must see which versions are current before they expire; see lastCurrentHeader
		err = p.expireVersions()
	}
	if err == nil && objects {
		err = p.walk(p.call.bucket, nil, p.expireIfDue)
	}
	if err == nil && uploads {
		err = p.abortUploads()
	}
	return err
}

// maxRulesAge is how long a pass uses the rules before it reads them again.
const maxRulesAge = 10 * time.Second

var (
	errNoRules   = errors.New("the bucket has no lifecycle rules")
	errImporting = errors.New("the rules apply once the import has opened the bucket")
)

// readRules reads the bucket's settings from a majority. A stale replica would have objects deleted by a
// rule that was removed, or the bucket dropped from the registry. The read also refreshes the container
// info that later filters use.
func (p *lifecyclePass) readRules() error {
	p.rulesAge = host.StartStopwatch()
	r := p.call.request(http.MethodHead, p.call.bucket, "")
	info.RequireMajority(r)
	resp, err := p.call.do(r)
	if hasErrorCode(err, s3err.NoSuchBucket) {
		return errNoRules
	}
	if err != nil {
		return err
	}
	resp.Discard()
	h := resp.Header
	text := chunks.Join(h, lifecycleSysmeta)
	if text == "" {
		return errNoRules
	} else if h.Get(imports.ClosedSysmeta) != "" {
		return errImporting
	}
	p.versioned = h.Get("X-Container-Sysmeta-Versions-Container") != ""
	p.uploads.partsSuffix, p.rules = h.Get(partsSysmeta), &lifecycle.Rules{}
	return decodeSetting(text, p.rules)
}

// errNoKeys ends the pass over a versioned bucket whose listing cannot be decrypted. The hashes of its
// rows tell links from objects and mark null versions.
var errNoKeys = errors.New("the bucket has versions that cannot be decrypted; add the proxies' keymaster and encryption filters to the object-expirer's internal client")

// errClockJumped ends a pass, because the clock decides when locks end and dates the tombstones.
var errClockJumped = errors.New("the clock has jumped ahead during the pass; the next one verifies it")

// walk is like eachRow, but rereads the rules whenever they are older than maxRulesAge. It ends the pass if the clock has
// jumped ahead by over a minute, or if a versioned bucket has a row that cannot be decrypted.
func (p *lifecyclePass) walk(container string, query map[string]string, do func(listingRow) error) error {
	return p.call.eachRow(container, query, func(row listingRow) error {
		if p.call.clock.Now().Round(0).Sub(p.now) > p.elapsed.Elapsed()+time.Minute { // Round drops the monotonic reading
			return errClockJumped
		}
		if p.rulesAge.Elapsed() >= maxRulesAge {
			if err := p.readRules(); err != nil {
				return err
			}
		}
		if p.versioned && container == p.call.bucket && atrest.Unreadable(row.Hash) {
			return errNoKeys
		}
		return do(row)
	})
}

// count records the outcome of one deletion: it increments n for a success, and logs a failure, which the next pass
// retries. It returns an error only if the pass has been canceled.
func (p *lifecyclePass) count(n *int, err error) error {
	switch {
	case p.call.ctx.Err() != nil:
		return p.call.ctx.Err()
	case err == nil:
		*n++
	case hasErrorCode(err, s3err.AccessDenied): // protected by object lock, or not yet replicated
	default:
		p.result.Errors++
		p.call.client.Meta.Log.Error("lifecycle deletion failed; retrying in the next pass", "bucket", p.call.unsignedAccount+"/"+p.call.bucket, "err", err)
	}
	return nil
}

// expireIfDue deletes the current object in row if it has expired.
func (p *lifecyclePass) expireIfDue(row listingRow) error {
	object := lifecycle.Object{Key: row.Name, Size: row.Bytes, Created: rowTime(&row, p.now), Tags: func() (tags.List, error) {
		return p.tagsOf(row.Name, nil)
	}}
	at, _, err := p.rules.Expires(object)
	if _, unmarked := slices.BinarySearch(p.unmarked, row.Name); unmarked || err == nil && (at.IsZero() || at.After(p.now)) {
		return nil
	}
	gone := false
	if err == nil {
		gone, err = p.expire(row.Name)
	}
	if p.ignoreMissing(err) == nil && !gone {
		return nil
	}
	return p.count(&p.result.Objects, err)
}

func (p *lifecyclePass) tagsOf(key string, query url.Values) (tags.List, error) {
	resp, err := p.call.headVersion(key, query)
	if err != nil {
		return nil, err
	}
	return tags.Decode(chunks.Join(resp.Header, objectTags)), nil
}

// expire rereads an object and deletes it if the rules still apply. The deletion must not supersede a client's write that
// is in progress. If the key has a record, the deletion is therefore conditional on the record's position (see pin).
// Otherwise it gets a timestamp that is older than that of any such write.
func (p *lifecyclePass) expire(key string) (gone bool, err error) {
	begun := p.call.now()
	h, byTags, err := p.readIfDue(key)
	if h != nil {
		if err := p.call.requireReplicated(key, versionOf(h)); err != nil {
			return false, err
		}
	}
	position, hasRecord := h[versioning.PositionHeader]
	switch {
	case h == nil:
		return false, err
	case hasRecord:
		return p.remover.deleteUnlessWritten(key, http.Header{versioning.PositionHeader: position})
	case postedRecently(h, p.now):
		return false, nil
	case byTags && p.call.isStrong() && !p.call.followedSymlink(h): // a symlink has no tags of its own
		if frozen, err := p.freezeTags(key, h); !frozen {
			return false, err
		}
	}
	return p.remover.deleteUnlessWritten(key, http.Header{"X-Timestamp": {timestampBeforeWrites(backendTimestamp(h), begun).Internal()}})
}

// readIfDue returns the header of an object that has expired, or nil. byTags reports that the rules have looked at its tags.
func (p *lifecyclePass) readIfDue(key string) (h http.Header, byTags bool, err error) {
	head, err := p.call.headVersion(key, nil)
	if err != nil {
		return nil, false, p.ignoreMissing(err) // the listing is stale
	}
	h = head.Header
	created, _ := web.ParseDate(h.Get("Last-Modified"))
	at, _, err := p.rules.Expires(lifecycle.Object{Key: key, Size: ruleSize(h, head.ContentLength), Created: created, Tags: func() (tags.List, error) {
		byTags = true
		return tags.Decode(chunks.Join(h, objectTags)), nil
	}})
	if err != nil || at.IsZero() || at.After(p.now) {
		return nil, false, err
	}
	return h, byTags, nil
}

// freezeTags sets the deletion mark on the object with header h, so that its tags cannot change any more. It reports false
// if they have changed already, or the object has been replaced.
func (p *lifecyclePass) freezeTags(key string, h http.Header) (bool, error) {
	post := p.call.request(http.MethodPost, p.call.bucket, key)
	post.Header.Set(objectlock.MarkHeader, strconv.FormatInt(p.call.clock.Now().Unix(), 10))
	metaupdate.Replace(post.Header, objectlock.MarkHeader)
	metaupdate.RequireUnchanged(post.Header, h, objectlock.TagsPrefix)
	resp := p.call.next.Serve(p.call.ctx, post)
	if !resp.OK() && resp.Status != http.StatusPreconditionFailed && resp.Status != http.StatusNotFound {
		return false, p.call.translateError(post, swiftPath(post), resp)
	}
	resp.Discard()
	return resp.OK(), nil
}

// postedRecently reports whether an upload that began before the object's last Swift POST may still be in progress.
// A deletion after that POST would supersede it. Changes of tags and locks are dated just after the data.
func postedRecently(h http.Header, now time.Time) bool {
	data, err := swift.ParseTimestamp(h.Get(swift.BackendDataTimestamp))
	posted := backendTimestamp(h).Time()
	return err == nil && posted.Sub(data.Time()) > time.Second && now.Sub(posted) < maxWriteDuration
}

// ruleSize returns the size that lifecycle rules compare for the object with header h. That is -1, for unknown, if it is
// a dynamic large object, because a pass sees only its manifest.
func ruleSize(h http.Header, size int64) int64 {
	if h.Get("X-Object-Manifest") != "" {
		return -1
	}
	return size
}

func (p *lifecyclePass) ignoreMissing(err error) error {
	if hasErrorCode(err, s3err.NoSuchKey) {
		return nil
	}
	return err
}

// abortUploads aborts the multipart uploads that were not completed in time. It checks the form of each upload ID,
// because Swift clients may keep segments in the same container, whose names resemble those of upload markers.
func (p *lifecyclePass) abortUploads() error {
	for _, container := range p.uploads.partContainers() {
		err := p.walk(container, nil, func(row listingRow) error {
			u, number, ok := multipart.Parse(swift.Path{Account: p.call.account(), Container: container, Object: row.Name})
			if !ok || number > 0 || !objectlock.IsUploadID(u.ID) || !p.rules.UploadExpired(u.Key, rowTime(&row, p.now), p.now) {
				return nil
			}
			if aborted, err := p.uploads.abortListed(u); aborted || err != nil {
				return p.count(&p.result.Uploads, err)
			}
			return nil
		})
		if err != nil && !hasErrorCode(err, s3err.NoSuchBucket) { // the bucket has never had an upload
			return err
		}
	}
	return nil
}
