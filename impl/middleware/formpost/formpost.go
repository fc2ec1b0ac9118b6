// Package formpost is the formpost filter. It lets users without an account upload files
// through an HTML form that is signed with a key of the account or container.
//
// # The form
//
// The form is a POST of multipart/form-data to "/v1/account/container" or to an object name
// prefix in that container. Its attributes come first: redirect, max_file_size,
// max_file_count, expires, signature, and optionally x_delete_at, x_delete_after, content-type
// and content-encoding. Each file that follows is stored with its own PUT, under the path plus
// its file name. A file's own type and encoding apply unless the form sets them.
//
// The signature is the HMAC of five lines, without a trailing newline: the path, redirect,
// max_file_size, max_file_count and expires, exactly as they appear in the form. A missing
// redirect is empty, and a missing number is 0.
//
// # The response
//
// Without redirect, the response has the status of the last PUT. With it, the response is a
// 303 to that URL with the parameters status and message. Files are stored as they arrive, so
// those before a failed one are kept.
package formpost

import (
	"context"
	"errors"
	"io"
	"net/http"
	"strings"

	"apus/impl/client/info"
	"apus/impl/config"
	"apus/impl/event"
	"apus/impl/host"
	"apus/impl/middleware"
	"apus/impl/middleware/tempurl/sign"
	"apus/impl/s3/notification"
	"apus/impl/swift"
	"apus/impl/web"
)

const source = "FP" // identifies sub-requests in logs

type filter struct {
	next    web.Handler
	clock   host.Clock
	digests sign.Digests
	events  *event.Sink
}

var _ middleware.Constructor = New

// New reads allowed_digests.
func New(env *middleware.Env, opts *config.Section) (web.Filter, error) {
	digests := sign.ReadDigests(opts)
	env.Info.Register("formpost", digests.Publish(map[string]any{}))
	return func(next web.Handler) web.Handler { return &filter{next, env.Host.Clock, digests, env.Events} }, nil
}

// Serve handles form posts and passes all other requests on.
func (f *filter) Serve(ctx context.Context, req *web.Request) *web.Response {
	if req.Method != http.MethodPost {
		return f.next.Serve(ctx, req)
	}
	kind, attrs := parseParams(req.Header.Get("Content-Type"))
	boundary, ok := attrs["boundary"]
	if kind != "multipart/form-data" || !ok || !hasAPIVersion(req) {
		return f.next.Serve(ctx, req)
	}
	req.Header.Set("User-Agent", strings.TrimSpace(req.Header.Get("User-Agent")+" FormPost"))
	u := &upload{ctx: ctx, filter: f, req: req, attributes: attributes{}}
	u.lookUpKeys()
	err := u.run(boundary)
	var formErr formError
	switch {
	case err == nil:
		return u.response()
	case errors.Is(err, errSignature) || errors.Is(err, errExpired):
		return sign.Unauthorized("unknown", "FormPost: "+title(err.Error()))
	case errors.As(err, &formErr):
		return web.Plain(http.StatusBadRequest, "FormPost: %s", formErr)
	}
	return web.FromError(err)
}

// hasAPIVersion reports whether the path begins with an API version and an account. S3 forms
// are posted to a bucket, whose name may look like a version.
func hasAPIVersion(req *web.Request) bool {
	version, _, ok := req.Swift()
	return ok && len(version) > 1 && version[0] == 'v' && version[1] >= '0' && version[1] <= '9'
}

// formError describes an invalid form. Its text is sent to the client.
type formError string

func (i formError) Error() string { return string(i) }

var (
	errSignature = errors.New("invalid signature")
	errExpired   = errors.New("form expired")
)

// upload is a form upload in progress.
type upload struct {
	ctx        context.Context
	filter     *filter
	req        *web.Request
	keys       []sign.Key
	attributes attributes
	files      int64

	status  int    // of the last PUT, or of the error that stopped the upload
	message string // error message, unless the error came from a PUT
	body    string // response body of a failed PUT
	cors    http.Header
}

// lookUpKeys loads the signing keys. There are none for a path without a container.
func (u *upload) lookUpKeys() {
	p, ok := u.req.API()
	if !ok || p.IsAccount() {
		return
	}
	u.keys = sign.Keys(u.ctx, u.filter.next, u.req, p)
}

