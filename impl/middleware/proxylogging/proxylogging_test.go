package proxylogging_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"apus/impl/config"
	"apus/impl/event"
	"apus/impl/host"
	"apus/impl/middleware"
	"apus/impl/middleware/filtertest"
	"apus/impl/middleware/proxylogging"
	"apus/impl/swift"
	"apus/impl/web"
)

// lines is a slog.Handler that records messages.
type lines struct {
	got      *[]string
	minLevel slog.Level
}

func (l lines) Enabled(_ context.Context, level slog.Level) bool { return level >= l.minLevel }
func (l lines) WithAttrs([]slog.Attr) slog.Handler               { return l }
func (l lines) WithGroup(string) slog.Handler                    { return l }
func (l lines) Handle(_ context.Context, r slog.Record) error {
	*l.got = append(*l.got, r.Message)
	return nil
}

type fixture struct {
	web.Filter
	lines     []string
	events    []event.Request
	transfers []event.Transfer
}

func build(t *testing.T, options string) *fixture {
	t.Helper()
	return buildAt(t, slog.LevelInfo, options)
}

// buildAt is like build, with the given minimum log level.
func buildAt(t *testing.T, minLevel slog.Level, options string) *fixture {
	t.Helper()
	filtertest.TrackBodies(t)
	f := &fixture{}
	h := &host.Host{PID: 42, Clock: filtertest.NewClock(1_800_000_000), Log: slog.New(lines{&f.lines, minLevel})}
	sink := &event.Sink{
		Request:  func(e event.Request) { f.events = append(f.events, e) },
		Transfer: func(e event.Transfer) { f.transfers = append(f.transfers, e) },
	}
	f.Filter, _ = filtertest.Filter(t, proxylogging.New, h, options, sink)
	return f
}

func TestLine(t *testing.T) {
	f := build(t, "")
	next := filtertest.NewNext(func(req *web.Request) *web.Response {
		req.Meta.TxnID, req.Meta.UserID = "tx1", "acct:me"
		req.Meta.LogInfo = append(req.Meta.LogInfo, "u:1", "s:2")
		req.Path = "/changed" // changed by a later filter
		return filtertest.Response(201, "made", "X-Backend-Storage-Policy-Index", "0")
	})
	req := filtertest.Request("PUT", "/v1/a/c/o x?a=b&temp_url_sig=0123456789abcdef0123",
		"X-Auth-Token", "AUTH_tk0123456789abcdef", "User-Agent", "curl 1", "Etag", "\"e\"", "X-Forwarded-For", "9.9.9.9, 8.8.8.8")
	req.RemoteAddr, req.Body = "1.2.3.4:567", strings.NewReader("12345")
	if got := filtertest.Do(f.Filter(next), req); got.Status != 201 || got.Body != "made" {
		t.Fatal(got)
	}
	if len(f.lines) != 1 {
		t.Fatalf("%d lines", len(f.lines))
	}
	want := `^9\.9\.9\.9 1\.2\.3\.4 15/Jan/2027/08/00/00 PUT /v1/a/c/o%2520x%3Fa%3Db%26temp_url_sig%3D0123456789abcdef\.\.\. ` +
		`HTTP/1\.1 201 - curl%201 AUTH_tk012345678\.\.\. 5 4 %22e%22 tx1 - 0\.\d{4} - u:1%2Cs:2 1800000000\.000000000 1800000000\.000000000 0 acct:me$`
	if !regexp.MustCompile(want).MatchString(f.lines[0]) {
		t.Errorf("line %s\nwant %s", f.lines[0], want)
	}
	if len(f.events) != 1 {
		t.Fatalf("%d events", len(f.events))
	}
	e := f.events[0]
	e.Duration = 0
	if want := (event.Request{
		Server: "proxy-server", Method: "PUT", Path: "/v1/a/c/o x", TxnID: "tx1", Status: 201, WireStatus: 201, BytesIn: 5, BytesOut: 4, Policy: "0",
		Subject: event.Subject{Resource: "object", Account: "a", Container: "c"},
	}); e != want {
		t.Errorf("event %+v", e)
	}
	if next.Last().Header.Get("X-Auth-Token") != "AUTH_tk0123456789abcdef" {
		t.Error("the token was redacted in the request, too")
	}
}

