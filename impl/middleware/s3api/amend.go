package s3api

import (
	"context"
	"math/rand/v2"
	"net/http"
	"net/url"
	"strings"

	"apus/impl/middleware/s3api/fault"
	"apus/impl/middleware/versionedwrites/versioning"
	"apus/impl/swift"
	"apus/impl/web"
)

// What S3 can change of an object without writing it again, such as its tags, is
// transient sysmeta: a POST replaces it together with all other metadata. So it is
// read, changed and written back, and somebody else may write in between. The POST
// gets a timestamp right after that of what was read, which is older than any
// such write: the object servers then refuse it, and it is tried again. That does not
// order two such changes, so those of one proxy take turns.
const (
	keptMeta = "X-Object-Transient-Sysmeta-S3api-"
	// maxAmendments is how often it is tried.
	maxAmendments = 5
	// maxLead is how many ticks the timestamp may be later. Two who change an
	// object at the same time are to have different ones.
	maxLead = 1024
)

// amendment is a change of the metadata of an object.
type amendment struct {
	next  web.Handler
	now   func() swift.Timestamp
	query url.Values // of a version
	// request makes one for the object.
	request func(method string) *web.Request
	// change makes the header of the POST, with regard to that of the object.
	change func(post, have http.Header) error

	version string // that was changed
}

// try makes the change. The answer may be any, and is to be finished.
func (a *amendment) try(ctx context.Context) (*web.Response, error) {
	for range maxAmendments - 1 {
		resp, err := a.once(ctx)
		if err != nil || resp.Status != http.StatusConflict {
			return resp, err
		}
		resp.Discard()
	}
	return a.once(ctx)
}

func (a *amendment) once(ctx context.Context) (*web.Response, error) {
	head := a.look(ctx, a.query)
	if !head.OK() {
		return head, nil
	}
	head.Discard()
	at := written(head.Header)
	have := head.Header
	a.version = have.Get("X-Object-Version-Id")
	if a.version != "" && a.version != "null" && a.query == nil {
		// What leads to the current version has metadata of its own.
		link := a.look(ctx, url.Values{"symlink": {"get"}})
		if !link.OK() {
			return link, nil
		}
		link.Discard()
		if t := written(link.Header); t.After(at) {
			at = t
		}
		if v, ok := link.Header["X-Delete-At"]; ok {
			have["X-Delete-At"] = v
		}
	}
	post := a.request(http.MethodPost)
	if err := a.change(post.Header, have); err != nil {
		return nil, err
	}
	post.Header.Set("X-Timestamp", following(at, a.now()).Internal())
	return a.next.Serve(ctx, post), nil
}

func (a *amendment) look(ctx context.Context, query url.Values) *web.Response {
	r := a.request(http.MethodHead)
	r.SetQuery(query)
	r.Header.Set("X-Newest", "true")
	return a.next.Serve(ctx, r)
}

func written(h http.Header) swift.Timestamp {
	t, _ := swift.ParseTimestamp(h.Get("X-Backend-Timestamp")) // zero is before everything
	return t
}

// following is a timestamp shortly after at, and not after now unless at is. It leaves
// out the very next one, which is for deletions.
func following(at, now swift.Timestamp) swift.Timestamp {
	lead := min(max(now.Ticks()-at.Ticks()-1, 1), maxLead)
	return swift.NewTimestamp(at.Ticks()+2+rand.Int64N(lead), 0)
}

// notKept are headers of an answer that are no metadata, or that a POST leaves as
// they are.
var notKept = map[string]bool{
	"Accept-Ranges": true, "Connection": true, "Content-Length": true, "Content-Location": true, "Content-Range": true,
	"Content-Type": true, "Date": true, "Etag": true, "Last-Modified": true, "Vary": true, "X-Timestamp": true,
	"X-Object-Version-Id": true, "X-Static-Large-Object": true, "X-Manifest-Etag": true, "X-Parts-Count": true, "X-Trans-Id": true,
}

// keep gives a POST the metadata that an object has. Operators can allow more
// headers than the usual ones, so all are sent that can be such.
func keep(post, have http.Header) {
	for name, v := range have {
		if !notKept[name] && !strings.HasPrefix(name, "X-Backend-") && !strings.HasPrefix(name, "X-Object-Sysmeta-") &&
			!strings.HasPrefix(name, "Access-Control-") {
			post[name] = v
		}
	}
}

// amend changes the metadata that S3 keeps of the object or version which the
// client names; change gets a POST with all metadata. The result is the id of the version, if there
// are any.
func (c *call) amend(change func(post, have http.Header) error) (version string, err error) {
	if err := c.identify(); err != nil {
		return "", err
	}
	query := url.Values{}
	if err := c.version(query); err != nil {
		return "", err
	}
	a := &amendment{next: c.next, now: c.now, request: func(method string) *web.Request {
		return c.request(method, c.bucket, c.key)
	}, change: func(post, have http.Header) error {
		keep(post, have)
		return change(post, have)
	}}
	id := query.Get("version-id")
	if id == "null" {
		a.query = query
	} else if id != "" {
		if err := c.amendVersion(a, id); err != nil {
			return "", err
		}
	}
	end := c.amending.Take(c.ctx, swift.Path{Account: c.account(), Container: c.bucket, Object: c.key}.String())
	resp, err := a.try(c.ctx)
	end()
	if err != nil {
		return "", err
	}
	switch resp.Status {
	case http.StatusAccepted:
	case http.StatusTemporaryRedirect:
		resp.Discard()
		return "", fault.NotImplemented.Saying("This is a symbolic link, and only objects can have this.")
	default:
		return "", c.refusal(c.request(http.MethodPost, c.bucket, c.key), swift.Path{Account: c.account(), Container: c.bucket, Object: c.key}, resp)
	}
	resp.Discard()
	if id != "" {
		a.version = id
	}
	return a.version, c.markBucket()
}

// amendVersion directs a change to where a version is stored, as Swift has no POST
// for versions.
func (c *call) amendVersion(a *amendment, id string) error {
	at, err := swift.ParseTimestamp(id)
	if err != nil {
		return fault.Argument("versionId", id, "Invalid version id specified")
	}
	have, err := c.container(c.bucket)
	if err != nil {
		return err
	}
	a.query = url.Values{}
	a.request = func(method string) *web.Request {
		r := c.request(method, c.bucket, c.key)
		r.SetSwift("v1", versioning.Stored(swiftPath(r), have.VersionsContainer(), at))
		r.Header.Set("X-Backend-Allow-Reserved-Names", "true")
		return r
	}
	return nil
}

func (f *filter) now() swift.Timestamp { return swift.TimestampOf(f.clock.Now()) }
