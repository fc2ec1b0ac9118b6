package s3api

import (
	"bytes"
	"context"
	"encoding/json"
	"io"
	"net/http"
	"net/url"
	"strings"

	"apus/impl/info"
	"apus/impl/middleware/s3api/fault"
	"apus/impl/swift"
	"apus/impl/web"
)

// Swift's own API knows no object lock, and could delete a locked version, the parts
// that it is made of, or the account. So it only reads what a bucket with object lock
// has, and cannot make anything else that would write there.
const (
	// locksSysmeta marks accounts that have had such a bucket. Requests to all
	// others are not looked at.
	locksSysmeta = "X-Account-Sysmeta-S3api-Locks"
	locksKey     = "s3api-locks"

	// maxNamed bounds the list of segments in which locked ones are looked for.
	maxNamed = 8 << 20
)

// markAccount tells all proxies to look at the requests for the client's account.
func (c *call) markAccount() error {
	if c.home != "" {
		return fault.AccessDenied.Because("anonymous")
	}
	if err := c.identify(); err != nil {
		return err
	}
	r := c.client.PreAuthorized(http.MethodPost, "", source)
	r.SetSwift("v1", swift.Path{Account: c.account()})
	r.Header.Set(locksSysmeta, "yes")
	return c.done(r)
}

// guard is one request of Swift's own API.
type guard struct {
	*filter
	ctx  context.Context
	req  *web.Request
	path swift.Path
}

// protectLocked refuses what could change a bucket with object lock. Nil is for all
// other requests.
func (f *filter) protectLocked(ctx context.Context, req *web.Request, path swift.Path) *web.Response {
	g := &guard{f, ctx, req, path}
	switch req.Method {
	case http.MethodGet, http.MethodHead, http.MethodOptions:
		return nil
	case "COPY":
		if v := req.Header.Get("Destination-Account"); v != "" {
			g.path.Account = swift.Unquote(v)
		}
		g.path.Container, g.path.Object = split(swift.Unquote(req.Header.Get("Destination")))
	}
	if info.Account(ctx, f.next, req, g.path.Account).Sysmeta[locksKey] == "" {
		return nil
	}
	if !g.forbidden() {
		return nil
	}
	return onlyS3()
}

func onlyS3() *web.Response {
	return web.Plain(http.StatusForbidden, "This concerns a bucket with object lock, which only the S3 API can change.")
}

// lockedParts refuses the deletion of a part in a bucket with object lock, wherever it comes
// from: a large object elsewhere can name it, as a copy of the list of parts does.
func (f *filter) lockedParts(ctx context.Context, req *web.Request) *web.Response {
	_, path, _ := req.Swift()
	if req.Method != http.MethodDelete || !path.IsObject() || !strings.Contains(path.Container, uploadsSuffix+"-") {
		return nil
	}
	if g := (&guard{f, ctx, req, path}); !g.locked(path.Container) {
		return nil
	}
	return onlyS3()
}

// foreignLocked is lockedParts for all buckets but the client's, whose locks are looked at.
func (c *call) foreignLocked(ctx context.Context, req *web.Request) *web.Response {
	if _, path, _ := req.Swift(); bucketOf(path.Container) == c.bucket {
		return nil
	}
	return c.lockedParts(ctx, req)
}

func split(name string) (container, object string) {
	container, object, _ = strings.Cut(strings.TrimPrefix(name, "/"), "/")
	return container, object
}

func (g *guard) forbidden() bool {
	switch {
	case g.path.IsAccount():
		return g.req.Method == http.MethodDelete && g.anyLocked()
	case g.path.IsContainer():
		return g.forbiddenContainer()
	case g.locked(g.path.Container):
		return true
	}
	return g.req.Method == http.MethodPut && g.req.Query().Get("multipart-manifest") == "put" && g.namesLocked()
}

// forbiddenContainer is about settings by which filters write elsewhere, or keep no
// versions any more.
func (g *guard) forbiddenContainer() bool {
	for _, name := range [...]string{"X-Versions-Location", "X-History-Location"} {
		if to, _ := split(swift.Unquote(g.req.Header.Get(name))); to != "" && g.locked(to) {
			return true
		}
	}
	if !g.locked(g.path.Container) {
		return false
	}
	for name := range g.req.Header {
		if strings.HasPrefix(name, "X-Versions-") || strings.HasPrefix(name, "X-History-") || strings.HasPrefix(name, "X-Remove-") {
			return true
		}
	}
	return g.req.Method == http.MethodDelete
}

// locked tells whether a container is a bucket with object lock, or has the parts of
// uploads to one.
func (g *guard) locked(container string) bool {
	bucket, _, _ := strings.Cut(container, uploadsSuffix)
	have := info.Container(g.ctx, g.next, g.req, g.path.Account, bucket)
	return have.Sysmeta[lockKey] != "" || have.Status >= 500
}

// namesLocked reads the list of segments of a large object to come. To delete that
// would delete them.
func (g *guard) namesLocked() bool {
	text, err := io.ReadAll(io.LimitReader(g.req.Body, maxNamed+1))
	rest := g.req.Body
	g.req.Body = io.MultiReader(bytes.NewReader(text), rest)
	if err != nil || len(text) > maxNamed {
		return len(text) > maxNamed
	}
	var list []struct {
		Path string `json:"path"`
	}
	_ = json.Unmarshal(text, &list) // what is no list makes no object
	seen := map[string]bool{}
	for _, segment := range list {
		for _, name := range [...]string{segment.Path, swift.Unquote(segment.Path)} {
			container, _ := split(name)
			if !seen[container] && g.locked(container) {
				return true
			}
			seen[container] = true
		}
	}
	return false
}

// anyLocked looks for buckets with object lock in the account.
func (g *guard) anyLocked() bool {
	marker := ""
	for {
		r := g.req.PreAuthorized(http.MethodGet, "", source)
		r.SetSwift("v1", swift.Path{Account: g.path.Account})
		r.SetQuery(url.Values{"format": {"json"}, "marker": {marker}})
		resp := g.next.Serve(g.ctx, r)
		text, err := resp.ReadAll(maxListingBytes)
		if resp.Status == http.StatusNotFound {
			return false
		}
		var rows []listed
		if err != nil || !resp.OK() || len(text) > 0 && json.Unmarshal(text, &rows) != nil {
			return true // it is not known
		}
		if len(rows) == 0 {
			return false
		}
		for _, row := range rows {
			if g.locked(row.Name) {
				return true
			}
		}
		marker = rows[len(rows)-1].Name
	}
}