func onlyLine(t *testing.T, f *fixture) string {
	t.Helper()
	if len(f.lines) != 1 {
		t.Fatalf("%d lines: %q", len(f.lines), f.lines)
	}
	return f.lines[0]
}

func TestLoggedStatus(t *testing.T) {
	const template = "log_msg_template = {status_int} {wire_status_int} {bytes_sent}"
	long := func(err error) func(*web.Request) *web.Response {
		return func(*web.Request) *web.Response {
			return &web.Response{Status: 200, Header: http.Header{}, Body: filtertest.Body("0123456789", err), ContentLength: 10}
		}
	}
	unknown := func(*web.Request) *web.Response {
		return &web.Response{Status: 200, Header: http.Header{}, Body: filtertest.Body("0123456789", nil), ContentLength: -1}
	}
	for _, tt := range []struct {
		name, method string
		respond      func(*web.Request) *web.Response
		read         int64 // bytes that the client reads; -1 for all
		want         string
	}{
		{"complete", "GET", long(nil), -1, "200 200 10"},
		{"complete without seeing the end", "GET", long(nil), 10, "200 200 10"},
		{"client disconnects", "GET", long(nil), 3, "499 200 3"},
		{"client disconnects before the body", "GET", long(nil), 0, "499 200 -"},
		{"unknown length, complete", "GET", unknown, -1, "200 200 10"},
		{"unknown length, client disconnects", "GET", unknown, 3, "499 200 3"},
		{"body fails", "GET", func(*web.Request) *web.Response {
			return &web.Response{Status: 200, Header: http.Header{}, Body: filtertest.Body("01", errors.New("disk")), ContentLength: 10}
		}, -1, "500 200 2"},
		{"client disconnects while the body waits", "GET", func(*web.Request) *web.Response {
			waiting := fmt.Errorf("waiting: %w", context.Canceled)
			return &web.Response{Status: 200, Header: http.Header{}, Body: filtertest.Body("01", waiting), ContentLength: 10}
		}, -1, "499 200 2"},
		{"HEAD", "HEAD", long(nil), 0, "200 200 -"},
		{"304", "GET", filtertest.Respond(304, ""), 0, "304 304 -"},
		{"constant body by WriterTo", "GET", func(*web.Request) *web.Response { return web.Text(404, "gone", "text/plain") }, -1, "404 404 4"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			f := build(t, template)
			resp := f.Filter(filtertest.NewNext(tt.respond)).Serve(context.Background(), filtertest.Request(tt.method, "/v1/a"))
			if len(f.lines) != 0 {
				t.Error("the line was written before the body was closed")
			}
			if tt.read < 0 {
				_, _ = io.Copy(io.Discard, resp.Body)
			} else {
				_, _ = io.CopyN(struct{ io.Writer }{io.Discard}, struct{ io.Reader }{resp.Body}, tt.read)
			}
			_ = resp.Body.Close()
			if got := onlyLine(t, f); got != tt.want {
				t.Errorf("line %q, want %q", got, tt.want)
			}
		})
	}
}

// failingClient is a client connection that fails after n bytes.
type failingClient struct{ n int }

func (r *failingClient) Write(p []byte) (int, error) {
	if len(p) > r.n {
		return r.n, errors.New("connection reset")
	}
	r.n -= len(p)
	return len(p), nil
}

func (r *failingClient) ReadFrom(src io.Reader) (int64, error) {
	return io.Copy(struct{ io.Writer }{r}, src)
}

