package api

import (
	"net/http"
	"strings"
)

func protocolCases() []Case {
	return append(append(protocolHeadCases(), protocolBodyCases()...), abortedRequestCases()...)
}

func protocolHeadCases() []Case {
	const feature = "protocol"
	return []Case{
		{"protocol-pipelining", "GET", "object", feature, "pipelined requests get their responses in order", func(e *Env) {
			c := e.container()
			a, b := e.put(c, "a", "first"), e.put(c, "b", "second")
			w := e.dial()
			w.send(w.request("GET", a) + "\n" + w.request("GET", b) + "\n" + w.request("HEAD", a) + "\n")
			for _, want := range []string{"first", "second"} {
				if _, text := w.want("GET", 200); text != want {
					e.Failf("the response is %q, want %q", text, want)
				}
			}
			w.want("HEAD", 200)
		}},
		{"protocol-pipelined-put", "PUT", "object", feature, "a GET can be pipelined after a PUT", func(e *Env) {
			c := e.container()
			w := e.dial()
			w.send(w.request("PUT", c+"/o", "Content-Length: 7") + "\ncontent" + w.request("GET", c+"/o") + "\n")
			w.want("PUT", 201)
			if _, text := w.want("GET", 200); text != "content" {
				e.Failf("the response is %q, want content", text)
			}
		}},
		{"protocol-keep-alive", "GET", "object", feature, "an error response to a request without a body keeps the connection open", func(e *Env) {
			c := e.container()
			w := e.dial()
			w.send(w.request("GET", c+"/absent") + "\n")
			w.want("GET", 404)
			w.send(w.request("HEAD", c) + "\n")
			w.want("HEAD", 204)
		}},
		{"protocol-close", "GET", "object", feature, "Connection: close closes the connection after the response", func(e *Env) {
			w := e.dial()
			w.send(w.request("GET", e.object("x"), "Connection: close") + "\n")
			w.want("GET", 200)
			w.wantClosed()
		}},
		{"protocol-http-1-0", "GET", "object", feature, "an HTTP/1.0 request is served and the connection is closed", func(e *Env) {
			w := e.dial()
			head := strings.Replace(w.request("GET", e.object("old")), "HTTP/1.1", "HTTP/1.0", 1)
			w.send(head + "\n")
			if _, text := w.want("GET", 200); text != "old" {
				e.Failf("the response is %q, want old", text)
			}
			w.wantClosed()
		}},
		{"protocol-absolute-uri", "GET", "object", feature, "a request with an absolute URL is served or rejected cleanly", func(e *Env) {
			p := e.object("x")
			w := e.dial()
			head := strings.Replace(w.request("GET", p), "GET /", "GET http://"+e.Target.Owner.Storage.Host+"/", 1)
			w.send(head + "\n")
			w.want("GET", 200, 400, 404, 412)
			e.checkAlive()
		}},
		{"protocol-long-line", "GET", "endpoint", feature, "an oversized request line is rejected", func(e *Env) {
			w := e.dial()
			_ = w.trySend(w.request("GET", strings.Repeat("x", 100_000)) + "\n")
			e.wantStatusOrClose(w, "GET", 400, 414, 431)
		}},
		{"protocol-long-header", "GET", "endpoint", feature, "an oversized header is rejected", func(e *Env) {
			w := e.dial()
			_ = w.trySend(w.request("GET", "", "X-Long: "+strings.Repeat("x", 4<<20)) + "\n")
			e.wantStatusOrClose(w, "GET", 400, 431, 413)
		}},
		{"protocol-many-headers", "GET", "endpoint", feature, "thousands of headers are accepted or rejected cleanly", func(e *Env) {
			w := e.dial()
			_ = w.trySend(w.request("GET", "", strings.Repeat("X-Many: x\n", 5000)+"X-Last: x") + "\n")
			e.wantStatusOrClose(w, "GET", 200, 204, 400, 431)
		}},
		{"protocol-nonsense", "GET", "endpoint", feature, "a request that is not HTTP is rejected", func(e *Env) {
			w := e.dial()
			w.send("HELLO THERE, HOW ARE YOU\n\n")
			e.wantStatusOrClose(w, "GET", 400, 405, 412, 505)
		}},
		{"protocol-nul", "GET", "endpoint", feature, "NUL bytes instead of a request are rejected", func(e *Env) {
			w := e.dial()
			w.send(strings.Repeat("\x00", 1000) + "\n\n")
			e.wantStatusOrClose(w, "GET", 400, 414)
		}},
		{"protocol-space-in-path", "GET", "endpoint", feature, "a space within the path is rejected", func(e *Env) {
			w := e.dial()
			w.send("GET /info asdf HTTP/1.1\nHost: " + e.Target.Owner.Storage.Host + "\n\n")
			e.wantStatusOrClose(w, "GET", 400, 412)
		}},
		{"protocol-header-space", "GET", "endpoint", feature, "a header with a space before its colon is accepted or rejected cleanly", func(e *Env) {
			w := e.dial()
			w.send(w.request("GET", "", "X-Odd : value") + "\n")
			e.wantStatusOrClose(w, "GET", 200, 204, 400)
		}},
		{"protocol-newline-injection", "PUT", "object", feature, "a percent-encoded CRLF in a name does not inject response headers", func(e *Env) {
			c := e.container()
			p := e.put(c, "a\r\nX-Injected: yes", "x")
			for _, r := range []*response{e.do("GET", p), e.do("COPY", p, hdr("Destination", c+"/copy")), e.do("GET", c)} {
				r.StatusRange(200)
				r.Header("X-Injected").IsEmpty()
			}
		}},
		{"protocol-duplicate-slash", "GET", "endpoint", feature, "empty path segments are not collapsed", func(e *Env) {
			e.Since(33)
			status(e.raw("GET", "/v1//"+e.accountName()), 404, 412)
			status(e.raw("GET", e.base+"//object"), 404, 412)
		}},
		{"protocol-version-prefix", "GET", "account", feature, "/v1.0 is an alias of /v1", func(e *Env) {
			e.raw("HEAD", strings.Replace(e.base, "/v1/", "/v1.0/", 1)).Status(204)
		}},
		{"protocol-head-no-body", "HEAD", "object", feature, "responses to HEAD have no body", func(e *Env) {
			p := e.object("content")
			w := e.dial()
			w.send(w.request("HEAD", p) + "\n" + w.request("HEAD", p+"-absent") + "\n" + w.request("HEAD", p, "Range: bytes=1-2") + "\n" +
				w.request("HEAD", p, "If-Match: x") + "\n" + w.request("GET", p) + "\n")
			w.want("HEAD", 200)
			w.want("HEAD", 404)
			w.want("HEAD", 200, 206)
			w.want("HEAD", 412)
			w.want("GET", 200)
		}},
		{"protocol-304-no-body", "GET", "object", feature, "a 304 response has no body: the next response follows immediately", func(e *Env) {
			p := e.object("content")
			w := e.dial()
			w.send(w.request("GET", p, "If-None-Match: *") + "\n" + w.request("GET", p) + "\n")
			w.want("GET", 304)
			if _, text := w.want("GET", 200); text != "content" {
				e.Failf("the response after the 304 has the body %q, want content", text)
			}
		}},
		{"protocol-204-no-body", "HEAD", "container", feature, "a 204 response has no body: the next response follows immediately", func(e *Env) {
			c := e.container()
			w := e.dial()
			w.send(w.request("GET", c) + "\n" + w.request("GET", c) + "\n")
			w.want("GET", 204)
			w.want("GET", 204)
		}},
	}
}

