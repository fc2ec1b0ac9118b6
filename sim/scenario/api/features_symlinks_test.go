package api

import (
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"errors"
	"fmt"
	"time"

	"apus/sim/scenario/harness"
)

// link creates a symlink, which is static if etag is not empty.
func (f *features) link(ctx context.Context, path, to, etag string) error {
	h := harness.Header{"X-Symlink-Target": to[1:]}
	if etag != "" {
		h["X-Symlink-Target-Etag"] = etag
	}
	_, err := f.Expect(ctx, 201, "PUT", path, "", h)
	return err
}

// symlinks returns the cases for symlinks.
func (f *features) symlinks(ctx context.Context) ([]featureCase, error) {
	content := f.RandomText(3 * minSegmentSize)
	if err := f.putContainer(ctx, "/links", nil, map[string]string{"/links/object": content}); err != nil {
		return nil, err
	}
	large, err := f.putSLO(ctx, "links", f.segmentSize(), f.segmentSize(), f.segmentSize())
	err = errors.Join(err,
		f.link(ctx, "/links/dynamic", "/links/object", ""), f.link(ctx, "/links/static", "/links/object", harness.ETagOf(content)),
		f.link(ctx, "/links/chain", "/links/static", ""), f.link(ctx, "/links/tolarge", large.Path, ""),
		f.link(ctx, "/links/loop1", "/links/loop2", ""), f.link(ctx, "/links/loop2", "/links/loop1", ""),
		f.link(ctx, "/links/dangling", "/links/none", ""))
	err = errors.Join(err, f.putContainer(ctx, "/door", harness.Header{"X-Container-Read": ".r:*"}, nil), f.link(ctx, "/door/link", "/links/object", ""))
	var cases []featureCase
	for _, t := range []harness.Resource{
		{Description: "a dynamic link", Path: "/links/dynamic", Content: content},
		{Description: "a static link", Path: "/links/static", Content: content},
		{Description: "a chain", Path: "/links/chain", Content: content},
		{Description: "a link to a large object", Path: "/links/tolarge", Content: large.Content},
	} {
		cases = append(cases, f.readCases(t)...)
	}
	for _, method := range []string{"GET", "HEAD"} {
		cases = append(cases, f.statusCase("409 to "+method+" of a loop", 409, method, "/links/loop1", "", nil),
			f.statusCase("404 to "+method+" of a dangling link", 404, method, "/links/dangling", "", nil),
			featureCase{name: "409 to " + method + " of a static link whose target was changed", run: func(ctx context.Context) error {
				return f.changedTarget(ctx, method)
			}})
	}
	return append(cases,
		featureCase{name: "a link to what a stranger may not read", run: func(ctx context.Context) error {
			_, err := f.anonymous.Expect(ctx, 401, "GET", "/door/link", "", nil)
			return err
		}},
		f.statusCase("the link itself", 200, "GET", "/links/static?symlink=get", "", nil),
		f.statusCase("307 to POST", 307, "POST", "/links/dynamic", "", harness.Header{"X-Object-Meta-Color": "blue"}),
		f.statusCase("a static link with a wrong ETag", 409, "PUT", "/links/bad", "", harness.Header{"X-Symlink-Target": "links/object", "X-Symlink-Target-Etag": wrongEtag}),
		f.statusCase("a static link to nothing", 409, "PUT", "/links/bad", "", harness.Header{"X-Symlink-Target": "links/none", "X-Symlink-Target-Etag": wrongEtag}),
		f.statusCase("a link with a body", 400, "PUT", "/links/bad", content, harness.Header{"X-Symlink-Target": "links/object"}),
		f.statusCase("a link to itself", 400, "PUT", "/links/bad", "", harness.Header{"X-Symlink-Target": "links/bad"}),
	), err
}

// changedTarget reads a static symlink whose target has been overwritten.
func (f *features) changedTarget(ctx context.Context, method string) error {
	path, old := f.uniquePath("links"), f.RandomText(10)
	_, err := f.Expect(ctx, 201, "PUT", path, old, nil)
	err = errors.Join(err, f.link(ctx, path+"link", path, harness.ETagOf(old)))
	_, putErr := f.Expect(ctx, 201, "PUT", path, f.RandomText(3*minSegmentSize), nil)
	if err = errors.Join(err, putErr); err != nil {
		return err
	}
	_, err = f.Expect(ctx, 409, method, path+"link", "", nil)
	return err
}

// sign returns path with a TempURL signature for method that is valid until expires.
func (f *features) sign(method, path string, expires time.Time) string {
	return fmt.Sprintf("%s?temp_url_sig=%s&temp_url_expires=%d", path,
		signature(urlKey, fmt.Sprintf("%s\n%d\n%s%s", method, expires.Unix(), f.Account, path)), expires.Unix())
}

func signature(key, text string) string {
	mac := hmac.New(sha256.New, []byte(key))
	mac.Write([]byte(text))
	return fmt.Sprintf("%x", mac.Sum(nil))
}