func TestLoggedStatusOfWriterToBodies(t *testing.T) {
	diskError := swift.E("test", "", swift.Corrupt, errors.New("disk"))
	for _, tt := range []struct {
		name     string
		capacity int
		err      error
		want     string
	}{
		{"complete", 100, nil, "200 10"}, {"client disconnects", 4, nil, "499 4"}, {"body fails", 100, diskError, "500 10"},
	} {
		for _, via := range []string{"Write", "ReadFrom"} {
			t.Run(tt.name+" by "+via, func(t *testing.T) {
				f := build(t, "log_msg_template = {status_int} {bytes_sent}")
				resp := f.Filter(filtertest.NewNext(func(*web.Request) *web.Response {
					return &web.Response{
						Status: 200, Header: http.Header{}, ContentLength: -1,
						Body: writerToBody{filtertest.Body("0123456789", tt.err)},
					}
				})).Serve(context.Background(), filtertest.Request("GET", "/"))
				var w io.Writer = &failingClient{tt.capacity}
				if via == "Write" {
					w = struct{ io.Writer }{w}
				}
				_, _ = resp.Body.(io.WriterTo).WriteTo(w)
				_ = resp.Body.Close()
				if got := onlyLine(t, f); got != tt.want {
					t.Errorf("line %q, want %q", got, tt.want)
				}
			})
		}
	}
}

type writerToBody struct{ io.ReadCloser }

func (f writerToBody) WriteTo(w io.Writer) (int64, error) {
	return io.Copy(w, struct{ io.Reader }{f.ReadCloser})
}

func TestFailedUpload(t *testing.T) {
	for _, tt := range []struct {
		name string
		err  error
		want string
	}{
		{"gone", swift.E("web.Read", "", swift.ClientGone, io.ErrUnexpectedEOF), "499 503 3"},
		{"slow", swift.E("web.Read", "", swift.Timeout, nil), "503 503 3"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			f := build(t, "log_msg_template = {status_int} {wire_status_int} {bytes_recvd}")
			req := filtertest.Request("PUT", "/v1/a/c/o")
			req.Body = io.MultiReader(strings.NewReader("abc"), failing{tt.err})
			filtertest.Do(f.Filter(filtertest.NewNext(filtertest.Respond(503, ""))), req)
			if got := onlyLine(t, f); got != tt.want {
				t.Errorf("line %q, want %q", got, tt.want)
			}
		})
	}
}

type failing struct{ err error }

func (f failing) Read([]byte) (int, error) { return 0, f.err }

func TestPanicIsLogged(t *testing.T) {
	f := build(t, "log_msg_template = {status_int}")
	func() {
		defer func() { _ = recover() }()
		f.Filter(web.HandlerFunc(func(filtertest.Context, *web.Request) *web.Response { panic("boom") })).
			Serve(context.Background(), filtertest.Request("GET", "/"))
	}()
	if got := onlyLine(t, f); got != "500" {
		t.Errorf("line %q", got)
	}
}

// With two instances in a pipeline, the outer one logs the client's request and the inner one
// logs the sub-requests of the filters between them.
func TestTwoInstances(t *testing.T) {
	f := build(t, "log_msg_template = {source} {path}")
	app := filtertest.NewNext(filtertest.Respond(200, "sub"), filtertest.Respond(200, "main"))
	inner := f.Filter(app)
	between := web.HandlerFunc(func(c filtertest.Context, req *web.Request) *web.Response {
		inner.Serve(c, req.Sub("GET", "/sub", "SLO")).Discard()
		return inner.Serve(c, req)
	})
	filtertest.Do(f.Filter(between), filtertest.Request("GET", "/main"))
	if got := strings.Join(f.lines, ","); got != "SLO /sub,- /main" {
		t.Errorf("lines %q", got)
	}
}

// A client request that a filter rewrites and passes on is not a sub-request. It is logged
// once, with the path in Meta.LogPath.
func TestRewrittenRequest(t *testing.T) {
	f := build(t, "log_msg_template = {method} {path} {source}")
	inner := f.Filter(filtertest.NewNext(filtertest.Respond(200, "")))
	between := web.HandlerFunc(func(c filtertest.Context, req *web.Request) *web.Response {
		out := *req
		out.Method, out.Path, out.Source = "PUT", "/v1/a/d/p", "SSC"
		req.Meta.LogPath = out.Path
		return inner.Serve(c, &out)
	})
	filtertest.Do(f.Filter(between), filtertest.Request("COPY", "/v1/a/c/o"))
	if got := strings.Join(f.lines, ","); got != "COPY /v1/a/d/p -" {
		t.Errorf("lines %q", got)
	}
}

