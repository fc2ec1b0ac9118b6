package object

import (
	"context"
	"errors"
	"log/slog"
	"net/http"
	"strings"
	"time"

	"apus/impl/client/info"
	"apus/impl/config"
	"apus/impl/storage/diskfile"
	"apus/impl/swift"
	"apus/impl/web"
)

// get handles GET and HEAD.
func (c *call) get(_ context.Context) *web.Response {
	opt := c.openOptions()
	var err error
	if opt.Prefs, err = c.preferences(); err != nil {
		return web.Plain(http.StatusBadRequest, "%v", err)
	}
	if id := c.Header.Get(swift.CopyIDHeader); id != "" && id != swift.AnyCopy {
		opt = diskfile.OptionsForCopy(id)
	} else if power, ok := c.votePower(); ok {
		return c.getVoting(power, opt)
	}
	f, err := c.openVerified(opt)
	if m := (*diskfile.Missing)(nil); opt.Prefs.Unconfirmed && errors.As(err, &m) && m.Expired {
		// The proxy would take the 404 for a tombstone, although the write may have failed.
		opt.Prefs = diskfile.FragmentPrefs{}
		f, err = c.openVerified(opt)
	}
	if err != nil {
		return c.openErrorResponse(err)
	}
	resp, err := c.serveFile(f)
	if err != nil {
		return c.openErrorResponse(err)
	}
	return resp
}

// serveFile responds to a GET or HEAD with an open object, which it takes ownership of.
func (c *call) serveFile(f *diskfile.File) (*web.Response, error) {
	resp := &web.Response{Status: http.StatusOK, Header: http.Header{}, Body: http.NoBody, ContentLength: f.Size}
	c.setObjectHeaders(resp.Header, f)
	if info.RequiresMajority(c.Request) { // the proxy merges the metadata of several replicas
		resp.Header.Set(swift.BackendContentTypeTimestamp, f.ContentTypeTimestamp().Internal())
	}
	c.ignoreRange(f.Metadata)
	// The proxy evaluates If-Range. Swift's proxy also sends the header when it resumes a
	// download from another node, and would mistake the entire body for the remainder.
	c.Header.Del("If-Range")
	if c.Method == http.MethodHead {
		f.Close()
		return web.Conditional(c.Request, resp, web.ConditionalOptions{}), nil
	}
	body, err := f.Body(diskfile.BodyOptions{Verify: c.Header.Get(swift.VerifyWithinHeader) != "", KeepCache: c.keepCache(f.Metadata)})
	if err != nil {
		return nil, err
	}
	if body.VerifiesBlocks() && c.Header.Get(swift.CopyIDHeader) != "" {
		resp.Header[swift.VerifiedHeader] = []string{"true"}
	}
	resp.Body = web.Track("object "+c.Path, body)
	return web.Conditional(c.Request, resp, web.ConditionalOptions{}), nil
}

// openVerified opens the object, and first verifies its body if the request requires it.
func (c *call) openVerified(opt diskfile.OpenOptions) (*diskfile.File, error) {
	limit := c.Header.Get(swift.VerifyWithinHeader)
	if limit == "" {
		return c.obj.OpenCached(opt, c.Method == http.MethodGet)
	}
	f, err := c.obj.Open(opt)
	if err != nil {
		return nil, err
	}
	if c.Method == http.MethodGet && c.Header.Get(swift.CopyIDHeader) == swift.AnyCopy && f.HasBlockChecksums() {
		return f, nil // only the bytes to be sent matter, and their blocks are verified
	}
	within, _ := time.ParseDuration(limit) // an invalid value is treated as zero
	if err := f.Verify(within); err != nil {
		f.Close()
		return nil, err
	}
	return f, nil
}

// openErrorResponse returns the response for an object that could not be opened.
func (c *call) openErrorResponse(err error) *web.Response {
	var m *diskfile.Missing
	if !errors.As(err, &m) {
		return c.errorResponse(err)
	}
	resp := web.NewResponse(http.StatusNotFound)
	if !m.Timestamp.IsZero() {
		resp.Header.Set(swift.BackendTimestamp, m.Timestamp.Internal())
	}
	return web.Conditional(c.Request, resp, web.ConditionalOptions{})
}