// run processes the parts until the end of the form or the first failed file.
func (u *upload) run(boundary string) error {
	parts, err := newParts(u.req.Body, boundary)
	if err != nil {
		return err
	}
	for {
		p, err := parts.next()
		if err == io.EOF {
			break
		}
		if err != nil {
			return err
		}
		if !p.isFile() {
			if err := u.attributes.read(p); err != nil {
				return err
			}
			continue
		}
		if more, err := u.storeFile(p); err != nil || !more {
			return err
		}
	}
	if u.status == 0 {
		u.status, u.message = http.StatusBadRequest, "no files to process"
	}
	return nil
}

// storeFile stores one file. more is false if the upload must stop.
func (u *upload) storeFile(p *part) (more bool, err error) {
	limit, err := u.attributes.number("max_file_count", "max_file_count not an integer")
	if err != nil {
		return false, err
	}
	if u.files++; u.files > limit {
		u.status, u.message = http.StatusBadRequest, "max file count exceeded"
		return false, nil
	}
	info.Forget(u.req)
	put, content, err := u.put(p)
	if err != nil {
		return false, err
	}
	resp := u.filter.next.Serve(u.ctx, put)
	u.status, u.cors = resp.Status, http.Header{}
	for name, v := range resp.Header {
		if strings.HasPrefix(name, "Access-Control") {
			u.cors[name] = v
		}
	}
	if resp.OK() {
		resp.Discard()
	} else if text, err := resp.ReadAll(maxErrorBody); err == nil {
		u.body = string(text)
	}
	if content.exceeded {
		return false, formError("max_file_size exceeded")
	}
	return u.status/100 == 2, nil
}

// maxErrorBody limits the size of an error body that is passed on to the client.
const maxErrorBody = 64 << 10

// put returns the request that stores a file, if the form allows it.
func (u *upload) put(p *part) (*web.Request, *sizeLimitReader, error) {
	if len(u.keys) == 0 {
		return nil, nil, errSignature
	}
	a := u.attributes
	maxSize, err := a.number("max_file_size", "max_file_size not an integer")
	if err != nil {
		return nil, nil, err
	}
	path := u.req.Path
	if !strings.HasSuffix(path, "/") && strings.Count(path, "/") < 4 {
		path += "/"
	}
	put := u.req.Sub(http.MethodPut, path+p.filename(), source)
	put.Header.Set(swift.BackendEvent, string(notification.Post))
	for _, name := range [...]string{"Origin", "Access-Control-Request-Method"} {
		if v := u.req.Header.Get(name); v != "" {
			put.Header.Set(name, v)
		}
	}
	if err := a.setHeaders(p, put.Header); err != nil {
		return nil, nil, err
	}
	key, err := u.verifySignature()
	if err != nil {
		return nil, nil, err
	}
	_, object, _ := put.Swift()
	put.Decide(key.Scope(http.MethodPut, object))
	put.AuthorizeOverride = true
	content := &sizeLimitReader{in: p, left: maxSize}
	put.Body, put.ContentLength = content, -1
	return put, content, nil
}

// verifySignature checks the form's expiry and signature, and returns the key that signed it.
func (u *upload) verifySignature() (sign.Key, error) {
	a := u.attributes
	expires, err := a.number("expires", "expired not an integer")
	switch now := u.filter.clock.Now(); {
	case err != nil:
		return sign.Key{}, err
	case expires < now.Unix() || expires == now.Unix() && now.Nanosecond() > 0:
		return sign.Key{}, errExpired
	}
	message := strings.Join([]string{
		u.req.Path, a["redirect"], a.orZero("max_file_size"), a.orZero("max_file_count"), a.orZero("expires"),
	}, "\n")
	sig, ok := u.filter.digests.Parse(a["signature"])
	if !ok {
		return sign.Key{}, errSignature
	}
	for _, k := range u.keys {
		if sig.Matches(message, k.Secret) {
			u.filter.events.Tick("", "formpost.digests."+sig.Digest)
			return k, nil
		}
	}
	return sign.Key{}, errSignature
}

// sizeLimitReader fails when a file exceeds max_file_size.
type sizeLimitReader struct {
	in       io.Reader
	left     int64
	exceeded bool
}

func (c *sizeLimitReader) Read(p []byte) (int, error) {
	n, err := c.in.Read(p)
	if c.left -= int64(n); c.left < 0 {
		c.exceeded = true
		return 0, swift.E("formpost.Read", "", swift.ClientGone, formError("max_file_size exceeded"))
	}
	return n, err
}