func TestTemplates(t *testing.T) {
	for _, tt := range []struct {
		name, options, want string
	}{
		{"names", "log_msg_template = {account}|{container}|{object}", "a|c|o/p"},
		{"process and weeks", "log_msg_template = {pid} {end_time.U} {end_time.W}", "42 02 02"},
		{"braces", "log_msg_template = {{{method}}}", "{GET}"},
		{"times", "log_msg_template = {start_time.iso8601} {end_time.Y}-{end_time.b} {start_time.s}.{start_time.ms}", "2027-01-15T08:00:00 2027-Jan 1800000000.000"},
		{"anonymised", "log_msg_template = {account.anonymized}", "{MD5}0cc175b9c0f1b6a831c399e269772661"},
		{"anonymised with salt", "log_anonymization_salt = x\nlog_msg_template = {account.anonymized}", "{SMD5}" + "c8e5af04a4e5a9b1bd3d7d1b4ff9a1a1"},
		{"headers", "access_log_headers = yes\naccess_log_headers_only = x-one\nlog_msg_template = {headers}", "X-One:%201"},
		{"all headers", "access_log_headers = yes\nreveal_sensitive_prefix = 3\nlog_msg_template = {headers}",
			"Host:%20host.example:8080%0AX-Auth-Token:%20sec...%0AX-One:%201%0AX-Two:%202"},
		{"domain", "log_msg_template = {domain}", "host.example"},
		{"no secrets", "reveal_sensitive_prefix = 0\nlog_msg_template = {auth_token}", "..."},
	} {
		t.Run(tt.name, func(t *testing.T) {
			f := build(t, tt.options)
			req := filtertest.Request("GET", "/v1/a/c/o/p", "X-One", "1", "X-Two", "2", "X-Auth-Token", "secret")
			req.Host = "host.example:8080"
			filtertest.Do(f.Filter(filtertest.NewNext(filtertest.Respond(200, ""))), req)
			got := onlyLine(t, f)
			if strings.HasPrefix(tt.want, "{SMD5}") {
				if len(got) != len(tt.want) || !strings.HasPrefix(got, "{SMD5}") {
					t.Errorf("line %q", got)
				}
				return
			}
			if got != tt.want {
				t.Errorf("line %q, want %q", got, tt.want)
			}
		})
	}
}

func TestBadOptions(t *testing.T) {
	for _, options := range []string{
		"log_msg_template = {nonsense}", "log_msg_template = {end_time.nonsense}", "log_msg_template = {method", "log_msg_template = a } b",
		"log_anonymization_method = rot13", "reveal_sensitive_prefix = many",
	} {
		file, err := config.Parse("[filter:x]\n"+options, "test.conf")
		if err != nil {
			t.Fatal(err)
		}
		_, err = proxylogging.New(&middleware.Env{Host: &host.Host{}}, file.Section("filter:x"))
		if err != nil || file.Err() == nil {
			t.Errorf("%s: accepted (%v)", options, err)
		}
	}
}

// The log shows only the prefix of a secret, however the client encodes the query around it.
func TestSecrets(t *testing.T) {
	const secret = "0123456789abcdef0123456789"
	for _, query := range []string{
		"temp_url_sig=" + secret, "temp_url_sig=" + secret + ";x", "a=%zz&temp_url_sig=" + secret, "temp_url_sig=" + secret + "%",
		"temp%5Furl%5fsig=" + secret, "a=b&Signature=" + secret, "X-Amz-Signature=" + secret + "&temp_url_sig=" + secret, "temp_url_sig=x&temp_url_sig=" + secret,
	} {
		t.Run(query, func(t *testing.T) {
			f := build(t, "access_log_headers = yes\nlog_msg_template = {path} {headers} {auth_token}")
			req := filtertest.Request("GET", "/v1/a/c/o?"+query, "X-Storage-Token", secret, "Authorization", "AWS x:"+secret, "X-Auth-Key", secret)
			filtertest.Do(f.Filter(filtertest.NewNext(filtertest.Respond(200, ""))), req)
			if line := onlyLine(t, f); strings.Contains(line, "f012345") || !strings.Contains(line, "abcdef...") {
				t.Error(line)
			}
		})
	}
}