const urlKey = "sesame"

// tempurl returns the cases for TempURL.
func (f *features) tempurl(ctx context.Context) ([]featureCase, error) {
	err := f.putContainer(ctx, "/temp", harness.Header{"X-Container-Meta-Temp-Url-Key": urlKey}, nil)
	if err != nil {
		return nil, err
	}
	t, err := f.putSLO(ctx, "temp", f.segmentSize(), f.segmentSize(), f.segmentSize())
	if err != nil {
		return nil, err
	}
	plain := t.Path + "seg0"
	later := f.Now().Add(time.Hour * 24 * 365)
	t.Description, t.Path, t.Client = "a large object", f.sign("GET", t.Path, later), f.anonymous
	return append(f.readCases(t),
		featureCase{name: "another method", run: func(ctx context.Context) error {
			_, err := f.anonymous.Expect(ctx, 401, "PUT", f.sign("GET", plain, later), f.RandomText(minSegmentSize), nil)
			return err
		}},
		featureCase{name: "an upload that is cut", run: func(ctx context.Context) error {
			path := f.uniquePath("temp")
			err := f.anonymous.AbortUpload(ctx, "PUT", f.sign("PUT", path, later), f.RandomText(minSegmentSize), f.Rand.IntN(minSegmentSize), nil)
			return errors.Join(err, f.expectAbsent(ctx, path))
		}},
		featureCase{name: "the client leaves an upload", run: func(ctx context.Context) error {
			path := f.uniquePath("temp")
			return f.anonymous.AbortAfter(ctx, "PUT", f.sign("PUT", path, later), f.RandomText(minSegmentSize), f.abortDelay(), nil)
		}},
	), nil
}

// staticweb returns the cases for containers that are served as websites to anonymous clients.
func (f *features) staticweb(ctx context.Context) ([]featureCase, error) {
	page := func(name string) string { return "<html>" + name + f.RandomText(3*minSegmentSize) + "</html>" }
	index, missing := page("index"), page("missing")
	err := errors.Join(
		f.putContainer(ctx, "/site", harness.Header{
			"X-Container-Read": ".r:*,.rlistings", "X-Container-Meta-Web-Index": "index.html", "X-Container-Meta-Web-Error": "error.html",
		}, map[string]string{"/site/index.html": index, "/site/404error.html": missing, "/site/dir/index.html": index}),
		f.putContainer(ctx, "/list", harness.Header{"X-Container-Read": ".r:*,.rlistings", "X-Container-Meta-Web-Listings": "true"},
			map[string]string{"/list/a": "a", "/list/b/c": "c", "/list/b/d": "d"}),
		f.putContainer(ctx, "/closed", harness.Header{"X-Container-Meta-Web-Index": "index.html", "X-Container-Meta-Web-Error": "error.html"},
			map[string]string{"/closed/index.html": index, "/closed/401error.html": missing}),
	)
	anonymousCase := func(name string, status int, method, path string, h harness.Header) featureCase {
		return featureCase{name: name, run: func(ctx context.Context) error {
			_, err := f.anonymous.Expect(ctx, status, method, path, "", h)
			return err
		}}
	}
	var cases []featureCase
	for _, t := range []harness.Resource{
		{Description: "the index", Path: "/site/", Content: index, Client: f.anonymous},
		{Description: "the index of a directory", Path: "/site/dir/", Content: index, Client: f.anonymous},
		{Description: "the index with a token", Path: "/site/", Content: index, Client: f.Client, Header: harness.Header{"X-Web-Mode": "true"}},
	} {
		cases = append(cases, f.readCases(t)...)
	}
	for _, path := range []string{"/site/none", "/site/none/"} {
		cases = append(cases, featureCase{name: "the error page of " + path, run: func(ctx context.Context) error {
			return f.expectBody(ctx, harness.Resource{Path: path, Client: f.anonymous}, nil, 404, missing)
		}}, featureCase{name: "the client leaves the error page of " + path, run: func(ctx context.Context) error {
			return f.anonymous.AbortResponse(ctx, 404, "GET", path, "")
		}}, anonymousCase("HEAD of what is not there at "+path, 404, "HEAD", path, nil))
	}
	return append(cases,
		anonymousCase("a listing", 200, "GET", "/list/", nil), anonymousCase("HEAD of a listing", 200, "HEAD", "/list/", nil),
		anonymousCase("a listing of a directory", 200, "GET", "/list/b/", nil), anonymousCase("a listing of nothing", 404, "GET", "/list/none/", nil),
		anonymousCase("the way to the index", 301, "GET", "/site", nil), anonymousCase("the way to a directory", 301, "GET", "/site/dir", nil),
		anonymousCase("401", 401, "GET", "/closed/", nil), anonymousCase("401 of an object", 401, "GET", "/closed/index.html", nil),
		anonymousCase("no site", 401, "GET", "/nosuchsite/", nil),
	), err
}
