package bulk

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"net/http"
	"strings"
	"time"
	"unicode/utf8"

	"apus/impl/client/info"
	"apus/impl/host"
	"apus/impl/swift"
	"apus/impl/web"
	"apus/impl/web/heartbeat"
)

// deletion is a bulk delete in progress.
type deletion struct {
	ctx    context.Context
	filter *filter
	req    *web.Request
	format string

	base    string // "/v1/account/"
	started bool
	stages  [2][]string // remaining objects, then remaining containers
	result  heartbeat.Deletions
}

func (f *filter) delete(ctx context.Context, req *web.Request) *web.Response {
	format := heartbeat.ChooseStrict(req.Header.Get("Accept"))
	d := &deletion{ctx: ctx, filter: f, req: req, format: format}
	return f.respond(ctx, format, d.step)
}

// step reads the names or deletes one batch. It returns the report when finished.
func (d *deletion) step() []byte {
	if !d.started {
		d.started = true
		status, explanation := d.start()
		if status != 0 {
			return d.result.Stop(d.format, status, explanation)
		}
		return nil
	}
	stage := &d.stages[0]
	if len(*stage) == 0 {
		stage = &d.stages[1]
	}
	if len(*stage) == 0 {
		return d.result.Complete(d.format)
	}
	n := min(len(*stage), int(d.filter.concurrency))
	batch := (*stage)[:n]
	*stage = (*stage)[n:]
	info.Forget(d.req)
	for i, status := range heartbeat.Each(batch, d.remove) {
		d.result.Record(batch[i], status)
	}
	if int64(d.result.Failures()) >= d.filter.maxFailedDeletes {
		return d.result.Stop(d.format, http.StatusBadRequest, "Max delete failures exceeded")
	}
	return nil
}

// start validates the request and reads the names. A nonzero status means that nothing will be
// deleted.
func (d *deletion) start() (status int, explanation string) {
	version, path, ok := d.req.Swift()
	kind := d.req.Header.Get("Content-Type")
	switch {
	case d.format == "":
		return http.StatusNotAcceptable, ""
	case !ok:
		return http.StatusNotFound, ""
	case kind != "" && !strings.HasPrefix(kind, heartbeat.Text):
		return http.StatusNotAcceptable, ""
	case !hasBody(d.req):
		return http.StatusLengthRequired, ""
	}
	d.base = "/" + version + "/" + path.Account + "/"
	names, err := readNames(d.req.Body, d.filter.maxDeletes, 2*d.filter.maxPath(), d.authorizeAny)
	if err != nil {
		if status, denied := deniedStatus(err); denied {
			return status, ""
		}
		var e *swift.Error
		if errors.As(err, &e) && (e.Kind == swift.Invalid || e.Kind == swift.TooLarge) {
			return e.Kind.Status(), e.Err.Error()
		}
		return failureStatus(err), ""
	}
	d.stages = objectsFirst(names)
	return 0, ""
}

// authorizeAny returns a denial unless the client may delete at least one of the names.
func (d *deletion) authorizeAny(names []string) (err error) {
	type scope struct {
		container string
		object    bool
	}
	probed := map[scope]bool{}
	for _, name := range names {
		container, object, _ := strings.Cut(strings.TrimLeft(name, "/"), "/")
		if s := (scope{container, object != ""}); !probed[s] {
			probed[s] = true
			if err = d.filter.probe(d.ctx, d.req, http.MethodDelete, d.base+strings.TrimLeft(name, "/")); err == nil {
				break
			}
		}
	}
	return err
}

// asciiSpace is trimmed from each line. Unicode spaces are part of the name.
const asciiSpace = " \t\n\v\f\r"

// readNames reads a list of percent-encoded names, in lines of at most maxLine bytes. It
// reads more than the first maxUnauthorized names only if authorize accepts those.
func readNames(body io.Reader, maxNames int64, maxLine int, authorize func([]string) error) ([]string, error) {
	const op = "bulk.readNames"
	lines := bufio.NewReaderSize(body, maxLine)
	var names []string
	for count := int64(1); ; count++ {
		line, err := lines.ReadSlice('\n')
		if errors.Is(err, bufio.ErrBufferFull) {
			return nil, swift.E(op, "", swift.Invalid, errors.New("Invalid File Name"))
		}
		if err != nil && err != io.EOF {
			return nil, err
		}
		name := swift.Unquote(strings.Trim(string(line), asciiSpace))
		if count > maxNames && (err == nil || name != "") {
			return nil, swift.E(op, "", swift.TooLarge, fmt.Errorf("Maximum Bulk Deletes: %d per request", maxNames))
		}
		if name != "" {
			if len(names) == maxUnauthorized {
				if err := authorize(names); err != nil {
					return nil, err
				}
			}
			names = append(names, name)
		}
		if err == io.EOF {
			return names, nil
		}
	}
}

// objectsFirst separates objects from containers. Containers must be empty, so their deletion
// starts only after the last object is deleted.
func objectsFirst(names []string) (stages [2][]string) {
	for _, n := range names {
		stage := 0
		if !strings.Contains(strings.Trim(n, "/"), "/") {
			stage = 1
		}
		stages[stage] = append(stages[stage], n)
	}
	return stages
}

// remove deletes one object or container and returns the status. A 409 is retried, since the
// container may become empty shortly.
func (d *deletion) remove(name string) int {
	path := d.base + strings.TrimLeft(name, "/")
	if !isValidPath(path) {
		return http.StatusPreconditionFailed
	}
	for try := int64(1); ; try++ {
		resp := d.filter.next.Serve(d.ctx, subrequest(d.req, http.MethodDelete, path, "BD", "BulkDelete"))
		resp.Discard()
		if resp.Status != http.StatusConflict || try > d.filter.retries || !d.backoff(try) {
			return resp.Status
		}
	}
}

// backoff sleeps before a retry. It returns false if the request was canceled.
func (d *deletion) backoff(try int64) bool {
	seconds := math.Pow(retryInterval, float64(try))
	return host.Sleep(d.ctx, time.Duration(seconds*float64(time.Second))) == nil
}

func isValidPath(s string) bool { return utf8.ValidString(s) && !strings.Contains(s, "\x00") }