// setObjectHeaders sets the response headers from the object's metadata.
func (c *call) setObjectHeaders(h http.Header, f *diskfile.File) {
	contentType := f.Metadata[diskfile.KeyContentType]
	if contentType == "" {
		contentType = "application/octet-stream"
	}
	h["Content-Type"] = []string{contentType}
	for k, v := range f.Metadata {
		if c.s.isAllowedHeader(k) {
			h.Set(k, v)
		}
	}
	ts := f.Timestamp()
	internal := f.DataTimestamp.Internal()
	newest := internal
	if ts != f.DataTimestamp {
		newest = ts.Internal()
	}
	for _, set := range [...]struct{ name, value string }{
		{"Etag", `"` + f.Metadata[diskfile.KeyETag] + `"`},
		{"Last-Modified", web.FormatDate(time.Unix(ts.CeilSeconds(), 0))},
		{"X-Timestamp", ts.Normal()},
		{swift.BackendTimestamp, newest},
		{swift.BackendDataTimestamp, internal},
		{swift.BackendDurableTimestamp, internal},
	} {
		h[set.name] = []string{set.value}
	}
	if id := f.CopyID(); id != "" && c.Header.Get(swift.CopyIDHeader) != "" {
		h[swift.CopyIDHeader] = []string{id}
	}
	if f.Verifying() {
		h.Set(swift.VerifyingHeader, "true")
	}
	if f.Fragments != nil {
		setFragmentHeaders(h, f)
	}
}

// isAllowedHeader reports whether a metadata key is exposed as a header: user metadata,
// sysmeta, or an entry of allowed_headers.
func (s *Server) isAllowedHeader(key string) bool {
	switch key { // avoid allocating for the keys that every object has
	case diskfile.KeyETag, diskfile.KeyContentLength:
		return false // see readSettings
	case diskfile.KeyName:
	case diskfile.KeyTimestamp:
		key = "x-timestamp"
	case diskfile.KeyContentType:
		key = "content-type"
	default:
		key = strings.ToLower(key)
	}
	return isUserMeta(key) || isSysMeta(key) || isTransientSysMeta(key) || s.cfg.allowed[key]
}

// These functions take lower-case keys. A bare prefix does not match.
func isUserMeta(key string) bool         { return hasProperPrefix(key, "x-object-meta-") }
func isSysMeta(key string) bool          { return hasProperPrefix(key, "x-object-sysmeta-") }
func isTransientSysMeta(key string) bool { return hasProperPrefix(key, "x-object-transient-sysmeta-") }

func hasProperPrefix(key, prefix string) bool {
	return len(key) > len(prefix) && strings.HasPrefix(key, prefix)
}

// ignoreRange drops the Range header if the object has one of the metadata keys that the proxy
// lists. The proxy then needs the entire body, as it does for a manifest.
func (c *call) ignoreRange(md diskfile.Metadata) {
	for name := range strings.SplitSeq(c.Header.Get(swift.BackendIgnoreRangeIfMetadataPresent), ",") {
		if _, ok := md[swift.Title(strings.TrimSpace(name))]; ok {
			c.Header.Del("Range")
		}
	}
}

func (c *call) keepCache(md diskfile.Metadata) bool {
	private := c.Header.Get("X-Auth-Token") != "" || c.Header.Get("X-Storage-Token") != ""
	return c.s.cfg.keepCachePrivate || !private ||
		c.s.cfg.keepCacheSLO && config.Truth(md["X-Static-Large-Object"])
}

// priorState describes the stored object that a write replaces.
type priorState struct {
	file    *diskfile.File // already closed; nil if there is no live object
	time    swift.Timestamp
	missing *diskfile.Missing // why file is nil
	// unreadable is set if the object exists but is temporarily unreadable.
	unreadable bool
	// metadata is that of a live object. If it is unreadable, it has only the values of its last write.
	metadata diskfile.Metadata
}

// readPriorState reads the state of the object before a write. It returns an error response if
// the state cannot be determined.
func (c *call) readPriorState() (priorState, *web.Response) {
	choice, err := c.conflictingFragments()
	if err != nil {
		return priorState{}, web.Plain(http.StatusBadRequest, "%v", err)
	}
	f, err := c.obj.Open(diskfile.OpenOptions{Now: c.time, Prefs: choice})
	var m *diskfile.Missing
	var a *diskfile.ReplayPendingError
	switch {
	case err == nil:
		f.Close()
		return priorState{file: f, time: f.DataTimestamp, metadata: f.Metadata}, nil
	case errors.As(err, &m):
		return priorState{missing: m, time: m.Timestamp}, nil
	case errors.As(err, &a):
		md, err := c.obj.MetadataOf(a.File)
		if err != nil { // not 503, after which a PUT would proceed
			c.log(slog.LevelError, "request failed", slog.Any("error", err))
			return priorState{}, web.NewResponse(http.StatusInsufficientStorage)
		}
		return priorState{missing: &diskfile.Missing{}, time: a.Timestamp, unreadable: true, metadata: md}, nil
	}
	return priorState{}, c.errorResponse(err)
}