// Later handlers still see http.NoBody for a request without a body.
func TestNoBodyIsPreserved(t *testing.T) {
	f := build(t, "")
	var body web.Reader
	filtertest.Do(f.Filter(web.HandlerFunc(func(_ filtertest.Context, req *web.Request) *web.Response {
		body = req.Body
		return filtertest.Response(200, "")
	})), filtertest.Request("PUT", "/v1/a/c/o"))
	if body != web.Reader(http.NoBody) {
		t.Errorf("body is %T", body)
	}
}

// With logging off, events are still emitted. Only GETs have a time to first byte.
func TestQuiet(t *testing.T) {
	f := buildAt(t, slog.LevelWarn, "")
	for _, method := range []string{"GET", "HEAD"} {
		filtertest.Do(f.Filter(filtertest.NewNext(filtertest.Respond(200, ""))), filtertest.Request(method, "/v1/a"))
	}
	if len(f.lines) != 0 || len(f.events) != 2 || f.events[0].FirstByte <= 0 || f.events[1].FirstByte != 0 {
		t.Errorf("%q %+v", f.lines, f.events)
	}
}

// A request's subject comes from its path or from that of an inner request.
func TestSubjects(t *testing.T) {
	type subjects []event.Subject
	subject := func(resource, account, container string) event.Subject {
		return event.Subject{Resource: resource, Account: account, Container: container}
	}
	for _, tt := range []struct {
		name, path string
		inner      []string // paths of inner requests; a source prefix marks a sub-request
		want       subjects // of the logged inner requests, then of the client's
	}{
		{"object", "/v1/a/c/o", nil, subjects{subject("object", "a", "c")}},
		{"account", "/v1/a", []string{"/v1/a"}, subjects{subject("account", "a", "")}},
		{"nothing", "/info", nil, subjects{subject("", "", "")}},
		{"account in the host's name", "/c/o", []string{"/v1/a/c/o"}, subjects{subject("object", "a", "")}},
		{"sub-request", "/v1/a/c", []string{"SW /v1/a/c/index.html"}, subjects{subject("object", "a", "c"), subject("container", "a", "c")}},
		{"sub-request above", "/v1/a/c/o", []string{"AQ /v1/a"}, subjects{subject("account", "a", "c"), subject("object", "a", "c")}},
		{"sub-request of no resource", "/v1/a/c", []string{"X /y"}, subjects{subject("X", "a", "c"), subject("container", "a", "c")}},
		{"sub-request reveals the account", "/o", []string{"SW /v1/a/c/o"}, subjects{subject("object", "a", "c"), subject("object", "a", "")}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			f := build(t, "")
			inner := f.Filter(web.HandlerFunc(func(filtertest.Context, *web.Request) *web.Response { return filtertest.Response(200, "") }))
			filtertest.Do(f.Filter(web.HandlerFunc(func(c filtertest.Context, req *web.Request) *web.Response {
				for _, p := range tt.inner {
					if source, path, ok := strings.Cut(p, " "); ok {
						inner.Serve(c, req.Sub("GET", path, source)).Discard()
						continue
					}
					req.Path = p
					return inner.Serve(c, req)
				}
				return filtertest.Response(200, "")
			})), filtertest.Request("GET", tt.path))
			var got subjects
			for _, e := range f.events {
				got = append(got, e.Subject)
			}
			if !slices.Equal(got, tt.want) {
				t.Errorf("%v, want %v", got, tt.want)
			}
		})
	}
}

