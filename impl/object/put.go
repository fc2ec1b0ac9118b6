package object

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"
	"unicode/utf8"

	"apus/impl/assert"
	"apus/impl/db/merge"
	"apus/impl/event"
	"apus/impl/host"
	"apus/impl/lib/quorum"
	"apus/impl/multipart"
	"apus/impl/queue/expiry"
	"apus/impl/storage/diskfile"
	"apus/impl/swift"
	"apus/impl/swift/objectlock"
	"apus/impl/web"
)

// writeBufferSize is the size of the chunks in which a body is written.
const writeBufferSize = 256 << 10

var buffers = sync.Pool{New: func() any { b := make([]byte, writeBufferSize); return &b }}

// put stores an object.
func (c *call) put(_ context.Context) *web.Response {
	if resp := c.checkCreation(); resp != nil {
		return resp
	}
	old, resp := c.readPriorState()
	switch conditional := c.Header.Get("If-None-Match") != ""; {
	case resp != nil && (resp.Status != http.StatusServiceUnavailable || conditional):
		return resp
	case old.unreadable && conditional:
		return web.Plain(http.StatusServiceUnavailable, "If-None-Match cannot be evaluated until the write-ahead log has been replayed.")
	case resp != nil: // files kept being replaced; Commit decides
		resp.Discard()
	case c.failsIfNoneMatch(old):
		return web.NewResponse(http.StatusPreconditionFailed)
	case c.promised == nil && !old.time.Before(c.time): // the timestamp of a promised write arrives in the footer
		return conflict(old.time)
	case c.hasUncheckedLock(old.metadata):
		return web.NewResponse(http.StatusForbidden)
	}
	size, err := c.declaredSize()
	if err != nil {
		return web.Plain(http.StatusBadRequest, "%v", err)
	}
	w, err := c.obj.Create(size)
	if err != nil {
		return c.errorResponse(err)
	}
	defer w.Close()
	c.checkMetadataAtCommit(c.time.Time()) // the proxy has chosen the timestamp before the upload, of which this request may be only the last step
	md, resp := c.store(w, size)
	if resp != nil {
		return resp
	}
	return c.finishPut(old, md)
}

// store writes the body and commits it.
func (c *call) store(w *diskfile.Writer, size int64) (md diskfile.Metadata, resp *web.Response) {
	up, err := c.openUpload(size)
	if err != nil {
		return nil, c.errorResponse(err)
	}
	if up.checksums {
		w.SkipMD5()
	}
	if resp := c.receive(w, up.object, size); resp != nil {
		return nil, resp
	}
	if err := assert.Check(size < 0 || w.Size() == size, "a stored body has its declared size"); err != nil {
		return nil, c.errorResponse(err)
	}
	footers, err := up.footers()
	if err == nil && up.checksums {
		err = acceptChecksums(w, footers[swift.BackendObjChecksums])
	}
	if err != nil {
		return nil, c.errorResponse(err)
	}
	if err := c.readBallot(w, footers); err != nil {
		return nil, c.errorResponse(err)
	}
	md = c.metadata()
	for _, k := range slices.Sorted(maps.Keys(footers)) {
		if lower := strings.ToLower(k); isUserMeta(lower) || isSysMeta(lower) || isTransientSysMeta(lower) {
			md[k] = footers[k]
		}
	}
	md[diskfile.KeyTimestamp] = c.time.Internal()
	md[diskfile.KeyContentType] = c.Header.Get("Content-Type")
	md[diskfile.KeyContentLength] = strconv.FormatInt(w.Size(), 10)
	md[diskfile.KeyETag] = w.ETag()
	want := footers["Etag"]
	if want == "" {
		want = c.Header.Get("Etag")
	}
	if want = web.BareETag(strings.TrimSpace(want)); want != "" && !strings.EqualFold(want, w.ETag()) {
		return nil, web.NewResponse(http.StatusUnprocessableEntity)
	}
	if resp := c.enqueue(md, md.DeleteAt()); resp != nil {
		return nil, resp
	}
	row := map[string]string{
		"X-Size": md[diskfile.KeyContentLength], "X-Content-Type": md[diskfile.KeyContentType],
		"X-Timestamp": c.time.Internal(), "X-Etag": md[diskfile.KeyETag],
	}
	swift.ApplyUpdateOverrides(row, c.joinedHeaders(), footers)
	if err := c.prepareRow(http.MethodPut, row); err != nil {
		return nil, c.errorResponse(err)
	}
	resp = c.commit(w, up, md)
	if resp != nil && resp.Status == http.StatusConflict && c.policy.EC == nil {
		resp.Header.Set("Etag", `"`+w.ETag()+`"`) // S3 clients get the ETag of a superseded write too
	}
	return md, resp
}

