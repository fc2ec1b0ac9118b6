package bulk

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"strings"

	"apus/impl/client/info"
	"apus/impl/swift"
	"apus/impl/web"
	"apus/impl/web/heartbeat"
)

// extraction is an archive upload in progress.
type extraction struct {
	ctx    context.Context
	filter *filter
	req    *web.Request
	format string
	open   func(io.Reader) (io.Reader, error)

	account string // "/v1/account"
	base    string // path within the account, without a trailing slash
	archive *archive

	containers        map[string]bool // already checked or created
	containersCreated int64
	objectsCreated    int
	failures          []heartbeat.Failure
	serverError       bool // a PUT failed with a 5xx
	authorized        bool // may continue after maxUnauthorized failures
	storing           bool // a PUT is in progress; it reads its body only if authorized
}

func (f *filter) extract(ctx context.Context, req *web.Request, open func(io.Reader) (io.Reader, error)) *web.Response {
	format := heartbeat.ChooseStrict(req.Header.Get("Accept"))
	x := &extraction{ctx: ctx, filter: f, req: req, format: format, open: open, containers: map[string]bool{}}
	return f.respond(ctx, format, x.step)
}

// step opens the archive or stores one of its files. It returns the report when finished.
func (x *extraction) step() []byte {
	if x.archive == nil {
		return x.start()
	}
	if len(x.failures) >= maxUnauthorized && !x.authorized {
		if err := x.authorize(); err != nil {
			return x.abort(err)
		}
		x.authorized = true
	}
	f, err := x.archive.next()
	switch {
	case err == io.EOF || err == nil && int64(len(x.failures)) >= x.filter.maxFailedExtractions:
		return x.complete()
	case err != nil:
		return x.abort(err)
	case f == nil:
		return nil
	}
	return x.storeFile(f)
}

func (x *extraction) start() []byte {
	version, path, ok := x.req.Swift()
	switch {
	case x.format == "":
		return x.stop(http.StatusNotAcceptable, "")
	case !hasBody(x.req):
		return x.stop(http.StatusLengthRequired, "")
	case !ok:
		return x.stop(http.StatusNotFound, "")
	}
	x.account = "/" + version + "/" + path.Account
	x.base = strings.TrimRight(strings.TrimPrefix(path.String(), "/"+path.Account), "/")
	x.base = strings.TrimPrefix(x.base, "/")
	var err error
	if x.archive, err = openArchive(x.ctx, x.req.Body, x.open); err != nil {
		return x.abort(err)
	}
	x.archive.plain.authorize = x.authorize
	return nil
}

// authorize returns a denial unless the client has begun to store a file, or may write to
// the container of the request. Without such a container it must be allowed to create one.
func (x *extraction) authorize() error {
	if x.storing || x.objectsCreated > 0 {
		return nil
	}
	return x.filter.probe(x.ctx, x.req, http.MethodPut, x.account+strings.TrimSuffix("/"+x.base, "/")+"/*")
}

// storeFile stores one file. It returns a report if the extraction must stop.
func (x *extraction) storeFile(f *file) []byte {
	name := strings.TrimLeft(strings.TrimPrefix(f.name, "./"), "/")
	if x.base != "" {
		name = x.base + "/" + name
	}
	container, _, ok := strings.Cut(name, "/")
	if !ok {
		return nil // no container to put it into
	}
	headers, validHeaders := x.archive.headers(f)
	switch {
	case !isValidPath(x.account + "/" + name):
		x.fail(name, http.StatusPreconditionFailed)
		return nil
	case f.size > x.filter.limits.MaxFileSize:
		x.fail(name, http.StatusRequestEntityTooLarge)
		return nil
	case !validHeaders:
		x.fail(name, http.StatusBadRequest)
		return nil
	}
	info.Forget(x.req)
	containerStatus, stop := x.ensureContainer(container)
	if stop != nil {
		return stop
	}
	x.storing = true
	status := x.put(name, f, headers)
	x.containers[container], x.storing = true, false
	if status/100 == 2 {
		x.objectsCreated++
		return nil
	}
	if containerStatus != 0 {
		x.fail(x.account+"/"+container, containerStatus)
	}
	x.serverError = x.serverError || status >= 500
	x.fail(name, status)
	if status == http.StatusUnauthorized {
		return x.stop(status, "")
	}
	return nil
}