// Transfers in progress are reported with their subject.
func TestTransfers(t *testing.T) {
	type step struct {
		bytes int
		after time.Duration
	}
	steps := []step{{3, 0}, {4, time.Second}, {5, 2 * time.Second}, {6, 0}}
	for _, tt := range []struct {
		name, options, path string
		want                []int64 // of each direction
	}{
		{"by default", "", "/v1/a/c/o", nil},
		{"negative", "statsd_emit_buffer_xfer_bytes_seconds = -5", "/v1/a/c/o", nil},
		{"each piece", "statsd_emit_buffer_xfer_bytes_seconds = 0", "/v1/a/c/o", []int64{3, 4, 5, 6}},
		{"now and then", "statsd_emit_buffer_xfer_bytes_seconds = 2", "/v1/a/c/o", []int64{12, 6}},
		{"at the end", "statsd_emit_buffer_xfer_bytes_seconds = 60", "/v1/a/c/o", []int64{18}},
		{"no account", "statsd_emit_buffer_xfer_bytes_seconds = 0", "/info", nil},
	} {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f := build(t, tt.options)
				flowing := func() io.Reader {
					left := steps
					return readerFunc(func(p []byte) (int, error) {
						if len(left) == 0 {
							return 0, io.EOF
						}
						s := left[0]
						left = left[1:]
						time.Sleep(s.after)
						return s.bytes, nil
					})
				}
				next := web.HandlerFunc(func(_ filtertest.Context, req *web.Request) *web.Response {
					for range steps { // read all data, but not EOF
						_, _ = req.Body.Read(make([]byte, 10))
					}
					return &web.Response{
						Status: 201, Header: http.Header{"X-Backend-Storage-Policy-Index": {"1"}},
						Body: writerToBody{io.NopCloser(flowing())}, ContentLength: 18,
					}
				})
				req := filtertest.Request("PUT", tt.path)
				req.Body = flowing()
				resp := f.Filter(next).Serve(context.Background(), req)
				_, _ = io.Copy(io.Discard, resp.Body)
				_ = resp.Body.Close()
				var want []event.Transfer
				about := event.Subject{Resource: "object", Account: "a", Container: "c"}
				for _, n := range tt.want {
					want = append(want, event.Transfer{Method: "PUT", Subject: about, In: true, Bytes: n})
				}
				for _, n := range tt.want {
					want = append(want, event.Transfer{Method: "PUT", Subject: about, Bytes: n, Status: 201, Policy: "1"})
				}
				// The remainder of the request body is reported last.
				slices.SortStableFunc(f.transfers, func(a, b event.Transfer) int { return a.Status - b.Status })
				if !slices.Equal(f.transfers, want) {
					t.Errorf("%+v\nwant %+v", f.transfers, want)
				}
				if e := f.events[0]; e.BytesIn != 18 || e.BytesOut != 18 || e.Status != 201 {
					t.Errorf("%+v", e)
				}
			})
		})
	}
}

type readerFunc func([]byte) (int, error)

func (f readerFunc) Read(p []byte) (int, error) { return f(p) }

func TestLogInfoOfSubrequests(t *testing.T) {
	const files = 100
	f := build(t, "log_msg_template = {log_info}")
	inner := f.Filter(web.HandlerFunc(func(_ context.Context, req *web.Request) *web.Response {
		req.Meta.LogInfo = append(req.Meta.LogInfo, "n:"+req.Header.Get("N"))
		return filtertest.Response(201, "")
	}))
	req := filtertest.Request("PUT", "/v1/a/c?extract-archive=tar")
	filtertest.Do(f.Filter(web.HandlerFunc(func(_ context.Context, req *web.Request) *web.Response {
		for i := range files {
			sub := req.Sub("PUT", "/v1/a/c/o", "EA")
			sub.Header.Set("N", fmt.Sprint(i))
			filtertest.Do(inner, sub)
		}
		return filtertest.Response(200, "")
	})), req)
	for i, line := range f.lines[:files] {
		if line != fmt.Sprint("n:", i) {
			t.Fatalf("line %d: %s", i, line)
		}
	}
	if line := f.lines[files]; strings.Count(line, "n:") != 16 || !strings.HasSuffix(line, "n:99") {
		t.Errorf("the client's line: %s", line)
	}
}

func TestDisconnectBeforeResponse(t *testing.T) {
	f := build(t, "log_msg_template = {status_int} {wire_status_int}")
	ctx, disconnect := context.WithCancel(t.Context())
	disconnect()
	f.Filter(filtertest.NewNext(filtertest.Respond(503, ""))).Serve(ctx, filtertest.Request("GET", "/v1/a")).Discard()
	if got := onlyLine(t, f); got != "499 503" {
		t.Errorf("line %q", got)
	}
}