// commit commits the written data. The object takes effect only after the proxy's
// confirmation. A replica is stored after the confirmation. A fragment is stored before it and
// made durable afterwards, because the proxy must first know that enough fragments are stored.
func (c *call) commit(w *diskfile.Writer, up *upload, md diskfile.Metadata) *web.Response {
	var err error
	if c.policy.EC != nil {
		var number int
		if number, err = c.fragment(md); err != nil {
			return web.Plain(http.StatusBadRequest, "%v", err)
		}
		if err = w.CommitFragment(c.time, md, number); err != nil {
			return c.commitErrorResponse(err)
		}
	}
	if err = up.finish(); err != nil {
		return c.errorResponse(err)
	}
	switch {
	case c.policy.EC == nil:
		err = w.Commit(c.time, md)
	case !c.boolHeader(swift.BackendNoCommit):
		err = w.Confirm()
	}
	if err != nil {
		return c.commitErrorResponse(err)
	}
	return nil
}

// finishPut removes the previous row from the expirer's queue and updates the containers after an
// object is stored, and returns the response.
func (c *call) finishPut(old priorState, md diskfile.Metadata) *web.Response {
	var before int64
	if old.file != nil {
		before = old.file.Metadata.DeleteAt()
	}
	if resp := c.updateContainers(c.dequeueUpdates(before, md.DeleteAt())); resp != nil {
		return resp
	}
	resp := web.NewResponse(http.StatusCreated)
	resp.Header.Set("Etag", `"`+md[diskfile.KeyETag]+`"`)
	if c.unansweredRows.Load() > 0 {
		resp.Header.Set(merge.RowPending, "true")
	}
	if c.refusal.respond() {
		resp.Header.Set(merge.ContainerDeleted, "true")
	}
	reportReplacedUpload(resp, old)
	return resp
}

// reportReplacedUpload reports to the proxy that a write has replaced the manifest of an S3 multipart
// upload, whose parts may now be garbage.
func reportReplacedUpload(resp *web.Response, old priorState) {
	if old.file == nil || old.file.Metadata["X-Static-Large-Object"] == "" {
		return
	}
	if id := old.file.Metadata[uploadIDKey]; id != "" {
		resp.Header.Set(swift.BackendReplacedUploadID, id)
	}
}

var uploadIDKey = swift.Title(multipart.IDSysmeta)

// declaredSize returns the object size that the proxy declared, or -1 if it declared none.
func (c *call) declaredSize() (int64, error) {
	v := c.Header.Get(swift.BackendObjContentLength)
	if c.ContentLength >= 0 || v == "" {
		return c.ContentLength, nil
	}
	n, err := strconv.ParseInt(strings.TrimSpace(v), 10, 64)
	if err != nil {
		return 0, fmt.Errorf("X-Backend-Obj-Content-Length should be a number; was %q", v)
	}
	return n, nil
}

// failsIfNoneMatch reports whether If-None-Match forbids the write.
func (c *call) failsIfNoneMatch(old priorState) bool {
	inm := c.Header.Get("If-None-Match")
	return inm != "" && old.file != nil && web.MatchesAny(inm, []string{old.file.Metadata[diskfile.KeyETag]})
}

var guardKey = swift.Title(objectlock.GuardHeader)

// hasUncheckedLock reports whether the write would replace an object with a new lock that the proxy has not checked.
func (c *call) hasUncheckedLock(md diskfile.Metadata) bool {
	return md[guardKey] != "" && !c.boolHeader(swift.BackendReplication) &&
		objectlock.Guards(md[guardKey], c.Header, c.s.host.Clock.Now())
}

// checkMetadataAtCommit makes the write fail if a lock is placed while it is in progress, or if it must follow a POST that has
// overtaken it. A guard that ended before begun refuses nothing.
func (c *call) checkMetadataAtCommit(begun time.Time) {
	if c.boolHeader(swift.BackendReplication) {
		return
	}
	if now := c.s.host.Clock.Now(); now.Before(begun) {
		begun = now
	}
	c.obj.CheckMeta = func(md diskfile.Metadata) error {
		if objectlock.Guards(md[guardKey], c.Header, begun) {
			return objectlock.ErrLocked
		}
		posted, _ := swift.ParseTimestamp(md[diskfile.KeyTimestamp]) // zero if it is invalid
		if c.boolHeader(quorum.FollowsPostsHeader) && posted.After(c.time) {
			return &diskfile.StaleError{Timestamp: posted}
		}
		return nil
	}
}

// receive writes the body, which must be size bytes long unless size is -1. It returns an
// error response on failure.
func (c *call) receive(w *diskfile.Writer, body io.Reader, size int64) *web.Response {
	buf := buffers.Get().(*[]byte)
	defer buffers.Put(buf)
	watch := host.StartStopwatch()
	var writing time.Duration
	limit := c.s.swift.Limits.MaxFileSize
	for {
		n, err := fill(body, *buf)
		if n > 0 {
			begun := watch.Elapsed()
			if _, werr := w.Write((*buf)[:n]); werr != nil {
				return c.errorResponse(werr)
			}
			writing += watch.Elapsed() - begun
		}
		switch {
		case w.Size() > limit:
			return web.Plain(http.StatusRequestEntityTooLarge, "Your request is too large.")
		case watch.Elapsed() > c.s.cfg.maxUpload:
			c.s.events.Tick("", "PUT.timeouts")
			return web.NewResponse(http.StatusRequestTimeout)
		case err == io.EOF:
			if size >= 0 && w.Size() != size {
				return web.NewResponse(499)
			}
			c.recordWriteTiming(writing, w.Size())
			return nil
		case swift.Is(err, swift.Timeout):
			return web.NewResponse(http.StatusRequestTimeout)
		case err != nil:
			return web.NewResponse(499)
		}
	}
}