// ensureContainer creates a container if it does not exist. failure is the error status, if
// any; a write ACL may still allow the object PUTs.
func (x *extraction) ensureContainer(name string) (failure int, stop []byte) {
	if x.containers[name] {
		return 0, nil
	}
	path := x.account + "/" + name
	status := x.do(http.MethodHead, path)
	if status != http.StatusNotFound {
		return x.containerResult(status)
	}
	status = x.do(http.MethodPut, path)
	if status/100 == 2 {
		if x.containersCreated++; x.containersCreated > x.filter.maxContainers {
			return 0, x.stop(http.StatusBadRequest,
				fmt.Sprintf("More than %d containers to create from tar.", x.filter.maxContainers))
		}
	}
	return x.containerResult(status)
}

func (x *extraction) containerResult(status int) (failure int, stop []byte) {
	switch {
	case status == http.StatusUnauthorized:
		return status, x.stop(status, "")
	case status/100 == 2:
		return 0, nil
	}
	return status, nil
}

// do sends a sub-request without a body and returns its status.
func (x *extraction) do(method, path string) int {
	s := subrequest(x.req, method, path, "EA", "")
	s.RawQuery = x.req.RawQuery
	resp := x.filter.next.Serve(x.ctx, s)
	resp.Discard()
	return resp.Status
}

// put stores a file as an object.
func (x *extraction) put(name string, f *file, headers map[string]string) int {
	s := subrequest(x.req, http.MethodPut, x.account+"/"+name, "EA", "BulkExpand")
	s.RawQuery = x.req.RawQuery
	for k, v := range x.req.Header {
		if k == "X-Delete-At" || k == "X-Delete-After" || strings.HasPrefix(k, "X-Object-Meta-") {
			s.Header[k] = v
		}
	}
	for k, v := range headers {
		s.Header.Set(k, v)
	}
	s.Header.Set("Content-Length", strconv.FormatInt(f.size, 10))
	s.Body, s.ContentLength = x.archive.tar, f.size
	resp := x.filter.next.Serve(x.ctx, s)
	resp.Discard()
	return resp.Status
}

func (x *extraction) fail(name string, status int) {
	name = name[:min(len(name), x.filter.maxPath())]
	x.failures = append(x.failures, heartbeat.Failure{Name: swift.QuotePath(name), Status: heartbeat.StatusLine(status)})
}

// abort returns the report for an archive that cannot be read further.
func (x *extraction) abort(err error) []byte {
	if status, denied := deniedStatus(err); denied {
		return x.stop(status, "")
	}
	if x.archive.body.err != nil {
		return x.stop(failureStatus(x.archive.body.err), "")
	}
	return x.stop(http.StatusBadRequest, "Invalid Tar File: "+x.archive.errorMessage(err))
}

// complete returns the report after the last file.
func (x *extraction) complete() []byte {
	switch {
	case x.serverError:
		return x.stop(http.StatusBadGateway, "")
	case x.failures != nil:
		return x.stop(http.StatusBadRequest, "")
	case x.objectsCreated == 0:
		return x.stop(http.StatusBadRequest, "Invalid Tar File: No Valid Files")
	}
	return x.stop(http.StatusCreated, "")
}

func (x *extraction) stop(status int, explanation string) []byte {
	return heartbeat.Report{
		Values: map[string]any{
			"Response Status": heartbeat.StatusLine(status), "Response Body": explanation, "Number Files Created": x.objectsCreated,
		},
		Failures: x.failures,
	}.Encode(x.format, "extract")
}