// wantStatusOrClose expects one of the given status codes or a closed connection, then checks
// that the endpoint still responds.
func (e *Env) wantStatusOrClose(w *rawConn, method string, codes ...int) {
	resp, text, err := w.tryReadResponse(method)
	if err == nil {
		ok := false
		for _, c := range codes {
			ok = ok || resp.StatusCode == c
		}
		if !ok {
			e.Failf("the response is %s %.200q, want %v or a closed connection", resp.Status, text, codes)
		}
	}
	e.checkAlive()
}

func protocolBodyCases() []Case {
	const feature = "protocol"
	return []Case{
		{"protocol-expect-continue", "PUT", "object", feature, "Expect: 100-continue returns 100, then 201", func(e *Env) {
			c := e.container()
			w := e.dial()
			w.send(w.request("PUT", c+"/o", "Content-Length: 7", "Expect: 100-continue") + "\n")
			w.wantContinue()
			w.send("content")
			w.want("PUT", 201)
			e.do("GET", c+"/o").Status(200).Body().IsEqual("content")
		}},
		{"protocol-expect-chunked", "PUT", "object", feature, "Expect: 100-continue works with a chunked body", func(e *Env) {
			c := e.container()
			w := e.dial()
			w.send(w.request("PUT", c+"/o", "Transfer-Encoding: chunked", "Expect: 100-continue") + "\n")
			w.wantContinue()
			w.send("3\ncon\n4\ntent\n0\n\n")
			w.want("PUT", 201)
			e.do("GET", c+"/o").Status(200).Body().IsEqual("content")
		}},
		{"protocol-expect-refused", "PUT", "object", feature, "a rejected PUT gets its error instead of 100 Continue", func(e *Env) {
			for _, row := range []struct {
				path, line string
				code       int
			}{{e.Prefix + "-absent/o", "X-A: b", 404}, {e.container() + "/o", "X-Delete-At: x", 400}, {e.object("x"), "If-None-Match: *", 412}} {
				w := e.dial()
				w.send(w.request("PUT", row.path, "Content-Length: 1000000", "Expect: 100-continue", row.line) + "\n")
				w.want("PUT", row.code)
			}
			e.checkAlive()
		}},
		{"protocol-expect-unauthorized", "PUT", "object", feature, "an unauthorized PUT returns 401 before its body is sent", func(e *Env) {
			c := e.container()
			w := e.dial()
			w.send(strings.Replace(w.request("PUT", c+"/o", "Content-Length: 1000000", "Expect: 100-continue"), e.token, "AUTH_tknone", 1) + "\n")
			w.want("PUT", 401)
			e.checkAlive()
		}},
		{"protocol-length-and-chunked", "PUT", "object", feature, "Content-Length combined with chunked encoding does not split the request", func(e *Env) {
			c := e.container()
			w := e.dial()
			w.send(w.request("PUT", c+"/o", "Content-Length: 3", "Transfer-Encoding: chunked") + "\n7\ncontent\n0\n\n")
			resp, _ := w.want("PUT", 201, 400)
			if resp.StatusCode == 201 {
				e.do("GET", c+"/o").Status(200).Body().IsEqual("content")
			} else {
				e.do("GET", c+"/o").Status(404)
			}
			e.checkAlive()
		}},
		{"protocol-smuggling", "PUT", "object", feature, "a request smuggled after the last chunk, within Content-Length, is not authorized", func(e *Env) {
			c := e.container()
			victim := e.put(c, "victim", "safe")
			smuggled := "0\n\n" + "DELETE " + e.path(victim) + " HTTP/1.1\nHost: " + e.Target.Owner.Storage.Host + "\n\n"
			w := e.dial()
			w.send(w.request("PUT", c+"/o", "Content-Length: "+itoa(len(strings.ReplaceAll(smuggled, "\n", "\r\n"))), "Transfer-Encoding: chunked") + "\n" + smuggled)
			_, _, _ = w.tryReadResponse("PUT")
			_, _, _ = w.tryReadResponse("DELETE") // if parsed as a request, it has no token and is rejected
			e.do("GET", victim).Status(200).Body().IsEqual("safe")
		}},
		{"protocol-two-lengths", "PUT", "object", feature, "conflicting Content-Length headers cause no server error", func(e *Env) {
			c := e.container()
			w := e.dial()
			w.send(w.request("PUT", c+"/o", "Content-Length: 3", "Content-Length: 7") + "\ncontent")
			e.wantStatusOrClose(w, "PUT", 400, 201)
		}},
		{"protocol-length-nonsense", "PUT", "object", feature, "an invalid Content-Length is rejected", func(e *Env) {
			for _, bad := range []string{"many", "-1"} {
				w := e.dial()
				w.send(w.request("PUT", e.container()+"/o", "Content-Length: "+bad) + "\n")
				e.wantStatusOrClose(w, "PUT", 400, 411)
			}
		}},
		{"protocol-no-length", "PUT", "object", feature, "a PUT with neither Content-Length nor chunked encoding returns 411", func(e *Env) {
			c := e.container()
			w := e.dial()
			w.send(w.request("PUT", c+"/o") + "\n")
			resp, _ := w.want("PUT", 411, 201)
			if resp.StatusCode == 201 {
				e.do("GET", c+"/o").Status(200).Header("Content-Length").IsEqual("0")
			}
		}},
		{"protocol-unknown-coding", "PUT", "object", feature, "an unknown transfer coding is rejected", func(e *Env) {
			w := e.dial()
			w.send(w.request("PUT", e.container()+"/o", "Transfer-Encoding: gzip", "Content-Length: 1") + "\nx")
			e.wantStatusOrClose(w, "PUT", 400, 411, 501)
		}},
		{"protocol-chunk-extension", "PUT", "object", feature, "chunk extensions are ignored", func(e *Env) {
			c := e.container()
			w := e.dial()
			w.send(w.request("PUT", c+"/o", "Transfer-Encoding: chunked") + "\n3;a=b\ncon\n4\ntent\n0\n\n")
			w.want("PUT", 201)
			e.do("GET", c+"/o").Status(200).Body().IsEqual("content")
		}},
		{"protocol-chunk-nonsense", "PUT", "object", feature, "a PUT with an invalid chunk size stores nothing", func(e *Env) {
			c := e.container()
			w := e.dial()
			w.send(w.request("PUT", c+"/o", "Transfer-Encoding: chunked") + "\nxyz\ncon\n0\n\n")
			e.wantStatusOrClose(w, "PUT", 400, 408, 499, 503)
			e.do("GET", c+"/o").Status(404)
		}},
		{"protocol-body-on-get", "GET", "object", feature, "the body of a GET is discarded", func(e *Env) {
			p := e.object("x")
			w := e.dial()
			w.send(w.request("GET", p, "Content-Length: 5") + "\nhello" + w.request("HEAD", p) + "\n")
			w.want("GET", 200)
			if resp, _, err := w.tryReadResponse("HEAD"); err == nil && resp.StatusCode != 200 {
				e.Failf("the body of GET was read as a request: %s", resp.Status)
			}
		}},
		{"protocol-too-large", "PUT", "object", feature, "a Content-Length over max_file_size returns 413 before the body is sent", func(e *Env) {
			c := e.container()
			w := e.dial()
			w.send(w.request("PUT", c+"/o", "Content-Length: "+itoa(e.limit("max_file_size", 5368709122)+1), "Expect: 100-continue") + "\n")
			w.want("PUT", 413)
			e.do("GET", c+"/o").Status(404)
		}},
	}
}