// recordWriteTiming reports the device's write time per kilobyte.
func (c *call) recordWriteTiming(writing time.Duration, size int64) {
	if size > 0 {
		perKilobyte := time.Duration(float64(writing) / float64(size) * 1000)
		c.s.events.EmitTiming(event.Timing{Name: "PUT." + c.dev.Name + ".timing", Duration: perKilobyte})
	}
}

// fill reads until p is full or the body ends, so that a body which comes in
// small pieces is not written in small pieces.
func fill(r io.Reader, p []byte) (n int, err error) {
	for n < len(p) && err == nil {
		var m int
		m, err = r.Read(p[n:])
		n += m
	}
	return n, err
}

// metadata returns the request headers that are stored with the object.
func (c *call) metadata() diskfile.Metadata {
	md := diskfile.Metadata{}
	extra := map[string]bool{}
	isSpace := func(r rune) bool { return r == ' ' || r == '\t' } // a name may contain other Unicode spaces
	for _, h := range strings.FieldsFunc(c.Header.Get(swift.BackendReplicationHeaders), isSpace) {
		extra[strings.ToLower(h)] = true
	}
	for k, v := range c.joinedHeaders() {
		lower := strings.ToLower(k)
		if c.s.isAllowedHeader(lower) && !(c.Method == http.MethodPost && isSysMeta(lower)) || extra[lower] {
			md[swift.Title(k)] = v
		}
	}
	return md
}

// joinedHeaders returns the request's headers with repeated values joined. The result is
// cached, which is safe because the headers do not change after checkDeleteAt.
func (c *call) joinedHeaders() map[string]string {
	if c.joined == nil {
		c.joined = headerValues(c.Header)
	}
	return c.joined
}

// headerValues joins the values of repeated headers with commas.
func headerValues(h http.Header) map[string]string {
	out := make(map[string]string, len(h))
	for k, vs := range h {
		out[k] = strings.Join(vs, ",") // does not allocate for a single value
	}
	return out
}

// checkCreation rejects malformed PUTs.
func (c *call) checkCreation() *web.Response {
	limits := c.s.swift.Limits
	switch {
	case c.lengthMissing():
		return web.Plain(http.StatusLengthRequired, "Missing Content-Length header.")
	case c.ContentLength > limits.MaxFileSize:
		return web.Plain(http.StatusRequestEntityTooLarge, "Your request is too large.")
	case utf8.RuneCountInString(c.obj.Path.Object) > limits.MaxObjectNameLength:
		return web.Plain(http.StatusBadRequest, "Object name length of %d longer than %d",
			utf8.RuneCountInString(c.obj.Path.Object), limits.MaxObjectNameLength)
	case c.Header.Get("Content-Type") == "" || !utf8.ValidString(c.Header.Get("Content-Type")):
		return web.Plain(http.StatusBadRequest, "Invalid Content-Type")
	}
	if err := c.checkDeleteAt(); err != nil {
		return web.Plain(http.StatusBadRequest, "%v", err)
	}
	if err := c.checkMetadata(); err != nil {
		return web.Plain(http.StatusBadRequest, "%v", err)
	}
	return nil
}

// checkMetadata checks the request's headers against the limits. X-Backend-Replication-Headers is
// exempt, because the ssync receiver generates it from the names of all other headers.
func (c *call) checkMetadata() error {
	h := c.Header
	if h[swift.BackendReplicationHeaders] != nil {
		h = maps.Clone(h)
		delete(h, swift.BackendReplicationHeaders)
	}
	return c.s.swift.Limits.CheckMetadata("object", h)
}

// lengthMissing reports whether a network request has neither a Content-Length nor chunked
// encoding. net/http treats such a request as having no body.
func (c *call) lengthMissing() bool {
	return c.ContentLength == 0 && c.Header.Get("Content-Length") == "" && c.Body == web.Reader(http.NoBody)
}

// checkDeleteAt validates X-Delete-At. In a POST, zero removes the object from the expirer's
// queue.
func (c *call) checkDeleteAt() error {
	if c.Method == http.MethodPut {
		return expiry.NormalizeHeaders(c.Header, c.time, c.boolHeader(swift.BackendReplication))
	}
	text := c.Header.Get("X-Delete-At")
	if text == "" {
		return nil
	}
	at, ok := expiry.ParseSeconds(text)
	if !ok {
		return errors.New("Non-integer X-Delete-At")
	}
	if at = min(max(at, -expiry.MaxDeleteAt), expiry.MaxDeleteAt); at != 0 && at*swift.TicksPerSecond < c.time.Ticks() {
		return errors.New("X-Delete-At in past")
	}
	return nil
}