// wantContinue reads a 100 Continue response.
func (w *rawConn) wantContinue() {
	line, err := w.r.ReadString('\n')
	if err != nil || !strings.HasPrefix(line, "HTTP/1.1 100") {
		w.e.Failf("the response to Expect: 100-continue is %q (%v), want 100", line, err)
	}
	for line != "\r\n" {
		if line, err = w.r.ReadString('\n'); err != nil {
			w.e.Failf("reading 100: %v", err)
		}
	}
}

// objectOfMiB stores an object of n MiB.
func (e *Env) objectOfMiB(n int) string {
	return e.object(strings.Repeat("0123456789abcdef", n<<20/16))
}

func abortedRequestCases() []Case {
	const feature = "early ends"
	return []Case{
		{"early-get", "GET", "object", feature, "an object remains readable after clients disconnect mid-download", func(e *Env) {
			p := e.objectOfMiB(4)
			for range 5 {
				e.abortDownload("GET", p)
			}
			e.do("GET", p, hdr("Range", "bytes=0-3")).Status(206).Body().IsEqual("0123")
		}},
		{"early-range", "GET", "object", feature, "an object remains readable after clients abort a multi-range download", func(e *Env) {
			p := e.objectOfMiB(2)
			for range 3 {
				w := e.dial()
				w.send(w.request("GET", p, "Range: bytes=0-900000,1000000-2000000") + "\n")
				if _, err := http.ReadResponse(w.r, nil); err != nil {
					e.Failf("reading the response: %v", err)
				}
				w.Close()
			}
			e.do("HEAD", p).Status(200)
		}},
		{"early-put", "PUT", "object", feature, "a PUT with a truncated body stores nothing", func(e *Env) {
			c := e.container()
			w := e.dial()
			w.send(w.request("PUT", c+"/o", "Content-Length: 1000") + "\nonly this")
			w.Close()
			e.do("GET", c+"/o").Status(404)
			e.do("PUT", c+"/o", body("whole")).Status(201)
		}},
		{"early-put-keeps", "PUT", "object", feature, "a truncated PUT leaves the existing object unchanged", func(e *Env) {
			p := e.object("first")
			w := e.dial()
			w.send(w.request("PUT", p, "Content-Length: 1000000") + "\n" + strings.Repeat("x", 100_000))
			w.Close()
			e.do("GET", p).Status(200).Body().IsEqual("first")
		}},
		{"early-put-chunked", "PUT", "object", feature, "a chunked PUT without its last chunk stores nothing", func(e *Env) {
			c := e.container()
			w := e.dial()
			w.send(w.request("PUT", c+"/o", "Transfer-Encoding: chunked") + "\n4\nhalf\n")
			w.Close()
			e.do("GET", c+"/o").Status(404)
			e.checkAlive()
		}},
		{"early-head", "GET", "endpoint", feature, "the endpoint survives a disconnect within the request headers", func(e *Env) {
			for _, text := range []string{"", "G", "GET /v1/", "GET / HTTP/1.1\nHost: x\nX-"} {
				w := e.dial()
				w.send(text)
				w.Close()
			}
			e.checkAlive()
		}},
		{"early-listing", "GET", "container", feature, "the endpoint survives a disconnect before a listing is sent", func(e *Env) {
			c := e.containerWith("a", "b")
			for range 3 {
				w := e.dial()
				w.send(w.request("GET", c) + "\n")
				w.Close()
			}
			e.do("HEAD", c).Status(204)
		}},
		{"early-copy", "COPY", "object", feature, "the source remains readable after a client aborts a COPY", func(e *Env) {
			p := e.objectOfMiB(1)
			w := e.dial()
			w.send(w.request("COPY", p, "Destination: "+p+"-copy", "Content-Length: 0") + "\n")
			w.Close()
			e.do("GET", p, hdr("Range", "bytes=0-3")).Status(206).Body().IsEqual("0123")
		}},
		{"early-conditions", "GET", "object", feature, "a large object remains readable after many failed preconditions", func(e *Env) {
			p := e.objectOfMiB(2)
			for range 10 {
				e.do("GET", p, hdr("If-Match", "other")).Status(412)
				e.do("GET", p, hdr("If-None-Match", "*")).Status(304)
				e.do("GET", p, hdr("Range", "bytes=99999999-")).Status(416)
			}
			e.do("GET", p, hdr("Range", "bytes=-1")).Status(206).Body().IsEqual("f")
		}},
	}
}
